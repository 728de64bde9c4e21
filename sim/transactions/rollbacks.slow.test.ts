// A release crashes in the middle of a commit, and the one that follows it cannot run one of the two actors.

import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { decode } from '../../checkpoint/records/codec.ts'
import { parseActorKey, peerId } from '../../mesh/ids.ts'
import { Actor, type ActorClasses } from '../../node/api/actor.ts'
import { index } from '../../node/api/indexes.ts'
import { deleteType } from '../../node/kernel/admin/lifecycle.ts'
import { Host } from '../../node/kernel/host/host.ts'
import { step, type TransactionStep } from '../../node/kernel/messages/transaction-frames.ts'
import { STEP } from '../../node/kernel/type/reserved.ts'
import { runtimeMesh } from '../../testnet/in-process/test-support/runtime-mesh.ts'
import { seededRandom } from '../../testnet/random.ts'
import { code, watch } from '../actor-stage.ts'
import { type App, AppRun } from '../app-run.ts'

const GPU = { gpu: 'yes' }

class Account extends Actor<{ cents: number }> {
  static readonly version: number = 2
  static readonly options: object = { methods: { cents: { read: true }, pay: { transaction: true } } }
  static readonly indexes = { cents: index(({ cents }: { cents: number }) => ({ key: cents })) }
  static migrate = (state: object): object => state
  override state = { cents: 10 }
  cents(): number {
    return this.state.cents
  }
  add(cents: number): number {
    this.state.cents += cents
    return this.state.cents
  }
  /** The read of a third actor is validated between the prepare and the decision. */
  async pay(type: string): Promise<void> {
    await this.context.actor('User', 'witness')['cents']!()
    await this.context.actor(type, 'x')['add']!(5)
    this.add(-5)
  }
}
class User extends Account {}
class Order extends Account {
  static override readonly options = { ...Account.options, labels: GPU }
}

/** What the next release has in place of `Order`. */
const OBSTACLES: Readonly<Record<string, ActorClasses>> = {
  'is gone': {},
  'is too old for its state': {
    Order: class extends Account {
      static override readonly version = 1
    },
  },
  'needs a label that no peer has any more': { Order },
  'fails to start until it is halted': {
    Order: class extends Account {
      static override readonly options = { ...Account.options, maxRestarts: 0 }
      override onActivate(): void {
        throw new Error('broken')
      }
    },
  },
  'fails to migrate': {
    Order: class extends Account {
      static override readonly version = 3
      static override migrate = (): object => {
        throw new Error('broken')
      }
    },
  },
}

/** Loses the steps of those kinds, until the function that it returns is called. `lost` lists them. */
function loseSteps(kinds: readonly TransactionStep['kind'][], lost: string[] = []): () => void {
  const { receive } = Host.prototype
  const spy = vi.spyOn(Host.prototype, 'receive').mockImplementation(function (this: Host, frame, reply) {
    const kind = frame.method === STEP ? step(decode(frame.args)).kind : undefined
    if (kind && kinds.includes(kind)) lost.push(kind)
    else receive.call(this, frame, reply)
  })
  onTestFinished(() => spy.mockRestore())
  return () => spy.mockRestore()
}

const OTHER = { User: 'Order', Order: 'User' } as const

/** `User/x` and `Order/x` are in a commit when all peers crash. */
async function crashed(primary: keyof typeof OTHER, isDecided: boolean, peers = 'a') {
  const mesh = runtimeMesh()
  mesh.labels = GPU
  for (const name of peers) await mesh.add(name, { User, Order })
  const app = () => mesh.node('a').runtime
  const call = (type: string, method: string, ...args: unknown[]) => app().call(type, 'x', method, args)
  await mesh.await(
    Promise.all([call('User', 'add', 0), call('Order', 'add', 0), app().call('User', 'witness', 'add', [0])]),
  )
  const pay = () => app().call(primary, 'x', 'pay', [OTHER[primary]], { idempotencyKey: 'k' })
  const lost: string[] = []
  const mend = loseSteps([isDecided ? 'commit' : 'validate', 'outcome'], lost)
  void code(pay())
  await mesh.untilTrue(() => lost.some((kind) => kind !== 'outcome'))
  const restartWith = async (types: ActorClasses, labels = {}): Promise<void> => {
    for (const name of peers) mesh.crash(name)
    mend()
    mesh.release(types)
    mesh.labels = labels
    await mesh.restart(...peers)
  }
  const rows = async (type: string) => {
    const page = await mesh.await(app().index(type, 'cents').page())
    return page.rows.flatMap(({ name, key }) => (name === 'x' ? key : []))
  }
  /** It writes, so it also shows that no lock is left. */
  const cents = (type: string) => mesh.await(call(type, 'add', 0))
  return { mesh, app, call, pay, restartWith, rows, cents }
}

describe.each(Object.keys(OBSTACLES))('a class that %s', (obstacle) => {
  test.each([
    ['Order', true, 15, 5],
    ['Order', false, 10, 10],
    ['User', true, 5, 15],
  ] as const)('holds no user (primary: %s, decided: %s)', async (primary, isDecided, ofUser, ofOrder) => {
    const { mesh, app, restartWith, rows, cents } = await crashed(primary, isDecided)
    await restartWith({ User, ...OBSTACLES[obstacle] }, obstacle.includes('label') ? {} : GPU)
    expect([await cents('User'), await rows('User')]).toEqual([ofUser, [ofUser]])
    await restartWith({ User, Order }, GPU)
    if (obstacle.includes('halted')) await mesh.await(app().restart('Order', 'x'))
    expect([await cents('User'), await cents('Order')]).toEqual([ofUser, ofOrder])
  })
})

