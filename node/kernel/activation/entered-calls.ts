// The calls that an actor finishes by itself: writes with a key, writes below a step, and those with a checkpoint (progress.ts).
//
// `transfer` has credited the shop when its host crashes, and its caller may never ask again. So before its first call to
// another actor it "enters" the task queue, and the next host runs it from there. call/repeat-rules.ts says what each
// ending means for that entry. If such a run fails, the same record makes a dead letter, which a repeat withdraws.
//
// - [enqueue-before-calling-out] The entry has a number, from which the IDs of the outgoing calls follow in every rerun.
//   Their targets keep the results until the record that ends the entry is acknowledged [send-open-until-removed].
// - [enqueued-call-finishes] An entered call runs to its end, even if no caller waits. A new object runs it first, so it
//   sees the same state.
// - [step-calls-finish] The table of calls gets the answer of a nested call that has entered, also after a run from the
//   task queue. Later sends and calls from steps of the same caller wait for it, because they may be meant to undo it.

import type { CallId, SettledCall } from '../../../checkpoint/records/call-table.ts'
import { encode } from '../../../checkpoint/records/codec.ts'
import { type CallKey, placeOf, type SettledKey } from '../../../checkpoint/records/key-table.ts'
import { afterThrow, type Seed } from '../../../checkpoint/records/seed.ts'
import {
  type CallEntry,
  type CallProgress,
  openNumberOf,
  type TaskQueueChange,
} from '../../../checkpoint/records/task-queue.ts'
import { actorCaller, actorOfCaller, type CallerId } from '../../../mesh/ids.ts'
import { hashOf, nameOfCall, seedAt, seedOf } from '../call/keys.ts'
import { NestedCalls } from '../call/nested-calls.ts'
import type { RepeatRule } from '../call/repeat-rules.ts'
import type { CallScopeInit } from '../call/scope.ts'
import type { CallFrame } from '../messages/frames.ts'
import { type ErrorFrame, fromFrame } from '../messages/remote-error.ts'
import { causeOf, deadLetter, withdrawLetter } from '../task-queue/failed-work.ts'
import { FINISH_MS, Finisher, type ReceiveCall } from '../task-queue/finisher.ts'
import type { TaskQueueRunner } from '../task-queue/task-queue-runner.ts'
import { errorIdOf, isFromTaskQueue, isSend } from './callers.ts'
import { errorKeyOf, expiryOf } from './keyed-calls.ts'
import type { LiveActorInit } from './live-actor-init.ts'
import type { PendingCall } from './pending-calls.ts'
import { keyOfStepCall } from './reruns.ts'

/** What the end of an entered call adds to its record: changes of the key table, the call table and the task queue. */
export interface EnteredCallEnd {
  readonly keyEntry?: SettledKey | undefined
  readonly call?: SettledCall | undefined
  readonly changes: readonly TaskQueueChange[]
}

/** What entered calls ask of their live actor. */
interface EnteredCallsDelegate {
  readonly receive: ReceiveCall
  /** Runs `work` in a turn of its own, unless the actor leaves first. */
  inTurn(work: () => void): void
  /** Call this only in a turn, because sends must be recorded in the order of their numbers. */
  commit(changes: readonly TaskQueueChange[]): void
}

/** What a record needs to enter a call into the task queue. `changes` is empty if the call is there, and is not interrupted. */
interface EnteredCallStart {
  readonly id: string
  readonly until: number
  readonly by: CallId | undefined
  readonly changes: readonly TaskQueueChange[]
}

/** The call's ID in the task queue. The seed is used because the retry of an alarm or a dead letter has another call ID. */
function entryIdOf(frame: CallFrame): string {
  const { id, key, ofStep } = frame
  if (key) return `${placeOf(key)} ${key.digest}`
  return ofStep ? nameOfCall(id) : seedOf(frame).id
}

export class EnteredCalls {
  readonly finisher: Finisher
  readonly #init: LiveActorInit
  readonly #taskQueue: TaskQueueRunner
  readonly #delegate: EnteredCallsDelegate

