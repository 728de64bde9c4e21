import { expect, test } from 'vitest'
import { Clocks } from './clocks.ts'

const HOUR = 3_600_000

/** A lone machine whose wall clock the test can set. For `ms`, the settled clock is read every second. */
function machine() {
  let now = 0
  let wrongBy = 0
  const clocks = new Clocks({ get: () => undefined, asks: () => false }, () => {})
  clocks.read(now, 1e12)
  /** The error of the clock at each reading. */
  const look = (ms: number): number[] => {
    const off: number[] = []
    for (const end = now + ms; now < end; now += 1000) {
      const wall = 1e12 + now + wrongBy
      clocks.read(now, wall)
      off.push(clocks.settled(now, wall) - 1e12 - now)
    }
    return off
  }
  const set = (ms: number): void => {
    wrongBy = ms
  }
  return { look, set }
}

test.each([HOUR, -HOUR, 2000])('a clock that is off by %i ms for some seconds is not followed', (ms) => {
  const { look, set } = machine()
  for (let time = 0; time < 5; time++) {
    set(ms)
    expect(new Set(look(10_000))).toEqual(new Set([0]))
    set(0)
    expect(new Set(look(3000))).toEqual(new Set([0]))
  }
})

test.each([HOUR, -HOUR])('a clock that stays %i ms off was set, or its machine slept', (ms) => {
  const { look, set } = machine()
  set(ms)
  expect(look(20_000).at(-1)).toBe(ms)
})

test('a clock that keeps changing is ignored until it stays the same', () => {
  const { look, set } = machine()
  for (let time = 1; time <= 10; time++) {
    set(time * HOUR)
    expect(new Set(look(8000))).toEqual(new Set([0]))
  }
  expect(look(12_000).at(-1)).toBe(10 * HOUR)
})

test('small corrections are followed at once', () => {
  const { look, set } = machine()
  set(-300)
  expect(new Set(look(2000))).toEqual(new Set([-300]))
})
