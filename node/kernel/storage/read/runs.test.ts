import { expect, test } from 'vitest'
import { nextBlocks, runsOf } from './runs.ts'

test.each([
  [[], ''],
  [[4], '4,5'],
  [[9, 10, 2, 1, 3], '1,4 9,11'],
  [[7, 5, 7, 5], '5,6 7,8'],
])('the blocks %j are read as %j', (blockNumbers, runs) => {
  expect(runsOf(blockNumbers).join(' ')).toBe(runs)
})

const every = (step: number, count: number): number[] =>
  Array.from({ length: count }, (_, n) => 10 + n * step)

test.each([
  ['few', every(2, 3), '10,11 12,13 14,15'],
  ['many, close together', every(2, 100), '10,21 22,209'],
  ['more than fit', every(2, 500), '10,21 22,523'],
  ['many, far apart', every(9, 100), runsOf(every(9, 64)).join(' ')],
])('of %s wanted blocks, gaps are filled only in a crowd, and not with cached ones', (_, wanted, runs) => {
  expect(
    runsOf(nextBlocks(wanted, (blockNumber) => blockNumber !== 20 && blockNumber !== 21)).join(' '),
  ).toBe(runs)
})
