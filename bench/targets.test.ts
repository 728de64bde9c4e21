import { expect, test } from 'vitest'
import type { CallsRow, Row } from './harness/case.ts'
import { spread } from './harness/statistics.ts'
import { targetsTable } from './targets.ts'

const one = spread([1])
const row = (inFlight: 1 | 256, subject: string, to: string, median: number): CallsRow => ({
  kind: 'calls',
  group: inFlight === 1 ? '1 in flight, 64 B, 1 actor' : '256 in flight, 64 B, 100 actors',
  subject,
  ...{ p50Ms: one, p99Ms: one, maxMs: one, perSecond: one, count: 1 },
  ratios: [{ to, by: inFlight === 1 ? 'latency' : 'throughput', ...spread([median]) }],
})

const verdicts = (name: string, rows: readonly Row[]) =>
  targetsTable([{ case: name, rows }])
    ?.split('\n')
    .slice(2)
    .map((line) => line.split('|')[5]?.trim())

test('a rate must be high enough, a time low enough, and a missing rival decides nothing', () => {
  const rows = [
    row(256, 'replicated', 'NATS JetStream R3 publish', 1.1),
    row(1, 'replicated', 'NATS JetStream R3 publish', 1.1),
    row(256, 'synced', 'etcd put', 1.1),
  ]
  expect(verdicts('peers-durable', rows)).toEqual(['must met', 'goal met', 'missed', 'not measured'])
})

test('the slowest kind of large value decides', () => {
  const rows = [0.4, 1.6, 1].map(
    (seconds): Row => ({ kind: 'figure', group: '', name: '', unit: 's', value: spread([seconds]) }),
  )
  expect(verdicts('large-calls', rows)).toEqual(['missed'])
})

test('a run without any of their cases has no table of targets', () => {
  expect(verdicts('reads', [])).toBeUndefined()
})
