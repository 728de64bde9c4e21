import { expect, test } from 'vitest'
import { actorKey, bootId, logKey, peerId } from '../ids.ts'
import { addReport } from './reports.ts'
import { emptyRegistry } from './state.ts'

test('a report about many actors names those that were not recovered', () => {
  const table = emptyRegistry(logKey('log'))
  const actors = Array.from({ length: 300 }, (_, n) => ({
    actor: actorKey('Counter', `${n}`),
    outcome: n === 299 ? ('dead' as const) : ('recovered' as const),
    detail: () => '',
  }))
  addReport(table, { kind: 'lost', at: 0, boot: bootId(peerId('a'), '1'), cause: '' }, actors)
  expect(table.reports[0]?.actors[0]).toEqual({ ...actors[299], detail: '' })
  expect(table.reports[0]?.more).toBe(100)
})
