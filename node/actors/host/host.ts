// The actors of one boot of this peer. It follows the committed registry (guarantees R9): it serves the actors that the
// registry gives to this boot, copies them into the present journal or releases them, and drops those that the registry
// takes away. When the boot is over, a new host replaces this one, and nothing of the old boot can reach it (guarantees
// R6).

import { type ActorKey, type BootId, type LogKey, typeOfActor } from '../../../mesh/ids.ts'
import { isHalted, whyHalted } from '../../../mesh/registry/endings.ts'
import { nextLife } from '../../../mesh/registry/life-numbers.ts'
import type { ActorEntry, RegistryState } from '../../../mesh/registry/types.ts'
import type { DeactivateReason } from '../../api/actor.ts'
import { MeshUnavailableError, UnknownTypeError } from '../../api/errors.ts'
import { Debounce, Sweep, within } from '../../timing.ts'
import { Activation } from '../activation/activation.ts'
import type { Saved } from '../activation/activation-log.ts'
import { type Activity, type ActivityDetails, IDLE, type Unfinished } from '../activation/activity.ts'
import { isSend, standingOf } from '../activation/callers.ts'
import type { Jobs } from '../activation/jobs.ts'
import type { HomeServices } from '../activation/services.ts'
import type { WakeUps } from '../agenda/alarm-clock.ts'
import { ALARM_LATE_MS } from '../agenda/limits.ts'
import { isStandIn } from '../call/absence.ts'
import { callerGone, diedError, inCycle } from '../call/call-errors.ts'
import type { Holder } from '../call/cycles.ts'
import type { Passive } from '../journal/passive.ts'
import type { RefuseFrame } from '../messages/cycle-frames.ts'
import type { Answer, CallFrame, CancelFrame, MoreFrame, Reply } from '../messages/frames.ts'
import { errorAnswer, refusal } from '../messages/frames.ts'
import { isPresence, type WatchFrame } from '../messages/watch-frames.ts'
import type { ActorTypes } from '../type/known-types.ts'
import { isReserved } from '../type/reserved.ts'
import { checkMethod } from '../type/type-info.ts'
import { NOT_HERE, type Watchable } from '../watch/watched-actor.ts'
import { Copier } from './copier.ts'
import { EarlyCalls } from './early-calls.ts'
import { Rekeyer } from './rekeyer.ts'
import { Releaser } from './releaser.ts'
import { SeenCalls } from './seen-calls.ts'
import { StandIns } from './stand-ins.ts'

/** Who looks at an actor waits no longer for its last changes. */
const SAVE_MS = 1000
/** After a change of the registry, the host checks all of it after this delay. Changes in between share one check. */
const SCAN_DELAY_MS = 10

/**
 * The time for the actors when a peer closes. Together with a leave before it, this is less than the 10 s after which
 * process managers kill a process.
 */
const CLOSE_MS = 4000
/** The part of it for objects with something to do at their end. */
const CLOSE_HOOKS_MS = 3000
/** The part of it for running calls. */
const CLOSE_CALLS_MS = 1500

/** A check of 10,000 actors takes a millisecond, which does not matter at this interval. */
const IDLE_LOOK_MOST_MS = 30_000

export interface HostInit extends HomeServices {
  readonly boot: BootId
  readonly types: ActorTypes
  readonly wakeUps: WakeUps
}

export class Host {
  readonly #init: HostInit
  readonly #activations = new Map<ActorKey, Activation>()
  readonly #passive = new Map<ActorKey, Passive>()
  readonly #standIns: StandIns
  readonly #early: EarlyCalls
  readonly #seen = new SeenCalls()
  readonly #copier: Copier
  readonly #releaser: Releaser
  readonly #rekeyer: Rekeyer
  readonly #scan: Sweep
  readonly #idle: Debounce
  readonly #idleEveryMs: number
  /** True while calls from outside have to wait (moment M1). */
  #isQuiet = false
  #over = false
  #isClosing = false

