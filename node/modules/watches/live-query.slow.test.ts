// Live queries between peers, with faults. testnet/in-process/live-queries.slow.test.ts has what apps do with them.

import { expect, test } from 'vitest'
import type { ActorKey } from '../../../mesh/ids.ts'
import { actorKey } from '../../../mesh/ids.ts'
import { sweep } from '../../../test/sweep.ts'
import { type RuntimeMesh, runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor, index, type Watch, type WatchState } from '../../index.ts'
import { CALL_SERVICE } from '../../kernel/messages/frames.ts'
import { INPUT_COST_MS } from './inputs.ts'
import { asRelay } from './reader.ts'
import { readWatchFrame } from './watch-frames.ts'

let work = (): void => {}
const lingering = Promise.withResolvers<void>()
const signals: AbortSignal[] = []

class Purse extends Actor<{ given: number; taken: number }> {
  static readonly options = {
    methods: {
      given: { read: true },
      taken: { read: true },
      give: { transaction: true },
      giveLast: { transaction: true },
      takeBack: { transaction: true },
    },
  }
  static readonly indexes = { byTaken: index(({ taken }: { taken: number }) => ({ key: taken })) }
  override state = { given: 0, taken: 0 }
  async give(to: string): Promise<void> {
    this.state.given++
    await this.context.actor(Till, to).take()
  }
  async giveLast(to: string): Promise<void> {
    this.state.given++
    await this.context.actor(Till, to).close()
  }
  async takeBack(from: string): Promise<void> {
    this.state.given--
    await this.context.actor(Till, from).take(-1)
  }
  close(): void {
    this.context.deleteSelf()
    void this.context.actor(Books, 'x').send.linger()
  }
  take(coins = 1): void {
    this.state.taken += coins
  }
  given(): number {
    work()
    return this.state.given
  }
  taken(): number {
    return this.state.taken
  }
}

/** Another type, so that it can have another host. */
class Till extends Purse {}

class Books extends Actor<{ isOpen: boolean }> {
  static readonly options = {
    methods: {
      both: { read: true },
      balanced: { read: true },
      ifOpen: { read: true },
      hanging: { read: true },
      pair: { read: true },
      young: { read: true },
    },
  }
  override state = { isOpen: true }
  setOpen(isOpen: boolean): void {
    this.state.isOpen = isOpen
  }
  /** A deletion waits for its last sends. */
  linger(): Promise<void> {
    return lingering.promise
  }
  /** All four are equal, except in the middle of a transaction. */
  async both(_variant = 0): Promise<number[]> {
    const { actor, index, states } = this.context
    const [stored] = await states(Till, ['x'])
    const { rows } = await index(Till, 'byTaken').page()
    return [
      await actor(Purse, 'x').given(),
      await actor(Till, 'x').taken(),
      rows[0]!.key as number,
      stored!.taken,
    ]
  }
  async pair(): Promise<[number, number]> {
    const { actor } = this.context
    return [await actor(Purse, 'x').given(), await actor(Till, 'x').taken()]
  }
  /** The till `y` does not exist at first. */
  async young(isStored: boolean): Promise<unknown[]> {
    const { actor, states } = this.context
    const taken = isStored ? (await states(Till, ['y']))[0]?.taken : await actor(Till, 'y').taken()
    return [await actor(Purse, 'x').given(), taken ?? 0]
  }
  async balanced(): Promise<number> {
    const [given, taken] = await this.pair()
    if (given !== taken) throw new RangeError('half a transaction')
    return given
  }
  async hanging(): Promise<number> {
    const taken = await this.context.actor(Till, 'x').taken()
    if (taken === 2) await new Promise(() => signals.push(this.context.signal))
    return taken
  }
  async ifOpen(): Promise<number | 'closed'> {
    return this.state.isOpen ? this.context.actor(Till, 'x').taken() : 'closed'
  }
}

function see<T>(watch: Watch<T>) {
  const seen = { watch, values: [] as T[], last: undefined as WatchState<T> | undefined }
  watch.subscribe((state) => {
    if (state.hasValue && state.value !== seen.values.at(-1)) seen.values.push(state.value as T)
    seen.last = state
  })
  return seen
}

/** Delays what a peer sends. */
function delay(
  mesh: RuntimeMesh,
  name: string,
  delayMs: (sent: { service: string; body: unknown }, to: string) => number,
): void {
  const { peer, clock } = mesh.node(name)
  const send = peer.sendService.bind(peer)
  peer.sendService = (to, sent, isLate) => {
    if (delayMs(sent, to) === 0) return send(to, sent, isLate)
    clock.setTimer(delayMs(sent, to), () => send(to, sent))
    return true
  }
}

const delayUpdates = (mesh: RuntimeMesh, name: string, ms: number): void =>
  delay(mesh, name, ({ body }) => (readWatchFrame(body)?.kind === 'update' ? ms : 0))

