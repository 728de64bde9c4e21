// What the retry of work that has thrown keeps of its first attempt (node/kernel/call/trail-memory.ts).

import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorContext, type RefOf } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import { currentCall } from '../../node/api/current-call.ts'
import type { Workflow } from '../../node/api/workflow-types.ts'
import { createTestMesh, everyCrash, type TestMesh, type TestMeshOptions } from './index.ts'

/** `key` reads the idempotency key of the running method or step. */
type Code = (context: ActorContext, key: () => string) => Promise<unknown>

/** `code` is the body of every kind of work of an `Order`. `effects` are what the world outside the mesh has seen. */
const world = {
  code: (async () => {}) as Code,
  effects: [] as string[],
  hiccups: new Map<string, number>(),
  bank: new Map<string, number>(),
}

/** Throws the first `times` times. */
function hiccup(service: string, times = 1): void {
  const count = (world.hiccups.get(service) ?? 0) + 1
  world.hiccups.set(service, count)
  if (count <= times) throw new Error(`${service} is down`)
}

/** The bank books each key once, and its first answer is lost. */
function book(key: string, cents: number): void {
  world.bank.getOrInsert(key, cents)
  hiccup('the bank')
}

const effect = (context: ActorContext, name: string): Promise<void> =>
  context.once(name, () => void world.effects.push(name))

class Tea extends Actor {
  static readonly options = { methods: { price: { read: true } } } as const
  override state = { price: 40 }
  price() {
    return this.state.price
  }
  raise() {
    this.state.price += 10
    return this.state.price
  }
}

const priceOf = (context: ActorContext): Promise<number> => context.actor(Tea, 'green').price()

class Till extends Actor {
  async charge(cents: number) {
    await this.context.once('charge', () => book(this.context.idempotencyKey, cents))
    return cents
  }
  async chargePrice(): Promise<number> {
    return this.charge(await priceOf(this.context))
  }
  async remind() {
    await effect(this.context, 'remind')
    hiccup('the printer', 3)
  }
}

const RETRY = { attempts: 3, delayMs: 1000, factor: 1 }

class Order extends Actor {
  static readonly options: ActorOptions = { retry: RETRY }
  override state = { outcomes: [] as unknown[], isCancelled: false }

  async run() {
    if (this.state.isCancelled) return
    this.state.outcomes.push(await world.code(this.context, () => this.context.idempotencyKey))
  }
  cancel() {
    this.state.isCancelled = true
  }
  leave() {
    this.context.deleteSelf()
  }
  setAlarms(count: number, delayMs = 0) {
    for (let n = 0; n < count; n++) this.schedule.after(delayMs, this.run)
  }
  start() {
    this.workflows.start('one', this._flow)
  }
  async _flow(flow: Workflow) {
    const outcome = await flow.step('run', (step) => world.code(this.context, () => step.key), RETRY)
    await flow.turn('end', () => void this.state.outcomes.push(outcome))
  }
  outcomes() {
    return this.state.outcomes
  }
}

const actors = { Tea, Till, Order }

function resetWorld(code: Code): void {
  Object.assign(world, { code, effects: [], hiccups: new Map(), bank: new Map() })
}

async function stage(code: Code, options: Partial<TestMeshOptions> = {}) {
  const warnings: string[] = []
  const log = (line: unknown): void => void warnings.push(String(line))
  const mesh = await createTestMesh({ actors, peers: 1, patienceMs: 10, log, ...options })
  onTestFinished(() => mesh.close())
  resetWorld(code)
  return { mesh, warnings, order: mesh.actor(Order, 'one'), letters: mesh.node.admin.deadLetters }
}

type Begin = (order: RefOf<typeof Order>) => Promise<unknown>

const TASKS = {
  'a send': (order) => order.send.run(),
  'an alarm': (order) => order.setAlarms(1),
  'a step': (order) => order.start(),
} satisfies Record<string, Begin>
const keyed: Begin = (order) =>
  order
    .with({ idempotencyKey: 'order-1' })
    .run()
    .catch(() => {})
const KINDS = Object.entries<Begin>({ ...TASKS, 'a keyed call': keyed })

/** Runs the first attempt, raises the price to 50, and runs the retries. Returns the outcomes. */
async function raiseBeforeRetries(mesh: TestMesh, begin: Begin): Promise<unknown[]> {
  const order = mesh.actor(Order, 'one')
  await begin(order)
  await mesh.advance(500)
  await mesh.actor(Tea, 'green').raise()
  if (begin === keyed) await keyed(order).then(() => keyed(order))
  await mesh.advance('10s')
  return order.outcomes()
}

const paysPrice: Code = async (context, key) => {
  const cents = await priceOf(context)
  await context.once('pay', () => book(key(), cents))
  return cents
}

