// The actors of one boot of this peer. It follows the committed registry (guarantees R9): it serves the groups that the
// registry gives to this boot, looks after their sources or releases them, and drops those that the registry
// takes away. When the boot is over, a new host replaces this one, and nothing of the old boot can reach it (guarantees
// R6).

import { kept } from '../../../checkpoint/records/kept.ts'
import { tryRead } from '../../../checkpoint/shapes.ts'
import { type Abilities, needsActor } from '../../../mesh/abilities.ts'
import { type ActorKey, isBoot, isShard, type LogKey, typeOfActor } from '../../../mesh/ids.ts'
import { isOver, livingIn, sizeOf } from '../../../mesh/registry/actor-table.ts'
import { isHalted, whyHalted } from '../../../mesh/registry/endings.ts'
import { calledEpoch, isReplaced, lastOf, nextLife } from '../../../mesh/registry/life-numbers.ts'
import { fitsShard, groupAt } from '../../../mesh/registry/shards.ts'
import type { ActorEntry, RegistryState } from '../../../mesh/registry/types.ts'
import type { DeactivateReason } from '../../api/actor.ts'
import { MeshUnavailableError, UnknownTypeError } from '../../api/errors.ts'
import { singleActor } from '../../registry-shapes.ts'
import { Debounce, within } from '../../timing.ts'
import { Activation } from '../activation/activation.ts'
import type { Saved } from '../activation/activation-log.ts'
import { type Activity, type ActivityDetails, IDLE, type Unfinished } from '../activation/activity.ts'
import { isSend, standingOf } from '../activation/callers.ts'
import type { Jobs } from '../activation/jobs.ts'
import { asMember } from '../activation/shard-members.ts'
import { ALARM_LATE_MS } from '../agenda/limits.ts'
import { isStandIn, MOST_LOST } from '../call/absence.ts'
import { callerGone, diedError, inCycle, noSuchActor, recreated, standInsLost } from '../call/call-errors.ts'
import type { Holder } from '../call/cycles.ts'
import type { RefuseFrame } from '../messages/cycle-frames.ts'
import { encrypted } from '../messages/encryption.ts'
import type { Answer, CallFrame, CancelFrame, Reply } from '../messages/frames.ts'
import { errorAnswer, refusal } from '../messages/frames.ts'
import { isPresence, type WatchFrame } from '../messages/watch-frames.ts'
import { isReserved } from '../type/reserved.ts'
import { checkMethod, type TypeInfo } from '../type/type-info.ts'
import { NOT_HERE, type Watchable } from '../watch/watched-actor.ts'
import { Cleaner, usesOf } from './cleaner.ts'
import { Copier } from './copier.ts'
import { EarlyCalls } from './early-calls.ts'
import { Passivator } from './passivator.ts'
import { Rekeyer } from './rekeyer.ts'
import { Releaser } from './releaser.ts'
import { type HostInit, type HostParts, moved, type Resident, Residents, type Waiter } from './residents.ts'
import { Revisits } from './revisits.ts'
import { SeenCalls } from './seen-calls.ts'
import { ShardHome } from './shard-home.ts'
import { StandIns } from './stand-ins.ts'
import { Waker } from './waker.ts'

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

const NO_ARGUMENTS = new Uint8Array()

type Decision = Activation | Answer | 'hold' | 'stand in' | undefined

export class Host {
  readonly shards: ShardHome
  readonly #init: HostParts
  readonly #abilities: Abilities
  readonly #residents: Residents
  readonly #activations: ReadonlyMap<ActorKey, Activation>
  readonly #standIns: StandIns
  readonly #early: EarlyCalls
  readonly #seen = new SeenCalls()
  readonly #cleaner: Cleaner
  readonly #waker: Waker
  readonly #passivator: Passivator
  readonly #releaser: Releaser
  readonly #rekeyer: Rekeyer
  readonly #scan: Debounce
  /** True while calls from outside have to wait (moment M1). */
  #isQuiet = false
  #over = false
  #isClosing = false