/** The purse is on a, the till on b, and the books on c. `app` hosts nothing. */
async function stage(seed = 1) {
  work = () => {}
  const mesh = runtimeMesh(seed)
  for (const name of 'abc') await mesh.add(name, [Purse, Till, Books])
  const { runtime } = await mesh.add('app', [])
  const [purse, books] = [runtime.ref(Purse, 'x'), runtime.ref(Books, 'x')]
  await mesh.await(Promise.all([purse.give('x'), books.setOpen(true)]))
  for (const [key, host] of Object.entries({ 'Purse/x': 'a', 'Till/x': 'b', 'Books/x': 'c' }))
    if (mesh.hostOf(key) !== host) await mesh.await(mesh.move(key as ActorKey, host))
  return { mesh, runtime, purse, books, run: (ms: number) => mesh.clock.run(ms) }
}

const isWhole = (numbers: readonly number[]): boolean => new Set(numbers).size === 1

test('[confirm-before-showing]: half a transaction is neither shown nor thrown, however late one part is', async () => {
  const { mesh, purse, books, run } = await stage()
  const [both, balanced] = [see(books.watch.both()), see(books.watch.balanced())]
  await run(1000)
  delayUpdates(mesh, 'b', 300)
  for (let n = 0; n < 3; n++) {
    await mesh.await(purse.give('x'))
    await run(3000)
  }
  expect(both.values).toEqual([1, 2, 3, 4].map((n) => [n, n, n, n]))
  expect(balanced.values).toEqual([1, 2, 3, 4])
})

test('[reads-wait-for-outcome]: an input that has voted proves nothing before it has the outcome', async () => {
  const { mesh, purse, books, run } = await stage()
  const seen = see(books.watch.balanced())
  await run(1000)
  const till = () => mesh.node('b').runtime.host.awake('Till/x' as ActorKey)
  delay(mesh, 'a', ({ service }) => (service === CALL_SERVICE && till()?.branch?.isVoting ? 1000 : 0))
  await mesh.await(purse.give('x'))
  await run(1000)
  expect([seen.values, seen.last?.error]).toEqual([[1, 2], undefined])
})

test('[prepared-keys-hold-index]: a transaction that changes only the value of a row appears as a whole', async () => {
  class Shelf extends Actor<{ books: number }> {
    static readonly options = { methods: { both: { read: true }, add: { transaction: true } } }
    override state = { books: 0 }
    async add(): Promise<void> {
      this.state.books++
      await this.context.actor(Stock, 'x').add()
    }
    async both(): Promise<number[]> {
      return [this.state.books, (await this.context.index(Stock, 'all').get('x'))!.value]
    }
  }
  class Stock extends Actor<{ books: number }> {
    static readonly indexes = { all: index(({ books }: { books: number }, key) => ({ key, value: books })) }
    override state = { books: 0 }
    add(): void {
      this.state.books++
    }
  }
  const mesh = runtimeMesh()
  for (const name of 'abc') await mesh.add(name, [Shelf, Stock])
  const shelf = mesh.node('c').runtime.ref(Shelf, 'x')
  await mesh.await(shelf.add())
  for (const [key, host] of Object.entries({ 'Shelf/x': 'a', 'Stock/x': 'b' }))
    if (mesh.hostOf(key) !== host) await mesh.await(mesh.move(key as ActorKey, host))
  const seen = see(shelf.watch.both())
  await mesh.clock.run(1000)
  const stock = () => mesh.node('b').runtime.host.awake('Stock/x' as ActorKey)
  const isLate = () => stock()?.branch?.isVoting === true
  delay(mesh, 'a', ({ service }) => (service === CALL_SERVICE && isLate() ? 1000 : 0))
  await mesh.await(shelf.add())
  await mesh.clock.run(1000)
  expect(seen.values).toEqual([1, 2].map((n) => [n, n]))
})

test('an input that a transaction has deleted proves nothing while its deletion lasts', async () => {
  const { mesh, purse, books, run } = await stage()
  const seen = see(books.watch.pair())
  await run(1000)
  const giving = purse.giveLast('x')
  await run(1000)
  lingering.resolve()
  await mesh.await(giving)
  await run(1000)
  expect(seen.values).toEqual([
    [1, 1],
    [2, 0],
  ])
})

test('a transaction that creates an input appears as a whole', async () => {
  const { mesh, purse, books, run } = await stage()
  const seen = [false, true].map((isStored) => see(books.watch.young(isStored)))
  await run(1000)
  const isVoting = (name: string) =>
    mesh.node(name).runtime.host.awake('Till/y' as ActorKey)?.branch?.isVoting
  delay(mesh, 'a', ({ service }) => (service === CALL_SERVICE && [...'bc'].some(isVoting) ? 1000 : 0))
  await mesh.await(purse.give('y'))
  await run(3000)
  expect(mesh.hostOf('Till/y')).not.toBe('a')
  expect(seen.map(({ values }) => values.join(' '))).toEqual(['1,0 2,1', '1,0 2,1'])
})

