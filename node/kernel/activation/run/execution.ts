// Takes a call of a live actor from its turn to its end: chooses how the call runs, and what is left of it. live-actor.ts decides
// when a call runs. method-runner.ts runs the method, throws.ts handles its errors, and endings.ts records and answers the call.
//
// An account has a balance of 100, and its last record is number 7. Three plain calls are in its mailbox:
//
//     call            its way from `run`                      record               its answer waits until
//     withdraw(30)    `#write`, `#hasWritten`, `commit`       8: patch and result  record 8 is acknowledged
//     withdraw(500)   `#write`, `#hasWritten`, `threw`        none                 the same, and the replicas confirm this owner
//     withdraw(0)     `#write`, `#hasWritten`                 none                 the same
//
// The second call does not wait for a disk. It runs at once, sees a balance of 70, and throws, which discards its draft of
// the state. But its error gives that balance away, and a crash could still undo it. That is why the answers wait, and the
// methods do not. The third call changes nothing, so its answer is only kept in memory, for a retry. With an idempotency key
// it would get a record too: call/repeat-rules.ts says what each kind of call leaves behind.
//
// A method that writes to other actors leaves records before its own (write-run.ts). One that returns a checkpoint gets a record
// for that, and runs again in the same turn (checkpoints.ts).
//
// A read takes `#read`, and leaves no record. Between a method and its record, two things can still refuse a change: the guards
// of the class (guarded-changes.ts), and a full disk (full-disk.ts). Most methods are synchronous, and should not pay for a
// promise. So the functions here return `MaybePending`, which is a promise only if there is something to wait for.

import { decodeUser, encode } from '../../../../checkpoint/records/codec.ts'
import { decodeInitial } from '../../../../checkpoint/records/large-value.ts'
import {
  type CallEntry,
  nextMethodOf,
  type PreparedEntry,
} from '../../../../checkpoint/records/task-queue.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { InvariantError, invariant } from '../../../../mesh/invariant.ts'
import { MeshError } from '../../../api/errors.ts'
import { DEFAULT_TIMEOUT_MS } from '../../call/long-calls.ts'
import { ruleFor } from '../../call/repeat-rules.ts'
import { withNewFields } from '../../draft/new-fields.ts'
import { ExecutorLost, type MethodOutcome, type MethodSuccess, RunAgain } from '../../execute/executor.ts'
import type { Answer, AnswerGate } from '../../messages/frames.ts'
import { isA } from '../../messages/thrown.ts'
import { isWanted } from '../../task-queue/alarms.ts'
import { checkOrder, isApplied } from '../../task-queue/failed-work.ts'
import { hasTimedOut } from '../../task-queue/finisher.ts'
import { withLink } from '../../transaction/links.ts'
import { CREATE, isForRuntime } from '../../type/reserved.ts'
import { argumentsFor, needsConversion } from '../../type/stored-work.ts'
import { rememberedBytes } from '../answers/answered-calls.ts'
import { trailIsGone } from '../answers/entered-calls.ts'
import { once } from '../answers/output-gate.ts'
import { answerOfRead, isRead, kindOfCall } from '../answers/repeats.ts'
import {
  type CompanionRun,
  type HeldLock,
  type IncomingCall,
  isResumedAlone,
  limitTo,
  type MethodCall,
  type ResumableCall,
  replaceFrame,
} from '../calls/call.ts'
import { sourceOf } from '../calls/sources.ts'
import { advance, isConcluded, isRunning } from '../calls/stages.ts'
import { isSend } from '../shared/callers.ts'
import { FullDiskWrite } from '../shared/full-disk.ts'
import { type ActorModule, type SystemMethod, systemMethodOf } from './actor-module.ts'
import { endedByAdmin, lacksNextMethod, noteProgress } from './checkpoints.ts'
import { type Changes, Endings, isRepeatable, NOTHING } from './endings.ts'
import { checkCall } from './guarded-changes.ts'
import {
  entryOf,
  type JoinedTransaction,
  type LatestRun,
  MethodRunner,
  type RunnerParts,
} from './method-runner.ts'
import { endTrial, replacementIn, replacing, tasksOfRestore } from './system-calls.ts'
import { failed, type ThrowParts, threw } from './throws.ts'
import { convertFor, heldAnswer, reportHeld } from './work-conversion.ts'

