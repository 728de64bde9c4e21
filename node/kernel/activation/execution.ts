// Runs the calls of one live actor: gives each method its state, and its change to the log. live-actor.ts decides when a
// call runs, output-gate.ts when its answer leaves.
//
// An account has a balance of 100, and its last record is number 7. Three plain calls are in its mailbox:
//
//     call            its way from `run`                      record               its answer waits until
//     withdraw(30)    `#write`, `#hasWritten`, `#commit`      8: patch and result  record 8 is acknowledged
//     withdraw(500)   `#write`, `#hasWritten`, `#threw`       none                 the same, and the replicas confirm this owner
//     withdraw(0)     `#write`, `#hasWritten`                 none                 the same
//
// The second call does not wait for a disk. It runs at once, sees a balance of 70, and throws, which discards its draft of
// the state. But its error gives that balance away, and a crash could still undo it. That is why the answers wait, and the
// methods do not. The third call changes nothing, so its answer is only kept in memory, for a retry. With an idempotency key
// it would get a record too: call/repeat-rules.ts says what each kind of call leaves behind.
//
// A read takes `#read`, and gets its state from the output gate. Between a method and its record, two things can still refuse
// a change: the guards of the class (`#checked`), and a full disk (full-disk.ts). Most methods are synchronous, and should not
// pay for a promise. So the functions here return `Later`, which is a promise only if there is something to wait for.
//
// - [first-success-creates] An actor exists from the record of its first call that returns. If that call throws, the
//   provisional actor is deleted with all that `onActivate` did, and only the answer stays.

import { LARGE_PAYLOAD_BYTES } from '../../../checkpoint/records/call-table.ts'
import { decodeUser, encode } from '../../../checkpoint/records/codec.ts'
import type { Seed } from '../../../checkpoint/records/seed.ts'
import type {
  CallEntry,
  PreparedEntry,
  TaskQueue,
  TaskQueueChange,
} from '../../../checkpoint/records/task-queue.ts'
import { typeOfActor } from '../../../mesh/ids.ts'
import { methodRan } from '../../api/channels.ts'
import { BadInputError, CallTimeoutError } from '../../api/errors.ts'
import { tracing } from '../../ports/tracing.ts'
import { mark } from '../../scheduling/blocked-loop.ts'
import { dropped } from '../call/call-errors.ts'
import { seedOf } from '../call/keys.ts'
import { GRACE_MS, NestedCalls } from '../call/nested-calls.ts'
import { type CallKind, isStoredFirst, type RunOutcome, ruleFor } from '../call/repeat-rules.ts'
import type { CallScopeInit } from '../call/scope.ts'
import { withNewFields } from '../draft/new-fields.ts'
import {
  type Done,
  ExecutorLost,
  type Invocation,
  type Outcome,
  RunAgain,
  type Version,
  versionOf,
} from '../execute/executor.ts'
import { explain } from '../execute/method-errors.ts'
import { type Answer, attemptOf, type CallFrame } from '../messages/frames.ts'
import { type ErrorFrame, plainError, textOf, toFrame } from '../messages/remote-error.ts'
import { isWanted } from '../task-queue/alarms.ts'
import { checkOrder } from '../task-queue/failed-work.ts'
import { FINISH_MS } from '../task-queue/finisher.ts'
import { listsOf, type TaskQueueDraft } from '../task-queue/task-queue-draft.ts'
import { changesAlarms, changesSectionsVisibly } from '../task-queue/task-queue-runner.ts'
import type { TransactionCalls } from '../transaction/calls.ts'
import { aborted } from '../transaction/limits.ts'
import { CREATE, isForRuntime, RESTORE } from '../type/reserved.ts'
import { argumentsFor, needsConversion } from '../type/stored-work.ts'
import { type ActorModule, type SystemMethod, systemMethodOf } from './actor-module.ts'
import { type AnsweredCalls, payloadOf, rememberedBytes } from './answered-calls.ts'
import { isFromTaskQueue, isSend, kindOf } from './callers.ts'
import type { Ending } from './entered-calls.ts'
import { FreedSpace, FullDiskWrite } from './full-disk.ts'
import { checkCall, checkChange } from './guarded-changes.ts'
import type { Guard } from './guards.ts'
import { convertFor, heldAnswer } from './held-work.ts'
import { type Hook, type HookChange, type HookControl, runHook } from './hooks.ts'
import { hasCaller, isComputation, type Job } from './jobs.ts'
import { RunMeter } from './measured.ts'
import { type Gate, once } from './output-gate.ts'
import { blamedFor } from './poison-checks.ts'
import { type ProgressParts, resume, saveProgress } from './progress.ts'
import { earlierTries } from './reruns.ts'
import { lineOfRestore } from './step-keys.ts'
import { encodeWithin, endOf, endTrial, replacementIn, replacing, tasksOfRestore } from './system-calls.ts'

