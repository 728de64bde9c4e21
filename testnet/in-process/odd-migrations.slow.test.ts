// Migrations of actors that are not plain sleepers: they fail to start, have no host, or end the hosts that convert them.

import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Actor, type ActorClass, index, unique } from '../../node/index.ts'
import { sweep } from '../../test/sweep.ts'
import { createTestMesh, type TestMesh, type TestMeshOptions } from './index.ts'

async function stage(Account: ActorClass, peers: TestMeshOptions['peers'] = 1) {
  const mesh = await createTestMesh({ peers, actors: { Account }, log: () => {} })
  onTestFinished(() => mesh.close())
  const call = (name: string, method: string, ...args: unknown[]) =>
    mesh.node.call('Account', name, method, args, { timeoutMs: 2000 })
  return { mesh, call, deploy: (type: ActorClass) => mesh.deploy({ actors: { Account: type } }) }
}

async function fed(mesh: TestMesh, type: ActorClass | string): Promise<readonly string[]> {
  const names: string[] = []
  for await (const { name } of mesh.node.changes(type as ActorClass, { follow: false, allowPartial: true }))
    names.push(name)
  return names
}

class Owned extends Actor {
  static readonly options: object = { idleMs: 1000 }
  override state: object
  constructor(owner?: string) {
    super()
    this.state = { owner }
  }
  touch() {}
}

/** Its constructor refuses the stored argument `odd`. */
const picky = (made = (_owner?: string) => {}) =>
  class extends Owned {
    constructor(owner?: string) {
      super(owner)
      made(owner)
      if (owner === 'odd') throw new Error('no such owner')
      this.state = { owner, plan: 'free' }
    }
  }

test.each([
  ['tries to start', {}],
  ['is halted', { maxRestarts: 1 }],
])('an unfit actor that %s stays listed, and begins no further pass', async (_, options) => {
  const { mesh, call, deploy } = await stage(Owned)
  for (const name of ['ada', 'odd']) await mesh.actor(Owned, name, name).touch()
  const made = vi.fn()
  await deploy(Object.assign(picky(made), { options: { idleMs: 1000, ...options } }))
  const failed = { phase: 'failed', unfit: [{ actor: 'Account/odd' }] }
  expect(await mesh.node.admin.actors.migrate('Account')).toMatchObject(failed)
  made.mockClear()
  await expect(call('odd', 'touch')).rejects.toThrow()
  await mesh.advance('1 minute')
  expect(made).not.toHaveBeenCalledWith('ada')
  expect(await mesh.node.admin.actors.migrate('Account')).toMatchObject(failed)
})

test('each host that finds a state unfit logs why', async () => {
  const lines: string[] = []
  await using mesh = await createTestMesh({ peers: 1, actors: { Owned }, log: (line) => lines.push(line) })
  await mesh.actor(Owned, 'odd', 'odd').touch()
  for (const deployments of [1, 2]) {
    await mesh.deploy({ actors: { Owned: picky() } })
    await fed(mesh, 'Owned')
    expect(lines.filter((line) => line.includes('cannot be converted: '))).toHaveLength(deployments)
  }
})

test('every peer sees the end of a migration whose first states were all unfit', async () => {
  const { mesh, call, deploy } = await stage(Owned, 3)
  for (const name of 'abcd') await mesh.actor(Owned, name, 'odd').touch()
  await deploy(picky())
  await mesh.advance(1000)
  for (let n = 0; n < 12; n++) await call(`new ${n}`, 'touch')
  for (const peer of mesh.peers)
    expect(await mesh.peer(peer).admin.actors.migrate('Account')).toMatchObject({
      phase: 'failed',
      failed: 4,
    })
})

test('an old state without a host stops no index and no feed, and is converted when there is room for it', async () => {
  class Old extends Actor {
    static readonly options = { resources: { gpu: 1 }, idleMs: 1000 }
    static readonly indexes = { email: unique((s: { email: string }) => s.email) }
    override state = { email: '' }
    open(email: string) {
      this.state.email = email
    }
  }
  const migrate = vi.fn((state: object) => state)
  class New extends Old {
    static readonly version = 1
    static migrate = migrate
  }
  const { mesh, call } = await stage(Old, [{ resources: { gpu: 3 } }])
  for (const name of 'abc') await call(name, 'open', `${name}@x`)
  await mesh.advance('1 minute')
  await mesh.restart(0, { actors: { Account: New }, resources: { gpu: 2 } })
  expect(await mesh.node.admin.actors.migrate('Account')).toMatchObject({ phase: 'failed', failed: 1 })
  await mesh.advance(5000)
  expect(await mesh.node.index(New, 'email').page({ allowPartial: true })).toMatchObject({
    rows: { length: 3 },
    incomplete: true,
  })
  const names = await fed(mesh, New)
  expect(names).toHaveLength(2)

  await mesh.node.deleteActor('Account', names[0]!)
  await mesh.advance(5000)
  expect(await mesh.node.admin.actors.migrate('Account')).toMatchObject({ phase: 'done' })
  expect(migrate).toHaveBeenCalledTimes(3)
  expect(await mesh.node.index(New, 'email').status()).not.toHaveProperty('failed')
})