const SKIPPED: Answer = { kind: 'retry', why: 'its companion has skipped it' }
const ENDED: Answer = { kind: 'retry', why: 'a repeat has ended it' }

/** A promise only if the work is not done yet, so that a synchronous method pays for no promise. */
export type MaybePending = Promise<void> | undefined

/** Calls `then` at once with a plain value, and later with the value of a promise. */
function after<T>(value: T | Promise<T>, then: (value: T) => void): MaybePending {
  if (value instanceof Promise) return value.then(then)
  then(value)
  return undefined
}

export interface ExecutionInit extends RunnerParts, ThrowParts {
  readonly modules: readonly ActorModule[]
  /** Runs a call that belongs to a transaction, or is one. */
  readonly transact: (call: ResumableCall) => MaybePending
  /** Starts a read again, as if it had just arrived. */
  readonly readAgain: (call: IncomingCall) => void
  readonly spoiled: () => void
}

/** What the record of a transaction's primary says of that transaction. */
interface PrimaryPart {
  readonly method: string
  /** All actors that it changes. Empty if that is only the primary. */
  readonly writers: readonly ActorKey[]
}

export class Execution {
  readonly #init: ExecutionInit
  readonly #hasGuards: boolean
  readonly #runner: MethodRunner
  readonly #endings: Endings
  /** The write that has neither been recorded nor failed. It may have left `writing` some microtasks ago. */
  #writer: MethodCall | undefined
  #spoiled = false

  constructor(init: ExecutionInit) {
    this.#init = init
    this.#hasGuards = init.services.guardsOf(init.info).length > 0
    this.#runner = new MethodRunner(init)
    this.#endings = new Endings(init)
  }

  /** The number of methods that have not returned. */
  get running(): number {
    return this.#runner.running
  }
  /** The number of running methods that may change the state. */
  get writing(): number {
    return this.#runner.writing
  }
  /** Whether the object may have a change that the log does not have yet. */
  get isChanging(): boolean {
    return this.#runner.writing > 0 || this.#writer !== undefined
  }
  /** Fields of the object may be half changed, so no further call may use it [failure-discards-object]. */
  get isSpoiled(): boolean {
    return this.#spoiled
  }

  /** Marks an object with `ownState` as unusable. Call this when a change is discarded, or the log's state is replaced. */
  spoil(): void {
    this.#spoiled = this.#init.info.ownState
    if (this.#spoiled) this.#init.spoiled()
  }

  /** Waits until the next write may begin, and replaces a spoiled object. Rejects if the actor ends here first. */
  prepare(): MaybePending {
    return this.#spoiled || this.#isCongested ? this.#makeReady() : undefined
  }

  get #isCongested(): boolean {
    return this.#init.journal.congested() || this.#init.log.isCongested
  }

