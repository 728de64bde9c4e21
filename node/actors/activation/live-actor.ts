// A live actor has an object at its home, for one incarnation and epoch. Its calls wait here for their turns; execution.ts
// runs them, and output-gate.ts sends the answers. The rules are for all three.
//
// A call whose method returns no promise runs, and its record goes to the log, before `receive` returns. `Later` marks
// what may take longer.
//
//  L1 Writes run one at a time, each on a draft of the state that the previous one left. The next one starts when the
//     previous one has returned, not when its record is acknowledged.
//  L2 No result, error or call to another actor leaves before all records that its base depends on are acknowledged
//     (guarantees G5). What its own record does not prove is confirmed: the journal was not sealed after the call
//     arrived. So a host that was replaced without knowing it answers nothing.
//  L3 A call that is running or waiting is never started again: a retry attaches to it.
//  L4 An error, or a result without a change, is remembered until the caller has it. So a copy of the call cannot run
//     after its caller had an answer. Only a passivated actor has these answers in a record. At a new home the call may
//     run again, on a state that it did not change.
//  L5 A call is cancelled when nobody waits for it any more: its callers have cancelled it, or their time is over. If it
//     has not started, it never starts. If it runs, it gets a signal, and has its effect if it returns within a grace
//     period. Otherwise it is dropped, so it cannot block its actor.
//  L6 Under a relaxed policy a call may be answered before its record is written, as long as only its caller knows of it
//     (checkpoints.ts). Whatever leaves to others waits as usual, and everything before it is written first.
//  L7 Whatever fails while a call runs or is answered ends that call only, and the next one runs. The call ends with the
//     error. If it has a record already, this live actor ends, and its successor has the answer from the log.
//  L8 An actor that has to leave begins no more writes, and answers reads until the running writes have returned. Reads
//     get a moment more then, and start again at the next home.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { AlarmEntry } from '../../../checkpoint/records/agenda.ts'
import type { CallId } from '../../../checkpoint/records/call-table.ts'
import { outside } from '../../api/running-call.ts'
import { sleep, within } from '../../timing.ts'
import { AgendaRunner } from '../agenda/agenda-runner.ts'
import { MOVE_PAUSE_MS } from '../agenda/limits.ts'
import type { Holder } from '../call/cycles.ts'
import type { Executor } from '../execute/executor.ts'
import type { Answer, CallFrame, CancelFrame, MoreFrame, Reply } from '../messages/frames.ts'
import { errorAnswer, refusal } from '../messages/frames.ts'
import { checkMethod } from '../type/type-info.ts'
import type { Activity, RunDetails, Unfinished } from './activity.ts'
import { AnsweredCalls } from './answered-calls.ts'
import { Execution, type Later } from './execution.ts'
import type { Hook, HookLife } from './hooks.ts'
import { type Job, Jobs, jobOf, mailboxFull } from './jobs.ts'
import type { LiveActorInit } from './live-actor-init.ts'
import { OpenStreams } from './open-streams.ts'
import { OutputGate } from './output-gate.ts'
import { isSuspect, putOnRecord } from './suspects.ts'

/** When an actor has to leave, its reads and generators may run for this long after the last write. Most end by then. */
const LAST_READS_MS = 1000
/** An actor with a longer call stays where it is, unless it has to leave. */
const LONG_CALL_MS = 200
/** Sends and alarms have no time limit. A restore waits this long for a method, and then interrupts it. */
const HANGING_MS = 10_000
/** After running waiting calls for this long, the actor lets heartbeats, timers and other actors run. */
const TURN_MS = 20
const MOVING: Answer = { kind: 'retry', why: 'the actor is moving' }

export class LiveActor {
  readonly log: ActorLog
  readonly agenda: AgendaRunner
  readonly #init: LiveActorInit
  readonly #jobs: Jobs
  readonly #gate: OutputGate
  readonly #answeredCalls: AnsweredCalls
  readonly #execution: Execution
  readonly #streams: OpenStreams
  #pumping = false
  /** L8 */
  #accepts: 'everything' | 'reads' | 'nothing' = 'everything'
  /** Called whenever a method has returned, or a generator has ended. */
  #returned: () => void = () => {}
  /** The calls in the mailbox wait until this one has returned. */
  #turn: Job | undefined

