import { expect, test } from 'vitest'
import { logKey } from '../ids.ts'
import { Bench, peer, store } from '../test-support/role.ts'
import { KeptLogs } from './kept-logs.ts'
import { Repairs } from './repairs.ts'

const log = logKey('journal')
const FETCHED = { kind: 'fetched', log, from: 0, id: 0, proofs: [Uint8Array.of(1)] } as const
const fill = (source: string) =>
  ({ kind: 'fill', log, store: store('c'), upTo: 1, hash: '', source: peer(source) }) as const

function replica(): { bench: Bench; repairs: Repairs } {
  const bench = new Bench('c', ['a', 'b'])
  const { env } = bench
  const logs = new KeptLogs(env, { storeId: env.store, boots: [], logs: {}, peers: {} }, new Map())
  logs.open(log, 'journal', 1)
  return { bench, repairs: new Repairs(env, logs) }
}

test('[end-covers-acked]: a replica says that it holds a repaired log only after a sync', () => {
  const { bench, repairs } = replica()
  bench.slow = 'sync'
  repairs.fill(peer('a'), fill('b'))
  repairs.fetched(FETCHED)
  bench.settle()
  expect(bench.take('held')).toEqual([])
  bench.slow = undefined
  bench.settle()
  expect(bench.take('held')).toMatchObject([{ length: 1 }])
})

test('a repair takes the late answer of a holder, although the head has named another one meanwhile', () => {
  const { bench, repairs } = replica()
  repairs.fill(peer('a'), fill('b'))
  repairs.fill(peer('a'), fill('a'))
  repairs.fetched(FETCHED)
  bench.settle()
  expect(bench.take('held')).toMatchObject([{ length: 1 }])
})
