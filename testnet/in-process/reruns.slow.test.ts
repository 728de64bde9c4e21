// Work runs again, and makes the same calls or others [rerun-follows-trail]. Or its time ends while it holds a lock.

import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorContext } from '../../node/api/actor.ts'
import { PublicError } from '../../node/api/errors.ts'
import type { StepOptions, Workflow } from '../../node/api/workflow-types.ts'
import { sweep } from '../../test/sweep.ts'
import { createTestMesh, everyCrash } from './index.ts'

let work: (context: ActorContext, run: number) => Promise<unknown>
let runs = 0
let afterAdd: (() => unknown) | undefined
const keys: string[] = []

class Book extends Actor {
  static readonly options = {
    methods: { lines: { read: true }, quote: { read: true }, transfer: { transaction: true } },
  }
  override state = { lines: [] as string[] }
  lines(): string[] {
    return this.state.lines
  }
  add(line: string, _note?: unknown): number {
    return this.state.lines.push(line)
  }
  free(): void {
    this.add('freed')
  }
  end(_note: unknown): void {
    keys.push('ended')
    this.context.deleteSelf()
  }
  /** Changes nothing itself. */
  async forward(to: string, line: string, note?: unknown): Promise<void> {
    await this.context.actor(Book, to).add(line, note)
    const once = afterAdd
    afterAdd = undefined
    await once?.()
  }
  addOrFail(line: string, _note: unknown): void {
    if (keys.push(line) === 1) throw new Error('busy')
    this.add(line)
  }
  async transfer(): Promise<void> {
    this.add('sent')
    await this.context.actor(Book, 'shop').addOrFail('paid', 30)
  }
  hang(): Promise<unknown> {
    return aborted(this.context)
  }
  async decline(): Promise<void> {
    keys.push('asked')
    await this.context.actor(Book, 'slow').with({ timeoutMs: 1000 }).hang().catch(decline)
  }
  askSlow(): Promise<unknown> {
    return this.context.actor(Book, 'slow').with({ timeoutMs: 1000 }).linger()
  }
  linger(): Promise<unknown> {
    return aborted(this.context)
  }
  quote(_item: unknown): void {
    keys.push(this.context.idempotencyKey)
  }
  charge(_note: unknown): void {
    keys.push(this.context.idempotencyKey)
  }
}

let isBroken = false
class Fragile extends Book {
  protected override onActivate(): void {
    if (isBroken) throw new Error('no start')
  }
}

class Clerk extends Actor {
  override state = { done: 0 }
  async begin(by: string, options: StepOptions): Promise<void> {
    if (by === 'step') this.workflows.start('work', this._run, options)
    else if (by === 'alarm') this.schedule.after(0, this.work)
    else await this.context.actor(Clerk, 'one').send.work()
  }
  cancel(): void {
    this.workflows.cancel('work')
  }
  async work(): Promise<void> {
    await work(this.context, ++runs)
    this.state.done++
  }
  async _run(flow: Workflow, options: StepOptions): Promise<void> {
    await flow.step('work', () => work(this.context, ++runs), options)
  }
}

const options = { actors: { Book, Clerk, Fragile }, patienceMs: 10, log() {} }
const TASKS = ['send', 'alarm', 'step']
const KINDS = ['call', 'keyed call', ...TASKS]
const decline = () => Promise.reject(new PublicError('DECLINED'))
const never = () => new Promise(() => {})
const aborted = ({ signal }: ActorContext) =>
  new Promise((_, reject) => signal.addEventListener('abort', reject))

async function start(by: string, code: typeof work, limits: StepOptions = {}, peers = 3) {
  const mesh = await createTestMesh({ ...options, peers })
  onTestFinished(() => mesh.close())
  work = code
  runs = 0
  keys.length = 0
  const clerk = mesh.actor(Clerk, 'one')
  const called = TASKS.includes(by)
    ? clerk.begin(by, limits)
    : clerk
        .with({ timeoutMs: limits.timeoutMs ?? 30_000, ...(by === 'keyed call' && { idempotencyKey: 'k' }) })
        .work()
  const failure = called.then(
    () => [],
    ({ code }) => [code],
  )
  const until = async (holds: () => boolean): Promise<void> => {
    while (!holds()) await mesh.actor(Book, 'clock').add('')
  }
  const end = async (wait: '10 minutes' | '2 minutes' | '10s' = '2 minutes') => {
    await mesh.advance(wait)
    const errors = [...(await failure), ...(await mesh.node.admin.deadLetters.list()).map(({ code }) => code)]
    const [shop, lock] = await Promise.all(['shop', 'lock'].map((name) => mesh.actor(Book, name).lines()))
    return { shop: shop!.join(), lock: lock!.join(), errors }
  }
  return { mesh, clerk, until, end }
}

