// An actor at its home, from the moment it is needed there until it leaves memory: it is served by an object that
// activator.ts makes on demand, copied into the present journal, passivated and released. There is one activation for each
// incarnation and epoch. A passivated actor leaves only its `Passive`, and gets another activation when it is needed.
//
//            a call or an alarm              the object is ready
//     idle ───────────────────────▶ starting ───────────────────▶ serving
//      ▲ │                              ▲                          │  │
//      │ │ one record has everything    └── the object is lost, ───┘  │
//      │ └──▶ ended                         or blocks a restore       │
//      └──────────────────────── nobody calls it ─────────────────────┘
//
//     idle, starting, serving ── released, killed or closed ──▶ parting
//     any phase ── the registry has taken it away, or this boot is over ──▶ ended
//
// Its calls are in one `Jobs` through all phases.
//
//  H1 Its state comes from its sources, and none of them is passed over: activation-log.ts.
//  H2 A fresh state, and one that was migrated, is a change: its snapshot is acknowledged before anything is answered.
//  H3 After a release nothing is accepted or written under this epoch again, whatever this peer's registry still says.

import type { ActorLog, Position } from '../../../checkpoint/records/actor-log.ts'
import { NEVER } from '../../../checkpoint/records/records.ts'
import { invariant } from '../../../mesh/invariant.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'
import type { DeactivateReason } from '../../api/actor.ts'
import { MeshUnavailableError } from '../../api/errors.ts'
import { sleep, within } from '../../timing.ts'
import { deliverLastSends } from '../agenda/last-sends.ts'
import { besideCalls } from '../call/scope.ts'
import { type Executor, ExecutorLost } from '../execute/executor.ts'
import { downgradeState } from '../execute/migration.ts'
import { type Passive, passiveOf } from '../journal/passive.ts'
import type { Answer, CallFrame, Reply } from '../messages/frames.ts'
import { RESTORE, SYSTEM_CALLS } from '../type/reserved.ts'
import type { TypeInfo } from '../type/type-info.ts'
import type { WatchWork } from '../watch/watched-actor.ts'
import { ActivationLog, type ActivationLogInit } from './activation-log.ts'
import { Activator, type ActivatorOwner } from './activator.ts'
import type { RunDetails } from './activity.ts'
import { type Job, Jobs, MOVING } from './jobs.ts'
import type { LiveActor } from './live-actor.ts'
import { ActorRepairs, SLOW_START_MS } from './repairs.ts'
import type { HomeServices } from './services.ts'
import { expecting } from './suspects.ts'

export interface ActivationInit extends Pick<ActivationLogInit, 'find'> {
  readonly info: TypeInfo | undefined
  readonly services: HomeServices
  /** Set if it was passivated here. */
  readonly passive: Passive | undefined
  /** Called when the actor became passive. Then this activation is over. */
  readonly rested: (activation: Activation, passive: Passive) => void
}

type Phase =
  /** It has no object, and needs none. */
  | { readonly kind: 'idle' }
  | { readonly kind: 'starting'; readonly started: Promise<LiveActor> }
  | { readonly kind: 'serving'; readonly live: LiveActor }
  | {
      readonly kind: 'parting'
      readonly live: LiveActor | undefined
      /** Resolves when the object accepts nothing more, its calls have returned, and onDeactivate has run. */
      readonly parted: Promise<void>
      /** What its object still does has no effect. */
      readonly isKilled: boolean
    }
  | { readonly kind: 'ended'; readonly error: unknown }

type IsOld = (position: Pick<Position, 'journal'>) => boolean

const CLOSED = 'its host was closed'
/** An actor that ends waits this long for its log. */
const LAST_READ_MS = 10_000

