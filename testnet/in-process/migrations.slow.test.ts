// New code meets old states, as an app sees it. sim/releases/ has whole sequences of releases under random faults.

import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { Actor, type ActorClass, index, type MeshError, unique } from '../../node/index.ts'
import { createTestMesh, type TestMesh } from './index.ts'

const indexes = { email: unique((s: { email: string }) => s.email) }

class First extends Actor<{ email: string; euros: number | string }> {
  static readonly options = { idleMs: 1000 }
  static readonly indexes = indexes
  override state: { email: string; euros: number | string } = { email: '', euros: 0 }
  open(email: string, euros: number | string) {
    Object.assign(this.state, { email, euros })
  }
  pay(euros: number) {
    this.state.euros = Number(this.state.euros) + euros
  }
  all() {
    return this.state
  }
}

/** Fails for an amount that is no number. */
const second = (started = () => {}) =>
  class extends Actor {
    static readonly options = { idleMs: 1000 }
    static readonly indexes = { ...indexes, token: unique((s: { token: string }) => s.token) }
    static readonly version: number = 1
    static migrate = vi.fn(({ email, euros }): object => ({ email, cents: 100 * euros }))
    static downgrade({ email, cents }: { email: string; cents: number }): object {
      if (cents === 1300) throw new Error('unlucky')
      return { email, euros: cents / 100 }
    }
    override state = { email: '', cents: 0, token: randomUUID() as string }
    protected override onActivate() {
      started()
    }
    open(email: string, euros: number) {
      Object.assign(this.state, { email, cents: 100 * euros })
    }
    pay(euros: number) {
      this.state.cents += 100 * euros
    }
    all() {
      return this.state
    }
  }

/** Accounts 0, 1, … with as many euros, which sleep. */
async function stage(peers: number, count: number, Account: ActorClass = First) {
  const mesh = await createTestMesh({ peers, actors: { Account }, log: () => {} })
  onTestFinished(() => mesh.close())
  const call = (name: string | number, method: string, ...args: unknown[]) =>
    mesh.node.call('Account', `${name}`, method, args, { timeoutMs: 8000 })
  await Promise.all(Array.from({ length: count }, (_, n) => call(n, 'open', `${n}@x`, n)))
  await mesh.advance('1 minute')
  const deploy = (type: ActorClass) => mesh.deploy({ actors: { Account: type } })
  return { mesh, call, deploy, emails: () => mesh.node.index('Account', 'email') }
}

const codeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'ok',
    (error: MeshError) => error.code,
  )

async function fed(mesh: TestMesh, type: ActorClass | string, after?: string) {
  const states = new Map<string, unknown>()
  let cursor = after
  for await (const change of mesh.node.changes(type as ActorClass, {
    after,
    follow: false,
    allowPartial: true,
  })) {
    states.set(change.name, change.state)
    cursor = change.cursor
  }
  return { states, cursor }
}

