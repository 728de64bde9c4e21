import { expect, test } from 'vitest'
import { ANSWERED_MS } from '../../testnet/bounds.ts'
import { Report } from './report.ts'

test('one in a hundred timed seeds may be slow, however many others there are', () => {
  const report = new Report()
  const fine = { outcome: 'ok', problems: [], steps: 0, virtualMs: 0, faults: {}, acknowledged: 0 } as const
  for (let seed = 1; seed <= 1000; seed++)
    report.add({ ...fine, seed, longestWaitMs: seed <= 98 ? ANSWERED_MS : undefined })
  report.add({ ...fine, seed: 1001, longestWaitMs: 7000 })
  expect(report.outcome).toBe('ok')
  report.add({ ...fine, seed: 1002, longestWaitMs: 6000 })
  expect(report.outcome).toBe('liveness')
  expect(report.summary()).toContain(
    'FAILED waits: at most 7.0 s; over 5 s in 2 of 100 timed seeds, 1 allowed: 1001 1002',
  )
})
