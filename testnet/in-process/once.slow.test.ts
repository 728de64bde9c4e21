// `context.once`, and what a run stores when it reads its idempotency key.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type RefOf } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import type { Connection } from '../../node/api/connections.ts'
import { ActorError } from '../../node/api/errors.ts'
import type { Step, Workflow } from '../../node/api/workflow-types.ts'
import { createTestMesh, everyCrash, type TestMesh, type TestMeshOptions } from './index.ts'

type Code = (shop: Shop, step?: Step) => unknown

/** `code` is the body of every kind of work of a `Shop`. `hold` marks the moment of the crash. */
const world = {
  code: (() => {}) as Code,
  hold: async (): Promise<void> => {},
  outcomes: [] as unknown[],
}

class Lamp extends Actor {
  static readonly options = { methods: { price: { read: true }, sold: { read: true } } } as const
  override state = { price: 40, sold: [] as unknown[] }
  price() {
    return this.state.price
  }
  sold() {
    return this.state.sold
  }
  raise() {
    this.state.price += 10
  }
  sell(receipt: unknown) {
    this.state.sold.push(receipt)
  }
}

class Shop extends Actor {
  static readonly options: ActorOptions = {
    retry: { attempts: 3, delayMs: 100 },
    methods: { inRead: { read: true }, inTransaction: { transaction: true } },
  }
  override state = { orders: [{ isPaid: false }], round: 0 }

  get lamp(): RefOf<typeof Lamp> {
    return this.context.actor(Lamp, 'a')
  }
  get nextRound(): () => never {
    return () => this.checkpoint()
  }

  open() {}
  async run() {
    const outcome = await world.code(this)
    world.outcomes.push(outcome)
    return outcome
  }
  runAfterCheckpoint() {
    return this.state.round++ === 0 ? this.checkpoint() : this.run()
  }
  setAlarm() {
    this.schedule.after(0, this.run)
  }
  start(place: 'step' | 'workflow') {
    this.workflows.start('one', this._flow, place)
  }
  async _flow(flow: Workflow, place: 'step' | 'workflow') {
    if (place === 'workflow') await this.run().catch(report)
    else
      await flow.step('run', async (step) => void world.outcomes.push(await world.code(this, step)), {
        timeoutMs: 5000,
      })
  }
  inRead() {
    return this.run()
  }
  inTransaction() {
    return this.run()
  }
  protected override async onMessage(_: Connection) {
    await this.run().catch(report)
  }
}

const report = (error: unknown): void => void world.outcomes.push(error)
const actors = { Lamp, Shop }

async function stage(code: Code, options: Partial<TestMeshOptions> = {}) {
  const mesh = await createTestMesh({ actors, peers: 1, patienceMs: 10, log: () => {}, ...options })
  onTestFinished(() => mesh.close())
  Object.assign(world, { code, hold: async () => {}, outcomes: [] })
  const shop = mesh.actor(Shop, 'one')
  await shop.open()
  return { mesh, shop, lamp: mesh.actor(Lamp, 'a') }
}

/** When the code that `begin` starts calls `world.hold`, raises the price, and crashes and restarts the only peer. */
async function crashAtHold(mesh: TestMesh, begin: () => Promise<unknown>): Promise<void> {
  let isReached = false
  world.hold = () => {
    world.hold = async () => {}
    isReached = true
    return new Promise(() => {})
  }
  const ended = begin()
  const isHeld = async (): Promise<boolean> =>
    mesh
      .actor(Lamp, 'b')
      .price()
      .then(() => isReached)
  await expect.poll(isHeld, { interval: 1 }).toBe(true)
  await mesh.actor(Lamp, 'a').raise()
  await mesh.crash(0)
  await mesh.restart(0)
  await ended
  await mesh.advance('2s')
}

type Begin = (shop: RefOf<typeof Shop>, mesh: TestMesh) => Promise<unknown>