  async #makeReady(): Promise<void> {
    const { log, renew } = this.#init
    // Back pressure: without this wait, unacknowledged records would pile up until the process runs out of memory.
    if (this.#isCongested) await log.whenDurable(log.sequence)
    if (!this.#spoiled) return
    await renew()
    this.#spoiled = false
  }

  /** Whether to refuse a method with large answers [large-answers-are-bounded]. Half-done work and sends always run. */
  lacksRoomFor(call: IncomingCall): boolean {
    const { method, id, system, transaction } = call.frame
    if (call.begun || !this.#endings.hasLargeAnswers(method)) return false
    if (system || transaction || isSend(id) || entryOf(this.#init, call)) return false
    const { log, info, pending, services } = this.#init
    if (isForRuntime(info.name)) return false
    if (pending.size > 1 && services.backlog.isFullAt(call.frame.actor, 0)) return true
    // The results of a method's writes stay until its run ends, so waiting cannot help. Its trail limits them [trails-are-bounded].
    if (id.path !== '') return false
    return !info.readOnly.has(method) && rememberedBytes(log, id.caller) >= services.limits.pendingBytes / 4
  }

  /** Runs the call, and records and answers it. Never throws or rejects for a failure of the call [failure-ends-one-call]. */
  run(call: MethodCall): MaybePending {
    const { log } = this.#init
    const { sequence } = log
    const fail = (error: unknown): void => {
      if (this.#writer === call) this.#writer = undefined
      failed(this.#init, this.#endings, call, error, sequence)
    }
    try {
      invariant(
        call.stage === 'ready' || call.stage === 'retrying',
        '[retry-joins-call]: a call that has begun is not started again',
      )
      const later = this.#begin(call)?.catch(fail)
      return this.#hasGuards ? later?.finally(() => call.endClaim?.(log)) : later
    } catch (error) {
      fail(error)
      return undefined
    }
  }

  /** Records a change that belongs to no call, such as that of a hook. */
  recordOwn(...change: Parameters<Endings['recordOwn']>): void {
    this.#endings.recordOwn(...change)
  }

  /** See {@link Endings.createIfProvisional}. */
  createIfProvisional(): void {
    this.#endings.createIfProvisional()
  }

  // What a transaction asks for (branch/)

  /** Counts a transaction's lock as a running write, until `ended`. */
  async occupy(turn: HeldLock, ended: Promise<void>): Promise<void> {
    await this.#runner.busy(() => ended, turn, true)
  }

  /** Runs a method of a transaction, and records nothing. Undefined if the attempt has failed. */
  runJoined(call: ResumableCall, joined: JoinedTransaction): Promise<MethodOutcome | undefined> {
    return this.#runner.runJoined(call, joined)
  }

  /** Records and answers the root call of a transaction, as if an ordinary method had ended with `outcome`. */
  conclude(call: ResumableCall, outcome: MethodOutcome, changes: Changes = [], part?: PrimaryPart): void {
    const { log, gate, isOver } = this.#init
    if (isOver()) return
    if ('result' in outcome && isRead(this.#init, call))
      this.#endings.answer(call, answerOfRead(call.frame, outcome.result), gate.whenConfirmed())
    else this.#hasWritten(call, log.sequence, outcome, changes, part && this.#labelOfPrimary(call, part))
  }

  /** Like {@link conclude}, but makes a record even without a change, because a repeat must not change the other actors again. */
  concludeTied(call: ResumableCall, outcome: MethodSuccess, changes: Changes, part: PrimaryPart): void {
    this.#endings.commit(call, outcome, changes, this.#labelOfPrimary(call, part))
  }

  #labelOfPrimary(call: ResumableCall, { method, writers }: PrimaryPart): string {
    const label = call.frame.system ? `#transaction ${method}` : sourceOf(call).label + call.frame.method
    return withLink(label, writers)
  }

  /** Applies a participant's part of a transaction, and resolves its prepared entry if it has one. */
  recordPart(
    { patches, tasks, method }: Pick<PreparedEntry, 'patches' | 'tasks' | 'method'>,
    primary: ActorKey | undefined,
  ): void {
    const changes: Changes = this.#init.log.taskQueue.prepared ? [['resolved'], ...tasks] : tasks
    this.createIfProvisional()
    this.recordOwn(patches, changes, withLink(`#transaction ${method}`, primary))
    this.#init.executor.notify(false)
  }

  // From a call's source to its method

  #begin(call: MethodCall): MaybePending {
    if (call.source === 'companion') return this.#runForCompanion(call)
    const { info, log, pending } = this.#init
    const entry = entryOf(this.#init, call)
    if (isResumedAlone(call) && entry?.isPaused !== false) return void pending.answer(call, ENDED)
    // Go on with the stored arguments. A checkpoint may have replaced them, and a repeat may come from another release.
    // Up to 0.5, an interrupted call has left its arguments to the repeat.
    if (entry?.args.length) replaceFrame(call, { ...call.frame, args: entry.args, version: entry.version })
    if (entry?.progress !== undefined && !this.#findNextMethod(call, entry)) return undefined
    if (needsConversion(info, call.frame.version) && !this.#convert(call)) return undefined
    if (call.source === 'caller') return this.#runForCaller(call, entry)
    if (isWanted(log.taskQueue, call.alarm)) return this.#write(call, entry)
    pending.answer(call, { kind: 'retry', why: 'the alarm was cancelled' }) // [cancelled-alarm-never-runs]
    return undefined
  }

  #runForCaller(call: IncomingCall, entry: CallEntry | undefined): MaybePending {
    const { info, log, modules, services, transact } = this.#init
    const { frame } = call
    if (frame.transaction) return transact(call)
    if (frame.retryOf && isApplied(frame.retryOf, log.calls))
      return void this.#endings.commit(call, { result: NOTHING, patches: undefined, hasCalledOut: true }, [])
    if (frame.retryOf && info.sendsInOrder && entry?.isPaused !== false)
      checkOrder(frame.retryOf, log.calls, services.isGone)
    if (frame.resumes && !entry) throw trailIsGone(frame)
    const ofModule = systemMethodOf(modules, frame)
    if (ofModule !== undefined) return void this.#runSystemMethod(call, ofModule)
    if (frame.method === CREATE) return this.#create(call)
    if (frame.system) return this.#runSystemCall(call)
    if (!info.readOnly.has(frame.method)) return this.#write(call, entry)
    return info.transactions.has(frame.method) ? transact(call) : this.#read(call)
  }

  /** Lets the call go on with the method that its checkpoint has named. False if the class lacks it: then the call has to wait. */
  #findNextMethod(call: ResumableCall, stored: CallEntry): boolean {
    const { info, entry, services } = this.#init
    const method = nextMethodOf(stored)
    if (method === call.frame.method) return true
    call.nextMethod = method
    if (info.allMethods.has(method)) return true
    const why = services.elsewhere.moveFor(entry, info, method)
    if (why !== undefined) this.#endings.refuse(call, { kind: 'retry', why })
    else this.#endings.refuse(call, heldAnswer(reportHeld(services, entry, lacksNextMethod(info, stored))))
    return false
  }

  /** Converts the arguments that another release has stored. False if that fails: then the call is answered, and has to wait. */
  #convert(call: ResumableCall): boolean {
    const { info, entry, services } = this.#init
    const { frame } = call
    try {
      const work = { ...frame, method: call.nextMethod ?? frame.method }
      const args = convertFor(services, entry, frame, () => argumentsFor(info, work, services.makeRef))
      replaceFrame(call, { ...frame, args, version: undefined })
      return true
    } catch (error) {
      if (isA(error, InvariantError)) throw error
      this.#endings.refuse(call, heldAnswer(error))
      return false
    }
  }

  // Reads

  #read(call: IncomingCall): MaybePending {
    const { log, gate, info } = this.#init
    const base = log.sequence
    const unchanged = once(gate.unchanged(call.frame, base))
    const outcome = call.begun ? this.#runner.takeOver(call, call.begun) : this.#runner.runRead(call, base)
    const read = after(outcome, (done) => this.#hasRead(call, base, unchanged, done))
    return info.isolation ? read?.catch((error) => this.#readFailed(call, error)) : read
  }

  /** A read in a worker may have to run again in another process, or lose the worker that only reads (workers/reader.ts). */
  #readFailed(call: IncomingCall, error: unknown): void {
    const { isOver, pending, readAgain } = this.#init
    const isLost = error instanceof ExecutorLost
    if (isOver() || !(isLost || error instanceof RunAgain)) throw error
    if (!isLost) {
      advance(call, 'ready')
      call.overtakes = false
      return readAgain(call)
    }
    if (isRunning(call)) advance(call, 'ended')
    call.endPoisonCheck?.(true)
    pending.answer(call, { kind: 'lost', why: error.message })
  }

  #hasRead(call: IncomingCall, base: number, unchanged: AnswerGate, outcome: MethodOutcome): void {
    const { isOver, pending, gate } = this.#init
    if (isOver() || !pending.has(call)) return
    if ('error' in outcome) return threw(this.#init, this.#endings, call, outcome.error, base, unchanged)
    const { result, hasCalledOut } = outcome
    this.#endings.answer(
      call,
      answerOfRead(call.frame, result),
      hasCalledOut ? gate.whenConfirmed(base) : unchanged,
    )
  }

  // Writes

  #runForCompanion(call: CompanionRun): MaybePending {
    const { log, taskQueue, pending, services } = this.#init
    if (this.#refusesForDisk(call, false)) return undefined
    const base = log.sequence
    const draft = taskQueue.draft(undefined)
    const args = call.run.begin(draft)
    if (args === undefined) return void pending.answer(call, SKIPPED)
    replaceFrame(call, { ...call.frame, args })
    limitTo(call, services.clock.now() + DEFAULT_TIMEOUT_MS)
    this.#beginWrite(call)
    const outcome = this.#runner.runForCompanion(call, base, draft)
    return after(outcome, (done) => this.#hasWritten(call, base, done, draft.changes))
  }

  #write(call: ResumableCall, entry: CallEntry | undefined): MaybePending {
    const { info, transact } = this.#init
    if (this.#refusesForDisk(call, entry !== undefined || call.alarm !== undefined)) return undefined
    // If an earlier release, in which the method was no transaction, has left the call half done, finish it as an ordinary write.
    if (entry === undefined && info.transactions.has(call.frame.method)) {
      this.#init.answeredCalls.recordEarlier(call.frame) // Now, because a commit counts on the numbers of its records.
      call.fullDisk = undefined // Each participant checks its own change against the full disk when it votes.
      return transact(call)
    }
    if (entry !== undefined) this.#takeUp(call, entry)
    const latest: LatestRun = { run: this.#runner.nextRun(call) }
    this.#beginWrite(call)
    return after(this.#runner.runWrite(call, latest), (done) => {
      const { run } = latest
      if ('error' in done) run.stage = 'failed'
      this.#hasWritten(call, run.base, done, run.draft.changes)
      run.concluded('result' in done && call.hasReturned !== false && !this.#init.isOver())
    })
  }

  #beginWrite(call: MethodCall): void {
    invariant(this.#writer === undefined, '[one-write-at-a-time]: the last write is recorded or has failed')
    invariant(
      this.#init.log.taskQueue.prepared === undefined,
      '[prepared-state-stays]: no write begins beside a vote',
    )
    this.#writer = call
  }

  /** True if the call is refused, because a disk is full. `mustFinish`: the task queue has promised to run the call. */
  #refusesForDisk(call: MethodCall, mustFinish: boolean): boolean {
    const { quota } = this.#init.services.mesh
    if (!quota.isFull) return false
    call.fullDisk = new FullDiskWrite(call.frame, quota, mustFinish)
    if (!call.fullDisk.mayBegin) this.#endings.refuse(call, call.fullDisk.refusal)
    return !call.fullDisk.mayBegin
  }

  /** Lets the call go on where an earlier run has left it. */
  #takeUp(call: ResumableCall, entry: CallEntry): void {
    const { progress, isPaused } = entry
    this.#init.entered().takeUp(call, entry)
    if (progress !== undefined) noteProgress(this.#init, call, progress)
    if (isResumedAlone(call) && hasTimedOut(entry, this.#init.services.clock.wall())) call.isGivenUp = true
    if (progress?.isReplaced && !isPaused) throw endedByAdmin(call.frame)
  }

  /** Decides what is left of a write: a refusal, an error, a record with its result, or only an answer. */
  #hasWritten(call: MethodCall, base: number, outcome: MethodOutcome, tasks: Changes, label?: string): void {
    const { isOver, gate, log, services } = this.#init
    if (this.#writer === call) this.#writer = undefined
    if (isOver()) return
    invariant(
      !isRunning(call) && !isConcluded(call),
      '[call-ends-once]: a write has one outcome, after its run',
    )
    if (call.fullDisk?.fits(call.frame, outcome, tasks, log.state, services.makeRef) === false) {
      this.spoil()
      call.hasReturned = false
      return this.#endings.refuse(call, call.fullDisk.refusal)
    }
    if ('error' in outcome) {
      threw(this.#init, this.#endings, call, outcome.error, base, this.#unchanged(call, base))
      // Tell the executor now, or the next call could go to a worker that is still busy with the cancelled method.
      if (call.cancellation.isCancelled) this.#init.executor.dropped?.()
      return
    }
    const { result, patches, hasCalledOut } = outcome
    if (patches !== undefined || tasks.length > 0) {
      this.#init.answeredCalls.recordEarlier(call.frame)
      return this.#endings.commit(call, outcome, tasks, label)
    }
    const isNew = log.absence === 'provisional'
    if (isNew || call.isEntered || ruleFor(kindOfCall(this.#init, call), 'returned').record === 'result') {
      const isUnchanged = call.frame.id.path !== '' && isRepeatable(call, log)
      return this.#endings.commit(call, outcome, tasks, label, isUnchanged)
    }
    const passed = hasCalledOut ? gate.whenConfirmed(base) : this.#unchanged(call, base)
    this.#endings.answerUnrecorded(call, { kind: 'result', result }, base, passed)
  }

  #unchanged(call: MethodCall, base: number): AnswerGate {
    const { gate } = this.#init
    const { frame } = call
    return sourceOf(call).takesGate ? gate.ofUnchangedRun(frame, base) : once(gate.unchanged(frame, base))
  }

  // System calls

  #create(call: IncomingCall): MaybePending {
    if (this.#init.log.absence !== 'provisional')
      throw new MeshError('BAD_INPUT', `${call.frame.actor} exists, so it can't be created`)
    const done = { result: encode(undefined), patches: undefined, hasCalledOut: true }
    const checking = checkCall(this.#init, call, undefined)
    return after(checking && this.#runner.busy(() => checking, call, true), () => {
      if (!this.#init.isOver()) this.#endings.commit(call, done, [], '#create ')
    })
  }

  #runSystemMethod(call: IncomingCall, method: SystemMethod): void {
    const { entry, taskQueue, services } = this.#init
    const tasks = taskQueue.draft(undefined)
    const args = decodeUser(call.frame.args, services.makeRef) as unknown[]
    const { result, label } = method({ actor: entry.key, args, tasks })
    this.#endings.commit(call, { result, patches: undefined, hasCalledOut: true }, tasks.changes, label)
  }

  /** Restores the state in the object's turn (system-calls.ts). No method of the class runs. */
  async #runSystemCall(call: IncomingCall): Promise<void> {
    const { services, log, isOver, executor } = this.#init
    const { frame } = call
    if (services.mesh.quota.isFull) throw services.mesh.quota.error()
    const prepare = async () => {
      const replacement = await replacementIn(frame, this.#init)
      const initial = decodeInitial(executor.initial, services.makeRef)
      const patches = replacing(withNewFields(replacement.stored, initial).state)
      await checkCall(this.#init, call, patches, [], replacement.partners)
      endTrial(replacement)
      return { replacement, patches }
    }
    const { replacement, patches } = await this.#runner.busy(prepare, call, true)
    if (isOver()) return
    this.spoil() // The object's fields still have the former state.
    const done = { result: encode(log.sequence + 1), patches, hasCalledOut: true }
    this.#endings.commit(call, done, tasksOfRestore(log.taskQueue, replacement), replacement.label)
  }
}
