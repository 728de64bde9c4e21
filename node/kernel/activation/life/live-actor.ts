// A live actor has an object at its owner, for one incarnation and epoch. It takes its calls from pending-calls.ts,
// execution.ts runs them, and output-gate.ts lets their answers leave.
//
// A call whose method returns no promise runs, and its record goes to the log, before `receive` returns, unless it has
// to wait for its turn (turns.ts). `MaybePending` marks what may take longer.
//
// - [one-write-at-a-time] Writes run one at a time, each on a draft of the state that the previous one left. The next
//   one starts when the previous one has returned, not when its record is acknowledged.
// - [retry-joins-call] A call that is running or waiting is never started again: a retry attaches to it. Otherwise it
//   takes effect twice.
// - [cancel-when-nobody-waits] A call is cancelled when nobody waits for it any more: its callers have cancelled it, or
//   their time is over. If it has not started, it never starts. If it runs, it gets a signal, and has its effect if it
//   returns within a grace period. Otherwise it is dropped, so it cannot block its actor.
// - [drain-before-leaving] An actor that has to leave begins no more writes, and answers reads until the running writes
//   have returned. Reads then get `LAST_READS_MS`, after which they start again at the next owner.

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import { isEnding } from '../../../../checkpoint/records/records.ts'
import type { AlarmEntry } from '../../../../checkpoint/records/task-queue.ts'
import { failIfBroken, invariant, must } from '../../../../mesh/invariant.ts'
import { outside } from '../../../api/running-call.ts'
import { registryOf } from '../../../driver/mesh-handle.ts'
import { sleep, within } from '../../../ports/timing.ts'
import { alarmIsGone, recreated } from '../../call/call-errors.ts'
import type { Executor } from '../../execute/executor.ts'
import { type Answer, type CallFrame, type Reply, refusal } from '../../messages/frames.ts'
import { textOf } from '../../messages/remote-error.ts'
import { MOVE_PAUSE_MS } from '../../task-queue/limits.ts'
import { TaskQueueRunner } from '../../task-queue/task-queue-runner.ts'
import { isStandIn } from '../../type/actor-entry.ts'
import { DELETE, RESTORE } from '../../type/reserved.ts'
import { AnsweredCalls } from '../answers/answered-calls.ts'
import { EnteredCalls } from '../answers/entered-calls.ts'
import { answerByKey } from '../answers/keyed-calls.ts'
import { OutputGate } from '../answers/output-gate.ts'
import { answersRepeat } from '../answers/repeats.ts'
import type { Branch } from '../branch/branch.ts'
import { Transactions } from '../branch/transactions.ts'
import { callerOf } from '../calls/admission.ts'
import {
  type IncomingCall,
  isResumedAlone,
  keepUntil,
  type MethodCall,
  markResumed,
  type ResumableCall,
  type RunningCall,
} from '../calls/call.ts'
import { attach } from '../calls/leases.ts'
import type { LiveActorInit } from '../calls/live-actor-init.ts'
import { mayOvertake, Overtaking } from '../calls/mailbox.ts'
import { frameOfRun, type OwnRun } from '../calls/own-runs.ts'
import { MOVING, type PendingCalls, TOO_LATE } from '../calls/pending-calls.ts'
import { earlierRefusal } from '../calls/refused-writes.ts'
import { SOURCES, sourceOf } from '../calls/sources.ts'
import { isParked, isQueued } from '../calls/stages.ts'
import { createsAnother, ifNoMethodFits, ownSenderOf, refusalWhileProvisional } from '../log/absent.ts'
import { ifSentToDeleted } from '../log/earlier-sends.ts'
import { isSuspect, registerSuspect, Solitude } from '../poison/suspects.ts'
import type { ActorModule, Companion, CompanionType } from '../run/actor-module.ts'
import { Execution, type ExecutionInit, type MaybePending } from '../run/execution.ts'
import { type Hook, type HookControl, runHook } from '../run/hooks.ts'
import { deletionOf, isAdminCall } from '../run/system-calls.ts'
import { tooManyAnswers } from '../shared/backlog.ts'
import { isSend } from '../shared/callers.ts'
import { type Drain, LAST_READS_MS, LONG_CALL_MS, tenureKey } from '../shared/drain.ts'
import { hasReruns } from './half-done.ts'

/** A restore waits this long for a running method, and then interrupts it. A send or an alarm has no time limit of its own. */
const HANGING_MS = 10_000

const INTERRUPTED: Answer = { kind: 'lost', why: 'the actor is moving' }

const NO_COMPANIONS: readonly Companion[] = []