const KINDS: Readonly<Record<string, Begin>> = {
  'a call': (shop) => shop.run(),
  'a call after its checkpoint': (shop) => shop.runAfterCheckpoint(),
  'a send': (shop) => shop.send.run(),
  'an alarm': (shop) => shop.setAlarm(),
  'a step': (shop) => shop.start('step'),
  'a job': (_, mesh) => mesh.node.admin.jobs.run('sell'),
}
const jobs = {
  sell: { cron: '0 0 1 1 *', timeZone: 'UTC', actor: 'Shop', name: 'one', method: 'run' },
} as const

const keyOf = (shop: Shop, step: Step | undefined): string => (step ? step.key : shop.context.idempotencyKey)

test.for(Object.entries(KINDS))(
  '[trail-before-outside], [once-answer-is-durable]: %s skips a finished work, and repeats an interrupted one alike',
  async ([, begin]) => {
    const works: string[] = []
    const keys = new Set<string>()
    const { mesh, shop } = await stage(
      async (shop, step) => {
        const number = await shop.context.once('draw', () => works.push('draw'))
        const price = await shop.lamp.price()
        return shop.context.once('pay', async () => {
          works.push(`pay ${price}`)
          await world.hold()
          keys.add(`${keyOf(shop, step)} ${shop.context.time} ${shop.context.signal.aborted}`)
          return [number, price]
        })
      },
      { jobs },
    )
    await crashAtHold(mesh, () => begin(shop, mesh))
    expect([works, world.outcomes, keys.size]).toEqual([['draw', 'pay 40', 'pay 40'], [[1, 40]], 1])
  },
)

test('[once-answer-is-durable]: the first run and a rerun get equal results and errors', async () => {
  class Declined extends Error {
    readonly code = 'DECLINED'
  }
  const runs: unknown[][] = []
  let works = 0
  const { mesh, shop } = await stage(async ({ context, lamp }) => {
    const failure = (work: () => unknown) => context.once('fail', work).catch((error: unknown) => error)
    const given = { at: new Date(5), lamp, sizes: new Map([['a', 1n]]) }
    const got = await context.once('get', () => {
      works++
      return given
    })
    const declined = await failure(() => Promise.reject(new Declined(`no ${works++}`)))
    const unstorable = await failure(() => ({ works: works++, close() {} }))
    runs.push([got === given, got.at, got.sizes, await got.lamp.price(), declined, unstorable])
    await context.once('hold', () => world.hold())
  })
  await crashAtHold(mesh, () => shop.run())
  expect([works, runs.length, runs[1]]).toEqual([3, 2, runs[0]])
  expect(runs[0]).toMatchObject([
    false,
    new Date(5),
    new Map([['a', 1n]]),
    40,
    expect.any(ActorError),
    {
      code: 'UNSERIALISABLE_STATE',
      message: expect.stringMatching(/once\("fail"\) has run, but result\.close/),
    },
  ])
  expect(runs[1]![4]).toMatchObject({ code: 'DECLINED', message: 'no 1' })
})

test('equal names in a loop, parallel branches and a race agree with their calls at every crash', {
  tags: 'night',
}, async () => {
  let drawn = 0
  world.hold = async () => {}
  world.code = async ({ context, lamp }) => {
    const draw = (): Promise<number> => context.once('draw', () => ++drawn)
    const sell = async (receipt: unknown): Promise<unknown> => lamp.sell(receipt).then(() => receipt)
    const receipts = await Promise.all([draw().then(sell), draw().then(draw).then(sell)])
    return [...receipts, await sell(await Promise.race([draw(), lamp.price()]))]
  }
  const only = (crash: string): boolean => /^(before|after) \d+$/.test(crash)
  const crashes = await everyCrash({ actors, only }, async (mesh) => {
    const receipts = await mesh.actor(Shop, 'one').run()
    expect(await mesh.actor(Lamp, 'a').sold()).toEqual(receipts)
  })
  expect(crashes.length).toBeGreaterThan(10)
})

