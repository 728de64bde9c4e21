// Live queries over actors that transactions change without a pause.

import { expect, onTestFinished, test, vi } from 'vitest'
import { runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor, index, type Watch } from '../../index.ts'
import { sleep } from '../../ports/timing.ts'
import { cutsOf } from './cuts.ts'
import { RecentCommits } from './recent-commits.ts'

const NAMES = [...'abcd']
const TOTAL = 400
const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0)

let pause = async (): Promise<void> => {}

class Purse extends Actor<{ coins: number }> {
  static readonly options = {
    methods: { coins: { read: true }, withOthers: { read: true }, give: { transaction: true } },
  }
  static readonly indexes = { byCoins: index(({ coins }: { coins: number }) => ({ key: coins })) }
  override state = { coins: TOTAL / NAMES.length }
  coins(): number {
    return this.state.coins
  }
  add(coins: number): void {
    this.state.coins += coins
  }
  async give(to: string, coins: number): Promise<void> {
    await this.context.actor(Purse, to).add(coins)
    this.add(-coins)
  }
  async withOthers(): Promise<number[]> {
    const { coins } = this.state
    const others = NAMES.filter((name) => name !== this.context.name)
    return [coins, ...(await Promise.all(others.map((name) => this.context.actor(Purse, name).coins())))]
  }
}

/** Exactly one exists. It makes the next one, and deletes itself. */
class Baton extends Actor<{ n: number }> {
  static readonly options = {
    methods: { n: { read: true }, take: { creates: true }, pass: { transaction: true } },
  }
  static readonly indexes = { all: index(({ n }: { n: number }) => ({ key: [n % 3, n] })) }
  override state = { n: 0 }
  n(): number {
    return this.state.n
  }
  take(n: number): void {
    this.state.n = n
  }
  async pass(): Promise<void> {
    await this.context.actor(Baton, `${this.state.n + 1}`).take(this.state.n + 1)
    this.context.deleteSelf()
  }
}

class Views extends Actor {
  static readonly options = {
    methods: {
      calls: { read: true },
      states: { read: true },
      rows: { read: true },
      mixed: { read: true },
      nested: { read: true },
      some: { read: true },
      slow: { read: true },
      batons: { read: true },
    },
  }
  calls(): Promise<number[]> {
    return this.some(NAMES)
  }
  async some(names: readonly string[]): Promise<number[]> {
    const coins: number[] = []
    for (const name of names) coins.push(await this.context.actor(Purse, name).coins())
    return coins
  }
  async slow(): Promise<number[]> {
    return this.calls().finally(pause)
  }
  async states(): Promise<number[]> {
    return (await this.context.states(Purse, NAMES)).map((state) => state!.coins)
  }
  async rows(): Promise<number[]> {
    return (await this.context.index(Purse, 'byCoins').page()).rows.map(({ key }) => key as number)
  }
  async mixed(): Promise<number[]> {
    const { rows } = await this.context.index(Purse, 'byCoins').page({ reverse: true })
    const [state] = await this.context.states(Purse, ['b'])
    const others = rows.flatMap(({ name, key }) => (name > 'b' ? (key as number) : []))
    return [await this.context.actor(Purse, 'a').coins(), state!.coins, ...others]
  }
  async nested(): Promise<number[]> {
    const half = (names: string[]) => this.context.actor(Views, 'half').some(names)
    return [...(await half(NAMES.slice(0, 2))), ...(await half(NAMES.slice(2)))]
  }
  /** The number of the baton, and then what has to be 1. */
  async batons(): Promise<number[]> {
    const all = this.context.index(Baton, 'all')
    const { rows } = await all.page()
    const n = await this.context.actor(Baton, rows[0]!.name).n()
    const groups = (await all.counts()).rows.map(({ count }) => count)
    const next = this.context.actor(Baton, `${n + 1}`).n()
    const hasNoNext = await next.then(() => 0).catch(() => 1)
    return [n, rows.length, await all.count(), await all.count({ prefix: [n % 3] }), sum(groups), hasNoNext]
  }
}

async function stage() {
  const mesh = runtimeMesh()
  for (const name of 'abc') await mesh.add(name, [Purse, Baton, Views])
  const { runtime } = await mesh.add('app', [])
  await mesh.await(Promise.all(NAMES.map((name) => runtime.ref(Purse, name).add(0))))
  const see = async (watch: Watch<readonly number[]>) => {
    const values = new Set<readonly number[]>()
    watch.subscribe(({ value }) => void (value && values.add(value)))
    await mesh.await(watch.fresh())
    return values
  }
  /** Repeats the work without a pause, for that long. */
  const keepBusy = (ms: number, work: (n: number) => Promise<unknown>): Promise<void> => {
    const until = mesh.clock.now + ms
    const go = async (): Promise<void> => {
      for (let n = 0; mesh.clock.now < until; n++) await work(n)
    }
    return go()
  }
  const transfer = (n: number) =>
    runtime.ref(Purse, NAMES[n % 4]!).give(NAMES[(n + 1 + (n % 3)) % 4]!, 1 + (n % 7))
  return { mesh, runtime, views: runtime.ref(Views, 'all'), see, keepBusy, transfer }
}