/** An object goes through these in order, and may skip some. */
const STAGES = [
  /** `onActivate` runs. */
  'starting',
  'serving',
  /** Queued calls are left for the next object. Companions go on. */
  'paused',
  /** Only reads begin, until the last write returns [drain-before-leaving]. */
  'draining',
  'stopped',
  /** Methods that still run have no effect [dropped-object-is-silent]. */
  'discarded',
] as const
type LiveActorStage = (typeof STAGES)[number]

export class LiveActor {
  readonly log: ActorLog
  readonly taskQueue: TaskQueueRunner
  companions = NO_COMPANIONS
  /** The object's worker still computes for a call that was given up, so `onDeactivate` would never get to run. */
  isBlocked = false
  readonly #init: LiveActorInit
  /** `#init`, and what this object adds for its helpers. */
  readonly #parts: ExecutionInit
  readonly #pending: PendingCalls
  readonly #gate: OutputGate
  readonly #execution: Execution
  /** Made on demand. */
  #companionsByType: Map<CompanionType, Companion> | undefined
  #knownEntered: EnteredCalls | undefined
  #knownTransactions: Transactions | undefined
  #knownOvertaking: Overtaking | undefined
  /** Made for the first suspect of an object in a worker. */
  #solitude: Solitude | undefined
  #stage: LiveActorStage = 'starting'
  /** `taken` while work runs in a turn, or waits for the event loop. */
  #turn: 'taken' | 'free' = 'free'
  /** Set by `#until`, and called whenever a method has returned. */
  #returned: (() => void) | undefined
  /** Work that needs a turn but is no call, such as that of companions. It takes turns with the calls. Made on demand. */
  #otherWork: (() => Promise<void>)[] | undefined
  /** The number of running hooks and turns of companions, which change the state without `#execution`. */
  #otherWrites = 0
  #lastTurn: 'call' | 'between' = 'call'
  /** The entered call that the actor resumes first, until it has had its turn. */
  #resumed: ResumableCall | undefined
  /** After a crash of the shard's host: the methods that companions have run since. */
  #tried: Set<string> | undefined

  constructor(init: LiveActorInit, modules: readonly ActorModule[]) {
    this.#init = init
    this.log = init.log
    this.#pending = init.pending
    this.#gate = new OutputGate(init)
    this.taskQueue = new TaskQueueRunner(
      init,
      (frame, alarm) => this.#runAlarm(frame, alarm),
      this,
      () => init.delegate.deleted(),
    )
    this.#parts = {
      ...init,
      modules,
      taskQueue: this.taskQueue,
      answeredCalls: new AnsweredCalls(init, this.#gate),
      recordOwn: (...change) => this.#execution.recordOwn(...change),
      entered: () => this.#entered,
      isMoving: () => this.#stage === 'draining' || this.#shardDrain !== undefined,
      parked: () => this.#leaveParked(),
      create: () => this.#execution.createIfProvisional(),
      transact: (call) => this.#transactions.run(call),
      inTurn: (work) => this.#inTurn(work),
      readAgain: (call) => this.#readAgain(call),
      gate: this.#gate,
      isOver: () => this.#isOver,
      returned: () => {
        this.#returned?.()
        this.#solitude?.look()
      },
      stateChanged: () => {
        for (const companion of this.companions) companion.stateChanged?.()
      },
      settled: () => {
        for (const companion of this.companions) companion.settled?.()
      },
      spoil: () => this.#execution.spoil(),
      spoiled: () => {
        for (const companion of this.companions) companion.spoiled?.()
      },
    }
    this.#execution = new Execution(this.#parts)
    this.makeNeededCompanions(true)
  }

