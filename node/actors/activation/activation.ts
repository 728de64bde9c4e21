// An actor at its home, from the moment the registry gives it to this boot until it leaves: it is served by an object that
// activator.ts makes on demand, copied into the present journal, passivated and released. There is one activation for each
// incarnation and epoch. A passivated actor leaves only its `Passive`, and gets another activation when it is needed.
//
//  H1 Its state comes from its sources, and none of them is passed over: activation-log.ts.
//  H2 A fresh state, and one that was migrated, is a change: its snapshot is acknowledged before anything is answered.
//  H3 After a release nothing is accepted or written under this epoch again, whatever this peer's registry still says.

import type { ActorLog, Position } from '../../../checkpoint/records/actor-log.ts'
import { isHalted } from '../../../mesh/registry/endings.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'
import type { DeactivateReason } from '../../api/actor.ts'
import { MeshUnavailableError } from '../../api/errors.ts'
import { sleep, within } from '../../timing.ts'
import { deliverLastSends } from '../agenda/last-sends.ts'
import { callerGone } from '../call/call-errors.ts'
import type { Holder } from '../call/cycles.ts'
import { besideCalls } from '../call/scope.ts'
import { type Executor, ExecutorLost } from '../execute/executor.ts'
import { downgradeState } from '../execute/migration.ts'
import { type Passive, passiveOf } from '../journal/passive.ts'
import type { Answer, CallFrame, CancelFrame, MoreFrame, Reply } from '../messages/frames.ts'
import { RESTORE, SYSTEM_CALLS } from '../type/reserved.ts'
import type { TypeInfo } from '../type/type-info.ts'
import { ActivationLog } from './activation-log.ts'
import { Activator, type ActivatorOwner } from './activator.ts'
import type { Activity, RunDetails, Unfinished } from './activity.ts'
import type { LiveActor } from './live-actor.ts'
import { ActorRepairs, SLOW_START_MS } from './repairs.ts'
import type { HomeServices } from './services.ts'
import { expecting } from './suspects.ts'
import { WaitingCalls } from './waiting-calls.ts'

export interface ActivationInit {
  readonly info: TypeInfo | undefined
  readonly services: HomeServices
  /** Set if it was passivated here. */
  readonly passive: Passive | undefined
  /** Called when the actor became passive. Then this activation is over. */
  readonly rested: (activation: Activation, passive: Passive) => void
}

type IsOld = (position: Pick<Position, 'journal'>) => boolean

const MOVING: Answer = { kind: 'retry', why: 'the actor is moving' }
const CLOSED = 'its host was closed'
/** An actor that ends waits this long for its log. */
const LAST_READ_MS = 10_000

export class Activation implements ActivatorOwner {
  readonly entry: ActorEntry
  readonly log: ActivationLog
  readonly #init: ActivationInit
  /** Calls that wait for its object. */
  readonly #waiting: WaitingCalls
  readonly #activator: Activator
  /** Made on demand. */
  #repairs: ActorRepairs | undefined
  #activating: Promise<LiveActor> | undefined
  #live: LiveActor | undefined
  /** Resolves when the object has ended: it accepts nothing more, its calls have returned, and onDeactivate has run. */
  #parting: Promise<void> | undefined
  /** Resolves when onDeactivate has run, or nobody waits for it any more. */
  #lastWords: PromiseWithResolvers<void> | undefined
  #releasing = false
  /** It was killed: what its object still does has no effect. */
  #isAbandoned = false
  /** Number of copies, repairs and passivations that use the log now (passive P1). */
  #users = 0
  #ended: { readonly error: unknown } | undefined

