// The catalogue of errors. Each has a class, a code that never changes, and a message that says what to do next. Errors
// of calls also say whether the method may have been executed.

export type Executed = 'no' | 'unknown'

export interface MeshErrorOptions {
  readonly cause?: unknown
  /** For errors of calls: `no` means that this call has not changed the actor's state, and never will. */
  readonly executed?: Executed
}

/** The base class of all errors that the mesh throws. */
export class MeshError extends Error {
  override name = 'MeshError'
  readonly code: string
  readonly executed?: Executed
  /** For errors of calls: the actor, as `type/name`. */
  actor?: string
  constructor(code: string, message: string, options: MeshErrorOptions = {}) {
    super(message, options.cause === undefined ? {} : { cause: options.cause })
    this.code = code
    if (options.executed !== undefined) this.executed = options.executed
  }
}

/** The actor will not return: it was stopped, killed for good or deleted, or its first constructor threw. */
export class ActorDiedError extends MeshError {
  override name = 'ActorDiedError'
  constructor(message: string, options?: MeshErrorOptions) {
    super('ACTOR_DIED', message, options)
  }
}

/** The actor does not exist, and this operation does not create it: see `creates` in `options.methods`. */
export class NotFoundError extends MeshError {
  override name = 'NotFoundError'
  /** The call has met the tombstone of a deleted actor, which lasts for at least 25 hours. */
  readonly wasDeleted: boolean
  constructor(message: string, wasDeleted = false) {
    super('NOT_FOUND', message, { executed: 'no' })
    this.wasDeleted = wasDeleted
  }
}

/** The actor has no working host at present, but may return. */
export class ActorUnavailableError extends MeshError {
  override name = 'ActorUnavailableError'
  readonly why: string
  /** Milliseconds since the call first found it unavailable. */
  readonly since: number
  constructor(message: string, why: string, since: number, options?: MeshErrorOptions) {
    super('ACTOR_UNAVAILABLE', message, options)
    this.why = why
    this.since = since
  }
}

/** No answer came within `timeoutMs`. Without that option, the host has not said for 30 s that the call is running. */
export class CallTimeoutError extends MeshError {
  override name = 'CallTimeoutError'
  constructor(message: string, options?: MeshErrorOptions) {
    super('CALL_TIMEOUT', message, options)
  }
}

/**
 * A late retry. The result was already forgotten, or the mesh declared the calling peer dead during the call, so
 * the call may have been executed.
 */
export class CallExpiredError extends MeshError {
  override name = 'CallExpiredError'
  constructor(message: string, options?: MeshErrorOptions) {
    super('CALL_EXPIRED', message, options)
  }
}

/** The call's `signal` was aborted. `executed: 'no'`: the call was never sent; otherwise it may have run, or still be running. */
export class CallCancelledError extends MeshError {
  override name = 'CallCancelledError'
  constructor(message: string, options?: MeshErrorOptions) {
    super('CALL_CANCELLED', message, options)
  }
}

/** 10,000 calls wait for the actor: call it less often, or wait for answers. */
export class MailboxFullError extends MeshError {
  override name = 'MailboxFullError'
  constructor(message: string) {
    super('MAILBOX_FULL', message, { executed: 'no' })
  }
}

/** This peer or the actor's host has more calls than it can answer: call again after a pause, or wait for answers. */
export class OverloadedError extends MeshError {
  override name = 'OverloadedError'
  constructor(message: string, executed: Executed = 'no') {
    super('OVERLOADED', message, { executed })
  }
}

/**
 * Another mesh has taken over the archive of this one, so this one takes no writes: they would be lost. The method may
 * have run, but its change is discarded. Reads work.
 */
export class ArchiveTakenOverError extends MeshError {
  override name = 'ArchiveTakenOverError'
  constructor(message: string) {
    super('ARCHIVE_TAKEN_OVER', message, { executed: 'no' })
  }
}

/**
 * A peer's disk has only its reserve left, so the mesh takes no new data. The method may have run, but its change is
 * discarded. Reads and deletions work, and the state ends by itself when there is room.
 */
export class DiskFullError extends MeshError {
  override name = 'DiskFullError'
  constructor(message: string) {
    super('DISK_FULL', message, { executed: 'no' })
  }
}

/**
 * Work has run again, or would have to, and the mesh cannot tell which of its calls to other actors have taken effect. It may
 * be half done, and is not retried. The method or step fails with this error even if it catches it.
 */
export class AmbiguousRerunError extends MeshError {
  override name = 'AmbiguousRerunError'
  constructor(message: string) {
    super('AMBIGUOUS_RERUN', message, { executed: 'unknown' })
  }
}

/** The actor knows this idempotency key from a call with another method or other arguments. */
export class KeyReusedError extends MeshError {
  override name = 'KeyReusedError'
  constructor(message: string) {
    super('KEY_REUSED', message, { executed: 'no' })
  }
}

