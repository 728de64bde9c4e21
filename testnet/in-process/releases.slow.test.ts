// A release goes from euros to cents. What the old release has asked for or answered must not count as cents.

import { describe, expect, onTestFinished, test } from 'vitest'
import {
  Actor,
  type ActorOptions,
  type ActorRef,
  type MeshNode,
  type StoredWork,
  type Workflow,
} from '../../node/index.ts'
import { createTestMesh } from './index.ts'

class Euros extends Actor {
  static readonly options = { idleMs: 1000, methods: { charged: { read: true } } }
  override state = { charged: 0, caught: undefined as unknown }
  constructor(fee = 0) {
    super()
    this.state.charged = fee
  }
  charge(amount: number): number {
    this.state.charged += amount
    return this.state.charged
  }
  touch(): void {}
  charged(): number {
    return this.state.charged
  }
  caught(): unknown {
    return this.state.caught
  }
  order(data: object): void {
    this.workflows.start('order', this._order, Object.keys(data))
  }
  async _order(flow: Workflow, fields: string[]): Promise<void> {
    const data = Object.fromEntries(fields.map((field) => [field, 20]))
    const fail = () => Promise.reject(Object.assign(new Error('declined'), { code: 'DECLINED' }, data))
    const error = await flow.step('pay', fail, { attempts: 1 }).catch((thrown) => thrown)
    await flow.sleep('remind', 3_600_000)
    await flow.turn('note', () => {
      this.state.caught = error.data.missing ?? error.code
    })
  }
}

const inCents = (work: StoredWork): StoredWork => ({
  ...work,
  args: work.args.map((arg) => (typeof arg === 'number' ? 100 * arg : arg)),
})

const release = (migrateWork: object): typeof Euros =>
  Object.assign(class extends Euros {}, { version: 1, migrate: (state: object) => state, migrateWork })

const Cents = release({ 0: inCents })
const Undeclared = release({})
const Unchanged = release({ 0: 'unchanged' })
/** No peer has this class. As a caller, it is served only by version 1. */
const Strict = Object.assign(release({}), { actorName: 'Account' })

class Shop extends Actor {
  static readonly options = { labels: { shop: 'yes' }, methods: { together: { transaction: true } } }
  override state = { account: undefined as ActorRef<Euros> | undefined }
  charge(): Promise<unknown> {
    return this.context.actor('Account', 'ada')['charge']!(20)
  }
  together(): Promise<unknown> {
    return this.charge()
  }
  remember(): void {
    this.state.account = this.context.actor('Account', 'new', 20) as never
  }
  async use(way: 'call' | 'read' | 'watch' | 'send'): Promise<unknown> {
    const account = this.state.account!
    if (way === 'send') return account.send.touch()
    if (way === 'watch') return first(account.watch.charged())
    return way === 'read' ? account.charged() : account.charge(0)
  }
}

async function first<Value>(watch: AsyncIterable<Value>): Promise<Value | undefined> {
  for await (const value of watch) return value
  return undefined
}

/** Peer 1 has the shops. */
async function stage() {
  const peers = [{}, { labels: { shop: 'yes' } }, {}]
  const mesh = await createTestMesh({ actors: { Account: Euros, Shop }, peers, log() {} })
  onTestFinished(() => mesh.close())
  return {
    mesh,
    call: (method: string, name = 'ada') => mesh.node.call('Account', name, method, []),
    deploy: (Account: typeof Euros) => mesh.deploy({ actors: { Account, Shop } }),
  }
}

const REFUSED = {
  code: 'ACTOR_UNAVAILABLE',
  executed: 'no',
  message: expect.stringContaining("migrateWork = { 0: 'unchanged' }"),
}

const WAYS: Record<string, (node: MeshNode) => Promise<unknown>> = {
  'a call': (node) => node.actor(Euros, 'ada').charge(20),
  'a call by name': (node) => node.call('Account', 'ada', 'charge', [20]),
  'a read': (node) => node.actor(Euros, 'ada').charged(),
  'a watch': (node) => first(node.actor(Euros, 'ada').watch.charged()),
  'a transaction': (node) => node.transaction((tx) => tx.actor(Euros, 'ada').charge(20)),
  'a nested call': (node) => node.actor(Shop, 'main').charge(),
  'a transaction of a method': (node) => node.actor(Shop, 'main').together(),
}

