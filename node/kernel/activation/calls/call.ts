// What an actor knows about one of its calls, from its arrival to its answer. A call has a `source`, which says where it comes
// from (sources.ts), and a `stage`, which says how far it has come (stages.ts).
//
// The fields here outlast a stage. A `readonly` field that changes has a function for that, at the end of this file.
// The other fields are the notes of whoever runs the method: run/, or a reader (sleeping-reader.ts).

import type { AlarmEntry } from '../../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { invariant, must } from '../../../../mesh/invariant.ts'
import type { Cancellation } from '../../call/cancellation.ts'
import { DEFAULT_TIMEOUT_MS } from '../../call/long-calls.ts'
import type { NestedCalls } from '../../call/nested-calls.ts'
import type { RunOutput } from '../../call/scope.ts'
import type { Waits } from '../../call/waits.ts'
import type { MethodOutcome } from '../../execute/executor.ts'
import type { Answer, CallFrame, Reply } from '../../messages/frames.ts'
import type { TransactionAttempt } from '../../messages/transaction-frames.ts'
import type { EndPoisonCheck } from '../poison/poison-checks.ts'
import type { FullDiskWrite } from '../shared/full-disk.ts'
import type { EndClaim } from '../shared/guards.ts'
import type { OwnRun } from './own-runs.ts'
import { isConcluded, type RunningStage, type Staged } from './stages.ts'

/** The transaction that holds the lock of an actor. */
export interface TransactionLock {
  /** `<type>/<name>.<method>` of the transaction. Missing for a function of the app. */
  readonly root?: string
  /** Set once the actor is prepared: the actor for whose decision it waits. */
  readonly primary?: ActorKey
}

/** What all work has that waits for the actor's turn, or holds it. */
export interface PendingWork {
  /** The call's ID as text. Stored, because a new string would be hashed again for each lookup. */
  readonly name: string
  /** Replaced if the arguments are converted, or come from the call's entry. */
  readonly frame: CallFrame
  /** The attempts that wait for the answer, by token. A caller's retry is another attempt at the same call. */
  readonly replies: Map<string, Reply>
  readonly cancellation: Cancellation
  readonly arrivedAt: number
  /** When the last caller stops waiting. Like all times here, in milliseconds on the monotonic clock. */
  readonly awaitedUntil: number
  /** When the call is cancelled. Later than `awaitedUntil` if the actor finishes the call without a caller. */
  readonly deadline: number
  /** What the call has added to the backlog. A conversion may give `frame` arguments of another size. */
  readonly weight: number
  /** The bytes that the call counts in the `Backlog` besides its arguments. */
  heldBytes: number
  /** The milliseconds that the method ran before it returned or awaited, plus the time of the guards. */
  costMs: number
  /** The bytes that the trails of the call have stored, with those of its nested calls. A gateway's user pays for them. */
  trailBytes?: number
  /** Its callers have cancelled the call, or its timeout has passed at an earlier host. It ends at its next checkpoint at the latest. */
  isGivenUp?: true
  /** The calls for which the work waits, for the detection of deadlocks. Set once it has begun. */
  waits?: Waits
}

/** What work has that runs a method. */
interface MethodFields {
  /** Set while the call is registered for a poison check, which may begin in the mailbox (suspects.ts). */
  endPoisonCheck?: EndPoisonCheck | undefined
  /** The call waits to run alone in its worker, or for a call that does (suspects.ts). */
  awaitsSolitude?: boolean
  /** Set if the call has begun while a disk was full (execution.ts). */
  fullDisk?: FullDiskWrite | undefined
  isInWorker?: boolean
  /** Watches `deadline` while the method awaits something (leases.ts). */
  timer?: { cancel(): void } | undefined
  /** When the `timeoutMs` of the method's class ends its latest run [method-limit-aborts]. */
  limitAt?: number | undefined
  /** That time has come, and the call was cancelled for it. */
  isOverLimit?: true
  /** The calls of the method's latest run. A companion's run has none. */
  nested?: NestedCalls | undefined
  /** Set if the call is a transaction that has failed after a write through the node: the target of that write. */
  writtenBeside?: string | undefined
  /** What the method's latest run has emitted. */
  outputs?: RunOutput[]
  /**
   * The method has ended with a result, and no guard has refused its change. This does not follow from the stage: `answering` comes
   * after a throw too, and a reader runs the method of a call that stays `queued` (sleeping-reader.ts).
   */
  hasReturned?: boolean
  /** Set once the claims of its change are taken (guarded-changes.ts). */
  endClaim?: EndClaim | undefined
}

/** What work has that can outlast its host and its first run, because it may enter the task queue. */
interface ResumableFields {
  /** The task queue has the call (entered-calls.ts). That is a fact of the log, and stays true through all later stages. */
  readonly isEntered?: true
  /** Set if the actor itself resumes the call. Gets the answer, but does not count as a waiting caller. */
  readonly resumedBy?: Reply
  /** How many checkpoints the call has taken, also at other hosts, and when it took the last (checkpoints.ts). */
  checkpoints?: { readonly count: number; readonly at: number }
  /** The method is known to take checkpoints (rounds.ts). */
  hasRounds?: true
  /** The call fails because an earlier call has split a round [split-round-is-reported]. */
  reportsSplit?: true
  /** The arguments that a checkpoint has given the next run (checkpoints.ts). */
  nextArgs?: Uint8Array
  /** The method of the next run, if a checkpoint has named one. The frame keeps the method that was called. */
  nextMethod?: string
}

