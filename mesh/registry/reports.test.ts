import { expect, test } from 'vitest'
import { actorKey, bootId, logKey, peerId } from '../ids.ts'
import { addReport } from './reports.ts'
import { emptyRegistry } from './state.ts'

test('a report about many shards names those that were not recovered', () => {
  const table = emptyRegistry(logKey('log'))
  const shards = Array.from({ length: 300 }, (_, n) => ({
    shard: actorKey('Counter', `${n}`),
    count: 2,
    outcome: n === 299 ? ('lost' as const) : ('recovered' as const),
    detail: () => '',
  }))
  addReport(table, { kind: 'lost', at: 0, boot: bootId(peerId('a'), '1'), cause: '' }, shards)
  expect(table.reports[0]?.shards[0]).toEqual({ ...shards[299], detail: '' })
  expect(table.reports[0]?.more).toBe(200)
})

test('only the newest reports are kept', () => {
  const table = emptyRegistry(logKey('log'))
  for (let at = 0; at < 60; at++)
    addReport(table, { kind: 'lost', at, boot: bootId(peerId('a'), '1'), cause: '' }, [])
  expect(table.reports.map(({ at }) => at)).toEqual(Array.from({ length: 50 }, (_, n) => 10 + n))
})