  constructor(entry: ActorEntry, init: ActivationInit) {
    const { info, services, passive } = init
    this.entry = entry
    this.#init = init
    this.#waiting = new WaitingCalls(entry.key, services.limits.mailboxLimit)
    const waiting = this.#waiting
    this.log = new ActivationLog({ entry, services, passive, waiting, check: () => this.#check() })
    this.#activator = new Activator({ entry, info, services, log: this.log, waiting, owner: this })
  }

  /** False if it has ended here, or is about to (H3). */
  get isStaying(): boolean {
    return this.#ended === undefined && !this.#releasing
  }
  /** It answers all calls, or only reads while its object ends (live-actor L8). */
  get isOpen(): boolean {
    return !this.#releasing || this.#live?.isOpen === true
  }
  get repairing(): Promise<void> | undefined {
    return this.#repairs?.running
  }
  /** A move now would interrupt a long call or a generator. */
  get isBusy(): boolean {
    return this.#live?.isBusy === true
  }
  /** Undefined while it has no object that serves. */
  get live(): LiveActor | undefined {
    return this.#live
  }
  /** Why it does not serve yet; empty if nothing is wrong. */
  get problem(): string {
    return this.#waiting.problem
  }
  /** Undefined if this peer lacks the class. */
  get info(): TypeInfo | undefined {
    return this.#init.info
  }

  /** Calls that wait for the object count as one, unless a problem keeps the actor from starting. */
  unfinished(): readonly Unfinished[] {
    if (this.#live !== undefined) return this.#live.unfinished()
    if (this.problem !== '' || this.#waiting.size === 0) return []
    return [{ forMs: this.#waiting.activity(this.#init.services.clock.now()).waitingMs, isHalfDone: false }]
  }

  /** Undefined while it has no calls. */
  get activity(): Activity | undefined {
    if (this.#live !== undefined) return this.#live.calls > 0 ? this.#live.activity : undefined
    return this.#waiting.size > 0 ? this.#waiting.activity(this.#init.services.clock.now()) : undefined
  }

  /** Of an actor that is not ready: the hook that waits for other actors. */
  runs(): readonly RunDetails[] {
    if (this.#live !== undefined) return this.#live.runs()
    const waitsFor = this.#waiting.hook?.actors ?? []
    if (waitsFor.length === 0) return []
    const method = this.#activating === undefined ? 'onDeactivate' : 'onActivate'
    const { waitingMs: forMs } = this.#waiting.activity(this.#init.services.clock.now())
    return [{ method, forMs, by: this.entry.key, waitsFor }]
  }

  /** An alarm is due. */
  wake(): void {
    if (!this.isStaying) return
    this.activate().then(
      ({ agenda }) => agenda.ring(),
      () => {}, // it has left, and its next home has the alarm
    )
  }

  receive(frame: CallFrame, reply: Reply): void {
    if (this.#ended !== undefined || !this.isOpen) return reply(MOVING) // H3
    if (frame.system && frame.method === RESTORE && this.#live?.mayHang)
      void this.#unblock(this.#live, frame, reply)
    if (this.#live !== undefined) return this.#live.receive(frame, reply)
    const arrivedAt = this.#init.services.clock.now()
    const answer = this.#waiting.size === 0 ? expecting(this.entry, this.#init.services, frame, reply) : reply
    const isRepeated = this.#waiting.has(frame.token)
    if (!this.#waiting.add({ frame, reply: answer, arrivedAt })) return
    const { info } = this.#init
    if (!frame.system || info === undefined || !SYSTEM_CALLS.has(frame.method)) void this.activate()
    else if (!isRepeated) void this.#repair(frame, info)
  }

  async #repair(frame: CallFrame, info: TypeInfo): Promise<void> {
    const { services, passive } = this.#init
    this.#repairs ??= new ActorRepairs({
      entry: this.entry,
      info,
      services,
      log: this.log,
      waiting: this.#waiting,
      owner: this,
      lastWords: () => this.#lastWords?.promise,
      replaced: () => {
        this.#waiting.report('')
        this.#activator.interrupt()
        void this.activate()
      },
    })
    this.#users++
    await this.#repairs.run(frame)
    this.#users--
    // Only a start tells the host of the alarms and sends in a log that came from elsewhere.
    if (this.isStaying && (passive === undefined || this.#waiting.size > 0)) void this.activate()
    this.#rest()
  }

  /** Ends an object that keeps a restore waiting, as a kill would. The restore is then a repair, before the next start. */
  async #unblock(live: LiveActor, frame: CallFrame, reply: Reply): Promise<void> {
    await sleep(this.#init.services.clock, SLOW_START_MS)
    if (this.#live !== live || !this.isStaying || !live.mayHang || !live.holder(frame)?.isQueued) return
    this.#live = undefined
    this.#activating = this.log.written().then(() => this.#activator.start()) // outbox S3
    this.#activating.catch(() => {})
    live.abandon({ kind: 'retry', why: 'it is being restored' })
    this.#activator.interrupt()
    this.receive({ ...frame, leftMs: frame.leftMs - SLOW_START_MS }, reply)
  }

  cancel(frame: CancelFrame): void {
    this.#waiting.cancel(frame)
    this.#live?.cancel(frame)
  }

  /** False if no such stream runs or waits here. */
  more(frame: MoreFrame): boolean {
    return this.#live?.more(frame) ?? this.#waiting.has(frame.token)
  }

  /** Finds what a call waits for. Undefined if it is not here, or has returned. */
  holder(call: Pick<CancelFrame, 'id' | 'token'>): Holder | undefined {
    const atObject = this.#live?.holder(call)
    if (atObject?.isQueued !== true && !this.#waiting.has(call.token)) return atObject
    return atObject?.waits ? atObject : { waits: this.#waiting.hook, isQueued: true, isStart: true }
  }

  /** Does nothing if the call has begun. */
  refuse(call: Pick<CancelFrame, 'id' | 'token'>, answer: Answer): void {
    if (!this.#waiting.refuse(call, answer)) this.#live?.refuse(call.id, answer)
  }

  /** Resolves when the actor has an object that serves. Rejects if the actor ends here first. */
  activate(): Promise<LiveActor> {
    this.#activating ??= this.#activate()
    this.#activating.catch(() => {}) // whoever waits for it handles the error
    return this.#activating
  }

  async #activate(): Promise<LiveActor> {
    await this.#lastWords?.promise
    return this.#activator.start()
  }

  serve(live: LiveActor): void {
    const { services } = this.#init
    this.#live = live
    const { key: actor, epoch } = this.entry
    services.events.started?.({ actor, epoch, restored: live.restored })
    const recovered = this.log.takeRecovered()
    if (recovered !== undefined) services.reportRecovered(this.entry, recovered)
    for (const { frame, reply, arrivedAt } of this.#waiting.takeAll()) {
      const leftMs = arrivedAt + frame.leftMs - services.clock.now()
      // The results of callers that are over were removed. So the call may have run before, and must not run again.
      if (services.isGone(frame.id.caller)) reply(callerGone(frame, 'unknown'))
      else if (leftMs > 0) live.receive({ ...frame, leftMs }, reply)
      else reply({ kind: 'retry', why: 'it waited too long' })
    }
    live.agenda.start()
  }

  /** Discards what ran there, as on a lost host. The log is still here, and a new object continues from it. */
  lost(executor: Executor, cause: string): void {
    const live = this.#live
    if (live?.executor !== executor) return // a start or an onDeactivate notices it by itself
    this.#init.services.warn(this.entry, 'an actor is restarted', new ExecutorLost(cause))
    if (!this.#releasing) {
      this.#live = undefined
      this.#activating = this.#activator.startAgain(cause)
      this.#activating.catch(() => {})
    }
    live.abandon({ kind: 'retry', why: cause }, { kind: 'lost', why: cause })
  }

  /** Writes the whole state into the present journal, unless it is there already. A passive actor stays passive. */
  async copy(isOld: IsOld): Promise<Position> {
    this.#users++
    try {
      return await this.#copy(isOld)
    } finally {
      this.#users--
      this.#rest()
    }
  }

  async #copy(isOld: IsOld): Promise<Position> {
    const needsObject = this.#init.passive === undefined && !isHalted(this.entry)
    const own = needsObject ? this.log.now : await this.log.load() // copier T3
    const log = own ?? (await this.activate()).log
    if (this.#releasing) throw new MeshUnavailableError(`${this.entry.key} is moving`) // H3
    await log.whenDurable(log.sequence)
    if (log.position === undefined || isOld(log.position)) await log.writeSnapshot()
    return log.position!
  }

  /**
   * Ends an object that nobody has called for the idle time of its class. When one record has everything, only its
   * position stays in memory. A call that arrives meanwhile gets a new object.
   */
  passivate(): void {
    const { info, services } = this.#init
    const idleMs = info?.idleMs ?? services.limits.idleMs
    const log = this.log.now
    if (idleMs === 0 || log === undefined || this.#users > 0 || !this.isStaying) return
    const isIdle = this.#live?.isIdleSince(services.clock.now() - idleMs) ?? this.#activating === undefined
    if (!isIdle) return
    if (log.durable === log.sequence)
      void this.#passivate(log) // passive P1
    else log.whenDurable(log.sequence).catch(() => {}) // what was put off is written first
  }

  async #passivate(log: ActorLog): Promise<void> {
    const live = this.#live
    this.#live = undefined
    this.#activating = undefined
    live?.agenda.stop() // the host wakes it for its alarms
    this.#users++
    try {
      await this.#deactivate(live, 'passivated')
      if (!this.#releasing && log.whole === undefined) await log.writeWhole() // H3
    } catch {
      // The log failed, so the actor ends here.
    } finally {
      live?.executor.end()
      this.#users--
      this.#rest()
    }
  }

  /** Ends this activation if nobody needs more of the actor than the position of its record (passive P1). */
  #rest(): void {
    const log = this.log.now
    const isNeeded = this.#users > 0 || this.#live !== undefined || this.#activating !== undefined
    if (isNeeded || !this.isStaying || log?.whole === undefined) return
    this.#ended = { error: new MeshUnavailableError(`${this.entry.key} is passive`) }
    this.#init.rested(this, passiveOf(this.entry, log.sequence, log.whole))
  }

  /** Runs onDeactivate. No new object is made until it has returned, or the actor is killed. */
  async #deactivate(live: LiveActor | undefined, reason: DeactivateReason): Promise<void> {
    if (live === undefined || live.isSpoiled || this.#isAbandoned) return
    const lastWords = Promise.withResolvers<void>()
    this.#lastWords = lastWords
    const goesOn = (): boolean => this.#ended === undefined && !this.#isAbandoned
    live
      .runHook({ name: 'onDeactivate', argument: reason }, { waiting: this.#waiting, goesOn })
      .catch((error) => {
        if (this.#isAbandoned) return
        this.#init.services.warn(this.entry, 'onDeactivate failed, and its changes are discarded', error)
      })
      .finally(lastWords.resolve)
    await lastWords.promise
  }

  /**
   * Ends the actor here, with an acknowledged release record. Resolves with undefined if there is nothing to write, or if
   * `keepState` is false and the actor is not in memory.
   */
  async release(keepState: boolean, reason: DeactivateReason | undefined): Promise<Position | undefined> {
    await this.#part(reason)
    const log = await (keepState ? this.log.load() : this.#logWithSends())
    if (log === undefined) return undefined
    if (!keepState) await deliverLastSends(this.entry, log, this.#init.services.agenda, () => this.#check())
    if (keepState) this.#downgrade(log)
    return await log.release()
  }

  /** The log of an actor that ends, unless it is passivated: then it has no sends. Its end is also the remedy for an unreadable log. */
  async #logWithSends(): Promise<ActorLog | undefined> {
    const { passive, services } = this.#init
    if (passive !== undefined) return this.log.now
    const log = await within(services.clock, this.log.load(), LAST_READ_MS, 'unreadable' as const)
    if (log !== 'unreadable') return log
    services.warn(
      this.entry,
      'an actor ends unread. If it had undelivered sends, they are lost',
      new Error(this.problem),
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
    void isLate.then(() => this.#live?.giveUp({ kind: 'retry', why: CLOSED }, { kind: 'lost', why: CLOSED }))
    await this.#part(reason)
    await this.log.written()
  }

  #part(reason: DeactivateReason | undefined): Promise<void> {
    this.#releasing = true // H3
    this.#parting ??= this.#endObject(reason)
    return this.#parting
  }

  async #endObject(reason: DeactivateReason | undefined): Promise<void> {
    for (const { reply } of this.#waiting.takeAll()) reply(MOVING)
    await this.#lastWords?.promise
    await this.#live?.drain()
    if (reason !== undefined) await this.#deactivate(this.#live, reason)
    this.#live?.executor.end()
    this.#activator.interrupt()
  }

  /** Ends the object at once, also during a call, because the actor was killed. */
  abandon(): void {
    this.#releasing = true // H3
    this.#isAbandoned = true
    this.#lastWords?.resolve()
    this.#live?.abandon({ kind: 'retry', why: 'the actor was killed' })
    this.#activator.interrupt()
  }

  /** The actor has another home or none, or this boot is over. */
  end(answer: Answer, error: unknown): void {
    if (this.#ended !== undefined) return
    this.#ended = { error }
    for (const { reply } of this.#waiting.takeAll()) reply(answer)
    this.log.now?.fail(error)
    this.#live?.abandon(answer)
    this.#activator.interrupt()
  }

  #check(): void {
    if (this.#ended !== undefined) throw this.#ended.error
  }

  checkStaying(): void {
    this.#check()
    if (this.#releasing) throw new MeshUnavailableError(`${this.entry.key} is moving`)
  }
}
