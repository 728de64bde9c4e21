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
// A method that writes to other actors leaves records before its own (write-run.ts). One that returns a checkpoint gets a record
// for that, and runs again in the same turn (checkpoints.ts).
//
// A read takes `#read`, and gets its state from the output gate. Between a method and its record, two things can still refuse
// a change: the guards of the class (`#checked`), and a full disk (full-disk.ts). Most methods are synchronous, and should not
// pay for a promise. So the functions here return `MaybePending`, which is a promise only if there is something to wait for.
//
// - [failure-ends-one-call] Whatever fails while a call runs or is answered ends only that call, with the error. If the call has
//   a record already, the live actor ends instead, and its successor finds the answer in the log.
// - [first-success-creates] An actor exists from the record of its first call that returns. If that call throws, the
//   provisional actor is deleted with all that `onActivate` did, and only the answer stays.

import { LARGE_PAYLOAD_BYTES } from '../../../../checkpoint/records/call-table.ts'
import { decodeUser, encode } from '../../../../checkpoint/records/codec.ts'
import { decodeInitial } from '../../../../checkpoint/records/large-value.ts'
import type { Bytes } from '../../../../checkpoint/records/rope.ts'
import type {
  CallEntry,
  PreparedEntry,
  TaskQueue,
  TaskQueueChange,
} from '../../../../checkpoint/records/task-queue.ts'
import { typeOfActor } from '../../../../mesh/ids.ts'
import { invariant, must } from '../../../../mesh/invariant.ts'
import { methodRan } from '../../../api/channels.ts'
import { MeshError } from '../../../api/errors.ts'
import { billedTime } from '../../../ports/timing.ts'
import { type RunSpan, tracing } from '../../../ports/tracing.ts'
import { mark } from '../../../scheduling/blocked-loop.ts'
import { dropped } from '../../call/call-errors.ts'
import { DEFAULT_TIMEOUT_MS } from '../../call/long-calls.ts'
import { GRACE_MS } from '../../call/nested-calls.ts'
import { ruleFor } from '../../call/repeat-rules.ts'
import type { CallScopeInit, RunOutput } from '../../call/scope.ts'
import { withNewFields } from '../../draft/new-fields.ts'
import {
  ExecutorLost,
  type Invocation,
  type MethodOutcome,
  type MethodSuccess,
  RunAgain,
  type StateVersion,
  versionOf,
} from '../../execute/executor.ts'
import { explain } from '../../execute/method-errors.ts'
import type { Answer, AnswerGate, ErrorAnswer } from '../../messages/frames.ts'
import { type ErrorFrame, plainError, textOf, toFrame } from '../../messages/remote-error.ts'
import { isWanted } from '../../task-queue/alarms.ts'
import { checkOrder, isApplied } from '../../task-queue/failed-work.ts'
import { listsOf, type TaskQueueDraft } from '../../task-queue/task-queue-draft.ts'
import { changesAlarms, changesSectionsVisibly } from '../../task-queue/task-queue-runner.ts'
import type { TransactionCalls } from '../../transaction/calls.ts'
import { aborted } from '../../transaction/limits.ts'
import { CREATE, isForRuntime } from '../../type/reserved.ts'
import { argumentsFor, needsConversion } from '../../type/stored-work.ts'
import { type AnsweredCalls, payloadOf, rememberedBytes } from '../answers/answered-calls.ts'
import { type CallEnding, trailIsGone } from '../answers/entered-calls.ts'
import { emittingBehind, once } from '../answers/output-gate.ts'
import { callsOfRead, isRead, kindOfCall, outcomeOfThrow } from '../answers/repeats.ts'
import { seedOfRun } from '../calls/own-runs.ts'
import {
  type CompanionRun,
  type HeldLock,
  type IncomingCall,
  isComputation,
  isResumedAlone,
  type MethodCall,
  type PendingCall,
  type ResumableCall,
} from '../calls/pending-calls.ts'
import { blamedFor } from '../poison/poison-checks.ts'
import { isSend } from '../shared/callers.ts'
import { FreedSpace, FullDiskWrite } from '../shared/full-disk.ts'
import type { ChangeGuard } from '../shared/guards.ts'
import { type ActorModule, type SystemMethod, systemMethodOf } from './actor-module.ts'
import { type CheckpointParts, endedByAdmin, noteProgress, passCheckpoint } from './checkpoints.ts'
import { checkCall } from './guarded-changes.ts'
import { RunMeter } from './measured.ts'
import { deletionOf, endTrial, replacementIn, replacing, tasksOfRestore } from './system-calls.ts'
import { convertFor, heldAnswer } from './work-conversion.ts'
import { WriteRun } from './write-run.ts'

/** Replaces the result of a send, which nobody reads. A target remembers a call of each sender, so results would add up. */
const NOTHING = new Uint8Array()

const SKIPPED: Answer = { kind: 'retry', why: 'its companion has skipped it' }
const ENDED: Answer = { kind: 'retry', why: 'a repeat has ended it' }

