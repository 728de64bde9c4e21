// What queries and unique values do about an actor whose migration or index function fails.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorClass, type Indexes, index, type MeshError, unique } from '../../node/index.ts'
import { createGateway } from '../../node/web/http/index.ts'
import { sweep } from '../../test/sweep.ts'
import { createTestMesh } from './index.ts'

type State = { email: string }

class First extends Actor<State> {
  static readonly options = { methods: { email: { read: true }, list: { read: true } } }
  static readonly indexes: Indexes = { email: unique((s: State) => s.email) }
  override state = { email: '' }
  set(email: string) {
    this.state.email = email
  }
  email() {
    return this.state.email
  }
  list() {
    return this.context.index('User', 'email').page()
  }
}

const release = (statics: object): ActorClass => Object.assign(class extends First {}, statics) as ActorClass
const migrating = (change: (email: string) => string) => ({
  version: 1,
  migrateWork: { 0: 'unchanged' },
  migrate: ({ email }: State): State => ({ email: change(email) }),
})
const lower = (email: string): string => email.toLowerCase()
const picky = (email: string): string => {
  if (email === 'Ada') throw new Error('no capitals')
  return email
}
const outcomeOf = (call: Promise<unknown>): Promise<unknown> => call.catch(({ code }: MeshError) => code)

async function stage(peers: number, emails: Readonly<Record<string, string>>, first = {}) {
  const logged: string[] = []
  const mesh = await createTestMesh({
    peers,
    actors: { User: release(first) },
    log: (line) => logged.push(line),
  })
  onTestFinished(() => mesh.close())
  const call = (name: string, method: string, ...args: string[]) =>
    outcomeOf(mesh.node.call('User', name, method, args))
  const deploy = async (statics: object): Promise<ActorClass> => {
    const User = release(statics)
    await mesh.deploy({ actors: { User } })
    await mesh.advance('10 seconds')
    return User
  }
  for (const [name, email] of Object.entries({ x: 'x', y: 'y', z: 'z', ...emails }))
    await call(name, 'set', email)
  return { mesh, logged, call, deploy, emails: (name = 'email') => mesh.node.index('User', name) }
}

test.each([
  ['migration', migrating(picky)],
  ['index function', { indexes: { email: index((s: State) => ({ key: picky(s.email) })) } }],
])('[incomplete-is-said] [page-is-whole]: no query hides that a %s fails', async (_, statics) => {
  const plain = { indexes: { email: index((s: State) => ({ key: s.email })) } }
  const { mesh, deploy, emails } = await stage(3, { ada: 'Ada' }, plain)
  await mesh.advance('2 seconds')
  await deploy({ ...plain, ...statics })
  const inTransaction = () =>
    outcomeOf(mesh.node.transaction(async (tx) => (await tx.index('User', 'email').page()).rows.length))
  const partial = emails().with({ allowPartial: true })
  for (const page of [emails().page({ allowPartial: true }), partial.counts()])
    expect(await page).toMatchObject({ incomplete: true })
  expect([await partial.count(), await partial.get('nobody')]).toEqual([4, undefined])
  for (const refused of [
    () => emails().page(),
    () => emails().counts(),
    () => emails().count(),
    () => emails().get('Ada'),
    () => emails().get('nobody'),
  ])
    expect(await outcomeOf(refused())).toBe('INDEX_NOT_READY')
  expect(await inTransaction()).toBe('INDEX_NOT_READY')
  expect(await emails().get('x')).toMatchObject({ name: 'x' })

  // The deletion moves no row of this range.
  using watch = emails().watch({ prefix: ['x'] })
  using live = mesh.actor<typeof First>('User' as never, 'x').watch.list()
  using count = emails().watchCount()
  const values: unknown[] = [undefined, undefined, undefined]
  for (const [n, each] of [watch, live, count].entries())
    each.subscribe(({ value }: { value: unknown }) => {
      values[n] = value
    })
  await mesh.advance('2 seconds')
  expect(values).toMatchObject([{ incomplete: true }, undefined, undefined])
  await mesh.node.deleteActor('User', 'ada')
  await mesh.advance('5 seconds')
  for (const page of [values[0], values[1], await emails().page()])
    expect(Object.keys(page as object)).toEqual(['rows', 'next'])
  expect([values[2], await inTransaction(), await emails().get('Ada')]).toEqual([3, 3, undefined])
})