const mailsAndAsks: Code = async (context) => {
  const first = await priceOf(context)
  await effect(context, 'mail')
  const now = await priceOf(context)
  if (now === 40) throw new Error('too cheap')
  return [first, now]
}

test.for(KINDS)(
  '[retry-goes-on-after-once]: the retry of %s keeps the answers up to its last once, and asks anew from there',
  async ([, begin]) => {
    const { mesh } = await stage(mailsAndAsks)
    expect([await raiseBeforeRetries(mesh, begin), world.effects]).toEqual([[[40, 50]], ['mail']])
  },
)

test.for(KINDS)(
  '[retry-goes-on-after-once]: %s repeats a failed payment with its first amount',
  async ([, begin]) => {
    const { mesh } = await stage(paysPrice)
    expect([await raiseBeforeRetries(mesh, begin), [...world.bank.values()]]).toEqual([[40], [40]])
  },
)

test.for<[string, Code]>([
  ['a called method pays', async (context) => context.actor(Till, 'a').charge(await priceOf(context))],
  [
    'a keyed call reads and pays',
    (context, key) => context.actor(Till, 'a').with({ idempotencyKey: key() }).chargePrice(),
  ],
  [
    'a library has split the trail',
    (context, key) => {
      const tasks = new AsyncLocalStorage<string>()
      currentCall()?.splitTrail(() => tasks.getStore())
      return tasks.run('task', paysPrice, context, key)
    },
  ],
])('the receipt has what the bank has booked if %s', async ([, code]) => {
  const { mesh } = await stage(code)
  expect([await raiseBeforeRetries(mesh, TASKS['a send']), [...world.bank.values()]]).toEqual([[40], [40]])
})

test.for<[string, Code]>([
  [
    'has no once',
    async (context, key) => {
      key()
      if ((await priceOf(context)) === 40) throw new Error('too cheap')
    },
  ],
  [
    'has failed in a work without its key',
    async (context) => {
      const cents = await priceOf(context)
      await context.once('post', () => {
        if (cents === 40) throw new Error('too cheap')
      })
    },
  ],
])('an alarm that %s sees fresh answers', async ([, code]) => {
  const { mesh } = await stage(code)
  expect(await raiseBeforeRetries(mesh, TASKS['an alarm'])).toHaveLength(1)
})

test.for(Object.entries(TASKS))(
  '%s pays and mails alike at every crash',
  { tags: 'night' },
  async ([, begin]) => {
    await everyCrash({ actors, only: (crash) => /^after \d+$/.test(crash), log: () => {} }, async (mesh) => {
      const [order, tea] = [mesh.actor(Order, 'one'), mesh.actor(Tea, 'green')]
      resetWorld(async (context, key) => {
        const cents = await paysPrice(context, key)
        await effect(context, 'mail')
        hiccup('the printer')
        return cents
      })
      await begin(order)
      for (let n = 0; n < 6; n++) await mesh.advance(500).then(() => tea.raise())
      await mesh.advance('30s')
      expect(await order.outcomes()).toEqual([...world.bank.values()])
      expect(world.bank.size).toBe(1)
    })
  },
)

test.for(Object.entries(TASKS))(
  '%s keeps its answers when its host is lost before the retry',
  async ([, begin]) => {
    const { mesh, order } = await stage(mailsAndAsks, { peers: 3 })
    await begin(order)
    await mesh.advance(500)
    await mesh.actor(Tea, 'green').raise()
    await mesh.crash(mesh.hostOf(order))
    await mesh.advance('30s')
    expect([await order.outcomes(), world.effects]).toEqual([[[40, 50]], ['mail']])
  },
)

test.for(KINDS)('%s keeps its answers through a deployment', { tags: 'night' }, async ([, begin]) => {
  const { mesh, order } = await stage(mailsAndAsks, { peers: 3 })
  await begin(order)
  await mesh.advance(100)
  await mesh.deploy({ actors })
  await mesh.actor(Tea, 'green').raise()
  if (begin === keyed) await keyed(order)
  await mesh.advance('30s')
  const { deadLetters } = mesh.node.admin
  await deadLetters.retry((await deadLetters.list()).map(({ id }) => id))
  await mesh.advance('10s')
  expect([await order.outcomes(), world.effects]).toEqual([[[40, 50]], ['mail']])
})

test.for(Object.entries(TASKS))(
  '[throw-awaits-works]: %s keeps a work that ends after the throw',
  async ([, begin]) => {
    const { mesh } = await stage(async (context) => {
      const hasThrown = Promise.withResolvers<void>()
      const slowMail = context.once('mail', () =>
        hasThrown.promise.then(() => void world.effects.push('mail')),
      )
      try {
        await Promise.all([slowMail, context.once('print', () => hiccup('the printer'))])
      } finally {
        setImmediate(hasThrown.resolve)
      }
    })
    expect([await raiseBeforeRetries(mesh, begin), world.effects]).toEqual([[undefined], ['mail']])
  },
)

