// Workers, which are actors with `isolation`, spread over the peers and their cores [workers-spread].

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { Actor } from '../node/api/actor.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { leave } from '../node/peer/leave.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import type { ActorMesh, ActorMeshOptions } from './actor-mesh.ts'
import { meshOf, watch } from './actor-stage.ts'
import { SIM_ISOLATION } from './sim-worker.ts'

const CALLER = nameOf(9)
const GRACE_MS = 5000
const HOUR_MS = 3600_000
const namesOf = (prefix: string, count = 8): string[] =>
  Array.from({ length: count }, (_, n) => `${prefix}${n}`)
const EIGHT = namesOf('w')

/** The mesh of the running test, and how often each actor has begun a step in it. */
let at: ActorMesh
let begun: Map<string, number>

class Worker extends Actor {
  static readonly actorName: string = 'Ledger'
  static readonly options: ActorOptions = { isolation: SIM_ISOLATION }
  override state = { step: 0 }

  async step(ms = 0): Promise<number> {
    begun.set(this.context.name, (begun.get(this.context.name) ?? 0) + 1)
    await new Promise<void>((resolve) => at.mesh.clock.set(ms, resolve))
    return ++this.state.step
  }
  async last(ms: number): Promise<void> {
    await this.step(ms)
    this.context.deleteSelf()
  }
  fail(): void {
    throw new Error('no data')
  }
  async train(steps: number, stepMs: number): Promise<number> {
    if (this.state.step >= steps) return this.state.step
    await this.step(stepMs)
    return this.checkpoint()
  }
}
/** The class of the names that begin with `wide`. */
class Other extends Worker {
  static override readonly actorName = 'WideLedger'

  /** Frees the resources of each worker when that is done. */
  pool(names: readonly string[]): Promise<unknown> {
    return Promise.all(names.map((name) => this.context.actor(Worker, name).last(40_000)))
  }
  control(names: readonly string[], steps: number): Promise<number[]> {
    return Promise.all(names.map((name) => this.context.actor(Worker, name).train(steps, 1000)))
  }
}
class Bounded extends Worker {
  static override readonly options: ActorOptions = { ...Worker.options, resources: { cpu: 1 } }
}
/** A read creates no actor, so the registry counts none. */
class Reader extends Worker {
  static override readonly options: ActorOptions = { ...Worker.options, methods: { look: { read: true } } }

  look(): number {
    return this.state.step
  }
}
class Unisolated extends Worker {
  static override readonly options: ActorOptions = { isolation: undefined }
}

async function start(peers: number, options: ActorMeshOptions = {}): Promise<void> {
  begun = new Map()
  const settings = { restartGraceMs: GRACE_MS, ...options.settings }
  const describe = (id: PeerId) =>
    id === CALLER ? { canHost: false, canKeep: false } : (options.describe?.(id) ?? {})
  at = await meshOf(peers, { types: [Worker, Other], ...options, settings, describe })
  await at.mesh.start(CALLER)
}

const send = (name: string, method: string, ...args: unknown[]): Promise<unknown> =>
  at.send(CALLER, name, method, args, HOUR_MS)
const all = (names: readonly string[], method: string, ...args: unknown[]): Promise<unknown[]> =>
  Promise.all(names.map((name) => send(name, method, ...args)))
const onEach = (names: readonly string[]): number[] =>
  at.live
    .filter(({ id }) => id !== CALLER)
    .map(({ driver }) => names.filter((name) => at.entry(name, CALLER)?.owner === driver.boot).length)
const moves = (names: readonly string[]): number =>
  names.reduce((sum, name) => sum + at.entry(name)!.epoch - 1, 0)
const twoOnEach = (names = EIGHT) =>
  at.mesh.until('two are on each', () => onEach(names).join() === '2,2,2,2', 90_000)

async function restart(id: PeerId): Promise<void> {
  await at.mesh.await(leave(at.mesh.peers.get(id)!.driver, at.runtimes.get(id)!))
  at.mesh.kill(id)
  await at.mesh.start(id)
  await at.mesh.clock.run(2000)
}