type Changes = readonly TaskQueueChange[]
type Returned = MethodOutcome | Promise<MethodOutcome>

/** The newest run of a write. Nothing else may refer to what it has returned, because a checkpoint can have gigabytes. */
interface LatestRun {
  run: WriteRun
  returned?: Returned
}

/** What the kinds of runs have different in their scopes. */
type RunScope = Partial<CallScopeInit> &
  Pick<CallScopeInit, 'gate'> & { readonly taskQueue: TaskQueueDraft | undefined }

/** A promise only if the work is not done yet, so that a synchronous method pays for no promise. */
export type MaybePending = Promise<void> | undefined

/** Calls `then` at once with a plain value, and later with the value of a promise. */
function after<T>(value: T | Promise<T>, then: (value: T) => void): MaybePending {
  if (value instanceof Promise) return value.then(then)
  then(value)
  return undefined
}

/** The outcome of a method in a transaction. Resolves as soon as the attempt fails, without waiting for the method. */
async function inTransaction(
  calls: TransactionCalls,
  returned: MethodOutcome | Promise<MethodOutcome>,
): Promise<MethodOutcome> {
  return (
    (await calls.outcomeOf(returned)) ?? {
      error: toFrame(must(calls.failure, 'the failure of an attempt').error ?? aborted()),
    }
  )
}

const isCheckpoint = (outcome: MethodOutcome): outcome is MethodSuccess =>
  'result' in outcome && outcome.checkpoint !== undefined

/** The `emit` of a write. Its outputs wait for the run's record. */
const holdingFor =
  (call: MethodCall) =>
  (output: RunOutput): void => {
    call.outputs ??= []
    call.outputs.push(output)
  }

/** Whether a call whose last run has stored nothing has changed something before: at a checkpoint, or in another actor. */
function hasChanged(call: MethodCall): boolean {
  if (call.source === 'companion') return false
  const { checkpoints, nested, frame } = call
  if (checkpoints !== undefined || nested?.effects !== undefined) return true
  // The keys of its writes may follow from `context.idempotencyKey`, which only a send or a keyed call keeps when it is retried.
  return nested?.hasKeyedEffects === true && frame.key === undefined && !isSend(frame.id)
}

function labelOf({ source, frame: { method } }: MethodCall): string {
  if (source === 'caller') return method
  return source === 'alarm' ? `#alarm ${method}` : `#hook ${method}`
}

export interface ExecutionInit extends CheckpointParts {
  readonly modules: readonly ActorModule[]
  readonly answeredCalls: AnsweredCalls
  /** Runs a call that belongs to a transaction, or is one. */
  readonly transact: (call: ResumableCall) => MaybePending
  /** Does the work in a turn of its own, unless the object stops first. */
  readonly inTurn: (work: () => void) => void
  /** Starts a read again, as if it had just arrived. */
  readonly readAgain: (call: IncomingCall) => void
  /** Called whenever a method has returned. */
  readonly returned: () => void
  readonly stateChanged: () => void
  readonly settled: () => void
  readonly spoiled: () => void
}

/** What a method sees and uses in a transaction. */
export interface JoinedTransaction {
  readonly calls: TransactionCalls
  readonly base: StateVersion
  readonly stored: TaskQueue
  /** Undefined for a read. */
  readonly draft: TaskQueueDraft | undefined
  readonly scope: Omit<Partial<CallScopeInit>, 'taskQueue'>
}

export class Execution {
  readonly #init: ExecutionInit
  readonly #guards: readonly ChangeGuard[]
  #running = 0
  #writing = 0
  /** The write that has neither been recorded nor failed. It may have left `writing` some microtasks ago. */
  #writer: MethodCall | undefined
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