test('[retry-may-end-early]: a retry that throws before its once keeps the answers for the next', async () => {
  const { mesh } = await stage(async (context) => {
    if (world.effects.length > 0) hiccup('the settings')
    return mailsAndAsks(context, () => '')
  })
  expect([await raiseBeforeRetries(mesh, TASKS['a send']), world.effects]).toEqual([[[40, 50]], ['mail']])
})

test('[retry-may-end-early]: a retry may find in the state that nothing is left to do', async () => {
  const { mesh, order, letters } = await stage(mailsAndAsks)
  await order.setAlarms(1)
  await mesh.advance(500)
  await order.cancel()
  await mesh.advance('10s')
  expect([await letters.list(), world.effects]).toEqual([[], ['mail']])
})

test('[retry-may-end-early]: a retry does not go on from a work that a later one has undone', async () => {
  const { mesh, letters } = await stage(async (context) => {
    await effect(context, 'reserve')
    try {
      hiccup('the carrier')
    } catch (error) {
      await effect(context, 'release')
      throw error
    }
  })
  expect(await raiseBeforeRetries(mesh, TASKS['a send'])).toEqual([])
  expect(await letters.list()).toMatchObject([{ code: 'AMBIGUOUS_RERUN', repeats: ['this.context.once'] }])
})

test.for(Object.entries(TASKS))(
  'the warnings and the letter of %s name the once, and only a retry anew forgets it',
  async ([, begin]) => {
    const { mesh, order, letters, warnings } = await stage(async (context) => {
      const cents = await priceOf(context)
      await effect(context, 'remind')
      if (cents === 40) throw new Error('too cheap')
    })
    const ids = async (): Promise<number[]> => (await letters.list()).map(({ id }) => id)
    await raiseBeforeRetries(mesh, begin)
    expect(warnings.join()).toMatch(/will be retried\. A retry goes on from once\("remind"\)/)
    const letter = { goesOnFrom: 'once("remind")', cause: expect.stringContaining('from once("remind")') }
    expect([await letters.list(), await letters.groups()]).toMatchObject([[letter], [letter]])

    await letters.retry(await ids(), { force: true })
    await mesh.advance('10s')
    expect([await letters.list(), world.effects]).toMatchObject([[letter], ['remind']])

    await letters.retry(await ids(), { anew: true })
    await mesh.advance('10s')
    expect([await ids(), await order.outcomes(), world.effects]).toEqual([
      [],
      [undefined],
      ['remind', 'remind'],
    ])
  },
)

test.for(Object.entries(TASKS))('the retry anew of %s reaches its keyed calls', async ([, begin]) => {
  const { mesh, letters } = await stage((context, key) =>
    context.actor(Till, 'a').with({ idempotencyKey: key() }).remind(),
  )
  await raiseBeforeRetries(mesh, begin)
  const [letter] = await letters.list()
  expect([letter?.goesOnFrom, world.effects]).toEqual(['once("remind") in Till/a.remind', ['remind']])
  await letters.retry([letter!.id], { anew: true })
  await mesh.advance('10s')
  expect([await letters.list(), world.effects]).toEqual([[], ['remind', 'remind']])
})

test.for(Object.entries(TASKS))(
  'the forced retry of %s repeats only the writes after its once',
  async ([, begin]) => {
    const { mesh, order, letters } = await stage(async (context) => {
      await effect(context, 'mail')
      const price = await context.actor(Tea, 'black').raise()
      hiccup('the printer')
      return price
    })
    await raiseBeforeRetries(mesh, begin)
    const [letter] = await letters.list()
    expect(letter).toMatchObject({ repeats: ['Tea/black.raise'], goesOnFrom: 'once("mail")' })
    await letters.retry([letter!.id], { force: true })
    await mesh.advance('10s')
    expect([await order.outcomes(), world.effects]).toEqual([[60], ['mail']])
  },
)

test.for<[string, Code, string[]]>([
  ['in a called method without a key', (context) => context.actor(Till, 'a').remind(), ['Till/a.remind']],
  [
    'after a write',
    async (context) => {
      await context.actor(Tea, 'black').raise()
      await effect(context, 'remind')
      hiccup('the printer')
    },
    ['Tea/black.raise'],
  ],
])('[lost-memory-is-a-change]: a once %s is repeated only by force', async ([, code, writes]) => {
  const { mesh, letters } = await stage(code)
  await raiseBeforeRetries(mesh, TASKS['a send'])
  expect(await letters.list()).toMatchObject([{ repeats: [...writes, 'this.context.once'] }])
  expect(world.effects).toEqual(['remind'])
})

