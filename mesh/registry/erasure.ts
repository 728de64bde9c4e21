// An erasure removes from all files what the mesh no longer needs, such as the data of deleted actors.
//
// 1. `erase`: the open journals are rolled. Before it, a host has the dead letters erased that were kept until now.
// 2. `inspected`: one peer goes through the older journals, and condemns those with erased data. Their shards' owners compact
//    them. For shards without an owner, that peer does it, with `lend` and `copied`.
// 3. `compacted`: the head begins new terms, until replicas retire the registry's log, too.
// 4. `purged`: each peer has rewritten the files that had the retired logs (node/modules/erasure/eraser.ts).
//
// - [deletion-is-reported] The mesh begins an erasure only if one is needed, so a mesh at rest writes nothing. A host reports
//   its deletions with `erasable` before it hands a shard over. A host that is lost is assumed to have made some.
// - [erasure-covers-all-journals] Step 2 ends only when every older journal is inspected, and no condemned one is left that
//   could be compacted. One that nobody can copy does not hold up the others: steps 3 and 4 are repeated once it is gone.
// - [purge-waits-for-promise] A purge removes the retained logs, too, and somebody may need the last day just then. So an
//   automatic erasure begins a day early, and its purge waits until the promised time, when most of them have expired.
// - [lent-epoch-has-one-writer] No owner ever has a lent epoch, and its copies are listed only if the shard has had no other
//   writer since. Otherwise a copy would hide a newer state.

import { type BootId, compareIds, isAttached, type PeerId } from '../ids.ts'
import { LAWS_VERSION } from '../versions.ts'
import type { RegistryTable } from './state.ts'
import type {
  CommandOf,
  CommandResult,
  Erasure,
  JournalEntry,
  RegistryState,
  ShardEntry,
  ShardEpoch,
} from './types.ts'

/** Replicas retire a registry log this many terms after its own. */
export const TERMS_KEPT = 2
/** Hosts keep a retired log for this long (node/driver/retained-logs.ts). */
export const RETAINED_MS = 24 * 3600_000

const done: CommandResult = { ok: true }

/** Whether the journal with that ordinal is from before the newest erasure. */
export const isBeforeErasure = ({ erasure }: RegistryState, { ordinal }: { ordinal: number }): boolean =>
  ordinal < erasure.ordinal

/** Whether the journal has to be compacted, now or in its turn, however much of it is still needed. */
export const isDoomed = ({ erasure }: RegistryState, { key, ordinal }: JournalEntry): boolean =>
  ordinal < erasure.rewriteBelow || erasure.condemned.includes(key)

export const condemnedJournals = ({ erasure, journals }: RegistryState): readonly JournalEntry[] =>
  erasure.condemned.flatMap((key) => journals.get(key) ?? [])

const lists = ({ segments }: ShardEntry, { ordinal }: JournalEntry): boolean =>
  segments.some((segment) => segment.ordinal === ordinal)

/** The shards that still have segments in condemned journals. */
export function uncompactedShards(state: RegistryState): readonly ShardEntry[] {
  const condemned = condemnedJournals(state)
  return [...state.shards.values()].filter((shard) => condemned.some((journal) => lists(shard, journal)))
}

/** Whether the journal stays only for shards without an owner. */
export const isStranded = ({ shards }: RegistryState, journal: JournalEntry): boolean =>
  shards.unusual().some((shard) => shard.owner === null && lists(shard, journal)) &&
  !shards.values().some((shard) => shard.owner !== null && lists(shard, journal))

/** The boot for step 2: a host, so that it can copy. Without one, the head does it. */
export const inspectorOf = ({ peers, boots }: RegistryState): BootId | undefined =>
  [...peers.values()]
    .filter((peer) => peer.canHost && !peer.leaving && boots.get(peer.boot)?.status === 'live')
    .sort((a, b) => compareIds(a.peer, b.peer))[0]?.boot

/** Whether `compacted` is due ([erasure-covers-all-journals]). */
export function isCompacted(state: RegistryState): boolean {
  const { inspected, ordinal, left } = state.erasure
  const condemned = condemnedJournals(state)
  return (
    inspected >= ordinal &&
    condemned.length !== left &&
    condemned.every((journal) => isStranded(state, journal))
  )
}

/** The peers that store logs, or did when they left, and have not purged their files. */
export function unpurgedPeers({ erasure, peers, access }: RegistryState): readonly PeerId[] {
  if (erasure.round === 0) return []
  const storing = [
    ...peers.values().filter(({ canHost, canKeep }) => canHost || canKeep),
    ...access.members.filter(({ left }) => left?.kept),
  ]
  const unpurged = new Set(storing.map(({ peer }) => peer))
  for (const { peer } of erasure.purged) unpurged.delete(peer)
  return [...unpurged]
}

/**
 * The host that begins automatic erasures, because it has to call an actor first [sends-outlast-own-deletion]. Undefined: the head
 * begins them.
 */
export const starterOf = (state: RegistryState): BootId | undefined =>
  state.version >= LAWS_VERSION ? inspectorOf(state) : undefined

