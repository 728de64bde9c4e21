import { expect, test } from 'vitest'
import { BusyMap } from './busy-map.ts'

test('entries keep their values and their order, however many others come and go', () => {
  const map = new BusyMap<number, string>()
  for (let n = 0; n < 5000; n++) {
    map.set(n, `${n}`)
    if (n % 2000 !== 0) map.delete(n)
  }
  expect([...map.keys()].map((key) => map.get(key))).toEqual(['0', '2000', '4000'])
})

test('a loop does not visit what was deleted meanwhile', () => {
  const map = new BusyMap<number, true>()
  for (let n = 0; n <= 5000; n++) map.set(n, true)
  const visited: number[] = []
  for (const key of map.keys()) {
    visited.push(key)
    for (let n = 1; n < 5000; n++) map.delete(n)
  }
  expect(visited).toEqual([0, 5000])
})