test('[busy-query-reads-cut]: each kind of input shows new values under steady transfers, and all are whole', async () => {
  const { mesh, runtime, views, see, keepBusy, transfer } = await stage()
  const { calls, states, rows, mixed, nested } = views.watch
  const watches = { calls, states, rows, mixed, nested, own: runtime.ref(Purse, 'a').watch.withOthers }
  const seen = new Map<string, Set<readonly number[]>>()
  for (const [kind, watch] of Object.entries(watches)) seen.set(kind, await see(watch()))
  await mesh.await(Promise.all([keepBusy(2000, transfer), keepBusy(2000, (n) => transfer(n + 2))]))
  for (const [kind, values] of seen) {
    expect(new Set(values.values().map(sum)), kind).toEqual(new Set([TOTAL]))
    expect(values.size, kind).toBeGreaterThan(2)
  }
})

test('[busy-query-reads-cut]: actors that are created and deleted after the cut are read as they were', {
  tags: 'night',
}, async () => {
  const { mesh, runtime, views, see, keepBusy } = await stage()
  await mesh.await(runtime.ref(Baton, '0').take(0))
  const values = await see(views.watch.batons())
  await mesh.await(keepBusy(2500, (n) => runtime.ref(Baton, `${n}`).pass()))
  expect(new Set(values.values().flatMap(([, ...ones]) => ones))).toEqual(new Set([1]))
  expect(values.size).toBeGreaterThan(3)
})

test('[cut-follows-answers], [cut-is-final]: a cut is above the clock of each host, and all have passed it afterwards', async () => {
  const { mesh } = await stage()
  const stamps = (name: string) => mesh.node(name).peer.stamps
  const ahead = stamps('a').read() + 5000
  stamps('a').witness(ahead)
  const cut = await mesh.await(cutsOf(mesh.node('c').peer, mesh.node('c').clock)())
  expect(cut).toBeGreaterThan(ahead)
  expect([...'abc'].map((name) => stamps(name).read())).toEqual([cut, cut, cut])
})

test('[cut-is-final]: a cut waits for a decision that moves rows, and that no index can find yet', async () => {
  const { mesh, runtime } = await stage()
  mesh.lose(['append'], mesh.hostOf('Purse/a'))
  const added = runtime.transactions.run((tx) => tx.actor(Purse, 'a').add(1))
  await mesh.clock.run(100)
  let isTaken = false
  const taking = cutsOf(mesh.node('c').peer, mesh.node('c').clock)().then(() => {
    isTaken = true
  })
  await mesh.clock.run(200)
  expect(isTaken).toBe(false)
  mesh.lose([])
  await mesh.await(Promise.all([added, taking]))
})

test('[missing-image-shows]: values stay whole and go on while their inputs move and fail over', {
  tags: 'night',
}, async () => {
  const { mesh, views, see, keepBusy, transfer } = await stage()
  const values = await see(views.watch.mixed())
  const busy = keepBusy(3000, transfer)
  for (const name of NAMES) {
    await mesh.clock.run(300)
    await mesh.await(mesh.move(`Purse/${name}`))
  }
  mesh.crash(['a', 'b', 'c'].find((name) => name !== mesh.hostOf('Views/all'))!)
  const before = values.size
  await mesh.await(busy)
  expect(new Set(values.values().map(sum))).toEqual(new Set([TOTAL]))
  expect(values.size).toBeGreaterThan(before)
})

test('a query that gets no cut says so, and one whose inputs have only plain writes needs none', async () => {
  const { mesh, runtime, views, see, keepBusy, transfer } = await stage()
  pause = () => sleep(mesh.node('app').clock, 100)
  const watch = views.with({ timeoutMs: 5000 }).watch.slow()
  const values = await see(watch)
  const refusing = vi.spyOn(RecentCommits.prototype, 'cut').mockRejectedValue(new Error('is busy'))
  onTestFinished(() => refusing.mockRestore())
  await mesh.await(keepBusy(1500, () => runtime.ref(Purse, 'a').add(1)))
  expect(values.size).toBeGreaterThan(3)

  const busy = keepBusy(6000, (n) => transfer(n).then(() => sleep(mesh.node('app').clock, 40)))
  await mesh.clock.run(500)
  await expect(mesh.await(watch.fresh())).rejects.toThrow('transactions keep changing its inputs, and asking')
  expect(watch.live).toBe(false)
  await mesh.await(busy)
  await mesh.untilTrue(() => watch.live)
})