test('a list of a gateway fails too, unless its client allows a partial page', async () => {
  const { mesh, deploy } = await stage(1, { ada: 'Ada' })
  await deploy(migrating(picky))
  const gateway = createGateway(mesh.node, {
    user: () => ({ id: 'ada' }),
    actors: () => ({}),
    lists: (exposeIndex) => ({
      all: exposeIndex(Object.assign(release({}) as typeof First, { actorName: 'User' }), 'email', {
        range: () => ({ prefix: [] }),
      }),
    }),
  })
  onTestFinished(() => gateway.close())
  const get = async (path: string) =>
    (await gateway.fetch(new Request(`http://localhost/mesh/lists/${path}`))).json()
  expect(await get(`all/page?args=${JSON.stringify([{ allowPartial: true }])}`)).toMatchObject({
    incomplete: true,
  })
  expect(await get('all/page')).toMatchObject({ code: 'INDEX_NOT_READY' })
  expect(await get('all/count')).toMatchObject({ code: 'INDEX_NOT_READY' })
})

test('a feed says that it has left out a state, also if that is its only one', async () => {
  const { mesh, deploy } = await stage(1, { ada: 'Ada' })
  const User = await deploy(migrating(picky))
  const read = async () => {
    const feed = mesh.node.changes(User, { follow: false, allowPartial: true })
    let states = 0
    for await (const { state } of feed) if (state) states++
    return [states, feed.incomplete]
  }
  expect(await read()).toEqual([3, true])
  for (const name of 'xyz') await mesh.node.deleteActor('User', name)
  expect(await read()).toEqual([0, true])
  await mesh.node.deleteActor('User', 'ada')
  expect(await read()).toEqual([0, false])
})

test('[finite-feed-is-whole]: a feed that ends fails at a state that cannot be migrated, until that is repaired', async () => {
  const { mesh, deploy } = await stage(3, { ada: 'Ada' })
  const User = await deploy(migrating(picky))
  for (const type of [User, 'User'] as 'User'[]) {
    let after: string | undefined
    const catchUp = async (): Promise<void> => {
      for await (const { cursor } of mesh.node.changes(type, { after, follow: false })) after = cursor
    }
    for (const _ of [1, 2])
      await expect(catchUp()).rejects.toThrow(/User\/ada cannot be converted.*allowPartial/)
    await expect(mesh.node.states(type, ['ada'])).rejects.toMatchObject({ code: 'ACTOR_UNAVAILABLE' })
  }
  const withStates = (allowPartial: boolean) =>
    mesh.node.index(User as typeof First, 'email').page({ states: true, allowPartial })
  await expect(withStates(false)).rejects.toMatchObject({ code: 'INDEX_NOT_READY' })
  expect(await withStates(true)).toMatchObject({ rows: { length: 3 }, incomplete: true })
  const byName = mesh.node.changes('User', { follow: false, allowPartial: true })
  const stored = (await Array.fromAsync(byName)).find(({ name }) => name === 'ada')
  expect([stored?.version, byName.incomplete]).toEqual([0, true])
  await mesh.node.deleteActor('User', 'ada')
  expect(await Array.fromAsync(mesh.node.changes(User, { follow: false }))).toHaveLength(3)
})

test('[page-is-whole]: a page waits for a repair that comes within its time', async () => {
  const { mesh, deploy, emails } = await stage(3, { ada: 'Ada' })
  await deploy(migrating(picky))
  const page = emails().page()
  await mesh.node.deleteActor('User', 'ada')
  expect((await page).rows).toHaveLength(3)
})

const CHANGED = { indexes: { email: unique((s: State) => lower(s.email), { version: 1 }) } }
const NOT_UNIQUE = { indexes: { email: index((s: State) => ({ key: s.email })) } }