test.for(KINDS)(
  '[kv-write-is-an-anchor]: %s is retried after its writes to the store, and repeats none',
  async ([, begin]) => {
    const { mesh } = await stage(async ({ kv }) => {
      const count = ((await kv.get<number>('count'))?.value ?? 0) + 1
      await kv.put('count', count)
      await Promise.all(Array.from({ length: 20 }, (_, n) => kv.put(`copy ${n}`, count)))
      hiccup('the printer', 2)
      return count
    })
    expect([await raiseBeforeRetries(mesh, begin), (await mesh.kv.get('count'))?.value]).toEqual([[1], 1])
  },
)

test('[kv-write-is-an-anchor]: a send that has freed its lock in the store is not retried', async () => {
  const { mesh, letters } = await stage(async ({ kv }) => {
    await kv.put('lock', 'mine')
    try {
      hiccup('the printer')
    } finally {
      await kv.delete('lock')
    }
  })
  expect(await raiseBeforeRetries(mesh, TASKS['a send'])).toEqual([])
  expect(await letters.list()).toMatchObject([{ attempts: 1, repeats: { length: 2 } }])
})

test('a key whose call has got past a once refuses other arguments', async () => {
  const { mesh } = await stage(async () => {})
  const till = mesh.actor(Till, 'a').with({ idempotencyKey: 'k' })
  await expect(till.chargePrice()).rejects.toThrow('the bank is down')
  await expect(till.charge(50)).rejects.toMatchObject({ code: 'KEY_REUSED' })
  expect(await till.chargePrice()).toBe(40)
})

test('an actor keeps the answers of all its waiting alarms', async () => {
  class Patient extends Order {
    static override readonly options: ActorOptions = {
      retry: { delayMs: 30 * 3600_000, maxDelayMs: 30 * 3600_000 },
    }
  }
  const { mesh } = await stage(
    async (context) => {
      await effect(context, 'mail')
      hiccup('the printer', 110)
    },
    { actors: { Patient } },
  )
  const order = mesh.actor(Patient, 'one')
  await order.setAlarms(110)
  await mesh.advance('26 hours')
  await order.setAlarms(1, 365 * 24 * 3600_000)
  await mesh.advance('5 hours')
  expect([(await order.outcomes()).length, world.effects.length]).toEqual([110, 110])
})

const remindsAndFails: Code = async (context) => {
  await effect(context, 'remind')
  hiccup('the printer', 3)
}

test('[lost-memory-is-a-change]: a letter gets no plain retry once its keyed call may have forgotten its once', async () => {
  const { mesh, order, letters } = await stage((context, key) =>
    context.actor(Till, 'a').with({ idempotencyKey: key() }).remind(),
  )
  await order.send.run()
  await mesh.advance('26 hours')
  const ids = (await letters.list()).map(({ id }) => id)
  expect(await letters.retry(ids)).toMatchObject({ refused: [{ why: expect.stringContaining('--anew') }] })
  await letters.retry(ids, { anew: true })
  await mesh.advance('10s')
  expect([await letters.list(), world.effects]).toEqual([[], ['remind', 'remind']])
})

test('[lost-memory-is-a-change]: a retry needs force if its actor has deleted itself with the memory', async () => {
  const { mesh, order, letters } = await stage(remindsAndFails)
  await order.outcomes()
  await order.send.run()
  await mesh.advance(500)
  await order.leave()
  await mesh.advance('1 minute')
  expect([await letters.list(), world.effects]).toMatchObject([
    [{ repeats: ['this.context.once'] }],
    ['remind'],
  ])
})

test('[deletion-reports-half-done]: the letter of work that has run a once leaves a stub', async () => {
  const { mesh, order, letters } = await stage(remindsAndFails)
  await order.outcomes()
  await order.send.run()
  await mesh.advance('1 minute')
  await mesh.node.deleteActor(Order, 'one')
  expect(await letters.list()).toMatchObject([{ code: 'ERASED', cause: expect.stringContaining('once') }])
})

test('a letter that was overtaken can still be retried anew', async () => {
  const { mesh, order, letters } = await stage(remindsAndFails)
  const ids = async (): Promise<number[]> => (await letters.list()).map(({ id }) => id)
  await order.outcomes()
  await order.send.run()
  await order.send.outcomes()
  await mesh.advance('1 minute')
  await letters.retry(await ids(), { anew: true })
  await mesh.advance('10s')
  expect(await letters.list()).toMatchObject([{ code: 'OVERTAKEN', goesOnFrom: 'once("remind")' }])
  await letters.retry(await ids(), { anew: true, force: true })
  await mesh.advance('10s')
  expect([await ids(), world.effects]).toEqual([[], ['remind', 'remind']])
})
