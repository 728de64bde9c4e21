import { expect, test } from 'vitest'
import type { Clock } from './ports.ts'
import { Pace, PacedDebounce } from './timing.ts'

test.each([
  ['its least delay after a short run', 0.25, 0, 10],
  ['29 times as long as a long run took', 30, 0, 870],
  ['only for what is left of its rest', 30, 800, 70],
  ['its least delay once it has rested', 30, 60_000, 10],
  ['five seconds at most, if its process was frozen during a run', 60_000, 0, 5000],
])('a sweep waits %s, and runs once for all requests meanwhile', (_what, takesMs, idleMs, waitsMs) => {
  let now = 0
  const timers: [ms: number, run: () => void][] = []
  const clock: Clock = {
    now: () => now,
    wall: () => now,
    setTimer: (ms, run) => {
      timers.push([ms, run])
      return { cancel: () => {} }
    },
  }
  const sweep = new PacedDebounce(clock, 10, () => {
    now += takesMs
  })
  sweep.ask()
  timers[0]![1]()
  now += idleMs
  sweep.ask()
  sweep.ask()
  expect(timers.map(([ms]) => ms)).toEqual([10, waitsMs])
})

test('a pace lets a crowd go on in order, some in each turn, and no more after a late timer', () => {
  let now = 0
  const timers: (() => void)[] = []
  const setTimer: Clock['setTimer'] = (_ms, run) => {
    timers.push(run)
    return { cancel: () => {} }
  }
  const pace = new Pace({ now: () => now, wall: () => now, setTimer }, 2, 10)
  const gone: number[] = []
  const ask = (n: number): void => pace.add(() => n !== 4 && gone.push(n) > 0)
  const after = (ms: number): readonly number[] => {
    now += ms
    timers.shift()?.()
    return gone.splice(0)
  }
  for (const n of [1, 2, 3, 4, 5, 6, 7, 8]) ask(n)
  expect([after(0), after(10), after(1000), after(10)]).toEqual([[1, 2], [3, 5], [6, 7], [8]])
  for (const n of [9, 10]) ask(n)
  expect([after(0), after(10)]).toEqual([[9], [10]])
})
