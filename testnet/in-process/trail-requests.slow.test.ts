// Which calls a trail has, what it compares of them, how long a rerun waits for them, and what they cost.

import { describe, expect, onTestFinished, test } from 'vitest'
import { Actor, type ActorContext } from '../../node/api/actor.ts'
import type { ActorOptions } from '../../node/api/actor-options.ts'
import type { Workflow } from '../../node/api/workflow-types.ts'
import { type InternalOptions, ON_COST } from '../../node/kernel/call/internal-options.ts'
import { createTestMesh, type TestMeshOptions } from './index.ts'

type Work = (context: ActorContext, run: number) => Promise<unknown>

/** What the methods see of the world outside the mesh. */
const world = { runs: 0, work: (async () => {}) as Work, results: [] as unknown[] }

class Shop extends Actor {
  static readonly options: ActorOptions = {
    methods: {
      rate: { read: true, replay: false },
      hit: { replay: false },
      notes: { read: true },
      code: { read: true },
      catalogue: { read: true },
      freshCatalogue: { read: true, replay: false },
    },
  }
  override state: { code: string; notes: string[] }
  constructor(code = '') {
    super()
    this.state = { code, notes: [] }
  }
  rate() {
    return this.state.notes.length
  }
  hit() {
    this.state.notes.push('hit')
  }
  note(text: string) {
    this.state.notes.push(text)
  }
  notes() {
    return this.state.notes
  }
  code() {
    return this.state.code
  }
  catalogue() {
    return new Uint8Array(2 ** 20)
  }
  freshCatalogue() {
    return this.catalogue()
  }
  async order(from: 'catalogue' | 'freshCatalogue', throws = false) {
    const shop = this.context.actor(Shop, 'main')
    await shop[from]()
    await shop.note('ordered')
    if (throws) throw new Error('declined')
  }
}

class Clerk extends Actor {
  static readonly options: ActorOptions = {
    retry: { attempts: 2, delayMs: 10 },
    methods: { atomically: { transaction: true } },
  }
  async work() {
    world.results.push(await world.work(this.context, ++world.runs))
  }
  atomically() {
    return this.work()
  }
  inStep() {
    this.workflows.start('one', this._inStep)
  }
  async _inStep(flow: Workflow) {
    await flow.step('work', () => this.work(), { attempts: 2, delayMs: 10 })
  }
}

async function stage(work: Work, options: Partial<TestMeshOptions> = {}) {
  const lines: string[] = []
  const log = (line: unknown): void => void lines.push(JSON.stringify(line))
  const mesh = await createTestMesh({ peers: 1, actors: { Shop, Clerk }, log, patienceMs: 20, ...options })
  onTestFinished(() => mesh.close())
  Object.assign(world, { runs: 0, work, results: [] })
  return { mesh, lines, clerk: mesh.actor(Clerk, 'one'), shop: mesh.actor(Shop, 'main') }
}

type Stage = Awaited<ReturnType<typeof stage>>

const BEGIN = {
  call: ({ clerk }: Stage) => clerk.work(),
  send: ({ clerk }: Stage) => clerk.send.work(),
  step: ({ clerk }: Stage) => clerk.inStep(),
  'long call': ({ clerk }: Stage) => clerk.with({ timeoutMs: 3_600_000 }).work(),
}

/** The clerk's host crashes at the end of the first run. `ended` resolves with the error of the call, if any. */
async function interrupted(work: Work, by: keyof typeof BEGIN = 'call', options?: Partial<TestMeshOptions>) {
  const reached = Promise.withResolvers<void>()
  const staged = await stage(async (context, run) => {
    const result = await work(context, run)
    if (run > 1) return result
    reached.resolve()
    return new Promise(() => {})
  }, options)
  const { mesh, clerk } = staged
  const ended = BEGIN[by](staged).catch((error: unknown) => error)
  await reached.promise
  const host = mesh.hostOf(clerk)
  await mesh.crash(host)
  await mesh.restart(host)
  return { ...staged, ended }
}

describe('[whole-request-is-compared]', () => {
  const constructorArguments = "the arguments of the actor's constructor"

  test.for<[string, string, Work]>([
    ['a write', constructorArguments, ({ actor }, run) => actor(Shop, 'main', `secret ${run}`).note('a')],
    [
      'a write with a key',
      constructorArguments,
      ({ actor }, run) => actor(Shop, 'main', `secret ${run}`).with({ idempotencyKey: 'k' }).note('a'),
    ],
    [
      'a read',
      constructorArguments,
      async ({ actor }, run) => {
        await actor(Shop, 'missing', ...(run === 1 ? [] : ['secret'])).code()
        await actor(Shop, 'main').note('a')
      },
    ],
    [
      'a write',
      'the option mustExist',
      ({ actor }, run) =>
        actor(Shop, 'main')
          .with({ mustExist: run > 1 })
          .note('a'),
    ],
  ])('a rerun fails if %s differs in %s, and shows no value', async ([, what, work]) => {
    const { ended, shop } = await interrupted(work)
    const error = await ended
    expect(error).toMatchObject({ code: 'AMBIGUOUS_RERUN', message: expect.stringContaining(`in ${what}.`) })
    expect((error as Error).message).not.toContain('secret')
    expect(await shop.notes()).toEqual(['a'])
  })

  test('calls that differ only in their details may change places, and a time limit may change', async () => {
    const { ended, shop } = await interrupted(({ actor }, run) => {
      const codes = run === 1 ? ['x', 'y'] : ['y', 'x']
      return Promise.all(
        codes.map((code) =>
          actor(Shop, 'main', code)
            .with({ timeoutMs: 9000 + run })
            .note('a'),
        ),
      )
    })
    expect([await ended, await shop.notes(), await shop.code()]).toEqual([undefined, ['a', 'a'], 'x'])
  })
})