  constructor(init: HostInit) {
    this.#init = init
    this.#standIns = new StandIns(init)
    this.#early = new EarlyCalls(init.clock)
    const activationOf = (entry: ActorEntry): Activation => this.#activationFor(entry)
    this.#copier = new Copier({ ...init, activationOf })
    this.#releaser = new Releaser({ ...init, activationOf })
    this.#rekeyer = new Rekeyer(init)
    this.#scan = new Sweep(init.clock, SCAN_DELAY_MS, () => this.#lookThrough())
    this.#idleEveryMs = idleEvery(init)
    this.#idle = new Debounce(init.clock, this.#idleEveryMs, () => this.#passivate())
    this.#scan.ask()
  }

  /** Number of actors and stand-ins with an object here. */
  get count(): number {
    return this.#activations.size + this.#standIns.count
  }
  /** Number of passivated actors here. */
  get passive(): number {
    return this.#passive.size
  }

  /** Until {@link goOn}, accepts only calls that other calls make. */
  holdCalls(): void {
    this.#isQuiet = true
  }

  /** Empty if all calls here are answered, apart from those to actors that cannot start. */
  unfinished(): readonly Unfinished[] {
    const all = [...this.#activations.values()].map(({ jobs }) => jobs)
    return [...all, ...this.#standIns.jobs()].flatMap((jobs) => jobs.unfinished())
  }

  /** Resolves when all changes so far are written, also those that were put off. */
  async written(): Promise<void> {
    await Promise.all([...this.#activations.values()].map(({ log }) => log.written()))
  }

  goOn(): void {
    this.#isQuiet = false
    this.registryChanged()
  }

  /** What the calls of the actors here are doing. */
  *activity(): Iterable<readonly [ActorKey, Activity]> {
    for (const [key, { jobs }] of this.#activations) {
      const activity = jobs.activity()
      if (activity !== undefined) yield [key, activity]
    }
  }

  /** The reads, generators and steps of the app's actors that are running here. A move would interrupt them (live-actor L8). */
  *reads(): Iterable<object> {
    for (const [key, activation] of this.#activations)
      if (!isReserved(typeOfActor(key))) yield* activation.live?.reads() ?? []
    yield* this.#standIns.reads()
  }

  /** Whether a method of the app's actors is running here. */
  get isRunning(): boolean {
    return [...this.activity()].some(
      ([key, { running }]) => running.length > 0 && !isReserved(typeOfActor(key)),
    )
  }

  get hasBusyWorkflows(): boolean {
    return [...this.#activations.values()].some(({ live }) => live?.workflows?.isQuiet === false)
  }

  /** Begins no more alarms and sends of the actors in memory. They are stored, and wait for the next start. */
  stopAgendas(): void {
    this.#init.wakeUps.stop()
    for (const { live } of this.#activations.values()) live?.agenda.stop()
  }

  /** What an actor here is doing, and who waits for it; undefined if it is not in memory. */
  look(actor: ActorKey): ActivityDetails | undefined {
    const activation = this.#activations.get(actor)
    if (activation === undefined) return undefined
    const { jobs, log } = activation
    const unsaved = log.saved?.unsaved ?? 0
    return { ...(jobs.activity() ?? IDLE), running: activation.runs(), problem: jobs.problem, unsaved }
  }

  /** Writes what the actor has put off, and waits for a moment until it is durable. */
  async save(actor: ActorKey): Promise<Saved | undefined> {
    const log = this.#activations.get(actor)?.log.now
    if (log !== undefined) await within(this.#init.clock, log.whenDurable(log.sequence), SAVE_MS, undefined)
    return this.savedOf(actor)
  }

  problemOf(actor: ActorKey): string {
    return this.#activations.get(actor)?.jobs.problem ?? ''
  }

  savedOf(actor: ActorKey): Saved | undefined {
    const passive = this.#passive.get(actor)
    return passive ? { durable: passive.sequence, unsaved: 0 } : this.#activations.get(actor)?.log.saved
  }

  receive(frame: CallFrame, reply: Reply): void {
    if (this.#over || this.#isClosing) {
      reply({ kind: 'retry', why: this.#over ? 'its host lost its journals' : 'its host is closing' })
      return
    }
    const ended = this.#seen.endOf(frame.token)
    if (ended === 'cancelled') return // a late copy, for whose answer nobody waits
    if (ended !== undefined) return reply(ended)
    const decision = this.#decide(frame)
    if (decision === 'hold') this.#early.hold(frame, reply)
    else if (decision === 'stand in') this.#standIns.receive(frame, reply)
    else if (decision instanceof Activation) this.#deliver(decision, frame, reply)
    else reply(decision)
  }

  /** Numbers of waiting sends, of alarms, and of overdue ones. An actor that is not loaded yet counts with one alarm. */
  get agenda(): Readonly<Record<'sends' | 'alarms' | 'late', number>> {
    let sends = 0
    let alarms = 0
    let late = 0
    const lateBefore = this.#init.clock.wall() - ALARM_LATE_MS
    for (const { log } of this.#activations.values()) {
      sends += log.now?.agenda.sendCount ?? 0
      alarms += log.now?.agenda.alarmCount ?? 1
      for (const { at } of log.now?.agenda.alarms() ?? []) if (at < lateBefore) late++
    }
    // For a passivated actor, only the next alarm is known.
    for (const key of this.#passive.keys()) if (this.#init.wakeUps.dueAt(key) !== undefined) alarms++
    return { sends, alarms, late }
  }

  /** An alarm of the actor is due. */
  wake(actor: ActorKey): void {
    const entry = this.#init.mesh.registry?.actors.get(actor)
    if (entry?.status.kind === 'running' && this.#isHere(entry) && !this.#isClosing)
      this.#activationFor(entry).wake()
  }

  /** The attempt must not begin here any more, whatever has happened to it so far. */
  cancel(frame: CancelFrame): void {
    this.#seen.end(frame.token, 'cancelled')
    this.#early.drop(frame.token)
    for (const jobs of this.#jobsOf(frame.actor)) jobs.cancel(frame)
  }

  /** The run for which a call has to wait. Undefined if the call is not here, or has returned. */
  holder(call: Pick<CancelFrame, 'actor' | 'id'>): Holder | undefined {
    return this.#jobsOf(call.actor)
      .map((jobs) => jobs.holder(call.id))
      .find((holder) => holder !== undefined)
  }

  /** Refuses a call that is part of a cycle (cycles Z3). */
  refuse(frame: RefuseFrame): void {
    const holder = this.holder(frame)
    if (holder?.isQueued === true && holder.waits?.mark === frame.run)
      for (const jobs of this.#jobsOf(frame.actor)) jobs.refuse(frame.id, refusal(inCycle(frame.cycle)))
  }

  more(frame: MoreFrame, reply: Reply): void {
    if (this.#early.has(frame.token) || this.#jobsOf(frame.actor).some((jobs) => jobs.more(frame))) return
    reply({ kind: 'retry', why: 'its host does not know it any more' })
  }

  /** Returns the actor's entry, or why the watcher has to try again. Throws if the method cannot be watched. */
  admitWatch(frame: WatchFrame): ActorEntry | string {
    const entry = this.#init.mesh.registry?.actors.get(frame.actor)
    if (!this.#serves(frame.actor, frame) || this.#isQuiet) return NOT_HERE
    if (entry === undefined) return this.#standIns.admitWatch(frame)
    if (isPresence(frame)) return entry
    if (isHalted(entry)) return whyHalted(entry)
    const info = this.#init.types.find(typeOfActor(entry.key))
    if (info === undefined) throw new UnknownTypeError(lacksClass(entry.key))
    const elsewhere = this.#init.elsewhere.moveFor(entry, info, frame.method)
    if (elsewhere === undefined) checkMethod(info, frame.method, 'watch')
    return elsewhere ?? entry
  }

  watchable(entry: ActorEntry): Watchable {
    const { mesh, journals } = this.#init
    const isServed = (): boolean => this.#serves(entry.key, entry)
    if (isStandIn(entry))
      return {
        isServed,
        read: (work) => this.#standIns.forWatches(entry, work),
        confirm: async () => {
          await mesh.catchUp() // absence A2
          if (!isServed()) throw new MeshUnavailableError(NOT_HERE)
        },
        losses: () => 0,
      }
    return {
      isServed,
      read: (work) => this.#activationFor(entry).forWatches(work),
      confirm: () => journals.confirm(entry.options.class),
      losses: () =>
        (mesh.registry?.lostOrders.length ?? 0) + (mesh.registry?.actors.get(entry.key)?.losses ?? 0),
    }
  }

  /** Whether that life of the actor is here, and has not begun its release. */
  #serves(actor: ActorKey, life: LifeNumbers): boolean {
    const entry = this.#init.mesh.registry?.actors.get(actor)
    if (this.#over || this.#isClosing) return false
    if (entry === undefined) return isStandIn(life)
    if (!this.#isHere(entry) || !isSameLife(entry, life)) return false
    const activation = this.#activations.get(actor)
    if (activation !== undefined && isSameLife(activation.entry, life) && !activation.isStaying) return false
    return entry.status.kind === 'running' || this.#isOpen(entry)
  }

  mayMove(actor: ActorKey): boolean {
    return this.#activations.get(actor)?.live?.isBusy !== true
  }

  registryChanged(): void {
    this.#copier.registryChanged()
    this.#early.release((frame, reply) => this.receive(frame, reply))
    this.#scan.ask()
  }

  rolled(journal: LogKey): void {
    for (const { log } of this.#activations.values()) log.now?.rolled(journal)
    this.#scan.ask()
  }

  /**
   * Ends the actors here in good order, within {@link CLOSE_MS}: running calls return, `onDeactivate` runs, and
   * everything is written. The registry keeps the actors at this home. Those with something to do at their end come
   * first, because they may call the others.
   */
  async close(reason: DeactivateReason): Promise<void> {
    const { clock } = this.#init
    const late = Promise.withResolvers<void>()
    const timer = clock.setTimer(CLOSE_CALLS_MS, late.resolve)
    const close = (all: readonly Activation[]): Promise<unknown> =>
      Promise.allSettled(all.map((activation) => activation.close(reason, late.promise)))
    const closeAll = async (): Promise<void> => {
      const withHook = [...this.#activations.values()].filter(({ info }) => info?.hooks.has('onDeactivate'))
      await within(clock, close(withHook), CLOSE_HOOKS_MS, undefined)
      this.#isClosing = true
      this.#standIns.stop({ kind: 'retry', why: 'its host is closing' })
      await Promise.all([this.#init.trials.close(), close([...this.#activations.values()])])
    }
    await within(clock, closeAll(), CLOSE_MS, undefined)
    timer.cancel()
    this.#warnOfUnsaved()
  }

  #warnOfUnsaved(): void {
    const [first, ...others] = [...this.#activations.values()].filter(
      ({ log }) => (log.saved?.unsaved ?? 0) > 0,
    )
    if (first === undefined) return
    const more = others.length === 0 ? '' : ` (and that of ${others.length} more)`
    const why =
      'too few of the peers that keep its copies answered. If peers stop one after the other, call leave() instead of close()'
    this.#init.warn(
      first.entry,
      `its last change${more} may be lost, because this peer closed before it was saved`,
      new Error(why),
    )
  }

  /** This boot is over, and acknowledges nothing more. */
  stop(error: unknown): void {
    this.#over = true
    this.#scan.stop()
    this.#idle.stop()
    this.#copier.stop()
    this.#releaser.stop()
    this.#rekeyer.stop()
    this.#init.restarts.stop()
    this.#init.trials.stop()
    this.#init.versions.stop()
    this.#init.wakeUps.stop()
    this.#init.journals.stop()
    const answer: Answer = { kind: 'retry', why: 'its host lost its journals' }
    for (const actor of this.#activations.values()) actor.end(answer, error)
    this.#standIns.stop(answer)
    this.#activations.clear()
    this.#passive.clear()
    this.#init.watches.check()
    this.#early.release((_frame, reply) => reply(answer))
  }

  /** The calls of the actor, and those of its stand-ins. */
  #jobsOf(actor: ActorKey): readonly Jobs[] {
    const own = this.#activations.get(actor)?.jobs
    return [...(own ? [own] : []), ...this.#standIns.jobs(actor)]
  }

  #decide(frame: CallFrame): Activation | Answer | 'hold' | 'stand in' {
    const registry = this.#init.mesh.registry
    if (isStandIn(frame)) return this.#isQuiet && frame.id.path === '' ? 'hold' : 'stand in'
    const entry = registry?.actors.get(frame.actor)
    if (registry !== undefined && hasEnded(registry, frame)) {
      if (this.#seen.cameAfterEnd(frame)) return { kind: 'missed', boot: this.#init.boot } // outgoing-call C9
      if (entry === undefined) return { kind: 'retry', why: 'it was deleted' }
    }
    if (registry === undefined || entry === undefined || isBehind(entry, frame)) return 'hold'
    if (entry.incarnation > frame.incarnation) return moved(entry)
    if (entry.status.kind === 'dead' || entry.status.kind === 'stopped') return died(entry)
    // A call with an older epoch is late, and this life may not know its outcome. Its caller sends it again.
    if (entry.home !== this.#init.boot || entry.epoch > frame.epoch) return moved(entry)
    if (isHalted(entry) && entry.status.kind !== 'stopping' && !frame.system)
      return { kind: 'retry', why: whyHalted(entry), isHalted: true }
    if (entry.status.kind !== 'running' && !this.#isOpen(entry))
      return { kind: 'retry', why: `the actor is ${entry.status.kind}` }
    if (this.#isQuiet && frame.id.path === '') return 'hold'
    const standing = standingOf(registry, frame.id.caller)
    if (standing === 'unknown') return 'hold' // this copy of the registry is behind, or the caller has left for good
    if (standing === 'over') return callerGone(frame, this.#seen.has(frame.id) ? 'unknown' : 'no')
    const type = typeOfActor(frame.actor)
    const info = this.#init.types.find(type)
    if (info !== undefined) {
      const elsewhere = this.#init.elsewhere.moveFor(entry, info, frame.method)
      if (elsewhere !== undefined) return { kind: 'retry', why: elsewhere }
      const isLoaded = entry.sources.length === 0 || this.#activations.has(entry.key)
      const activation = this.#activationFor(entry)
      if (!isLoaded) this.#copier.giveWay(activation.activate())
      return activation
    }
    const why = lacksClass(frame.actor)
    return isSend(frame.id) ? { kind: 'retry', why } : errorAnswer(new UnknownTypeError(why))
  }

  /**
   * An actor that has to move answers as before until it is released (releaser E1). After that, its object decides what
   * it still answers.
   */
  #isOpen({ key, status }: ActorEntry): boolean {
    return status.kind === 'moving' && !status.killed && this.#activations.get(key)?.isOpen !== false
  }

  #deliver(activation: Activation, frame: CallFrame, reply: Reply): void {
    this.#seen.add(frame) // outgoing-call C5
    activation.receive(frame, (answer) => {
      if (answer.kind === 'error' && answer.isRefusal === true) this.#seen.end(frame.token, answer)
      reply(answer)
    })
  }

  #activationFor(entry: ActorEntry): Activation {
    const known = this.#activations.get(entry.key)
    if (known !== undefined && isSameLife(known.entry, entry)) return known
    this.#drop(known, entry)
    const { key } = entry
    const passive = this.#passive.get(key)
    this.#passive.delete(key)
    const activation = new Activation(entry, {
      info: this.#init.types.find(typeOfActor(key)),
      services: this.#init,
      passive: passive && isSameLife(passive, entry) ? passive : undefined, // passive P3
      rested: this.#rested,
    })
    this.#activations.set(key, activation)
    if (this.#idleEveryMs > 0) this.#idle.ask()
    return activation
  }

  readonly #rested = (activation: Activation, passive: Passive): void => {
    const { key } = activation.entry
    if (this.#activations.get(key) !== activation || this.#over) return
    this.#activations.delete(key)
    this.#passive.set(key, passive)
    this.#init.watches.of(key)?.passivated()
    this.#init.events.passivated?.({ actor: key, epoch: passive.epoch })
  }

  /** Thousands may fall idle together. */
  #passivate(rest = [...this.#activations.values()].values()): void {
    const { turns } = this.#init
    for (let next = rest.next(); next.done !== true && !this.#over; next = rest.next()) {
      const activation = next.value
      void turns.run(() => activation.passivate())
      if (!turns.isFree) return turns.wait(() => this.#passivate(rest))
    }
    if (this.#activations.size > 0) this.#idle.ask()
  }

  #lookThrough(): void {
    const registry = this.#init.mesh.registry
    if (registry === undefined || this.#over) return
    this.#seen.forget(registry)
    this.#init.watches.check()
    for (const [key, activation] of this.#activations) {
      const entry = registry.actors.get(key)
      if (entry !== undefined && this.#isHere(entry) && isSameLife(activation.entry, entry)) continue
      this.#activations.delete(key)
      this.#drop(activation, entry)
    }
    for (const [key, passive] of this.#passive) {
      const entry = registry.actors.get(key)
      if (entry !== undefined && this.#isHere(entry) && isSameLife(passive, entry)) continue
      this.#passive.delete(key) // passive P3
      this.#reportStopped(key, passive.epoch, entry)
    }
    for (const entry of registry.actors.values()) if (this.#isHere(entry)) this.#serve(entry, registry)
    this.#rekeyer.look()
  }

  #isHere(entry: ActorEntry): boolean {
    return entry.home === this.#init.boot
  }

  #serve(entry: ActorEntry, registry: RegistryState): void {
    if (entry.status.kind === 'stopping') this.#seen.noteEnd(entry.key, entry.incarnation)
    if (entry.status.kind === 'moving' || entry.status.kind === 'stopping') {
      if (entry.status.killed) this.#activationFor(entry).abandon()
      this.#releaser.add(entry)
      return
    }
    const info = this.#init.types.find(typeOfActor(entry.key))
    if (info === undefined) return
    this.#copier.consider(
      entry,
      this.#activations.get(entry.key)?.log.position ?? this.#passive.get(entry.key),
      registry,
    )
    if (info.daemon && info.idleMs === 0) void this.#activationFor(entry).activate()
  }

  #reportStopped(actor: ActorKey, epoch: number, entry: ActorEntry | undefined): void {
    const kind = entry?.status.kind ?? 'stopped'
    const reason = kind === 'dead' || kind === 'stopped' ? kind : 'moved'
    this.#init.events.stopped?.({ actor, epoch, reason })
  }

  #drop(activation: Activation | undefined, entry?: ActorEntry): void {
    if (activation === undefined) return
    this.#init.wakeUps.set(activation.entry.key, undefined)
    const dead = entry?.status.kind === 'dead' || entry?.status.kind === 'stopped'
    const answer = dead ? died(entry) : moved(entry ?? activation.entry)
    this.#reportStopped(activation.entry.key, activation.entry.epoch, entry)
    activation.end(answer, new MeshUnavailableError(`${activation.entry.key} is not at home here any more`))
  }
}

/** The interval of checks for idle actors: a fraction of the shortest `idleMs`, or 0 for no checks. */
function idleEvery({ types, limits }: HostInit): number {
  const times = types.all.map(({ idleMs }) => idleMs ?? limits.idleMs).filter((ms) => ms > 0)
  return times.length === 0 ? 0 : Math.min(IDLE_LOOK_MOST_MS, Math.min(...times) / 4)
}

const lacksClass = (actor: ActorKey): string =>
  `the host of ${actor} does not have the class ${typeOfActor(actor)}. Start it with that class`

const moved = ({ incarnation, epoch }: ActorEntry): Answer => ({ kind: 'moved', incarnation, epoch })

type LifeNumbers = Pick<ActorEntry, 'epoch' | 'incarnation'>
const isSameLife = (a: LifeNumbers, b: LifeNumbers): boolean =>
  a.epoch === b.epoch && a.incarnation === b.incarnation

/** The incarnation that the call is for takes no more calls, anywhere and ever. */
function hasEnded(registry: RegistryState, { actor, incarnation }: CallFrame): boolean {
  const entry = registry.actors.get(actor)
  if (entry?.incarnation !== incarnation) return nextLife(registry, actor).incarnation > incarnation
  return entry.status.kind === 'stopping' || entry.status.kind === 'stopped' || entry.status.kind === 'dead'
}

const isBehind = (entry: ActorEntry, frame: CallFrame): boolean =>
  entry.incarnation < frame.incarnation ||
  (entry.incarnation === frame.incarnation && entry.epoch < frame.epoch)

export function died(entry: ActorEntry): Answer {
  return errorAnswer(diedError(entry))
}