describe('[calls-stay-in-their-version]', () => {
  /** Peer 1 keeps the old release, and the account is asleep at a peer with `Account`. */
  async function duringRollOut(Account: typeof Euros) {
    const { mesh, call } = await stage()
    const actors = { Account, Shop }
    for (const peer of [0, 2]) await mesh.restart(peer, { actors })
    await mesh.actor(Strict, 'ada').touch()
    await mesh.advance('1 minute')
    return { mesh, call }
  }

  test.each([Cents, Undeclared])('a newer host refuses each way of an old peer (%#)', async (Account) => {
    const { mesh, call } = await duringRollOut(Account)
    for (const [way, use] of Object.entries(WAYS)) {
      const error = await use(mesh.peer(1)).catch((thrown) => thrown.cause ?? thrown)
      expect(error, way).toMatchObject(REFUSED)
      await mesh.advance('1 minute')
    }
    expect(await call('charged')).toBe(0)
  })

  test('[void-trail-is-dropped] refused work of an old peer goes on in the new release', {
    tags: 'night',
  }, async () => {
    const tillFor = (price: number) =>
      class extends Actor {
        static readonly options = { labels: { shop: 'yes' } }
        start(): void {
          this.workflows.start('order', this._order)
          this.schedule.after(1000, this.charge, 'alarm')
          void this.context.actor('Till', 'sent').send['charge']!('send')
        }
        async _order(flow: Workflow): Promise<void> {
          const below = this.context.actor('Till', 'below')
          await Promise.all([
            flow.step('direct', () => this.charge('step')),
            flow.step('nested', () => below['charge']!('below a step')),
          ])
        }
        async charge(name: string): Promise<void> {
          await this.context.actor('Account', name)['charge']!(price)
        }
      }
    const names = ['alarm', 'send', 'step', 'below a step']
    const peers = [{}, { labels: { shop: 'yes' } }, {}]
    const mesh = await createTestMesh({ actors: { Account: Euros, Till: tillFor(20) }, peers, log() {} })
    onTestFinished(() => mesh.close())
    const next = { actors: { Account: Cents, Till: tillFor(2000) } }
    for (const peer of [0, 2]) await mesh.restart(peer, next)
    for (const name of names) await mesh.peer(0).actor(Strict, name).charge(0)
    await mesh.node.call('Till', 'main', 'start', [])
    await mesh.advance('10 minutes')
    await mesh.restart(1, next)
    await mesh.advance('30 minutes')
    for (const name of names) expect(await mesh.actor(Strict, name).charged(), name).toBe(2000)
    expect(await mesh.node.admin.deadLetters.list()).toEqual([])
  })

  test("a newer host serves them under 'unchanged'", async () => {
    const { mesh, call } = await duringRollOut(Unchanged)
    for (const use of Object.values(WAYS)) await use(mesh.peer(1))
    expect(await call('charged')).toBe(100)
  })

  test("an older host serves a newer caller only under 'unchanged'", async () => {
    const { mesh } = await stage()
    const Lenient = Object.assign(release({ 0: 'unchanged' }), { actorName: 'Account' })
    await expect(mesh.actor(Strict, 'ada').charge(2000)).rejects.toMatchObject(REFUSED)
    await expect(first(mesh.actor(Strict, 'ada').watch.charged())).rejects.toMatchObject(REFUSED)
    expect(await mesh.actor(Lenient, 'ada').charge(20)).toBe(20)
  })

  test('a newer caller brings the actor to a newer host, which ends the watch of an old one', async () => {
    const { mesh } = await stage()
    await mesh.restart(0, { actors: { Account: Cents } })
    const old = mesh.peer(1).actor(Euros, 'ada')
    const watch = old.watch.charged()[Symbol.asyncIterator]()
    expect((await watch.next()).value).toBe(0)
    expect(mesh.hostOf(old)).not.toBe(0)
    expect(await mesh.peer(0).actor(Cents, 'ada').charge(2000)).toBe(2000)
    await expect(watch.next()).rejects.toMatchObject(REFUSED)
  })

  test('a send from a transaction of an old peer is converted', async () => {
    const { mesh, call } = await duringRollOut(Cents)
    await mesh.peer(1).transaction((tx) => tx.actor(Euros, 'ada').send.charge(20))
    await mesh.advance('1 minute')
    expect(await call('charged')).toBe(2000)
  })
})

