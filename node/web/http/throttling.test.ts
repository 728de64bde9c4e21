import { beforeEach, expect, it, vi } from 'vitest'
import { Throttling } from './throttling.ts'

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] })
  return () => vi.useRealTimers()
})

it.each([
  ['one short wait', { waitMs: 1900, freeMs: 0, times: 1 }, []],
  ['one long wait', { waitMs: 9000, freeMs: 0, times: 1 }, [2]],
  ['a flood', { waitMs: 100, freeMs: 5, times: 700 }, [2, 62]],
  ['paced bursts', { waitMs: 100, freeMs: 400, times: 100 }, []],
])('the seconds at which it reports %s', async (_, { waitMs, freeMs, times }, expected) => {
  const throttling = new Throttling()
  const since = performance.now()
  const seconds: number[] = []
  for (let n = 0; n < times; n++) {
    const turn = Promise.withResolvers<void>()
    const waited = throttling.during(turn.promise, () =>
      seconds.push(Math.round((performance.now() - since) / 1000)),
    )
    vi.advanceTimersByTime(waitMs)
    turn.resolve()
    await waited
    vi.advanceTimersByTime(freeMs)
  }
  expect(seconds).toEqual(expected)
})
