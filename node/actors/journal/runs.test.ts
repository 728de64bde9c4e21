import { expect, test } from 'vitest'
import { runsOf } from './runs.ts'

test.each([
  [[], ''],
  [[4], '4,5'],
  [[9, 10, 2, 1, 3], '1,4 9,11'],
  [[7, 5, 7, 5], '5,6 7,8'],
])('the blocks %j are read as %j', (indexes, runs) => {
  expect(runsOf(indexes).join(' ')).toBe(runs)
})