test('[committed-always-rises]: a transaction that undoes another during a confirmation does not hide it', async () => {
  const { mesh, runtime, purse, books, run } = await stage()
  const seen = see(books.watch.pair())
  await run(1000)
  // The till's next beat stays unacknowledged, so its two changes leave as one update.
  const heldUntil = mesh.clock.now + 2900
  delay(mesh, 'c', ({ body }, to) =>
    readWatchFrame(body) && to === 'b' ? Math.max(0, heldUntil - mesh.clock.now) : 0,
  )
  await run(2100)
  await mesh.await(purse.give('x'))
  await run(200)
  delayUpdates(mesh, 'a', 1500)
  await mesh.await(purse.takeBack('x'))
  await run(6000)
  expect(seen.values).toEqual([[1, 1]])
  expect(await mesh.await(runtime.ref(Books, 'x').pair())).toEqual([1, 1])
})

test('a busy input does not starve a query, which ends on the whole of the last transaction', {
  tags: 'night',
}, async () => {
  const { mesh, purse, books, run } = await stage()
  const seen = see(books.watch.both())
  await run(1000)
  delayUpdates(mesh, 'b', 100)
  for (let n = 0; n < 100; n++) await mesh.await(purse.give('x'))
  expect(seen.values.length).toBeGreaterThan(2)
  expect(seen.values.filter((numbers) => !isWhole(numbers))).toEqual([])
  await run(3000)
  expect(seen.last).toMatchObject({ value: [101, 101, 101, 101], live: true })
})

test('[fresh-covers-inputs]: a first value and `fresh` wait for a slow input, also through beats', async () => {
  const { mesh, runtime, books, run } = await stage()
  const early = see(books.watch.ifOpen())
  await run(1000)
  delayUpdates(mesh, 'b', 2500)
  await mesh.await(runtime.ref(Till, 'x').take())
  const late = see(mesh.node('a').runtime.ref(Books, 'x').watch.both())
  await mesh.await(early.watch.fresh())
  expect(early.last?.value).toBe(2)
  await mesh.untilTrue(() => late.values.length > 0)
  expect(late.values).toEqual([[1, 2, 2, 2]])
})

test('[live-needs-proof]: it is not live while an input is not, says why, and goes on without an input that it no longer needs', async () => {
  const { mesh, books, run } = await stage()
  const seen = see(books.with({ timeoutMs: 5000 }).watch.ifOpen())
  await run(1000)
  mesh.lose(['confirm'], 'b')
  await run(5500)
  expect(seen.last).toMatchObject({ value: 1, live: false })
  await expect(mesh.await(seen.watch.fresh())).rejects.toThrow('it waits for Till/x.taken')
  for (const isOpen of [false, true, false]) {
    await mesh.await(books.setOpen(isOpen))
    await run(7000)
    expect(seen.last).toMatchObject({ value: 'closed', live: !isOpen })
  }
  await mesh.await(books.setOpen(true))
  mesh.lose([])
  await mesh.untilTrue(() => seen.last?.value === 1 && seen.last.live)
})

test('a query that hangs is not live, and holds up neither other queries, nor the writes and moves of its actor', async () => {
  const { mesh, purse, books, run } = await stage()
  const [hanging, other] = [see(books.with({ timeoutMs: 5000 }).watch.hanging()), see(books.watch.ifOpen())]
  await run(1000)
  await mesh.await(purse.give('x'))
  await run(200)
  await mesh.await(books.setOpen(false))
  await run(200)
  expect(other.values).toEqual([1, 2, 'closed'])
  await expect(mesh.await(hanging.watch.fresh())).rejects.toThrow('its method hanging has not returned')
  expect([hanging.last?.live, other.last?.live]).toEqual([false, true])
  await mesh.await(purse.give('x'))
  await mesh.await(mesh.move('Books/x', 'a'))
  await run(1000)
  expect([mesh.hostOf('Books/x'), hanging.values, signals[0]?.aborted]).toEqual(['a', [1, 3], true])
})

sweep([1, 2, 3, 4, 5, 6])(
  '[values-never-go-back]: through crashes in the middle of transactions, each value is whole (seed %i)',
  async (seed) => {
    const { mesh, purse, books, run } = await stage(seed)
    const seen = see(books.watch.both())
    for (let n = 0; n < 4; n++) {
      const giving = purse.give('x')
      const victim = mesh.hostOf(['Purse/x', 'Till/x', 'Books/x'][(n + seed) % 3]!)
      await run(40 * mesh.random())
      mesh.crash(victim)
      await mesh.await(giving)
      await mesh.await(seen.watch.fresh())
      expect(seen.last?.value).toEqual(Array(4).fill(n + 2))
      await mesh.restart(victim)
      await run(3000)
    }
    const given = seen.values.map(([first]) => first!)
    expect(given).toEqual(given.toSorted((a, b) => a - b))
    expect(seen.values.filter((numbers) => !isWhole(numbers))).toEqual([])
    expect(seen.last?.live).toBe(true)
  },
)

