// The public types of `admin.actors.restore`, which takes actors of a running mesh back to an earlier state (docs/guide/history.md).

import type { ArchiveAddress } from './archive.ts'
import type { Time } from './durations.ts'

/** Without `name`, `prefix` or a bound, it means all actors of the type. Names are compared like JavaScript's strings. */
export interface RestoreActorsOptions {
  /** A Date, or wall-clock milliseconds. With a `source` it may be left out, and is then the newest restore point of that. */
  readonly at?: Time | undefined
  /** In place of `at`: the number of a record in the `admin.actors.history` of the actor `name`. Unlike a time, it tells apart changes of one millisecond. */
  readonly record?: number | undefined
  readonly name?: string
  readonly prefix?: string
  readonly gt?: string
  readonly gte?: string
  readonly lt?: string
  readonly lte?: string
  /**
   * A backup file, or the address of any archive. Without a `key` of its own, it is read with that of this peer's `archive`.
   * Default: the disks of the peers, and then the archive of this mesh.
   */
  readonly source?: string | ArchiveAddress | undefined
  /** Deletes the actors that were created after that time. Default: they stay as they are. */
  readonly deleteCreated?: boolean | undefined
  /** Changes nothing, and says what would change. It cannot foresee that a unique value is taken. */
  readonly dryRun?: boolean | undefined
  /** Restores also if that may undo only a part of a transaction, or one side of a call or a send between actors: see `splitFrom` and `unchecked` of a dry run. */
  readonly force?: boolean | undefined
  readonly onProgress?: ((progress: RestoreProgress) => void) | undefined
}

/** All actors are compared before the first one is written. */
export interface RestoreProgress {
  readonly compared: number
  readonly toWrite: number
  readonly written: number
}

export interface Counted<Item = string> {
  readonly count: number
  /** The first hundred. */
  readonly first: readonly Item[]
}

/** An actor that has not got its earlier state, or has not got a send again. */
export interface RestoreFailure {
  readonly name: string
  /** That of a MeshError. */
  readonly code: string
  readonly why: string
}

/** A send from one actor of the range to another, by their names. */
export interface SendBetween {
  readonly from: string
  readonly to: string
  readonly method: string
}

/** A top-level field that the restore changes. The values are shortened strings for people. */
export interface RestoredField {
  readonly name: string
  readonly field: string
  readonly before: string
  readonly after: string
}

/** What `admin.actors.restore` has done, or would do. The lists have the names of actors. Times are wall-clock milliseconds. */
export interface RestoredActors {
  /** The restore point that was used: the wanted time, the last one before it that the source has, or the time of the record. */
  readonly at: number
  /** The moment just before its first change. A restore to this one undoes it. */
  readonly undoAt: number
  /** They have their earlier state again. */
  readonly changed: Counted
  /** They were deleted or stopped since, and exist again, with their alarms and workflows. */
  readonly broughtBack: Counted
  /** They did not exist at that moment. Only `deleteCreated` deletes them. */
  readonly createdSince: Counted
  /** They have that state already, and are neither written nor started. */
  readonly unchanged: Counted
  readonly failed: Counted<RestoreFailure>
  /** They had left their senders at that moment, and had not arrived. So they are delivered once more. */
  readonly sentAgain: Counted<SendBetween>
  /** They were waiting or dead letters when the restore began, and may take effect after it. Repeat it when they have ended. */
  readonly stillUnderWay: Counted<SendBetween>
  /** Only in a dry run: the actors, as `<type>/<name>`, that would keep their part of a transaction, a call or a send which the restore undoes. */
  readonly splitFrom: Counted
  /** Only in a dry run: their records since that moment are not all kept, so their transactions, calls and sends are unknown. */
  readonly unchecked: Counted
  /** A few fields of the first changed actors. */
  readonly examples: readonly RestoredField[]
}
