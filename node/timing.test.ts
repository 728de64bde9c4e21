import { expect, test } from 'vitest'
import type { Clock } from './ports.ts'
import { Sweep } from './timing.ts'

test('a sweep waits nine times as long as its last run took, and runs once for all requests meanwhile', () => {
  let [now, takesMs] = [0, 0]
  const timers: [ms: number, run: () => void][] = []
  const clock: Clock = {
    now: () => now,
    wall: () => now,
    setTimer: (ms, run) => {
      timers.push([ms, run])
      return { cancel: () => {} }
    },
  }
  const sweep = new Sweep(clock, 10, () => {
    now += takesMs
  })
  for (takesMs of [1, 30, 0, 0]) {
    sweep.ask()
    sweep.ask()
    timers.at(-1)![1]()
  }
  expect(timers.map(([ms]) => ms)).toEqual([10, 10, 270, 10])
})