test('queries share their inputs and what these cost, and leave nothing behind', async () => {
  const { mesh, purse, books, run } = await stage()
  const { clock } = mesh.node('a')
  const now = clock.now.bind(clock)
  let workedMs = 0
  clock.now = () => now() + workedMs
  work = () => {
    workedMs += 40
  }
  const costs = [0, 0]
  const watches = costs.map((_, at) => {
    const watch = books.watch.both(at)
    asRelay(watch, (ms) => {
      costs[at]! += ms
    })
    return see(watch).watch
  })
  await run(3000)
  expect(mesh.node('c').runtime.watches.streams).toEqual({ begun: 3, served: 2 })
  costs.fill(0)
  await mesh.await(purse.give('x'))
  await run(3000)
  expect(costs.map(Math.floor)).toEqual([20, 20])
  costs.fill(0)
  await mesh.await(watches[0]!.fresh())
  await run(3000)
  expect(costs[0]! - costs[1]!).toBeGreaterThan(4 * INPUT_COST_MS.ask) // Both pay for the beats.
  for (const watch of watches) watch.close()
  await run(100)
  for (const name of 'abc') expect(mesh.node(name).runtime.watches.streams).toEqual({ begun: 0, served: 0 })
})

test('each input has a price for its watch, its confirmations and its beats, although its method takes no time', async () => {
  class Crowd extends Actor {
    static readonly options = { methods: { taken: { read: true } } }
    taken(): Promise<number[]> {
      return Promise.all(Array.from({ length: 20 }, (_, n) => this.context.actor(Till, `${n}`).taken()))
    }
  }
  const mesh = runtimeMesh()
  const { runtime } = await mesh.add('a', [Till, Crowd])
  const watch = runtime.ref(Crowd, 'x').watch.taken()
  let costMs = 0
  asRelay(watch, (ms) => {
    costMs += ms
  })
  const costOf = async (work: Promise<unknown>) => {
    costMs = 0
    await mesh.await(work)
    await mesh.clock.run(1)
    return costMs
  }
  expect(await costOf(see(watch).watch.fresh())).toBeGreaterThanOrEqual(20 * INPUT_COST_MS.begin)
  expect(await costOf(watch.fresh())).toBeGreaterThanOrEqual(20 * INPUT_COST_MS.ask)
  costMs = 0
  await mesh.clock.run(11_000)
  expect(costMs).toBeCloseTo(5 * 20 * INPUT_COST_MS.beat, 1)
})

test('[watch-yields-to-memory]: inputs can sleep, a stored state starts no actor, and a start alone runs no query', async () => {
  const counts = { starts: 0, runs: 0 }
  class Sleepy extends Purse {
    static override readonly options = { ...Purse.options, idleMs: 1000 }
    protected override onActivate(): void {
      counts.starts++
    }
  }
  class View extends Actor {
    static readonly options = { methods: { taken: { read: true } }, idleMs: 1000 }
    create(): void {}
    async taken(isStored: boolean): Promise<number | undefined> {
      counts.runs++
      const { states, actor } = this.context
      return isStored ? (await states(Sleepy, ['x']))[0]?.taken : actor(Sleepy, 'x').taken()
    }
  }
  const mesh = runtimeMesh()
  const { runtime } = await mesh.add('a', [Sleepy, View])
  const [sleepy, view] = [runtime.ref(Sleepy, 'x'), runtime.ref(View, 'x')]
  const after = async (work?: Promise<unknown>) => {
    if (work) await mesh.await(work)
    await mesh.clock.run(400)
    runtime.host.awake(actorKey('Sleepy', 'x'))?.freeMemory()
    await mesh.clock.run(400) // All of it comes before the first refresh.
    return { ...counts }
  }
  expect(await after(Promise.all([sleepy.take(), view.create()]))).toEqual({ starts: 1, runs: 0 })
  const stored = see(view.watch.taken(true))
  expect(await after()).toEqual({ starts: 1, runs: 1 })
  const called = see(view.watch.taken(false))
  expect(await after()).toEqual({ starts: 2, runs: 2 })
  expect(await after(sleepy.given())).toEqual({ starts: 3, runs: 2 })
  expect(await after(sleepy.take())).toEqual({ starts: 4, runs: 4 })
  expect([stored.values, called.values]).toEqual([
    [1, 2],
    [1, 2],
  ])
})