  constructor(init: LiveActorInit, taskQueue: TaskQueueRunner, delegate: EnteredCallsDelegate) {
    this.finisher = new Finisher(init, delegate.receive, (entry, error) => this.#giveUp(entry, error))
    this.#delegate = delegate
    this.#init = init
    this.#taskQueue = taskQueue
  }

  entryOf(frame: CallFrame): CallEntry | undefined {
    const { taskQueue } = this.#init.log
    if (taskQueue.callCount === 0) return undefined
    return isFromTaskQueue(frame.id) ? this.finisher.entryOf(frame.id.n) : taskQueue.call(entryIdOf(frame))
  }

  /** Why a call that has its turn must not run now. Undefined if it may. */
  obstacleOf(frame: CallFrame): string | undefined {
    if (this.entryOf(frame) !== undefined) return undefined
    if (isFromTaskQueue(frame.id)) return 'a repeat has finished it'
    return this.finisher.holdsBack(frame)
      ? 'an earlier call of its caller has to be finished first'
      : undefined
  }

  /** Withdraws the dead letter of a call that failed in a run from the task queue, because its caller now gets the error. */
  withdrawLetter({ id }: CallFrame): void {
    this.#delegate.commit([this.#withdrawal(nameOfCall(id))])
  }

  /** The scope of a call that enters before it calls out. Make it before the method can take a lower task number. */
  scopeOf(call: PendingCall, goesOn: () => boolean, isGivenUp: () => boolean): Partial<CallScopeInit> {
    const { log, services } = this.#init
    const { frame } = call
    const { key } = frame
    const entry = this.entryOf(frame)
    const ofStep = entry?.ofStep ?? frame.ofStep
    const { n, lowWaterMark } = this.#taskQueue.numberOf(entry) // [enqueue-before-calling-out]
    const deadline = key ? Math.max(call.deadline, services.clock.now() + FINISH_MS) : call.deadline
    const seed = (): Seed => entry?.seed ?? seedOf(frame)
    const takeover = this.#takeover(entry)
    const root = { caller: this.#self, n, path: '' }
    const gate = async (): Promise<void> => {
      if (!goesOn()) return
      call.fullDisk?.enter()
      call.isEntered = true // [enqueued-call-finishes]
      call.deadline = Math.max(call.deadline, deadline)
      const changes = [this.#entry(frame, n, seed()), ...takeover]
      await this.#taskQueue.record(changes, () => log.commitTaskQueue(changes)) // Also proves ownership.
    }
    return {
      seed,
      calls: new NestedCalls({ root, seed, ofStep, restored: frame.restored }),
      lowWaterMarks: { own: 0, all: lowWaterMark },
      deadline,
      gate,
      // A run that ends without a record may be repeated by this very object [interrupted-call-keeps-number].
      isOver: () => !goesOn() && (!call.isRecorded || isGivenUp()),
    }
  }

  /** Enters the call as a part of a checkpoint's record. */
  enter(frame: CallFrame, seed: Seed): EnteredCallStart {
    const entry = this.entryOf(frame)
    const change = this.#entry(frame, this.#taskQueue.numberOf(entry).n, seed)
    const [, id, , , , , until, , by] = change
    const changes = entry?.isInterrupted === false ? [] : [change, ...this.#takeover(entry)]
    return { id, until, by, changes }
  }

  #entry(frame: CallFrame, n: number, seed: Seed): TaskQueueChange & { 0: 'entered' } {
    const { method, args, key } = frame
    const entry = this.entryOf(frame)
    const by = frame.id.path === '' || isFromTaskQueue(frame.id) ? entry?.by : frame.id
    const [id, ofStep] = [entry?.id ?? entryIdOf(frame), entry?.ofStep ?? frame.ofStep]
    const { workVersion } = this.#init.info
    return ['entered', id, n, key, method, args, this.#until(key), seed, by, ofStep, workVersion]
  }

  /** Stores the result where a repeat looks for it: under the key [keyed-write-once], or the caller's ID [step-calls-finish]. */
  returned({ frame }: PendingCall, result: Uint8Array): EnteredCallEnd {
    const { key, lowWaterMarks } = frame
    const entry = this.entryOf(frame)
    const { log, services } = this.#init
    return {
      keyEntry: key
        ? { ...key, until: this.#until(key), result, isError: false }
        : frame.ofStep && keyOfStepCall(log, services, entry?.by ?? frame.id, result),
      call: isFromTaskQueue(frame.id) && entry?.by ? { ...entry.by, lowWaterMarks, result } : undefined,
      changes: this.#end(entry),
    }
  }

  /** Carries out `rule` for a run that has thrown. `waitingCaller` gets the error. Undefined if the ending needs no record. */
  threw(
    call: PendingCall,
    rule: RepeatRule,
    error: ErrorFrame,
    waitingCaller = call.frame,
  ): EnteredCallEnd | undefined {
    const { frame, resumedBy, replies, cancellation } = call
    const { record, retry } = rule
    const { key, lowWaterMarks } = frame
    const entry = this.entryOf(frame)
    if (entry?.progress && !key && !frame.ofStep) return this.#interrupt(entry, entry.progress, frame, rule)
    const errorUnder = (its: CallKey): EnteredCallEnd => ({
      keyEntry: { ...its, until: this.#until(its), result: encode(error), isError: true },
      changes: this.#end(entry),
    })
    if (entry === undefined) return key && record === 'error' ? errorUnder(key) : undefined // The call has never entered.
    if (retry === 'finish') this.finisher.postpone(entry)
    if (record === 'nothing') return undefined
    if (key && record === 'error for ID') return errorUnder(errorKeyOf(waitingCaller, key))
    if (key?.isSession && record === 'error') return errorUnder(key) // The session's client will ask for the error.
    const isUnheard =
      isFromTaskQueue(frame.id) || (resumedBy && replies.size === 0 && !cancellation.isCancelled)
    const letter = isUnheard ? [this.#letter(entry, error, record === 'paused')] : []
    if (record === 'paused') return { changes: [['interrupted', entry.id], ...letter] }
    const result = encode({ kind: 'error', error })
    const ending = key
      ? errorUnder(key)
      : { call: { ...errorIdOf(entry.by ?? frame.id), lowWaterMarks, result }, changes: this.#end(entry) }
    return { ...ending, changes: [...ending.changes, ...letter] }
  }

  /** Ends a failed run with checkpoints. Its entry stays, so that a retry does not repeat the calls before the checkpoint. */
  #interrupt(
    entry: CallEntry,
    progress: CallProgress,
    frame: CallFrame,
    rule: RepeatRule,
  ): EnteredCallEnd | undefined {
    if (rule.retry === 'wait') return void this.finisher.postpone(entry)
    // Release the number: a dead letter may wait for days, and meanwhile no target of this actor could drop a stored result.
    const makesNewCalls = rule.answer === 'error' && isSend(frame.id)
    const n = makesNewCalls ? 0 : progress.n
    const released: TaskQueueChange[] =
      n === progress.n ? [] : [['checkpoint', entry.id, this.#until(undefined), { ...progress, n }]]
    return { changes: [['interrupted', entry.id], ...released] }
  }

  #giveUp(entry: CallEntry, error: ErrorFrame): void {
    this.#delegate.inTurn(() => {
      if (this.#init.log.taskQueue.call(entry.id) !== entry) return
      const { progress, key, ofStep } = entry
      // A living caller needs no dead letter: its retry is refused too, and a sender then makes a dead letter of its own.
      const hasCaller = progress && !key && !ofStep && !this.#init.services.isGone(progress.call.caller)
      this.#delegate.commit([
        ['interrupted', entry.id],
        ...(hasCaller ? [] : [this.#letter(entry, error, true)]),
      ])
    })
  }

  /** Makes the call's dead letter. Its retry resumes a paused call, by key or number, and makes any other call anew. */
  #letter(call: CallEntry, error: ErrorFrame, isPaused: boolean): TaskQueueChange {
    const { id, key, by, progress, method, args, version } = call
    const seed = progress ? seedAt(call.seed, progress.seedId) : call.seed
    const { entry, services } = this.#init
    const resuming = key ? { key } : { resumes: { caller: this.#self, n: openNumberOf(call), path: '' } }
    return deadLetter(this.#taskQueue.numberOf(undefined).n, {
      origin: {
        from: by && actorOfCaller(by.caller)?.actor,
        call: this.#letterName(id),
        ...(isPaused && resuming),
      },
      seed: isPaused ? seed : afterThrow(seed),
      target: entry.key,
      incarnation: entry.incarnation,
      method,
      args,
      version,
      init: new Uint8Array(),
      attempts: 1,
      ...causeOf(fromFrame(error, services.makeRef)),
    })
  }

  #end(entry: CallEntry | undefined): readonly TaskQueueChange[] {
    return entry === undefined ? [] : [['ended', entry.id], ...this.#takeover(entry)]
  }

  /** A repeat that resumes a paused call withdraws that call's dead letter. */
  #takeover(entry: CallEntry | undefined): readonly TaskQueueChange[] {
    return entry?.isInterrupted ? [this.#withdrawal(entry.id)] : []
  }

  /** Has no effect if the call has no dead letter. */
  #withdrawal(entryId: string): TaskQueueChange {
    const { n } = this.#taskQueue.numberOf(undefined)
    return withdrawLetter(n, this.#letterName(entryId))
  }

  #letterName(entryId: string): string {
    return hashOf(`${entryId} ${this.#self}`)
  }

  #until(key: CallKey | undefined): number {
    return expiryOf(key, this.#init.services.taskQueue.clock.wall())
  }

  get #self(): CallerId {
    const { key, incarnation } = this.#init.entry
    return actorCaller(key, incarnation)
  }
}