test.each([
  ['at once', undefined],
  ['one by one', 700],
  ['with long pauses', 8000],
])(
  '[new-worker-counts-at-once] eight workers that are made %s begin two on each of four peers',
  async (_, pauseMs) => {
    await start(4)
    if (pauseMs === undefined) await at.mesh.await(all(EIGHT, 'step'))
    for (const name of pauseMs === undefined ? [] : EIGHT) {
      await at.mesh.await(send(name, 'step'))
      await at.mesh.clock.run(pauseMs!)
    }
    await at.mesh.await(all(EIGHT, 'step', 8000))
    expect([onEach(EIGHT), moves(EIGHT)]).toEqual([[2, 2, 2, 2], 0])
  },
)

test('workers that have only been read so far count, so the next ones begin on other peers', {
  tags: 'night',
}, async () => {
  await start(4, { types: [Reader, Other] })
  for (const name of EIGHT) {
    await at.mesh.await(send(name, 'look'))
    await at.mesh.clock.run(8000)
  }
  await at.mesh.await(all(EIGHT, 'step', 8000))
  expect([onEach(EIGHT), moves(EIGHT)]).toEqual([[2, 2, 2, 2], 0])
})

test('a controller that only waits takes no core from its workers', async () => {
  await start(4)
  const done = send('wide', 'control', EIGHT, 15)
  await at.mesh.clock.run(10_000)
  expect(at.entry('wide')!.busyThreads).toBeUndefined()
  await at.mesh.await(done)
  expect([onEach(EIGHT), moves(EIGHT)]).toEqual([[2, 2, 2, 2], 0])
})

test('workers of two classes spread together, and each class by itself', async () => {
  await start(4)
  const [some, others] = [namesOf('w', 4), namesOf('wide', 4)]
  await at.mesh.await(
    all(
      some.flatMap((name, n) => [name, others[n]!]),
      'step',
    ),
  )
  expect([onEach(some), onEach(others)]).toEqual([
    [1, 1, 1, 1],
    [1, 1, 1, 1],
  ])
})

test('peers get workers in proportion to their cores', async () => {
  const cores = [2, 2, 8, 0]
  await start(4, { describe: (id) => ({ resources: { cpu: cores[Number(id.slice(-2))]! } }) })
  await at.mesh.await(all(namesOf('w', 12), 'step', 8000))
  expect(onEach(namesOf('w', 12))).toEqual(cores)
})

test('finished workers keep no new ones from their peer, but busy ones do', async () => {
  await start(4, { settings: { rebalanceMoves: 0 } })
  const [zero, one] = at.ids as [PeerId, PeerId]
  const [finished, busy] = [namesOf('old', 5), namesOf('wide', 2)]
  await at.mesh.await(all([...finished, ...busy], 'step'))
  for (const name of finished) await at.move(name, zero)
  for (const name of busy) await at.move(name, one)
  watch(all(busy, 'step', HOUR_MS))
  await at.mesh.clock.run(8000)
  await at.mesh.await(all(namesOf('w', 6), 'step'))
  expect(onEach(namesOf('w', 6))).toEqual([2, 0, 2, 2])
})

/** The workers of `EIGHT` on the first peer, and the others. */
function byFirstPeer(): { readonly first: string[]; readonly others: string[] } {
  const isFirst = (name: string): boolean => at.owner(name) === at.ids[0]
  return { first: EIGHT.filter(isFirst), others: EIGHT.filter((name) => !isFirst(name)) }
}

test('[imbalance-must-last] workers stay where they are, although those of one peer begin earlier and end later', async () => {
  await start(2)
  await at.mesh.await(all(EIGHT, 'step'))
  await at.mesh.clock.run(30_000)
  const { first, others } = byFirstPeer()
  const done = all(first, 'train', 13, 4000)
  await at.mesh.clock.run(8000)
  await at.mesh.await(Promise.all([done, all(others, 'train', 9, 4000)]), 90_000)
  await at.mesh.clock.run(30_000)
  expect([onEach(EIGHT), moves(EIGHT)]).toEqual([[4, 4], 0])
})