/** Replaces the result of a send, which nobody gets. A target may have many senders, and remembers a call of each. */
const NOTHING = new Uint8Array()

/** Undefined if the work is done. */
export type Later = Promise<void> | undefined

/** Calls `then` at once with a plain value, and later with the value of a promise. */
function after<T>(value: T | Promise<T>, then: (value: T) => void): Later {
  if (value instanceof Promise) return value.then(then)
  then(value)
  return undefined
}

/** For a run that does not enter the task queue. */
function callsOf(frame: CallFrame, kind: CallKind): NestedCalls {
  const { id, key, ofStep, restored, resumes } = frame
  let known: Seed | undefined
  const seed = (): Seed => {
    known ??= seedOf(frame)
    return key && known.key ? { ...known, id: known.key } : known // The repeats of a read share nothing but its key.
  }
  const root = resumes ?? attemptOf({ id, failures: id.path === '' ? frame.seed.throws : 0 })
  // Calls that clean up get IDs of their own, so a rerun could repeat what its first run has done.
  const isLast = (): boolean => key === undefined && !frame.lost && kind === 'plain'
  return new NestedCalls({ root, seed, ofStep, restored, ofRead: key, isLast })
}

/** Nobody waits for a method whose attempt has failed. */
async function inTransaction(
  calls: TransactionCalls,
  returned: Outcome | Promise<Outcome>,
): Promise<Outcome> {
  return (await calls.outcomeOf(returned)) ?? { error: toFrame(calls.failure!.error ?? aborted()) }
}

function withoutResult(ran: Outcome | Promise<Outcome>): Outcome | Promise<Outcome> {
  if (ran instanceof Promise) return ran.then(withoutResult)
  return 'result' in ran ? { ...ran, result: NOTHING } : ran
}

export interface ExecutionInit extends ProgressParts {
  /** True once this object is given up. Methods that still run have no effect. */
  readonly isOver: () => boolean
  readonly modules: readonly ActorModule[]
  readonly answeredCalls: AnsweredCalls
  /** Runs a call that belongs to a transaction, or is one. */
  readonly transact: (job: Job) => Later
  /** Does the work in a turn of its own, unless the object stops first. */
  readonly inTurn: (work: () => void) => void
  /** Takes a read back, as if it had just arrived. */
  readonly readAgain: (job: Job) => void
  /** Called whenever a method has returned. */
  readonly returned: () => void
  readonly stateChanged: () => void
}

/** What a method sees and uses in a transaction. */
export interface Joined {
  readonly calls: TransactionCalls
  readonly base: Version
  readonly stored: TaskQueue
  /** Undefined for a read. */
  readonly draft: TaskQueueDraft | undefined
  readonly scope: Partial<CallScopeInit>
}

export class Execution {
  readonly #init: ExecutionInit
  readonly #guards: readonly Guard[]
  #running = 0
  #writing = 0
  #spoiled = false
  /** The methods that have given a large answer. Made on demand. */
  #largeMethods: Set<string> | undefined
  /** Made once space is short. */
  #freed: FreedSpace | undefined
  /** Made on demand. */
  #meter: RunMeter | undefined

  constructor(init: ExecutionInit) {
    this.#init = init
    this.#guards = init.services.guardsOf(init.info)
  }

  /** Methods that have not returned. */
  get running(): number {
    return this.#running
  }
  /** Running methods that may change the state. */
  get writing(): number {
    return this.#writing
  }
  /** Fields of the object may be half changed, so no further call may use it [failure-discards-object]. */
  get isSpoiled(): boolean {
    return this.#spoiled
  }

  /** Call this when a change is discarded, or the log's state was replaced. */
  spoil(): void {
    this.#spoiled = this.#init.info.ownState
  }

  /** Makes ready for the next write. Rejects if the actor ends here first. */
  prepare(): Later {
    return this.#spoiled || this.#init.journal.congested() ? this.#makeReady() : undefined
  }

  async #makeReady(): Promise<void> {
    const { journal, log, renew } = this.#init
    // If the replicas do not acknowledge, the actor waits. Otherwise the process would run out of memory.
    if (journal.congested()) await log.whenDurable(log.sequence)
    if (!this.#spoiled) return
    await renew()
    this.#spoiled = false
  }

