// The hooks through which a module takes part in hosting actors. `Module.host` makes a `HostModule` for each boot.
// To hear what happens to single actors, a module adds observers (../activation/observers.ts). ../module.ts lists all hooks.

import type { DueActor } from '../storage/inventory/cold-segment-inventory.ts'
import type { Resident } from './residents.ts'

/** Pages through the actors of a segment in the order of their due times. Returns nothing once the segment is gone. */
export type ReadDue = (after: DueActor, limit: number) => Promise<readonly DueActor[]>

export interface HostModule {
  /** The module wakes no actor before this time of the wall clock. A test mesh moves its clock no further. */
  readonly wakesAt?: number
  /** The host has followed a change of the registry, and has dropped the actors of the shards that it has lost. */
  shardsChanged?(): void
  /**
   * A former owner has left a segment whose actors may sleep with `hasWaitingWork`. `read` lists them under the time `NEVER`.
   * Workflows, for example, start each of those actors once, because the code here may be newer.
   */
  inherited?(read: ReadDue): void
  /** Compaction or a conversion has given the actor a new record, so `inherited` would miss it. `resident` has the old record. */
  rewritten?(resident: Pick<Resident, 'key' | 'newest' | 'shard'>): void
  /** The peer leaves, closes or is fenced, so wake no more actors. */
  stopWaking?(): void
  /** The peer closes, and the host takes no more calls. Its actors still write their last records. */
  close?(): void
  /** The boot is over, and acknowledges nothing more. */
  stop?(): void
}
