// Turns the longest copy of a registry whose majority is lost into a new registry (ADR 0009). The copy may be older
// than the boots' last actions, so no boot is trusted any more. Each is recovered with the replicas that answer, and
// every peer is admitted again.

import { firstOf, generationOf } from '../generation.ts'
import { type BootId, peerOfBoot } from '../ids.ts'
import { enter, roleIn } from './access.ts'
import { resetCopies } from './copies.ts'
import { giveUp } from './recover.ts'
import { addReport } from './reports.ts'
import { HOSTS, isAmong } from './roles.ts'
import type { RegistryTable } from './state.ts'

export interface RescueNotice {
  /** The generation that begins with this rescue. */
  readonly generation: number
  /** The boot that carries out the rescue. */
  readonly boot: BootId
  /** Wall-clock milliseconds. */
  readonly at: number
  readonly cause: string
}

/** Edits the table in place. */
export function rescueRegistry(table: RegistryTable, { generation, boot, at, cause }: RescueNotice): void {
  const known = generationOf(table.nextOrdinal)
  for (let lost = table.lostOrdinals.length; lost < generation; lost++)
    table.lostOrdinals.push(lost === known ? table.nextOrdinal : firstOf(lost))
  table.nextOrdinal = firstOf(generation)
  resetCopies(table)
  for (const entry of table.peers.values()) table.peers.set(entry.peer, { ...entry, outdated: true })
  const writers = new Set([...table.journals.values()].map((journal) => journal.boot))
  for (const entry of table.boots.values()) {
    const isOver = entry.status === 'dead' && !writers.has(entry.boot)
    // The disks may have been admitted under newer boots than this copy knows.
    table.boots.set(entry.boot, { ...(isOver ? entry : giveUp(entry)), store: null })
  }
  // The rescuer may have become a host after the end of this copy.
  const peer = peerOfBoot(boot)
  if (!isAmong(roleIn(table, peer), HOSTS)) enter(table, { peer, name: '', role: 'host' })
  addReport(table, { kind: 'rescue', at, boot, cause }, [])
}