  /** [large-answers-are-bounded]. Work that has begun, or that no caller would repeat, always runs. */
  lacksRoomFor(job: Job): boolean {
    const { method, id, system, transaction, dropsResult } = job.frame
    if (dropsResult || !this.#largeMethods?.has(method)) return false
    if (system || transaction || !hasCaller(job) || isSend(id) || this.#hasEntered(job)) return false
    const { log, info, jobs, services } = this.#init
    if (isForRuntime(info.name)) return false
    if (services.backlog.isFull && jobs.size > 1) return true
    return !info.readOnly.has(method) && rememberedBytes(log, id.caller) >= services.limits.pendingBytes / 4
  }

  /** A failure ends only this call, and the next one runs [failure-ends-one-call]. */
  run(job: Job): Later {
    const { log, isOver, info, lost, gate } = this.#init
    const { sequence } = log
    const failed = (error: unknown): void => {
      if (isOver() || error instanceof ExecutorLost) return // the activation answers the callers
      if (job.isRecorded) lost(`it failed: ${textOf(error)}`)
      else {
        const explained = toFrame(explain(info, job.frame.method, error))
        this.#threw(job, explained, sequence, once(gate.confirmed(sequence)))
      }
    }
    try {
      const later = this.#begin(job)?.catch(failed)
      return this.#guards.length === 0 ? later : later?.finally(() => job.endClaim?.(log))
    } catch (error) {
      failed(error)
      return undefined
    }
  }

  /** Runs a hook if the class has it, and records its change. */
  async runHook(hook: Hook, control: HookControl): Promise<void> {
    const { info, log, services } = this.#init
    if (!info.hooks.has(hook.name)) return
    const change = await runHook(this.#init, hook, control)
    if (!control.goesOn()) return
    const isWanted = (): boolean => control.goesOn() && services.clock.now() < change.deadline
    const claiming = checkChange(this.#init, {
      ...change,
      by: 'hook',
      work: { method: '' },
      isWanted,
      isPatient: true,
    })
    const endClaim = claiming && (await claiming)
    try {
      if (control.goesOn()) this.#recordHook(hook, change)
    } finally {
      endClaim?.(log)
    }
  }

  #recordHook(hook: Hook, { patches, taskQueue }: HookChange): void {
    const { executor, gate, log } = this.#init
    executor.check() // [uncommitted-work-is-void]: the work of a lost thread must not be committed
    const isFirst = hook.name === 'onActivate' && !hook.argument // [new-until-activated]
    const setUp: TaskQueueChange[] = isFirst ? [['health', { ...log.taskQueue.health, isSetUp: true }]] : []
    if (patches !== undefined || taskQueue.length > 0)
      this.recordOwn(patches, [...setUp, ...taskQueue], `#hook ${hook.name}`)
    gate.begin()
  }

  /** Records a change that belongs to no call, such as that of a hook. */
  recordOwn(patches: Uint8Array | undefined, changes: readonly TaskQueueChange[], label: string): void {
    this.#record(changes, patches, () => this.#init.log.commit(patches, undefined, changes, false, label))
  }

  /** [earlier-tries-are-stored]. Call it before you rely on the number of the call's own record. */
  recordEarlierTries({ frame }: Job): void {
    if (frame.id.path === '') return
    const { log } = this.#init
    for (const tried of earlierTries(log, frame))
      log.commit(undefined, tried, [], false, `#tried ${frame.method}`)
  }

  /** Counts a transaction's lock as a running write, until `ended`. */
  async occupy(turn: Job, ended: Promise<void>): Promise<void> {
    await this.#busy(() => ended, turn, true)
  }

  /** Runs a method of a transaction, and records nothing. Undefined if the attempt has failed. */
  async runJoined(job: Job, joined: Joined): Promise<Outcome | undefined> {
    const { log, gate } = this.#init
    const { base, draft, calls } = joined
    const kind = draft ? 'write' : 'read'
    const outcome = await this.#execute(kind, job, base, () => gate.confirmed(log.sequence), draft, joined)
    return calls.failure ? undefined : outcome
  }

  /** Records and answers the call of a transaction, like one whose method had that outcome. */
  conclude(job: Job, outcome: Outcome, changes: readonly TaskQueueChange[] = [], method = ''): void {
    const { info, log, gate, isOver } = this.#init
    job.calls = callsOf(job.frame, this.#kindOf(job)) // It leaves no call half done.
    if (isOver()) return
    if ('result' in outcome && info.readOnly.has(job.frame.method) && !job.alarm)
      this.#answer(job, { kind: 'result', result: outcome.result }, once(gate.confirmed(log.sequence)))
    else this.#hasWritten(job, log.sequence, outcome, changes, job.frame.system && `#transaction ${method}`)
  }

  /** Applies the change that a transaction has prepared. */
  recordPrepared({ patches, tasks, method }: PreparedEntry): void {
    if (this.#init.log.absence === 'provisional') this.#comeIntoBeing()
    this.recordOwn(patches, [['resolved'], ...tasks], `#transaction ${method}`)
    this.#init.executor.notify(false)
  }

  #begin(job: Job): Later {
    const { info, log, jobs, transact } = this.#init
    // The repeat of a half-done call may come from the release that has begun it.
    const begun = this.#entryOf(job)
    if (begun && !begun.isInterrupted) job.frame = { ...job.frame, args: begun.args, version: begun.version }
    if (needsConversion(info, job.frame.version) && !this.#convert(job)) return undefined
    const { frame, alarm } = job
    if (frame.transaction) return transact(job)
    if (frame.retryOf) checkOrder(frame.retryOf, log.calls, this.#init.services.isGone)
    const ofModule = systemMethodOf(this.#init.modules, frame)
    if (ofModule !== undefined) return void this.#runSystemMethod(job, ofModule)
    if (frame.method === CREATE) return this.#create(job)
    if (frame.system) return this.#runSystemCall(job)
    if (alarm === undefined && info.readOnly.has(frame.method))
      return info.transactions.has(frame.method) ? transact(job) : this.#read(job)
    if (alarm === undefined) return this.#write(job)
    if (isWanted(log.taskQueue, alarm)) return this.#write(job)
    jobs.answer(job, { kind: 'retry', why: 'the alarm was cancelled' }) // [cancelled-alarm-never-runs]
    return undefined
  }

  /** Gives stored work the arguments for this class. False if the work has to wait for another release. */
  #convert(job: Job): boolean {
    const { info, entry, services } = this.#init
    const { frame } = job
    try {
      const args = convertFor(services, entry, frame, () => argumentsFor(info, frame, services.makeRef))
      job.frame = { ...frame, args, version: undefined }
      return true
    } catch (error) {
      this.#refuse(job, heldAnswer(frame, error))
      return false
    }
  }

  #create(job: Job): Later {
    if (this.#init.log.absence !== 'provisional')
      throw new BadInputError(`${job.frame.actor} exists, so it can't be created`)
    const done = { result: encode(undefined), patches: undefined, hasCalledOut: true }
    const checking = checkCall(this.#init, job, undefined)
    return after(checking && this.#busy(() => checking, job, true), () => {
      if (!this.#init.isOver()) this.#commit(job, done, [], '#create ')
    })
  }

  /** A write whose change a guard refuses counts as having thrown. Its claims end with {@link run}. */
  #checked(job: Job, outcome: Outcome | Promise<Outcome>, draft: TaskQueueDraft): Outcome | Promise<Outcome> {
    if (outcome instanceof Promise) return outcome.then((done) => this.#checked(job, done, draft))
    if ('error' in outcome || this.#init.isOver()) return outcome
    const refused = (error: unknown): Outcome => {
      job.hasReturned = false
      return { error: toFrame(error) }
    }
    try {
      return (
        checkCall(this.#init, job, outcome.patches, draft.changes)?.then(() => outcome, refused) ?? outcome
      )
    } catch (error) {
      return refused(error)
    }
  }

  /** [first-success-creates]. The record has to follow at once. */
  #comeIntoBeing(): void {
    const { log, taskQueue, gate, services, entry } = this.#init
    log.create()
    taskQueue.created()
    gate.begin(log.sequence + 1)
    services.observers.tell(entry.key, 'hostingChanged')
  }

  #read(job: Job): Later {
    const { log, gate } = this.#init
    const base = log.sequence
    const unchanged = once(gate.unchanged(job.frame, base))
    const outcome = this.#execute('read', job, versionOf(log), () => gate.confirmed(base), undefined)
    const read = after(outcome, (done) => this.#hasRead(job, base, unchanged, done))
    return this.#init.info.isolation ? read?.catch((error) => this.#readFailed(job, error)) : read
  }

  /** A read can change threads, or lose a thread that only reads (workers/reader.ts). */
  #readFailed(job: Job, error: unknown): void {
    const { isOver, jobs, readAgain } = this.#init
    const isLost = error instanceof ExecutorLost
    if (isOver() || !(isLost || error instanceof RunAgain)) throw error
    job.runsSince = undefined
    if (!isLost) return readAgain(job)
    job.endPoisonCheck?.(true)
    jobs.answer(job, { kind: 'lost', why: error.message })
  }

  #hasRead(job: Job, base: number, unchanged: Gate, outcome: Outcome): void {
    const { isOver, jobs, gate } = this.#init
    if (isOver() || !jobs.has(job)) return
    if ('error' in outcome) return this.#threw(job, outcome.error, base, unchanged)
    const { result, hasCalledOut } = outcome
    this.#answer(job, { kind: 'result', result }, hasCalledOut ? once(gate.confirmed(base)) : unchanged)
  }

  #write(job: Job): Later {
    const { info, log, taskQueue, gate, services, transact } = this.#init
    if (services.mesh.quota.isFull) {
      job.fullDisk = new FullDiskWrite(
        job.frame,
        services.mesh.quota,
        this.#hasEntered(job) || !hasCaller(job),
      )
      if (!job.fullDisk.mayBegin) return void this.#refuse(job, job.fullDisk.refusal)
    }
    // A call that has entered under an earlier release is half done, and has to be finished as it began.
    if (info.transactions.has(job.frame.method) && !this.#hasEntered(job)) {
      job.fullDisk = undefined // Each participant judges its own change.
      return transact(job)
    }
    const base = log.sequence
    const draft = taskQueue.draft(job.alarm, undefined, this.#entryOf(job)?.progress)
    const outcome = this.#execute('write', job, versionOf(log), () => gate.confirmed(base), draft)
    return after(outcome, (done) => this.#hasWritten(job, base, done, draft.changes))
  }

  #hasWritten(
    job: Job,
    base: number,
    outcome: Outcome,
    tasks: readonly TaskQueueChange[],
    label?: string,
  ): void {
    const { isOver, gate, log, services } = this.#init
    if (isOver()) return
    if (job.fullDisk?.fits(job.frame, outcome, tasks, log.state, services.makeRef) === false) {
      this.spoil()
      return this.#refuse(job, job.fullDisk.refusal)
    }
    if ('error' in outcome) {
      this.#threw(job, outcome.error, base, once(gate.unchanged(job.frame, base)))
      // Before the next call is given to a thread that cannot hear it.
      if (job.cancellation.isCancelled) this.#init.executor.dropped?.()
      return
    }
    const { result, patches, hasCalledOut, hasUsedId } = outcome
    const kind = this.#kindOf(job)
    if (
      patches !== undefined ||
      tasks.length > 0 ||
      ruleFor(kind, 'returned').record === 'result' ||
      this.#hasEntered(job) ||
      // Its ID may stand for an effect outside, which a rerun with other arguments would double [ambiguous-rerun-fails].
      (kind !== 'plain' && kind !== 'patient' && hasUsedId) ||
      log.absence === 'provisional'
    )
      return this.#commit(job, outcome, tasks, label)
    const passed = hasCalledOut ? gate.confirmed(base) : gate.unchanged(job.frame, base)
    this.#answerUnrecorded(job, { kind: 'result', result }, base, once(passed))
  }

  #hasEntered(job: Job): boolean {
    return this.#entryOf(job) !== undefined
  }

  #entryOf({ frame }: Job): CallEntry | undefined {
    return this.#init.log.taskQueue.callCount === 0 ? undefined : this.#init.entered().entryOf(frame)
  }

  async #recordCheckpoint(
    job: Job,
    goesOn: () => boolean,
    patches: Uint8Array | undefined,
    added: readonly TaskQueueChange[],
  ): Promise<void> {
    const { log, taskQueue, entry } = this.#init
    await checkCall(this.#init, job, patches, added)
    try {
      if (!goesOn()) throw dropped(entry.key, job.frame.method, GRACE_MS)
      this.recordEarlierTries(job)
      if (log.absence === 'provisional') this.#comeIntoBeing()
      this.recordOwn(patches, [...taskQueue.settled(), ...added], `#checkpoint ${job.frame.method}`)
    } finally {
      job.endClaim?.(log)
      delete job.endClaim
    }
  }

  /** Unlike an error, a refusal leaves nothing in the actor that would have to be written. */
  #refuse(job: Job, refusal: Answer): void {
    const { gate, log } = this.#init
    this.#answer(job, refusal, once(gate.confirmed(log.sequence)))
  }

  #runSystemMethod(job: Job, method: SystemMethod): void {
    const { entry, taskQueue, services } = this.#init
    const tasks = taskQueue.draft(undefined)
    const args = decodeUser(job.frame.args, services.makeRef) as unknown[]
    const { result, label } = method({ actor: entry.key, args, tasks })
    this.#commit(job, { result, patches: undefined, hasCalledOut: true }, tasks.changes, label)
  }

