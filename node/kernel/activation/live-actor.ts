// A live actor has an object at its owner, for one incarnation and epoch. It takes its calls from pending-calls.ts, execution.ts
// runs them, and output-gate.ts sends the answers. The rules are for all four.
//
// A call whose method returns no promise runs, and its record goes to the log, before `receive` returns, unless it has
// to wait for its turn (turns.ts). `Later` marks what may take longer.
//
// - [one-write-at-a-time] Writes run one at a time, each on a draft of the state that the previous one left. The next
//   one starts when the previous one has returned, not when its record is acknowledged.
// - [durable-before-output] No result, error or outgoing call leaves before the state that it saw is acknowledged
//   [output-gate]. A call without a record of its own asks a quorum to confirm that the journal was still unsealed after
//   the call arrived. So a deposed host answers nothing.
// - [retry-joins-call] A call that is running or waiting is never started again: a retry attaches to it. Otherwise it
//   takes effect twice.
// - [cache-unwritten-answers] An error, or a result without a change, is remembered until the caller has it. So a copy
//   of the call cannot run after its caller had an answer. Only a passivated actor has these answers in a record. At a
//   new owner the call may run again, on a state that it did not change.
// - [cancel-when-nobody-waits] A call is cancelled when nobody waits for it any more: its callers have cancelled it, or
//   their time is over. If it has not started, it never starts. If it runs, it gets a signal, and has its effect if it
//   returns within a grace period. Otherwise it is dropped, so it cannot block its actor.
// - [relaxed-only-to-caller] Under a relaxed policy a call may be answered before its record is written, as long as
//   only its caller knows of it (checkpoints.ts). Whatever leaves to others waits as usual, and everything before it is
//   written first.
// - [failure-ends-one-call] Whatever fails while a call runs or is answered ends that call only, and the next one runs.
//   The call ends with the error. If it has a record already, this live actor ends, and its successor has the answer
//   from the log.
// - [drain-before-leaving] An actor that has to leave begins no more writes, and answers reads until the running writes
//   have returned. Reads then get `LAST_READS_MS`, after which they start again at the next owner.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { isEnding } from '../../../checkpoint/records/records.ts'
import type { AlarmEntry } from '../../../checkpoint/records/task-queue.ts'
import { invariant } from '../../../mesh/invariant.ts'
import { outside } from '../../api/running-call.ts'
import { sleep, within } from '../../ports/timing.ts'
import { notFound, recreated, wasStopped } from '../call/call-errors.ts'
import type { Executor } from '../execute/executor.ts'
import type { Answer, CallFrame, Reply } from '../messages/frames.ts'
import { errorAnswer, refusal } from '../messages/frames.ts'
import { plainError, textOf } from '../messages/remote-error.ts'
import { MOVE_PAUSE_MS } from '../task-queue/limits.ts'
import { TaskQueueRunner } from '../task-queue/task-queue-runner.ts'
import { isStandIn } from '../type/actor-entry.ts'
import { DELETE, RESTORE } from '../type/reserved.ts'
import { checkMethod } from '../type/type-info.ts'
import { isStoppedFor, mayCreate, ownSenderOf } from './absent.ts'
import { type ActorModule, type Companion, type CompanionType, systemMethodOf } from './actor-module.ts'
import { AnsweredCalls, rememberedAnswer, storedError } from './answered-calls.ts'
import { tooManyAnswers } from './backlog.ts'
import type { Branch } from './branch.ts'
import { isFromTaskQueue, isSend } from './callers.ts'
import { type Drain, LAST_READS_MS, LONG_CALL_MS, tenureKey } from './drain.ts'
import { EnteredCalls } from './entered-calls.ts'
import { Execution, type Later } from './execution.ts'
import type { Hook, HookControl } from './hooks.ts'
import { answerByKey, ifNoRoom } from './keyed-calls.ts'
import type { LiveActorInit } from './live-actor-init.ts'
import { OutputGate, once } from './output-gate.ts'
import { mayOvertake, Overtaking } from './overtaking.ts'
import { MOVING, type PendingCall, type PendingCalls, TOO_LATE } from './pending-calls.ts'
import { answerToRerun, withFirstKey } from './reruns.ts'
import { isSuspect, registerSuspect } from './suspects.ts'
import { endOf, isAdminCall } from './system-calls.ts'
import { Transactions } from './transactions.ts'

