// The soak's verdict on a metric.

import { expect, test } from 'vitest'
import { drift, floor, peaks, trend } from './level.ts'

const JUDGES = { trend: trend(0.1), peaks: peaks(0.25), floor: floor(0.25), drift: drift(0.01) }

test.each([
  ['trend', 'growth that ends in the first half', [1, 50, 90, 100, 104, 101], true],
  ['trend', 'steady growth', [70, 80, 90, 100, 110, 120], false],
  ['trend', 'a jump at the end', [100, 100, 100, 100, 100, 150], false],
  ['trend', 'a missing value', [100, 100, 100, 100, Number.NaN, 100], false],
  ['trend', 'too few periods', [100, 100, 100, 100], false],
  ['peaks', 'a sawtooth that ends before a compaction', [50, 100, 40, 20, 60, 100], true],
  ['peaks', 'a sawtooth on a leak', [50, 100, 80, 130, 110, 160], false],
  ['drift', 'a slow and steady rise', [200, 201, 202, 203, 204, 205], false],
  ['drift', 'a sawtooth that ends before a compaction', [20, 60, 100, 20, 60, 100], true],
  ['drift', 'a sawtooth on a leak', Array.from({ length: 28 }, (_, n) => 100 + 10 * (n % 4) + n), false],
  ['drift', 'nothing', [0, 0, 0, 0, 0, 0], true],
  ['floor', 'a busy machine at the end', [10, 12, 11, 11, 30, 40], true],
  ['floor', 'calls that get slower', [10, 11, 12, 13, 14, 15], false],
] as const)('%s of %s: %j is level: %s', (judge, _what, values, isLevel) => {
  expect(JUDGES[judge](values).isLevel).toBe(isLevel)
})