export class Activation implements ActivatorOwner {
  readonly entry: ActorEntry
  readonly log: ActivationLog
  readonly jobs: Jobs
  /** False if it was only loaded, to be copied. */
  hasServed = false
  readonly #init: ActivationInit
  readonly #activator: Activator
  /** Made on demand. */
  #repairs: ActorRepairs | undefined
  #phase: Phase = { kind: 'idle' }
  /** Resolves when onDeactivate has run, or nobody waits for it. That of a passivated object can last into any phase. */
  #lastWords: { readonly over: Promise<void>; readonly cutShort: () => void } | undefined
  /** Number of copies, repairs, passivations and releases that use the log now (passive P1). */
  #users = 0
  #isPassivating = false
  /** The last record before its present object began to serve. */
  #servedFrom = 0
  #released: Promise<Position | undefined> | undefined
  /** A passivated object, while watches read what its onDeactivate has changed. A new one would change that again. */
  #lastRead: LiveActor | undefined

  constructor(entry: ActorEntry, init: ActivationInit) {
    const { info, services, passive } = init
    const jobs = new Jobs(services, () => this.live !== undefined)
    this.entry = entry
    this.jobs = jobs
    this.#init = init
    this.log = new ActivationLog({
      entry,
      services,
      passive,
      find: init.find,
      jobs,
      check: () => this.#check(),
    })
    this.#activator = new Activator({ entry, info, services, log: this.log, jobs, owner: this })
  }

  /** False if it has ended here, or is about to (H3). */
  get isStaying(): boolean {
    return this.#phase.kind !== 'parting' && this.#phase.kind !== 'ended'
  }
  /** It answers all calls, or only reads while its object ends (live-actor L8). */
  get isOpen(): boolean {
    return this.isStaying || this.live?.isOpen === true
  }
  get repairing(): Promise<void> | undefined {
    return this.#repairs?.running
  }
  /** Undefined while it has no object that serves. */
  get live(): LiveActor | undefined {
    return 'live' in this.#phase ? this.#phase.live : undefined
  }
  /** Undefined if this peer lacks the class. */
  get info(): TypeInfo | undefined {
    return this.#init.info
  }

  /** Of an actor that is not ready: the hook that waits for other actors. */
  runs(): readonly RunDetails[] {
    const waitsFor = this.jobs.hook?.actors ?? []
    if (this.live !== undefined || waitsFor.length === 0) return this.jobs.runs()
    const method = this.#phase.kind === 'starting' ? 'onActivate' : 'onDeactivate'
    return [{ method, forMs: this.jobs.activity()?.waitingMs ?? 0, by: this.entry.key, waitsFor }]
  }

  /** An alarm is due. */
  wake(): Promise<void> {
    return this.activate().then(
      ({ agenda }) => agenda.ring(),
      () => {}, // it has left, and its next home has the alarm
    )
  }