test('a call that has reached once is finished, although its caller dies with the host', async () => {
  const only = (crash: string): boolean => /^after \d+ with caller$/.test(crash)
  world.code = ({ context }) => context.once('pay', () => 'paid')
  await everyCrash({ actors, only }, async (mesh) => {
    world.outcomes = []
    await mesh
      .actor(Shop, 'one')
      .run()
      .catch(() => {})
    await mesh.advance('10s')
    expect(world.outcomes).toContain('paid')
  })
})

test('[checkpoint-has-no-open-calls]: a checkpoint is refused while a work is open', async () => {
  const { shop } = await stage((shop) => {
    shop.context.once('pay', () => 'paid').catch(() => {})
    return shop.nextRound()
  })
  await expect(shop.run()).rejects.toMatchObject({
    code: 'BAD_STATE_CHANGE',
    message: expect.stringContaining('once("pay")'),
  })
})

test('a write does not wait for a work beside it', async () => {
  const { mesh, shop } = await stage(async ({ context, lamp }) => {
    const sold = Promise.withResolvers<void>()
    await Promise.all([context.once('wait', () => sold.promise), lamp.sell(1).then(sold.resolve)])
  })
  const before = mesh.now
  await shop.run()
  expect(mesh.now - before).toBeLessThan(1000)
})

test('the retry after a throw inside a work runs that work again, under the same key', async () => {
  const keys: string[] = []
  const { mesh, shop } = await stage(async ({ context }) => {
    return context.once('pay', () => {
      if (keys.push(context.idempotencyKey) === 1) throw new Error('no paper')
      return keys.length
    })
  })
  await shop.send.run()
  await mesh.advance('2s')
  expect([world.outcomes, keys[1]]).toEqual([[2], keys[0]])
})

test('[abort-is-not-stored]: the retry of a step does not get the error of its time limit again', async () => {
  const works: string[] = []
  const { mesh, shop, lamp } = await stage(async ({ context, lamp }) => {
    await lamp.sell(await context.once('first', () => works.push('first')))
    const { signal } = context
    return context
      .once('slow', async () => {
        if (works.push('slow') === 2)
          await new Promise((_, reject) => signal.addEventListener('abort', reject))
        return 'done'
      })
      .catch(() => context.once('late', () => works.push('late')))
  })
  await shop.start('step')
  await mesh.advance('20s')
  expect([works, world.outcomes, await lamp.sold()]).toEqual([['first', 'slow', 'slow'], ['done'], [1]])
})

test('[once-answer-is-durable]: a step does not go on with what its work returns after the time limit', async () => {
  let works = 0
  const receipts: number[] = []
  const { mesh, shop } = await stage(async ({ context }) => {
    const { signal } = context
    const receipt = await context.once('slow', async () => {
      if (++works === 1) await new Promise((resolve) => signal.addEventListener('abort', resolve))
      return works
    })
    return receipts.push(receipt)
  })
  await shop.start('step')
  await mesh.advance('20s')
  expect(receipts).toEqual([2])
})

test('an outage after a work does not drop its answer [void-trail-is-dropped]', async () => {
  let works = 0
  const { mesh, shop, lamp } = await stage(
    async ({ context, lamp }) => lamp.with({ timeoutMs: 500 }).sell(await context.once('pay', () => ++works)),
    { peers: 3 },
  )
  await lamp.raise()
  await mesh.deploy({ actors: { Shop } })
  await shop.send.run()
  await mesh.advance('5s')
  await mesh.deploy({ actors })
  await mesh.advance('60s')
  expect([works, await lamp.sold()]).toEqual([1, [1]])
})