describe.each([1, 3])('on %i peers', (peers) => {
  test('[converted-once]: actors, indexes and a copy have one result, no actor starts, and migrate can go', async () => {
    const { mesh, call, deploy } = await stage(peers, 20)
    const { cursor } = await fed(mesh, First)
    const started = vi.fn()
    const Second = second(started)
    await deploy(Second)
    expect(await mesh.node.admin.actors.migrate('Account')).toMatchObject({
      version: 1,
      phase: 'done',
      failed: 0,
    })
    expect([Second.migrate.mock.calls.length, started.mock.calls.length]).toEqual([20, 0])
    const { states } = await fed(mesh, Second, cursor)
    expect(states.size).toBe(20)
    await deploy(Object.assign(second(), { migrate: undefined }))
    for (const [name, state] of states) {
      expect(await call(name, 'all')).toEqual(state)
      expect(state).toMatchObject({ cents: 100 * Number(name) })
      for (const peer of mesh.peers)
        expect(
          await mesh
            .peer(peer)
            .index('Account', 'token')
            .get((state as { token: string }).token),
        ).toMatchObject({ name })
    }
  })

  test('[pass-has-one-goal]: a new field reaches all sleepers, and the same release reads none again', async () => {
    const made = vi.fn()
    class Plain extends Actor {
      override state: object = { email: '' }
      open() {}
    }
    class Longer extends Plain {
      override state = { email: '', euros: 7, made: void made() }
    }
    const { mesh, deploy } = await stage(peers, 20, Plain)
    await deploy(Longer)
    for (let n = 0; n < 20; n++)
      expect((await mesh.node.admin.actors.state('Account', `${n}`)).state).toMatchObject({ euros: 7 })
    const before = await mesh.node.admin.actors.migrate('Account')
    made.mockClear()
    await deploy(Longer)
    expect(await mesh.node.admin.actors.migrate('Account')).toEqual(before)
    expect(made.mock.calls.length).toBeLessThanOrEqual(2 * peers)
  })

  test('[unfit-state-stays], [unfit-keeps-rows], [migration-makes-no-nan]: one bad state costs one actor', async () => {
    const { mesh, call, deploy, emails } = await stage(peers, 20)
    for (const name of ['odd', 'other']) await call(name, 'open', `${name}@x`, 'ten')
    await mesh.advance('1 minute')
    const Second = second()
    await deploy(Second)
    const { phase, unfit } = await mesh.node.admin.actors.migrate('Account')
    expect([phase, unfit.map(({ actor }) => actor).sort()]).toEqual([
      'failed',
      ['Account/odd', 'Account/other'],
    ])
    expect(unfit[0]!.why).toMatch(/made state.cents NaN.*mesh import --replace Account/)
    expect(await codeOf(call('odd', 'all'))).toBe('ACTOR_UNAVAILABLE')
    expect(await emails().page({ prefix: ['odd@x'], allowPartial: true })).toMatchObject({
      rows: [{ name: 'odd' }],
      incomplete: true,
    })
    expect(await emails().status()).toMatchObject({ ready: true, rows: 22, failed: 2 })
    expect([
      await codeOf(call('new', 'open', 'odd@x', 1)),
      await codeOf(call('new', 'open', 'new@x', 1)),
    ]).toEqual(['TAKEN', 'ok'])
    const { states, cursor } = await fed(mesh, Second)
    expect([states.size, (await fed(mesh, 'Account')).states.get('odd')]).toEqual([
      21,
      { email: 'odd@x', euros: 'ten' },
    ])

    await mesh.node.deleteActor('Account', 'other')
    expect(await mesh.node.admin.actors.migrate('Account')).toMatchObject({ phase: 'failed', failed: 1 })
    const Repaired = Object.assign(second(), {
      migrate: ({ email }: First['state']) => ({ email, cents: 1000 }),
    })
    await deploy(Repaired)
    expect(await mesh.node.admin.actors.migrate('Account')).toMatchObject({ phase: 'done', failed: 0 })
    expect((await fed(mesh, Repaired, cursor)).states.get('odd')).toMatchObject({ cents: 1000 })
    expect(await emails().status()).not.toHaveProperty('failed')
  })

  test('[downgrade-is-final], [sleeps-downgraded]: after the command, the older release takes over from killed peers', async () => {
    const { mesh, call, deploy, emails } = await stage(peers, 20)
    await deploy(second())
    await call(5, 'pay', 100)
    const [status] = await Promise.all([
      mesh.node.admin.actors.migrate('Account', { to: 0 }),
      call(6, 'pay', 100),
    ])
    expect(status).toMatchObject({ isDowngrade: true, phase: 'failed', unfit: [{ actor: 'Account/13' }] })
    await expect(call(7, 'pay', 1)).rejects.toThrow('mesh actors migrate Account --to 1')
    expect(await emails().get('5@x')).toMatchObject({ name: '5' })
    await mesh.crash(...mesh.peers)
    await Promise.all(mesh.peers.map((peer) => mesh.restart(peer, { actors: { Account: First } })))
    for (let n = 0; n < 20; n++)
      if (n !== 13)
        expect(await call(n, 'all')).toEqual({ email: `${n}@x`, euros: n === 5 || n === 6 ? 100 + n : n })
    expect(await codeOf(call('new', 'open', '13@x', 1))).toBe('TAKEN')
    await deploy(second())
    expect(await mesh.node.admin.actors.migrate('Account')).toMatchObject({ version: 1, phase: 'done' })
    expect([await call(5, 'all'), await call(13, 'all')]).toMatchObject([{ cents: 10_500 }, { cents: 1300 }])
  })
})

