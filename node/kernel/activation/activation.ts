// The in-memory entry of one actor name, whether or not the actor exists. life.ts decides its phases. This file turns
// requests into events, and runs each phase's task. A task writes nothing once its signal is aborted.

import type { Link } from '../../../checkpoint/records/links.ts'
import { isEnding, NEVER, wakeTimeOf } from '../../../checkpoint/records/records.ts'
import { actorCaller } from '../../../mesh/ids.ts'
import { invariant } from '../../../mesh/invariant.ts'
import type { DeactivateReason } from '../../api/actor.ts'
import { MeshUnavailableError } from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import { within } from '../../ports/timing.ts'
import { killedForGood } from '../call/call-errors.ts'
import { type Answer, type CallFrame, errorAnswer, type Reply } from '../messages/frames.ts'
import { deliverLastSends } from '../task-queue/last-sends.ts'
import type { ActorEntry } from '../type/actor-entry.ts'
import { DELETE, RESTORE, STEP } from '../type/reserved.ts'
import type { TypeInfo } from '../type/type-info.ts'
import { answerWithoutObject } from './absent.ts'
import { ActivationLog, type ActivationLogInit } from './activation-log.ts'
import { Activator } from './activator.ts'
import type { RunDetails } from './activity.ts'
import type { ActorModule } from './actor-module.ts'
import { carryOut } from './admin-calls.ts'
import { rememberedAnswer } from './answered-calls.ts'
import type { Branch } from './branch.ts'
import { type Conversion, Converter } from './converter.ts'
import { haltedByBug } from './health.ts'
import { ASLEEP, type Effect, type LifeEvent, next, type Phase, type Situation } from './life.ts'
import type { LiveActor } from './live-actor.ts'
import { absenceOf, Outcomes } from './outcomes.ts'
import { MOVING, type PendingCall, PendingCalls, tell } from './pending-calls.ts'
import type { HostServices } from './services.ts'
import { expecting } from './suspects.ts'
import { endOf, isAdminCall, optionsOfAdminCall } from './system-calls.ts'

/** An admin call keeps its place among the calls for this long. Then it overtakes them, if the actor is broken. */
const OVERTAKE_MS = 1000
/** A provisional actor waits this long for the repeat of its first call, if its class would keep it awake for ever. */
const PROVISIONAL_MS = 30_000

/** Keeps account of the actors in memory. */
export interface ActivationUse {
  /** It is in use, and its size may have changed. */
  used(activation: Activation): void
  /** It is on its way out of memory, unless it is used again. */
  leaves(activation: Activation): void
}

const OUTGOING: ReadonlySet<Phase> = new Set(['stopping', 'saving', 'asleep', 'handing over', 'handed over'])

/** In these, the task queue changes without an object, or none can start. */
const UNATTENDED: ReadonlySet<Phase> = new Set(['administering', 'ending', 'pausing', 'broken'])

export interface ActivationInit extends Pick<ActivationLogInit, 'find'> {
  readonly info: TypeInfo
  readonly services: HostServices
  readonly modules: readonly ActorModule[]
  readonly use: ActivationUse
  /** Answers a read of an actor that does not exist. */
  readonly standIn: (frame: CallFrame, reply: Reply) => void
  /** The actor has left memory, and this activation is over. */
  readonly asleep: (activation: Activation) => void
}

export interface Departure {
  readonly reason: DeactivateReason
  /** False if the peer closes, and the shard stays its own. */
  readonly isHandOver: boolean
}

/** What is to be written beside the phases. Requests that come before it begins share it. */
interface Copy extends PromiseWithResolvers<Conversion> {
  /** For the links that have to go. */
  readonly tests: ((link: Link) => boolean)[]
  converts: boolean
  /** [skipped-state-returns] */
  isSkippedIfUnfit?: boolean
}

