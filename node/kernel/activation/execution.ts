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
import { RunMeter } from './measured.ts'
import { type Gate, once } from './output-gate.ts'
import { hasCaller, isComputation, type PendingCall } from './pending-calls.ts'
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
  readonly transact: (call: PendingCall) => Later
  /** Does the work in a turn of its own, unless the object stops first. */
  readonly inTurn: (work: () => void) => void
  /** Takes a read back, as if it had just arrived. */
  readonly readAgain: (call: PendingCall) => void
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
  lacksRoomFor(call: PendingCall): boolean {
    const { method, id, system, transaction, dropsResult } = call.frame
    if (dropsResult || !this.#largeMethods?.has(method)) return false
    if (system || transaction || !hasCaller(call) || isSend(id) || this.#hasEntered(call)) return false
    const { log, info, pending, services } = this.#init
    if (isForRuntime(info.name)) return false
    if (services.backlog.isFull && pending.size > 1) return true
    return !info.readOnly.has(method) && rememberedBytes(log, id.caller) >= services.limits.pendingBytes / 4
  }

  /** A failure ends only this call, and the next one runs [failure-ends-one-call]. */
  run(call: PendingCall): Later {
    const { log, isOver, info, lost, gate } = this.#init
    const { sequence } = log
    const failed = (error: unknown): void => {
      if (isOver() || error instanceof ExecutorLost) return // the activation answers the callers
      if (call.isRecorded) lost(`it failed: ${textOf(error)}`)
      else {
        const explained = toFrame(explain(info, call.frame.method, error))
        this.#threw(call, explained, sequence, once(gate.confirmed(sequence)))
      }
    }
    try {
      const later = this.#begin(call)?.catch(failed)
      return this.#guards.length === 0 ? later : later?.finally(() => call.endClaim?.(log))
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
  recordEarlierTries({ frame }: PendingCall): void {
    if (frame.id.path === '') return
    const { log } = this.#init
    for (const tried of earlierTries(log, frame))
      log.commit(undefined, tried, [], false, `#tried ${frame.method}`)
  }

  /** Counts a transaction's lock as a running write, until `ended`. */
  async occupy(turn: PendingCall, ended: Promise<void>): Promise<void> {
    await this.#busy(() => ended, turn, true)
  }

  /** Runs a method of a transaction, and records nothing. Undefined if the attempt has failed. */
  async runJoined(call: PendingCall, joined: Joined): Promise<Outcome | undefined> {
    const { log, gate } = this.#init
    const { base, draft, calls } = joined
    const kind = draft ? 'write' : 'read'
    const outcome = await this.#execute(kind, call, base, () => gate.confirmed(log.sequence), draft, joined)
    return calls.failure ? undefined : outcome
  }

  /** Records and answers the call of a transaction, like one whose method had that outcome. */
  conclude(call: PendingCall, outcome: Outcome, changes: readonly TaskQueueChange[] = [], method = ''): void {
    const { info, log, gate, isOver } = this.#init
    call.nested = callsOf(call.frame, this.#kindOf(call)) // It leaves no call half done.
    if (isOver()) return
    if ('result' in outcome && info.readOnly.has(call.frame.method) && !call.alarm)
      this.#answer(call, { kind: 'result', result: outcome.result }, once(gate.confirmed(log.sequence)))
    else this.#hasWritten(call, log.sequence, outcome, changes, call.frame.system && `#transaction ${method}`)
  }

  /** Applies the change that a transaction has prepared. */
  recordPrepared({ patches, tasks, method }: PreparedEntry): void {
    if (this.#init.log.absence === 'provisional') this.#comeIntoBeing()
    this.recordOwn(patches, [['resolved'], ...tasks], `#transaction ${method}`)
    this.#init.executor.notify(false)
  }

  #begin(call: PendingCall): Later {
    const { info, log, pending, transact } = this.#init
    // The repeat of a half-done call may come from the release that has begun it.
    const begun = this.#entryOf(call)
    if (begun && !begun.isInterrupted)
      call.frame = { ...call.frame, args: begun.args, version: begun.version }
    if (needsConversion(info, call.frame.version) && !this.#convert(call)) return undefined
    const { frame, alarm } = call
    if (frame.transaction) return transact(call)
    if (frame.retryOf) checkOrder(frame.retryOf, log.calls, this.#init.services.isGone)
    const ofModule = systemMethodOf(this.#init.modules, frame)
    if (ofModule !== undefined) return void this.#runSystemMethod(call, ofModule)
    if (frame.method === CREATE) return this.#create(call)
    if (frame.system) return this.#runSystemCall(call)
    if (alarm === undefined && info.readOnly.has(frame.method))
      return info.transactions.has(frame.method) ? transact(call) : this.#read(call)
    if (alarm === undefined) return this.#write(call)
    if (isWanted(log.taskQueue, alarm)) return this.#write(call)
    pending.answer(call, { kind: 'retry', why: 'the alarm was cancelled' }) // [cancelled-alarm-never-runs]
    return undefined
  }

  /** Gives stored work the arguments for this class. False if the work has to wait for another release. */
  #convert(call: PendingCall): boolean {
    const { info, entry, services } = this.#init
    const { frame } = call
    try {
      const args = convertFor(services, entry, frame, () => argumentsFor(info, frame, services.makeRef))
      call.frame = { ...frame, args, version: undefined }
      return true
    } catch (error) {
      this.#refuse(call, heldAnswer(frame, error))
      return false
    }
  }

  #create(call: PendingCall): Later {
    if (this.#init.log.absence !== 'provisional')
      throw new BadInputError(`${call.frame.actor} exists, so it can't be created`)
    const done = { result: encode(undefined), patches: undefined, hasCalledOut: true }
    const checking = checkCall(this.#init, call, undefined)
    return after(checking && this.#busy(() => checking, call, true), () => {
      if (!this.#init.isOver()) this.#commit(call, done, [], '#create ')
    })
  }

  /** A write whose change a guard refuses counts as having thrown. Its claims end with {@link run}. */
  #checked(
    call: PendingCall,
    outcome: Outcome | Promise<Outcome>,
    draft: TaskQueueDraft,
  ): Outcome | Promise<Outcome> {
    if (outcome instanceof Promise) return outcome.then((done) => this.#checked(call, done, draft))
    if ('error' in outcome || this.#init.isOver()) return outcome
    const refused = (error: unknown): Outcome => {
      call.hasReturned = false
      return { error: toFrame(error) }
    }
    try {
      return (
        checkCall(this.#init, call, outcome.patches, draft.changes)?.then(() => outcome, refused) ?? outcome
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

  #read(call: PendingCall): Later {
    const { log, gate } = this.#init
    const base = log.sequence
    const unchanged = once(gate.unchanged(call.frame, base))
    const outcome = this.#execute('read', call, versionOf(log), () => gate.confirmed(base), undefined)
    const read = after(outcome, (done) => this.#hasRead(call, base, unchanged, done))
    return this.#init.info.isolation ? read?.catch((error) => this.#readFailed(call, error)) : read
  }

  /** A read can change threads, or lose a thread that only reads (workers/reader.ts). */
  #readFailed(call: PendingCall, error: unknown): void {
    const { isOver, pending, readAgain } = this.#init
    const isLost = error instanceof ExecutorLost
    if (isOver() || !(isLost || error instanceof RunAgain)) throw error
    call.runsSince = undefined
    if (!isLost) return readAgain(call)
    call.endPoisonCheck?.(true)
    pending.answer(call, { kind: 'lost', why: error.message })
  }

  #hasRead(call: PendingCall, base: number, unchanged: Gate, outcome: Outcome): void {
    const { isOver, pending, gate } = this.#init
    if (isOver() || !pending.has(call)) return
    if ('error' in outcome) return this.#threw(call, outcome.error, base, unchanged)
    const { result, hasCalledOut } = outcome
    this.#answer(call, { kind: 'result', result }, hasCalledOut ? once(gate.confirmed(base)) : unchanged)
  }

  #write(call: PendingCall): Later {
    const { info, log, taskQueue, gate, services, transact } = this.#init
    if (services.mesh.quota.isFull) {
      call.fullDisk = new FullDiskWrite(
        call.frame,
        services.mesh.quota,
        this.#hasEntered(call) || !hasCaller(call),
      )
      if (!call.fullDisk.mayBegin) return void this.#refuse(call, call.fullDisk.refusal)
    }
    // A call that has entered under an earlier release is half done, and has to be finished as it began.
    if (info.transactions.has(call.frame.method) && !this.#hasEntered(call)) {
      call.fullDisk = undefined // Each participant judges its own change.
      return transact(call)
    }
    const base = log.sequence
    const draft = taskQueue.draft(call.alarm, undefined, this.#entryOf(call)?.progress)
    const outcome = this.#execute('write', call, versionOf(log), () => gate.confirmed(base), draft)
    return after(outcome, (done) => this.#hasWritten(call, base, done, draft.changes))
  }

  #hasWritten(
    call: PendingCall,
    base: number,
    outcome: Outcome,
    tasks: readonly TaskQueueChange[],
    label?: string,
  ): void {
    const { isOver, gate, log, services } = this.#init
    if (isOver()) return
    if (call.fullDisk?.fits(call.frame, outcome, tasks, log.state, services.makeRef) === false) {
      this.spoil()
      return this.#refuse(call, call.fullDisk.refusal)
    }
    if ('error' in outcome) {
      this.#threw(call, outcome.error, base, once(gate.unchanged(call.frame, base)))
      // Before the next call is given to a thread that cannot hear it.
      if (call.cancellation.isCancelled) this.#init.executor.dropped?.()
      return
    }
    const { result, patches, hasCalledOut, hasUsedId } = outcome
    const kind = this.#kindOf(call)
    if (
      patches !== undefined ||
      tasks.length > 0 ||
      ruleFor(kind, 'returned').record === 'result' ||
      this.#hasEntered(call) ||
      // Its ID may stand for an effect outside, which a rerun with other arguments would double [ambiguous-rerun-fails].
      (kind !== 'plain' && kind !== 'patient' && hasUsedId) ||
      log.absence === 'provisional'
    )
      return this.#commit(call, outcome, tasks, label)
    const passed = hasCalledOut ? gate.confirmed(base) : gate.unchanged(call.frame, base)
    this.#answerUnrecorded(call, { kind: 'result', result }, base, once(passed))
  }

  #hasEntered(call: PendingCall): boolean {
    return this.#entryOf(call) !== undefined
  }

  #entryOf({ frame }: PendingCall): CallEntry | undefined {
    return this.#init.log.taskQueue.callCount === 0 ? undefined : this.#init.entered().entryOf(frame)
  }

  async #recordCheckpoint(
    call: PendingCall,
    goesOn: () => boolean,
    patches: Uint8Array | undefined,
    added: readonly TaskQueueChange[],
  ): Promise<void> {
    const { log, taskQueue, entry } = this.#init
    await checkCall(this.#init, call, patches, added)
    try {
      if (!goesOn()) throw dropped(entry.key, call.frame.method, GRACE_MS)
      this.recordEarlierTries(call)
      if (log.absence === 'provisional') this.#comeIntoBeing()
      this.recordOwn(patches, [...taskQueue.settled(), ...added], `#checkpoint ${call.frame.method}`)
    } finally {
      call.endClaim?.(log)
      delete call.endClaim
    }
  }

  /** Unlike an error, a refusal leaves nothing in the actor that would have to be written. */
  #refuse(call: PendingCall, refusal: Answer): void {
    const { gate, log } = this.#init
    this.#answer(call, refusal, once(gate.confirmed(log.sequence)))
  }

  #runSystemMethod(call: PendingCall, method: SystemMethod): void {
    const { entry, taskQueue, services } = this.#init
    const tasks = taskQueue.draft(undefined)
    const args = decodeUser(call.frame.args, services.makeRef) as unknown[]
    const { result, label } = method({ actor: entry.key, args, tasks })
    this.#commit(call, { result, patches: undefined, hasCalledOut: true }, tasks.changes, label)
  }

  /** Runs no method of the class, see system-calls.ts. */
  async #runSystemCall(call: PendingCall): Promise<void> {
    const { services, log, isOver, executor } = this.#init
    const { frame } = call
    if (services.mesh.quota.isFull) throw services.mesh.quota.error()
    const prepare = async () => {
      const replacement = await replacementIn(frame, this.#init)
      const initial = decodeUser(executor.initial, services.makeRef) as object
      const patches = encodeWithin(services, replacing(withNewFields(replacement.stored, initial).state))
      await checkCall(this.#init, call, patches, [], replacement.partners)
      endTrial(replacement)
      return { replacement, patches }
    }
    const { replacement, patches } = await this.#busy(prepare, call, true)
    if (isOver()) return
    this.spoil() // the object's fields still have the former state
    const done = { result: encode(log.sequence + 1), patches, hasCalledOut: true }
    this.#commit(call, done, tasksOfRestore(log.taskQueue, replacement), replacement.label)
  }

  /** Throws or rejects if the executor is lost. Then this live actor is being replaced. */
  #execute(
    kind: Invocation['kind'],
    call: PendingCall,
    base: Version,
    gate: () => Promise<void>,
    taskQueue: TaskQueueDraft | undefined,
    joined?: Joined,
  ): Outcome | Promise<Outcome> {
    const { isOver, services, executor, info, log } = this.#init
    const { deadline, cancellation } = call
    const { lowWaterMarks, method, args, chain: callers, actor, resumes } = call.frame
    const callKind = this.#kindOf(call)
    const calls = joined || isStoredFirst(callKind) ? undefined : callsOf(call.frame, callKind)
    const chain = [...callers, actor]
    const goesOn = (): boolean => !isOver() && call.runsSince !== undefined
    const waits = joined?.calls.waits ?? services.waits(actor)
    call.waits = waits
    if (info.isolation !== undefined) call.isInThread = true
    const span = tracing.tracer?.run({ type: typeOfActor(actor), method }, call.frame.trace)
    const stored = joined?.stored ?? log.taskQueue
    const lists = kind === 'read' ? listsOf(stored, info, services.taskQueue) : undefined
    const scope: CallScopeInit = {
      calls,
      seed: calls?.init.seed,
      lowWaterMarks: resumes ? { own: 0, all: 0 } : lowWaterMarks, // the frame's marks belong to another caller
      chain,
      deadline,
      lease: joined ? undefined : call,
      isTimed: call.frame.isTimed,
      cancellation,
      gate,
      // A call that the method has not awaited may still be at the gate when it returns.
      goesOn: () => goesOn() || (call.hasReturned === true && !isOver()),
      isOver,
      taskQueue,
      waits,
      span,
      lists,
    }
    if (calls === undefined)
      Object.assign(scope, joined?.scope ?? this.#init.entered().scopeOf(call, goesOn, isOver))
    call.nested = scope.calls
    if (taskQueue && !joined) this.#allowCheckpoints(call, scope, taskQueue, goesOn)
    taskQueue?.runsFor(scope.seed)
    const since = services.clock.now()
    call.runsSince = since
    const run = (): Outcome | Promise<Outcome> => {
      mark()
      const ran = executor.run({
        kind,
        method,
        args,
        blamed: blamedFor(call.frame),
        overtakes: call.overtakes,
        base,
        scope,
      })
      const returned = call.frame.dropsResult ? withoutResult(ran) : ran
      mark(actor, method)
      call.costMs = services.clock.now() - since
      if (joined) return inTransaction(joined.calls, returned)
      if (returned instanceof Promise) return this.#unlessDropped(call, returned)
      call.hasReturned = 'result' in returned
      return returned
    }
    const checked =
      taskQueue && !joined && this.#guards.length > 0 ? () => this.#checked(call, run(), taskQueue) : run
    const outcome = this.#busy(checked, call, kind === 'write')
    if (!methodRan.hasSubscribers && span === undefined) return outcome
    this.#meter ??= new RunMeter(this.#init)
    return this.#meter.measure(call, since, span, outcome)
  }

  #allowCheckpoints(
    call: PendingCall,
    scope: CallScopeInit,
    draft: TaskQueueDraft,
    goesOn: () => boolean,
  ): void {
    const { gate } = scope
    const calls = call.nested!
    const entry = this.#entryOf(call)
    if (entry?.progress) resume(this.#init, call, entry, entry.progress)
    const save: CallScopeInit['save'] = (checkpoint) =>
      saveProgress(
        this.#init,
        { call, draft, goesOn, record: (...change) => this.#recordCheckpoint(call, goesOn, ...change) },
        checkpoint,
      )
    Object.assign(scope, { save, seed: () => calls.seed, gate: () => call.checkpointed ?? gate() })
  }

  /** A method that ignores its abort signal counts as having thrown. It may keep running, but its draft is discarded. */
  async #unlessDropped(call: PendingCall, returned: Promise<Outcome>): Promise<Outcome> {
    const { pending, entry, services } = this.#init
    const outcome = await pending.whileWanted(call, returned)
    mark(entry.key, call.frame.method, true)
    if (call.nested?.ambiguity !== undefined) return { error: call.nested.ambiguity }
    if (call.checkpointError !== undefined) return { error: toFrame(call.checkpointError) }
    call.hasReturned = outcome !== undefined && 'result' in outcome
    if (outcome !== undefined) return outcome
    const error = dropped(entry.key, call.frame.method, GRACE_MS)
    services.warn(entry, 'a method did not end when it was aborted', error)
    return { error: toFrame(error) }
  }

  /** Counts the work as running until it has returned. */
  #busy<T>(work: () => T | Promise<T>, call: PendingCall, writes: boolean): T | Promise<T> {
    this.#running++
    if (writes) this.#writing++
    let done: T | Promise<T>
    try {
      done = work()
    } catch (error) {
      this.#over(undefined, writes)
      throw error
    }
    if (done instanceof Promise) return this.#overLater(done, call, writes)
    this.#over(call, writes)
    return done
  }

  #overLater<T>(done: Promise<T>, call: PendingCall, writes: boolean): Promise<T> {
    return done.then(
      (value) => {
        this.#over(call, writes)
        return value
      },
      (error: unknown) => {
        this.#over(undefined, writes)
        throw error
      },
    )
  }

  /** `call` is undefined if its executor was lost. */
  #over(call: PendingCall | undefined, writes: boolean): void {
    if (call !== undefined) call.runsSince = undefined
    call?.endPoisonCheck?.()
    this.#running--
    if (writes) this.#writing--
    // It may have changed a field of the object, which makes no record.
    if (writes && this.#init.info.volatile.size > 0)
      this.#init.services.observers.tell(this.#init.entry.key, 'changed')
    this.#init.returned()
  }

  #commit(
    call: PendingCall,
    { result, patches, hasCalledOut }: Done,
    added: readonly TaskQueueChange[],
    label = call.alarm === undefined ? call.frame.method : `#alarm ${call.frame.method}`,
  ): void {
    const { log, taskQueue, executor, gate } = this.#init
    const { id, lowWaterMarks, key, retryOf } = call.frame
    const kept = isSend(id) ? NOTHING : result
    const settled = hasCaller(call)
      ? { caller: id.caller, n: id.n, path: id.path, lowWaterMarks, result: kept, retryOf }
      : undefined
    const ending = this.#mayBeEntered(call) ? this.#init.entered().returned(call, result) : undefined
    const line = call.frame.method === RESTORE ? lineOfRestore(log, this.#init.services) : ending?.line
    const changes = [...taskQueue.settled(), ...added]
    if (ending !== undefined) changes.push(...ending.changes)
    this.recordEarlierTries(call)
    log.keys?.forget(this.#init.services.taskQueue.clock.wall())
    if (log.absence === 'provisional') this.#comeIntoBeing()
    const isKnown =
      hasCalledOut || call.checkpoints || added.length > 0 || !hasCaller(call) || call.endClaim !== undefined
    // Only a call of which no other actor knows may be lost [relaxed-only-to-caller].
    const relaxed = isKnown ? undefined : gate.relaxed(call.frame)
    const deferred = relaxed !== undefined
    this.#record(changes, patches, () => {
      log.commit(patches, ending?.call ?? settled, changes, deferred, label, line)
      call.isRecorded = true
    })
    // An alarm is how an actor follows the clock, which no read set has.
    if (call.alarm !== undefined) this.#init.services.observers.tell(this.#init.entry.key, 'invalidated')
    executor.notify(false)
    const record = log.sequence
    const opening = deferred ? gate.defer(relaxed) : gate.written(record)
    this.#freed?.reclaim(log)
    this.#answer(call, { kind: 'result', result }, opening)
    if (key === undefined) return
    // Repeats that have waited share the answer [repeats-share-answer].
    for (const repeat of this.#init.pending.takeRepeats(call))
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

  #mayBeEntered(call: PendingCall): boolean {
    return isStoredFirst(this.#kindOf(call)) || this.#hasEntered(call)
  }

  #kindOf({ frame, alarm }: PendingCall): CallKind {
    return kindOf(
      frame,
      alarm === undefined && !isFromTaskQueue(frame.id) && this.#init.info.readOnly.has(frame.method),
    )
  }

  /** The column of a run that has thrown in call/repeat-rules.ts, and the error for its callers. */
  #outcomeOf(call: PendingCall, thrown: ErrorFrame): readonly [RunOutcome, ErrorFrame] {
    const { pending, services } = this.#init
    const { id, actor, method } = call.frame
    const [outcome, error] = call.nested?.threw(thrown) ?? ['threw', thrown]
    // Only its app can repeat a plain call, and that learns more from the error itself.
    if (outcome === 'ambiguous') return [outcome, this.#kindOf(call) === 'plain' ? thrown : error]
    // A call that always takes too long would hold back the undoing of its caller for ever.
    if (
      outcome === 'unanswered' &&
      isFromTaskQueue(id) &&
      services.clock.wall() > call.frame.seed.at + FINISH_MS
    )
      return ['overran', error]
    if (services.clock.now() < call.deadline && !call.cancellation.isCancelled)
      return [outcome === 'threw' && pending.awaited(call) === undefined ? 'unheard' : outcome, error]
    if (isFromTaskQueue(id) || (call.checkpoints && isStoredFirst(this.#kindOf(call))))
      return ['overran', error]
    const message = `${actor}.${method} did not end in time. Give the call a larger timeoutMs`
    return [
      'aborted',
      id.path === '' ? error : toFrame(new CallTimeoutError(message, { executed: 'unknown' })),
    ]
  }

  #threw(call: PendingCall, thrown: ErrorFrame, base: number, gate: Gate): void {
    if (!call.overtakes) this.spoil() // [failure-discards-object]: the method may have left its fields half changed
    const { id, method } = call.frame
    const { pending, entered, gate: output, services, entry } = this.#init
    const [kind, [outcome, error]] = [this.#kindOf(call), this.#outcomeOf(call, thrown)]
    const rule = ruleFor(kind, outcome)
    const ending =
      call.nested && this.#mayBeEntered(call)
        ? entered().threw(call, rule, error, pending.awaited(call)?.frame)
        : undefined
    const record = ending === undefined ? base : this.#recordError(call, ending)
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
      this.#answer(call, { ...answer, ...waits, error: { ...error, executed: 'unknown' } }, opening())
    } else {
      // A repeat that came too late to prevent the cancellation runs by itself [repeats-share-answer].
      const repeats = call.cancellation.isCancelled ? [] : pending.takeRepeats(call)
      for (const each of [call, ...repeats]) this.#answerUnrecorded(each, answer, record, opening())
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
  #recordError(call: PendingCall, { line, call: settled, changes }: Ending): number {
    const { log } = this.#init
    const label = `#threw ${call.frame.method}`
    this.#record(changes, undefined, () => log.commit(undefined, settled, changes, false, label, line))
    return log.sequence
  }

  /** Caches the answer [cache-unwritten-answers]. Not for runs from the task queue, whose retries must run again. */
  #answerUnrecorded(call: PendingCall, answer: Answer, base: number, gate: Gate): void {
    if (hasCaller(call)) this.#init.answeredCalls.addUnrecorded(call.frame, base, answer)
    this.#answer(call, answer, gate)
  }

  #answer(call: PendingCall, answer: Answer, gate: Gate): void {
    const { pending, gate: output, services } = this.#init
    const bytes = payloadOf(answer)
    if (bytes >= LARGE_PAYLOAD_BYTES) {
      pending.addBytes(call, bytes)
      this.#largeMethods = (this.#largeMethods ?? new Set<string>()).add(call.frame.method)
    }
    const costMs = Math.floor(call.costMs)
    const timed = costMs > 0 ? { ...answer, costMs } : answer
    // A controller may make thousands of short calls to its workers, and its own caller has to wait for all of them.
    const isComputed = call.frame.chain.length > 0 && isComputation(call, services.clock.now())
    const marked = isComputed ? { ...timed, isComputed } : timed
    output.answer(marked, gate, (final) => pending.answer(call, final))
  }
}
