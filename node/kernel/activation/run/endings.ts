// Records and answers the calls of a live actor: the stages `recorded` and `answering`. execution.ts and throws.ts decide how a call
// ends, and this file carries that out. Every answer of a run goes through `answer`, and waits there for its gate (output-gate.ts).
//
// - [first-success-creates] An actor exists from the record of its first call that returns. If that call throws, the
//   provisional actor is deleted with all that `onActivate` did, and only the answer stays.
// - [used-key-is-a-change] A nested call that has read its idempotency key and returned counts as a change, so its caller gets no
//   retry. That caller may have refunded the payment in a `catch`. Its retry would pay under the same key, and the bank book nothing.
// - [failure-after-record-ends-object] Once the log has a record, the object, its guards and its observers have to follow. If
//   anything fails before they have, the object is given up, and its successor begins from the log.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import type { SettledCall } from '../../../../checkpoint/records/call-table.ts'
import { LARGE_PAYLOAD_BYTES } from '../../../../checkpoint/records/call-table.ts'
import type { SettledKey } from '../../../../checkpoint/records/key-table.ts'
import type { Bytes } from '../../../../checkpoint/records/rope.ts'
import type { TaskQueueChange } from '../../../../checkpoint/records/task-queue.ts'
import { spend } from '../../../../checkpoint/shared-buffers.ts'
import { invariant } from '../../../../mesh/invariant.ts'
import { FIRST_VERSION } from '../../../../mesh/versions.ts'
import { type MethodSuccess, versionOf } from '../../execute/executor.ts'
import type { Answer, AnswerGate, CallFrame } from '../../messages/frames.ts'
import { textOf } from '../../messages/remote-error.ts'
import { changesAlarms, changesSectionsVisibly } from '../../task-queue/task-queue-runner.ts'
import type { RelaxedLimits } from '../../type/durability.ts'
import { type AnsweredCalls, payloadOf } from '../answers/answered-calls.ts'
import { withCost } from '../answers/costs.ts'
import type { CallEnding } from '../answers/entered-calls.ts'
import { isRead } from '../answers/repeats.ts'
import { isComputation, isResumedAlone, type MethodCall } from '../calls/call.ts'
import { sourceOf } from '../calls/sources.ts'
import { advance, assertMayAdvance } from '../calls/stages.ts'
import { isSend } from '../shared/callers.ts'
import { FreedSpace } from '../shared/full-disk.ts'
import type { ChangeGuard } from '../shared/guards.ts'
import type { WriteParts } from './write-run.ts'

/** Replaces the result of a send, which nobody reads. A target remembers a call of each sender, so results would add up. */
export const NOTHING = new Uint8Array()

export type Changes = readonly TaskQueueChange[]

/** Whether a call whose last run has stored nothing has changed something before: at a checkpoint, or in another actor. */
export function hasChanged({ checkpoints, nested, frame }: MethodCall): boolean {
  if (checkpoints !== undefined || nested?.effects !== undefined) return true
  if (nested?.mayHaveSpentId && !isSend(frame.id)) return true // [drawn-id-ends-retries]
  // The keys of its writes may follow from `context.idempotencyKey`, which only a send or a keyed call keeps when it is retried.
  return nested?.hasKeyedEffects === true && frame.key === undefined && !isSend(frame.id)
}

/** Whether a retry of its caller may make the call again, after the call has returned without a change of the state. */
export function isRepeatable(call: MethodCall, { absence, init }: ActorLog): boolean {
  const { nested } = call
  if (hasChanged(call)) return false
  if (nested === undefined || nested.version === FIRST_VERSION) return absence !== 'provisional'
  // An actor without constructor arguments is as if it had always existed. With arguments, a retry could find its own name taken.
  if (absence === 'provisional' && init?.length) return false
  return !nested.hasTakenKey // [used-key-is-a-change]
}

/** Whether another actor knows of the call, or will. Then its record has to be durable before its answer [relaxed-only-to-caller]. */
const isVisibleToOthers = (call: MethodCall, { hasCalledOut }: MethodSuccess, added: Changes): boolean =>
  hasCalledOut || call.isEntered === true || added.length > 0 || call.endClaim !== undefined

/** Tells a calling method what its write has done, which that method needs if it throws later. */
function answerOfResult({ frame, nested }: MethodCall, result: Uint8Array, isUnchanged: boolean): Answer {
  if (isUnchanged) return { kind: 'result', result, isUnchanged, ...(nested?.hasActed && { hasActed: true }) }
  const writes = frame.id.path !== '' && nested?.hasCalled ? nested.writes : undefined
  return writes ? { kind: 'result', result, writes } : { kind: 'result', result }
}

