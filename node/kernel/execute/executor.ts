// An executor holds the object of an actor and runs its methods, either in this process (local-executor.ts) or in a
// worker (workers/worker-executor.ts). It only returns the encoded results and changes. The caller of the
// executor has the journal, and makes the calls to other actors.
//
// - [uncommitted-work-is-void] The work of an executor counts only once the caller has committed it. Unfinished work of
//   a lost executor is discarded.
// - [states-in-commit-order] An executor sees states in the order of their commits: it gets `changed` for every record
//   before any work on that state.
// - [executor-fails-alone] An executor is lost at most once, without others, and with a cause. After that it does
//   nothing, and another one replaces it.

import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { Bytes } from '../../../checkpoint/records/rope.ts'
import type { StateCopy } from '../../../checkpoint/records/state-copies.ts'
import type { CodeOrigin } from '../../api/running-call.ts'
import type { CallScopeInit, CallState } from '../call/scope.ts'
import type { FootprintNode } from '../draft/footprint.ts'
import type { UnknownFields } from '../draft/unknown-fields.ts'
import type { ErrorFrame } from '../messages/remote-error.ts'
import type { TypeInfo } from '../type/type-info.ts'
import type { Context } from './context.ts'

/** The state after one record. To use it after an `await`, call `copy.hold()`. */
export interface StateVersion {
  readonly copy: StateCopy
  /** About the size of the encoded state. */
  readonly bytes: number
  /** The paths of the initialised fields, as in `StoredState`. They stay the same while an executor lives. */
  readonly fields: readonly string[]
}

/** Captures the current version of a log, whose own members change with each record. */
export const versionOf = ({ copy, bytes, fields }: StateVersion): StateVersion => ({ copy, bytes, fields })

/** One run of a method, or of a hook such as `onActivate`. */
export interface Invocation {
  /** `tracked` is a read that reports what it has read, and leaves its result unencoded. A `stateless` run has no `this.state`. */
  readonly kind: 'write' | 'read' | 'tracked' | 'hook' | 'stateless'
  readonly method: string
  /** Encoded. */
  readonly args: Uint8Array
  /** If given, this `Extension` calls the code, instead of the executor calling `method` on the object. */
  readonly extension?: ExtensionType | undefined
  /** The number of a function that the extension has kept, and runs instead of the method. */
  readonly closure?: number | undefined
  /** The call that is blamed if the code crashes the host. Default: `method` and `args`. */
  readonly blamed?: Omit<CodeOrigin, 'actor'>
  readonly base: StateVersion
  readonly scope: CallScopeInit
  /** If given, a method that returns a promise fails with an UNKNOWN_METHOD error that has this message. */
  readonly ifAsync?: string | undefined
  /** For a tracked read: called if its method returns a promise. */
  readonly detach?: (() => void) | undefined
  /** A read that must not use the object, although its class has `getState` (activation/calls/mailbox.ts). */
  readonly overtakes?: boolean | undefined
}

/**
 * The part of a module that lives beside an object, in its process. The first `Invocation` that names the type makes it.
 * Workflows need one: it gives their methods the `flow`, and keeps the functions of steps until the host runs them.
 */
export type ExtensionType = new (object: ExtensionInit) => Extension

export interface ExtensionInit {
  readonly info: TypeInfo
  readonly makeRef: MakeRef
  /** The newest state. */
  readonly copy: StateCopy
  readonly unknown: UnknownFields | undefined
  /** Encodes an error of the object's code, as if `method` had thrown it. */
  readonly thrown: (method: string, error: unknown) => ErrorFrame
}

export interface Extension {
  /** The state that the work sees. Undefined: the executor makes its usual draft. */
  draftFor(work: Invocation): CallState | undefined
  /** Runs in the `CallScope` of the work, with the decoded arguments. Returns or throws like a method. */
  call(work: Invocation, args: readonly unknown[]): unknown
  /** A record was made, and `copy` is the state after it. */
  changed(copy: StateCopy): void
}

/** The result of a method, and its change of the state. `hasCalledOut`: it has called other actors. */
export interface MethodSuccess {
  /** Encoded. Empty if a tracked read gets `value` instead. */
  readonly result: Uint8Array
  /** The unencoded result of a tracked read. It shares containers with `base.copy`, and is valid only while that copy is held. */
  readonly value?: unknown
  /** For a tracked read: all that its result depends on, if that is known. */
  readonly reads?: FootprintNode | undefined
  readonly patches: Bytes | undefined
  readonly hasCalledOut: boolean
  /** Set if the method has returned a checkpoint, and no result. */
  readonly checkpoint?: NextRun
}

/** What a checkpoint says about the run after it. */
export interface NextRun {
  /** The method that the checkpoint names, or else the one that has run. */
  readonly method: string
  /** Encoded. Undefined if the arguments stay the same. */
  readonly args: Uint8Array | undefined
  /** For a checkpoint that names no method: a second method that has returned it [checkpoint-repeats-no-caller]. */
  readonly innerMethod: string | undefined
}

