import { expect, test } from 'vitest'
import type { Clock } from './ports.ts'
import { Pace, Sweep } from './timing.ts'

test('a sweep waits 29 times as long as its last run took, and runs once for all requests meanwhile', () => {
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
  for (takesMs of [0.25, 30, 0, 0]) {
    sweep.ask()
    sweep.ask()
    timers.at(-1)![1]()
  }
  expect(timers.map(([ms]) => ms)).toEqual([10, 10, 870, 10])
})

test('a pace lets some go on at once, and the others in order, some after each pause', async () => {
  const pauses: (() => void)[] = []
  const pace = new Pace(2, () => new Promise((resolve) => pauses.push(resolve)))
  const gone: number[] = []
  const ask = (n: number): void => void pace.turn().then(() => gone.push(n))
  const next = async (): Promise<readonly number[]> => {
    await new Promise(setImmediate)
    pauses.shift()?.()
    return gone.splice(0)
  }
  for (const n of [1, 2, 3, 4, 5]) ask(n)
  expect([await next(), await next(), await next(), await next()]).toEqual([[1, 2], [3, 4], [5], []])
  ask(6)
  expect(await next()).toEqual([6])
})
