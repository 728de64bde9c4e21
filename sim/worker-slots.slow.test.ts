// More actors need a worker than their peers have room for (node/modules/workers/worker-slots.ts).

import { expect, test } from 'vitest'
import { Actor } from '../node/api/actor.ts'
import type { CallOptions } from '../node/api/call-options.ts'
import { leave } from '../node/peer/leave.ts'
import { sweep } from '../test/sweep.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf, watch } from './actor-stage.ts'
import { SIM_ISOLATION } from './sim-worker.ts'

const SIZE = 4

/** The mesh of the running test, the names whose work has begun in it, and the most workers that one of its peers has had. */
let at: ActorMesh
let begun: string[]
let mostThreads: number
/** How many objects of `Task` were made. */
let made: number

const sleep = (ms: number): Promise<void> => new Promise((resolve) => at.mesh.clock.set(ms, resolve))
const namesOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, n) => `${prefix}${n}`)

class Task extends Actor {
  static readonly actorName = 'Ledger'
  static readonly options = {
    isolation: SIM_ISOLATION,
    methods: { runs: { read: true }, peek: { read: true } },
  }
  override state = { runs: 0 }

  constructor() {
    super()
    made++
    mostThreads = Math.max(mostThreads, ...[...at.threads.values()].map(({ size }) => size))
  }
  runs(): number {
    return this.state.runs
  }
  async work(ms: number): Promise<number> {
    begun.push(this.context.name)
    await sleep(ms)
    return ++this.state.runs
  }
  /** The number of leaves of a tree of controllers. */
  async control(depth: number, ms = 100): Promise<number> {
    if (depth === 0) return this.work(ms)
    const names = namesOf(`${this.context.name}-`, 2)
    const counts = await Promise.all(
      names.map((name) => this.context.actor(Task, name).control(depth - 1, ms)),
    )
    return counts[0]! + counts[1]!
  }
  /** Starts work that outlasts this call at each of the actors. */
  async launch(names: readonly string[], method: 'work' | 'control', argument: number): Promise<void> {
    await Promise.all(names.map((name) => this.context.actor(Task, name).later(method, argument)))
  }
  later(method: 'work' | 'control', argument: number): void {
    this.context.actor(Task, this.context.name).send[method](argument)
  }
  post(names: readonly string[], ms: number): void {
    for (const name of names) this.context.actor(Task, name).send.work(ms)
  }
  /** Keeps one worker after the other busy, each for a moment. */
  async churn(rounds: number): Promise<void> {
    for (const name of namesOf(`${this.context.name}-`, rounds)) await this.context.actor(Task, name).work(50)
  }
  /** Goes on for ever in short calls. */
  async spin(): Promise<void> {
    await this.work(100)
    this.context.actor(Task, this.context.name).send.spin()
  }
  workAfter(ms: number): void {
    this.schedule.after(ms, this.work, 0)
  }
  async peek(): Promise<void> {
    await sleep(100)
  }
  /** Calls down through `depth` further workers, the last of which asks the shared `Plain`. */
  async descend(depth: number): Promise<void> {
    if (depth > 0) return this.context.actor(Task, `${this.context.name}-`).descend(depth - 1)
    await this.context.actor(Plain, 'shared').relay(0)
  }
  async meet(count: number): Promise<void> {
    begun.push(this.context.name)
    while (begun.length < count) await this.context.actor(Plain, 'barrier').pause(300)
  }
}

class Plain extends Actor {
  static readonly actorName = 'WideLedger'
  static readonly options = { methods: { pause: { read: true } } }
  pause(ms: number): Promise<void> {
    return sleep(ms)
  }
  async relay(afterMs: number): Promise<void> {
    if (afterMs === 0) return
    await sleep(afterMs)
    await this.context.actor(Task, 'needed').work(0)
  }
}

async function start(peers = 1): Promise<void> {
  begun = []
  mostThreads = 0
  made = 0
  at = await meshOf(peers, { types: [Task, Plain], limits: { workers: SIZE } })
}

const call = (name: string, method: string, args: unknown[], options: CallOptions = {}): Promise<unknown> =>
  at.runtimes.get(at.head)!.call('Ledger', name, method, args, options)

async function finish<Result>(calls: readonly Promise<Result>[], withinMs = 600_000): Promise<Result[]> {
  const all = Promise.all(calls)
  const progress = watch(all)
  for (let ms = 0; ms < withinMs && !progress.settled; ms += 1000) await at.mesh.clock.run(1000)
  expect(progress.settled).toBe(true)
  return all
}

