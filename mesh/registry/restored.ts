// Derives a backup's registry, and from that the first registry of a new mesh. Shards keep their data, but are
// unassigned.
//
// - [restore-ends-old-boots] Every boot of the old mesh is dead: its calls are over, and its journals have ended.
//   Otherwise calls of the old mesh are mistaken for new ones.
// - [restore-from-cut] Every shard continues, under a new epoch, from the records that its owner had written at the
//   consistent cut of the backup.

import type { LogKey } from '../ids.ts'
import type { Replica } from '../log-types.ts'
import { resetCopies } from './copies.ts'
import { leftBehind, mayHold, withLoss } from './recover.ts'
import { sharing } from './segment-lists.ts'
import { NO_ACCESS, noErasure, type RegistryTable } from './state.ts'
import type { RegistryState, ShardEntry } from './types.ts'

export interface Restoration {
  readonly meshId: LogKey
  /** The sole replica of all restored logs. */
  readonly replica: Replica
  /** See RegistryState. */
  readonly succeeds?: string | undefined
  /** The former mesh has stopped at this very moment, so none of its work can run a second time. */
  readonly isComplete?: boolean | undefined
  /** For each journal in the backup, the new log with its blocks. */
  readonly logs: ReadonlyMap<LogKey, { readonly key: LogKey; readonly length: number; readonly hash: string }>
}

/** For each shard that may have records beyond the `length` of those journals: the journals that they would be in. */
export function shardsBeyond<Short extends { readonly length: number }>(
  { shards, journals }: RegistryState,
  short: ReadonlyMap<LogKey, Short>,
): ReadonlyMap<ShardEntry, readonly Short[]> {
  const found = new Map<ShardEntry, readonly Short[]>()
  const open = journals.recent().filter(({ key, status }) => status.kind === 'open' && short.has(key))
  for (const shard of short.size > 0 ? shards.values() : []) {
    const keys = [
      ...open.flatMap((journal) =>
        journal.boot === shard.owner && mayHold(journal, shard) ? journal.key : [],
      ),
      ...shard.segments.flatMap(({ journal, length }) =>
        length > (short.get(journal)?.length ?? length) ? journal : [],
      ),
    ]
    if (keys.length > 0)
      found.set(
        shard,
        keys.map((key) => short.get(key)!),
      )
  }
  return found
}

/**
 * Makes the registry for a backup, in place. `lengths`: those of its journals at the cut. The shards in `lacking` go on with
 * the records that are there, as after an accepted loss.
 */
export function cutRegistry(
  table: RegistryTable,
  lengths: ReadonlyMap<LogKey, number>,
  lacking: Iterable<ShardEntry>,
): void {
  const shared = sharing()
  for (const shard of lacking) {
    const segments = shard.segments.map((each) => ({
      ...each,
      length: Math.min(each.length, lengths.get(each.journal)!),
    }))
    table.shards.set(shard.key, withLoss({ ...shard, segments }, shared))
  }
  const wereOpen = table.journals
    .recent()
    .filter(({ status }) => status.kind === 'open')
    .reverse()
  for (const journal of [...table.journals.values()]) {
    const length = lengths.get(journal.key)
    if (length) table.journals.set(journal.key, { ...journal, status: { kind: 'sealed', length, hash: '' } })
    else table.journals.delete(journal.key)
  }
  for (const shard of [...table.shards.values()]) {
    const journals = wereOpen.flatMap(
      ({ key, boot }) => (boot === shard.owner && table.journals.get(key)) || [],
    )
    const next = shard.owner === null ? shard : leftBehind(table, shard, journals) // [restore-from-cut]
    // A backup has no empty journals.
    table.shards.set(shard.key, { ...next, segments: next.segments.filter(({ length }) => length > 0) })
  }
  const writers = new Set([...table.journals.values()].map(({ boot }) => boot))
  for (const { boot } of [...table.boots.values()]) {
    if (writers.has(boot))
      table.boots.set(boot, { boot, store: null, status: 'dead' }) // [restore-ends-old-boots]
    else table.boots.delete(boot)
  }
  table.access = NO_ACCESS
  table.peers.clear()
  table.issued.clear()
  table.cutJournals.clear()
  table.reports.length = 0
}

/** Edits the table of a backup in place. */
export function restoreRegistry(
  table: RegistryTable,
  { meshId, replica, logs, succeeds, isComplete }: Restoration,
): void {
  table.restoredFrom ??= table.meshId
  table.meshId = meshId
  if (!isComplete) table.isPaused = true // [paused-mesh-begins-nothing]
  delete table.isSuperseded
  table.succeeds = succeeds
  const journals = [...table.journals.values()]
  const shared = sharing()
  table.journals.clear()
  for (const journal of journals) {
    const { key, ...end } = logs.get(journal.key)!
    table.journals.set(key, {
      ...journal,
      key,
      replicas: [replica],
      ...(journal.coldSegment && { coldSegment: { ...journal.coldSegment, wanted: [replica], whole: [] } }),
      status: { kind: 'sealed', ...end },
    })
  }
  for (const shard of [...table.shards.values()]) {
    const segments = shard.segments.map((each) => shared({ ...each, journal: logs.get(each.journal)!.key }))
    table.shards.set(shard.key, { ...shard, segments })
  }
  resetCopies(table, [replica])
  // Terms restart, so the erasure is reset. A backup can have tombstones.
  const { at, neededAt = at } = table.erasure
  table.erasure = { ...noErasure(at), neededAt }
}
