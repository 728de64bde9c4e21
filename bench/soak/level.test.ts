// The soak's verdict on a metric.

import { expect, test } from 'vitest'
import { level } from './level.ts'

test.each([
  ['growth that ends in the first half', [1, 50, 90, 100, 104, 101], true],
  ['steady growth', [70, 80, 90, 100, 110, 120], false],
  ['a jump at the end', [100, 100, 100, 100, 100, 150], false],
  ['a missing value', [100, 100, 100, 100, Number.NaN, 100], false],
  ['too few periods', [100, 100, 100, 100], false],
])('%s: %j is level: %s', (_what, values, isLevel) => {
  expect(level(values, 0.1).isLevel).toBe(isLevel)
})