/** Its host crashes at the end of the first run. */
async function crashing(by: string, code: typeof work, peers = 3) {
  let hangs = false
  const hanging: typeof work = async (context, run) => {
    await code(context, run)
    hangs = true
    if (run === 1) await never()
  }
  const { mesh, clerk, until, end } = await start(by, hanging, {}, peers)
  await until(() => hangs)
  const host = mesh.hostOf(clerk)
  await mesh.crash(host)
  if (peers === 1) await mesh.restart(host)
  return end(by === 'step' ? '10 minutes' : '2 minutes') // The rerun of a step may stand still for nine minutes.
}

describe.each(KINDS)('the rerun of a %s', (by) => {
  test('gets the first results for the same arguments, also with a key', async () => {
    const results: number[] = []
    const ended = await crashing(by, async (context) => {
      const { actor, time } = context
      for (const item of ['a', 'b']) results.push(await actor(Book, 'shop').add(item, { at: time }))
      await actor(Book, 'between').forward('shop', 'c', context.randomUUID())
      await actor(Book, 'between').with({ idempotencyKey: 'd' }).forward('shop', 'd', time)
      await actor(Book, 'bank').charge([30, time])
      await actor(Book, 'cart').end(time)
    })
    expect(ended).toMatchObject({ shop: 'a,b,c,d', errors: [] })
    expect(results).toEqual([1, 2, 1, 2])
    expect(keys).toEqual([expect.any(String), 'ended'])
  })

  test('has the same time and random IDs', async () => {
    const seen: unknown[][] = []
    await crashing(by, async (context) =>
      seen.push([context.time, context.randomUUID(), context.randomUUID()]),
    )
    expect(seen).toEqual([seen[0], seen[0]])
    expect(seen[0]![1]).toMatch(/^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-8[\da-f]{3}-[\da-f]{12}$/)
    expect(seen[0]![1]).not.toBe(seen[0]![2])
  })

  test('[rerun-follows-trail]: fails for good if it goes on with other items, even if it catches that', async () => {
    const ended = await crashing(by, async ({ actor }, run) => {
      for (const item of run === 1 ? 'ab' : 'c')
        await actor(Book, 'shop')
          .add(item, 30)
          .catch(() => {})
    })
    expect([ended.shop, ...new Set(ended.errors), runs]).toEqual(['a,b', 'AMBIGUOUS_RERUN', 2])
  })
})

sweep<[string, typeof work]>([
  ['another item', ({ actor }, run) => actor(Book, 'shop').add(run === 1 ? 'a' : 'b', 30)],
  ['a later time', ({ actor }) => actor(Book, 'shop').add('a', new Date())],
  ['a random value two calls down', ({ actor }) => actor(Book, 'between').forward('shop', 'a', randomUUID())],
])('[rerun-follows-trail]: a rerun with %s fails', async (_, code) => {
  for (const peers of [1, 3])
    expect(await crashing('alarm', code, peers)).toMatchObject({ shop: 'a', errors: ['AMBIGUOUS_RERUN'] })
})

test('a rerun does not see its own first call', async () => {
  const addOnce: typeof work = async ({ actor }) => {
    const shop = actor(Book, 'shop')
    await ((await shop.lines()).length === 0 ? shop.add('a') : shop.free())
  }
  for (const peers of [1, 3])
    expect(await crashing('alarm', addOnce, peers)).toMatchObject({ shop: 'a', errors: [] })
})

test('[rerun-follows-trail]: also if the first call has deleted its actor, or only used its key', async () => {
  for (const method of ['end', 'charge'] as const) {
    const { errors } = await crashing('alarm', ({ actor }, run) => actor(Book, 'cart')[method](run))
    expect([errors, keys.length]).toEqual([['AMBIGUOUS_RERUN'], 1])
  }
})

test('a call that has left no record does not pass its idempotency key on to another item', async () => {
  await crashing('alarm', ({ actor }, run) => actor(Book, 'bank').quote(run))
  expect(new Set(keys).size).toBe(2)
})

