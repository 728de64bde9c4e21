import { expect, test } from 'vitest'
import { logKey } from '../ids.ts'
import { Bench, peer, store } from '../role.testing.ts'
import { KeptLogs } from './kept-logs.ts'
import { Repairs } from './repairs.ts'

test('journal-recovery V1: a keeper says that it holds a repaired log only after a sync', () => {
  const bench = new Bench('c', ['a', 'b'])
  const { env } = bench
  const log = logKey('journal')
  const logs = new KeptLogs(env, { storeId: env.store, boots: [], logs: {}, peers: {} }, 'system', new Map())
  logs.open(log, 'replicated', 1)
  const repairs = new Repairs(env, logs)
  bench.slow = 'sync'
  repairs.fill(peer('a'), { kind: 'fill', log, store: store('c'), upTo: 1, hash: '', source: peer('b') })
  repairs.fetched(peer('b'), { kind: 'fetched', log, from: 0, id: 0, proofs: [Uint8Array.of(1)] })
  bench.settle()
  expect(bench.take('held')).toEqual([])
  bench.slow = undefined
  bench.settle()
  expect(bench.take('held')).toMatchObject([{ length: 1 }])
})