test('a participant reads the decision from the copies of a mesh of three', async () => {
  const { restartWith, cents } = await crashed('Order', true, 'abc')
  await restartWith({ User })
  expect(await cents('User')).toBe(15)
})

test.each([
  [true, 15],
  [false, 10],
])(
  'a prepared actor without a host is read as the outcome leaves it (decided: %s)',
  async (isDecided, cents) => {
    const { mesh, app, restartWith, rows } = await crashed('User', isDecided)
    await restartWith({ User, Order })
    await mesh.untilTrue(() => mesh.hostOf('Order/x') === '')
    expect(await rows('Order')).toEqual([cents])
    expect(await mesh.await(app().queries.states('Order', ['x']))).toEqual([{ cents }])
  },
)

test('the deletion of a primary says for whom it waits, and ends when that type is deleted', async () => {
  const { mesh, app, call, restartWith, cents } = await crashed('User', true)
  await restartWith({ User })
  const deleted = app().delete(User, 'x')
  await mesh.clock.run(1000)
  const refused = app().call('User', 'x', 'add', [0], { timeoutMs: 1000 })
  await expect(mesh.await(refused)).rejects.toThrow('its deletion waits until Order/x')
  await mesh.await(deleteType(app().parts, app().deadLetters, 'Order'))
  await mesh.await(deleted)
  await mesh.await(call('User', 'add', 1))
  expect(await cents('User')).toBe(11)
})

test('a halted primary can be restarted while a repeat waits for a participant without a host', async () => {
  let isBroken = true
  class Fragile extends Account {
    static override readonly options = { ...Account.options, maxRestarts: 0 }
    override onActivate(): void {
      if (isBroken) throw new Error('broken')
    }
  }
  const { mesh, app, call, pay, restartWith, cents } = await crashed('User', true)
  await restartWith({ User: Fragile })
  await mesh.await(code(call('User', 'cents')))
  const repeat = watch(pay())
  await mesh.clock.run(1000)
  isBroken = false
  await mesh.await(app().restart('User', 'x'))
  expect([await cents('User'), repeat.settled]).toEqual([5, false])
})

test('[ownerless-log-is-final]: a participant with an old registry presumes no abort', async () => {
  const mesh = runtimeMesh()
  mesh.labels = GPU
  for (const name of 'abc') await mesh.add(name, {})
  /** An index would catch up by itself. */
  class Unindexed extends Actor {
    override state = { cents: 10 }
    cents(): void {}
    add(cents: number): number {
      this.state.cents += cents
      return this.state.cents
    }
  }
  const { runtime: app, peer } = await mesh.add('users', { User: Unindexed })
  await mesh.add('orders', { Order })
  for (const name of ['x', 'witness']) await mesh.await(app.call('User', name, 'add', [0]))
  mesh.crash('orders')
  const order = parseActorKey('Order/x')
  await mesh.await(peer.command({ kind: 'shard', actor: order, owner: null }))
  await mesh.untilTrue(() => peer.registry!.shards.of(order)?.owner === null)
  const ownerless = peer.registry!.shards.of(order)
  await mesh.restart('orders')
  await mesh.await(app.call('Order', 'x', 'add', [0]))
  await mesh.clock.run(3000)

  const lost: string[] = []
  const mend = loseSteps(['commit', 'outcome'], lost)
  const paid = mesh.node('orders').runtime.call('Order', 'x', 'pay', ['User'])
  while (!lost.includes('commit')) await mesh.clock.run(1) // The participant has not asked yet.
  // The copy stays behind until somebody asks it to catch up.
  const { shards } = peer.registry!
  const present = shards.of.bind(shards)
  const behind = vi
    .spyOn(shards, 'of')
    .mockImplementation((key) => (key === order ? ownerless : present(key)))
  const catchUp = peer.catchUp.bind(peer)
  peer.catchUp = (ms) => {
    behind.mockRestore()
    return catchUp(ms)
  }
  await mesh.clock.run(500)
  behind.mockRestore()
  mend()
  await mesh.await(paid)
  expect(await mesh.await(app.call('User', 'x', 'add', [0]))).toBe(15)
})

test('a restored mesh without the class ends the commit while it is paused', async () => {
  class Run extends AppRun {
    static types: ActorClasses = { User, Order: Account }
    seen: unknown
    protected appFor(): App {
      return { types: Run.types }
    }
    protected override async whilePaused(): Promise<void> {
      this.seen = await this.call('User', 'x', 'add', 0)
    }
    async play(): Promise<void> {
      await this.begin()
      await this.mesh.await(this.#play())
    }
    async #play(): Promise<void> {
      await this.call('User', 'witness', 'add', 0)
      const lost: string[] = []
      const mend = loseSteps(['commit', 'outcome'], lost)
      void code(this.runtimes.get(peerId('a'))!.call('Order', 'x', 'pay', ['User']))
      while (!lost.includes('commit')) await this.pause(10)
      const restore = await this.backUp()
      Run.types = { User }
      const restored = restore()
      mend()
      await restored
    }
  }
  const run = new Run({
    seed: 1,
    random: seededRandom(1),
    trace: undefined,
    peers: [peerId('a')],
    limits: {},
  })
  onTestFinished(() => run.end())
  await run.play()
  expect(run.seen).toBe(15)
})