describe('[nested-write-leaves-record]: after a crash of both actors, a call that was tried twice', () => {
  const payTwice =
    (note: () => unknown): typeof work =>
    ({ actor }) => {
      const pay = () => actor(Book, 'shop').addOrFail('paid', note())
      return pay().catch(pay)
    }

  test('gets both first answers', async () => {
    const steady = payTwice(() => 30)
    expect(await crashing('alarm', steady, 1)).toMatchObject({ shop: 'paid', errors: [] })
    expect(keys).toEqual(['paid', 'paid'])
  })

  test('does so as a transaction, too', async () => {
    const twice: typeof work = async ({ actor }) => {
      const bank = actor(Book, 'lock')
      await bank.add('open')
      await bank.transfer().catch(() => bank.transfer())
    }
    expect(await crashing('alarm', twice, 1)).toEqual({ shop: 'paid', lock: 'open,sent', errors: [] })
  })

  test('is not made a third time with other arguments', async () => {
    const ended = await crashing('alarm', payTwice(Math.random), 1)
    expect(ended).toMatchObject({ shop: 'paid', errors: ['AMBIGUOUS_RERUN'] })
  })
})

test('even with a key for each item, a rerun may not change the items', async () => {
  const ended = await crashing('step', async ({ actor }, run) => {
    for (const item of run === 1 ? 'ab' : 'cb')
      await actor(Book, 'shop').with({ idempotencyKey: item }).add(item)
  })
  expect(ended).toMatchObject({ shop: 'a,b', errors: ['AMBIGUOUS_RERUN'] })
})

test('[whole-request-is-compared]: a rerun may not give a keyed call other arguments', async () => {
  const ended = await crashing('step', ({ actor }, run) =>
    actor(Book, 'shop').with({ idempotencyKey: 'order' }).add(`run ${run}`),
  )
  expect(ended).toMatchObject({ shop: 'run 1', errors: ['AMBIGUOUS_RERUN'] })
})

test('the retry of an ambiguous step makes all its calls anew', async () => {
  const { mesh, end } = await start(
    'step',
    async (context, run) => {
      await context.actor(Book, 'shop').add(`run ${run}`)
      if (run === 1) await aborted(context)
    },
    { timeoutMs: 2000 },
  )
  expect(await end('10s')).toMatchObject({ shop: 'run 1', errors: ['AMBIGUOUS_RERUN'] })
  await mesh.node.admin.deadLetters.retry(
    (await mesh.node.admin.deadLetters.list()).map(({ id }) => id),
    { force: true },
  )
  expect(await end('10s')).toMatchObject({ shop: 'run 1,run 3', errors: [] })
})

test('parallel calls may be made in another order', async () => {
  const ended = await crashing('call', async ({ actor }, run) => {
    const books = run === 1 ? ['shop', 'lock'] : ['lock', 'shop']
    await Promise.all(books.map((to) => actor(Book, 'between').forward(to, 'a')))
  })
  expect(ended).toEqual({ shop: 'a', lock: 'a', errors: [] })
})

test.each(TASKS)('[outage-uses-no-attempt]: a %s waits for an actor that is away', async (by) => {
  let isReady = false
  const { mesh, end } = await start(by, async ({ actor }) => {
    if (!isReady) throw new Error('not yet')
    await actor(Book, 'shop').add('paid')
    await actor(Fragile, 'one').with({ timeoutMs: 1000 }).add('a')
  })
  await mesh.actor(Fragile, 'one').add('first')
  isBroken = true
  await mesh.node.admin.actors.restart(Fragile, 'one')
  isReady = true
  await mesh.advance('1 minute')
  expect(runs).toBeGreaterThan(6)
  isBroken = false
  expect(await end()).toMatchObject({ shop: 'paid', errors: [] })
  expect(await mesh.actor(Fragile, 'one').lines()).toEqual(['first', 'a'])
})

test('a call below a step that gives up on a slow actor does not run again', async () => {
  const { end } = await start('step', ({ actor }) => actor(Book, 'shop').decline())
  expect(await end('10s')).toMatchObject({ errors: ['DECLINED'] })
  expect(keys).toEqual(['asked'])
})

test('the steps that one job causes in two meshes have different keys', async () => {
  const seen: string[] = []
  class Billing extends Actor {
    override state = {}
    bill(): void {
      this.workflows.start('bill', this._bill)
    }
    async _bill(flow: Workflow): Promise<void> {
      await flow.step('charge', ({ key }) => seen.push(key))
    }
  }
  const jobs = { daily: { cron: '0 0 * * *', timeZone: 'UTC', actor: 'Billing', method: 'bill' } }
  for (const seed of [1, 2]) {
    await using mesh = await createTestMesh({ actors: { Billing }, jobs, seed })
    await mesh.advance('1 day')
  }
  expect(new Set(seen).size).toBe(2)
})