test('[work-leaves-no-trace]: what a rerun would miss is refused inside a work', async () => {
  const { mesh, shop, lamp } = await stage(async (shop) => {
    const { context, lamp, state } = shop
    const uses: readonly (() => unknown)[] = [
      () => lamp.price(),
      () => lamp.sell(1),
      () => lamp.send.sell(1),
      () => lamp.watch.price(),
      () => context.kv.put('a', 1),
      () => context.states(Lamp, ['a']),
      () => context.changes(Lamp)[Symbol.asyncIterator](),
      () => context.randomUUID(),
      () => context.deleteSelf(),
      () => mesh.node.createActor(Lamp, 'c'),
      () => shop.schedule.after(0, shop.open),
      () => shop.workflows.start('one', shop._flow, 'step'),
      () => shop.connections.broadcast('hello'),
      () => shop.nextRound(),
      () => shop.state.round,
      () => state.orders.pop(),
      () => Object.assign(state.orders[0]!, { isPaid: true }),
    ]
    const messages: unknown[] = []
    for (const use of uses)
      messages.push(
        await context.once('use', () => Promise.resolve().then(use)).catch(({ message }) => message),
      )
    state.round++
    return { messages, state }
  })
  const { messages, state } = (await shop.run()) as { messages: unknown[]; state: unknown }
  for (const message of messages) expect(message).toMatch(/inside once\("use"\), because a rerun skips/)
  await mesh.settle()
  expect([state, await lamp.sold()]).toEqual([{ orders: [{ isPaid: false }], round: 1 }, []])
})

test('the answer of a work covers a nested once and a read through the node', async () => {
  const { mesh, shop } = await stage(async ({ context, lamp }) => {
    const { once } = context
    const existed = await once('outer', () => once('inner', () => mesh.node.hasActor(Lamp, 'a')))
    await lamp.sell(1)
    await world.hold()
    return existed
  })
  await crashAtHold(mesh, () => shop.run())
  expect(world.outcomes).toEqual([false])
})

test('once is refused where no answer is stored, and for wrong arguments', async () => {
  let works = 0
  let late = (): Promise<unknown> => Promise.resolve()
  const { mesh, shop } = await stage(({ context }) => {
    late = () => context.once('pay', () => works++)
    return late()
  })
  await expect(shop.inRead()).rejects.toThrow(/once\("pay"\) in a read/)
  await expect(shop.inTransaction()).rejects.toThrow(/once\("pay"\) in a transaction/)
  await expect(late()).rejects.toThrow(/once\("pay"\) outside of its calls/)
  await shop.start('workflow')
  await mesh.settle()
  const socket = shop.connect()
  await socket.opened
  socket.send('pay')
  await mesh.settle()
  expect(world.outcomes.map(String)).toEqual([
    expect.stringContaining('once only in a step'),
    expect.stringContaining('a message of a connection'),
  ])
  for (const args of [['', () => works++], [() => works++], ['pay', Promise.resolve()]]) {
    world.code = ({ context }) => Reflect.apply(context.once, context, args)
    await expect(shop.run()).rejects.toMatchObject({ code: 'BAD_INPUT' })
  }
  expect(works).toBe(0)
})

test.for(['a call', 'a step'])(
  '[trail-before-outside]: %s stores its answers when it reads its key',
  async (kind) => {
    const { mesh, shop } = await stage(async (shop, step) => {
      const price = await shop.lamp.price()
      keyOf(shop, step)
      await world.hold()
      return price
    })
    await crashAtHold(mesh, () => KINDS[kind]!(shop, mesh))
    expect(world.outcomes).toEqual([40])
  },
)

test('reading the key stores nothing before the first answer, and each answer only once', async () => {
  const recordsOf = async (code: Code): Promise<number> => {
    world.code = code
    const only = (crash: string): boolean => /^after \d+$/.test(crash)
    return (await everyCrash({ actors, only }, (mesh) => mesh.actor(Shop, 'one').run())).length
  }
  const withoutKey = await recordsOf(({ lamp }) => lamp.price())
  expect(await recordsOf(({ context, lamp }) => context.idempotencyKey && lamp.price())).toBe(withoutKey)
  const readsTwice: Code = ({ context, lamp }) =>
    lamp.price().then(() => context.idempotencyKey + context.idempotencyKey)
  expect(await recordsOf(readsTwice)).toBe(withoutKey + 1)
})