  /** Runs no method of the class, see system-calls.ts. */
  async #runSystemCall(job: Job): Promise<void> {
    const { services, log, isOver, executor } = this.#init
    const { frame } = job
    if (services.mesh.quota.isFull) throw services.mesh.quota.error()
    const prepare = async () => {
      const replacement = await replacementIn(frame, this.#init)
      const initial = decodeUser(executor.initial, services.makeRef) as object
      const patches = encodeWithin(services, replacing(withNewFields(replacement.stored, initial).state))
      await checkCall(this.#init, job, patches, [], replacement.partners)
      endTrial(replacement)
      return { replacement, patches }
    }
    const { replacement, patches } = await this.#busy(prepare, job, true)
    if (isOver()) return
    this.spoil() // the object's fields still have the former state
    const done = { result: encode(log.sequence + 1), patches, hasCalledOut: true }
    this.#commit(job, done, tasksOfRestore(log.taskQueue, replacement), replacement.label)
  }

  /** Throws or rejects if the executor is lost. Then this live actor is being replaced. */
  #execute(
    kind: Invocation['kind'],
    job: Job,
    base: Version,
    gate: () => Promise<void>,
    taskQueue: TaskQueueDraft | undefined,
    joined?: Joined,
  ): Outcome | Promise<Outcome> {
    const { isOver, services, executor, info, log } = this.#init
    const { deadline, cancellation } = job
    const { lowWaterMarks, method, args, chain: callers, actor, resumes } = job.frame
    const callKind = this.#kindOf(job)
    const calls = joined || isStoredFirst(callKind) ? undefined : callsOf(job.frame, callKind)
    const chain = [...callers, actor]
    const goesOn = (): boolean => !isOver() && job.runsSince !== undefined
    const waits = joined?.calls.waits ?? services.waits(actor)
    job.waits = waits
    if (info.isolation !== undefined) job.isInThread = true
    const span = tracing.tracer?.run({ type: typeOfActor(actor), method }, job.frame.trace)
    const stored = joined?.stored ?? log.taskQueue
    const lists = kind === 'read' ? listsOf(stored, info, services.taskQueue) : undefined
    const scope: CallScopeInit = {
      calls,
      seed: calls?.init.seed,
      lowWaterMarks: resumes ? { own: 0, all: 0 } : lowWaterMarks, // the frame's marks belong to another caller
      chain,
      deadline,
      lease: joined ? undefined : job,
      isTimed: job.frame.isTimed,
      cancellation,
      gate,
      // A call that the method has not awaited may still be at the gate when it returns.
      goesOn: () => goesOn() || (job.hasReturned === true && !isOver()),
      isOver,
      taskQueue,
      waits,
      span,
      lists,
    }
    if (calls === undefined)
      Object.assign(scope, joined?.scope ?? this.#init.entered().scopeOf(job, goesOn, isOver))
    job.calls = scope.calls
    if (taskQueue && !joined) this.#allowCheckpoints(job, scope, taskQueue, goesOn)
    taskQueue?.runsFor(scope.seed)
    const since = services.clock.now()
    job.runsSince = since
    const run = (): Outcome | Promise<Outcome> => {
      mark()
      const ran = executor.run({
        kind,
        method,
        args,
        blamed: blamedFor(job.frame),
        overtakes: job.overtakes,
        base,
        scope,
      })
      const returned = job.frame.dropsResult ? withoutResult(ran) : ran
      mark(actor, method)
      job.costMs = services.clock.now() - since
      if (joined) return inTransaction(joined.calls, returned)
      if (returned instanceof Promise) return this.#unlessDropped(job, returned)
      job.hasReturned = 'result' in returned
      return returned
    }
    const checked =
      taskQueue && !joined && this.#guards.length > 0 ? () => this.#checked(job, run(), taskQueue) : run
    const outcome = this.#busy(checked, job, kind === 'write')
    if (!methodRan.hasSubscribers && span === undefined) return outcome
    this.#meter ??= new RunMeter(this.#init)
    return this.#meter.measure(job, since, span, outcome)
  }

  #allowCheckpoints(job: Job, scope: CallScopeInit, draft: TaskQueueDraft, goesOn: () => boolean): void {
    const { gate } = scope
    const calls = job.calls!
    const entry = this.#entryOf(job)
    if (entry?.progress) resume(this.#init, job, entry, entry.progress)
    const save: CallScopeInit['save'] = (checkpoint) =>
      saveProgress(
        this.#init,
        { job, draft, goesOn, record: (...change) => this.#recordCheckpoint(job, goesOn, ...change) },
        checkpoint,
      )
    Object.assign(scope, { save, seed: () => calls.seed, gate: () => job.checkpointed ?? gate() })
  }

  /** A method that ignores its abort signal counts as having thrown. It may keep running, but its draft is discarded. */
  async #unlessDropped(job: Job, returned: Promise<Outcome>): Promise<Outcome> {
    const { jobs, entry, services } = this.#init
    const outcome = await jobs.whileWanted(job, returned)
    mark(entry.key, job.frame.method, true)
    if (job.calls?.ambiguity !== undefined) return { error: job.calls.ambiguity }
    if (job.checkpointError !== undefined) return { error: toFrame(job.checkpointError) }
    job.hasReturned = outcome !== undefined && 'result' in outcome
    if (outcome !== undefined) return outcome
    const error = dropped(entry.key, job.frame.method, GRACE_MS)
    services.warn(entry, 'a method did not end when it was aborted', error)
    return { error: toFrame(error) }
  }

  /** Counts the work as running until it has returned. */
  #busy<T>(work: () => T | Promise<T>, job: Job, writes: boolean): T | Promise<T> {
    this.#running++
    if (writes) this.#writing++
    let done: T | Promise<T>
    try {
      done = work()
    } catch (error) {
      this.#over(undefined, writes)
      throw error
    }
    if (done instanceof Promise) return this.#overLater(done, job, writes)
    this.#over(job, writes)
    return done
  }

