import { expect, test } from 'vitest'
import { actorKey } from '../../../mesh/ids.ts'
import { TestClock } from '../../../testnet/in-process/test-support/clocks.ts'
import { type NodeInit, runtimeMesh } from '../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import type { Watch } from '../../api/watch.ts'
import type { Feed } from './feed.ts'
import { asRelay } from './reader.ts'
import { type Readiness, Refresher } from './refresher.ts'

/** An auction whose end is outside of its state, like the clock. */
async function stage(init: NodeInit = {}, more: ActorOptions = {}) {
  const world = { isOpen: true, starts: 0 }
  class Auction extends Actor {
    static readonly options = { ...more, methods: { view: { read: true }, viewOf: { read: true } } }
    protected override onActivate(): void {
      world.starts++
    }
    create(): void {}
    view(): { isOpen: boolean } {
      return { isOpen: world.isOpen }
    }
    async viewOf(name: string): Promise<{ isOpen: boolean }> {
      const other = await this.context.actor(Auction, name).view()
      return name === 'own clock' ? this.view() : other
    }
  }
  const mesh = runtimeMesh()
  const { runtime } = await mesh.add('a', [Auction], init)
  const auction = (name: string) => runtime.ref(Auction, name)
  await mesh.await(auction('a').create())
  return { mesh, runtime, world, auction }
}

function statesOf(watch: Watch<{ isOpen: boolean }>): string[] {
  const states: string[] = []
  watch.subscribe(({ value, live }) => states.push(`${value?.isOpen ? 'open' : 'over'}${live ? '' : '?'}`))
  return states
}

test.each<[string, (auction: Awaited<ReturnType<typeof stage>>['auction']) => Watch<{ isOpen: boolean }>]>([
  ['an actor', (auction) => auction('a').watch.view()],
  ['an actor that does not exist', (auction) => auction('absent').watch.view()],
  ['the input of a live query', (auction) => auction('views').watch.viewOf('a')],
  ['a live query', (auction) => auction('views').watch.viewOf('own clock')],
])(
  '[watches-are-refreshed]: %s shows within seconds what no write has caused, and nothing else',
  async (_, watchOf) => {
    const { mesh, world, auction } = await stage({ limits: { crowd: 0 } }, { idleMs: 1000 })
    const states = statesOf(watchOf(auction))
    await mesh.clock.run(20_000)
    expect(states).toEqual(['open'])
    world.isOpen = false
    await mesh.clock.run(5100)
    expect(states).toEqual(['open', 'over'])
    expect(world.starts).toBeLessThanOrEqual(2)
  },
)

test('an idle actor on a crowded host stays awake until its last watch closes', async () => {
  const { mesh, runtime, auction } = await stage({ limits: { crowd: 0 } })
  const stop = auction('a')
    .watch.view()
    .subscribe(() => {})
  await mesh.clock.run(10_000)
  expect(runtime.host.passive).toBe(0)
  stop()
  await mesh.clock.run(5000)
  expect(runtime.host.passive).toBe(1)
})

test('[refresh-wakes-slowly]: an actor that lacked memory wakes after half a minute', async () => {
  const { mesh, runtime, world, auction } = await stage()
  const states = statesOf(auction('a').watch.view())
  await mesh.clock.run(500)
  runtime.host.awake(actorKey('Auction', 'a'))!.freeMemory()
  world.isOpen = false
  await mesh.clock.run(29_000)
  expect([states, world.starts]).toEqual([['open'], 1])
  await mesh.clock.run(3000)
  expect([states, world.starts]).toEqual([['open', 'over'], 2])
})

test('a refresh is charged to no watcher', async () => {
  const mesh = runtimeMesh()
  let runs = 0
  class Slow extends Actor {
    static readonly options = { methods: { view: { read: true } } }
    create(): void {}
    async view(): Promise<void> {
      runs++
      await new Promise<void>((done) => mesh.clock.set(50, done))
    }
  }
  const slow = (await mesh.add('a', [Slow])).runtime.ref(Slow, 'a')
  await mesh.await(slow.create())
  const watch = slow.watch.view()
  let costMs = 0
  asRelay(watch, (ms) => {
    costMs += ms
  })
  watch.subscribe(() => {})
  await mesh.clock.run(3000)
  const before = { costMs, runs }
  await mesh.clock.run(10_000)
  expect([costMs, runs]).toEqual([before.costMs, before.runs + 3])
})

/** How often each feed is refreshed in 100 seconds, given the times of their methods. A wake takes 100 ms. */
async function refreshes(ranMs: readonly number[], readiness: Readiness = 'awake'): Promise<number[]> {
  const clock = new TestClock()
  const refresher = new Refresher(clock, undefined)
  const counts = ranMs.map(() => 0)
  const wake = () => new Promise<void>((done) => clock.setTimer(100, done))
  for (const [n, ms] of ranMs.entries())
    refresher.add({ ranMs: ms } as Feed, {
      readiness: () => readiness,
      refresh: () => void counts[n]!++,
      wake,
    })
  await clock.run(100_000)
  return counts
}

test('[refresh-has-a-budget]: many watches take turns, and a slow one waits longer', async () => {
  expect(new Set(await refreshes(Array(1000).fill(2)))).toEqual(new Set([2, 3]))
  const [slow, quick] = await refreshes([500, 0])
  expect(slow).toBe(4)
  expect(quick).toBeGreaterThan(15)
})

test('[refresh-wakes-slowly]: sleeping actors wake one at a time, with rests between them', async () => {
  const counts = await refreshes(Array(100).fill(0), 'asleep')
  expect(counts.join('')).toBe('1'.repeat(34).padEnd(100, '0'))
})