describe.each(['migrate', 'downgrade'])('a %s', (deadly) => {
  /** The host ends up to that many times while it converts one actor. Resolves with the unfit ones. */
  async function convert(mostCrashes: number, others = 1) {
    const { mesh, deploy } = await stage(Owned)
    for (const prefix of ['ada', 'odd', 'zoe']) {
      const names = prefix === 'odd' ? [prefix] : Array.from({ length: others }, (_, n) => prefix + n)
      await Promise.all(names.map((name) => mesh.actor(Owned, name, name).touch()))
    }
    await mesh.advance('1 minute')
    let crashed: Promise<void> | undefined
    let crashes = 0
    const converting = (step: string) => (state: { owner: string }) => {
      if (step !== deadly || state.owner !== 'odd' || crashes === mostCrashes) return state
      crashed ??= mesh.crash(0)
      throw new Error('the process has ended')
    }
    await deploy(
      Object.assign(class extends Owned {}, {
        version: 1,
        migrate: converting('migrate'),
        downgrade: converting('downgrade'),
      }),
    ).catch(() => {})
    if (deadly === 'downgrade') mesh.node.admin.actors.migrate('Account', { to: 0 }).catch(() => {})
    await mesh.advance(5000)
    while (crashed !== undefined) {
      expect(++crashes).toBeLessThan(5)
      await crashed
      crashed = undefined
      await mesh.restart(0).catch(() => {})
      for (let n = 0; n < 30 && crashed === undefined; n++) await mesh.advance(1000)
    }
    return (await mesh.node.admin.actors.migrate('Account')).unfit
  }

  sweep([1, 80])('that ends its host costs one actor, with %i on each side', async (others) => {
    expect(await convert(Number.POSITIVE_INFINITY, others)).toMatchObject([
      { actor: 'Account/odd', why: expect.stringContaining('quarantined') },
    ])
  })

  test('[quarantine-only-delays]: that has met three crashes by chance is made after a pause', async () => {
    expect(await convert(3)).toEqual([])
  })
})

test('[suspected-rows-are-awaited]: no query leaves out an actor whose conversion has met three crashes by chance', async () => {
  const { mesh, deploy } = await stage(Owned)
  for (const name of ['ada', 'odd', 'zoe']) await mesh.actor(Owned, name, name).touch()
  await mesh.advance('1 minute')
  let crashed: Promise<void> | undefined
  let crashes = 0
  class Indexed extends Owned {
    static readonly version = 1
    static readonly indexes = { owner: index((state: { owner: string }) => ({ key: state.owner })) }
    static migrate(state: { owner: string }) {
      if (state.owner !== 'odd' || crashes === 3) return state
      crashed ??= mesh.crash(0)
      throw new Error('the process has ended')
    }
  }
  await deploy(Indexed).catch(() => {})
  while (crashes < 3) {
    while (crashed === undefined) await mesh.advance(100)
    await crashed
    crashed = undefined
    crashes++
    await mesh.restart(0).catch(() => {})
  }
  const owners = mesh.node.index(Indexed, 'owner')
  await expect(owners.with({ timeoutMs: 5000 }).count()).rejects.toThrow(
    'the start of Account/odd is quarantined',
  )
  expect(await owners.with({ timeoutMs: 60_000 }).count()).toBe(3)
})

test('a large list that a feed passes over keeps its items', async () => {
  class List extends Actor {
    override state: string[] = []
    fill() {
      this.state.push('x'.repeat(500_000))
    }
    size() {
      return this.state.length
    }
  }
  class Later extends List {
    static readonly version = 1
  }
  const { mesh, call, deploy } = await stage(List)
  await call('a', 'fill')
  await deploy(Later)
  expect(await fed(mesh, Later)).toEqual([])
  await deploy(List)
  expect(await call('a', 'size')).toBe(1)
})

test('a sleeper keeps its alarm and its idempotency keys through a migration and a downgrade', async () => {
  class Old extends Actor {
    static readonly options = { idleMs: 1000 }
    override state = { rung: 0, set: 0, filler: '' }
    set(bytes: number) {
      this.schedule.after(3600_000, this.ring)
      this.state.filler = 'x'.repeat(bytes)
      return ++this.state.set
    }
    ring() {
      rung(this.context.name)
    }
  }
  class Longer extends Old {
    override state = { rung: 0, set: 0, filler: '', plan: 'free' }
  }
  class New extends Longer {
    static readonly version = 1
    static migrate = (state: object) => state
    static downgrade = (state: object) => state
  }
  const rung = vi.fn()
  const { mesh, deploy } = await stage(Old)
  const set = (bytes: number) =>
    mesh.node.call('Account', `${bytes}`, 'set', [bytes], { idempotencyKey: 'once' })
  for (const bytes of [1, 500_000]) await set(bytes)
  await mesh.advance('1 minute')
  for (const type of [Longer, New]) await deploy(type)
  await mesh.node.admin.actors.migrate('Account', { to: 0 })
  await deploy(Longer)
  await mesh.advance('1 hour')
  expect(rung.mock.calls.flat().sort()).toEqual(['1', '500000'])
  expect([await set(1), await set(500_000)]).toEqual([1, 1])
})

test('[older-owner-voids-pass]: actors that an old host creates after the pass are converted, too', async () => {
  class New extends Owned {
    static readonly version = 1
    static migrate = (state: object) => state
    newer() {}
  }
  const { mesh, call } = await stage(Owned, 3)
  await call('first', 'touch')
  await mesh.restart(0, { actors: { Account: New } })
  await mesh.peer(0).call('Account', 'first', 'newer', [])
  expect(await mesh.node.admin.actors.migrate('Account')).toMatchObject({ version: 1, phase: 'done' })
  const names = ['a', 'b', 'c', 'd']
  for (const name of names) await call(name, 'touch')
  await mesh.advance('1 minute')
  for (const peer of [1, 2]) await mesh.restart(peer, { actors: { Account: New } })
  await mesh.node.admin.actors.migrate('Account')
  for (const name of names)
    expect(await mesh.node.admin.actors.state('Account', name)).toMatchObject({ version: 1 })
})