/** The actor's memory for idempotency keys is full, or the share of their `keyOwner`. It takes new ones as old ones expire. */
export class TooManyKeysError extends MeshError {
  override name = 'TooManyKeysError'
  constructor(message: string) {
    super('TOO_MANY_KEYS', message, { executed: 'no' })
  }
}

/** A transaction has run for too long, or uses too many actors, or changes too much of one. It has changed nothing. */
export class TransactionLimitError extends MeshError {
  override name = 'TransactionLimitError'
  constructor(message: string) {
    super('TRANSACTION_LIMIT', message, { executed: 'no' })
  }
}

/** This call has ended its host, or was running at three crashes. It is refused for 20 s or more, then longer each time; `restartActor` ends that. */
export class QuarantinedError extends MeshError {
  override name = 'QuarantinedError'
  constructor(message: string) {
    super('QUARANTINED', message, { executed: 'no' })
  }
}

/** Too many sends or alarms of the actor are waiting. */
export class TaskQueueFullError extends MeshError {
  override name = 'TaskQueueFullError'
  constructor(message: string) {
    super('TASK_QUEUE_FULL', message, { executed: 'no' })
  }
}

/** Thrown in a workflow after `workflows.cancel`, and in the losers of a `flow.race`. If nothing catches it, they just end. */
export class WorkflowCancelledError extends MeshError {
  override name = 'WorkflowCancelledError'
  constructor(message: string) {
    super('WORKFLOW_CANCELLED', message)
  }
}

/** The last attempt of a step took longer than its `timeoutMs`. It may have had its effect. */
export class StepTimeoutError extends MeshError {
  override name = 'StepTimeoutError'
  constructor(message: string) {
    super('STEP_TIMEOUT', message)
  }
}

/** The actor lost or left its host during a step with `attempts: 1`. That may have had its effect. */
export class StepInterruptedError extends MeshError {
  override name = 'StepInterruptedError'
  constructor(message: string) {
    super('STEP_INTERRUPTED', message)
  }
}

/** Actors wait for each other. This call was refused before it began, so that the others can continue. */
export class ReentrantCallError extends MeshError {
  override name = 'ReentrantCallError'
  constructor(message: string) {
    super('REENTRANT_CALL', message, { executed: 'no' })
  }
}

/** No peer that could run the actor has its class. */
export class UnknownTypeError extends MeshError {
  override name = 'UnknownTypeError'
  constructor(message: string) {
    super('UNKNOWN_TYPE', message, { executed: 'no' })
  }
}

/** The class has no such method, or it is private. The message lists the existing methods. */
export class UnknownMethodError extends MeshError {
  override name = 'UnknownMethodError'
  constructor(message: string) {
    super('UNKNOWN_METHOD', message, { executed: 'no' })
  }
}

/** A state, argument or result cannot be stored; `path` leads to the refused value. */
export class UnserialisableStateError extends MeshError {
  override name = 'UnserialisableStateError'
  readonly path: string
  constructor(message: string, path: string) {
    super('UNSERIALISABLE_STATE', message, { executed: 'no' })
    this.path = path
  }
}

/** A read-only method changed the state, or a method changed a value in place that the mesh cannot watch. */
export class StateError extends MeshError {
  override name = 'StateError'
  constructor(message: string) {
    super('BAD_STATE_CHANGE', message, { executed: 'no' })
  }
}

/** Arguments, a result or a state beyond the size limit. */
export class TooLargeError extends MeshError {
  override name = 'TooLargeError'
  constructor(message: string) {
    super('TOO_LARGE', message, { executed: 'no' })
  }
}

/** The key's part of the key-value store is full. */
export class KvFullError extends MeshError {
  override name = 'KvFullError'
  constructor(message: string) {
    super('KV_FULL', message, { executed: 'no' })
  }
}

/** The actor's method threw. `name` is the name of the thrown error, `remoteStack` its stack. */
export class ActorError extends MeshError {
  override name: string
  readonly className: string
  readonly remoteStack: string
  /** Other properties of the thrown error. */
  readonly data: Readonly<Record<string, unknown>>
  /** The inner errors of an AggregateError. */
  declare readonly errors?: readonly unknown[]
  constructor(thrown: ErrorData) {
    super(thrown.code ?? 'ACTOR_ERROR', thrown.message)
    this.name = thrown.name
    this.className = thrown.name
    this.remoteStack = thrown.stack
    this.data = thrown.data
  }
}

/**
 * An error that the clients of a gateway may see, with its code, message and data. `status`: for HTTP, from 400 (the
 * default) to 599. It keeps its class between peers.
 */
