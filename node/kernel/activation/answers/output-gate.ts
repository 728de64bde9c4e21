// Holds back the answers of a live actor, and its calls to other actors, until a crash can no longer undo what they reveal.
//
// - [durable-before-output] No result, error or outgoing call leaves before the state that it saw is acknowledged
//   [output-gate]. A call without a record of its own asks a quorum to confirm that the journal was still unsealed after
//   the call arrived. So a deposed host answers nothing.
// - [relaxed-only-to-caller] Under a relaxed policy, a call may be answered before its record is written, as long as only its
//   caller knows of the call, and onlookers who store nothing. Any other output waits until all earlier records are written.
// - [checkpoint-when-due] Those records are written together, in a checkpoint. A checkpoint begins with the `everyCalls`-th
//   unsaved call, or `everyMs` after the first unsaved call.
// - [bounded-unsaved-calls] Answers wait if otherwise more than twice `everyCalls` calls would be unsaved, or if the oldest
//   unsaved call is older than twice `everyMs`. So a lost host never loses more calls, however long it was cut off.
// - [relaxed-output-needs-owner] The relaxed output of a run without a caller also needs a confirmation from the last second.
//   Otherwise a deposed host could go on for ever, with runs that change nothing, or under the policy `manual`.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { invariant } from '../../../../mesh/invariant.ts'
import type { Clock } from '../../../ports/ports.ts'
import type { RunOutput } from '../../call/scope.ts'
import type { Answer, AnswerGate, CallFrame, Reply } from '../../messages/frames.ts'
import type { RelaxedLimits } from '../../type/durability.ts'
import { COMMIT } from '../../type/reserved.ts'
import type { ActorParts } from '../calls/live-actor-init.ts'
import { isSend } from '../shared/callers.ts'

export function once(passed: Promise<void>): AnswerGate {
  passed.catch(() => {}) // The gate may never be used, and its rejection must not go unhandled.
  return (open) => void passed.then(open, () => {})
}

/** The `emit` of a run that changes nothing: all its outputs share one wait for `passed`. */
export function emittingBehind(passed: () => Promise<void>): (output: RunOutput) => void {
  let gate: AnswerGate | undefined
  return (output) => {
    gate ??= once(passed())
    output(gate)
  }
}

/** Gives the outputs of a write their gate. */
export function release(outputs: readonly RunOutput[], passed: () => Promise<void>): void {
  if (outputs.length > 0) outputs.forEach(emittingBehind(passed))
}

export class OutputGate {
  readonly #init: ActorParts
  /** Even relaxed answers wait for this record: a new state, or a change by `onActivate` [start-is-a-change]. */
  #begun: number
  /** Made on demand, for a relaxed policy. */
  #checkpoints: Checkpoints | undefined
  /** Resolves when the last deferred record is within the bounds of its policy. */
  #withinBounds: Promise<void> | undefined

  constructor(init: ActorParts) {
    this.#init = init
    this.#begun = init.log.sequence
  }

  /** No call is answered before `record` is durable. */
  begin(record = this.#init.log.sequence): void {
    this.#begun = record
  }

  stop(): void {
    this.#checkpoints?.stop()
  }

  /** Resolves when record `base` is acknowledged, and the replicas have confirmed that this peer is still the owner. */
  async confirmed(base: number): Promise<void> {
    const { log, journal } = this.#init
    await Promise.all([log.whenDurable(base), journal.confirm()])
  }

  /** Resolves when a call that changed nothing and called nobody may be answered. */
  unchanged(frame: CallFrame, base: number): Promise<void> {
    const { log, journal } = this.#init
    // Wait only for the last real change. A later snapshot of a large state takes seconds, and the answer does not depend on it.
    const needed = Math.min(base, log.changed)
    return this.relaxed(frame) === undefined ? this.confirmed(needed) : journal.confirm()
  }

  /** Opens when `record` is durable. If the record commits a transaction, all participants must have applied their parts too. */
  written(record: number): AnswerGate {
    const { log, delegate } = this.#init
    if (log.taskQueue.decisions.some(({ sequence }) => sequence === record))
      return once(delegate.delivered(record)) // [decision-stays-until-applied]
    return (open) => log.onceDurable(record, open, () => {})
  }

  /** {@link unchanged} for a run without a caller (own-runs.ts). Asks the replicas nothing until the gate is used. */
  ofUnchangedRun(frame: CallFrame, base: number): AnswerGate {
    const relaxed = this.relaxed(frame)
    if (relaxed === undefined) return (open) => once(this.unchanged(frame, base))(open)
    return (open) => this.#asOwner(this.#checkpoints?.allows(relaxed, base))(open)
  }

  /** [relaxed-output-needs-owner] */
  #asOwner(allowed: Promise<void> = Promise.resolve()): AnswerGate {
    const gate = once(allowed)
    return (open) => gate(() => this.#init.journal.confirmLately()?.then(open, () => {}) ?? open())
  }

  /** Opens when the relaxed policy allows an answer ahead of the newest record. `isOwn`: the run has no caller. */
  defer(relaxed: RelaxedLimits, isOwn: boolean): AnswerGate {
    const { log, services } = this.#init
    this.#checkpoints ??= new Checkpoints(log, services.clock)
    const allowed = this.#checkpoints.answer(relaxed)
    this.#withinBounds = allowed
    return isOwn ? this.#asOwner(allowed) : once(allowed)
  }