  constructor(init: LiveActorInit) {
    this.#init = init
    this.log = init.log
    this.#jobs = new Jobs(init.services.clock)
    this.#gate = new OutputGate(init)
    this.#answeredCalls = new AnsweredCalls(init, this.#gate)
    this.agenda = new AgendaRunner(init, (frame, alarm) => this.#runAlarm(frame, alarm))
    this.#streams = new OpenStreams(init, this.#gate, () => {
      this.#jobs.touch()
      this.#returned()
    })
    this.#execution = new Execution({
      ...init,
      jobs: this.#jobs,
      agenda: this.agenda,
      answeredCalls: this.#answeredCalls,
      gate: this.#gate,
      returned: () => this.#returned(),
    })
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

  /** The first call comes next. All records from before it are written, or about to be. */
  begin(): void {
    this.#gate.begin()
  }

  /** Runs a hook if the class has it, and records its change. */
  runHook(hook: Hook, life: HookLife): Promise<void> {
    return this.#execution.runHook(hook, life)
  }

  /** Number of waiting and running calls, without generators. */
  get calls(): number {
    return this.#jobs.size
  }

  get activity(): Activity {
    return this.#jobs.activity()
  }

  unfinished(): readonly Unfinished[] {
    return this.#jobs.unfinished()
  }

  runs(): readonly RunDetails[] {
    return this.#jobs.runs()
  }

  /** The running reads and generators. */
  reads(): readonly object[] {
    const { readOnly } = this.#init.info
    return [...this.#jobs.running().filter(({ frame }) => readOnly.has(frame.method)), ...this.#streams.all]
  }

  /** False if it answers nothing any more. */
  get isOpen(): boolean {
    return this.#accepts !== 'nothing'
  }

  /** A move now would interrupt a long call or a generator. */
  get isBusy(): boolean {
    const since = this.#init.services.clock.now() - LONG_CALL_MS
    return this.#streams.size > 0 || this.#jobs.running().some((job) => job.runsSince! < since)
  }

  /** Waiting calls may never get their turn: a spoiled object has to be replaced first, or a method has run for long. */
  get mayHang(): boolean {
    const now = this.#init.services.clock.now()
    return this.isSpoiled || now - (this.#turn?.runsSince ?? now) >= HANGING_MS
  }

  /** Nothing has happened since then, and nothing is going on. Only alarms may be left, which wake the actor in time. */
  isIdleSince(time: number): boolean {
    const isBusy = this.#load > 0 || this.#execution.running > 0 || this.#pumping
    return this.#jobs.usedAt <= time && !isBusy && this.agenda.isQuiet
  }

  get #load(): number {
    return this.#jobs.size + this.#streams.size
  }

  receive(frame: CallFrame, reply: Reply): void {
    if (this.#jobs.isOver) return
    const now = this.#jobs.touch()
    if (this.#isKnown(frame, reply)) return
    const refused = this.#refusalOf(frame)
    if (refused !== undefined) reply(refused)
    else if (frame.stream === true) this.#streams.run(frame, reply)
    else this.#accept(jobOf(frame, reply, now))
  }

  cancel(frame: CancelFrame): void {
    this.#streams.close(frame.token)
    this.#jobs.cancel(frame)
  }

  /** False if no such stream runs here. */
  more(frame: MoreFrame): boolean {
    return this.#streams.more(frame)
  }

  /** Finds what a call waits for. Undefined if it is not here, or has returned. */
  holder({ id, token }: Pick<CancelFrame, 'id' | 'token'>): Holder | undefined {
    const stream = this.#streams.waitsOf(token)
    if (stream !== undefined) return { waits: stream, isQueued: false, isStart: false }
    const job = this.#jobs.find(id)
    if (job?.runsSince !== undefined) return { waits: job.waits, isQueued: false, isStart: false }
    const hasBegun = job === undefined || job === this.#turn || job.waits !== undefined
    return hasBegun ? undefined : { waits: this.#turn?.waits, isQueued: true, isStart: false }
  }

  /** Does nothing if the call has begun. */
  refuse(id: CallId, answer: Answer): void {
    this.#jobs.refuse(id, answer)
  }

  /** Sends waiting calls back, and begins no more writes. Resolves when nothing runs any more (L8). */
  async drain(): Promise<void> {
    this.agenda.stop()
    if (this.#jobs.isOver) return
    this.#accepts = 'reads'
    for (const job of this.#jobs.takeQueued()) this.#jobs.answer(job, MOVING)
    this.executor.notify(true)
    await this.#until(() => this.#execution.writing === 0)
    this.#accepts = 'nothing'
    const over = this.#until(() => this.#execution.running === 0 && this.#streams.size === 0)
    await within(this.#init.services.clock, over, LAST_READS_MS, undefined)
    this.#streams.closeAll(MOVING)
    for (const job of this.#jobs.running()) {
      job.runsSince = undefined
      job.cancellation.cancel()
      this.#jobs.answer(job, { kind: 'lost', why: 'the actor is moving' })
    }
  }

  #until(isOver: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#returned = () => {
        if (isOver() || this.#jobs.isOver) resolve()
      }
      this.#returned()
    })
  }

  /**
   * Discards what runs here: it can make no calls, and nobody waits for it. Earlier records stay in the log. `begun`
   * answers the callers of running methods.
   */
  abandon(answer: Answer, begun = answer): void {
    if (this.#jobs.isOver) return
    this.giveUp(answer, begun, begun.kind === 'lost')
    this.executor.end()
  }

  /** Does the same, except that onDeactivate can still run. */
  giveUp(answer: Answer, begun: Answer, isLost = false): void {
    if (this.#jobs.isOver) return
    if (this.#execution.running > 0) this.#execution.spoil()
    this.#accepts = 'nothing'
    this.agenda.stop()
    this.#gate.stop()
    this.#jobs.abandon(answer, begun, isLost)
    this.#streams.closeAll(begun)
    this.executor.notify(true)
    this.#returned()
  }

  /** True if the call runs or waits already, or was answered. Then this attempt gets its answer, too. */
  #isKnown(frame: CallFrame, reply: Reply): boolean {
    if (frame.stream === true) return this.#streams.more({ token: frame.token, taken: 0, again: true })
    if (this.#jobs.attach(frame, reply)) return true // L3
    this.#answeredCalls.raise(frame)
    return this.#answeredCalls.answer(frame, reply)
  }

  #refusalOf(frame: CallFrame): Answer | undefined {
    const { info, services } = this.#init
    const { method, system, stream, alarm } = frame
    try {
      checkMethod(info, method, stream ? 'stream' : system ? 'system' : alarm ? 'alarm' : 'call')
    } catch (error) {
      return errorAnswer(error)
    }
    if (!this.#mayBegin(frame)) return MOVING
    const hasRoom = this.#load < services.limits.mailboxLimit || (!stream && this.#makeRoom(frame))
    return hasRoom ? undefined : this.#full(frame)
  }

  /** L8 */
  #mayBegin(frame: CallFrame, alarm?: AlarmEntry): boolean {
    if (this.#accepts === 'everything') return true
    return this.#accepts === 'reads' && frame.stream !== true && this.#runsBeside(frame, alarm)
  }

  /** Such a call may run at the same time as others: it only reads, and no fields that a write may have half changed. */
  #runsBeside({ method }: CallFrame, alarm: AlarmEntry | undefined): boolean {
    const { readOnly, ownState } = this.#init.info
    return readOnly.has(method) && !ownState && alarm === undefined
  }

  /** Removes a waiting call of another caller (mailbox M3). */
  #makeRoom(frame: CallFrame): boolean {
    const job = this.#jobs.givingWay(frame)
    if (job !== undefined) this.#jobs.answer(job, this.#full(job.frame))
    return job !== undefined
  }

  #full(frame: CallFrame): Answer {
    return mailboxFull(frame, this.#init.info.name, this.#init.services.limits.mailboxLimit)
  }

  /** An alarm runs like a call, but has no caller that retries it: the agenda has it until there is a record of its run. */
  async #runAlarm(frame: CallFrame, alarm: AlarmEntry): Promise<Answer> {
    const { entry, info, services } = this.#init
    const elsewhere = services.elsewhere.moveFor(entry, info, frame.method)
    if (elsewhere !== undefined) {
      await sleep(services.clock, MOVE_PAUSE_MS)
      return { kind: 'retry', why: elsewhere }
    }
    return new Promise((reply) => {
      if (this.#accepts !== 'everything') reply(MOVING)
      else this.#accept(jobOf(frame, reply, services.clock.now(), alarm))
    })
  }

  #accept(job: Job): void {
    this.#jobs.add(job)
    if (this.#runsBeside(job.frame, job.alarm)) {
      void outside(() => this.#run(job))
      return
    }
    this.#jobs.queue(job)
    outside(() => this.#pump())
  }

  /** Runs waiting calls, at once as long as no method returns a promise. */
  #pump(): void {
    if (this.#pumping) return
    this.#pumping = true
    const { clock } = this.#init.services
    const until = clock.now() + TURN_MS
    let later: Later
    try {
      while (later === undefined && this.#jobs.queued > 0) {
        if (clock.now() > until) later = sleep(clock, 0)
        else later = this.#execution.prepare()?.then(() => this.#next()) ?? this.#next()
      }
    } finally {
      this.#pumping = later !== undefined
    }
    const over = (goesOn: boolean): void => {
      this.#pumping = false
      this.#turn = undefined
      if (goesOn) this.#pump()
    }
    later?.then(
      () => over(true),
      () => over(false), // the actor ends here, or is being replaced
    )
  }

  #next(): Later {
    const job = this.#jobs.next()
    if (job === undefined) return undefined
    // Its caller has given up. So after a jam, the actor catches up at once.
    // Alarms are not in the table of calls, although the actor may be its own caller there.
    const isExpired = job.alarm === undefined && this.#answeredCalls.isExpired(job.frame.id)
    if (isExpired || this.#init.services.clock.now() > job.deadline) {
      this.#jobs.answer(job, { kind: 'retry', why: 'it waited too long' })
      return undefined
    }
    this.#turn = job
    const later = this.#run(job) // L1, own-state O3
    if (later === undefined) this.#turn = undefined
    return later
  }

  #run(job: Job): Later {
    return isSuspect(this.#init, job) ? this.#runSuspect(job) : this.#execution.run(job)
  }

  async #runSuspect(job: Job): Promise<void> {
    const { entry, services } = this.#init
    const setAside = await putOnRecord(this.#init, job, this.#jobs.waiting, () => this.#jobs.isOver)
    if (this.#jobs.isOver) return
    if (!this.#mayBegin(job.frame, job.alarm)) this.#jobs.answer(job, MOVING)
    else if (setAside === undefined) await this.#execution.run(job)
    else {
      this.#jobs.answer(job, refusal(setAside))
      services.warn(entry, 'a call is set aside', setAside)
    }
  }
}
