// The mesh's replication factor: 1, 3 or 5 (docs/adr/0047). It grows with a term that has more replicas, and only an
// operator's command lowers it. If it followed the peers that are present, each deployment would leave one copy.

import type { StoreId } from '../ids.ts'
import type { Replica } from '../log-types.ts'
import { isAmong } from '../placement/candidates.ts'
import { copiesFor } from '../quorum.ts'
import type { RegistryTable } from './state.ts'
import type { PeerEntry, RegistryState } from './types.ts'

/** The peers that offer to be replicas and were not removed. Absent ones count: they may return. */
export const stayingPeers = ({ peers }: RegistryState): readonly PeerEntry[] =>
  [...peers.values()].filter(({ canKeep, removed }) => canKeep && !removed)

/** The table with which a term of these replicas begins. */
export function withReplicas(table: RegistryTable, replicas: readonly Replica[]): RegistryTable {
  const next = { ...table, replicas }
  raiseCopies(next)
  return next
}

/** Only the replicas that stay count, because a removal may still be under way. */
export function raiseCopies(table: RegistryTable): void {
  const keeping = stayingPeers(table).filter((each) => isAmong(each, table.replicas))
  table.copies = Math.max(table.copies, copiesFor(keeping.length))
}

/** Called when an operator has removed, expelled or demoted a peer. */
export function lowerCopies(table: RegistryTable): void {
  table.copies = Math.min(table.copies, copiesFor(stayingPeers(table).length))
}

/** After a rescue or a restore, the mesh grows again from the peers that run. */
export function resetCopies(table: RegistryTable, replicas: readonly Replica[] = []): void {
  table.copies = 1
  table.replicas = replicas
}

/** Whether the store is a replica of the registry, or of any journal. */
export const keepsAnything = (state: RegistryState, store: StoreId): boolean =>
  [state, ...state.journals.representatives()].some(({ replicas }) =>
    replicas.some((replica) => replica.store === store),
  )