/** The erasure that the mesh has to begin by itself at that time, if any [deletion-is-reported]. */
export function dueErasure(
  { erasure }: RegistryState,
  wall: number,
  everyMs: number,
): CommandOf<'erase'> | undefined {
  const since = erasure.left ? erasure.at : erasure.neededAt // What was left is tried again.
  if (since === undefined) return undefined
  // A time in the future is from a wrong clock, and must not defer the next erasure for good.
  if (erasure.left || wall < since)
    return Math.abs(wall - since) >= everyMs ? { kind: 'erase', at: 0 } : undefined
  const purgeAt = Math.floor(since + everyMs)
  const isDue = wall >= purgeAt - Math.min(RETAINED_MS, everyMs / 7) // [purge-waits-for-promise]
  return isDue ? { kind: 'erase', at: 0, purgeAt } : undefined
}

/** The time for which the purge of that peer still waits [purge-waits-for-promise]. One that is too far ahead is from a wrong clock. */
export function deferredUntil(
  { deferred }: Erasure,
  peer: PeerId,
  wall: number,
  everyMs: number,
): number | undefined {
  if (deferred === undefined || deferred.except.includes(peer)) return undefined
  return wall < deferred.until && deferred.until <= wall + everyMs + RETAINED_MS ? deferred.until : undefined
}

export function erasable(table: RegistryTable, { at }: { readonly at: number }): CommandResult {
  table.erasure = { ...table.erasure, neededAt: table.erasure.neededAt ?? at }
  return done
}

export function erase(
  table: RegistryTable,
  { at, answers, all, purgeAt }: Omit<CommandOf<'erase'>, 'kind'>,
): CommandResult {
  const { round, term, rewriteBelow, condemned, answers: before } = table.erasure
  table.erasure = {
    at,
    ordinal: table.nextOrdinal,
    inspected: 0,
    rewriteBelow: all ? table.nextOrdinal : rewriteBelow,
    condemned,
    round: round + 1,
    term,
    purged: [],
    ...((answers ?? before) && { answers: true }),
    ...(purgeAt !== undefined && { deferred: { until: purgeAt, except: unpurgedPeers(table) } }),
  }
  return done
}

export function inspected(
  table: RegistryTable,
  { round, below, condemned }: CommandOf<'inspected'>,
): CommandResult {
  const { erasure } = table
  if (round !== erasure.round || below < erasure.inspected) return done
  const keys = new Set(condemnedJournals(table).map(({ key }) => key))
  if (condemned !== undefined) keys.add(condemned)
  table.erasure = { ...erasure, inspected: below, condemned: [...keys] }
  return done
}

/** [lent-epoch-has-one-writer] */
const areUntouched = ({ shards }: RegistryState, named: readonly ShardEpoch[]): boolean =>
  named.every(({ shard, epoch }) => shards.get(shard)?.owner === null && shards.get(shard)!.epoch === epoch)

const TAKEN: CommandResult = {
  ok: false,
  why: 'stale-epoch',
  detail: 'another peer has taken a shard meanwhile',
}

export function lend(table: RegistryTable, { shards }: CommandOf<'lend'>): CommandResult {
  if (!areUntouched(table, shards)) return TAKEN
  for (const { shard, epoch } of shards)
    table.shards.set(shard, { ...table.shards.get(shard)!, epoch: epoch + 1 })
  return done
}

export function copied(
  table: RegistryTable,
  issuer: BootId,
  { journal, length, shards }: CommandOf<'copied'>,
): CommandResult {
  const entry = table.journals.get(journal)
  if (entry?.boot !== issuer)
    return { ok: false, why: 'unknown-journal', detail: 'the copies are in no journal of this boot' }
  if (!areUntouched(table, shards)) return TAKEN
  for (const { shard: key, epoch } of shards) {
    const shard = table.shards.get(key)!
    const segment = { journal, length, epoch: epoch - 1, ordinal: entry.ordinal }
    const older = shard.segments.filter(
      (each) => each.ordinal !== segment.ordinal || each.epoch !== segment.epoch,
    )
    table.shards.set(key, { ...shard, segments: [segment, ...older] })
  }
  return done
}

export function compacted(table: RegistryTable, { term }: CommandOf<'compacted'>): CommandResult {
  if (!isCompacted(table)) return done
  const { answers: _, ...erasure } = table.erasure
  const left = condemnedJournals(table).length
  table.erasure = { ...erasure, round: erasure.round + 1, left, term: term + TERMS_KEPT, purged: [] }
  return done
}

export function purged(
  table: RegistryTable,
  peer: PeerId,
  { round, retains }: CommandOf<'purged'>,
): CommandResult {
  const { erasure } = table
  if (round !== erasure.round || !unpurgedPeers(table).includes(peer)) return done
  // An ended process never returns. Its entry has to go, or each reload would lengthen the list until the next erasure.
  const others = erasure.purged.filter((each) => !isAttached(each.peer) || table.peers.has(each.peer))
  table.erasure = { ...erasure, purged: [...others, { peer, retains }] }
  return done
}
