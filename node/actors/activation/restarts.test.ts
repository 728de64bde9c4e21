import { expect, test } from 'vitest'
import { actorKey, bootId, peerId } from '../../../mesh/ids.ts'
import { ActorTable } from '../../../mesh/registry/actor-table.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'
import { TestClock } from '../../../testnet/in-process/test-support/clocks.ts'
import { Restarts, type RestartsInit, STEADY_MS } from './restarts.ts'

const boot = bootId(peerId('a'), '1')
const options = { maxRestarts: -1, class: { keepers: 1 }, labels: {} }

test('steady actors are reported once while the registry is slow, and again if the report fails', async () => {
  const clock = new TestClock()
  // These fill a command, which does not wait for the one before.
  const entries = Array.from({ length: 500 }, (_, n) => {
    const failures = { count: 1, cause: '' }
    return {
      key: actorKey('T', `${n}`),
      incarnation: 1,
      epoch: 2,
      home: boot,
      failures,
      options,
      status: { kind: 'running' },
    } as ActorEntry
  })
  const registry = { actors: new ActorTable(1, entries) }
  const reports: ((error: Error) => void)[] = []
  const command = () => new Promise((_resolve, reject) => reports.push(reject))
  const restarts = new Restarts({ mesh: { registry, command }, clock, boot } as unknown as RestartsInit)
  for (const entry of entries) restarts.succeeded(entry)
  await clock.run(STEADY_MS - 1)
  expect(reports).toHaveLength(0)
  await clock.run(2 * STEADY_MS)
  expect(reports).toHaveLength(1)
  reports[0]!(new Error('no head'))
  await clock.run(STEADY_MS / 2)
  expect(reports).toHaveLength(2)
  restarts.stop()
})