  receive(frame: CallFrame, reply: Reply): void {
    if (!this.isOpen) return reply(MOVING) // H3
    const { entry, jobs, live, info } = this
    jobs.touch()
    if (frame.system && frame.method === RESTORE && live?.mayHang) void this.#unblock(live, frame, reply)
    if (jobs.attach(frame, reply)) return // live-actor L3: a retry must not start the method again
    if (live !== undefined) return live.receive(frame, reply)
    const job = jobs.add(
      frame,
      jobs.queued === 0 ? expecting(entry, this.#init.services, frame, reply) : reply,
    )
    if (job === undefined) return
    jobs.queue(job)
    if (frame.system && info !== undefined && SYSTEM_CALLS.has(frame.method)) void this.#repair(job, info)
    else void this.activate()
  }

  /** Rejects if the actor ends here first. */
  async forWatches(work: WatchWork): Promise<void> {
    const live = (this.#phase.kind === 'idle' ? this.#lastRead : undefined) ?? (await this.activate())
    await live.forWatches(work)
  }

  async #repair(job: Job, info: TypeInfo): Promise<void> {
    const { services, passive } = this.#init
    this.#repairs ??= new ActorRepairs({
      entry: this.entry,
      info,
      services,
      log: this.log,
      jobs: this.jobs,
      owner: this,
      lastWords: () => this.#lastWords?.over,
      replaced: () => {
        this.jobs.report('')
        this.#activator.interrupt()
        void this.activate()
      },
    })
    this.#users++
    await this.#repairs.run(job)
    this.#users--
    // Only a start tells the host of the alarms and sends in a log that came from elsewhere.
    if (passive === undefined || this.log.now?.wakeAt === undefined || this.jobs.queued > 0)
      void this.activate()
    this.#rest()
  }

  /** Ends an object that keeps a restore waiting, as a kill would. The restore is then a repair, before the next start. */
  async #unblock(live: LiveActor, frame: CallFrame, reply: Reply): Promise<void> {
    await sleep(this.#init.services.clock, SLOW_START_MS)
    if (this.live !== live || !this.isStaying || !live.mayHang || !this.jobs.holder(frame.id)?.isQueued)
      return
    // The new object takes all earlier records as acknowledged (outbox S3).
    this.#start(() => this.log.written().then(() => this.#activator.start()))
    live.abandon({ kind: 'retry', why: 'it is being restored' })
    this.#activator.interrupt()
    this.receive({ ...frame, leftMs: frame.leftMs - SLOW_START_MS }, reply)
  }

  /** Resolves when the actor has an object that serves. Rejects if the actor ends here first. */
  activate(): Promise<LiveActor> {
    if (this.#phase.kind === 'idle') this.#start(() => this.#activator.start())
    const phase = this.#phase
    if (phase.kind === 'starting') return phase.started
    if (phase.kind === 'serving') return Promise.resolve(phase.live)
    return handled(Promise.reject(this.#moving()))
  }

  #start(make: () => Promise<LiveActor>): void {
    invariant(this.isStaying, 'no start after an actor has begun to leave', this.#init.services.mesh)
    const started = Promise.resolve(this.#lastWords?.over).then(() => this.#init.services.turns.take(make))
    this.#phase = { kind: 'starting', started: handled(started) }
  }

  serve(live: LiveActor): void {
    const { services } = this.#init
    const { key: actor, incarnation, epoch } = this.entry
    // Listeners come first: one that called the actor between the last two steps would run unchecked calls (jobs J1).
    services.events.started?.({ actor, incarnation, epoch, restored: live.restored })
    const recovered = this.log.takeRecovered()
    if (recovered !== undefined) services.reportRecovered(this.entry, recovered)
    this.checkStaying()
    invariant(this.#phase.kind === 'starting', 'an activation has one object at a time', services.mesh)
    invariant(!live.log.isReleased, 'no object in a released epoch', services.mesh)
    this.#phase = { kind: 'serving', live }
    live.log.wakeAt = undefined
    this.hasServed = true
    this.#servedFrom = live.log.sequence
    live.serve()
    services.watches.of(actor)?.changed() // by a migration or a repair
  }

  /** Discards what ran there, as on a lost host. The log is still here, and a new object continues from it. */
  lost(executor: Executor, cause: string): void {
    const { live } = this
    if (live?.executor !== executor) return // a start or an onDeactivate notices it by itself
    this.#init.services.warn(this.entry, 'an actor is restarted', new ExecutorLost(cause))
    if (this.isStaying) this.#start(() => this.#activator.startAgain(cause))
    live.abandon({ kind: 'retry', why: cause }, { kind: 'lost', why: cause })
  }

  /**
   * Writes the whole state into the present journal, unless it is there already. An actor that sleeps goes on sleeping,
   * and one that was awake at a former home is started. Resolves with undefined if it has no record.
   */
  async copy(isOld: IsOld): Promise<Position | undefined> {
    this.#users++
    try {
      return await this.#copy(isOld)
    } finally {
      this.#users--
      this.#rest()
    }
  }

  async #copy(isOld: IsOld): Promise<Position | undefined> {
    const log = await this.log.load() // copier T3: without an object, whose start may fail for long
    this.checkStaying() // H3
    if (log === undefined) return undefined
    if (this.#phase.kind === 'idle' && !this.#isPassivating) {
      if (log.wakeAt === undefined) void this.activate()
      else if (log.wakeAt !== NEVER) this.#init.services.agenda.wakeAt(this.entry.key, log.wakeAt)
    }
    await log.whenDurable(log.sequence)
    if (log.position === undefined || isOld(log.position)) await log.writeSnapshot()
    return log.position!
  }

  /**
   * Ends an object that nobody has called for the idle time of its class. When one record has everything, only its
   * position stays in memory. A call that arrives meanwhile gets a new object. `isUrgent`: its host needs the memory, so
   * it is enough that nothing is going on. Returns undefined if it stays.
   */
  passivate(isUrgent = false): Promise<void> | undefined {
    if (!this.mayRest(isUrgent)) return undefined
    const log = this.log.now!
    if (log.durable === log.sequence) return this.#passivate(log) // passive P1: one record must have everything
    return log.whenDurable(log.sequence).catch(() => {}) // what was put off is written first
  }

  mayRest(isUrgent: boolean): boolean {
    const { info, services } = this.#init
    const idleMs = info?.idleMs ?? services.limits.idleMs
    if (idleMs === 0 && (!isUrgent || info?.daemon)) return false
    if (this.log.now === undefined || this.#users > 0 || !this.isStaying) return false
    const isIdle =
      this.live?.isIdleSince(services.clock.now() - (isUrgent ? 0 : idleMs)) ?? this.#phase.kind === 'idle'
    return isIdle && services.watches.of(this.entry.key)?.catchingUp === undefined
  }

  async #passivate(log: ActorLog): Promise<void> {
    const { live } = this
    this.#phase = { kind: 'idle' }
    live?.agenda.stop() // the host wakes it for its alarms
    this.#isPassivating = true
    this.#users++
    try {
      const { sequence, changed } = log
      await this.#deactivate(live, 'passivated')
      if (log.sequence > sequence && this.#phase.kind === 'idle') {
        this.#lastRead = live
        await this.#init.services.watches.of(this.entry.key)?.catchingUp
        this.#lastRead = undefined
      }
      if (this.#phase.kind !== 'idle') return // H3
      // An `until` has to see what onDeactivate has changed. But hooks alone must not wake their actor again and again.
      const hasNews = log.changed > changed && changed > this.#servedFrom
      const hasToLook = hasNews && log.agenda.workflows.openNames().some(({ kind }) => kind === 'until')
      // Without an object, an actor that was awake may have work that has not begun.
      const dueAt = live === undefined ? (log.wakeAt ?? 0) : log.agenda.dueAt // agenda Q4
      log.wakeAt = hasToLook ? 0 : Math.min(NEVER, Math.max(0, Math.ceil(dueAt)))
      if (log.whole === undefined) await log.writeSnapshot()
    } catch {
      // The log failed, so the actor ends here.
    } finally {
      live?.executor.end()
      this.#isPassivating = false
      this.#users--
      this.#rest()
    }
  }

  /** Ends this activation if nobody needs more of the actor than the position of its record (passive P1). */
  #rest(): void {
    const log = this.log.now
    if (this.#users > 0 || this.#phase.kind !== 'idle' || log?.whole === undefined) return
    // A passive actor is activated again by its next call.
    invariant(
      this.#released === undefined,
      'no second activation in a released epoch',
      this.#init.services.mesh,
    )
    this.#phase = { kind: 'ended', error: new MeshUnavailableError(`${this.entry.key} is passive`) }
    this.#init.rested(this, passiveOf(this.entry, log.sequence, log.whole))
  }

  /** Runs onDeactivate. No new object is made until it has returned, or the actor is killed. */
  async #deactivate(live: LiveActor | undefined, reason: DeactivateReason): Promise<void> {
    const goesOn = (): boolean => (this.#phase.kind === 'parting' ? !this.#phase.isKilled : this.isStaying)
    if (live === undefined || live.isSpoiled || !goesOn()) return
    const { promise: killed, resolve: cutShort } = Promise.withResolvers<void>()
    const hook = live.runHook({ name: 'onDeactivate', argument: reason }, { goesOn })
    const over = Promise.race([killed, hook]).catch((error: unknown) =>
      this.#init.services.warn(this.entry, 'onDeactivate failed, and its changes are discarded', error),
    )
    this.#lastWords = { over, cutShort }
    await over
  }

  /**
   * Ends the actor here, with an acknowledged release record. Resolves with undefined if there is nothing to write, or if
   * `keepState` is false and the actor is not in memory.
   */
  release(keepState: boolean, reason: DeactivateReason | undefined): Promise<Position | undefined> {
    // A member that is detached meanwhile is released twice: with its shard, and alone.
    this.#released ??= this.#release(keepState, reason)
    return this.#released
  }

  async #release(keepState: boolean, reason: DeactivateReason | undefined): Promise<Position | undefined> {
    this.#users++ // H3: if it were passivated while it waits, its next activation would know nothing of the release
    if (keepState && this.live?.workflows !== undefined) await this.live.workflows.finishSteps()
    await this.#part(reason)
    const log = await (keepState ? this.log.load() : this.#logWithSends())
    if (log === undefined) return undefined
    if (!keepState) await deliverLastSends(this.entry, log, this.#init.services.agenda, () => this.#check())
    if (keepState) this.#downgrade(log)
    return await log.release()
  }

  /** The log of an actor that ends, unless it is passivated: then it has no sends. Its end is also the remedy for an unreadable log. */
  async #logWithSends(): Promise<ActorLog | undefined> {
    const { services } = this.#init
    const log = await within(services.clock, this.log.loadIfAwake(), LAST_READ_MS, 'unreadable' as const)
    if (log !== 'unreadable') return log
    services.warn(
      this.entry,
      'an actor ends unread. If it had undelivered sends, they are lost',
      new Error(this.jobs.problem),
    )
    return undefined
  }

  /** Converts the state for an older class, if only peers with that can be the next home. */
  #downgrade(log: ActorLog): void {
    const { info, services } = this.#init
    if (info?.type.downgrade === undefined || log.version !== info.version) return
    const to = services.mesh.olderHome(this.entry.key)
    if (to === undefined) return
    try {
      besideCalls(() => downgradeState(info, log, to, services.makeRef))
    } catch (error) {
      const problem = `downgrade to version ${to} failed: the actor waits for the newer class`
      services.warn(this.entry, problem, error)
    }
  }

  /**
   * Ends the object because this peer closes, and writes everything. The registry still has the actor here. Nobody waits
   * for running calls any more once `isLate` has resolved.
   */
  async close(reason: DeactivateReason, isLate: Promise<void>): Promise<void> {
    void isLate.then(() => this.live?.giveUp({ kind: 'retry', why: CLOSED }, { kind: 'lost', why: CLOSED }))
    await this.#part(reason)
    await this.log.written()
  }

  #part(reason: DeactivateReason | undefined): Promise<void> {
    if (this.isStaying) {
      const { live } = this
      const { promise: parted, resolve } = Promise.withResolvers<void>()
      this.#phase = { kind: 'parting', live, parted, isKilled: false } // H3
      resolve(this.#endObject(live, reason))
    }
    return this.#phase.kind === 'parting' ? this.#phase.parted : Promise.resolve()
  }

  async #endObject(live: LiveActor | undefined, reason: DeactivateReason | undefined): Promise<void> {
    for (const job of this.jobs.takeAll()) this.jobs.answer(job, MOVING)
    await live?.drain()
    await this.#lastWords?.over
    if (reason !== undefined) await this.#deactivate(live, reason)
    live?.executor.end()
    this.#activator.interrupt()
  }

  /** Ends the object at once, also during a call, because the actor was killed. */
  abandon(): void {
    this.live?.abandon({ kind: 'retry', why: 'the actor was killed' })
    void this.#part(undefined)
    if (this.#phase.kind === 'parting') this.#phase = { ...this.#phase, isKilled: true }
    this.#lastWords?.cutShort()
    this.#activator.interrupt()
  }

  /** The actor has another home or none, or this boot is over. */
  end(answer: Answer, error: unknown): void {
    if (this.#phase.kind === 'ended') return
    const { live } = this
    this.#phase = { kind: 'ended', error }
    this.log.now?.fail(error)
    live?.abandon(answer)
    this.jobs.answerAll(answer)
    this.#activator.interrupt()
  }

  #check(): void {
    if (this.#phase.kind === 'ended') throw this.#phase.error
  }

  checkStaying(): void {
    this.#check()
    if (!this.isStaying) throw this.#moving()
  }

  #moving(): Error {
    return new MeshUnavailableError(`${this.entry.key} is moving`)
  }
}

/** Whoever waits for the promise handles its error. If nobody does, the error does not matter. */
function handled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {})
  return promise
}