interface ReadFields {
  /** The run that a reader has begun while the call was queued (sleeping-reader.ts). */
  begun?: MethodOutcome | Promise<MethodOutcome> | undefined
  /** The call is a read that runs beside a write, although its class has `getState` (`Overtaking` in mailbox.ts). */
  overtakes?: boolean
}

interface AlarmFields {
  readonly alarm: AlarmEntry
}

interface CompanionFields {
  readonly run: OwnRun
}

interface LockFields {
  lock: TransactionLock
}

type AllFields = MethodFields & ResumableFields & ReadFields & AlarmFields & CompanionFields & LockFields

/** Work with the fields `Own`. The fields of other sources read as undefined, so a reader need not ask for the source first. */
type Work<Source, Own> = PendingWork & { readonly source: Source } & Own & {
    readonly [Name in Exclude<keyof AllFields, keyof Own>]?: never
  }

export type IncomingCall = Work<'caller', MethodFields & ResumableFields & ReadFields> & Staged
export type AlarmRun = Work<'alarm', MethodFields & ResumableFields & AlarmFields> & Staged
export type CompanionRun = Work<'companion', MethodFields & CompanionFields> & Staged
export type HeldLock = Work<'lock', LockFields> & (RunningStage | { readonly stage: 'ready' | 'ended' })

export type ResumableCall = IncomingCall | AlarmRun
export type MethodCall = ResumableCall | CompanionRun
export type PendingCall = MethodCall | HeldLock

export type RunningCall = PendingCall & RunningStage

/** For a call that is known to belong to a transaction. */
export const attemptIn = ({ frame }: MethodCall): TransactionAttempt =>
  must(frame.transaction, 'the transaction of a call')

/** Whether the actor resumes the call by itself, and no attempt of its caller has joined it. */
export const isResumedAlone = (call: PendingCall): boolean =>
  call.resumedBy !== undefined && call.replies.size === 0

/** Sends the answer to every waiting attempt. */
export function tell(call: PendingCall, answer: Answer): void {
  call.resumedBy?.(answer)
  for (const reply of call.replies.values()) reply(answer)
}

/** Whether a method that runs, or has just ended, makes progress and so may outlast the time-out [only-computations-run-long]. */
export function isComputation(call: PendingCall, now: number, isInWorker = call.isInWorker): boolean {
  const progressedAt = Math.max(call.checkpoints?.at ?? -Infinity, call.waits?.computedAt ?? -Infinity)
  return isInWorker === true || now - progressedAt < DEFAULT_TIMEOUT_MS
}

// What changes a call

type Writable<Fields> = { -readonly [Name in keyof Fields]: Fields[Name] }
type CallTimes = Writable<Pick<PendingWork, 'awaitedUntil' | 'deadline'>>

/** Gives the call converted or stored arguments, or the key of its first run. */
export function replaceFrame(call: PendingCall, frame: CallFrame): void {
  invariant(frame.id === call.frame.id, '[retry-joins-call]: a call keeps its ID')
  const fields: Writable<PendingWork> = call
  fields.frame = frame
}

/** Call this once the log has the call's entry [enqueued-call-finishes]. */
export function markEntered(call: ResumableCall): void {
  invariant(call.stage !== 'queued' && !isConcluded(call), 'a call enters the task queue only in its turn')
  const fields: Writable<ResumableFields> = call
  fields.isEntered = true
}

/** The actor itself resumes the call, and `reply` gets its answer. A retry of the caller may have begun the call already. */
export function markResumed(call: ResumableCall, reply: Reply): void {
  const fields: Writable<ResumableFields> = call
  fields.resumedBy = reply
}

/** Shows the search for deadlocks what a transaction's next attempt waits for. */
export function noteNextAttempt(call: ResumableCall, waits: Waits): void {
  invariant(call.stage === 'retrying', 'an attempt begins after the last one has ended')
  call.waits = waits
}

/** Removes what the method has emitted so far, and returns it. */
export const takeOutputs = (call: MethodCall): RunOutput[] => call.outputs?.splice(0) ?? []

export function addCost(call: MethodCall, ms: number): void {
  call.costMs += ms
}

/** The call is not cancelled before `time`. */
export function keepUntil(call: CallTimes, time: number): void {
  call.deadline = Math.max(call.deadline, time)
}

/** A caller waits for the call until `time`. */
export function awaitUntil(call: CallTimes, time: number): void {
  call.awaitedUntil = Math.max(call.awaitedUntil, time)
  keepUntil(call, call.awaitedUntil)
}

/** Sets the time limit of a run without a caller. That limit begins with the run's turn, and is infinite before. */
export function limitTo(call: CallTimes, time: number): void {
  call.awaitedUntil = time
  call.deadline = time
}

/** Stops the timer with which `whileWanted` watches the call's deadline. */
export function unwatch(call: PendingCall): void {
  if (call.timer === undefined) return
  call.timer.cancel()
  call.timer = undefined
}