  get #entered(): EnteredCalls {
    this.#knownEntered ??= new EnteredCalls(this.#init, this.taskQueue, {
      resume: (frame, reply, alarm) => this.#resume(frame, reply, alarm),
      inTurn: (work) => this.#inTurn(work),
      commit: (changes, label) => this.#execution.recordOwn(undefined, changes, label),
      recordEarlier: (frame) => this.#parts.answeredCalls.recordEarlier(frame),
    })
    return this.#knownEntered
  }

  get #transactions(): Transactions {
    this.#knownTransactions ??= new Transactions({
      ...this.#parts,
      execution: this.#execution,
      run: (call) => outside(() => this.#run(call)),
      pump: () => this.pump(),
      isActive: () => this.#isActive,
    })
    return this.#knownTransactions
  }

  /** Undefined unless the reads of this class overtake a long method. */
  get #overtaking(): Overtaking | undefined {
    if (!mayOvertake(this.#init.info)) return undefined
    this.#knownOvertaking ??= new Overtaking(this.#init.services.clock, () => {
      const { turn } = this.#pending
      return this.isReadable && (this.executor.isComputing || turn?.checkpoints !== undefined)
    })
    return this.#knownOvertaking
  }

  /** The transaction that has the actor's turn. */
  get branch(): Branch | undefined {
    return this.#knownTransactions?.branch
  }

  /** Returns the actor's companion of this type, and makes it if there is none yet. */
  companion<Made extends Companion>(type: CompanionType<Made>, cameWithObject = false): Made {
    const known = this.#companionsByType?.get(type)
    if (known !== undefined) return known as Made
    const made = type.make({
      ...this.#init,
      taskQueue: this.taskQueue,
      cameWithObject,
      read: (work) => this.#readForCompanion(work),
      mayRead: () => this.isReadable,
      isWriting: () => this.#isWriting,
      whenVisible: (record) => this.#gate.visible(record),
      spoil: this.#parts.spoil,
      takeTurn: (work) =>
        outside(() => queueMicrotask(() => this.#takeTurn(() => this.#runCompanionTurn(work)))),
      run: (run) => this.runOwn(run),
      commit: (...change) => {
        this.#execution.recordOwn(...change)
        this.#pending.owner.used?.()
      },
    })
    this.#companionsByType = (this.#companionsByType ?? new Map()).set(type, made)
    this.companions = [...this.companions, made]
    if (this.taskQueue.isStopped) made.stop?.(false) // A write that ends during a drain can still need a companion.
    return made
  }

  makeNeededCompanions(cameWithObject = false): void {
    for (const { companion: type } of this.#parts.modules)
      if (type?.isNeeded?.(this.#init)) this.companion(type, cameWithObject)
  }

  async #runCompanionTurn(work: () => Promise<void>): Promise<void> {
    this.#otherWrites++
    try {
      await work()
    } catch (error) {
      this.#companionFailed(error)
    } finally {
      this.#otherWrites--
    }
  }

  #companionFailed(error: unknown): void {
    failIfBroken(error, this.#init.log.owner)
    if (this.#isActive) this.#init.lost(`work between its calls could not go on: ${textOf(error)}`)
  }

  /** Whether a companion has work that a move would interrupt. */
  get hasRunningCompanion(): boolean {
    return this.companions.some(({ running }) => running?.length)
  }

  /** See {@link Companion.finish}. */
  finishCompanions(): Promise<unknown> {
    return Promise.all(this.companions.map((companion) => companion.finish?.()))
  }

  /** The stage never goes back, because `drain` may resume after its object was discarded. */
  #advance(stage: LiveActorStage): void {
    if (STAGES.indexOf(stage) > STAGES.indexOf(this.#stage)) this.#stage = stage
  }
  get #isServing(): boolean {
    return this.#stage === 'serving'
  }
  get #isActive(): boolean {
    return this.#isServing || this.#stage === 'paused'
  }
  get #isOver(): boolean {
    return this.#stage === 'discarded'
  }
  get #isWriting(): boolean {
    return this.#otherWrites > 0 || this.#execution.isChanging
  }

  get restored(): boolean {
    return this.#init.restored
  }
  get executor(): Executor {
    return this.#init.executor
  }
  get isSpoiled(): boolean {
    return this.#execution.isSpoiled
  }

  async runHook(hook: Hook, control: HookControl): Promise<void> {
    this.#otherWrites++
    try {
      await runHook(this.#parts, hook, control)
    } finally {
      this.#otherWrites--
    }
    if (control.goesOn()) this.#parts.settled()
  }

  /** The running reads, and the running work of companions. */
  reads(): readonly object[] {
    const { readOnly } = this.#init.info
    const reads = this.#pending.running().filter(({ frame }) => readOnly.has(frame.method))
    return [...reads, ...this.companions.flatMap(({ running = [] }) => running)]
  }

  get isReadable(): boolean {
    return this.#isActive && !this.isSpoiled
  }

  /** Whether a move now would interrupt a long call, or the work of a companion. */
  get isBusy(): boolean {
    if (this.hasRunningCompanion) return true
    const since = this.#init.services.clock.now() - LONG_CALL_MS
    return this.#pending.running().some((call) => call.runsSince < since)
  }

  /** Whether queued calls may never get their turn: a spoiled object has to be replaced first, or a method has run for long. */
  get mayHang(): boolean {
    const now = this.#init.services.clock.now()
    return this.isSpoiled || now - (this.#pending.turn?.runsSince ?? now) >= HANGING_MS
  }

  /** Whether the actor has been idle since `time`. Future alarms do not count, because they wake a sleeping actor. */
  isIdleSince(time: number, isUrgent = false): boolean {
    if (this.#knownEntered?.finisher.isQuiet === false) return false
    const isBusy = this.#pending.size > 0 || this.#execution.running > 0 || this.#turn === 'taken'
    return this.#pending.usedAt <= time && !isBusy && this.taskQueue.isQuiet(isUrgent)
  }

  /** Whether a busy actor should leave its worker to others now, between two turns [busy-actors-take-turns]. */
  get shouldRequeue(): boolean {
    return this.#turn === 'free' && this.#hasHadItsTurn
  }

  /** Companions and half-done calls would not wait in the mailbox, and a long read would be interrupted. */
  get #hasHadItsTurn(): boolean {
    if (this.executor.isWanted !== true || !this.#isServing || isStandIn(this.#init.entry)) return false
    if (this.log.absence !== undefined || hasReruns(this.log)) return false
    return !this.#isWriting && !this.isBusy && !this.companions.some(({ isBusy }) => isBusy)
  }

  /** Starts serving: first the calls that were left half done, then those that were queued while the actor had no object. */
  serve(): void {
    const pending = this.#pending
    this.#gate.begin()
    invariant(this.#stage === 'starting', '[one-object]: an object begins to serve only once')
    invariant(this.log.taskQueue.prepared === undefined, '[prepared-state-stays]')
    this.#advance('serving')
    pending.touch()
    const waiting = pending.takeAll()
    // Half-done calls have called other actors, so they run first, on the state that they saw [enqueued-call-finishes].
    const unfinished = [...this.log.taskQueue.calls()].filter(({ isPaused }) => !isPaused)
    const retries = waiting.filter((call) =>
      unfinished.some(({ waiter }) => pending.find(waiter.id) === call),
    )
    for (const call of retries) pending.queue(call)
    if (unfinished.length > 0) this.#entered.finisher.resume()
    for (const call of waiting) if (!retries.includes(call)) this.#recheck(call)
    this.taskQueue.start()
    if (!this.log.taskQueue.hasOnlyAlarms) pending.owner.used?.() // Workflows and sends take memory, so weigh the actor again.
  }

  /** Deduplicates a call that was queued without an object [recheck-queued-calls]. An earlier call may have ended this object. */
  #recheck(call: MethodCall): void {
    const pending = this.#pending
    const reply: Reply = (answer) => pending.answer(call, answer)
    if (!this.#isServing || isEnding(this.log)) pending.queue(call)
    else if (call.source === 'companion') this.#accept(call)
    else if (pending.mayRun(call) && !this.#answersAtOnce(call.frame, reply)) this.#accept(call)
  }

  /** Runs an entered call again, whatever has become of its caller [enqueued-call-finishes]. */
  #resume(frame: CallFrame, resumedBy: Reply, alarmId: string | undefined): void {
    const alarm = alarmId === undefined ? undefined : this.log.taskQueue.alarm(alarmId)
    // The alarm was cancelled, or has become a dead letter [call-has-one-owner].
    const isStale = alarmId !== undefined && alarm?.n !== frame.id.n
    const moving = this.#mayBegin(frame) ? undefined : MOVING
    const refused = isStale ? refusal(alarmIsGone(frame)) : (this.#refusalOf(frame) ?? moving)
    const retry = this.#pending.find(frame.id)
    if (refused !== undefined) {
      if (retry?.stage === 'queued') this.#pending.answer(retry, refused)
      return resumedBy(refused)
    }
    const call = retry ?? this.#insertResumed(frame, alarm)
    invariant(
      call.source === 'caller' || call.source === 'alarm',
      'only calls and alarms enter the task queue',
    )
    markResumed(call, resumedBy)
    if (!isQueued(call)) return // The caller's retry is running already.
    keepUntil(call, this.#init.services.clock.now() + frame.leftMs)
    if (!isQueued(this.#resumed)) this.#resumed = call
    outside(() => this.pump())
  }

  #insertResumed(frame: CallFrame, alarm: AlarmEntry | undefined): ResumableCall {
    const pending = this.#pending
    const call = alarm ? pending.insertAlarm(frame, () => {}, alarm) : pending.insert(frame, () => {})
    call.replies.clear()
    pending.queue(call)
    return call
  }

  /** Ends a drain that only a parked call holds up [call-moves-at-checkpoint]. Before the drain, that call keeps its turn. */
  #leaveParked(): void {
    if (this.#stage === 'draining' && isParked(this.#pending.turn)) this.giveUp(MOVING, INTERRUPTED)
  }

  /** Takes a new call. The caller has made sure, by `attach` of leases.ts, that the call is not pending yet. */
  receive(frame: CallFrame, reply: Reply): void {
    if (!this.#answersAtOnce(frame, reply)) this.#accept(this.#pending.add(frame, reply))
  }

  /** See {@link CompanionParts.read}. */
  #readForCompanion(work: (overtakes: boolean) => Promise<void>): Promise<void> {
    if (this.branch?.isVoting) return this.branch.ended.then(() => work(false)) // [reads-wait-for-outcome]
    if (!this.#init.info.ownState || this.#isOver) return work(false)
    return new Promise((resolve, reject) => {
      const inTurn = (): Promise<void> => work(false).then(resolve, reject)
      this.#takeTurn(inTurn)
      this.#overtaking?.add({
        isWaiting: () => this.#otherWork?.includes(inTurn) === true,
        overtake: () => {
          this.#otherWork = this.#otherWork?.filter((other) => other !== inTurn)
          work(true).then(resolve, reject)
        },
      })
    })
  }

  #inTurn(work: () => void): void {
    this.#takeTurn(async () => (this.#isActive ? work() : undefined))
  }

  #takeTurn(work: () => Promise<void>): void {
    this.#otherWork ??= []
    this.#otherWork.push(work)
    this.pump()
  }

  /** Stops taking calls. Queued runs without a caller are dropped: the next object has its own [own-run-ends-with-object]. */
  pause(): void {
    this.#advance(this.#stage === 'starting' ? 'stopped' : 'paused')
    for (const call of [...this.#pending.waiting])
      if (!sourceOf(call).hasCaller || isResumedAlone(call)) this.#pending.answer(call, MOVING)
  }

  /** Ends an object in which nothing runs any more. */
  end(): void {
    this.#advance('stopped')
    this.taskQueue.stop()
    this.#knownEntered?.finisher.stop()
    this.executor.end()
  }

  /** Begins no more writes. Resolves when nothing runs any more [drain-before-leaving]. */
  async drain(): Promise<void> {
    this.taskQueue.stop()
    if (this.#isOver) return
    this.#advance('draining')
    this.executor.notify(true)
    this.#leaveParked()
    await this.#until(() => this.#execution.writing === 0)
    this.#advance('stopped')
    const over = this.#until(() => this.#execution.running === 0)
    const leftMs = ({ runsSince }: RunningCall) => this.#shardDrain?.leftForRead(runsSince) ?? LAST_READS_MS
    const graceMs = this.#pending.running().reduce((most, call) => Math.max(most, leftMs(call)), 0)
    await within(this.#init.services.clock, over, graceMs, undefined)
    this.#pending.interrupt('the actor is moving')
  }

  #until(isOver: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#returned = () => {
        if (isOver() || this.#isOver) resolve()
      }
      this.#returned()
    })
  }

  /** Discards the object: its methods make no more calls or records. `begun` answers running calls, `answer` the others. */
  abandon(answer: Answer, begun = answer, isLost = false): void {
    this.giveUp(answer, begun, isLost)
    this.executor.end()
  }

  /** Like {@link abandon}, but keeps the executor, so that onDeactivate can still run. */
  giveUp(answer: Answer, begun: Answer, isLost = false): void {
    if (this.#isOver) return
    this.#advance('discarded')
    this.isBlocked = this.executor.isComputing === true && !isParked(this.#pending.turn)
    if (this.#execution.running > 0) this.#execution.spoil()
    this.taskQueue.stop(isLost)
    if (this.#isWriting) this.#parts.spoiled()
    this.#knownEntered?.finisher.stop()
    this.#gate.stop()
    this.#pending.answerAll(answer, begun, isLost, ({ frame }) => isAdminCall(frame))
    this.#knownTransactions?.stop()
    this.executor.notify(true)
    this.#returned?.()
    this.#solitude?.look()
    for (const work of this.#otherWork?.splice(0) ?? []) void work() // Run the waiting work, so that it sees the end and settles.
  }

  /** True if `reply` gets an answer without a run: the call was answered before, or is refused. */
  #answersAtOnce(frame: CallFrame, reply: Reply): boolean {
    this.#parts.answeredCalls.raise(frame)
    if (this.#parts.answeredCalls.answer(frame, reply)) return true
    // A nested call's key is looked up in its turn. Only there can a rerun be told from a misuse [rerun-follows-trail].
    if (frame.key && frame.id.path === '' && answerByKey(this.#init, this.#gate, frame, frame.key, reply))
      return true
    const refused = this.#refusalOf(frame)
    if (refused !== undefined) reply(refused)
    return refused !== undefined
  }

  #refusalOf(frame: CallFrame): Answer | undefined {
    const unknown = ifNoMethodFits(this.#parts, frame)
    if (unknown !== undefined) return unknown
    const { key, incarnation } = this.#init.entry
    if ((frame.incarnation ?? ownSenderOf(frame) ?? incarnation) !== incarnation)
      return refusal(recreated(key))
    // While this actor ends, its own deletion stamp may not be durable yet, so the send waits for the tombstone.
    const tooLate = ifSentToDeleted(this.#init.services.mesh, this.log, frame)
    if (tooLate !== undefined && !isEnding(this.log)) return refusal(tooLate)
    return this.#isOver ? MOVING : undefined // Until then, a call that may not begin is queued [mailbox-outlasts-drain].
  }

  /** Whether the stage lets the call begin. During a drain, only reads do [drain-before-leaving]. */
  #mayBegin(frame: CallFrame, source: MethodCall['source'] = 'caller'): boolean {
    if (this.branch?.has(frame)) return true // A move waits for the transaction, which needs this call.
    return this.#stage === 'serving' || (this.#stage === 'draining' && this.#runsBeside(frame, source))
  }

  /** Whether the call needs no turn: it only reads, and sees no fields that a running write may have half changed. */
  #runsBeside(frame: CallFrame, source: MethodCall['source']): boolean {
    return !this.#init.info.ownState && this.#isPlainRead(frame, source)
  }

  #isPlainRead({ method, transaction }: CallFrame, source: MethodCall['source']): boolean {
    const { readOnly, transactions } = this.#init.info
    return readOnly.has(method) && SOURCES[source].mayRead && !transaction && !transactions.has(method)
  }

  /** An alarm runs like a call, but no caller retries it: it stays in the task queue until its run has a record. */
  async #runAlarm(frame: CallFrame, alarm: AlarmEntry): Promise<Answer> {
    const { entry, info, services } = this.#init
    const elsewhere = services.elsewhere.moveFor(entry, info, frame.method)
    if (elsewhere !== undefined) {
      await sleep(services.clock, MOVE_PAUSE_MS)
      return { kind: 'retry', why: elsewhere }
    }
    return new Promise((resolve) => {
      // `running` only renews a caller's lease. Taken for the answer, it would leave nobody to hear the real one.
      const reply: Reply = (answer) => void (answer.kind !== 'running' && resolve(answer))
      // A transaction of the former object may still pause between its attempts. Its reply has the same token, and would get the answer.
      this.#pending.find(frame.id)?.replies.delete(frame.token)
      if (!this.#mayBegin(frame, 'alarm')) reply(MOVING)
      // The alarm is pending already if the actor has resumed its run.
      else if (!attach(this.#pending, frame, reply))
        this.#accept(this.#pending.insertAlarm(frame, reply, alarm))
    })
  }

  /** The first run of each method after a crash gets a poison check, because that method may have caused the crash. */
  runOwn(run: OwnRun): void {
    if (!this.#isServing) return run.ended(MOVING)
    if (this.#init.entry.crashes) this.#tried ??= new Set()
    const lost = this.#tried?.has(run.method) === false ? 1 : 0
    this.#tried?.add(run.method)
    this.#pending.queueRun(frameOfRun(this.#init, run, ++this.#pending.ownRuns, lost), run)
    outside(() => this.pump())
  }

  /** Starts a read, or queues any other call. `call` is undefined if the mailbox had no room. */
  #accept(call: MethodCall | undefined): void {
    if (call === undefined) return
    outside(() => {
      if (call.source === 'caller' && this.#runsBeside(call.frame, call.source) && this.#mayBegin(call.frame))
        this.#read(call)
      else if (call.source !== 'caller' || !call.frame.transaction || this.#transactions.admits(call)) {
        this.#pending.queue(call)
        if (call.source === 'caller' && call.frame.transaction) this.branch?.arrived(call)
        this.pump()
        if (isQueued(call) && call.source === 'caller' && this.#isPlainRead(call.frame, call.source))
          this.#overtaking?.add({
            isWaiting: () => isQueued(call) && !this.#isOver,
            overtake: () => {
              this.#pending.letOvertake(call)
              this.#read(call)
            },
          })
      }
    })
  }

  #readAgain(call: IncomingCall): void {
    if (!this.#pending.has(call)) return
    if (call.cancellation.isCancelled) this.#pending.answer(call, TOO_LATE)
    else if (this.#mayBegin(call.frame)) this.#accept(call)
    else this.#pending.answer(call, MOVING)
  }

  /** A read waits for a slice of the event loop like any call (turns.ts), but not for the actor's writes. */
  #read(call: IncomingCall): void {
    const { turns, clock } = this.#init.services
    if (this.#execution.writing === 0 && this.#shardDrain?.holds(call.frame))
      return this.#pending.answer(call, MOVING)
    const go = (): void => {
      if (!this.#mayBegin(call.frame)) this.#pending.answer(call, MOVING)
      else if (call.replies.size === 0 || clock.now() > call.deadline)
        this.#pending.answer(call, TOO_LATE) // [cancel-when-nobody-waits]
      else void turns.run(() => this.#run(call))
    }
    // Wait only for this transaction [reads-wait-for-outcome]. The read is concurrent with later ones, and may precede them.
    if (this.branch?.isVoting) void this.branch.ended.then(() => turns.wait(go))
    else if (turns.isFree) void turns.run(() => this.#run(call))
    else turns.wait(go)
  }

  /** Runs queued calls until a method returns a promise, or the slice is used up. `hasTurn`: `turns.wait` has just ended. */
  pump(hasTurn = false): void {
    if (this.#turn === 'taken') return
    this.#turn = 'taken'
    const { turns } = this.#init.services
    let later: MaybePending
    try {
      for (let may = hasTurn; later === undefined && this.#hasWork && (may || turns.isFree); may = false)
        later = turns.run(() => this.#execution.prepare()?.then(() => this.#next()) ?? this.#next())
    } finally {
      this.#turn = later === undefined ? 'free' : 'taken'
    }
    if (later !== undefined)
      later.then(
        () => this.#goOn(false),
        (error) => {
          this.#turn = 'free' // The actor ends here, or its object is being replaced.
          failIfBroken(error, this.log.owner)
        },
      )
    else if (this.#hasWork) {
      this.#turn = 'taken'
      turns.wait(() => this.#goOn(true))
    }
  }

  #goOn(hasTurn: boolean): void {
    invariant(this.#turn === 'taken', '[one-write-at-a-time]: a turn ends only once')
    this.#turn = 'free'
    this.pump(hasTurn)
  }

  get #hasWork(): boolean {
    // The calls of an object that was given up belong to its successor [dropped-object-is-silent].
    return this.#hasCalls || (!this.#isOver && (this.#otherWork?.length ?? 0) > 0)
  }

  get #hasCalls(): boolean {
    const hasAny = this.#pending.queued > 0 && this.#isServing && !isEnding(this.log)
    if (hasAny && this.companions.length > 0 && this.#isHeldByCompanion) return false
    return hasAny && (!this.#holdsSome || this.#firstUnheld !== undefined)
  }

  get #isHeldByCompanion(): boolean {
    return this.companions.some(({ holdsCalls }) => holdsCalls) && !this.#resumesNext
  }

  get #holdsSome(): boolean {
    return this.#shardDrain !== undefined || this.#knownTransactions?.holdsCalls === true
  }

  get #shardDrain(): Drain | undefined {
    const { drains, mesh } = this.#init.services
    const { entry } = this.#init
    if (drains.size === 0 || isStandIn(entry)) return undefined // No move waits for a stand-in.
    return drains.get(tenureKey(registryOf(mesh).shards.keyOf(entry.key), entry.epoch))
  }

  /** Whether `#resumed` runs next. No other work, and no drain, may come between a half-done call and its rest. */
  get #resumesNext(): boolean {
    return this.#resumed?.stage === 'queued' && !this.#knownTransactions?.holds(this.#resumed.frame)
  }

  /** The next call while a drain or a transaction holds some back. In a drain, none overtakes a creating call. */
  get #firstUnheld(): MethodCall | undefined {
    if (this.#resumesNext) return this.#resumed
    if (!this.#holdsSome) return undefined
    const [drain, { first, waiting }] = [this.#shardDrain, this.#pending]
    const mayPass = ({ frame }: MethodCall): boolean => !this.#knownTransactions?.holds(frame)
    const heldCallers = new Set<string>() // Their later calls wait too, unless a move needs them [fifo-per-caller].
    const isFree = (call: MethodCall): boolean => {
      const { frame } = call
      if (drain === undefined || drain.needs(frame)) return mayPass(call)
      if (drain.holds(frame)) heldCallers.add(callerOf(frame))
      return mayPass(call) && !heldCallers.has(callerOf(frame))
    }
    const call = first && isFree(first) ? first : Iterator.from(waiting).find(isFree)
    return call && first && drain && this.log.absence === 'provisional' && mayPass(first) ? first : call
  }

  #next(): MaybePending {
    if (this.#hasHadItsTurn && this.#hasCalls) return void this.#init.delegate.requeue()
    let ready: MaybePending
    for (const companion of this.companions)
      ready = ready?.then(() => companion.beforeTurn?.()) ?? companion.beforeTurn?.()
    if (ready === undefined) return this.#nextTurn()
    return ready.then(
      () => this.#nextTurn(),
      (error) => this.#companionFailed(error),
    )
  }

  #nextTurn(): MaybePending {
    const isForCall = this.#lastTurn === 'between' || this.#resumesNext
    const between = isForCall && this.#hasCalls ? undefined : this.#otherWork?.shift()
    this.#lastTurn = between === undefined ? 'call' : 'between'
    if (between !== undefined) return between()
    if (this.#isMadeForAnother) this.#execution.recordOwn(undefined, deletionOf(this.log), `${DELETE} `)
    const call = this.#hasCalls ? this.#pending.next(this.#firstUnheld) : undefined
    if (call === undefined) return undefined
    if (call === this.#resumed) this.#resumed = undefined
    // Skip calls whose callers have given up, so that a backlog clears quickly.
    // An alarm is not in the call table, where its ID could be taken for that of an expired send of the actor to itself.
    const isExpired =
      sourceOf(call).hasCaller && !call.resumedBy && this.#parts.answeredCalls.isExpired(call.frame.id)
    if (isExpired || this.#init.services.clock.now() > call.deadline) {
      this.#pending.answer(call, TOO_LATE)
      return undefined
    }
    if (call.source === 'caller' && call.frame.transaction) return this.#transactions.lock(call)
    return this.#run(call) // [one-write-at-a-time], [own-state-is-exclusive]
  }

  /** True if a call that has its turn is answered without running: it is a repeat, lacks room, or has to wait for another. */
  #answersInTurn(call: ResumableCall, reply: Reply): boolean {
    if (answersRepeat(this.#parts, call, reply)) return true
    if (call.source === 'alarm') return false
    const { frame } = call
    if (this.#execution.lacksRoomFor(call)) {
      this.#pending.noteRefused(frame)
      this.#gate.answerConfirmed(tooManyAnswers(frame), reply)
      return true
    }
    const refused = earlierRefusal(this.log, frame) // [refusals-go-first]
    if (refused !== undefined && !(this.log.taskQueue.callCount > 0 && this.#entered.entryOf(frame))) {
      this.#gate.answerConfirmed(refused, reply)
      return true
    }
    const mayUndo = this.log.taskQueue.callCount > 0 && (frame.ofStep || isSend(frame.id))
    if (!mayUndo || this.#entered.entryOf(frame) || !this.#entered.finisher.holdsBack(frame)) return false
    reply({ kind: 'retry', why: 'an earlier call of its caller has to be finished first' }) // [step-calls-finish]
    return true
  }

  #run(call: MethodCall): MaybePending {
    const reply: Reply = (answer) => this.#pending.answer(call, answer)
    if (call.source !== 'companion' && this.#answersInTurn(call, reply)) return undefined
    const { frame } = call
    if (isAdminCall(frame) && frame.method !== RESTORE) return void this.#makeWayFor(call)
    // A transaction sees its own creation of the actor, and an interrupted first call has yet to create it.
    const isProvisional = this.log.absence === 'provisional' && !this.branch?.has(frame) && !call.resumedBy
    const absent = isProvisional && refusalWhileProvisional(this.#init, frame)
    if (absent) return void this.#gate.answerConfirmed(refusal(absent), reply)
    if (this.#parts.answeredCalls.isInTurn(call.frame))
      return isSuspect(this.#init, call) ? this.#runSuspect(call) : this.#begin(call)
    this.#pending.answer(call, { kind: 'retry', why: 'the send before it has not taken effect' })
    return undefined
  }

  #makeWayFor(adminCall: MethodCall): void {
    this.pause()
    this.#pending.queue(adminCall)
    this.#init.delegate.administer(adminCall)
  }

  /** Whether the call for which this provisional actor was made is gone, and the next call brings other constructor arguments. */
  get #isMadeForAnother(): boolean {
    const { absence, taskQueue } = this.log
    if (absence !== 'provisional' || taskQueue.callCount > 0 || !this.#hasCalls) return false
    return createsAnother(this.#init, must(this.#pending.first, 'the first queued call'))
  }

  #runSuspect(call: MethodCall): Promise<void> {
    if (!this.#init.info.isolation) return this.#runRegistered(call)
    this.#solitude ??= new Solitude(
      this.#init,
      () => this.#execution.running,
      () => this.#isOver,
    )
    // A registration that ends without a run would clear the blame of the call.
    return this.#solitude.runSuspect(call, async () =>
      this.#mayGoOn(call) ? this.#runRegistered(call) : undefined,
    )
  }

  async #runRegistered(call: MethodCall): Promise<void> {
    const refused = await registerSuspect(
      this.#init,
      call,
      () => this.#pending.waiting,
      () => this.#isOver,
    )
    if (!this.#mayGoOn(call)) return
    if (refused === undefined) await this.#begin(call)
    else this.#pending.answer(call, refused)
  }

  #begin(call: MethodCall): MaybePending {
    const held = this.#solitude?.admit(call) // [blamed-call-runs-alone]
    if (held === undefined) return this.#execution.run(call)
    return held.then(() => {
      if (!this.#mayGoOn(call)) return undefined
      return call.cancellation.isCancelled ? this.#pending.answer(call, TOO_LATE) : this.#begin(call)
    })
  }

  /** For a call that has waited after its turn had come. If this returns false, the call has been answered. */
  #mayGoOn(call: MethodCall): boolean {
    if (this.#isOver) return false
    const mayBegin = this.#mayBegin(call.frame, call.source)
    if (!mayBegin) this.#pending.answer(call, MOVING)
    return mayBegin
  }
}