  constructor(services: HostInit) {
    const residents = new Residents(services, {
      woken: () => this.#passivator.used(),
      asleep: (actor) => services.mesh.registry?.actors.has(actor) && this.shards.look(),
    })
    const init = { ...services, residents }
    const revisits = new Revisits(init)
    const copier = new Copier(init, revisits)
    this.#init = init
    this.#abilities = init.types.abilities
    this.#residents = residents
    this.#activations = residents.awake
    this.#standIns = new StandIns(init)
    this.#early = new EarlyCalls(init.clock)
    this.#cleaner = new Cleaner(init, copier)
    this.#waker = new Waker(init, revisits)
    this.#passivator = new Passivator(init)
    this.#releaser = new Releaser(init)
    this.#rekeyer = new Rekeyer(init)
    this.shards = new ShardHome({
      ...init,
      copier,
      isOpen: (group) => !this.#isClosing && this.#isOpen(group),
      buried: () => this.#cleaner.outdated(),
    })
    this.#scan = new Debounce(init.clock, SCAN_DELAY_MS, () => this.#lookThrough())
    this.#scan.ask()
  }

  /** Number of actors and stand-ins with an object here. */
  get count(): number {
    return this.#activations.size + this.#standIns.count
  }
  /** About the number of actors here that are not in memory. */
  get passive(): number {
    return Math.max(0, livingIn(this.#residents.running()) - this.#activations.size)
  }

  /** No actor here is due before this time of the wall clock. */
  get nextAlarmAt(): number {
    return Math.min(this.#init.wakeUps.next, this.#waker.next, this.#init.agenda.places.next)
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

  /** The reads and steps of the app's actors that are running here. A move would interrupt them (live-actor L8). */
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
    return [...this.#activations.values()].some(({ live }) => live?.workflows?.isBusy)
  }

  /** Begins no more alarms and sends of the actors in memory. They are stored, and wait for the next start. */
  stopAgendas(): void {
    this.#init.wakeUps.stop()
    this.#waker.stop()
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
    return this.#residents.problemOf(actor)
  }

  savedOf(actor: ActorKey): Saved | undefined {
    const passive = this.#residents.passive.get(actor)
    return passive && !passive.isTombstone
      ? { durable: passive.sequence, unsaved: 0 }
      : this.#activations.get(actor)?.log.saved
  }

  receive(frame: CallFrame, reply: Reply): void {
    if (this.#over || this.#isClosing) {
      reply({ kind: 'retry', why: this.#over ? 'its host lost its journals' : 'its host is closing' })
      return
    }
    const ended = this.#seen.endOf(frame.token)
    if (ended === 'cancelled') return // a late copy, for whose answer nobody waits
    if (ended !== undefined) return reply(ended)
    const decision = this.#decide(frame, reply)
    if (decision === 'hold') this.#early.hold(frame, reply)
    else if (decision === 'stand in') this.#standIns.receive(frame, reply)
    else if (decision instanceof Activation) this.#deliver(decision, frame, reply)
    else if (decision !== undefined) reply(decision)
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
    // For a passivated actor, only the next alarm is known. The same holds for all archives together.
    if (this.#waker.next < Number.POSITIVE_INFINITY) alarms++
    for (const key of this.#residents.passive.keys())
      if (this.#init.wakeUps.dueAt(key) !== undefined) alarms++
    return { sends, alarms, late }
  }

  awake(actor: ActorKey): Activation | undefined {
    return this.#activations.get(actor)
  }

  /** An alarm of the actor is due. */
  wake(actor: ActorKey): void {
    const wake = ({ group, entry, newest }: Resident): unknown =>
      entry &&
      group.status.kind === 'running' &&
      !this.#isClosing &&
      this.#residents.activationOf(entry, newest).wake()
    this.#passivator.used()
    this.#residents.with(actor, wake).catch(() => {}) // it has left, and its next home has the alarm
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

  /** See {@link HostedWatchesInit.admit}. */
  admitWatch(frame: WatchFrame, later: Waiter): ActorEntry | string | undefined {
    if (this.#over || this.#isClosing || this.#isQuiet) return NOT_HERE
    if (this.#init.mesh.registry?.actors.groupOf(frame.actor) === undefined)
      return isStandIn(frame) ? this.#standIns.admitWatch(frame) : NOT_HERE
    const group = this.#residents.groupOf(frame.actor)
    if (
      group === undefined ||
      isShard(frame.actor) ||
      calledEpoch(group) !== frame.epoch ||
      !this.#isOpen(group)
    )
      return NOT_HERE
    const resident = this.#residents.find(frame.actor, group, () => later)
    if (resident === undefined) return undefined
    const { entry } = resident
    if (entry !== undefined && !this.#serves(entry)) return NOT_HERE
    if (!isPresence(frame)) {
      if (isHalted(group)) return whyHalted(group)
      const info = this.#init.types.find(typeOfActor(frame.actor))
      if (info === undefined) throw new UnknownTypeError(lacksClass(frame.actor))
      const elsewhere = this.#init.elsewhere.moveFor(group, info, frame.method)
      if (elsewhere !== undefined) return elsewhere
      checkMethod(info, frame.method, 'watch')
    }
    return entry ?? this.#standIns.admitWatch(frame)
  }

  watchable(entry: ActorEntry): Watchable {
    const { mesh, journals } = this.#init
    const groupNow = (): ActorEntry | undefined => mesh.registry?.actors.groupOf(entry.key)
    if (!isStandIn(entry))
      return {
        isServed: () => this.#serves(entry),
        read: async (work) => {
          if (!this.#serves(entry)) throw new MeshUnavailableError(NOT_HERE)
          await this.#residents.activationOf(entry).forWatches(work)
        },
        confirm: () => journals.confirm(entry.options.class),
        losses: () => (mesh.registry?.lostOrders.length ?? 0) + (groupNow()?.losses ?? 0),
      }
    const shard = groupNow()
    const isServed = (): boolean => {
      const now = groupNow()
      if (this.#over || this.#isClosing || now?.key !== shard?.key || now?.epoch !== shard?.epoch)
        return false
      return now === undefined || (this.#isOpen(now) && !this.#residents.has(entry.key))
    }
    return {
      isServed,
      read: (work) => this.#standIns.forWatches(entry, work),
      confirm: async () => {
        // Another home may have made the actor meanwhile (absence A2).
        await (shard ? journals.confirm(shard.options.class) : mesh.catchUp())
        if (!isServed()) throw new MeshUnavailableError(NOT_HERE)
      },
      losses: () => 0,
    }
  }

  /** Whether that life of the actor is here, and has not begun its release. */
  #serves(entry: ActorEntry): boolean {
    const group = groupAt(this.#init.mesh.registry, entry)
    if (this.#over || this.#isClosing || group === undefined) return false
    const activation = this.#activations.get(entry.key)
    return this.#isOpen(group) && (activation?.entry.epoch !== entry.epoch || activation.isStaying)
  }

  /** A few busy members of a shard stay here, with entries of their own (balancer B5). */
  mayMove(key: ActorKey): boolean {
    const { mesh } = this.#init
    const group = this.#residents.groupOf(key)
    const busy = group ? this.#residents.awakeIn(group).filter(({ live }) => live?.isBusy) : []
    if (busy.length === 0) return true
    if (2 * busy.length > sizeOf(group!)) return false
    const actors = busy.map(({ entry, log }) => asMember(mesh.registry!, entry, log.details))
    mesh.command({ kind: 'detach', actors }).catch(() => {}) // then they move, too
    return true
  }

  registryChanged(): void {
    this.#early.release((frame, reply) => this.receive(frame, reply))
    this.#scan.ask()
  }

  /** Another archive is in the index on disk. */
  indexed(): void {
    if (!this.#over) this.#scan.ask()
  }

  rolled(journal: LogKey): void {
    for (const { log } of this.#activations.values()) log.now?.rolled(journal)
    this.#cleaner.outdated()
    void this.#waker.settle()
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
      this.#cleaner.stop()
      this.#waker.stop()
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
    this.#passivator.stop()
    this.#cleaner.stop()
    this.shards.stop()
    this.#init.members.stop()
    this.#releaser.stop()
    this.#rekeyer.stop()
    this.#init.restarts.stop()
    this.#init.trials.stop()
    this.#init.versions.stop()
    this.#init.agenda.places.stop()
    this.#init.wakeUps.stop()
    this.#waker.stop()
    this.#init.journals.stop()
    const answer: Answer = { kind: 'retry', why: 'its host lost its journals' }
    this.#residents.stop(answer, error)
    this.#standIns.stop(answer)
    this.#init.watches.check()
    this.#early.release((_frame, reply) => reply(answer))
  }

  /** The calls of the actor, and those of its stand-ins. */
  #jobsOf(actor: ActorKey): readonly Jobs[] {
    const own = this.#activations.get(actor)?.jobs
    return [...(own ? [own] : []), ...this.#standIns.jobs(actor)]
  }

  /** Undefined: the frame is received again when more is known of its name. */
  #decide(frame: CallFrame, reply: Reply): Decision {
    const registry = this.#init.mesh.registry
    if (isShard(frame.actor)) return refusal(noSuchActor(frame.actor))
    if (isStandIn(frame)) return this.#isQuiet && frame.id.path === '' ? 'hold' : 'stand in'
    const group = registry?.actors.groupOf(frame.actor)
    if (registry !== undefined && hasEnded(registry, frame)) {
      // No actor has had the call, so its caller may send it to the next life (outgoing-call C9).
      if (this.#seen.cameAfterEnd(frame)) return { kind: 'missed', boot: this.#init.boot }
      if (group?.key !== frame.actor) return { kind: 'retry', why: 'it was deleted' }
    }
    if (registry === undefined || group === undefined || isBehind(group, frame)) return 'hold'
    if (group.incarnation > frame.incarnation) return moved(group)
    if (isOver(group)) return errorAnswer(diedError(group))
    // A call with an older epoch is late, and this life may not know its outcome. Its caller sends it again.
    if (group.home !== this.#init.boot || calledEpoch(group) > frame.epoch) return moved(group)
    if (isHalted(group) && group.status.kind !== 'stopping' && !frame.system)
      return { kind: 'retry', why: whyHalted(group), isHalted: true }
    if (!this.#isOpen(group, frame.actor)) return { kind: 'retry', why: `the actor is ${group.status.kind}` }
    if (this.#isQuiet && frame.id.path === '') return 'hold'
    const standing = standingOf(registry, frame.id.caller)
    if (standing === 'unknown') return 'hold' // this copy of the registry is behind, or the caller has left for good
    if (standing === 'over') return callerGone(frame, this.#seen.has(frame.id) ? 'unknown' : 'no')
    if (frame.asOf !== undefined && frame.asOf <= registry.forgotten.floor.incarnation)
      // The registry remembers only the newest deletions (callers Y2).
      return { kind: 'retry', why: 'its caller may have been deleted meanwhile' }
    const info = this.#init.types.find(typeOfActor(frame.actor))
    if (info === undefined) {
      const why = lacksClass(frame.actor)
      return isSend(frame.id) ? { kind: 'retry', why } : errorAnswer(new UnknownTypeError(why))
    }
    const elsewhere = this.#init.elsewhere.moveFor(group, info, frame.method)
    if (elsewhere !== undefined) return { kind: 'retry', why: elsewhere }
    const resident = this.#residents.find(frame.actor, group, () => this.#later(frame, reply))
    if (resident === undefined) return undefined
    // Its life may be one that was deleted so long ago that the registry has forgotten it.
    if ((resident.entry ?? nextLife(registry, frame.actor)).incarnation > frame.incarnation)
      return this.#seen.cameAfterEnd(frame) && isBoot(frame.id.caller)
        ? { kind: 'missed', boot: this.#init.boot }
        : errorAnswer(recreated(resident))
    if (resident.entry === undefined) return this.#decideAbsent(frame, reply, resident, info)
    return resident.activation ?? this.#residents.activationOf(resident.entry, resident.newest)
  }

  /** For a name of a shard that no actor has. absence.ts has the rules. */
  #decideAbsent(frame: CallFrame, reply: Reply, resident: Resident, info: TypeInfo): Decision {
    const { actor, method, init = NO_ARGUMENTS } = frame
    if (frame.system) return refusal(noSuchActor(actor))
    // Commands name members in batches, and one name that the registry refuses would fail them all.
    if (tryRead(singleActor, actor) === undefined) return refusal(noSuchActor(actor))
    if (frame.init?.length === 0) return { kind: 'retry', why: 'it does not exist any more', needsInit: true }
    if (!frame.alarm && !needsActor({ abilities: this.#abilities }, info.name, method))
      return (frame.lost ?? 0) < MOST_LOST
        ? 'stand in'
        : errorAnswer(standInsLost(resident, method, 'its host or thread has ended'))
    const made = encrypted(actor, { options: info.options, init: kept(init) }, this.#init.cipher)
    if (fitsShard(info.options, resident.group)) return this.#residents.bear(resident, made.init)
    this.shards.createAlone(resident, made).catch(() => {}) // this boot is over
    return this.#decide(frame, reply)
  }

  #later(frame: CallFrame, reply: Reply): Waiter {
    const { clock } = this.#init
    const until = clock.now() + frame.leftMs
    return (why) => {
      if (why !== undefined) reply({ kind: 'retry', why })
      else if (clock.now() < until) this.receive({ ...frame, leftMs: until - clock.now() }, reply)
    }
  }

  /**
   * A group that has to move answers as before until it is released (releaser E1). After that, the object of each actor
   * decides what it still answers.
   */
  #isOpen(group: ActorEntry, actor = group.key): boolean {
    const { status } = group
    if (status.kind !== 'moving' || status.killed) return status.kind === 'running'
    return this.#activations.get(actor)?.isOpen ?? !this.#releaser.isShut(group)
  }

  #deliver(activation: Activation, frame: CallFrame, reply: Reply): void {
    this.#seen.add(frame) // outgoing-call C5: a later refusal must not say that it never ran
    this.#passivator.used()
    activation.receive(frame, (answer) => {
      if (answer.kind === 'error' && answer.isRefusal === true) this.#seen.end(frame.token, answer)
      reply(answer)
    })
  }

  #lookThrough(): void {
    const registry = this.#init.mesh.registry
    if (registry === undefined || this.#over) return
    this.#seen.forget(registry)
    this.#init.watches.check()
    this.#residents.follow()
    for (const group of registry.actors.values()) if (group.home === this.#init.boot) this.#serve(group)
    const uses = usesOf(this.#init)
    this.#waker.look(uses)
    this.#cleaner.look(uses)
    this.shards.look()
    this.#rekeyer.look()
  }

  #serve(group: ActorEntry): void {
    const { key, status } = group
    if (status.kind === 'stopping') this.#seen.noteEnd(key, lastOf(group))
    if (status.kind === 'moving' || status.kind === 'stopping') {
      if (status.killed) this.#residents.activationOf(group).abandon()
      return this.#releaser.add(group)
    }
    // Its members may all sleep, and then none of them would say that it runs steadily.
    if (isShard(key)) return this.#init.restarts.succeeded(group)
    const info = this.#init.types.find(typeOfActor(key))
    // One that has failed has to show that it works again, or that it does not.
    const isOnProbation = !!group.failures?.cause && !isHalted(group)
    if ((info?.daemon && info.idleMs === 0) || (info && isOnProbation))
      void this.#residents.activationOf(group).activate()
    else if (this.#residents.passive.has(key)) this.#init.restarts.succeeded(group)
  }
}

const lacksClass = (actor: ActorKey): string =>
  `the host of ${actor} does not have the class ${typeOfActor(actor)}. Start it with that class`

/** The life that the call is for takes no more calls, anywhere and ever. */
function hasEnded(registry: RegistryState, { actor, incarnation }: CallFrame): boolean {
  if (isReplaced(registry, actor, incarnation)) return true
  const entry = registry.actors.get(actor)
  return (
    entry !== undefined && incarnation <= lastOf(entry) && (entry.status.kind === 'stopping' || isOver(entry))
  )
}

/** No life of a shard's member ends without its home, so the home cannot be behind about that. */
const isBehind = (group: ActorEntry, frame: CallFrame): boolean =>
  (group.census === undefined && lastOf(group) < frame.incarnation) ||
  (group.incarnation <= frame.incarnation && calledEpoch(group) < frame.epoch)