test('a downgrade needs its function, and can be undone', async () => {
  const { mesh, call, deploy } = await stage(1, 3)
  await deploy(Object.assign(second(), { downgrade: undefined }))
  await expect(mesh.node.admin.actors.migrate('Account', { to: 0 })).rejects.toThrow(
    'has no static downgrade',
  )
  await expect(mesh.node.admin.actors.migrate('Account', { to: 2 })).rejects.toThrow('Give one from 0')
  await deploy(second())
  await mesh.node.admin.actors.migrate('Account', { to: 0 })
  expect(await mesh.node.admin.actors.migrate('Account', { to: 1 })).toMatchObject({
    version: 1,
    phase: 'done',
    converted: 3,
  })
  expect(await call(2, 'all')).toMatchObject({ cents: 200 })
})

test('a schema judges each result, and migrate can change the arguments of the constructor', async () => {
  class ById extends Actor {
    override state: { owner: string }
    constructor(owner: string) {
      super()
      this.state = { owner }
    }
    touch() {}
  }
  class ByUser extends Actor {
    static readonly version = 1
    static readonly schema = z.object({ owner: z.string().min(2) })
    static migrate(state: object, _from: number, args: unknown[]) {
      args[0] = { ids: [args[0]] }
      return state
    }
    override state: { owner: string }
    constructor(user: { ids: string[] }) {
      super()
      this.state = { owner: user.ids[0]! }
    }
    owner() {
      return this.state.owner
    }
  }
  const { mesh, call, deploy } = await stage(1, 0, ById)
  for (const name of ['ada', 'x']) await mesh.actor(ById, name, name).touch()
  await deploy(ByUser)
  expect((await mesh.node.admin.actors.migrate('Account')).unfit).toMatchObject([
    { why: expect.stringContaining('refuses state.owner') },
  ])
  await deploy(Object.assign(ByUser, { migrate: (state: object) => state }))
  expect(await call('ada', 'owner')).toBe('ada')
  expect((await mesh.node.admin.actors.state('Account', 'ada')).args).toEqual([{ ids: ['ada'] }])
  await expect(call('x', 'owner')).rejects.toThrow('It has got the stored arguments')
})

test('[one-function-per-claim], [shards-follow-unique-index]: no value is taken twice while a unique index changes', {
  tags: 'night',
}, async () => {
  class Lowered extends First {
    static override readonly indexes = {
      email: unique((s: { email: string }) => s.email.toLowerCase(), { version: 1 }),
    }
  }
  const { mesh, call, emails } = await stage(3, 0)
  await Promise.all(Array.from({ length: 20 }, (_, n) => call(n, 'open', `User${n}@x`, 0)))
  for (const peer of mesh.peers) {
    await mesh.restart(peer, { actors: { Account: Lowered } })
    const rivals = Array.from({ length: 20 }, (_, n) => codeOf(call(`${peer} ${n}`, 'open', `USER${n}@x`, 0)))
    expect(new Set(await Promise.all(rivals))).toEqual(new Set(['TAKEN']))
    await call(`fresh ${peer}`, 'open', `Fresh${peer}@x`, 0)
  }
  expect(await emails().count()).toBe(23)
  expect(await emails().status()).toEqual({ ready: true, progress: 1, rows: 23, why: '' })
})