test('[imbalance-must-last] workers spread if only those of one peer go on computing', async () => {
  await start(2)
  await at.mesh.await(all(EIGHT, 'step', 8000))
  const { first } = byFirstPeer()
  watch(all(first, 'train', 100, 4000))
  await at.mesh.until('two are on each', () => onEach(first).join() === '2,2', 50_000)
})

const startedWorkers = (): number[] => at.ids.slice(0, 2).map((id) => at.threads.get(id)!.started)

test('[shape-comes-from-start] a peer starts no second worker to learn the fields of a class while its first one starts', async () => {
  await start(2)
  at.threads.get(at.ids[1]!)!.startMs = 10_000
  await at.mesh.await(all(namesOf('w', 2), 'step'))
  await at.mesh.clock.run(10_000)
  expect(startedWorkers()).toEqual([1, 1])
})

test('[start-is-work] a peer whose workers are slow to wake does not look idle', async () => {
  await start(2, { idleMs: 1000 })
  await at.mesh.await(all(EIGHT, 'step'))
  await at.mesh.clock.run(30_000)
  at.threads.get(at.ids[1]!)!.startMs = 45_000
  const { first, others } = byFirstPeer()
  await at.mesh.await(Promise.all([all(first, 'train', 18, 3000), all(others, 'train', 3, 3000)]), 90_000)
  expect([onEach(EIGHT), moves(EIGHT)]).toEqual([[4, 4], 0])
})

test('sleeping workers spread over peers that join, before their next job', async () => {
  await start(1, { idleMs: 1000 })
  await at.mesh.await(all(EIGHT, 'step'))
  for (const n of [1, 2, 3]) await at.mesh.start(at.mesh.name(n))
  await twoOnEach()
  expect(await at.mesh.await(all(EIGHT, 'step'))).toEqual(EIGHT.map(() => 2))
})

test('the workers of a killed peer spread over the others, and two come back at their checkpoints', async () => {
  await start(4)
  const done = all(EIGHT, 'train', 6, 15_000)
  await at.mesh.clock.run(17_000)
  const victim = at.ids[1]!
  const [boot, lost] = [at.boot(victim), EIGHT.filter((name) => at.owner(name) === victim)]
  at.mesh.kill(victim)
  await at.recovered(boot)
  await at.mesh.clock.run(500)
  expect(onEach(EIGHT).sort()).toEqual([2, 3, 3])
  await at.mesh.start(victim)
  await twoOnEach()
  expect(Math.max(...begun.values())).toBeLessThan(6)
  expect(await at.mesh.await(done, 120_000)).toEqual(EIGHT.map(() => 6))
  expect(moves(EIGHT)).toBe(4)
  expect(EIGHT.filter((name) => !lost.includes(name)).map((name) => begun.get(name))).toEqual([
    6, 6, 6, 6, 6, 6,
  ])
})

test('after a rolling restart, computing workers are two on each peer again, and have repeated no step', {
  tags: 'night',
}, async () => {
  await start(4)
  for (const name of EIGHT) watch(send(name, 'train', 60, 1000))
  await at.mesh.clock.run(3000)
  for (const id of at.ids) await restart(id)
  await twoOnEach()
  expect(Math.max(...begun.values())).toBeLessThan(60)
  expect(await at.mesh.await(all(EIGHT, 'train', 60, 1000), 90_000)).toEqual(EIGHT.map(() => 60))
  expect([...begun.values()]).toEqual(EIGHT.map(() => 60))
})

test('[moves-are-suggestions] a worker without checkpoints moves between two calls, and none is interrupted', async () => {
  await start(1)
  const [long, inRounds] = [namesOf('long', 2), namesOf('w', 2)]
  watch(all(long, 'step', HOUR_MS))
  // Each call outlasts the patience of an ordinary move.
  const rounds = (async () => {
    for (let round = 0; round < 5; round++) await all(inRounds, 'step', 40_000)
  })()
  await at.mesh.clock.run(1000)
  await at.mesh.start(at.mesh.name(1))
  await at.mesh.await(rounds, 240_000)
  expect([onEach(long), onEach(inRounds)]).toEqual([
    [2, 0],
    [0, 2],
  ])
  expect([...long, ...inRounds].map((name) => begun.get(name))).toEqual([1, 1, 5, 5])
})