sweep(
  [
    ['the same index', 1, {}, {}],
    ['the same index', 3, {}, {}],
    ['a changed index', 3, {}, CHANGED],
    ['an index that turns unique', 3, NOT_UNIQUE, {}],
  ],
  2,
)(
  '[conversion-claims-values]: a migration doubles no value of %s, on %d peers',
  async (_, peers, first, next) => {
    const { call, deploy, emails } = await stage(
      peers,
      { ada: 'ada', eve: 'Ada', b1: 'Bob', b2: 'BOB' },
      first,
    )
    await deploy({ ...migrating(lower), ...next })
    expect([await call('ada', 'email'), await call('eve', 'email')]).toEqual(['ada', 'ACTOR_UNAVAILABLE'])
    expect([await call('b1', 'email'), await call('b2', 'email')].sort()).toEqual([
      'ACTOR_UNAVAILABLE',
      'bob',
    ])
    const status = await emails().status()
    expect(status).not.toHaveProperty('duplicates')
    expect(status.failures?.map(({ why }) => why)).toEqual(
      Array(2).fill(expect.stringMatching(/another User has/)),
    )
    await call('ada', 'set', '')
    expect(await call('eve', 'email')).toBe('ada')
  },
)

test.each([3, 300])(
  '[conversion-claims-values]: nor a value of the last second, if a host crashes %d ms into the calls',
  { tags: 'night' },
  async (ms) => {
    const { mesh, call, emails } = await stage(3, {})
    const pairs = Array.from({ length: 4 }, (_, n) => [`A${n}`, `a${n}`])
    await Promise.all(pairs.flat().map((name) => call(name, 'set', name)))
    await mesh.crash(...mesh.peers)
    const actors = { User: release(migrating(lower)) }
    await Promise.all(mesh.peers.map((peer) => mesh.restart(peer, { actors })))
    const calls = Promise.all(pairs.flat().map((name) => call(name, 'email')))
    await mesh.advance(ms)
    await mesh.crash(2)
    await calls
    await mesh.advance('30 seconds')
    for (const pair of pairs) {
      const found = await Promise.all(pair.map((name) => call(name, 'email')))
      expect(found.sort()).toEqual(['ACTOR_UNAVAILABLE', pair[1]])
    }
    expect(await emails().status()).toMatchObject({ ready: true, failed: 4 })
  },
)

test('the log warns of a value that is taken, and not of a claim that is under way', async () => {
  const { deploy, logged } = await stage(3, { ada: 'ada', eve: 'Ada', bob: 'Bob', cy: 'Cy' })
  await deploy(migrating(lower))
  const warnings = logged.filter((line) => line.includes('keeps the last rows'))
  expect(warnings).not.toEqual([])
  for (const line of warnings) expect(line).toMatch(/eve.*another User has/)
})

test('a migration swaps values if the index gets a new name', async () => {
  const { call, deploy, emails } = await stage(3, { ada: 'a', bob: 'b' })
  const swap = (email: string): string => ({ a: 'b', b: 'a' })[email] ?? email
  await deploy({ ...migrating(swap), indexes: { address: unique((s: State) => s.email) } })
  expect([await call('ada', 'email'), (await emails('address').get('a'))?.name]).toEqual(['b', 'bob'])
})

test.each([
  ['a new index', { indexes: {} }, CHANGED],
  ['a new index of migrated states', { indexes: {} }, migrating(lower)],
  ['a changed function', {}, CHANGED],
])(
  '[duplicates-are-shown]: a lookup picks none of the actors that share a value of %s',
  async (_, first, next) => {
    const { call, deploy, emails } = await stage(1, { ada: 'ada', eve: 'Ada' }, first)
    await deploy(next)
    await expect(emails().get('ada')).rejects.toThrow(/several actors share/)
    expect(await emails().page({ allowPartial: true })).toMatchObject({ incomplete: true })
    expect(await emails().get('x')).toMatchObject({ name: 'x' })
    await call('eve', 'set', 'eve')
    expect(await emails().get('ada')).toMatchObject({ name: 'ada' })
  },
)