test('an index that becomes unique names its duplicates', async () => {
  class Listed extends First {
    static override readonly indexes = { email: index((s: { email: string }) => ({ key: s.email })) }
  }
  const { call, deploy, emails } = await stage(1, 2, Listed)
  await call('twin', 'open', '1@x', 0)
  await deploy(First)
  expect(await emails().status()).toMatchObject({ duplicates: [['1', 'twin']] })
})

test('[reordered-cursor-is-refused]: a page continues through a release, unless that changes keys', async () => {
  const keyed = (keyOf: (email: string) => string) =>
    class extends First {
      static override readonly indexes = { email: unique((s: { email: string }) => keyOf(s.email)) }
    }
  const { call, deploy, emails } = await stage(3, 5)
  const { next: after } = await emails().page({ limit: 2 })
  await call(0, 'open', '9@x', 0)
  await deploy(keyed((email) => email))
  expect((await emails().page({ after })).rows.map(({ name }) => name)).toEqual(['2', '3', '4', '0'])
  await deploy(keyed((email) => `#${email}`))
  expect(await codeOf(emails().page({ after }))).toBe('CURSOR_EXPIRED')
  expect((await emails().page({ after: (await emails().page({ limit: 2 })).next })).rows).toHaveLength(3)
})

test('[feed-fits-class]: a reader on the first new host gets stored states, which it fetches from the old ones', async () => {
  const { mesh, call } = await stage(3, 10)
  const Second = second()
  await mesh.restart(0, { actors: { Account: Second } })
  const names = new Set<string>()
  for await (const { name, state } of mesh.peer(0).changes(Second, { follow: false })) {
    expect(await call(name, 'all')).toEqual(state)
    names.add(name)
  }
  expect(names.size).toBe(10)
})

test('[skipped-state-returns]: a state that a feed has passed over comes after a rollback, which converts nothing', async () => {
  const { mesh, call, deploy } = await stage(1, 0)
  await call('odd', 'open', 'odd@x', 'ten')
  await call('even', 'open', 'even@x', 2)
  const Second = second()
  await deploy(Second)
  const { states, cursor } = await fed(mesh, Second)
  expect([...states.keys()]).toEqual(['even'])
  const { cursor: after } = await fed(mesh, Second, cursor)
  await mesh.node.admin.actors.migrate('Account', { to: 0 })
  await deploy(First)
  expect((await fed(mesh, First, after)).states.get('odd')).toEqual({ email: 'odd@x', euros: 'ten' })
})

test('[stuck-rows-are-retried]: after a rollback without the command, only the migrated shards wait', async () => {
  const { mesh, call, deploy, emails } = await stage(1, 10)
  await deploy(second())
  await call(3, 'open', 'three@x', 3)
  await mesh.crash(0)
  await mesh.restart(0, { actors: { Account: First } })
  expect(await emails().get('4@x')).toMatchObject({ name: '4' })
  await deploy(second())
  expect(await emails().get('three@x')).toMatchObject({ name: '3' })
  expect(await emails().status()).not.toHaveProperty('failed')
})

test('a migration ends for a type whose first actor has come long after its shard', async () => {
  class Picky extends Actor {
    override state = { count: 0 }
    open(isWanted: boolean) {
      this.state.count++
      if (!isWanted) throw new Error('not yet')
    }
  }
  const { mesh, call } = await stage(1, 0, Picky)
  await mesh.kv.put('opens', 'the journal')
  await expect(call('ada', 'open', false)).rejects.toThrow('not yet')
  await mesh.advance('1 minute')
  await call('ada', 'open', true)
  await mesh.advance('1 second')
  const stop = new AbortController()
  const ended = codeOf(mesh.node.admin.actors.migrate('Account', { signal: stop.signal }))
  await mesh.advance('5 seconds')
  stop.abort()
  expect(await ended).toBe('ok')
})