  #overLater<T>(done: Promise<T>, job: Job, writes: boolean): Promise<T> {
    return done.then(
      (value) => {
        this.#over(job, writes)
        return value
      },
      (error: unknown) => {
        this.#over(undefined, writes)
        throw error
      },
    )
  }

  /** `job` is undefined if its executor was lost. */
  #over(job: Job | undefined, writes: boolean): void {
    if (job !== undefined) job.runsSince = undefined
    job?.endPoisonCheck?.()
    this.#running--
    if (writes) this.#writing--
    // It may have changed a field of the object, which makes no record.
    if (writes && this.#init.info.volatile.size > 0)
      this.#init.services.observers.tell(this.#init.entry.key, 'changed')
    this.#init.returned()
  }

  #commit(
    job: Job,
    { result, patches, hasCalledOut }: Done,
    added: readonly TaskQueueChange[],
    label = job.alarm === undefined ? job.frame.method : `#alarm ${job.frame.method}`,
  ): void {
    const { log, taskQueue, executor, gate } = this.#init
    const { id, lowWaterMarks, key, retryOf } = job.frame
    const kept = isSend(id) ? NOTHING : result
    const call = hasCaller(job)
      ? { caller: id.caller, n: id.n, path: id.path, lowWaterMarks, result: kept, retryOf }
      : undefined
    const ending = this.#mayBeEntered(job) ? this.#init.entered().returned(job, result) : undefined
    const line = job.frame.method === RESTORE ? lineOfRestore(log, this.#init.services) : ending?.line
    const changes = [...taskQueue.settled(), ...added]
    if (ending !== undefined) changes.push(...ending.changes)
    this.recordEarlierTries(job)
    log.keys?.forget(this.#init.services.taskQueue.clock.wall())
    if (log.absence === 'provisional') this.#comeIntoBeing()
    const isKnown =
      hasCalledOut || job.checkpoints || added.length > 0 || !hasCaller(job) || job.endClaim !== undefined
    // Only a call of which no other actor knows may be lost [relaxed-only-to-caller].
    const relaxed = isKnown ? undefined : gate.relaxed(job.frame)
    const deferred = relaxed !== undefined
    this.#record(changes, patches, () => {
      log.commit(patches, ending?.call ?? call, changes, deferred, label, line)
      job.isRecorded = true
    })
    // An alarm is how an actor follows the clock, which no read set has.
    if (job.alarm !== undefined) this.#init.services.observers.tell(this.#init.entry.key, 'invalidated')
    executor.notify(false)
    const record = log.sequence
    const opening = deferred ? gate.defer(relaxed) : gate.written(record)
    this.#freed?.reclaim(log)
    this.#answer(job, { kind: 'result', result }, opening)
    if (key === undefined) return
    // Repeats that have waited share the answer [repeats-share-answer].
    for (const repeat of this.#init.jobs.takeRepeats(job))
      this.#answer(repeat, { kind: 'result', result }, gate.written(record))
  }

  #record(changes: readonly TaskQueueChange[], patches: Uint8Array | undefined, commit: () => void): void {
    const { taskQueue, executor, log, entry, services } = this.#init
    const observers = services.observers.of(entry.key)
    if (patches !== undefined) for (const observer of observers) observer.patching?.(log.copy.state, patches)
    if (services.mesh.quota.isShort) {
      this.#freed ??= new FreedSpace()
      this.#freed.count(log.state, patches, services.makeRef)
    }
    taskQueue.record(changes, commit)
    if (patches !== undefined) for (const guard of this.#guards) guard.recorded?.(log, patches)
    if (patches !== undefined) executor.changed(versionOf(log), patches)
    else if (!changesSectionsVisibly(changes) && !changesAlarms(changes)) return
    for (const observer of observers) observer.changed?.()
    this.#init.stateChanged()
  }

  #mayBeEntered(job: Job): boolean {
    return isStoredFirst(this.#kindOf(job)) || this.#hasEntered(job)
  }

  #kindOf({ frame, alarm }: Job): CallKind {
    return kindOf(
      frame,
      alarm === undefined && !isFromTaskQueue(frame.id) && this.#init.info.readOnly.has(frame.method),
    )
  }

  /** The column of a run that has thrown in call/repeat-rules.ts, and the error for its callers. */
  #outcomeOf(job: Job, thrown: ErrorFrame): readonly [RunOutcome, ErrorFrame] {
    const { jobs, services } = this.#init
    const { id, actor, method } = job.frame
    const [outcome, error] = job.calls?.threw(thrown) ?? ['threw', thrown]
    // Only its app can repeat a plain call, and that learns more from the error itself.
    if (outcome === 'ambiguous') return [outcome, this.#kindOf(job) === 'plain' ? thrown : error]
    // A call that always takes too long would hold back the undoing of its caller for ever.
    if (
      outcome === 'unanswered' &&
      isFromTaskQueue(id) &&
      services.clock.wall() > job.frame.seed.at + FINISH_MS
    )
      return ['overran', error]
    if (services.clock.now() < job.deadline && !job.cancellation.isCancelled)
      return [outcome === 'threw' && jobs.awaited(job) === undefined ? 'unheard' : outcome, error]
    if (isFromTaskQueue(id) || (job.checkpoints && isStoredFirst(this.#kindOf(job))))
      return ['overran', error]
    const message = `${actor}.${method} did not end in time. Give the call a larger timeoutMs`
    return [
      'aborted',
      id.path === '' ? error : toFrame(new CallTimeoutError(message, { executed: 'unknown' })),
    ]
  }

  #threw(job: Job, thrown: ErrorFrame, base: number, gate: Gate): void {
    if (!job.overtakes) this.spoil() // [failure-discards-object]: the method may have left its fields half changed
    const { id, method } = job.frame
    const { jobs, entered, gate: output, services, entry } = this.#init
    const [kind, [outcome, error]] = [this.#kindOf(job), this.#outcomeOf(job, thrown)]
    const rule = ruleFor(kind, outcome)
    const ending =
      job.calls && this.#mayBeEntered(job)
        ? entered().threw(job, rule, error, jobs.awaited(job)?.frame)
        : undefined
    const record = ending === undefined ? base : this.#recordError(job, ending)
    const opening = (): Gate => (ending === undefined ? gate : output.written(record))
    const answer = {
      kind: 'error',
      error,
      ...(rule.answer === 'interrupted' && { isInterrupted: true as const }),
    } as const
    if (rule.retry === 'wait' && id.path === '')
      services.warn(entry, `${method} waits for another actor, and will run again`, plainError(error))
    // Such a call comes again under the same ID, and must not get this answer then.
    if (answer.isInterrupted && (id.path !== '' || rule.retry === 'wait')) {
      const waits = outcome === 'outage' && { isPostponed: true as const } // [outage-uses-no-attempt]
      this.#answer(job, { ...answer, ...waits, error: { ...error, executed: 'unknown' } }, opening())
    } else {
      // A repeat that came too late to prevent the cancellation runs by itself [repeats-share-answer].
      const repeats = job.cancellation.isCancelled ? [] : jobs.takeRepeats(job)
      for (const each of [job, ...repeats]) this.#answerUnrecorded(each, answer, record, opening())
    }
    const { log, info, inTurn } = this.#init
    if (log.absence !== 'provisional' || info.readOnly.has(method)) return
    // A failed transaction has given up its turn, and another call may be creating the actor.
    if (info.transactions.has(method)) inTurn(() => this.#discard(method))
    else this.#discard(method)
  }

  /** [first-success-creates]. An interrupted call that has called others needs the same state for its repeat. */
  #discard(method: string): void {
    const { log } = this.#init
    if (log.absence === 'provisional' && log.taskQueue.callCount === 0)
      this.recordOwn(undefined, endOf(log), `#threw ${method}`)
  }

  /** Returns the record's sequence number. */
  #recordError(job: Job, { line, call, changes }: Ending): number {
    const { log } = this.#init
    const label = `#threw ${job.frame.method}`
    this.#record(changes, undefined, () => log.commit(undefined, call, changes, false, label, line))
    return log.sequence
  }

  /** Caches the answer [cache-unwritten-answers]. Not for runs from the task queue, whose retries must run again. */
  #answerUnrecorded(job: Job, answer: Answer, base: number, gate: Gate): void {
    if (hasCaller(job)) this.#init.answeredCalls.addUnrecorded(job.frame, base, answer)
    this.#answer(job, answer, gate)
  }

  #answer(job: Job, answer: Answer, gate: Gate): void {
    const { jobs, gate: output, services } = this.#init
    const bytes = payloadOf(answer)
    if (bytes >= LARGE_PAYLOAD_BYTES) {
      jobs.addBytes(job, bytes)
      this.#largeMethods = (this.#largeMethods ?? new Set<string>()).add(job.frame.method)
    }
    const costMs = Math.floor(job.costMs)
    const timed = costMs > 0 ? { ...answer, costMs } : answer
    // A controller may make thousands of short calls to its workers, and its own caller has to wait for all of them.
    const isComputed = job.frame.chain.length > 0 && isComputation(job, services.clock.now())
    const marked = isComputed ? { ...timed, isComputed } : timed
    output.answer(marked, gate, (final) => jobs.answer(job, final))
  }
}