test('[workers-are-bounded]: tasks wait their turn for longer than a call may take, and idle actors give way', async () => {
  await start()
  const names = namesOf('t', 20)
  expect(await finish(names.map((name) => call(name, 'work', [20_000])))).toEqual(names.map(() => 1))
  expect(mostThreads).toBe(SIZE)
  expect(await finish([call('t0', 'work', [0])])).toEqual([2])
})

test.each([
  ['sends', (names: string[]) => call('boss', 'post', [names, 10_000])],
  ['calls that leave work behind', (names: string[]) => call('boss', 'launch', [names, 'work', 10_000])],
])('[workers-are-bounded]: also for %s', async (_, begin) => {
  await start()
  await finish([begin(namesOf('t', 24))])
  await at.mesh.clock.run(120_000)
  expect(begun).toHaveLength(24)
  expect(mostThreads).toBeLessThanOrEqual(2 * SIZE + 1)
})

test.each([1, 3])(
  '[deeper-work-gets-a-worker]: nested controllers fill the pools of %d peers',
  { tags: 'night' },
  async (peers) => {
    await start(peers)
    const names = namesOf('c', 6 * peers)
    expect(await finish(names.map((name) => call(name, 'control', [4])))).toEqual(names.map(() => 16))
    expect(mostThreads).toBeLessThanOrEqual(2 * SIZE + 4)
  },
)

test('[deeper-work-gets-a-worker]: actors that were started as workers become controllers', async () => {
  await start()
  await finish([call('boss', 'launch', [namesOf('c', 16), 'control', 1])])
  await at.mesh.clock.run(60_000)
  expect(begun).toHaveLength(32)
})

test('[stalled-pool-grows]: more actors than the pool has workers meet at a barrier', async () => {
  await start()
  await finish(namesOf('m', SIZE + 3).map((name) => call(name, 'meet', [SIZE + 3])))
})

test('[users-share-workers]: the flood of one user holds another up for a moment only', async () => {
  await start()
  for (const name of namesOf('flood', 30)) watch(call(name, 'work', [60_000], { keyOwner: 'mallory' }))
  await at.mesh.clock.run(5000)
  await finish([call('small', 'work', [0], { keyOwner: 'ada' })], 3000)
})

test('[users-share-workers]: also while the workers of the other user come and go', async () => {
  await start()
  for (const name of namesOf('flood', SIZE)) watch(call(name, 'churn', [300], { keyOwner: 'mallory' }))
  await at.mesh.clock.run(2000)
  await finish([call('small', 'work', [0], { keyOwner: 'ada' })], 3000)
})

sweep([
  ['work', 'actors'],
  ['peek', 'actors'],
  ['peek', 'stand-ins'],
  ['spin', 'actors'],
])('[busy-actors-take-turns]: calls of %s keep more %s busy than there are workers', async (method, kind) => {
  await start()
  const names = namesOf('busy', 3 * SIZE)
  if (kind === 'actors') await finish(names.map((name) => call(name, 'post', [[], 0])))
  const answers = new Map<string, number>()
  let isOver = false
  const client = async (name: string): Promise<void> => {
    do {
      await call(name, method, method === 'work' ? [100] : [])
      answers.set(name, (answers.get(name) ?? 0) + 1)
    } while (!isOver && method !== 'spin')
  }
  const clients = names.map(client)
  await at.mesh.clock.run(50)
  if (method !== 'spin') clients.push(...names.map(client))
  await at.mesh.clock.run(20_000)
  await finish([call('small', 'work', [0], { keyOwner: 'ada' })], 15_000)
  for (let s = 0; s < 60 && answers.size < names.length; s++) await at.mesh.clock.run(1000)
  expect(answers.size).toBe(names.length)
  isOver = true
  await finish(clients)
  expect(mostThreads).toBeLessThanOrEqual(2 * SIZE + 1)
  if (method !== 'work') return
  expect(await finish(names.map((name) => call(name, 'runs', [])))).toEqual(
    names.map((name) => answers.get(name)),
  )
})

test.each([1, 3])(
  '[waiters-lend-depth]: all workers of %d peers wait behind a shallow call that needs one more',
  async (peers) => {
    await start(peers)
    const shallow = at.runtimes.get(at.head)!.call('WideLedger', 'shared', 'relay', [15_000], {})
    await at.mesh.clock.run(500)
    await finish([shallow, ...namesOf('c', 12 * peers).map((name) => call(name, 'descend', [2]))], 120_000)
    expect(mostThreads).toBeLessThanOrEqual(2 * SIZE + 4)
  },
)