test('[one-function-per-claim]: a claim waits for the last row of a large index', {
  tags: 'night',
}, async () => {
  class Lowered extends First {
    static override readonly indexes = {
      email: unique((s: { email: string }) => s.email.toLowerCase(), { version: 1 }),
    }
  }
  const { mesh, call } = await stage(1, 1001) // A smaller one is verified before it serves.
  await call('zoe', 'open', 'Zoe@x', 0)
  await mesh.restart(0, { actors: { Account: Lowered } })
  expect(await codeOf(call('rival', 'open', 'ZOE@x', 0))).toMatch(/TAKEN|INDEX_NOT_READY/)
})

test('[feed-fits-class]: a reader on the first new host gets the new fields of states at the old ones', async () => {
  class Plain extends Actor {
    override state: object = { email: '' }
    open() {}
  }
  class Longer extends Plain {
    override state = { email: '', euros: 7 }
  }
  const { mesh } = await stage(3, 10, Plain)
  await mesh.restart(0, { actors: { Account: Longer } })
  const euros: unknown[] = []
  for await (const { state } of mesh.peer(0).changes(Longer, { follow: false })) euros.push(state?.euros)
  expect(new Set(euros)).toEqual(new Set([7]))
})

test('[feed-fits-class]: a reader with the newer class waits during a downgrade, and its cursor follows the rollback', async () => {
  const { mesh, deploy } = await stage(1, 3)
  const Second = second()
  await deploy(Second)
  await mesh.settle()
  const copy = new Map<string, unknown>()
  let after: string | undefined
  const catchUp = async (Account: ActorClass) => {
    for await (const { name, state, cursor } of mesh.peer(0).changes(Account, { after, follow: false })) {
      copy.set(name, state)
      after = cursor
    }
  }
  await catchUp(Second)
  expect(copy.get('2')).toMatchObject({ cents: 200 })
  await mesh.node.admin.actors.migrate('Account', { to: 0 })
  expect(await codeOf(catchUp(Second))).toBe('MESH_UNAVAILABLE')
  expect(copy.get('2')).toMatchObject({ cents: 200 })
  await deploy(First)
  await catchUp(First)
  expect(copy.get('2')).toEqual({ email: '2@x', euros: 2 })
})

test('[crash-is-no-roll-forward]: the last newer host crashes during a rollback, and returns as it was', async () => {
  const { mesh, call } = await stage(3, 6)
  const Second = second()
  await mesh.restart(0, { actors: { Account: Second } })
  await mesh.node.admin.actors.migrate('Account', { to: 0 })
  await mesh.crash(0)
  await mesh.advance('10 seconds')
  await mesh.restart(0)
  await mesh.advance('1 minute')
  for (let n = 0; n < 6; n++) expect(await call(n, 'all')).toEqual({ email: `${n}@x`, euros: n })
  expect(await codeOf(mesh.peer(0).index('Account', 'token').with({ timeoutMs: 3000 }).page())).toBe(
    'INDEX_NOT_READY',
  )
  await mesh.restart(0, { actors: { Account: First } })
  await mesh.deploy({ actors: { Account: Second } })
  expect(await mesh.node.admin.actors.migrate('Account')).toMatchObject({ version: 1, phase: 'done' })
})

describe('[reordered-cursor-is-refused]', () => {
  const signed = (sign: number, more = {}) =>
    class extends First {
      static override readonly indexes = {
        email: index((s: { euros: number }) => ({ key: sign * s.euros })) as never,
      }
      override state = { email: '', euros: 0, ...more }
    }

  test('a page continues at the other replicas after a crash', async () => {
    const { mesh, emails } = await stage(3, 5, signed(1))
    const { next: after } = await mesh.peer(0).index('Account', 'email').page({ limit: 2 })
    await mesh.crash(0)
    expect((await emails().page({ after })).rows.map(({ name }) => name)).toEqual(['2', '3', '4'])
  })

  test('a page does not continue when the new keys have come with a new field', async () => {
    const { deploy, emails } = await stage(1, 5, signed(1))
    const { next: after } = await emails().page({ limit: 2 })
    await deploy(signed(-1, { plan: 'free' }))
    expect(await codeOf(emails().page({ after }))).toBe('CURSOR_EXPIRED')
  })
})