describe('[unreplayed-call-is-new]', () => {
  const withColdCache: Work = async ({ actor }, run) => {
    const shop = actor(Shop, 'main')
    const rate = run === 1 ? undefined : await shop.rate()
    await shop.note('a')
    return rate
  }

  test.for(['call', 'send', 'step'] as const)('the rerun of a %s may add such a call', async (by) => {
    const { mesh, ended, shop } = await interrupted(withColdCache, by)
    await mesh.advance('1m')
    expect([await ended, world.results, await shop.notes()]).toEqual([undefined, [1], ['a']])
  })

  test('a rerun may leave such a call out, or make it a second time', async () => {
    const { ended, shop } = await interrupted(async ({ actor }, run) => {
      if (run === 1) await actor(Shop, 'main').rate()
      await actor(Shop, 'main').hit()
      await actor(Shop, 'main').note('a')
    })
    expect([await ended, await shop.notes()]).toEqual([undefined, ['hit', 'a', 'hit']])
  })

  test('a peer without the class learns the option from the hosts', async () => {
    const byName: Work = async (context, run) => {
      const shop = context.actor('Shop', 'main')
      if (run > 1) await shop.rate!()
      await shop.note!('a')
    }
    const peers = [{ actors: { Clerk } }, { actors: { Shop } }, { actors: { Shop } }]
    const { ended, shop } = await interrupted(byName, 'call', { peers })
    expect([await ended, await shop.notes()]).toEqual([undefined, ['a']])
  })

  test.for(['send', 'step'] as const)('such a write does not keep a %s from being retried', async (by) => {
    const staged = await stage(async ({ actor }, run) => {
      await actor(Shop, 'main').hit()
      if (run === 1) throw new Error('not yet')
      return 'done'
    })
    await BEGIN[by](staged)
    await staged.mesh.advance('1s')
    expect([world.results, await staged.shop.notes()]).toEqual([['done'], ['hit', 'hit']])
  })

  test('such a call does not overtake an earlier write', async () => {
    const { clerk, shop } = await stage(({ actor }) => {
      const main = actor(Shop, 'main')
      return Promise.all([main.note('a'), main.hit(), main.note('b')])
    })
    await clerk.work()
    expect(await shop.notes()).toEqual(['a', 'hit', 'b'])
  })

  test('a transaction still undoes such a write', async () => {
    const { clerk, shop } = await stage(async ({ actor }) => {
      await actor(Shop, 'main').hit()
      throw new Error('declined')
    })
    await expect(clerk.atomically()).rejects.toThrow('declined')
    expect(await shop.notes()).toEqual([])
  })
})

describe('a rerun with a slow branch', () => {
  test.for([
    ['send', '20s'],
    ['step', '8 minutes'],
  ] as const)('of a %s waits for %s, and the log says so', async ([by, wait]) => {
    const slow = Promise.withResolvers<void>()
    const { mesh, shop, lines } = await interrupted(async ({ actor }, run) => {
      const first = (run === 1 ? Promise.resolve() : slow.promise).then(() => actor(Shop, 'main').note('a'))
      await null
      await Promise.all([first, actor(Shop, 'main').note('b')])
      return 'done'
    }, by)
    while (world.runs < 2) await mesh.advance('1s')
    await mesh.advance(wait)
    expect(
      lines.filter((line) => line.includes('has waited 10 s for its own call of Shop/main.note')),
    ).toHaveLength(1)
    slow.resolve()
    await mesh.advance('1s')
    expect([world.results, await shop.notes()]).toEqual([['done'], ['a', 'b']])
  })
})

test('[standstill-is-not-sat-out]: a call with an hour of time hears after 54 minutes that its rerun differs', async () => {
  const differs: Work = ({ actor }, run) => actor(Shop, 'main').note(`${run}`)
  const { mesh, shop, ended } = await interrupted(differs, 'long call')
  const since = mesh.now
  expect(await ended).toMatchObject({ code: 'AMBIGUOUS_RERUN' })
  expect([Math.round((mesh.now - since) / 60_000), await shop.notes()]).toEqual([54, ['1']])
})

describe('[trail-is-paid-for]', () => {
  async function costOf(work: Work): Promise<number> {
    const { clerk } = await stage(work)
    let cost = 0
    const options: InternalOptions = { [ON_COST]: (ms) => (cost += ms) }
    await clerk.with(options).work()
    return cost
  }

  test('a MiB in the trail of a call costs 25 ms', async () => {
    const cost = await costOf(async ({ actor }) => {
      await actor(Shop, 'main').catalogue()
      await actor(Shop, 'main').note('a')
    })
    expect(cost).toBe(25)
  })

  test('the trails of nested calls count too, also of those that throw', async () => {
    const cost = await costOf(async ({ actor }) => {
      await actor(Shop, 'a').order('catalogue')
      await actor(Shop, 'b')
        .order('catalogue', true)
        .catch(() => {})
    })
    expect(cost).toBe(50)
  })

  test('an answer that is not stored costs nothing', async () => {
    const cost = await costOf(async ({ actor }) => {
      await actor(Shop, 'a').order('freshCatalogue')
      await actor(Shop, 'main').catalogue()
    })
    expect(cost).toBe(0)
  })
})