/** Sends and alarms have no time limit. A restore waits this long for a method, and then interrupts it. */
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
  /** What still runs has no effect [dropped-object-is-silent]. */
  'discarded',
] as const
type Stage = (typeof STAGES)[number]

export class LiveActor {
  readonly log: ActorLog
  readonly taskQueue: TaskQueueRunner
  companions = NO_COMPANIONS
  /** Its thread computes for a call that was given up, and would not get to `onDeactivate`. */
  isBlocked = false
  readonly #init: LiveActorInit
  readonly #modules: readonly ActorModule[]
  readonly #pending: PendingCalls
  readonly #gate: OutputGate
  readonly #answeredCalls: AnsweredCalls
  readonly #execution: Execution
  /** Made on demand. */
  #companionsByType: Map<CompanionType, Companion> | undefined
  #knownEntered: EnteredCalls | undefined
  #knownTransactions: Transactions | undefined
  #knownOvertaking: Overtaking | undefined
  #stage: Stage = 'starting'
  /** `taken` while work runs in a turn, or waits for the event loop. */
  #turn: 'taken' | 'free' = 'free'
  /** Called whenever a method has returned. */
  #returned: (() => void) | undefined
  /** Work of companions that needs a turn. It alternates with the calls. Made on demand. */
  #between: (() => Promise<void>)[] | undefined
  #lastTurn: 'call' | 'between' = 'call'
  /** The call that goes on from a checkpoint, until it has its turn. */
  #resumed: PendingCall | undefined