  /** Resolves when onlookers may see the state of `record`: as soon as its callers may. Has no deferred record written early. */
  async visible(record: number): Promise<void> {
    const { log } = this.#init
    const durable = log.whenDurable(Math.min(record, Math.max(this.#begun, log.undeferred)))
    await Promise.all([durable, this.#withinBounds?.catch(() => log.whenDurable(record))]) // [bounded-unsaved-calls]
  }

  /** The relaxed policy that applies to the call. Undefined if the call's record must be acknowledged before the answer. */
  relaxed({ id, method, durability }: CallFrame): RelaxedLimits | undefined {
    const { log, info, services } = this.#init
    if (info.transactions.has(method) || method === COMMIT) return undefined
    if (durability !== undefined || isSend(id) || log.durable < this.#begun) return undefined
    const relaxed = info.relaxed(method)
    return relaxed && !services.mustSync(info.name) ? relaxed : undefined
  }

  /** {@link confirmed} as a gate, for an answer that has no record of its own. */
  whenConfirmed(base = this.#init.log.sequence): AnswerGate {
    return once(this.confirmed(base))
  }

  answerConfirmed(answer: Answer, reply: Reply): void {
    this.whenConfirmed()(() => reply(answer))
  }
}

/** The limit for unsaved calls, in checkpoints: the checkpoint that is being written, and the next. */
const MOST_CHECKPOINTS = 2

/** Calls whose changes are not durable, although they are answered or about to be. */
interface UnsavedCalls {
  calls: number
  /** The sequence number of the last call's record. */
  last: number
  /** `dueAt`: when their checkpoint begins. `lateAt`: from when further answers wait for that checkpoint. */
  dueAt: number
  lateAt: number
}

/** Writes the records of calls that were answered first, and limits their number (ADR 0012). */
class Checkpoints {
  readonly #log: ActorLog
  readonly #clock: Clock
  /** Calls that no checkpoint contains yet. */
  #open: UnsavedCalls | undefined
  #saving: (UnsavedCalls & { readonly done: Promise<void> }) | undefined
  #timer: { readonly at: number; readonly cancel: () => void } | undefined
  #stopped = false

  constructor(log: ActorLog, clock: Clock) {
    this.#log = log
    this.#clock = clock
  }

  /** Resolves when the call with the log's newest record may be answered. Rejects if the actor has ended here. */
  answer(policy: RelaxedLimits): Promise<void> {
    const { sequence } = this.#log
    this.#add(policy, sequence)
    this.#saveIfDue()
    return this.allows(policy, sequence)
  }

  /** Resolves when record `sequence` is durable, or the unsaved calls are within the policy's bounds. */
  async allows(policy: RelaxedLimits, sequence: number): Promise<void> {
    while (this.#log.durable < sequence && this.#isTooMuch(policy)) {
      if (this.#stopped && this.#saving === undefined) throw new Error('nothing is saved here any more')
      await (this.#saving?.done ?? this.#log.whenDurable(sequence))
    }
  }

  stop(): void {
    this.#stopped = true
    this.#timer?.cancel()
  }

  #add({ everyMs, everyCalls }: RelaxedLimits, sequence: number): void {
    const now = this.#clock.now()
    // The open calls are durable already if a later record was written without deferral.
    if (this.#open !== undefined && this.#open.last <= this.#log.durable) this.#open = undefined
    this.#open ??= { calls: 0, last: 0, dueAt: Number.POSITIVE_INFINITY, lateAt: Number.POSITIVE_INFINITY }
    const open = this.#open
    invariant(sequence >= open.last, 'the sequence numbers of a log only grow')
    open.calls++
    open.last = sequence
    open.dueAt = open.calls >= everyCalls ? now : Math.min(open.dueAt, now + everyMs) // [checkpoint-when-due]
    open.lateAt = Math.min(open.lateAt, now + MOST_CHECKPOINTS * everyMs)
  }

  /** Whether too many calls are unsaved, or for too long [bounded-unsaved-calls]. */
  #isTooMuch({ everyMs, everyCalls }: RelaxedLimits): boolean {
    const unsaved = [this.#saving, this.#open].filter((each) => each !== undefined)
    const calls = unsaved.reduce((sum, each) => sum + each.calls, 0)
    const isLate = unsaved.some(({ lateAt }) => this.#clock.now() >= lateAt)
    return calls > MOST_CHECKPOINTS * everyCalls || (isLate && Number.isFinite(everyMs))
  }

  /** Begins a checkpoint if one is due, and none is being written. */
  #saveIfDue(): void {
    const open = this.#open
    if (open === undefined || this.#saving !== undefined || this.#stopped) return
    if (this.#clock.now() < open.dueAt) return this.#arm(open.dueAt)
    this.#timer?.cancel()
    this.#timer = undefined
    this.#open = undefined
    const done = this.#log.whenDurable(open.last)
    this.#saving = { ...open, done }
    done.then(
      () => {
        this.#saving = undefined
        this.#saveIfDue()
      },
      () => {}, // The actor has ended here.
    )
  }

  #arm(at: number): void {
    if (!Number.isFinite(at) || (this.#timer !== undefined && this.#timer.at <= at)) return
    this.#timer?.cancel()
    const timer = this.#clock.setTimer(at - this.#clock.now(), () => {
      this.#timer = undefined
      this.#saveIfDue()
    })
    this.#timer = { at, cancel: () => timer.cancel() }
  }
}
