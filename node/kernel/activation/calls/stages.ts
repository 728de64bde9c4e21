// How far a call has come. A call has one `stage`, `NEXT_STAGES` says which stage may follow which, and only `advance` changes it.
//
// A plain write is `ready` when it arrives, `queued` in the mailbox, and `ready` again in its turn. Then it is `running`, `ended`,
// `recorded` and `answering`. A read skips the mailbox and the record. ARCHITECTURE.md has the diagram.
//
// "Answered" is no stage, because a cancellation, a move or a kill can answer a call in any stage, and its method may run on
// afterwards. `PendingCalls.has` says whether a call is still unanswered.
//
// - [call-ends-once] No stage leads back from `recorded` or `answering`. So a call gets one last record and one answer from its
//   runs, and its method does not begin again after either.

import { InvariantError } from '../../../../mesh/invariant.ts'
import type { AnswerGate } from '../../messages/frames.ts'

export type CallStage =
  /** The call is outside the mailbox, and has not begun: it has just arrived, or its turn has come. */
  | 'ready'
  /** The call waits in the mailbox. */
  | 'queued'
  /** The method runs, or the guards check its change. A call stays `running` through its checkpoints. */
  | 'running'
  /** The call has stopped at a checkpoint, so a move loses none of its work [call-moves-at-checkpoint]. */
  | 'parked'
  /** The method has returned or thrown, or was given up. The root of a transaction collects its votes in this stage. */
  | 'ended'
  /** The call is the root of a transaction, and waits for the locks of its next attempt. */
  | 'retrying'
  /** The log has the record with the call's result or error. That record may not be durable yet. */
  | 'recorded'
  /** The answer waits at the output gate. */
  | 'answering'

/** `ready` and `retrying` skip `running` if the call is refused or needs no method. `ended` to `ready`: a read changes its worker. */
export const NEXT_STAGES: Readonly<Record<CallStage, readonly CallStage[]>> = {
  ready: ['queued', 'running', 'retrying', 'recorded', 'answering'],
  queued: ['ready'],
  running: ['ended', 'parked'],
  parked: ['ended'],
  ended: ['recorded', 'answering', 'retrying', 'ready'],
  retrying: ['running', 'recorded', 'answering'],
  recorded: ['answering'],
  answering: [],
}

/** The stages in which a call counts as running, and keeps its turn if it has one. */
export interface RunningStage {
  readonly stage: 'running' | 'parked'
  /** When the call began to run, in milliseconds on the monotonic clock. */
  readonly runsSince: number
  /** A claim of the call's change cannot be taken before the shard has another owner. Read it through {@link awaitsMove}. */
  claimAwaitsMove?: true
}

interface AnsweringStage {
  readonly stage: 'answering'
  /** Opens when the answer may leave. */
  readonly gate: AnswerGate
}

type StageWithoutFields = Exclude<CallStage, (RunningStage | AnsweringStage)['stage']>

/** A stage with the fields that exist only in that stage. */
export type Staged = RunningStage | AnsweringStage | { readonly stage: StageWithoutFields }

/** A new call has a slot for each field of a stage, so that `advance` never changes the shape of the object. */
interface StageSlots {
  stage: CallStage
  runsSince?: number | undefined
  gate?: AnswerGate | undefined
}

/** Throws an `InvariantError` unless the call may go to `next`. Call this before a step that could not be undone. */
export function assertMayAdvance({ stage }: Staged, next: CallStage): void {
  if (!NEXT_STAGES[stage].includes(next))
    throw new InvariantError(`a call does not go from the stage ${stage} to ${next}`)
}

export function advance(call: Staged, next: 'running', runsSince: number): void
export function advance(call: Staged, next: 'answering', gate: AnswerGate): void
export function advance(call: Staged, next: StageWithoutFields | 'parked'): void
export function advance(call: Staged, next: CallStage, field?: number | AnswerGate): void {
  assertMayAdvance(call, next)
  const slots: StageSlots = call
  slots.stage = next
  if (typeof field === 'function') slots.gate = field
  else if (next !== 'parked') slots.runsSince = field
}

export const isQueued = (call: Staged | undefined): boolean => call?.stage === 'queued'

export const isParked = (call: Staged | undefined): boolean => call?.stage === 'parked'

export const isRunning = <Call extends Staged>(call: Call): call is Call & RunningStage =>
  call.stage === 'running' || call.stage === 'parked'

/** Whether the call's result or error is final [call-ends-once]. */
export const isConcluded = ({ stage }: Staged): boolean => stage === 'recorded' || stage === 'answering'

/** Whether the call cannot go on before its shard has another owner. A move interrupts such a call at once. */
export const awaitsMove = (call: RunningStage): boolean =>
  call.stage === 'parked' || call.claimAwaitsMove === true

/** See `Claimant.awaitMove`. A system call takes its claims without running, and no move waits for it. */
export function awaitMove(call: Staged): void {
  if (isRunning(call)) call.claimAwaitsMove = true
}