export class PublicError extends ActorError {
  readonly status: number
  constructor(
    code: string,
    message: string = code,
    options: { readonly status?: number; readonly data?: Readonly<Record<string, unknown>> } = {},
  ) {
    const { status = 400, data = {} } = options
    super({ name: 'PublicError', message, code, stack: '', data: { ...data } })
    if (!isErrorStatus(status))
      throw new BadInputError(`the status of a PublicError is ${status}: give a whole number from 400 to 599`)
    this.status = status
  }
}

export const isErrorStatus = (status: unknown): status is number =>
  typeof status === 'number' && Number.isInteger(status) && status >= 400 && status <= 599

/** The head, the registry or this node cannot be reached, or the node was closed. */
export class MeshUnavailableError extends MeshError {
  override name = 'MeshUnavailableError'
  constructor(message: string, options?: MeshErrorOptions) {
    super('MESH_UNAVAILABLE', message, options)
  }
}

/** Loss was accepted, but nothing needs to be lost. Nothing was done. */
export class NotNeededError extends MeshError {
  override name = 'NotNeededError'
  constructor(message: string) {
    super('NOT_NEEDED', message)
  }
}

export type DataDirectoryCode =
  | 'DATA_DIR_IN_USE'
  | 'DATA_DIR_COPIED'
  | 'DATA_DIR_UNREADABLE'
  | 'DATA_DIR_OTHER_MESH'
  | 'DATA_DIR_OTHER_FORMAT'
  | 'DATA_DIR_EMPTY'

/** The data directory is in use, a copy, unreadable, of another mesh, of another release, or in need of a restore: its code says which. */
export class DataDirectoryError extends MeshError {
  override name = 'DataDirectoryError'
  declare readonly code: DataDirectoryCode
  constructor(code: DataDirectoryCode, message: string, options?: MeshErrorOptions) {
    super(code, message, options)
  }
}

/** The mesh refused this peer: its secret is wrong, its invite has ended, or it was expelled. */
export class WrongSecretError extends MeshError {
  override name = 'WrongSecretError'
  constructor(message: string, options?: MeshErrorOptions) {
    super('WRONG_SECRET', message, options)
  }
}

/** The role of this peer does not allow that. */
export class RoleTooLowError extends MeshError {
  override name = 'RoleTooLowError'
  constructor(message: string) {
    super('ROLE_TOO_LOW', message, { executed: 'no' })
  }
}

/** Another process listens on that address. */
export class PortInUseError extends MeshError {
  override name = 'PortInUseError'
  constructor(message: string, options?: MeshErrorOptions) {
    super('PORT_IN_USE', message, options)
  }
}

/** The releases of two peers speak different protocols. Run the same release on all peers. */
export class IncompatibleVersionError extends MeshError {
  override name = 'IncompatibleVersionError'
  constructor(message: string, options?: MeshErrorOptions) {
    super('INCOMPATIBLE_VERSION', message, options)
  }
}

/** No peer answered, or admission took too long. */
export class JoinFailedError extends MeshError {
  override name = 'JoinFailedError'
  constructor(message: string, options?: MeshErrorOptions) {
    super('JOIN_FAILED', message, options)
  }
}

/** No peer can run here: the system lacks a library, the package has no binaries for it, or it is inside a bundle. */
export class UnsupportedPlatformError extends MeshError {
  override name = 'UnsupportedPlatformError'
  constructor(message: string, options?: MeshErrorOptions) {
    super('UNSUPPORTED_PLATFORM', message, options)
  }
}

/** The index is being built, or is new and its function fails for most actors. Its `status()` shows the progress. */
export class IndexNotReadyError extends MeshError {
  override name = 'IndexNotReadyError'
  constructor(message: string) {
    super('INDEX_NOT_READY', message, { executed: 'no' })
  }
}

/** The change would give the actor a unique value that another actor has. The error names neither the value nor its holder. */
export class TakenError extends MeshError {
  override name = 'TakenError'
  /** The name of the index in `static indexes`. */
  readonly index: string
  constructor(message: string, index: string) {
    super('TAKEN', message, { executed: 'no' })
    this.index = index
  }
}

/** The reader of a change feed may have missed a deletion. It has to discard what it has, and begin without a cursor. */
export class CursorExpiredError extends MeshError {
  override name = 'CursorExpiredError'
  constructor(message: string) {
    super('CURSOR_EXPIRED', message)
  }
}

/** An impossible option or value. Nothing was done. */
export class BadInputError extends MeshError {
  override name = 'BadInputError'
  constructor(message: string, options?: MeshErrorOptions) {
    super('BAD_INPUT', message, options)
  }
}

/** The parts of an error that are sent to other peers. */
export interface ErrorData {
  readonly name: string
  readonly message: string
  readonly code: string | undefined
  readonly stack: string
  readonly data: Readonly<Record<string, unknown>>
}