describe('[results-keep-their-version]', () => {
  const KEYED: Record<string, (node: MeshNode, method: string) => Promise<unknown>> = {
    call: (node, method) => node.call('Account', 'ada', method, [20], { idempotencyKey: method }),
    transaction: (node, method) =>
      node.transaction((tx) => tx.call('Account', 'ada', method, [20]), {
        idempotencyKey: method,
        name: method,
        args: [],
      }),
  }

  test.each(Object.entries(KEYED))('the repeat of a %s gets no old result', async (_, run) => {
    const { mesh, call, deploy } = await stage()
    await run(mesh.node, 'charge')
    await run(mesh.node, 'touch')
    await deploy(Unchanged)
    expect(await run(mesh.node, 'charge')).toBe(20)
    await deploy(Cents)
    await expect(run(mesh.node, 'charge')).rejects.toMatchObject({ code: 'CALL_EXPIRED' })
    expect(await run(mesh.node, 'touch')).toBeUndefined()
    expect(await call('charged')).toBe(20)
  })

  test.each(Object.entries(KEYED))(
    'a %s of the new release keeps its result through a restart',
    async (_, run) => {
      const { mesh, deploy } = await stage()
      await deploy(Cents)
      await run(mesh.node, 'charge')
      await deploy(Cents)
      expect(await run(mesh.node, 'charge')).toBe(20)
    },
  )
})

describe('[references-know-their-version]', () => {
  test("the constructor's arguments are converted, or the call fails", async () => {
    const { mesh, deploy } = await stage()
    const shop = mesh.actor(Shop, 'main')
    await shop.remember()
    await deploy(Undeclared)
    for (const way of ['read', 'watch', 'call'] as const)
      await expect(shop.use(way), way).rejects.toMatchObject({ cause: { code: 'UNFIT_WORK' } })
    await deploy(Cents)
    for (const way of ['read', 'watch', 'call'] as const) expect(await shop.use(way), way).toBe(2000)
    await deploy(Undeclared)
    expect(await shop.use('call')).toBe(2000) // The actor exists, so the arguments do not count.
  })

  test('a send through the reference converts them too', async () => {
    const { mesh, call, deploy } = await stage()
    await mesh.actor(Shop, 'main').remember()
    await deploy(Cents)
    await mesh.actor(Shop, 'main').use('send')
    await mesh.settle()
    expect(await call('charged', 'new')).toBe(2000)
  })
})

describe('[errors-keep-their-version]', () => {
  async function afterRelease(Account: typeof Euros, data: object) {
    const { mesh, call, deploy } = await stage()
    await mesh.actor(Euros, 'ada').order(data)
    await mesh.advance('1 minute')
    await deploy(Account)
    await mesh.advance('2 hours')
    return { mesh, call, letters: await mesh.node.admin.deadLetters.list() }
  }

  test('an error with data makes a dead letter, whose retry goes on', async () => {
    const { mesh, call, letters } = await afterRelease(Cents, { missing: 20 })
    expect([await call('caught'), letters]).toMatchObject([undefined, [{ code: 'UNFIT_WORK' }]])
    await mesh.node.admin.deadLetters.retry(letters.map(({ id }) => id))
    await mesh.settle()
    expect(await call('caught')).toBe(20)
  })

  test.each([
    ['has only a code', Cents, {}, 'DECLINED'],
    ["is declared 'unchanged'", Unchanged, { missing: 20 }, 20],
  ])('an error that %s holds nothing up', async (_, Account, data, caught) => {
    const { call, letters } = await afterRelease(Account, data)
    expect([await call('caught'), letters]).toEqual([caught, []])
  })
})

const NEEDS_CPU = { resources: { cpu: 0.1 } }
const HAS_KEY = { placementKey: { before: ':' } }

test.each([
  [{}, NEEDS_CPU],
  [NEEDS_CPU, HAS_KEY],
])('a deployment from %j to %j fails at its first peer, and can be taken back', async (former, refused) => {
  const release = (options: ActorOptions) => ({
    actors: {
      Till: class extends Actor {
        static readonly options = options
        override state = { sales: 0 }
        sell(): number {
          return ++this.state.sales
        }
      },
    },
  })
  await using mesh = await createTestMesh(release(former))
  const till = mesh.actor('Till', 'shop:1')
  await till['sell']!()

  await expect(mesh.deploy(release(refused))).rejects.toThrow('needs another actorName')
  expect(() => mesh.peer(0)).toThrow('is not running')
  expect(await till['sell']!()).toBe(2)

  await mesh.deploy(release(former))
  expect(await till['sell']!()).toBe(3)
})
