// An erasure removes from all files what the mesh no longer needs, such as the data of deleted actors (ADR 0054).
//
// 1. `erase`: every journal so far is rolled, compacted and retired.
// 2. `compacted`: the head begins new terms, until replicas retire the registry's log, too.
// 3. `purged`: each peer has rewritten the files that had the retired logs (node/actors/storage/erasure/eraser.ts).
//
// - [erasure-covers-all-journals] Step 1 ends only when no older journal is left that an owner could compact. A shard
//   without an owner does not hold up the others: steps 2 and 3 are repeated once its segments are gone.

import type { PeerId } from '../ids.ts'
import type { RegistryTable } from './state.ts'
import type { Command, CommandResult, RegistryState, ShardEntry } from './types.ts'

/** Replicas retire a registry log this many terms after its own. */
export const TERMS_KEPT = 2

const done: CommandResult = { ok: true }
type Of<Kind extends Command['kind']> = Command & { kind: Kind }

/** Whether the journal with that opening order has to be compacted, however much of it is still needed. */
export const isBeforeErasure = ({ erasure }: RegistryState, { order }: { order: number }): boolean =>
  order < erasure.order

/** The shards that still have segments from before the erasure. */
export const uncompactedShards = (state: RegistryState): readonly ShardEntry[] =>
  [...state.shards.values()].filter(({ segments }) => segments.some((each) => isBeforeErasure(state, each)))

const oldJournals = (state: RegistryState) =>
  [...state.journals.values()].filter((journal) => isBeforeErasure(state, journal))

/** Whether `compacted` is due ([erasure-covers-all-journals]). */
export function isCompacted(state: RegistryState): boolean {
  const old = oldJournals(state)
  if (old.length === state.erasure.left) return false
  const shards = uncompactedShards(state)
  if (shards.some(({ owner }) => owner !== null)) return false
  const stuck = new Set(shards.flatMap(({ segments }) => segments.map(({ journal }) => journal)))
  return old.every(({ key, status }) => status.kind !== 'open' && stuck.has(key))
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

export function erase(table: RegistryTable, { at, answers }: Omit<Of<'erase'>, 'kind'>): CommandResult {
  const { round, term, answers: before } = table.erasure
  table.erasure = {
    at,
    order: table.nextOrder,
    round: round + 1,
    term,
    purged: [],
    ...((answers ?? before) && { answers: true }),
  }
  return done
}

export function compacted(table: RegistryTable, { term }: Of<'compacted'>): CommandResult {
  if (!isCompacted(table)) return done
  const { at, order, round } = table.erasure
  const left = oldJournals(table).length
  table.erasure = { at, order, round: round + 1, left, term: term + TERMS_KEPT, purged: [] }
  return done
}

export function purged(table: RegistryTable, peer: PeerId, { round, retains }: Of<'purged'>): CommandResult {
  const { erasure } = table
  if (round === erasure.round && unpurgedPeers(table).includes(peer))
    table.erasure = { ...erasure, purged: [...erasure.purged, { peer, retains }] }
  return done
}