  /** The number of methods that have not returned. */
  get running(): number {
    return this.#running
  }
  /** The number of running methods that may change the state. */
  get writing(): number {
    return this.#writing
  }
  /** Whether the object may have a change that the log does not have yet. */
  get isChanging(): boolean {
    return this.#writing > 0 || this.#writer !== undefined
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
    if (call.begun || !this.#largeMethods?.has(method)) return false
    if (system || transaction || isSend(id) || this.#entryOf(call)) return false
    const { log, info, pending, services } = this.#init
    if (isForRuntime(info.name)) return false
    if (services.backlog.isFull && pending.size > 1) return true
    return !info.readOnly.has(method) && rememberedBytes(log, id.caller) >= services.limits.pendingBytes / 4
  }

  /** Runs the call, and records and answers it. Never throws or rejects for a failure of the call [failure-ends-one-call]. */
  run(call: MethodCall): MaybePending {
    const { log, isOver, info, lost, gate } = this.#init
    const { sequence } = log
    const failed = (error: unknown): void => {
      if (this.#writer === call) this.#writer = undefined
      if (isOver() || error instanceof ExecutorLost) return // The activation answers the callers of a lost object.
      if (call.isRecorded) lost(`it failed: ${textOf(error)}`)
      else {
        const explained = toFrame(explain(info, call.frame.method, error))
        this.#threw(call, explained, sequence, gate.whenConfirmed(sequence))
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

  /** Records a change that belongs to no call, such as that of a hook. */
  recordOwn(patches: Bytes | undefined, changes: Changes, label: string): void {
    this.#record(changes, patches, () => this.#init.log.commit(patches, undefined, changes, false, label))
  }

  /** Counts a transaction's lock as a running write, until `ended`. */
  async occupy(turn: HeldLock, ended: Promise<void>): Promise<void> {
    await this.#busy(() => ended, turn, true)
  }

  /** Runs a method of a transaction, and records nothing. Undefined if the attempt has failed. */
  async runJoined(call: ResumableCall, joined: JoinedTransaction): Promise<MethodOutcome | undefined> {
    const { log, gate, info, services } = this.#init
    const { base, draft, calls, stored } = joined
    const scope: RunScope = {
      gate: () => gate.confirmed(log.sequence),
      taskQueue: draft,
      lease: undefined,
      lists: draft ? undefined : listsOf(stored, info, services.taskQueue),
      emit: draft && holdingFor(call),
      ...joined.scope,
    }
    const run = (span: RunSpan | undefined): Returned =>
      inTransaction(calls, this.#invoke(call, draft ? 'write' : 'read', base, scope, span))
    const outcome = await this.#measured(call, draft !== undefined, run, calls.waits)
    return calls.failure ? undefined : outcome
  }

  /** Records and answers the root call of a transaction, as if an ordinary method had ended with `outcome`. */
  conclude(call: ResumableCall, outcome: MethodOutcome, changes: Changes = [], method = ''): void {
    const { log, gate, isOver } = this.#init
    if (isOver()) return
    if ('result' in outcome && isRead(this.#init, call))
      this.#answer(call, { kind: 'result', result: outcome.result }, gate.whenConfirmed())
    else this.#hasWritten(call, log.sequence, outcome, changes, call.frame.system && `#transaction ${method}`)
  }

  /** Like {@link conclude}, but makes a record even without a change, because a repeat must not change the other actors again. */
  concludeTied(call: ResumableCall, outcome: MethodSuccess, changes: Changes, method: string): void {
    this.#commit(call, outcome, changes, call.frame.system && `#transaction ${method}`)
  }

  /** Applies a participant's part of a transaction, and resolves its prepared entry if it has one. */
  recordPart({ patches, tasks, method }: Pick<PreparedEntry, 'patches' | 'tasks' | 'method'>): void {
    const changes: Changes = this.#init.log.taskQueue.prepared ? [['resolved'], ...tasks] : tasks
    this.createIfProvisional()
    this.recordOwn(patches, changes, `#transaction ${method}`)
    this.#init.executor.notify(false)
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

  // From a call's source to its method

  #begin(call: MethodCall): MaybePending {
    if (call.source === 'companion') return this.#runForCompanion(call)
    const { info, log, pending } = this.#init
    const entry = this.#entryOf(call)
    if (isResumedAlone(call) && entry?.isPaused !== false) return void pending.answer(call, ENDED)
    // Go on with the stored arguments. A checkpoint may have replaced them, and a repeat may come from another release.
    // Up to 0.5, an interrupted call has left its arguments to the repeat.
    if (entry?.args.length) call.frame = { ...call.frame, args: entry.args, version: entry.version }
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
      return void this.#commit(call, { result: NOTHING, patches: undefined, hasCalledOut: true }, [])
    if (frame.retryOf && entry?.isPaused !== false) checkOrder(frame.retryOf, log.calls, services.isGone)
    if (frame.resumes && !entry) throw trailIsGone(frame)
    const ofModule = systemMethodOf(modules, frame)
    if (ofModule !== undefined) return void this.#runSystemMethod(call, ofModule)
    if (frame.method === CREATE) return this.#create(call)
    if (frame.system) return this.#runSystemCall(call)
    if (!info.readOnly.has(frame.method)) return this.#write(call, entry)
    return info.transactions.has(frame.method) ? transact(call) : this.#read(call)
  }

  /** Converts the arguments that another release has stored. False if that fails: then the call is answered, and has to wait. */
  #convert(call: ResumableCall): boolean {
    const { info, entry, services } = this.#init
    const { frame } = call
    try {
      const args = convertFor(services, entry, frame, () => argumentsFor(info, frame, services.makeRef))
      call.frame = { ...frame, args, version: undefined }
      return true
    } catch (error) {
      this.#refuse(call, heldAnswer(error))
      return false
    }
  }

  #entryOf({ frame }: ResumableCall): CallEntry | undefined {
    const { log, entered } = this.#init
    return log.taskQueue.callCount === 0 || frame.transaction ? undefined : entered().entryOf(frame)
  }

  // Reads

  #read(call: IncomingCall): MaybePending {
    const { log, gate, info } = this.#init
    const base = log.sequence
    const unchanged = once(gate.unchanged(call.frame, base))
    const outcome = call.begun ? this.#takeOver(call, call.begun) : this.#runRead(call, base)
    const read = after(outcome, (done) => this.#hasRead(call, base, unchanged, done))
    return info.isolation ? read?.catch((error) => this.#readFailed(call, error)) : read
  }

  #runRead(call: IncomingCall, base: number): Returned {
    const { log, info, services, gate: output } = this.#init
    const gate = (): Promise<void> => output.confirmed(base)
    const calls = callsOfRead(call.frame)
    call.nested = calls
    const lists = listsOf(log.taskQueue, info, services.taskQueue)
    const scope = {
      calls,
      seed: calls.init.seed,
      gate,
      taskQueue: undefined,
      lists,
      emit: emittingBehind(gate),
    }
    return this.#measured(call, false, (span) =>
      this.#untilDropped(call, this.#invoke(call, 'read', versionOf(log), scope, span)),
    )
  }

  /** Waits for a read that began while the actor slept (sleeping-reader.ts), as if the read had begun here. */
  async #takeOver(call: IncomingCall, begun: Returned): Promise<MethodOutcome> {
    call.begun = undefined
    call.runsSince = this.#init.services.clock.now()
    return this.#busy(() => this.#untilDropped(call, Promise.resolve(begun)), call, false)
  }

  /** A read in a worker may have to run again in another thread, or lose the thread that only reads (workers/reader.ts). */
  #readFailed(call: IncomingCall, error: unknown): void {
    const { isOver, pending, readAgain } = this.#init
    const isLost = error instanceof ExecutorLost
    if (isOver() || !(isLost || error instanceof RunAgain)) throw error
    call.runsSince = undefined
    if (!isLost) return readAgain(call)
    call.endPoisonCheck?.(true)
    pending.answer(call, { kind: 'lost', why: error.message })
  }

  #hasRead(call: IncomingCall, base: number, unchanged: AnswerGate, outcome: MethodOutcome): void {
    const { isOver, pending, gate } = this.#init
    if (isOver() || !pending.has(call)) return
    if ('error' in outcome) return this.#threw(call, outcome.error, base, unchanged)
    const { result, hasCalledOut } = outcome
    this.#answer(call, { kind: 'result', result }, hasCalledOut ? gate.whenConfirmed(base) : unchanged)
  }

  // Writes

  #runForCompanion(call: CompanionRun): MaybePending {
    const { log, taskQueue, gate, pending, services } = this.#init
    if (this.#refusesForDisk(call, false)) return undefined
    const base = log.sequence
    const draft = taskQueue.draft(undefined)
    const args = call.run.begin(draft)
    if (args === undefined) return void pending.answer(call, SKIPPED)
    call.frame = { ...call.frame, args }
    call.awaitedUntil = services.clock.now() + DEFAULT_TIMEOUT_MS
    call.deadline = call.awaitedUntil
    const seed = () => seedOfRun(call.frame)
    const scope: RunScope = {
      seed,
      gate: () => gate.confirmed(base),
      taskQueue: draft,
      emit: holdingFor(call),
      gateAhead: (isUnchanged) => this.#gateAhead(call, draft.changes.length > 0, isUnchanged),
    }
    this.#writer = call
    const outcome = this.#measured(call, true, (span) => {
      const returned = this.#untilDropped(call, this.#invoke(call, 'write', versionOf(log), scope, span))
      return this.#checked(call, returned, () => draft)
    })
    return after(outcome, (done) => this.#hasWritten(call, base, done, draft.changes))
  }

  #write(call: ResumableCall, entry: CallEntry | undefined): MaybePending {
    const { info, transact } = this.#init
    if (this.#refusesForDisk(call, entry !== undefined || call.source === 'alarm')) return undefined
    // If an earlier release, in which the method was no transaction, has left the call half done, finish it as an ordinary write.
    if (entry === undefined && info.transactions.has(call.frame.method)) {
      call.fullDisk = undefined // Each participant checks its own change against the full disk when it votes.
      return transact(call)
    }
    if (entry !== undefined) this.#takeUp(call, entry)
    const latest: LatestRun = { run: this.#nextRun(call) }
    this.#writer = call
    const outcome = this.#measured(call, true, (span) => {
      const first = this.#runOnce(call, latest.run, span)
      const mayGoOn = first instanceof Promise || isCheckpoint(first)
      latest.returned = first
      const last = mayGoOn ? this.#untilDropped(call, this.#runToEnd(call, latest, span)) : first
      return this.#checked(call, last, () => latest.run.draft)
    })
    return after(outcome, (done) => {
      const { run } = latest
      if ('error' in done) run.stage = 'failed'
      this.#hasWritten(call, run.base, done, run.draft.changes)
    })
  }

  /** True if the call is refused, because a disk is full. `mustFinish`: the task queue has promised to run the call. */
  #refusesForDisk(call: MethodCall, mustFinish: boolean): boolean {
    const { quota } = this.#init.services.mesh
    if (!quota.isFull) return false
    call.fullDisk = new FullDiskWrite(call.frame, quota, mustFinish)
    if (!call.fullDisk.mayBegin) this.#refuse(call, call.fullDisk.refusal)
    return !call.fullDisk.mayBegin
  }

