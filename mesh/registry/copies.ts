// The number of copies that the mesh keeps: 1, 3 or 5 (docs/adr/0047). It grows with a term that has more keepers, and
// only a person's command lowers it. If it followed the peers that are present, each deployment would leave one copy.

import type { StoreId } from '../ids.ts'
import type { Keeper } from '../log-types.ts'
import { copiesFor } from '../quorum.ts'
import type { RegistryTable } from './state.ts'
import type { RegistryState } from './types.ts'

/** The table with which a term of these keepers begins. Only growth counts, because a removal may still be under way. */
export function withKeepers(table: RegistryTable, keepers: readonly Keeper[]): RegistryTable {
  const hasGrown = keepers.length > table.keepers.length
  return { ...table, keepers, copies: hasGrown ? keepers.length : table.copies }
}

/** A person has taken a peer out. Absent peers still count: they may return. */
export function lowerCopies(table: RegistryTable): void {
  const staying = [...table.peers.values()].filter(({ canKeep, removed }) => canKeep && !removed)
  table.copies = Math.min(table.copies, copiesFor(staying.length))
}

/** After a rescue or a restore, the mesh grows again from the peers that run. */
export function resetCopies(table: RegistryTable, keepers: readonly Keeper[] = []): void {
  table.copies = 1
  table.keepers = keepers
}

/** Whether the store is a keeper of the registry, or of any journal. */
export const keepsAnything = (state: RegistryState, store: StoreId): boolean =>
  [state, ...state.journals.values()].some(({ keepers }) => keepers.some((keeper) => keeper.store === store))