export class Activation {
  readonly log: ActivationLog
  readonly pending: PendingCalls
  readonly info: TypeInfo
  readonly #init: ActivationInit
  readonly #activator: Activator
  readonly #converter: Converter
  /** Made on demand. */
  #knownOutcomes: Outcomes | undefined
  #life = ASLEEP
  /** An effect can cause events. They wait until all effects of the current one have begun. */
  readonly #events: LifeEvent[] = []
  #task: AbortController | undefined
  /** Defined in the phases `serving` and `stopping`. */
  #live: LiveActor | undefined
  /** The log's sequence number when the latest object began to serve. Undefined if none has. */
  #servedFrom: number | undefined
  /** It needs an object once the mesh is resumed [pause-forgets-nothing]. */
  #hasPausedWork = false
  /** The admin call that comes before everything else in the mailbox, as long as it is there. */
  #urgent: PendingCall | undefined
  /** The answer for running calls if the object is killed. */
  #killed: Answer = MOVING
  #departure: (Departure & PromiseWithResolvers<void>) | undefined
  #serving: PromiseWithResolvers<void> | undefined
  #copying: Copy | undefined
  /** Aborted when the actor leaves, during a conversion. */
  #converting: AbortController | undefined

  constructor(entry: ActorEntry, init: ActivationInit) {
    const { info, services, find, modules } = init
    const pending = new PendingCalls(services, this)
    this.pending = pending
    this.info = info
    this.#init = init
    this.log = new ActivationLog(entry, { services, find, pending, owner: this, staysAwake: info.staysAwake })
    const converter = new Converter(info, services, this.log, () => this.#outcomes.resolved())
    this.#converter = converter
    this.#activator = new Activator({
      info,
      services,
      modules,
      log: this.log,
      pending,
      converter,
      delegate: this,
    })
  }

  get entry(): ActorEntry {
    return this.log.entry
  }
  get live(): LiveActor | undefined {
    return this.#live
  }
  /** The transaction that has the actor's lock. */
  get branch(): Branch | undefined {
    return this.#live?.branch
  }
  get #outcomes(): Outcomes {
    this.#knownOutcomes ??= new Outcomes(this, this.#init.services)
    return this.#knownOutcomes
  }
  get hasObject(): boolean {
    return this.#receiver !== undefined
  }
  get isComputing(): boolean {
    return this.#live?.executor.isComputing === true
  }
  get isLeaving(): boolean {
    return this.#life.isLeaving
  }
  /** False if the log was loaded, but no object has started. */
  get hasServed(): boolean {
    return this.#servedFrom !== undefined
  }

  /** The running methods, or the lifecycle hook or deletion if that is waiting for other actors. */
  runs(): readonly RunDetails[] {
    const waitsFor = this.pending.hook?.actors ?? []
    if (this.#receiver !== undefined || waitsFor.length === 0) return this.pending.runs()
    const { phase } = this.#life
    const method = phase === 'ending' ? 'its deletion' : phase === 'starting' ? 'onActivate' : 'onDeactivate'
    return [{ method, forMs: this.pending.activity()?.waitingMs ?? 0, by: this.entry.key, waitsFor }]
  }

  // Requests

  receive(frame: CallFrame, reply: Reply): void {
    const { pending } = this
    pending.touch()
    if (frame.system && frame.method === STEP) {
      if (this.#life.phase === 'asleep') this.#send('call')
      return void outside(() => this.#outcomes.answer(frame).then(reply))
    }
    if (pending.attach(frame, reply)) return // [retry-joins-call]: a retry must not start the method again
    const live = this.#receiver
    if (isAdminCall(frame)) return this.#receiveAdminCall(frame, reply)
    if (live !== undefined) return live.receive(frame, reply)
    if (this.#life.phase === 'broken') return reply({ kind: 'retry', why: pending.problem, isHalted: true })
    const call = pending.add(
      frame,
      pending.queued === 0 ? expecting(this.entry, this.#init.services, frame, reply) : reply,
    )
    if (call !== undefined) pending.queue(call)
    this.#send('call')
  }

  /** The object that takes calls. During a move it still takes reads [drain-before-leaving]. */
  get #receiver(): LiveActor | undefined {
    return this.#life.phase === 'serving' || this.#life.isLeaving ? this.#live : undefined
  }

  #receiveAdminCall(frame: CallFrame, reply: Reply): void {
    const { pending } = this
    const live = this.#receiver
    const isForced = optionsOfAdminCall(frame).force && rememberedAnswer(this.log.now, frame) === undefined
    if (live !== undefined && !isForced) live.receive(frame, reply)
    else {
      const call = pending.add(frame, reply)!
      pending.queue(call)
      if (isForced) return this.#overtake(call, 'kill')
      if (pending.queued === 1 || this.#cannotStart) return this.administer(call)
    }
    this.#watchAdminCall(frame)
  }

  #watchAdminCall(frame: CallFrame): void {
    this.#init.services.clock.setTimer(OVERTAKE_MS, () => {
      const call = this.pending.find(frame.id)
      if (call?.isQueued !== true || this.#init.services.clock.now() > call.deadline) return
      const live = this.#live
      const isRestore = frame.method === RESTORE
      if (live === undefined && (isRestore ? this.log.isLoaded : this.#cannotStart)) this.administer(call)
      else if (isRestore ? live?.mayHang : live?.isSpoiled) this.#overtake(call, 'kill')
      else this.#watchAdminCall(frame)
    })
  }

  /** A slow load or start is no reason to overtake: a call that came before a deletion would create the actor anew. */
  get #cannotStart(): boolean {
    const { phase } = this.#life
    return this.log.isLoaded && this.pending.problem !== '' && phase !== 'resolving' && phase !== 'ending'
  }

  /** An admin call in the mailbox has its turn. */
  administer(call: PendingCall): void {
    this.#overtake(call, 'admin')
  }

  #overtake(call: PendingCall, event: 'admin' | 'kill'): void {
    const { method, actor } = call.frame
    this.#urgent = call
    // A retry would create the actor anew, and hang it again.
    this.#killed =
      method === DELETE ? errorAnswer(killedForGood(actor)) : { kind: 'lost', why: 'the actor was killed' }
    this.#send(event)
  }

  /** Starts the actor without a call. Resolves once it serves, or is known not to start. */
  async wake(): Promise<void> {
    if (this.#life.phase === 'serving') return this.#live!.taskQueue.ring()
    if (this.#life.phase === 'broken') return
    this.#serving ??= Promise.withResolvers()
    const { promise } = this.#serving
    this.#send('due')
    await promise
  }

  /** Resolves when the state or the tombstone needs none of the links that go. Rejects if the actor leaves. */
  vacate(goes: (link: Link) => boolean): Promise<unknown> {
    return this.#wantCopy((copy) => copy.tests.push(goes))
  }

  /** Resolves when the state has the shape of its class and is acknowledged, or is unfit. Rejects if the actor leaves. */
  async convert(isSkippedIfUnfit: boolean): Promise<Conversion> {
    // Its start has converted it. Later changes stay unwritten for as long as a relaxed checkpoint wants that.
    if (this.#life.phase === 'serving') return this.#converter.started().then(() => 'unchanged')
    const converted = this.#wantCopy((copy) =>
      Object.assign(copy, { converts: true }, isSkippedIfUnfit && { isSkippedIfUnfit }),
    )
    const error = await Promise.race([converted.then(() => {}), this.log.unreadable()])
    return error === undefined ? converted : this.#converter.unreadable(error)
  }

  #wantCopy(add: (copy: Copy) => void): Promise<Conversion> {
    this.#copying ??= { ...Promise.withResolvers(), tests: [], converts: false }
    add(this.#copying)
    const { promise } = this.#copying
    this.#send('copy')
    return promise
  }

  /**
   * Loads the log, and resolves when it has no prepared transaction, or cannot be read, or has waited `patienceMs` for the
   * outcome. Rejects if the actor leaves.
   */
  async resolved(patienceMs?: number): Promise<void> {
    if (this.#life.phase === 'asleep') this.#send('call')
    if (!this.log.isLoaded) await this.log.unreadable()
    const resolved = this.#outcomes.resolved()
    await (patienceMs === undefined
      ? resolved
      : within(this.#init.services.clock, resolved, patienceMs, undefined))
  }

  /** Whether the actor may be passivated. `isUrgent`: memory is short, so its idle timeout need not have passed. */
  mayRest(isUrgent: boolean): boolean {
    const { info, services } = this.#init
    const { phase } = this.#life
    if (this.log.now?.taskQueue.hasCommits) return false // [decision-stays-until-applied]
    const isProvisional = this.log.now?.absence === 'provisional'
    const idleMs = (info.idleMs ?? services.limits.idleMs) || (isProvisional ? PROVISIONAL_MS : 0)
    if (idleMs === 0 && !isUrgent) return false
    if (phase !== 'serving') return phase === 'idle'
    const isIdle = this.#live!.isIdleSince(services.clock.now() - (isUrgent ? 0 : idleMs), isUrgent)
    return isIdle && services.observers.of(this.entry.key).every((each) => each.mayRest?.(isUrgent) ?? true)
  }

  /** Called when a call comes or ends, a companion records something, or the phase changes. */
  used(): void {
    if (OUTGOING.has(this.#life.phase)) this.#init.use.leaves(this)
    else this.#init.use.used(this)
  }

  passivate(isUrgent = false): void {
    if (this.mayRest(isUrgent)) this.#send('passivate')
  }

  /** Resolves when its last record here is acknowledged, or it was evicted. */
  leave(departure: Departure): Promise<void> {
    if (this.#life.phase === 'handed over') return Promise.resolve()
    this.#departure ??= { ...departure, ...Promise.withResolvers<void>() }
    this.#send('leave')
    return this.#departure.promise
  }

  hurry(): void {
    this.#send('hurry')
  }

  evict(answer: Answer, error: unknown): void {
    this.log.fail(error)
    this.#killed = answer
    this.pending.answerAll(answer)
    this.#send('evict')
  }

  /** Called by the live actor when it has recorded its own deletion. */
  deleted(): void {
    this.#send('deleted')
  }

  preparedChanged(): void {
    this.#outcomes.preparedChanged()
  }

  delivered(record: number): Promise<void> {
    return this.#outcomes.delivered(record)
  }

  /** Called when the object has become unusable, for example because its thread has ended. */
  lost(cause: string): void {
    this.#killed = { kind: 'lost', why: cause }
    this.#send('failed')
  }

  /** Halts this actor for an error of the runtime [bug-halts-one-actor]. */
  fail(error: unknown): void {
    const { phase } = this.#life
    const { warn, mesh } = this.#init.services
    warn(this.entry, 'an actor is halted by a bug in actor-mesh. Please report it', error)
    mesh.survived(error)
    if (phase === 'broken' || phase === 'handed over' || phase === 'asleep') return
    // The next owner may not see records that are still under way, so their calls must get no result.
    if (phase === 'handing over') return this.evict(MOVING, error)
    this.#killed = { kind: 'lost', why: 'the actor was halted' }
    this.#send('broke')
  }

  // The state machine

  #send(event: LifeEvent): void {
    const events = this.#events
    if (events.push(event) > 1) return
    // The event may come from inside a method, whose scope the tasks must not inherit.
    outside(() => {
      for (; events.length > 0; events.shift())
        try {
          const { life, effects } = next(this.#life, events[0]!, this.#situation(events[0]))
          this.#life = life
          for (const effect of effects) this.#perform(effect)
        } catch (error) {
          this.fail(error)
        }
    })
  }

  #situation(event?: LifeEvent): Situation {
    const { living, isSaved } = this.log
    const first = event === 'broke' ? undefined : this.#first // Its answer may be what has thrown.
    let log: Situation['log'] = 'actor'
    if (living === undefined) log = 'absent'
    else if (living.taskQueue.prepared) log = 'prepared'
    else if (isEnding(living)) log = 'deleted'
    else if (living.isHalted) log = 'halted'
    // A call that has called others has to be finished, whoever waits [enqueued-call-finishes].
    else if (living.absence === 'provisional' && living.taskQueue.callCount === 0) log = 'provisional'
    if (first === undefined) return { log, isSaved, mailbox: 'empty' }
    if (isAdminCall(first.frame)) return { log, isSaved, mailbox: 'admin' }
    return { log, isSaved, mailbox: this.log.isLoaded && this.#answerOf(first) ? 'answer' : 'call' }
  }

  get #first(): PendingCall | undefined {
    if (this.#urgent?.isQueued === false) this.#urgent = undefined
    return this.#urgent ?? this.pending.first
  }

  #answerOf(call: PendingCall): Answer | 'stand in' | undefined {
    return isAdminCall(call.frame) ? undefined : answerWithoutObject(call, this.log.now, this.#init)
  }

  #perform(effect: Effect): void {
    switch (effect) {
      case 'enter':
        return this.#enter()
      case 'kill':
        this.#live?.abandon(
          { kind: 'retry', why: 'its object is being replaced' },
          this.#killed,
          this.#activator.hasLost,
        )
        this.#live = undefined
        return
      case 'interrupt':
        return this.#live!.giveUp(MOVING, { kind: 'lost', why: 'its host could not wait for it any longer' })
      case 'copy':
        return void this.#copy()
      case 'callbacks':
        return void this.#answerCallbacks().catch(() => {}) // An eviction has answered them.
      case 'redirect':
        for (const call of this.pending.takeAll()) this.pending.answer(call, MOVING)
        this.#copying?.reject(new MeshUnavailableError(`${this.entry.key} is moving`))
        this.#copying = undefined
        this.#converting?.abort(new MeshUnavailableError(`${this.entry.key} is moving`))
        return this.#tellWakers()
    }
  }

  #enter(): void {
    if (UNATTENDED.has(this.#life.phase) || this.log.now?.isHalted)
      this.#init.services.taskQueue.sleepers.drop(this.entry.key)
    this.used()
    this.#task?.abort()
    const task = new AbortController()
    const ended = (event: LifeEvent | undefined): void => {
      if (task.signal.aborted) return
      this.#task = undefined
      this.#send(event ?? 'done')
    }
    const running = this.#begin(this.#life.phase, task.signal)
    this.#task = running && task
    running?.then(ended, (error: unknown) => {
      if (!task.signal.aborted) this.fail(error)
    })
  }

  /** Undefined if the phase has no task. */
  #begin(phase: Phase, signal: AbortSignal): Promise<LifeEvent | undefined> | undefined {
    switch (phase) {
      case 'loading':
        return this.#load()
      case 'resolving':
        return this.#resolve()
      case 'answering':
        return this.#answer()
      case 'administering':
        return carryOut(this.#first, { ...this.#init, log: this.log, pending: this.pending }, signal)
      case 'starting':
        invariant(this.#live === undefined, '[one-object]')
        return this.#activator.start(signal)
      case 'pausing':
        return this.#activator.pause(signal)
      case 'serving':
        return void this.#serve()
      case 'stopping':
        return this.#stop(signal)
      case 'ending':
        return this.#end(signal)
      case 'saving':
        return this.#save(signal)
      case 'handing over':
        return this.#handOver()
      case 'handed over':
        return void this.#departure?.resolve()
      case 'broken':
        return void this.#halt()
      case 'idle':
        return void this.#tellWakers()
      case 'asleep':
        this.#init.asleep(this)
        return void this.#tellWakers()
    }
  }

  #halt(): void {
    const { pending, entry } = this
    const { mesh, reports } = this.#init.services
    const why = haltedByBug(entry.key, mesh.self)
    pending.answerAll({ kind: 'retry', why })
    pending.report(why)
    void reports.status(entry, this.log.now, '', why)
    this.#tellWakers()
  }

  #tellWakers(): void {
    this.#serving?.resolve()
    this.#serving = undefined
  }

  // The tasks

  async #load(): Promise<undefined> {
    await this.log.load()
    if (this.isLeaving) return
    this.#activator.loaded()
    if (this.log.now?.taskQueue.decisions.length) void this.#outcomes.delivered()
    const { living } = this.log
    if (living === undefined) return
    const isPaused = this.#init.services.taskQueue.isPaused(this.entry.key)
    const { sendCount, callCount, prepared } = living.taskQueue
    const isHalfDone = sendCount + callCount > 0 || prepared !== undefined // [pause-splits-no-work]
    if (isPaused && living.wakeAt === 0 && isHalfDone) this.#send('due')
    if (living.wakeAt !== undefined) return
    // The actor was awake at its last owner, and may have work to do.
    this.#hasPausedWork = !isHalfDone && isPaused
    if (!this.#hasPausedWork) this.#send('due')
  }

  async #resolve(): Promise<undefined> {
    const { primary } = this.log.now!.taskQueue.prepared!
    this.pending.report(`it has voted in a transaction, and waits for the decision of ${primary}`)
    await this.#outcomes.resolved()
    this.pending.report('')
  }

  async #answer(): Promise<undefined> {
    const { pending, log } = this
    const answers = new Map<PendingCall, Answer>()
    for (let call = pending.first; call !== undefined; call = pending.first) {
      const answer = this.#answerOf(call)
      if (answer === undefined) break
      const taken = pending.next()!
      if (answer !== 'stand in') answers.set(taken, this.#withAbsence(taken, answer))
      else this.#passToStandIn(taken)
    }
    // Another owner may have created or restarted the actor by now [durable-before-output].
    if (answers.size > 0) await log.confirmed()
    // A result may be that of a transaction whose participant has no host. Other calls, such as a restart, must not wait for it.
    for (const [call, answer] of answers)
      if (answer.kind === 'result' && log.now?.taskQueue.decisions.length)
        void this.#outcomes.delivered().then(() => pending.answer(call, answer))
      else pending.answer(call, answer)
  }

  /** A transaction that has found no actor checks that again when it commits. */
  #withAbsence({ frame }: PendingCall, answer: Answer): Answer {
    if (frame.transaction === undefined || answer.kind !== 'error' || this.log.living) return answer
    const absent = { actor: frame.actor, found: 'absent', token: absenceOf(this.log.now), writes: 0 } as const
    return { ...answer, report: { participants: [absent], workMs: 0 } }
  }

  async #answerCallbacks(): Promise<void> {
    const { pending, log, entry } = this
    const self = actorCaller(entry.key, entry.incarnation)
    const callbacks = [...pending.waiting].filter(({ frame }) => frame.id.caller === self)
    if (callbacks.length > 0) await log.confirmed() // [durable-before-output]
    for (const call of callbacks) {
      const answer = call.isQueued && this.#life.phase === 'ending' ? this.#answerOf(call) : undefined
      if (answer === 'stand in') this.#passToStandIn(call)
      else if (answer !== undefined) pending.answer(call, answer)
    }
  }

  #passToStandIn(call: PendingCall): void {
    const frame = { ...call.frame, absence: absenceOf(this.log.now) }
    if (this.pending.drop(call)) this.#init.standIn(frame, (answer) => tell(call, answer))
  }

  #serve(): void {
    const live = this.#activator.take()
    this.#live = live
    this.#servedFrom = live.log.sequence
    live.log.wakeAt = undefined
    live.serve()
    this.#init.services.observers.tell(this.entry.key, 'invalidated') // by a migration or an admin call
    this.#tellWakers()
  }

  async #stop(signal: AbortSignal): Promise<undefined> {
    const { services } = this.#init
    const live = this.#live ?? this.#activator.take() // `onActivate` may have deleted the actor
    const { log } = live
    const observed = (): Promise<unknown> | undefined =>
      live.isReadable && !this.isLeaving
        ? Promise.all(services.observers.of(this.entry.key).map(({ catchingUp }) => catchingUp))
        : undefined
    const reason = this.#reasonToStop()
    this.#live = live
    live.pause()
    if (isEnding(log))
      await observed() // Observers must see the final state.
    else if (reason === 'restarting') await live.finishCompanions()
    if (reason === 'passivated') live.taskQueue.sleep()
    else await live.drain()
    const { changed } = log
    if (!live.isSpoiled && !live.isBlocked && !signal.aborted && !log.taskQueue.prepared)
      await live
        .runHook({ name: 'onDeactivate', argument: reason }, { signal, goesOn: () => !signal.aborted })
        .catch((error: unknown) => {
          if (!signal.aborted)
            services.warn(this.entry, 'onDeactivate failed, and its changes are discarded', error)
        })
    // Observers read the hook's change from this object, because a new one would run the hooks again.
    if (log.changed > changed) await observed()
    signal.throwIfAborted()
    live.end()
    this.#live = undefined
    this.#hasPausedWork = live.taskQueue.hasPausedWork
    // Stored work may wait for that change, too. But hooks alone must not wake their actor again and again.
    const hasChanged = log.changed > changed && changed > this.#servedFrom!
    if (hasChanged && live.companions.some(({ awaitsChange }) => awaitsChange)) this.#send('due')
  }

  #reasonToStop(): DeactivateReason {
    if (isEnding(this.log.now)) return 'stopping'
    if (this.#departure !== undefined) return this.#departure.reason
    if (this.#urgent === undefined) return 'passivated'
    return this.#urgent.frame.method === DELETE ? 'stopping' : 'restarting'
  }

  async #end(signal: AbortSignal): Promise<undefined> {
    const { services } = this.#init
    const { entry, log } = this
    const { taskQueue, absence, endedAt } = log.now!
    this.#tellWakers()
    if (taskQueue.hasCommits) {
      const others = taskQueue.decisions.flatMap(({ participants }) => participants).join(', ')
      this.pending.report(
        `its deletion waits until ${others} can store a transaction. If their class is gone, start a host with it, or delete their type`,
      )
      await this.#outcomes.delivered() // [decision-stays-until-applied]
      this.pending.report('')
    }
    signal.throwIfAborted()
    this.pending.hook = services.waits(entry.key)
    await deliverLastSends(entry, log.now!, services.taskQueue, this.pending.hook, signal)
    // Keep the dead letters of sends that failed to create the actor: they were never its data.
    if (log.now!.absence !== 'discarding') await services.taskQueue.eraseLetters(entry.key, signal)
    await log.writeTombstone(signal)
    this.pending.report('')
    services.observers.tell(entry.key, 'hostingChanged')
    // A kept name that is freed has left before, and a provisional actor has never existed.
    if (endedAt === undefined && absence !== 'discarding')
      services.events.stopped?.({ actor: entry.key, epoch: entry.epoch, reason: 'stopped' })
    if (absence !== 'discarding') services.reports.released(entry)
    await services.reports.ended(entry, log.now!, taskQueue.last > 0)
  }

  async #save(signal: AbortSignal): Promise<undefined> {
    const log = this.log.now
    if (log?.taskQueue.hasCommits) await this.#outcomes.delivered() // [decision-stays-until-applied]
    if (log === undefined || this.log.isSaved || signal.aborted) return
    this.#converter.downgrade() // [sleeps-downgraded]
    const { log: stored } = this.#situation()
    // The creating call was not retried, so discard the provisional actor.
    if (stored === 'provisional') return void log.commit(undefined, undefined, endOf(log))
    const tasksAt = this.#hasPausedWork ? 0 : log.taskQueue.dueAt
    const dueAt = stored === 'actor' && log.absence === undefined ? tasksAt : NEVER // [due-time-from-tasks]
    const wakeAt = wakeTimeOf(dueAt)
    const isUnderWay = log.wakeAt === wakeAt && log.durable < log.sequence
    log.wakeAt = wakeAt
    if (!this.log.isSaved) await (isUnderWay ? log.whenDurable(log.sequence) : log.save())
  }

  async #copy(): Promise<void> {
    const { tests, converts, isSkippedIfUnfit, resolve, reject } = this.#copying!
    this.#copying = undefined
    const beforeWriting = (): void => {
      if (this.isLeaving) throw new MeshUnavailableError(`${this.entry.key} is moving`) // [nothing-after-hand-over]
      // A replay would bring the answers back, so the whole chain goes.
      if (this.log.eraseAnswers()) tests.push(() => true)
    }
    try {
      const conversion = converts ? await this.#convert(isSkippedIfUnfit) : 'unchanged'
      await this.log.vacate((link) => tests.some((goes) => goes(link)), beforeWriting)
      resolve(conversion)
    } catch (error) {
      reject(error)
    }
    if (this.#copying === undefined) this.#send('copied')
    else void this.#copy()
  }

  async #convert(isSkippedIfUnfit = false): Promise<Conversion> {
    const object = () => (this.#live ? 'live' : this.#life.phase === 'starting' ? 'starting' : 'none')
    this.#converting = new AbortController()
    try {
      const conversion = await this.#converter.sleeping(object, this.#converting.signal)
      this.#converting.signal.throwIfAborted()
      if (isSkippedIfUnfit && typeof conversion === 'object' && object() !== 'live')
        this.#converter.markSkipped()
      return conversion
    } finally {
      this.#converting = undefined
    }
  }

  async #handOver(): Promise<undefined> {
    this.#converter.downgrade() // [sleeps-downgraded]
    await this.log.written()
    // The next owner starts such an actor at once, and must not take the move for a crash.
    if (this.#departure!.isHandOver && this.log.living?.saysWhenDue === false)
      await this.log.living.handOver()
  }
}
