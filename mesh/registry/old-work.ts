// Tells the work that 0.4 or 0.5 has stored from later work, which looks the same in a record. The first start of a later release
// begins a new generation of task numbers, so a task is old exactly if its number is of an earlier generation.
//
// - [old-work-noted-first] The note comes with the admission of the first upgraded directory, or with the restore. So a boot has it
//   before it owns a shard. Otherwise it would run old work under the present rules, and repeat that work's writes.

import { FIRST_VERSION } from '../versions.ts'

export const OLD_RELEASES = ['0.4', '0.5'] as const
export type OldRelease = (typeof OLD_RELEASES)[number]

export interface OldWork {
  readonly release: OldRelease
  /** The last generation of task numbers that `release` has given. */
  readonly generation: number
}

/** The part of the registry's table that the note needs. */
interface NotedIn {
  readonly nextVersion: number
  readonly lostOrdinals: readonly number[]
  oldWork?: OldWork
}

/** Says that `release` has written the registry, and all records so far. Call it before the mesh version begins to rise. */
export function noteOldWork(table: NotedIn, release: OldRelease): void {
  if (table.nextVersion === FIRST_VERSION)
    table.oldWork ??= { release, generation: table.lostOrdinals.length }
}