test('[blame-only-running-work]: a start that waits for its worker is not blamed for a crash', async () => {
  await start(3)
  const names = namesOf('t', 12 * SIZE)
  await finish(names.map((name) => call(name, 'work', [0])))
  for (const name of names) watch(call(name, 'work', [600_000]))
  await at.mesh.clock.run(3000)
  const blamedStarts = (): string[] =>
    names.filter((name) =>
      at
        .entry(name)
        ?.poisonChecks?.some(
          ({ actor, method, lost }) => actor === at.key(name) && method === '' && lost > 0,
        ),
    )
  for (let crashes = 0; crashes < 4; crashes++) {
    const victim = at.others(at.head)[crashes % 2]!
    const boot = at.boot(victim)
    at.mesh.kill(victim)
    await at.recovered(boot)
    expect(blamedStarts()).toEqual([])
    await at.mesh.start(victim)
    await at.mesh.clock.run(8000)
  }
})

test.each(['new', 'sleeping'])(
  'a caller that gives up learns why it has waited, and no worker starts for its %s actor',
  async (kind) => {
    await start()
    if (kind === 'sleeping') await finish([call('late', 'work', [0])])
    made = 0
    const busy = namesOf('busy', SIZE).map((name) => call(name, 'work', [20_000]))
    await at.mesh.clock.run(2000)
    const late = call('late', 'work', [0], { timeoutMs: 5000 })
    await finish([code(late)])
    await expect(late).rejects.toThrow('it waits for a worker')
    await finish(busy)
    await at.mesh.clock.run(1000)
    expect(made).toBe(SIZE)
    expect(await finish([call('late', 'work', [0])])).toEqual([kind === 'new' ? 1 : 2])
  },
)

test('an actor that has waited in vain for a worker still gets one for its alarm', async () => {
  await start()
  await finish([call('late', 'workAfter', [10_000])])
  const busy = namesOf('busy', SIZE).map((name) => call(name, 'work', [20_000]))
  await at.mesh.clock.run(2000)
  await finish([code(call('late', 'work', [0], { timeoutMs: 3000 })), ...busy])
  await at.mesh.clock.run(2000)
  expect(begun).toContain('late')
})

test('more actors are watched than there are workers, and the pool comes to rest', async () => {
  await start()
  const names = namesOf('w', 3 * SIZE)
  await finish(names.map((name) => call(name, 'work', [0])))
  const seen = new Map<string, unknown>()
  const runtime = at.runtimes.get(at.head)!
  for (const name of names) {
    const runs = runtime.provided.watch(runtime.appTarget('Ledger', name), 'runs', [], {})
    runs.subscribe(({ value }) => seen.set(name, value))
  }
  await at.mesh.clock.run(5000)
  await finish(names.map((name) => call(name, 'work', [0])))
  await at.mesh.clock.run(5000)
  const before = made
  await at.mesh.clock.run(20_000)
  expect([...seen.values()]).toEqual(names.map(() => 2))
  expect(made).toBe(before)
})

test('peers crash and leave while calls wait for workers: each runs once, and no room is lost', {
  tags: 'night',
}, async () => {
  await start(3)
  const names = namesOf('busy', 8 * SIZE)
  const answers = new Map<string, number>()
  const caller = at.runtimes.get(at.head)!
  let isOver = false
  const client = async (name: string): Promise<void> => {
    while (!isOver) {
      await caller.call('Ledger', name, 'work', [1000], {})
      answers.set(name, (answers.get(name) ?? 0) + 1)
    }
  }
  const calls = [...names, ...names].map(client)
  calls.push(...namesOf('c', 6).map((name) => call(name, 'control', [2, 3000]).then(() => {})))
  watch(Promise.all(calls))
  const others = at.others(at.head)
  for (let round = 0; round < 4; round++) {
    await at.mesh.clock.run(12_000)
    const id = others[round % 2]!
    if (round % 3 === 1)
      await at.mesh.await(leave(at.mesh.peers.get(id)!.driver, at.runtimes.get(id)!), 60_000)
    at.mesh.kill(id)
    await at.mesh.clock.run(3000)
    await at.mesh.start(id)
  }
  isOver = true
  await finish(calls)
  expect(await finish(names.map((name) => call(name, 'runs', [])))).toEqual(
    names.map((name) => answers.get(name)),
  )

  for (const name of namesOf('last', 12 * SIZE)) watch(call(name, 'work', [60_000]))
  await at.mesh.clock.run(10_000)
  const hosts = new Set(namesOf('last', 12 * SIZE).map((name) => at.owner(name)))
  for (const host of hosts) expect(at.threads.get(host)!.size).toBeGreaterThanOrEqual(SIZE)
})