  constructor(init: LiveActorInit, modules: readonly ActorModule[]) {
    this.#init = init
    this.#modules = modules
    this.log = init.log
    this.#pending = init.pending
    this.#gate = new OutputGate(init)
    this.#answeredCalls = new AnsweredCalls(init, this.#gate)
    this.taskQueue = new TaskQueueRunner(
      init,
      (frame, alarm) => this.#runAlarm(frame, alarm),
      this,
      () => init.delegate.deleted(),
    )
    this.#execution = new Execution({
      ...init,
      modules,
      taskQueue: this.taskQueue,
      answeredCalls: this.#answeredCalls,
      entered: () => this.#entered,
      isMoving: () => this.#stage === 'draining' || this.#shardDrain !== undefined,
      parked: () => this.#leaveParked(),
      transact: (call) => this.#transactions.run(call),
      inTurn: (work) => this.#inTurn(work),
      readAgain: (call) => this.#readAgain(call),
      gate: this.#gate,
      isOver: () => this.#isOver,
      returned: () => this.#returned?.(),
      stateChanged: () => {
        for (const companion of this.companions) companion.stateChanged?.()
      },
    })
    this.makeNeededCompanions(true)
  }

  get #entered(): EnteredCalls {
    this.#knownEntered ??= new EnteredCalls(this.#init, this.taskQueue, {
      receive: (frame, reply, isFromCheckpoint) =>
        isFromCheckpoint ? this.#resume(frame, reply) : this.receive(frame, reply),
      inTurn: (work) => this.#inTurn(work),
      commit: (changes) => this.#execution.recordOwn(undefined, changes, '#dead letter'),
    })
    return this.#knownEntered
  }

  get #transactions(): Transactions {
    this.#knownTransactions ??= new Transactions({
      ...this.#init,
      execution: this.#execution,
      taskQueue: this.taskQueue,
      gate: this.#gate,
      run: (call) => outside(() => this.#run(call)),
      pump: () => this.pump(),
      isActive: () => this.#isActive,
    })
    return this.#knownTransactions
  }

  /** Undefined unless the reads of this class overtake a long method. */
  get #overtaking(): Overtaking | undefined {
    if (!mayOvertake(this.#init.info)) return undefined
    this.#knownOvertaking ??= new Overtaking(
      this.#init.services.clock,
      () => this.isReadable && (this.executor.isComputing || this.#pending.turn?.checkpoints !== undefined),
    )
    return this.#knownOvertaking
  }

  /** The transaction that has the actor's turn. */
  get branch(): Branch | undefined {
    return this.#knownTransactions?.branch
  }

  /** The companion of that type. It is made if the actor has none yet. */
  companion<Made extends Companion>(type: CompanionType<Made>, cameWithObject = false): Made {
    const known = this.#companionsByType?.get(type)
    if (known !== undefined) return known as Made
    const failed = (error: unknown): void => this.#companionFailed(error)
    const made = type.make({
      ...this.#init,
      taskQueue: this.taskQueue,
      cameWithObject,
      read: (work) => this.#readForCompanion(work),
      mayRead: () => this.isReadable,
      spoil: () => this.#execution.spoil(),
      takeTurn: (work) => outside(() => queueMicrotask(() => this.#takeTurn(() => work().catch(failed)))),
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
    for (const { companion: type } of this.#modules)
      if (type?.isNeeded?.(this.#init)) this.companion(type, cameWithObject)
  }

  #companionFailed(error: unknown): void {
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

  /** Never goes back: a drain may end after its object was discarded. */
  #advance(stage: Stage): void {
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

  get restored(): boolean {
    return this.#init.restored
  }
  get executor(): Executor {
    return this.#init.executor
  }
  get isSpoiled(): boolean {
    return this.#execution.isSpoiled
  }

  /** Runs a hook if the class has it, and records its change. */
  runHook(hook: Hook, control: HookControl): Promise<void> {
    return this.#execution.runHook(hook, control)
  }

  /** The running reads, and the running work of companions. */
  reads(): readonly object[] {
    const { readOnly } = this.#init.info
    const reads = this.#pending.running().filter(({ frame }) => readOnly.has(frame.method))
    return [...reads, ...this.companions.flatMap(({ running = [] }) => running)]
  }

  /** Whether the object can still be read. */
  get isReadable(): boolean {
    return this.#isActive && !this.isSpoiled
  }

  /** A move now would interrupt a long call, or the work of a companion. */
  get isBusy(): boolean {
    if (this.hasRunningCompanion) return true
    const since = this.#init.services.clock.now() - LONG_CALL_MS
    return this.#pending.running().some((call) => call.runsSince! < since)
  }

  /** Waiting calls may never get their turn: a spoiled object has to be replaced first, or a method has run for long. */
  get mayHang(): boolean {
    const now = this.#init.services.clock.now()
    return this.isSpoiled || now - (this.#pending.turn?.runsSince ?? now) >= HANGING_MS
  }

  /** Whether the actor has been idle since `time`. Pending alarms do not count, because they wake it. */
  isIdleSince(time: number, isUrgent = false): boolean {
    if (this.#knownEntered?.finisher.isQuiet === false) return false
    const isBusy = this.#pending.size > 0 || this.#execution.running > 0 || this.#turn === 'taken'
    return this.#pending.usedAt <= time && !isBusy && this.taskQueue.isQuiet(isUrgent)
  }

  /** Starts serving, queued calls first. All earlier records are written, or about to be. */
  serve(): void {
    const pending = this.#pending
    this.#gate.begin()
    invariant(this.#stage === 'starting', '[one-object]: an object begins to serve only once')
    this.#advance('serving')
    pending.touch()
    const waiting = pending.takeAll()
    const retries = [...this.log.taskQueue.calls()].flatMap(
      ({ progress, isInterrupted }) => (!isInterrupted && progress && pending.find(progress.call)) || [],
    )
    for (const call of retries) this.#recheck(call)
    // Unfinished calls have called other actors, so they run first, on the same state [enqueued-call-finishes].
    if (this.log.taskQueue.callCount > 0) this.#entered.finisher.resume()
    for (const call of waiting) if (!retries.includes(call)) this.#recheck(call)
    this.taskQueue.start()
    if (!this.log.taskQueue.hasOnlyAlarms) pending.owner.used?.() // Runs and deliveries have a weight.
  }

  /** The call was queued before deduplication was possible [recheck-queued-calls]. An earlier one may have ended this object. */
  #recheck(call: PendingCall): void {
    const pending = this.#pending
    const reply: Reply = (answer) => pending.answer(call, answer)
    if (!this.#isServing || isEnding(this.log)) pending.queue(call)
    else if (pending.mayRun(call) && !this.#answersAtOnce(call.frame, reply)) this.#accept(call)
  }

  /** Runs a call from its last checkpoint, whatever has become of its caller [checkpointed-call-outlives-caller]. */
  #resume(frame: CallFrame, resumedBy: Reply): void {
    const retry = this.#pending.find(frame.id)
    if (retry !== undefined) return void this.#prefer(retry, resumedBy)
    const refused = this.#refusalOf(frame)
    if (refused !== undefined) return resumedBy(refused)
    const isOwn = ownSenderOf(frame) === this.#init.entry.incarnation
    const alarm = isOwn ? this.log.taskQueue.alarmList.find(({ n }) => n === frame.id.n) : undefined
    const call = this.#pending.add(frame, resumedBy, alarm, true)
    call?.replies.clear()
    this.#accept(call && this.#prefer(call, resumedBy))
  }

  #prefer(call: PendingCall, resumedBy: Reply): PendingCall {
    call.resumedBy = resumedBy
    this.#resumed = call
    return call
  }

  /** [call-moves-at-checkpoint]. In a hashed shard, the call keeps its turn until all actors leave. */
  #leaveParked(): void {
    if (this.#stage === 'draining' && this.#pending.turn?.isParked) this.giveUp(MOVING, INTERRUPTED)
  }

  /** For a call that neither waits nor runs here yet. */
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
        isWaiting: () => this.#between!.includes(inTurn),
        overtake: () => {
          this.#between = this.#between!.filter((other) => other !== inTurn)
          work(true).then(resolve, reject)
        },
      })
    })
  }

  #inTurn(work: () => void): void {
    this.#takeTurn(async () => (this.#isActive ? work() : undefined))
  }

  #takeTurn(work: () => Promise<void>): void {
    this.#between ??= []
    this.#between.push(work)
    this.pump()
  }

  /** Stops taking calls. Queued runs of the task queue are dropped, because the next object schedules them again. */
  pause(): void {
    this.#advance(this.#stage === 'starting' ? 'stopped' : 'paused')
    for (const call of [...this.#pending.waiting])
      if (call.alarm !== undefined || isFromTaskQueue(call.frame.id)) this.#pending.answer(call, MOVING)
  }

  /** For an object in which nothing runs any more. */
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
    const leftMs = ({ runsSince }: PendingCall): number =>
      this.#shardDrain?.leftForRead(runsSince!) ?? LAST_READS_MS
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

  /**
   * Discards what runs here: it can make no calls, and nobody waits for it. Earlier records stay in the log. `begun`
   * answers the callers of running methods.
   */
  abandon(answer: Answer, begun = answer, isLost = false): void {
    this.giveUp(answer, begun, isLost)
    this.executor.end()
  }

  /** Like {@link abandon}, but keeps the executor, so that onDeactivate can still run. */
  giveUp(answer: Answer, begun: Answer, isLost = false): void {
    if (this.#isOver) return
    this.#advance('discarded')
    this.isBlocked = this.executor.isComputing === true && !this.#pending.turn?.isParked
    if (this.#execution.running > 0) this.#execution.spoil()
    this.taskQueue.stop(isLost)
    this.#knownEntered?.finisher.stop()
    this.#gate.stop()
    this.#pending.answerAll(answer, begun, isLost, ({ frame }) => isAdminCall(frame))
    this.#knownTransactions?.stop()
    this.executor.notify(true)
    this.#returned?.()
    for (const work of this.#between?.splice(0) ?? []) void work() // Lets the work see that this object is over.
  }

  /** True if the call was answered before, or is refused. */
  #answersAtOnce(frame: CallFrame, reply: Reply): boolean {
    this.#answeredCalls.raise(frame)
    if (this.#answeredCalls.answer(frame, reply)) return true
    // Only in its turn can a nested call be told from a misuse of its key [rerun-finds-first-call].
    if (frame.key && frame.id.path === '' && answerByKey(this.#init, this.#gate, frame, frame.key, reply))
      return true
    const refused = this.#refusalOf(frame)
    if (refused !== undefined) reply(refused)
    return refused !== undefined
  }

  #refusalOf(frame: CallFrame): Answer | undefined {
    const { info } = this.#init
    const { method, system, alarm } = frame
    try {
      if (!systemMethodOf(this.#modules, frame))
        checkMethod(info, method, system ? 'system' : alarm ? 'alarm' : 'call')
    } catch (error) {
      return errorAnswer(error)
    }
    const { key, incarnation } = this.#init.entry
    if ((frame.incarnation ?? ownSenderOf(frame) ?? incarnation) !== incarnation)
      return refusal(recreated(key))
    return this.#mayBegin(frame) ? undefined : MOVING
  }

  /** [drain-before-leaving] */
  #mayBegin(frame: CallFrame, alarm?: AlarmEntry): boolean {
    if (this.branch?.has(frame)) return true // The move waits for its end.
    return this.#stage === 'serving' || (this.#stage === 'draining' && this.#runsBeside(frame, alarm))
  }

  /** Such a call may run at the same time as others: it only reads, and no fields that a write may have half changed. */
  #runsBeside(frame: CallFrame, alarm: AlarmEntry | undefined): boolean {
    return !this.#init.info.ownState && this.#isPlainRead(frame, alarm)
  }

  #isPlainRead({ method, transaction }: CallFrame, alarm: AlarmEntry | undefined): boolean {
    const { readOnly, transactions } = this.#init.info
    return readOnly.has(method) && !alarm && !transaction && !transactions.has(method)
  }

  /**
   * An alarm runs like a call, but has no caller that retries it: the task queue has it until there is a record of its
   * run.
   */
  async #runAlarm(frame: CallFrame, alarm: AlarmEntry): Promise<Answer> {
    const { entry, info, services } = this.#init
    const elsewhere = services.elsewhere.moveFor(entry, info, frame.method)
    if (elsewhere !== undefined) {
      await sleep(services.clock, MOVE_PAUSE_MS)
      return { kind: 'retry', why: elsewhere }
    }
    return new Promise((reply) => {
      if (!this.#mayBegin(frame, alarm)) reply(MOVING)
      // The actor may have resumed it from a checkpoint.
      else if (!this.#pending.attach(frame, reply)) this.#accept(this.#pending.add(frame, reply, alarm))
    })
  }

  /** Undefined: the mailbox had no room for the call. */
  #accept(call: PendingCall | undefined): void {
    if (call === undefined) return
    outside(() => {
      if (this.#runsBeside(call.frame, call.alarm)) this.#read(call)
      else if (call.frame.transaction === undefined || this.#transactions.admits(call)) {
        this.#pending.queue(call)
        if (call.frame.transaction) this.branch?.arrived(call)
        this.pump()
        if (call.isQueued && this.#isPlainRead(call.frame, call.alarm))
          this.#overtaking?.add({
            isWaiting: () => call.isQueued && !this.#isOver,
            overtake: () => {
              this.#pending.dequeue(call)
              call.overtakes = true
              this.#read(call)
            },
          })
      }
    })
  }

  #readAgain(call: PendingCall): void {
    call.overtakes = false
    if (!this.#pending.has(call)) return
    if (call.cancellation.isCancelled) this.#pending.answer(call, TOO_LATE)
    else if (this.#mayBegin(call.frame)) this.#accept(call)
    else this.#pending.answer(call, MOVING)
  }

  /** A read needs a turn like any call, but waits for no write. */
  #read(call: PendingCall): void {
    const { turns, clock } = this.#init.services
    if (this.#execution.writing === 0 && this.#shardDrain?.holds(call.frame))
      return this.#pending.answer(call, MOVING)
    const go = (): void => {
      if (!this.#mayBegin(call.frame)) this.#pending.answer(call, MOVING)
      else if (call.replies.size === 0 || clock.now() > call.deadline)
        this.#pending.answer(call, TOO_LATE) // [cancel-when-nobody-waits]
      else void turns.run(() => this.#run(call))
    }
    // It may come before any later transaction, so it waits only for this one [reads-wait-for-outcome].
    if (this.branch?.isVoting) void this.branch.ended.then(() => turns.wait(go))
    else if (turns.isFree) void turns.run(() => this.#run(call))
    else turns.wait(go)
  }

  /** Runs waiting calls, at once as long as no method returns a promise and the host has time. */
  pump(hasTurn = false): void {
    if (this.#turn === 'taken') return
    this.#turn = 'taken'
    const { turns } = this.#init.services
    let later: Later
    try {
      for (let may = hasTurn; later === undefined && this.#hasWork && (may || turns.isFree); may = false)
        later = turns.run(() => this.#execution.prepare()?.then(() => this.#next()) ?? this.#next())
    } finally {
      this.#turn = later === undefined ? 'free' : 'taken'
    }
    if (later !== undefined)
      later.then(
        () => this.#goOn(false),
        () => {
          this.#turn = 'free' // the actor ends here, or is being replaced
        },
      )
    else if (this.#hasWork) {
      this.#turn = 'taken'
      turns.wait(() => this.#goOn(true))
    }
  }

  #goOn(hasTurn: boolean): void {
    this.#turn = 'free'
    this.pump(hasTurn)
  }

  get #hasWork(): boolean {
    // The calls of an object that was given up belong to its successor [dropped-object-is-silent].
    return this.#hasCalls || (!this.#isOver && (this.#between?.length ?? 0) > 0)
  }

  get #hasCalls(): boolean {
    const hasAny = this.#pending.queued > 0 && this.#isServing && !isEnding(this.log)
    return hasAny && (!this.#holdsSome || this.#unheld !== undefined)
  }

  get #holdsSome(): boolean {
    return this.#shardDrain !== undefined || this.#knownTransactions?.holdsCalls === true
  }

  get #shardDrain(): Drain | undefined {
    const { drains, mesh } = this.#init.services
    const { entry } = this.#init
    if (drains.size === 0 || isStandIn(entry)) return undefined // No move waits for a stand-in.
    return drains.get(tenureKey(mesh.registry!.shards.keyOf(entry.key), entry.epoch))
  }

  /** No call, transaction or companion comes between a checkpoint and the rest of its method, and no drain holds that back. */
  get #resumesNext(): boolean {
    return this.#resumed?.isQueued === true && !this.#knownTransactions?.holds(this.#resumed.frame)
  }

  /** The next call while some are held. In a drain, none overtakes the call for which a provisional actor was made. */
  get #unheld(): PendingCall | undefined {
    if (this.#resumesNext) return this.#resumed
    if (!this.#holdsSome) return undefined
    const [drain, { first, waiting }] = [this.#shardDrain, this.#pending]
    const mayPass = ({ frame }: PendingCall): boolean => !this.#knownTransactions?.holds(frame)
    const isFree = (call: PendingCall): boolean => mayPass(call) && !drain?.holds(call.frame)
    const call = first && isFree(first) ? first : Iterator.from(waiting).find(isFree)
    return call && drain && this.log.absence === 'provisional' && mayPass(first!) ? first : call
  }

  #next(): Later {
    let ready: Later
    for (const companion of this.companions)
      ready = ready?.then(() => companion.beforeTurn?.()) ?? companion.beforeTurn?.()
    if (ready === undefined) return this.#nextTurn()
    return ready.then(
      () => this.#nextTurn(),
      (error) => this.#companionFailed(error),
    )
  }

  #nextTurn(): Later {
    const isForCall = this.#lastTurn === 'between' || this.#resumesNext
    const between = isForCall && this.#hasCalls ? undefined : this.#between?.shift()
    this.#lastTurn = between === undefined ? 'call' : 'between'
    if (between !== undefined) return between()
    if (this.#isMadeForAnother) this.#execution.recordOwn(undefined, endOf(this.log), `${DELETE} `)
    const call = this.#hasCalls ? this.#pending.next(this.#unheld) : undefined
    if (call === undefined) return undefined
    if (call === this.#resumed) this.#resumed = undefined
    // Skip calls whose callers have given up, so that a backlog clears quickly.
    // Alarms are not in the table of calls, although the actor may be its own caller there.
    const isExpired =
      call.alarm === undefined && !call.resumedBy && this.#answeredCalls.isExpired(call.frame.id)
    if (isExpired || this.#init.services.clock.now() > call.deadline) {
      this.#pending.answer(call, TOO_LATE)
      return undefined
    }
    if (call.frame.transaction) return this.#transactions.lock(call)
    return this.#run(call) // [one-write-at-a-time], [own-state-is-exclusive]
  }

  /** True if a call that has its turn must not run. Another run of the same work may have ended while it waited. */
  #answersInTurn(call: PendingCall, reply: Reply): boolean {
    const { log, entry, info, services } = this.#init
    const answerWith = (answer: Answer): true => {
      this.#gate.answer(answer, once(this.#gate.confirmed(log.sequence)), reply)
      return true
    }
    if (call.frame.id.path !== '') {
      const error = storedError(log, call.frame)
      if (error !== undefined) this.#entered.withdrawLetter(call.frame)
      // The first call may be a transaction whose participants lack their parts [decision-stays-until-applied].
      if (!error && log.taskQueue.hasCommits && this.#answeredCalls.answer(call.frame, reply)) return true
      const known = error ?? rememberedAnswer(log, call.frame)?.answer
      if (known !== undefined) return answerWith(known)
      const toRerun = info.readOnly.has(call.frame.method) ? undefined : answerToRerun(log, call.frame)
      if (toRerun?.kind === 'error')
        services.warn(entry, `a repeat of ${call.frame.method} is refused`, plainError(toRerun.error))
      if (toRerun !== undefined) return answerWith(toRerun)
      call.frame = withFirstKey(log, call.frame)
    }
    const { frame } = call
    if (frame.key !== undefined) {
      if (answerByKey(this.#init, this.#gate, frame, frame.key, reply)) return true // [keyed-write-once]
      const refused = this.#entered.entryOf(frame) ? undefined : ifNoRoom(this.#init, frame, frame.key)
      if (refused !== undefined) return answerWith(refused)
    }
    if (this.#execution.lacksRoomFor(call)) return answerWith(tooManyAnswers(frame))
    const mayUndo =
      log.taskQueue.callCount > 0 && call.alarm === undefined && (frame.ofStep || isSend(frame.id))
    const why = mayUndo || isFromTaskQueue(frame.id) ? this.#entered.obstacleOf(frame) : undefined
    if (why !== undefined) reply({ kind: 'retry', why })
    return why !== undefined
  }

  #run(call: PendingCall): Later {
    const reply: Reply = (answer) => this.#pending.answer(call, answer)
    if (this.#answersInTurn(call, reply)) return undefined
    const { frame } = call
    if (isAdminCall(frame) && frame.method !== RESTORE) return void this.#makeWayFor(call)
    const absent = this.log.absence === 'provisional' && this.#refusalWhileProvisional(frame)
    if (absent)
      return void this.#gate.answer(refusal(absent), once(this.#gate.confirmed(this.log.sequence)), reply)
    if (this.#answeredCalls.isInTurn(call.frame))
      return isSuspect(this.#init, call) ? this.#runSuspect(call) : this.#execution.run(call)
    this.#pending.answer(call, { kind: 'retry', why: 'the send before it has not taken effect' })
    return undefined
  }

  #makeWayFor(adminCall: PendingCall): void {
    this.pause()
    this.#pending.queue(adminCall)
    this.#init.delegate.administer(adminCall)
  }

  /**
   * Undefined if a provisional actor may run the call. Its creating call may be waiting for a read of it
   * ([only-creators-create]).
   */
  #refusalWhileProvisional(frame: CallFrame): Error | undefined {
    const { info } = this.#init
    if (isAdminCall(frame) || this.branch?.has(frame)) return undefined // A transaction sees its own creation.
    if (isStoppedFor(this.log, frame)) return wasStopped(frame.actor)
    if (frame.transaction || mayCreate(info, frame)) return undefined
    const mayRead = info.readOnly.has(frame.method) && (info.hasStandIns || frame.chain.includes(frame.actor))
    return mayRead && !frame.mustExist ? undefined : notFound(frame.actor, info.creates)
  }

  /** A provisional actor's creating call is gone, and the next one brings other constructor arguments. */
  get #isMadeForAnother(): boolean {
    const { absence, taskQueue, init } = this.log
    if (absence !== 'provisional' || taskQueue.callCount > 0 || !this.#hasCalls) return false
    const { frame } = this.#pending.first!
    const isAlike = init && frame.init ? Buffer.compare(init, frame.init) === 0 : init === frame.init
    return !isAlike && mayCreate(this.#init.info, frame)
  }

  async #runSuspect(call: PendingCall): Promise<void> {
    const refused = await registerSuspect(this.#init, call, this.#pending.waiting, () => this.#isOver)
    if (this.#isOver) return
    if (!this.#mayBegin(call.frame, call.alarm)) this.#pending.answer(call, MOVING)
    else if (refused === undefined) await this.#execution.run(call)
    else this.#pending.answer(call, refused)
  }
}
