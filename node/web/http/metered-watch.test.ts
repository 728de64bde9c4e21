import { beforeEach, expect, it, vi } from 'vitest'
import { MeshError } from '../../api/errors.ts'
import type { Watch, WatchState } from '../../api/watch.ts'
import { Accounts, accountOf } from './accounts.ts'
import { MeteredWatch } from './metered-watch.ts'
import { settingsOf } from './options.ts'
import { forbidden } from './problems.ts'

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] })
  return () => vi.useRealTimers()
})

const budgetOf = () =>
  new Accounts({}, settingsOf({ user: () => undefined, actors: () => ({}) })).admit(
    accountOf('ada', undefined),
  )

/** A watch whose host is the test. Its first value has cost 5 ms. */
async function watched(budget = budgetOf()) {
  const [relay, subscribe, close, allow] = [vi.fn(), vi.fn(), vi.fn(), vi.fn(async () => {})]
  const [isReady, report] = [vi.fn(() => true), vi.fn()]
  const states: WatchState<unknown>[] = []
  const watch = new MeteredWatch({
    budget,
    open: () => ({ relay, subscribe, close, fresh: async () => {} }) as unknown as Watch<unknown>,
    allow,
    hear: (state) => states.push(state),
    isReady,
    onFirst: () => {},
    report,
  })
  const tell = (state: object) => subscribe.mock.lastCall![0](state)
  const run = async (ms: number, value: unknown, position = '1.0.5') => {
    queueMicrotask(() => relay.mock.lastCall![0](ms))
    tell({ value, hasValue: true, live: true, restarts: 0, position })
    await vi.advanceTimersByTimeAsync(0)
  }
  await run(5, 'first')
  const rest = async () => {
    for (const ms of [900, 195]) await run(ms, 'costly')
  }
  const openings = () => subscribe.mock.calls.length
  return { budget, watch, states, close, allow, isReady, report, tell, run, rest, openings }
}

it('[costly-watch-rests] until its debt is paid, and then goes on', async () => {
  const { budget, watch, states, close, run, rest, openings } = await watched()
  await rest()
  expect(states.at(-1)).toMatchObject({ value: 'costly', live: false })
  expect(close).toHaveBeenCalledOnce()
  budget.check() // [watches-pay-apart]
  const fresh = vi.fn()
  void watch.fresh().then(fresh)
  await vi.advanceTimersByTimeAsync(1900)
  expect(openings()).toBe(1)
  await vi.advanceTimersByTimeAsync(200)
  expect([openings(), fresh.mock.calls.length]).toEqual([2, 0])
  await run(5, 'newest', '1.1.9')
  expect(states.at(-1)).toMatchObject({ value: 'newest', live: true, restarts: 0 })
  expect(fresh).toHaveBeenCalled()
})

it('beside one that rests, a cheap watch stays live, and a new one begins', async () => {
  const costly = await watched()
  const cheap = await watched(costly.budget)
  await costly.rest()
  await cheap.run(1, 'changed')
  const added = await watched(costly.budget)
  expect([costly, cheap, added].map(({ watch }) => watch.live)).toEqual([false, true, true])
})

it('resting watches open one after the other, each when there is no debt', async () => {
  const first = await watched()
  const second = await watched(first.budget)
  await first.rest()
  await second.run(10, 'costly')
  await vi.advanceTimersByTimeAsync(2400)
  await first.run(100, 'newest')
  await vi.advanceTimersByTimeAsync(1000)
  expect([first.openings(), second.openings()]).toEqual([2, 1])
  await vi.advanceTimersByTimeAsync(1500)
  expect(second.openings()).toBe(2)
})

it.each([
  ['has lost records', '1.1.3', { value: 'next', restarts: 1 }],
  ['was deleted and made again', '2.0.9', { value: undefined, isOver: true, error: { code: 'ACTOR_DIED' } }],
])('a watch notices that its actor %s during a rest', async (_, position, state) => {
  const { states, run, rest } = await watched()
  await rest()
  await vi.advanceTimersByTimeAsync(3000)
  await run(5, 'next', position)
  expect(states.at(-1)).toMatchObject(state)
})

it('a rest goes on while the host is away, and ends with the permission', async () => {
  const { budget, states, allow, tell, rest, openings } = await watched()
  await rest()
  await vi.advanceTimersByTimeAsync(3000)
  tell({ isOver: true, error: new MeshError('MESH_UNAVAILABLE', 'away', { executed: 'no' }) })
  expect(states.at(-1)).toMatchObject({ value: 'costly', live: false })
  allow.mockRejectedValue(forbidden())
  await vi.advanceTimersByTimeAsync(1000)
  expect(states.at(-1)).toMatchObject({ isOver: true, error: { problem: { status: 403 } } })
  expect([openings(), budget.holdings.isEmpty]).toEqual([2, true])
})

const LARGE = 'x'.repeat(13 * 2 ** 20)

it('[large-watch-rests] without its value, passes each one on, and is live again when it fits', async () => {
  const { budget, states, run, isReady, openings } = await watched()
  await run(1, LARGE)
  expect([states.at(-1)?.hasValue, budget.holdings.isEmpty]).toEqual([false, true])
  await vi.advanceTimersByTimeAsync(300)
  await run(1, `${LARGE}y`)
  expect(states.slice(-2).map(({ value, live }) => [(value as string)?.at(-1), live])).toEqual([
    ['y', false],
    [undefined, false],
  ])
  isReady.mockReturnValue(false)
  await vi.advanceTimersByTimeAsync(5000)
  expect([openings(), budget.holdings.isEmpty]).toEqual([2, true])
  isReady.mockReturnValue(true)
  await vi.advanceTimersByTimeAsync(300)
  await run(1, 'small')
  expect(states.at(-1)).toMatchObject({ value: 'small', live: true })
  expect(states.some(({ isOver }) => isOver)).toBe(false)
})

it('a user who inflates many watches holds only those that fit, and can call', async () => {
  const budget = budgetOf()
  const all = []
  for (let n = 0; n < 20; n++) all.push(await watched(budget))
  for (const { run } of all) await run(1, LARGE.slice(0, 5 * 2 ** 20))
  expect(all.filter(({ states }) => states.at(-1)?.hasValue)).toHaveLength(2)
  budget.checkRoom('request')
})

it.each(['TOO_LARGE', 'OVERLOADED'] as const)(
  'a watch rests while its host answers with %s',
  async (code) => {
    const { states, tell, run, report } = await watched()
    for (const _ of [1, 2]) {
      tell({ isOver: true, error: new MeshError(code, 'too much') })
      await vi.advanceTimersByTimeAsync(1000)
    }
    expect(states.at(-1)).toMatchObject({ hasValue: false, live: false })
    expect(report).toHaveBeenCalledOnce()
    await run(1, 'small')
    expect(states.at(-1)).toMatchObject({ value: 'small', live: true })
  },
)
