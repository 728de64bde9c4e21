// The public types of an actor's history.

/** Options of `admin.actors.history`. */
export interface HistoryOptions {
  /** At most this many records (1 to 1000), and the changes that one of them contains. Default 50. */
  readonly limit?: number
  /** Only records with lower numbers: pass the last one of the previous page. */
  readonly before?: number
}

/**
 * The cause of a record: a call, the error of a nested call or of one with a key or a session, a method's checkpoint, an alarm,
 * a workflow, a hook, a step in the commit of a transaction, the actor's task queue, `createActor`, `admin.actors.restart`,
 * `deleteActor`, `admin.actors.restore` or `admin.actors.import`. A snapshot or hand-over is written for the log, for a new
 * class or for the next host.
 */
export type HistoryKind =
  | 'call'
  | 'threw'
  | 'checkpoint'
  | 'alarm'
  | 'workflow'
  | 'hook'
  | 'transaction'
  | 'taskQueue'
  | 'create'
  | 'restart'
  | 'delete'
  | 'restore'
  | 'snapshot'
  | 'handOver'

/** One record of an actor. */
export interface HistoryRecord {
  /** +1 with each record, across all hosts. */
  readonly record: number
  /** Time by the clock of the host that wrote it, in milliseconds. */
  readonly at: number | undefined
  readonly kind: HistoryKind
  /** The method. For a restore it is `record <n>`, `import`, or `backup` for any earlier restore point. */
  readonly method: string | undefined
  /** The peer ID or `<type>/<name>` of the caller, if there was one and it is known. */
  readonly caller: string | undefined
  /** Its size in the log; 0 if it is part of another record. */
  readonly bytes: number
  /** The actor's epoch when it was written. */
  readonly epoch: number
  /** It contains the whole state. */
  readonly whole: boolean
  /** `admin.actors.restore` can give the actor the state of this record. */
  readonly restorable: boolean
  /** The record that contains this change, which has no record of its own. */
  readonly foldedInto: number | undefined
}

/** The history of an actor, as far as it is kept and could be read. */
export interface ActorHistory {
  /** Newest first. */
  readonly records: readonly HistoryRecord[]
  /** Numbers of records that are gone, including `to`: removed with their journals, or lost with a host. */
  readonly missing: readonly { readonly from: number; readonly to: number }[]
  /** Why parts of the log could not be read now. They may have some of the `missing` records. */
  readonly unreadable: readonly string[]
}
