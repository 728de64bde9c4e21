// What indexes refuse: a second actor with a unique value, and a state on which their function fails.

import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import {
  Actor,
  type ActorClasses,
  type ActorOptions,
  type Indexes,
  index,
  type MeshError,
  PublicError,
  unique,
  type Workflow,
} from '../../node/index.ts'
import { historyOfRef } from '../../node/kernel/test-support/refs.ts'
import { restoreOne } from '../../node/modules/past/backup/test-support/restore-one.ts'
import { problemOf } from '../../node/web/http/problems.ts'
import { createTestMesh } from './index.ts'

interface State {
  email: string | null
  nick: string
  rank: number
  tags: string[]
  starts: number
  /** The address that `onDeactivate` sets. */
  last: string
}

class Unindexed extends Actor<State> {
  static readonly actorName = 'User'
  static readonly options: ActorOptions = { methods: { get: { read: true } }, retry: { attempts: 1 } }
  override state: State
  constructor(email = '') {
    super()
    this.state = { email, nick: '', rank: 0, tags: [], starts: 0, last: '' }
  }
  protected override onActivate() {
    this.state.starts++
  }
  protected override onDeactivate() {
    if (this.state.last) this.state.email = this.state.last
  }
  get() {
    return this.state
  }
  set(fields: Partial<State>) {
    Object.assign(this.state, fields)
  }
  async setAt(name: string, fields: Partial<State>) {
    await this.context.actor<typeof Unindexed>('User' as never, name).set(fields)
  }
  setLater(fields: Partial<State>) {
    this.schedule.after(10, this.set, fields)
  }
  setInFlow(how: 'turn' | 'update', fields: Partial<State>) {
    this.workflows.start(how, this._flow, fields)
  }
  async _flow(flow: Workflow, fields: Partial<State>) {
    if (flow.id === 'turn') await flow.turn('set', () => this.set(fields))
    else await flow.step('set', ({ update }) => update(() => this.set(fields)))
  }
  quit() {
    this.state.email = null
    this.context.deleteSelf()
  }
  refuse() {
    throw new PublicError('TAKEN')
  }
}

class User extends Unindexed {
  static override readonly actorName = 'User'
  static indexes: Indexes = {
    email: unique((s: State) => s.email!.toLowerCase()),
    nick: unique((s: State) => s.nick),
    rank: index((s: State) => ({ key: s.rank, value: s.tags.sort() })),
    firstTag: index((s: State) => ({ key: s.tags[0] ?? null })),
  }
}

const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    (error: MeshError) => error.code,
  )
const sorted = async (calls: readonly Promise<unknown>[]) => (await Promise.all(calls.map(codeOf))).sort()

async function stage(actors: ActorClasses = { User }) {
  const lines: string[] = []
  const mesh = await createTestMesh({ peers: 3, actors, log: (line) => lines.push(line) })
  onTestFinished(() => mesh.close())
  const user = (name: string, ...init: unknown[]) => mesh.actor<typeof User>('User' as never, name, ...init)
  return { mesh, user, lines, emails: () => mesh.node.index('User', 'email') }
}

test('a call that would double a value changes nothing, and the value is free after a change or a deletion', async () => {
  const { mesh, user, emails } = await stage()
  await user('ada').set({ email: 'a@x' })
  await user('bob').set({ email: 'b@x' })
  const error = await user('bob')
    .set({ email: 'A@x', nick: 'b', rank: 1 })
    .catch((thrown) => thrown)
  expect(error).toMatchObject({ name: 'MeshError', code: 'TAKEN' })
  expect(error.message).not.toMatch(/ada|@x/)
  expect(problemOf(error, 'unknown')).toMatchObject({ status: 409, code: 'TAKEN', data: { index: 'email' } })
  expect(await user('bob').get()).toMatchObject({ email: 'b@x', nick: '', rank: 0 })
  expect(await sorted([user('ada').set({ email: 'b@x' }), user('bob').set({ email: 'a@x' })])).toEqual([
    'TAKEN',
    'TAKEN',
  ])
  expect(await codeOf(user('ada').setAt('bob', { email: 'a@x' }))).toBe('TAKEN')
  expect(await codeOf(user('ada').refuse())).toBe('TAKEN')
  await Promise.all(['', 'a@x', 'a@', 'a@x', 'c@x'].map((email) => user('ada').set({ email, nick: 'b' })))
  await user('bob').set({ email: 'a@x' })
  await mesh.node.deleteActor('User', 'ada')
  await user('cy').set({ email: 'c@x' })
  expect((await emails().page()).rows.map(({ name }) => name)).toEqual(['bob', 'cy'])
})

