// Waits of clients, effects of faults on other peers, and when they count as a problem.

import { expect, test } from 'vitest'
import { SETTLED_MS } from '../bounds.ts'
import { judgedFaults } from './availability.ts'
import type { FaultRecord } from './faults.ts'
import type { ResourceSample } from './sample.ts'
import { longestWaits, waits } from './waits.ts'
import type { Recorded } from './workload.ts'

let calls = 0
/** A call to `Counter/a` through a peer. Without an end, its client is dead. */
const call = (peer: number, start: number, end?: number, rest: Partial<Recorded> = {}): Recorded => ({
  type: 'Counter',
  name: 'a',
  method: 'increment',
  args: [],
  id: `p${peer}.1.0-${calls++}`,
  peer,
  start,
  outcome: end === undefined ? 'unknown' : 'ok',
  ...(end !== undefined && { end }),
  ...rest,
})

const stretches = (history: readonly Recorded[]) => waits(history).map(({ from, to }) => [from, to])

test('a wait lasts from the first unanswered call to the next answer, whoever called', () => {
  expect(stretches([call(0, 10, 15), call(0, 20, 90), call(0, 30, 60)])).toEqual([
    [10, 15],
    [20, 60],
    [60, 90],
  ])
})

test('an error is no answer, and calls of a dead client do not count', () => {
  const failed = { outcome: 'unknown' as const, code: 'CALL_TIMEOUT' }
  expect(stretches([call(0, 0, 50, failed), call(0, 60, 70)])).toEqual([[0, 70]])
  expect(stretches([call(0, 0, 50, failed)])).toEqual([[0, 50]])
  expect(stretches([call(0, 0), call(0, 60, 70)])).toEqual([[60, 70]])
})

test('the longest waits, by peer and by actor', () => {
  const history = [call(0, 0, 5), call(0, 10, 30), call(1, 0, 7, { name: 'b' })]
  expect(longestWaits(waits(history))).toEqual({
    peers: { 'peer-0': 20, 'peer-1': 7 },
    actors: { 'Counter/a': 20, 'Counter/b': 7 },
  })
})

const cut = { cut: true }
/** Peer 2, which hosts `Counter/a`, is cut off from peer 0 for six seconds. */
const isolated: FaultRecord = {
  kind: 'isolate-host',
  began: 10_000,
  mended: 16_000,
  ended: 16_000,
  peers: [2],
  actors: ['Counter/a'],
  links: [
    { from: 2, to: 0, change: cut },
    { from: 0, to: 2, change: cut },
  ],
}
const judged = (
  history: readonly Recorded[],
  { faults = [isolated], losses = [], samples = [] }: Partial<Parameters<typeof judgedFaults>[0]> = {},
) => judgedFaults({ history, losses, faults, samples, began: 0 }, SETTLED_MS)

test('peers that were hit, others, and returning ones have separate bounds', () => {
  const elsewhere = { name: 'b' }
  const good = [call(0, 11_000, 15_900), call(0, 11_000, 12_900, elsewhere), call(2, 11_000, 18_900)]
  expect(judged(good)).toMatchObject([
    { hitMs: 4900, othersMs: 1900, servedAgainMs: 2900, breaches: [], isBusy: false },
  ])
  const bad = [call(0, 11_000, 26_100), call(0, 11_000, 13_100, elsewhere), call(2, 11_000, 19_100)]
  expect(judged(bad)[0]!.breaches).toHaveLength(3)
})

test('a short run may have one slow recovery, but not two', () => {
  const faults = [isolated, { ...isolated, began: 40_000, mended: 46_000, ended: 46_000 }]
  const found = judged([call(0, 11_000, 25_000), call(0, 41_000, 47_000)], { faults })
  expect(found.map(({ breaches }) => breaches.length)).toEqual([0, 1])
})

test('a loss is false between peers that were never apart, if nobody left', () => {
  const losses = [
    { by: 0, lost: 2, at: 13_000 },
    { by: 1, lost: 0, at: 17_000 },
    { by: 1, lost: 3, at: 17_000, left: true },
  ]
  expect(judged([], { losses })).toMatchObject([
    { falseLosses: 1, breaches: [expect.stringContaining('declared dead')] },
  ])
})

test('[judge-isolated-faults] only faults that happen alone are judged, and only until the next one begins', () => {
  const next = { ...isolated, began: 20_000, mended: 21_000, ended: 21_000 }
  const found = judged([call(0, 19_000, 29_000)], { faults: [isolated, next] })
  expect(found).toMatchObject([{ hitMs: 1000 }])
})

test('[judge-single-peer-faults] with two lost peers, an actor may wait', () => {
  expect(judged([call(0, 11_000, 30_000)], { faults: [{ ...isolated, peers: [2, 3] }] })).toMatchObject([
    { hitMs: 19_000, breaches: [] },
  ])
})

test('[skip-starved-runs] if peers wait for a processor, nothing is judged', () => {
  const sample = { peer: 0, start: 1, rss: 0, heapUsed: 0, descriptors: 0, disk: 0 }
  const samples: ResourceSample[] = [
    { ...sample, at: 10_000, ranMs: 100, waitedMs: 100 },
    { ...sample, at: 30_000, ranMs: 1100, waitedMs: 6100 },
  ]
  expect(judged([call(0, 11_000, 30_000)], { samples })).toMatchObject([{ slowdown: 7, isBusy: true }])
})