/** A method that threw has changed nothing. */
export type MethodOutcome = MethodSuccess | { readonly error: ErrorFrame }

export interface Executor {
  /** The encoded state that the constructor has set. A stored state gets its missing fields from `initial`. */
  readonly initial: Bytes
  /**
   * Gives the object its first state. `isInitial`: the state from its constructor. Call it once, before any work.
   * Rejects with UnfitState if the class cannot use the state, or with ExecutorLost.
   */
  begin(version: StateVersion, isInitial: boolean): Promise<void>
  /**
   * After a failed call, makes a new object with this state [failure-discards-object]. Rejects like the constructor or `begin`.
   */
  renew(version: StateVersion): Promise<void>
  /** The executor's worker has been busy with code of the app for a while. */
  readonly isComputing?: boolean
  /** The executor has had its turn at a worker, for which other actors have waited for long [busy-actors-take-turns]. */
  readonly isWanted?: boolean
  /**
   * Returns synchronously if the method returns no promise. Throws or rejects only with ExecutorLost, or for a read with
   * RunAgain. A read in a worker of its own can also be lost with that worker, while the executor lives on.
   */
  run(work: Invocation): MethodOutcome | Promise<MethodOutcome>
  /** A write has ignored its cancellation, and was recorded as ended. If its code still computes, the executor is lost. */
  dropped?(): void
  /** A record has changed the state. */
  changed(version: StateVersion, patches: Bytes): void
  /** Calls `CHANGED` (reserved.ts) of a built-in actor: after a record, or with `isEnding` before the object ends. */
  notify(isEnding: boolean): void
  /** Throws ExecutorLost if the executor was lost. */
  check(): void
  /** Ends the object and whatever it is doing. Can be called again without effect. */
  end(): void
}

/** The work for which an actor needs a worker. */
export interface WorkerDemand {
  /** Who has caused the work. Users share the workers of a peer fairly. */
  readonly user: string
  /** How many calls of actors have led to the deepest of the work. */
  readonly depth: number
}

/** An actor that needs a worker or has one, as the slots of workers see it (workers/worker-slots.ts). */
export interface WorkerClaimant {
  /** Undefined if nobody needs the object any more. */
  demand(): WorkerDemand | undefined
  /** Renews the leases of the actor's calls until `turn` settles [waiting-for-room-runs-long]. */
  waitFor(turn: Promise<unknown>): void
  /** Tells the callers why they wait. */
  explainWait(): void
  /** Begins to stop the actor's object if it is idle, or has had its turn. Returns whether it does. */
  giveWay(): boolean
}

export interface ExecutorInit {
  readonly info: TypeInfo
  readonly context: Context
  /** Encoded arguments of the constructor; empty for none. */
  readonly init: Uint8Array
  /** The work that is blamed if the constructor crashes the host. Default: the start of the actor. */
  readonly origin?: CodeOrigin
  /** Used only for a class with `isolation`. */
  readonly claimant?: WorkerClaimant | undefined
  /** Aborted when the executor is no longer needed, even if the constructor is still running. */
  readonly signal: AbortSignal | undefined
  /**
   * Reports the loss of the executor [executor-fails-alone], perhaps before it was opened, but never after `end`. `wasCancelled`:
   * the worker was ended to stop cancelled work, which does not count as a failure of the actor.
   */
  readonly lost: (executor: Executor, cause: string, wasCancelled: boolean) => void
  /** Reports an error of the object's code that nobody has caught, perhaps long after its end (stray-errors.ts). */
  readonly strayed: (error: unknown) => void
}

/** Makes an object. Rejects with the constructor's error, with ExecutorLost, or with NotNeeded. */
export type OpenExecutor = (init: ExecutorInit) => Promise<Executor>

/**
 * Waits for the claimant's turn, and keeps the room for the next executor that is opened with this claimant. Resolves with a
 * function that frees the room if no executor has taken it. Rejects with NotNeeded, or with the reason of `signal`.
 */
export type ReserveWorker = (claimant: WorkerClaimant, signal: AbortSignal) => Promise<() => void>

/** The executor failed, and its unfinished work is discarded. Used only inside the host. */
export class ExecutorLost extends Error {
  override name = 'ExecutorLost'
}

/** All callers have given up while an actor waited for its worker. Used only inside the host. */
export class NotNeeded extends Error {
  override name = 'NotNeeded'
}

/** A read has to be issued again, on the newest state. Used only inside the host. */
export class RunAgain extends Error {
  override name = 'RunAgain'
}

/** The limit for an actor's start: twice a call's default time-out, because a start may call actors that are being restored. */
export const ACTIVATE_MS = 60_000