test('a key with an empty part takes nothing, but 0 and false are values', async () => {
  type Nick = string | number | boolean | null | undefined
  class Member extends Actor {
    static indexes = {
      list: unique((s: Member['state']) => ['team', s.list]),
      entry: unique((s: Member['state']) => ({ key: ['team', s.entry] })),
      entries: unique((s: Member['state']) => [{ key: s.entries }]),
    }
    override state: { list?: Nick; entry?: Nick; entries?: Nick } = {}
    set(field: string, nick: Nick) {
      this.state = { [field]: nick }
    }
  }
  const { mesh } = await stage({ Member })
  const row = await mesh.node.index(Member, 'list').get(['team', ''])
  expectTypeOf(row?.key[1]).toEqualTypeOf<string | number | boolean | undefined>()
  for (const field of Object.keys(Member.indexes))
    for (const nick of ['', null, undefined, 0, false, 'ada']) {
      const isEmpty = nick === '' || nick === null || nick === undefined
      const calls = ['a', 'b'].map((name) => mesh.actor(Member, `${name} ${field} ${nick}`).set(field, nick))
      expect(await sorted(calls)).toEqual([isEmpty ? 'ok' : 'TAKEN', 'ok'])
    }
  expect(await mesh.node.index(Member, 'list').count()).toBe(3)
})

test('[intents-before-rows], [lowest-name-goes-first]: exactly one of many rivals wins, and sign-ups share their rounds', async () => {
  const { mesh, user } = await stage()
  const all = Array.from({ length: 64 }, (_, n) => user(`u${n}`))
  await Promise.all(all.map((each) => each.set({})))
  expect(await sorted(all.map((each) => each.set({ email: 'a', nick: 'a' })))).toEqual([
    ...Array(63).fill('TAKEN'),
    'ok',
  ])
  const since = mesh.now
  await Promise.all(all.map((each, n) => each.set({ email: `e${n}` })))
  expect(mesh.now - since).toBeLessThan(100)
  // The lower name fails for its other value, and must not take the free one with it.
  const race = [user('a').set({ email: 'free', nick: 'a' }), user('b').set({ email: 'free' })]
  expect(await Promise.all(race.map(codeOf))).toEqual(['TAKEN', 'ok'])
})

test.each([
  ['TAKEN', 'a'],
  ['BAD_INPUT', null],
])('[change-fits-indexes]: a constructor, a send, an alarm and a workflow get %s', async (code, email) => {
  const { mesh, user } = await stage()
  await user('ada').set({ email: 'a' })
  expect(await codeOf(user('cy', email).set({}))).toBe(code)
  await user('dan', email).set({ email: 'd' })
  await user('bob').setLater({ email })
  await user('bob').send.set({ email })
  await user('bob').setInFlow('turn', { email })
  await user('bob').setInFlow('update', { email })
  await mesh.advance('1 minute')
  expect((await mesh.node.admin.deadLetters.list()).map((letter) => letter.code)).toEqual(Array(4).fill(code))
  expect((await user('bob').get()).email).toBe('')
  expect(await mesh.node.index('User', 'rank').count()).toBe(3)
})

test('workflows, hooks and restores take free values only, and leave no claim behind', async () => {
  const { mesh, user, lines } = await stage()
  const [ada, bob] = [user('ada'), user('bob')]
  await ada.setInFlow('turn', { email: 'a' })
  await ada.setInFlow('update', { nick: 'a' })
  await mesh.advance('1 second')
  const { record } = (await historyOfRef(ada, { limit: 1 })).records[0]!
  await ada.set({ nick: '', last: 'z' })
  await mesh.node.admin.actors.restart('User', 'ada')
  await bob.set({ email: 'a', nick: 'a', last: 'z' })
  await mesh.node.admin.actors.restart('User', 'bob')
  expect(lines.join()).toMatch(/onDeactivate failed/)
  expect([(await ada.get()).email, (await bob.get()).email]).toEqual(['z', 'a'])
  expect(await codeOf(restoreOne(mesh.node, 'User', 'ada', { record }))).toBe('TAKEN')
  await mesh.advance('10 minutes') // Without an object, a restore takes another path.
  expect(await codeOf(restoreOne(mesh.node, 'User', 'ada', { record }))).toBe('TAKEN')
  await bob.quit()
  await restoreOne(mesh.node, 'User', 'ada', { record })
  expect(await codeOf(bob.set({ nick: 'a' }))).toBe('TAKEN')
  await ada.set({ nick: '' })
  await bob.set({ email: 'z', nick: 'a' })
})

