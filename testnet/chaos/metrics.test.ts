import { expect, test } from 'vitest'
import type { JudgedFault } from './availability.ts'
import { metricsOf } from './metrics.ts'

const fault = (hitMs: number, falseLosses: number): JudgedFault => ({
  kind: 'bridge',
  peers: [2],
  falseLosses,
  othersMs: 500,
  hitMs,
  servedAgainMs: 700,
  bounds: { falseLosses: 0, othersMs: 2000, hitMs: 5000 },
  slowdown: 1.2,
  breaches: [],
  isBusy: false,
})

test('false losses are added up; other metrics have a median and a maximum, and a bound where there is one', () => {
  expect(metricsOf([fault(2400, 0), fault(3100, 2), fault(2900, 1)])).toEqual({
    times: 3,
    falseLosses: 3,
    othersMs: { median: 500, max: 500, bound: 2000 },
    hitMs: { median: 2900, max: 3100, bound: 5000 },
    servedAgainMs: { median: 700, max: 700 },
    slowdown: { median: 1.2, max: 1.2 },
  })
})