/** What the call table remembers of a call that has returned. */
const settledOf = ({ id, lowWaterMarks, retryOf }: CallFrame, result: Uint8Array): SettledCall => ({
  caller: id.caller,
  n: id.n,
  path: id.path,
  lowWaterMarks,
  result,
  retryOf,
})

export interface EndingParts extends WriteParts {
  readonly answeredCalls: AnsweredCalls
  readonly stateChanged: () => void
}

export class Endings {
  readonly #init: EndingParts
  readonly #guards: readonly ChangeGuard[]
  /** The methods that have given a large answer. Made on demand. */
  #largeMethods: Set<string> | undefined
  /** Made once space is short. */
  #freed: FreedSpace | undefined

  constructor(init: EndingParts) {
    this.#init = init
    this.#guards = init.services.guardsOf(init.info)
  }

  hasLargeAnswers(method: string): boolean {
    return this.#largeMethods?.has(method) === true
  }

  // Records

  /**
   * Records the call's change with its result, and answers the call and its queued repeats. `added`: the run's changes of the task
   * queue. `isUnchanged`: the call is a nested write that has changed nothing [nested-write-leaves-record].
   */
  commit(
    call: MethodCall,
    outcome: MethodSuccess,
    added: Changes,
    label = sourceOf(call).label + call.frame.method,
    isUnchanged = false,
  ): void {
    const { log, executor, gate, isOver, services, pending, entry } = this.#init
    const { result, patches } = outcome
    const { id, key } = call.frame
    const source = sourceOf(call)
    assertMayAdvance(call, 'recorded') // [exactly-once-in-state]: a call has only one record.
    invariant(!isOver(), '[dropped-object-is-silent]')
    invariant(outcome.checkpoint === undefined, '[checkpoint-ends-method]: a checkpoint is no result')
    invariant(patches === undefined || !isRead(this.#init, call), 'a read changes no state')
    invariant(
      !isUnchanged || (patches === undefined && added.length === 0),
      'an unchanged call stores only its result',
    )
    const given = isSend(id) ? NOTHING : result
    const mustSync =
      isVisibleToOthers(call, outcome, added) || !source.mayRelax || services.taskQueue.isLeaving() // [stop-defers-nothing]
    const relaxed = this.#recordResult(call, outcome, given, added, label, mustSync)
    invariant(log.absence !== 'provisional', '[first-success-creates]')
    if (source.followsClock) services.observers.tell(entry.key, 'invalidated')
    executor.notify(false)
    const record = log.sequence
    const opening = relaxed ? gate.defer(relaxed, source.takesGate) : gate.written(record)
    this.#freed?.reclaim(log)
    this.answer(call, answerOfResult(call, given, isUnchanged), opening)
    if (key === undefined) return
    // Queued repeats with the same key get the same result, without running [repeats-share-answer].
    for (const repeat of pending.takeRepeats(call))
      this.answer(repeat, { kind: 'result', result }, gate.written(record))
  }

  /** Returns the relaxed policy under which the record is deferred, if there is one. `given`: the result for the call table. */
  #recordResult(
    call: MethodCall,
    { result, patches }: MethodSuccess,
    given: Uint8Array,
    added: Changes,
    label: string,
    mustSync: boolean,
  ): RelaxedLimits | undefined {
    const { log, taskQueue, gate, entered, services } = this.#init
    const { frame } = call
    const settled = sourceOf(call).hasCaller ? settledOf(frame, given) : undefined
    const ending = call.isEntered || frame.key ? entered().returned(frame, result) : undefined
    const changes = [...taskQueue.settled(), ...added]
    if (ending !== undefined) changes.push(...ending.changes)
    log.keys?.forget(services.taskQueue.clock.wall())
    this.createIfProvisional()
    const relaxed = mustSync ? undefined : gate.relaxed(frame)
    this.#record(changes, patches, () => {
      log.commit(patches, ending?.call ?? settled, changes, relaxed !== undefined, label, ending?.keyEntry)
      // A dead letter has finished the call of a step, so two callers may ask again. A record has room for one.
      if (ending?.call) log.commit(undefined, settled, [], false, label)
      advance(call, 'recorded')
    })
    return relaxed
  }

  /** Records how a call that has thrown ends. Returns the record's sequence number. */
  recordError(call: MethodCall, { keyEntry, call: settled, changes }: CallEnding): number {
    const { log } = this.#init
    const label = `#threw ${call.frame.method}`
    assertMayAdvance(call, 'recorded')
    this.#record(changes, undefined, () => {
      log.commit(undefined, settled, changes, false, label, keyEntry)
      advance(call, 'recorded')
    })
    return log.sequence
  }

  /** Records a change that belongs to no call, such as that of a hook. */
  recordOwn(patches: Bytes | undefined, changes: Changes, label: string, keyEntry?: SettledKey): void {
    const { log } = this.#init
    this.#record(changes, patches, () => log.commit(patches, undefined, changes, false, label, keyEntry))
  }

  /** Makes a provisional actor exist with the next record, which has to follow at once [first-success-creates]. */
  createIfProvisional(): void {
    const { log, taskQueue, gate, services, entry } = this.#init
    if (log.absence !== 'provisional') return
    log.create()
    taskQueue.created()
    gate.begin(log.sequence + 1)
    services.observers.tell(entry.key, 'hostingChanged')
  }

  /** Makes the record with `commit`, and tells all that follows the log [failure-after-record-ends-object]. */
  #record(changes: Changes, patches: Bytes | undefined, commit: () => void): void {
    const { taskQueue, executor, log, entry, services, lost } = this.#init
    const observers = services.observers.of(entry.key)
    if (patches !== undefined) for (const observer of observers) observer.patching?.(log.copy.state, patches)
    if (services.mesh.quota.isShort) {
      this.#freed ??= new FreedSpace()
      this.#freed.count(log.state, patches, services.makeRef)
    }
    const { sequence } = log
    try {
      taskQueue.record(changes, commit)
      if (patches !== undefined) for (const guard of this.#guards) guard.recorded?.(log, patches)
      if (patches !== undefined) services.limits.collectIfHuge(patches.length) // The arrays that the patch has replaced.
      if (patches !== undefined) executor.changed(versionOf(log), patches)
      else if (!changesSectionsVisibly(changes) && !changesAlarms(changes)) return
      for (const observer of observers) observer.changed?.()
      this.#init.stateChanged()
    } catch (error) {
      if (log.sequence > sequence) lost(`it failed: ${textOf(error)}`)
      throw error
    }
  }

  // Answers

  /** Answers without a record. Unlike an error, a refusal is not remembered, so a retry of the call may run. */
  refuse(call: MethodCall, refusal: Answer): void {
    if (refusal.kind === 'error' && refusal.error.code === 'DISK_FULL')
      this.#init.pending.noteRefused(call.frame)
    this.answer(call, refusal, this.#init.gate.whenConfirmed())
  }

  /** Answers, and caches the answer for the caller's retry [cache-unwritten-answers]. */
  answerUnrecorded(call: MethodCall, answer: Answer, base: number, gate: AnswerGate): void {
    invariant(base <= this.#init.log.sequence, 'an answer depends only on records that the log has')
    // A caller that has not heard the answer of a resumed call has to reach the log, to withdraw the dead letter or go on.
    if (sourceOf(call).hasCaller && !isResumedAlone(call)) {
      const { answeredCalls } = this.#init
      answeredCalls.addUnrecorded(call.frame, base, answer)
      if (call.stage !== 'recorded' && !isRead(this.#init, call))
        answeredCalls.noteUnrecordedWrite(call.frame)
    }
    this.answer(call, answer, gate, answer.kind === 'result' ? answer.result : undefined)
  }

  /**
   * Ends the call with `answer`, which leaves when `gate` opens. So do the outputs of a method that has returned. `spent`: a result
   * that neither a record nor another call needs.
   */
  answer(call: MethodCall, answer: Answer, gate: AnswerGate, spent?: Uint8Array): void {
    const { pending, services } = this.#init
    assertMayAdvance(call, 'answering')
    invariant(
      answer.kind !== 'result' || !call.isEntered || call.stage === 'recorded',
      '[enqueued-call-finishes]: a record ends the entry of a call that has returned',
    )
    if (call.outputs && answer.kind === 'result') for (const output of call.outputs.splice(0)) output(gate)
    advance(call, 'answering', gate)
    if (sourceOf(call).takesGate) return pending.answer(call, answer)
    const bytes = payloadOf(answer)
    if (bytes >= LARGE_PAYLOAD_BYTES) {
      pending.addBytes(call, bytes)
      this.#largeMethods = (this.#largeMethods ?? new Set<string>()).add(call.frame.method)
    }
    const timed = withCost(answer, call)
    // Tell a calling method that it has waited for a computation. Thousands of such calls, each short, then keep its lease alive.
    const isComputed = call.frame.chain.length > 0 && isComputation(call, services.clock.now())
    const marked = isComputed ? { ...timed, isComputed } : timed
    gate(() => {
      pending.answer(call, marked)
      if (spent !== undefined && bytes >= LARGE_PAYLOAD_BYTES && sourceOf(call).hasCaller) spend(spent)
    })
  }
}