test('relaxed durability loses no value that was taken, and brings back none that another has taken', async () => {
  class Relaxed extends User {
    static override readonly actorName = 'User'
    static override readonly options: ActorOptions = { ...User.options, durability: { everyMs: 60_000 } }
  }
  const { mesh, user } = await stage({ User: Relaxed })
  await user('bob').set({ rank: 1 })
  await user('ada').set({ email: 'a' })
  await user('ada').set({ email: '' })
  await user('bob').set({ email: 'a' })
  await mesh.crash(...mesh.peers)
  await Promise.all(mesh.peers.map((peer) => mesh.restart(peer)))
  expect([(await user('ada').get()).email, (await user('bob').get()).email]).toEqual(['', 'a'])
})

test('an actor with its own fields forgets a refused change', async () => {
  class Seat extends Actor {
    static indexes = { guest: unique((s: { guest: string }) => s.guest) }
    #guest = ''
    getState() {
      return { guest: this.#guest }
    }
    loadState({ guest }: { guest: string }) {
      this.#guest = guest
    }
    async add(text: string) {
      this.#guest += text
      return this.#guest
    }
  }
  const { mesh } = await stage({ Seat })
  await mesh.actor(Seat, '1').add('ab')
  await mesh.actor(Seat, '2').add('a')
  expect(await codeOf(mesh.actor(Seat, '2').add('b'))).toBe('TAKEN')
  expect(await mesh.actor(Seat, '2').add('c')).toBe('ac')
})

test('[duplicates-are-shown], [claim-added-keys]: duplicates from before the index are named, and block nothing', async () => {
  const { mesh, user, emails, lines } = await stage({ User: Unindexed })
  for (const name of ['ada', 'bob', 'cy']) await user(name).set({ email: 'a' })
  await mesh.deploy({ actors: { User } })
  await mesh.advance('5 seconds')
  expect(lines.join()).toMatch(/User.indexes.email is not unique/)
  await user('ada').set({ rank: 1, nick: 'a' })
  await user('bob').set({ email: 'b' })
  expect(await codeOf(user('bob').set({ email: 'a' }))).toBe('TAKEN')
  expect(await emails().status()).toMatchObject({ ready: true, duplicates: [['ada', 'cy']] })
  await user('cy').quit()
  expect(await emails().status()).not.toHaveProperty('duplicates')
})

test('two releases with different texts of a function exclude each other', async () => {
  class Rewritten extends Unindexed {
    static override readonly actorName = 'User'
    static indexes = { email: unique(({ email }: State) => email) }
  }
  const { mesh, user } = await stage()
  await mesh.restart(1, { actors: { User: Rewritten } })
  const all = Array.from({ length: 12 }, (_, n) => user(`u${n}`))
  await Promise.all(all.map((each) => each.set({})))
  expect(new Set(all.map((each) => mesh.hostOf(each))).size).toBe(3)
  expect(await sorted(all.map((each) => each.set({ email: 'a' })))).toEqual([
    ...Array(11).fill('TAKEN'),
    'ok',
  ])
})

test('unfit states can be started, repaired and deleted, and other claims go on', async () => {
  const { mesh, user, emails } = await stage({ User: Unindexed })
  for (const name of ['ada', 'bob', 'cy']) await user(name).set({ email: null, rank: Number.NaN })
  await user('dan').set({ email: 'd' })
  await mesh.deploy({ actors: { User } })
  expect(await codeOf(emails().page())).toBe('INDEX_NOT_READY') // It lacks most of them.
  await user('eve').set({ email: 'e' })
  await expect(user('ada').set({ nick: 'a' })).rejects.toThrow(/User.indexes.email failed for "ada"/)
  expect(await codeOf(user('ada').set({ email: 'd' }))).toBe('TAKEN')
  await user('ada').set({ email: 'a' })
  await expect(user('ada').set({ nick: 'a' })).rejects.toThrow(/NaN, which cannot be ordered/)
  await user('ada').set({ rank: 1 })
  await user('bob').quit()
  await mesh.node.deleteActor('User', 'cy')
  await mesh.advance('5 seconds')
  expect((await emails().page()).rows.map(({ name }) => name)).toEqual(['ada', 'dan', 'eve'])
})

test.each([0, 50_000])(
  'a function that sorts its argument changes no state, and no other index (%i more bytes)',
  async (bytes) => {
    const { mesh, user } = await stage()
    await user('ada').set({ tags: ['b', 'a'], padding: 'x'.repeat(bytes) } as Partial<State>)
    await user('ada').set({ rank: 1 })
    expect(await mesh.node.index('User', 'rank').get(1)).toMatchObject({ value: ['a', 'b'] })
    expect(await mesh.node.index('User', 'firstTag').get('b')).toBeDefined()
    expect((await user('ada').get()).tags).toEqual(['b', 'a'])
  },
)