  /** Lets the call go on where an earlier run has left it. */
  #takeUp(call: ResumableCall, entry: CallEntry): void {
    const { progress, isPaused } = entry
    this.#init.entered().takeUp(call, entry)
    if (progress !== undefined) noteProgress(this.#init, call, progress)
    if (progress?.isReplaced && !isPaused) throw endedByAdmin(call.frame)
  }

  #nextRun(call: ResumableCall): WriteRun {
    const run = new WriteRun(this.#init, call, this.#entryOf(call))
    call.nested = run.calls
    return run
  }

  /** Runs the method until it returns, throws or takes a checkpoint. Fails it if it has left its trail [rerun-follows-trail]. */
  #runOnce(call: ResumableCall, run: WriteRun, span: RunSpan | undefined): Returned {
    const { log, gate } = this.#init
    const { calls, draft, base } = run
    const isDoomed = run.lines.length > 0 && calls.mismatch
    if (isDoomed) return { error: isDoomed }
    const givenChanges = draft.changes.length // An alarm's run begins with the change that ends the alarm.
    const scope: RunScope = {
      calls,
      seed: calls.init.seed,
      gate: () => gate.confirmed(base),
      goesOn: () => run.mayCall,
      isOver: () => !run.mayCall,
      mayCheckpoint: true,
      taskQueue: draft,
      emit: holdingFor(call),
      gateAhead: (isUnchanged) => this.#gateAhead(call, draft.changes.length > givenChanges, isUnchanged),
    }
    const ended = (outcome: MethodOutcome): MethodOutcome => {
      if (!run.isRunning) return outcome
      const mismatch = calls.end('error' in outcome && call.cancellation.isCancelled)
      run.stage = mismatch || 'error' in outcome ? 'failed' : 'returned'
      return mismatch ? { error: mismatch } : outcome
    }
    const returned = this.#invoke(call, 'write', versionOf(log), scope, span)
    return returned instanceof Promise ? returned.then(ended) : ended(returned)
  }

  /** See `CallScopeInit.gateAhead`. No policy relaxes a change of the task queue [relaxed-only-to-caller]. */
  #gateAhead(call: MethodCall, hasChangedTasks: boolean, isUnchanged: boolean): AnswerGate | undefined {
    const { gate, log, isOver } = this.#init
    if (hasChangedTasks || isOver() || call.runsSince === undefined) return undefined
    if (!isUnchanged && gate.relaxed(call.frame) === undefined) return undefined
    return gate.ofUnchangedRun(call.frame, log.sequence)
  }

  /** Runs the method again after each checkpoint, in the same turn. `latest` gets each new run. */
  async #runToEnd(call: ResumableCall, latest: LatestRun, span: RunSpan | undefined): Promise<MethodOutcome> {
    let outcome = await must(latest.returned, 'the first run')
    while (isCheckpoint(outcome)) {
      try {
        await passCheckpoint(this.#init, call, latest.run, outcome)
      } catch (error) {
        return { error: toFrame(error) }
      }
      this.#init.settled()
      latest.run = this.#nextRun(call)
      latest.returned = this.#runOnce(call, latest.run, span)
      outcome = await latest.returned
    }
    return outcome
  }

  /** Shows a write's change to the guards, and turns their refusal into the method's error. {@link run} ends the claims. */
  #checked(call: MethodCall, outcome: Returned, draft: () => TaskQueueDraft): Returned {
    if (this.#guards.length === 0) return outcome
    if (outcome instanceof Promise) return outcome.then((done) => this.#checked(call, done, draft))
    if ('error' in outcome || this.#init.isOver()) return outcome
    const refused = (error: unknown): MethodOutcome => {
      call.hasReturned = false
      return { error: toFrame(error) }
    }
    try {
      const checking = checkCall(this.#init, call, outcome.patches, draft().changes)
      return checking?.then(() => outcome, refused) ?? outcome
    } catch (error) {
      return refused(error)
    }
  }

  #hasWritten(call: MethodCall, base: number, outcome: MethodOutcome, tasks: Changes, label?: string): void {
    const { isOver, gate, log, services } = this.#init
    if (this.#writer === call) this.#writer = undefined
    if (isOver()) return
    if (call.fullDisk?.fits(call.frame, outcome, tasks, log.state, services.makeRef) === false) {
      this.spoil()
      return this.#refuse(call, call.fullDisk.refusal)
    }
    if ('error' in outcome) {
      this.#threw(call, outcome.error, base, this.#unchanged(call, base))
      // Tell the executor now, or the next call could go to a thread that is still busy with the cancelled method.
      if (call.cancellation.isCancelled) this.#init.executor.dropped?.()
      return
    }
    const { result, patches, hasCalledOut } = outcome
    if (patches !== undefined || tasks.length > 0 || log.absence === 'provisional')
      return this.#commit(call, outcome, tasks, label)
    const isEntered = call.source !== 'companion' && call.isEntered
    if (isEntered || ruleFor(kindOfCall(this.#init, call), 'returned').record === 'result')
      return this.#commit(call, outcome, tasks, label, call.frame.id.path !== '' && !hasChanged(call))
    const passed = hasCalledOut ? gate.whenConfirmed(base) : this.#unchanged(call, base)
    this.#answerUnrecorded(call, { kind: 'result', result }, base, passed)
  }

  #unchanged(call: MethodCall, base: number): AnswerGate {
    const { gate } = this.#init
    const { source, frame } = call
    return source === 'companion' ? gate.ofUnchangedRun(frame, base) : once(gate.unchanged(frame, base))
  }

  // System calls

  #create(call: IncomingCall): MaybePending {
    if (this.#init.log.absence !== 'provisional')
      throw new MeshError('BAD_INPUT', `${call.frame.actor} exists, so it can't be created`)
    const done = { result: encode(undefined), patches: undefined, hasCalledOut: true }
    const checking = checkCall(this.#init, call, undefined)
    return after(checking && this.#busy(() => checking, call, true), () => {
      if (!this.#init.isOver()) this.#commit(call, done, [], '#create ')
    })
  }

  #runSystemMethod(call: IncomingCall, method: SystemMethod): void {
    const { entry, taskQueue, services } = this.#init
    const tasks = taskQueue.draft(undefined)
    const args = decodeUser(call.frame.args, services.makeRef) as unknown[]
    const { result, label } = method({ actor: entry.key, args, tasks })
    this.#commit(call, { result, patches: undefined, hasCalledOut: true }, tasks.changes, label)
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
    const { replacement, patches } = await this.#busy(prepare, call, true)
    if (isOver()) return
    this.spoil() // The object's fields still have the former state.
    const done = { result: encode(log.sequence + 1), patches, hasCalledOut: true }
    this.#commit(call, done, tasksOfRestore(log.taskQueue, replacement), replacement.label)
  }

  // What all runs share

  /**
   * Counts and measures `work`, which runs the call's method. Throws or rejects only if the executor is lost: then this live actor
   * is being replaced.
   */
  #measured(
    call: MethodCall,
    writes: boolean,
    work: (span: RunSpan | undefined) => Returned,
    waits = this.#init.services.waits(call.frame.actor),
  ): Returned {
    const { services, info } = this.#init
    const { actor, method, trace } = call.frame
    call.waits = waits
    if (info.isolation !== undefined) call.isInThread = true
    const span = tracing.tracer?.run({ type: typeOfActor(actor), method }, trace)
    const since = services.clock.now()
    call.runsSince = since
    call.costMs = 0
    const outcome = this.#busy(() => work(span), call, writes)
    if (!methodRan.hasSubscribers && span === undefined) return outcome
    this.#meter ??= new RunMeter(this.#init)
    return this.#meter.measure(call, since, span, outcome)
  }

  /** Calls the method once, in a new scope. */
  #invoke(
    call: MethodCall,
    kind: Invocation['kind'],
    base: StateVersion,
    own: RunScope,
    span: RunSpan | undefined,
  ): Returned {
    const { isOver, executor, services } = this.#init
    const { frame, deadline, cancellation, waits } = call
    const { actor, method, isTimed } = frame
    const scope: CallScopeInit = {
      chain: [...frame.chain, actor],
      deadline,
      lease: call,
      isTimed,
      cancellation,
      // A nested call that the method has not awaited may still wait at the output gate when the method returns.
      goesOn: () => !isOver() && (call.runsSince !== undefined || call.hasReturned === true),
      waits,
      span,
      ...own,
    }
    own.taskQueue?.runsFor(scope.seed)
    const since = billedTime(services.clock)
    mark()
    const returned = executor.run({
      kind,
      method,
      args: (call.source !== 'companion' && call.nextArgs) || frame.args,
      blamed: blamedFor(frame),
      overtakes: call.source === 'caller' && call.overtakes,
      extension: call.source === 'companion' ? call.run.extension : undefined,
      base,
      scope,
    })
    mark(actor, method)
    call.costMs += billedTime(services.clock) - since
    return returned
  }

  /** A method that ignores its abort signal counts as having thrown. It may keep running, but its draft is discarded. */
  #untilDropped(call: MethodCall, returned: Returned): Returned {
    const { pending, entry, services } = this.#init
    const ended = (outcome: MethodOutcome): MethodOutcome => {
      call.hasReturned = 'result' in outcome
      return outcome
    }
    if (!(returned instanceof Promise)) return ended(returned)
    return pending.whileWanted(call, returned).then((outcome) => {
      mark(entry.key, call.frame.method, true)
      if (outcome !== undefined) return ended(outcome)
      const mismatch = call.nested?.end(true) // The method may have stood still because its trail held a request back.
      if (mismatch !== undefined) return { error: mismatch }
      const error = dropped(entry.key, call.frame.method, GRACE_MS)
      services.warn(entry, 'a method did not end when it was aborted', error)
      return { error: toFrame(error) }
    })
  }

  /** Counts `work` in `running`, and if it `writes` in `writing`, until it has ended. */
  #busy<T>(work: () => T | Promise<T>, call: PendingCall, writes: boolean): T | Promise<T> {
    this.#running++
    if (writes) this.#writing++
    let done: T | Promise<T>
    try {
      done = work()
    } catch (error) {
      this.#end(undefined, writes)
      throw error
    }
    if (done instanceof Promise) return this.#endLater(done, call, writes)
    this.#end(call, writes)
    return done
  }

  #endLater<T>(done: Promise<T>, call: PendingCall, writes: boolean): Promise<T> {
    return done.then(
      (value) => {
        this.#end(call, writes)
        return value
      },
      (error: unknown) => {
        this.#end(undefined, writes)
        throw error
      },
    )
  }

  /** `call` is undefined if the work has thrown, as when the executor is lost. The call then still counts as having begun. */
  #end(call: PendingCall | undefined, writes: boolean): void {
    if (call !== undefined) call.runsSince = undefined
    if (call?.source !== 'lock') call?.endPoisonCheck?.()
    this.#running--
    if (writes) this.#writing--
    invariant(this.#writing >= 0 && this.#running >= this.#writing, 'each method ends only once')
    // A write may have set a `volatile` field. That makes no record, so `#record` would not tell the observers.
    if (writes && this.#init.info.volatile.size > 0)
      this.#init.services.observers.tell(this.#init.entry.key, 'changed')
    this.#init.returned()
  }

  // Records and answers

  /** `isUnchanged`: the call is a nested write that has changed nothing [nested-write-leaves-record]. */
  #commit(
    call: MethodCall,
    { result, patches, hasCalledOut }: MethodSuccess,
    added: Changes,
    label = labelOf(call),
    isUnchanged = false,
  ): void {
    const { log, taskQueue, executor, gate, isOver, services, pending } = this.#init
    invariant(!isOver(), '[dropped-object-is-silent]')
    invariant(!call.isRecorded, '[exactly-once-in-state]: a call has only one record')
    const { id, lowWaterMarks, key, retryOf } = call.frame
    const given = isSend(id) ? NOTHING : result
    const settled =
      call.source === 'caller'
        ? { caller: id.caller, n: id.n, path: id.path, lowWaterMarks, result: given, retryOf }
        : undefined
    const isEntered = call.source !== 'companion' && call.isEntered
    const ending =
      call.source !== 'companion' && (isEntered || key)
        ? this.#init.entered().returned(call, result)
        : undefined
    const changes = [...taskQueue.settled(), ...added]
    if (ending !== undefined) changes.push(...ending.changes)
    log.keys?.forget(services.taskQueue.clock.wall())
    this.createIfProvisional()
    // Only a call of which no other actor knows may be answered before its record is durable [relaxed-only-to-caller].
    const isVisibleToOthers = hasCalledOut || isEntered || added.length > 0 || call.endClaim !== undefined
    const mustSync = isVisibleToOthers || call.source === 'alarm' || services.taskQueue.isLeaving() // [stop-defers-nothing]
    const relaxed = mustSync ? undefined : gate.relaxed(call.frame)
    const deferred = relaxed !== undefined
    this.#record(changes, patches, () => {
      log.commit(patches, ending?.call ?? settled, changes, deferred, label, ending?.keyEntry)
      // A dead letter has finished the call of a step, so two callers may ask again. A record has room for one.
      if (ending?.call) log.commit(undefined, settled, [], false, label)
      call.isRecorded = true
    })
    // Actors use alarms to follow the clock. No read set includes the clock, so any read may now give another result.
    if (call.source === 'alarm') services.observers.tell(this.#init.entry.key, 'invalidated')
    executor.notify(false)
    const record = log.sequence
    const opening = deferred ? gate.defer(relaxed, call.source === 'companion') : gate.written(record)
    this.#freed?.reclaim(log)
    this.#answer(
      call,
      isUnchanged ? { kind: 'result', result, isUnchanged } : { kind: 'result', result: given },
      opening,
    )
    if (key === undefined) return
    // Queued repeats with the same key get the same result, without running [repeats-share-answer].
    for (const repeat of pending.takeRepeats(call))
      this.#answer(repeat, { kind: 'result', result }, gate.written(record))
  }

  #record(changes: Changes, patches: Bytes | undefined, commit: () => void): void {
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

  #threw(call: MethodCall, thrown: ErrorFrame, base: number, gate: AnswerGate): void {
    // [failure-discards-object]: the method may have left its fields half changed.
    if (call.source !== 'caller' || !call.overtakes) this.spoil()
    const { id, method, chain, transaction } = call.frame
    const { pending, entered, gate: output, services, entry } = this.#init
    const [outcome, error] = outcomeOfThrow(this.#init, call, thrown)
    const rule = ruleFor(kindOfCall(this.#init, call), outcome)
    const isEnteredSend = call.source !== 'companion' && call.isEntered && isSend(id)
    const isHalfDone = isEnteredSend && (rule.record === 'paused' || (call.checkpoints && !call.frame.key))
    const answer: ErrorAnswer = {
      kind: 'error',
      error,
      ...(rule.answer === 'interrupted' && { isInterrupted: true }),
      ...(!hasChanged(call) && { isUnchanged: true }),
      ...(isHalfDone && { isHalfDone: true }),
    }
    const isWrite = call.source !== 'companion' && !transaction && !isRead(this.#init, call)
    const mayNeedRecord = isWrite && (call.isEntered || id.path !== '' || call.frame.key?.isSession)
    const ending = mayNeedRecord
      ? entered().threw(call, rule, answer, pending.awaited(call)?.frame)
      : undefined
    const record = ending === undefined ? base : this.#recordError(call, ending)
    const opening = (): AnswerGate => (ending === undefined ? gate : output.written(record))
    if (rule.retry === 'wait' && id.path === '' && chain.length === 0)
      services.warn(entry, `${method} waits for another actor, and will run again`, plainError(error))
    // This call will be retried under the same ID, and has to run then. So its answer is not cached.
    if (answer.isInterrupted && (id.path !== '' || rule.retry === 'wait' || rule.retry === 'finish')) {
      const waits = outcome === 'outage' && { isPostponed: true as const } // [outage-uses-no-attempt]
      this.#answer(call, { ...answer, ...waits, error: { ...error, executed: 'unknown' } }, opening())
    } else {
      // A repeat does not share the error of a cancelled call, but runs by itself [repeats-share-answer].
      const repeats = call.cancellation.isCancelled ? [] : pending.takeRepeats(call)
      for (const each of [call, ...repeats]) this.#answerUnrecorded(each, answer, record, opening())
    }
    const { log, info, inTurn } = this.#init
    if (log.absence !== 'provisional' || info.readOnly.has(method)) return
    // A failed transaction has given up its turn, and another call may be creating the actor by now. So wait for a new turn.
    if (info.transactions.has(method)) inTurn(() => this.#discard(method))
    else this.#discard(method)
  }

  /** Deletes a provisional actor [first-success-creates], unless a half-done call needs the same state for its repeat. */
  #discard(method: string): void {
    const { log } = this.#init
    if (log.absence === 'provisional' && log.taskQueue.callCount === 0)
      this.recordOwn(undefined, deletionOf(log), `#threw ${method}`)
  }

  /** Returns the record's sequence number. */
  #recordError(call: MethodCall, { keyEntry, call: settled, changes }: CallEnding): number {
    const { log } = this.#init
    const label = `#threw ${call.frame.method}`
    this.#record(changes, undefined, () => log.commit(undefined, settled, changes, false, label, keyEntry))
    return log.sequence
  }

  /** Answers without a record. Unlike an error, a refusal is not remembered, so a retry of the call may run. */
  #refuse(call: MethodCall, refusal: Answer): void {
    this.#answer(call, refusal, this.#init.gate.whenConfirmed())
  }

  /** Answers, and caches the answer for the caller's retry [cache-unwritten-answers]. */
  #answerUnrecorded(call: MethodCall, answer: Answer, base: number, gate: AnswerGate): void {
    // A caller that has not heard the answer of a resumed call has to reach the log, to withdraw the dead letter or go on.
    if (call.source === 'caller' && !isResumedAlone(call))
      this.#init.answeredCalls.addUnrecorded(call.frame, base, answer)
    this.#answer(call, answer, gate)
  }

  #answer(call: MethodCall, answer: Answer, gate: AnswerGate): void {
    const { pending, services } = this.#init
    if (call.outputs && answer.kind === 'result') for (const output of call.outputs.splice(0)) output(gate)
    if (call.source === 'companion') {
      call.gate = gate // No answer has to leave, so the run ends at once, and its companion uses the gate if it needs to.
      return pending.answer(call, answer)
    }
    const bytes = payloadOf(answer)
    if (bytes >= LARGE_PAYLOAD_BYTES) {
      pending.addBytes(call, bytes)
      this.#largeMethods = (this.#largeMethods ?? new Set<string>()).add(call.frame.method)
    }
    const costMs = Math.floor(call.costMs)
    const timed = costMs > 0 ? { ...answer, costMs } : answer
    // Tell a calling method that it has waited for a computation. Thousands of such calls, each short, then keep its lease alive.
    const isComputed = call.frame.chain.length > 0 && isComputation(call, services.clock.now())
    const marked = isComputed ? { ...timed, isComputed } : timed
    gate(() => pending.answer(call, marked))
  }
}