describe('everyCrash', () => {
  const tryAll = () =>
    everyCrash({ ...options, only: (crash) => /^before \d+$/.test(crash) }, (mesh) =>
      mesh.actor(Clerk, 'one').work(),
    )

  test('rejects a rerun that calls another actor', async () => {
    work = ({ actor }) => actor(Book, randomUUID()).add('a')
    await expect(tryAll()).rejects.toThrow(
      /Clerk\/one.work was interrupted, and has run again, but calls Book\/.*randomUUID/,
    )
  })

  test('rejects a rerun that skips what is done', async () => {
    const seen = new Set<string>()
    work = async ({ actor }) =>
      seen.has('a') ||
      actor(Book, 'shop')
        .add('a')
        .then(() => seen.add('a'))
    const crashes = everyCrash(options, (mesh) => {
      seen.clear()
      return mesh.actor(Clerk, 'one').with({ idempotencyKey: 'k' }).work()
    })
    await expect(crashes).rejects.toThrow('ends where its first run called Book/shop.add')
  })

  test('accepts names from the context, and rejects a random argument', async () => {
    work = (context) => context.actor(Book, context.randomUUID()).add('a', context.time)
    await tryAll()
    work = (context) => context.actor(Book, context.randomUUID()).add('a', Math.random())
    await expect(tryAll()).rejects.toThrow(/calls Book.*add\(…, 0\.\d+\).*context.time/)
  })
})

describe('a time limit', () => {
  const locked =
    (inside: typeof work): typeof work =>
    async (context, run) => {
      const lock = context.actor(Book, 'lock')
      await lock.add('taken')
      try {
        await inside(context, run)
      } finally {
        await lock.free()
      }
    }
  const slowAtFirst = locked(async (context, run) => {
    await context.actor(Book, 'shop').add('paid')
    if (run === 1) await aborted(context)
  })
  const payLate: typeof work = ({ actor }) =>
    actor(Book, 'between').with({ timeoutMs: 1000 }).forward('shop', 'paid')
  const ONCE = { shop: 'paid', lock: 'taken,freed' }

  test('hands the lock of a step to its next attempt, without a pause', async () => {
    const { end } = await start('step', slowAtFirst, { timeoutMs: 2000, delayMs: 60_000 })
    expect(await end('10s')).toEqual({ ...ONCE, errors: [] })
  })

  test.each([
    ['step', 'STEP_TIMEOUT'],
    ['call', 'CALL_TIMEOUT'],
  ])('[last-run-cleans-up]: lets the last run of a %s free its lock', async (by, code) => {
    const { end } = await start(by, slowAtFirst, { timeoutMs: 2000, attempts: 1 })
    expect(await end()).toEqual({ ...ONCE, errors: [code] })
  })

  test('a rerun that outlasts it does not repeat a call as a cleanup', async () => {
    const ended = await crashing('call', async (context, run) => {
      const shop = context.actor(Book, 'shop')
      await shop.free()
      if (run > 1) await aborted(context).catch(() => {})
      await shop.add('paid')
    })
    expect(ended).toMatchObject({ shop: 'freed,paid', errors: ['CALL_TIMEOUT'] })
  })

  test('a cancelled step frees its lock, and its loop stops at once', async () => {
    let [calls, late] = [0, 0]
    const { clerk, until, end } = await start(
      'step',
      locked(async ({ actor, signal }) => {
        for (; ; calls++) {
          const isLate = signal.aborted
          await actor(Book, 'shop').add('paid')
          if (isLate) late++
        }
      }),
    )
    await until(() => calls > 0)
    await clerk.cancel()
    expect(await end()).toMatchObject({ lock: 'taken,freed', errors: [] })
    expect(late).toBe(0)
  })

  sweep(TASKS)('[interrupted-call-keeps-number]: of a call in a %s doubles nothing', async (by) => {
    afterAdd = never
    const { end } = await start(by, payLate)
    expect(await end()).toMatchObject({ shop: 'paid', errors: [] })
    expect(runs).toBeGreaterThan(1)
  })

  test('of a call that never answers in time ends in a dead letter', { tags: 'night' }, async () => {
    const { mesh } = await start(
      'step',
      async ({ actor }) => {
        await actor(Book, 'between').add('exists')
        await actor(Book, 'between').askSlow()
      },
      { attempts: 1 },
    )
    await mesh.advance('10 minutes')
    expect(await mesh.node.admin.deadLetters.list()).toMatchObject([
      { kind: 'workflow', cause: expect.stringContaining('Its call of Book/between.askSlow has failed too') },
    ])
  })

  sweep(TASKS)('of a call doubles nothing if that %s then frees a lock', async (by) => {
    afterAdd = never
    const { end } = await start(by, locked(payLate))
    expect(await end()).toEqual({ ...ONCE, errors: [by === 'step' ? 'ACTOR_ERROR' : 'AMBIGUOUS_RERUN'] })
  })
})