test('[short-calls-do-not-count] many workers with short calls have a bounded number of shards, which come to rest', async () => {
  await start(3, { settings: { shards: 1 }, idleMs: 1000 })
  const names = namesOf('w', 150)
  await at.mesh.await(all(names, 'step'))
  await at.mesh.clock.run(15_000)
  const shards = () => [...at.registry().shards.values()].filter(({ options }) => options.isolated)
  const before = shards().map(({ key, epoch }) => [key, epoch, undefined])
  expect(before.length).toBeLessThanOrEqual(32)
  for (const name of names.slice(0, 40)) {
    await at.mesh.await(send(name, 'step'))
    await at.mesh.clock.run(200)
    expect(shards().map(({ key, epoch, busyThreads }) => [key, epoch, busyThreads])).toEqual(before)
  }
})

test.each([
  ['gains', Unisolated, Worker],
  ['loses', Worker, Unisolated],
])(
  '[shard-never-changes] a class that %s isolation keeps its shards and states',
  async (_, Before, After) => {
    let Type = Before
    await start(4, { types: () => [Type, Other] })
    await at.mesh.await(all(EIGHT, 'step'))
    const keys = EIGHT.map((name) => at.entry(name)!.key)
    Type = After
    for (const id of at.ids) await restart(id)
    if (After === Worker) await twoOnEach()
    expect(await at.mesh.await(all(EIGHT, 'step'))).toEqual(EIGHT.map(() => 2))
    expect(EIGHT.map((name) => at.entry(name)!.key)).toEqual(keys)
  },
)

test('resources bound workers: the ninth waits until another is deleted, and not only finished or asleep', async () => {
  await start(4, { types: [Bounded, Other], idleMs: 1000, describe: () => ({ resources: { cpu: 2 } }) })
  await at.mesh.await(all(EIGHT, 'step'))
  const ninth = at.runtimes.get(CALLER)!.call('Ledger', 'ninth', 'step', [], {})
  const seen = watch(ninth)
  await at.mesh.clock.run(45_000) // longer than a call has without [waiting-for-room-runs-long]
  expect([onEach(EIGHT), seen.settled]).toEqual([[2, 2, 2, 2], false])
  expect(at.live[0]!.driver.whyNoOwner(at.key('ninth'))).toMatch(/^needs cpu=1: peer-\d\d has 0 of 2 left/)
  await at.mesh.await(at.runtimes.get(at.head)!.delete('Ledger', 'w0'))
  expect(await at.mesh.await(ninth)).toBe(1)
})

test('a first call that fails frees the resources that it has taken', async () => {
  await start(1, { types: [Bounded, Other], idleMs: HOUR_MS, describe: () => ({ resources: { cpu: 1 } }) })
  await expect(at.mesh.await(send('first', 'fail'))).rejects.toThrow('no data')
  expect(await at.mesh.await(send('second', 'step'), 10_000)).toBe(1)
})

test('[waiting-for-room-runs-long] a controller runs more long jobs than there are cores, one after the other', async () => {
  await start(1, { types: [Bounded, Other], describe: () => ({ resources: { cpu: 1 } }) })
  const pool = at.runtimes.get(CALLER)!.call('WideLedger', 'wide', 'pool', [namesOf('w', 3)], {})
  await at.mesh.await(pool, 150_000)
  expect([...begun.values()]).toEqual([1, 1, 1])
})

test('a call does not wait beyond its 30 seconds for resources that no peer offers', async () => {
  await start(1, { types: [Bounded, Other], describe: () => ({ resources: { cpu: 0.5 } }) })
  const call = at.runtimes.get(CALLER)!.call('Ledger', 'w', 'step', [], {})
  await expect(at.mesh.await(call, 35_000)).rejects.toThrow('needs cpu=1')
})
