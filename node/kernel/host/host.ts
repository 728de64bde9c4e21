// The actors of one boot of this peer. It follows the committed registry [apply-only-committed]: it serves the shards
// that the registry gives to this boot, looks after their segments or hands them over, and drops those that the registry
// takes away. When the boot is over, a new host replaces this one, and nothing of the old boot can reach it
// [fence-late-messages].

import { isTombstone } from '../../../checkpoint/records/records.ts'
import { asCommitted, type Replayed } from '../../../checkpoint/records/replay.ts'
import type { PreparedEntry } from '../../../checkpoint/records/task-queue.ts'
import { tryRead } from '../../../checkpoint/shapes.ts'
import { type ActorKey, isBoot, type LogKey, typeOfActor } from '../../../mesh/ids.ts'
import { livingIn } from '../../../mesh/registry/shard-table.ts'
import type { ShardEntry } from '../../../mesh/registry/types.ts'
import type { DeactivateReason } from '../../api/actor.ts'
import { MeshUnavailableError } from '../../api/errors.ts'
import { singleActor } from '../../driver/registry-shapes.ts'
import { Debounce, within } from '../../ports/timing.ts'
import { mark, markOwn } from '../../scheduling/blocked-loop.ts'
import { Activation } from '../activation/activation.ts'
import type { Saved } from '../activation/activation-log.ts'
import { type Activity, type ActivityDetails, IDLE } from '../activation/activity.ts'
import type { ActorModule, Companion } from '../activation/actor-module.ts'
import { standingOf } from '../activation/callers.ts'
import type { Conversion } from '../activation/converter.ts'
import { outcomeOf } from '../activation/outcomes.ts'
import type { PendingCalls } from '../activation/pending-calls.ts'
import { START } from '../activation/poison-checks.ts'
import { callerGone, inCycle, leavesWithCaller, noSuchActor } from '../call/call-errors.ts'
import type { Holder } from '../call/cycles.ts'
import type { RefuseFrame } from '../messages/cycle-frames.ts'
import type { Answer, CallFrame, CancelFrame, PollFrame, Reply } from '../messages/frames.ts'
import { errorAnswer, MOVED, refusal } from '../messages/frames.ts'
import type { Member, Name } from '../messages/member-requests.ts'
import { CompactionWriter } from '../storage/compaction/compaction-writer.ts'
import { Compactor } from '../storage/compaction/compactor.ts'
import { Uses } from '../storage/compaction/uses.ts'
import { ALARM_LATE_MS } from '../task-queue/limits.ts'
import { VOTING_MS } from '../transaction/limits.ts'
import type { ActorEntry } from '../type/actor-entry.ts'
import { entryIn, NO_INCARNATION } from '../type/actor-entry.ts'
import { isReserved } from '../type/reserved.ts'
import { BusyThreads } from './busy-threads.ts'
import { EarlyCalls } from './early-calls.ts'
import { HandOvers } from './hand-overs.ts'
import type { HostModule } from './host-module.ts'
import { Passivator } from './passivator.ts'
import { type HostInit, type HostParts, type Resident, Residents } from './residents.ts'
import { SeenCalls } from './seen-calls.ts'
import { ShardChecks } from './shard-checks.ts'
import { StandIns } from './stand-ins.ts'
import { WakeQueue } from './wake-queue.ts'
import { Waker } from './waker.ts'

/** How long an inspection waits for an actor's last changes to become durable. */
const SAVE_MS = 1000
/** After a change of the registry, the host checks all of it after this delay. Changes in between share one check. */
const SCAN_DELAY_MS = 10

/**
 * The time for the actors when a peer closes. Together with a leave before it, this is less than the 10 s after which
 * process managers kill a process.
 */
const CLOSE_MS = 4000
/** The part of {@link CLOSE_MS} for actors with `onDeactivate`. */
const CLOSE_HOOKS_MS = 3000
/** The part of {@link CLOSE_MS} for running calls. */
const CLOSE_CALLS_MS = 1500

/** What a host needs of a `Module`. */
export interface HostedModule extends ActorModule {
  /** Makes the module's part of a host. A peer that was fenced gets a new host, and so calls this again. */
  host?(parts: HostParts, host: Host): HostModule
}

export class Host {
  readonly standIns: StandIns
  readonly #init: HostParts
  readonly #residents: Residents
  readonly #activations: ReadonlyMap<ActorKey, Activation>
  readonly #early: EarlyCalls
  readonly #seen = new SeenCalls()
  readonly #compactor: Compactor
  readonly #modules: readonly HostModule[]
  readonly #waker: Waker
  readonly #wakeQueue: WakeQueue
  readonly #passivator: Passivator
  readonly #handOvers: HandOvers
  readonly #checks: ShardChecks
  readonly #threads: BusyThreads
  readonly #scan: Debounce
  /** As of the last look through the registry. Before the first one, work may have had to wait. */
  #wasPaused = true
  #over = false
  #isClosing = false

  constructor(services: HostInit, modules: readonly HostedModule[]) {
    const residents = new Residents(services, {
      modules,
      use: {
        used: (activation) => {
          this.#passivator.used(activation)
          if (activation.info.isolation) this.#threads.look()
        },
        leaves: (activation) => this.#passivator.leaves(activation),
      },
      standIn: (frame, reply) => this.standIns.receive(frame, reply),
      deleted: () => this.#compactor.deleted(),
    })
    const init = { ...services, residents }
    const compactionWriter = new CompactionWriter(init, (name) => this.#rewritten(name))
    this.#init = init
    this.#residents = residents
    this.#activations = residents.awake
    this.standIns = new StandIns(init)
    this.#early = new EarlyCalls(init.clock, init.limits.pendingBytes / 4)
    const uses = new Uses(init.mesh, () => residents.running())
    this.#compactor = new Compactor(init, compactionWriter, uses)
    this.#passivator = new Passivator(init)
    this.#wakeQueue = new WakeQueue(init, this.#passivator)
    this.#waker = new Waker(init, uses, this.#wakeQueue, (read) => {
      for (const module of this.#modules) module.inherited?.(read)
    })
    this.#handOvers = new HandOvers(init)
    this.#checks = new ShardChecks(init)
    this.#threads = new BusyThreads(init)
    this.#modules = modules.flatMap((module) => module.host?.(init, this) ?? [])
    this.#scan = new Debounce(init.clock, SCAN_DELAY_MS, () => this.#lookThrough())
    this.#scan.ask()
  }

  /** Number of actors and stand-ins with an object here. */
  get count(): number {
    return this.#activations.size + this.standIns.count
  }
  /** About the memory of the awake actors, and its limit, in bytes. */
  get actorMemory(): { readonly used: number; readonly limit: number } {
    return { used: this.#passivator.bytes, limit: this.#init.limits.actorBytes }
  }
  /** About the number of actors here that are not in memory. */
  get passive(): number {
    return Math.max(0, livingIn(this.#residents.running()) - this.#activations.size)
  }

  /** No actor here is due before this time of the wall clock. */
  get nextAlarmAt(): number {
    if (this.#wakeQueue.hasWaiting) return this.#init.clock.wall()
    const ofModules = this.#modules.map(({ wakesAt = Infinity }) => wakesAt)
    return Math.min(this.#init.wakeUps.next, this.#waker.next, ...ofModules)
  }

  /** Resolves when all changes so far are written, also those that were deferred. With `type`, only those of its actors. */
  async written(type?: string): Promise<void> {
    const logs = this.#activations
      .values()
      .filter(({ info }) => info.name === (type ?? info.name))
      .map(({ log }) => log.now)
    const unwritten = logs.filter((log) => log !== undefined && log.durable < log.sequence)
    await Promise.allSettled(unwritten.map((log) => log!.whenDurable(log!.sequence)))
  }

  /** What the calls of the actors here are doing. */
  *activity(): Iterable<readonly [ActorKey, Activity]> {
    for (const key of this.#init.backlog.actors) {
      const activity = this.#activations.get(key)?.pending.activity()
      if (activity !== undefined) yield [key, activity]
    }
  }

  /** The reads and steps of the app's actors that are running here. A move would interrupt them [drain-before-leaving]. */
  *reads(): Iterable<object> {
    for (const [key, activation] of this.#activations)
      if (!isReserved(typeOfActor(key))) yield* activation.live?.reads() ?? []
    yield* this.standIns.reads()
  }

  /** Whether a method of the app's actors is running here. */
  get isRunning(): boolean {
    return [...this.activity()].some(
      ([key, { running }]) => running.length > 0 && !isReserved(typeOfActor(key)),
    )
  }

  /** The companions of all live actors here. */
  get companions(): readonly Companion[] {
    return [...this.#activations.values()].flatMap(({ live }) => live?.companions ?? [])
  }

  /** Begins no more alarms and sends of the actors in memory. They are stored, and wait for the next start. */
  stopTaskQueues(): void {
    this.#wakeQueue.stop()
    this.#init.wakeUps.stop()
    this.#stopWaking()
    for (const { live } of this.#activations.values()) live?.taskQueue.stop()
  }

  /** What an actor here is doing, and which calls wait; undefined if it is not in memory. */
  look(actor: ActorKey): ActivityDetails | undefined {
    const activation = this.#activations.get(actor)
    if (activation === undefined) return undefined
    const { pending, log } = activation
    const unsaved = log.saved?.unsaved ?? 0
    return { ...(pending.activity() ?? IDLE), running: activation.runs(), problem: pending.problem, unsaved }
  }

  /** Writes what the actor has deferred, and waits up to {@link SAVE_MS} until it is durable. */
  async save(actor: ActorKey): Promise<Saved | undefined> {
    const log = this.#activations.get(actor)?.log.now
    if (log !== undefined) await within(this.#init.clock, log.whenDurable(log.sequence), SAVE_MS, undefined)
    return this.savedOf(actor)
  }

  problemOf(actor: ActorKey): string {
    return this.#activations.get(actor)?.pending.problem ?? ''
  }

  savedOf(actor: ActorKey): Saved | undefined {
    const { activation, last } = this.#residents.inMemory(actor) ?? {}
    return (
      activation?.log.saved ??
      (last && !isTombstone(last) ? { durable: last.sequence, unsaved: 0 } : undefined)
    )
  }

  receive(frame: CallFrame, reply: Reply): void {
    if (this.#over || this.#isClosing) {
      reply({ kind: 'retry', why: this.#over ? 'its host lost its journals' : 'its host is closing' })
      return
    }
    this.#init.mesh.background.called()
    const ended = this.#seen.endOf(frame.token)
    if (ended === 'cancelled') return // a late duplicate of a cancelled attempt
    if (ended !== undefined) return reply(ended)
    const decision = this.#route(frame)
    if (decision === 'hold') this.#early.hold(frame, reply)
    else if (decision instanceof Activation) this.#deliver(decision, frame, reply)
    else reply(decision)
  }

  /** Numbers of waiting sends, of alarms, and of overdue ones. An actor that is not loaded yet counts with one alarm. */
  get taskQueue(): Readonly<Record<'sends' | 'alarms' | 'late', number>> {
    let { sends } = this.#init.taskQueue.sleepers
    let alarms = this.#wakeQueue.size
    let late = 0
    // An alarm that waits for a resume is not late.
    const lateBefore = this.#init.mesh.registry?.isPaused
      ? -Infinity
      : this.#init.clock.wall() - ALARM_LATE_MS
    for (const { log } of this.#activations.values()) {
      sends += log.now?.taskQueue.sendCount ?? 0
      alarms += log.now?.taskQueue.alarmCount ?? 1
      for (const { at } of log.now?.taskQueue.alarms() ?? []) if (at < lateBefore) late++
    }
    // For a passivated actor, only the next alarm is known. The same holds for all cold segments together.
    if (this.#waker.next < Number.POSITIVE_INFINITY) alarms++
    for (const key of this.#init.wakeUps.keys())
      if (!this.#activations.has(key) && this.#residents.shardOf(key) !== undefined) alarms++
    return { sends, alarms, late }
  }

  awake(actor: ActorKey): Activation | undefined {
    return this.#activations.get(actor)
  }

  /** An alarm of the actor is due. */
  wake(key: ActorKey): void {
    this.#wakeQueue.add(key, async () => {
      const shard = this.#residents.shardOf(key)
      // Otherwise its next owner has the alarm.
      if (shard !== undefined && !this.#isClosing) await this.#residents.wake({ key, shard })
    })
  }

  /** This peer is leaving, and interrupts calls that still run at that time of the monotonic clock. */
  leaveBy(deadline: number): void {
    this.#handOvers.deadline = deadline
  }

  /** See {@link Residents.with}. */
  readonly withResident: Residents['with'] = (key, work) => this.#residents.with(key, work)

  /** Stores the state in the shape of its class. Rejects if its shard is not here, or moves meanwhile. */
  async convert(
    resident: Resident,
    isSkippedIfUnfit: boolean,
  ): Promise<{ readonly conversion: Conversion; readonly bytes: number }> {
    const { key, shard } = resident
    if (this.openShard(key, shard.epoch) === undefined) throw new MeshUnavailableError(`${key} is moving`)
    const activation = this.#residents.activationOf(resident)
    const conversion = await activation.convert(isSkippedIfUnfit)
    if (conversion === 'converted') this.#rewritten(resident)
    // Or a pass would count the state once as one without a notice, and once by that.
    if (typeof conversion === 'object') await this.#init.reports.noticed
    return { conversion, bytes: activation.log.now?.bytes ?? 0 }
  }

  /** The number of lost hosts for which the code that meets this actor's state is blamed. */
  lostWithStart(key: ActorKey): number {
    if (this.#residents.awake.get(key)?.live) return 0 // The registry learns only a moment later that a start has succeeded.
    const shard = this.#init.mesh.registry!.shards.of(key)
    const entry = shard && entryIn(shard, key, NO_INCARNATION)
    return entry === undefined ? 0 : this.#init.poisonChecks.lostWith(entry, () => START)
  }

  /**
   * Like {@link withResident}, but after the outcome of a transaction that the actor has prepared, if that `counts`. Only
   * an actor that was busy at its last owner is loaded to find that out. After `patienceMs`, the work gets the prepared actor.
   */
  async withResolved<Result>(
    key: ActorKey,
    counts: (prepared: PreparedEntry) => boolean,
    work: (resident: Resident) => Result | Promise<Result>,
    patienceMs?: number,
  ): Promise<Result> {
    const { clock } = this.#init
    const again = Symbol('again')
    const until = patienceMs === undefined ? undefined : clock.now() + patienceMs
    for (let mayLoad = true; ; mayLoad = false) {
      const result = await this.#residents.with<Result | typeof again>(key, (resident) => {
        const { activation, newest, shard } = resident
        const prepared = activation?.log.now?.taskQueue.prepared
        const isUnknown = !activation?.log.isLoaded && newest !== undefined && newest.wakeAt === undefined
        const leftMs = until === undefined ? undefined : Math.max(0, until - clock.now())
        if (prepared ? !counts(prepared) || leftMs === 0 : !(isUnknown && mayLoad)) return work(resident)
        // A move waits for a prepared actor, so the indexes must not wait for that move.
        const isStaying = this.#residents.isOpen(shard) || (prepared && leftMs !== undefined)
        if (!isStaying) throw new MeshUnavailableError(`${key} is moving`)
        return (activation ?? this.#residents.activationOf(resident)).resolved(leftMs).then(() => again)
      })
      if (result !== again) return result
    }
  }

  /** Like {@link withResident}, but waits for a transaction as a read does [reads-wait-for-outcome]. */
  withSettled<Result>(
    key: ActorKey,
    work: (resident: Resident) => Result | Promise<Result>,
  ): Promise<Result> {
    const branch = this.#activations.get(key)?.branch
    const go = () => this.withResolved(key, () => true, work)
    return branch?.isVoting ? branch.ended.then(go) : go() // A primary has no prepared entry.
  }

  /**
   * For a prepared actor of a shard without an owner: what its log will have once an owner has ended the transaction. Rejects if
   * the outcome cannot be known at present.
   */
  async afterOutcome({ key, epoch }: ShardEntry, stored: Replayed): Promise<Replayed> {
    const { mesh, makeRef } = this.#init
    const outcome = await outcomeOf(this.#init, stored.taskQueue.prepared!)
    if (outcome.is === 'yes') return asCommitted(stored, makeRef)
    // A new owner may have applied the change meanwhile, and the primary then forgets its decision [abort-is-presumed].
    await mesh.catchUp(VOTING_MS)
    const shard = mesh.registry!.shards.get(key)
    if (outcome.is === 'no' && shard?.owner === null && shard.epoch === epoch) return stored
    throw new Error(`waits for the end of a transaction in ${key}`)
  }

  member({ actor, epoch }: Name): Promise<Member | null> {
    return this.withSettled(actor, async ({ shard, last }) => {
      if (this.openShard(actor, epoch) === undefined) throw new Error('does not have its shard at present')
      const member = last && {
        incarnation: last.incarnation,
        absence: last.absence,
        endedAt: last.endedAt,
        ...(last.isHalted && { isHalted: true }),
      }
      await this.confirmExistence(actor, shard)
      return member ?? null
    })
  }

  /**
   * Resolves when others may learn which incarnation the name has here: its creation or deletion is durable, and no other
   * owner has taken over. A creation that is lost with this host would look like a deletion to them.
   */
  async confirmExistence(actor: ActorKey, { options }: ShardEntry | ActorEntry): Promise<void> {
    const log = this.#residents.inMemory(actor)?.activation?.log.now
    await Promise.all([log?.whenDurable(log.existenceChanged), this.#init.journals.confirm(options.class)])
  }

  /** The attempt must not begin here any more, whatever has happened to it so far. */
  cancel(frame: CancelFrame): void {
    this.#seen.end(frame.token, 'cancelled')
    this.#early.drop(frame.token)
    for (const pending of this.#pendingOf(frame.actor)) pending.cancel(frame)
  }

  poll(frame: PollFrame): void {
    for (const pending of this.#pendingOf(frame.actor)) pending.poll(frame)
  }

  /** The run for which a call has to wait. Undefined if the call is not here, or has returned. */
  holder(call: Pick<CancelFrame, 'actor' | 'id'>): Holder | undefined {
    return this.#pendingOf(call.actor)
      .map((pending) => pending.holder(call.id))
      .find((holder) => holder !== undefined)
  }

  /** Refuses a call that is part of a cycle [one-deadlock-victim]. */
  refuse(frame: RefuseFrame): void {
    const holder = this.holder(frame)
    // With a report, a transaction takes the refusal for an ordinary error, and not for a conflict.
    const answer = {
      ...refusal(inCycle(frame.cycle)),
      ...(frame.isOwn && { report: { participants: [], workMs: 0 } }),
    }
    if (holder?.isQueued === true && holder.waits?.mark === frame.run)
      for (const pending of this.#pendingOf(frame.actor)) pending.refuse(frame.id, answer)
  }

  /** The name's shard, if it is here in that epoch, and its hand-over has not begun. */
  openShard(actor: ActorKey, epoch: number): ShardEntry | undefined {
    const shard = this.#residents.shardOf(actor)
    return shard?.epoch === epoch && !this.#isClosing && this.#residents.isOpen(shard) ? shard : undefined
  }

  /** A shard with a long call or a step stays here, unless the call of a worker can be waited for [moves-are-suggestions]. */
  mayMove(key: ActorKey): boolean {
    const shard = this.#residents.shardOf(key)
    if (shard === undefined) return true
    if (!shard.options.isolated) return !this.#residents.awakeIn(shard).some(({ live }) => live?.isBusy)
    const mayMove = this.#threads.mayMove(shard)
    if (mayMove) this.#handOvers.spareCalls(shard)
    return mayMove
  }

  registryChanged(): void {
    this.#early.reroute((frame, reply) => this.receive(frame, reply))
    this.#scan.ask()
  }

  /** A disk is full, or all have room again. */
  quotaChanged(): void {
    this.#init.wakeUps.resume()
    this.#waker.resume()
    this.#compactor.quotaChanged()
  }

  /** Another cold segment is in the inventory on disk. */
  inventoried(): void {
    if (!this.#over) this.#scan.ask()
  }

  rolled(journal: LogKey): void {
    for (const { log } of this.#activations.values()) log.now?.rolled(journal)
    this.#compactor.rolled()
    void this.#waker.settle()
    this.#scan.ask()
  }

  /**
   * Ends the actors here gracefully, within {@link CLOSE_MS}: running calls return, `onDeactivate` runs, and
   * everything is written. The registry keeps the actors at this owner. Actors with that hook come
   * first, because they may call the others.
   */
  async close(reason: DeactivateReason): Promise<void> {
    const { clock } = this.#init
    const late = Promise.withResolvers<void>()
    const timer = clock.setTimer(CLOSE_CALLS_MS, late.resolve)
    const close = (all: readonly Activation[]): Promise<unknown> =>
      Promise.allSettled(
        all.map((activation) => {
          void late.promise.then(() => activation.hurry())
          return activation.leave({ reason, isHandOver: false })
        }),
      )
    const closeAll = async (): Promise<void> => {
      const withHook = [...this.#activations.values()].filter(({ info }) => info.hooks.has('onDeactivate'))
      await within(clock, close(withHook), CLOSE_HOOKS_MS, undefined)
      this.#isClosing = true
      this.#compactor.stop()
      for (const module of this.#modules) module.close?.()
      this.#stopWaking()
      this.standIns.stop({ kind: 'retry', why: 'its host is closing' })
      await Promise.all([this.#init.poisonChecks.close(), close([...this.#activations.values()])])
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
    this.#compactor.stop()
    this.#init.reports.stop()
    this.#handOvers.stop()
    for (const module of this.#modules) module.stop?.()
    this.#checks.stop()
    this.#threads.stop()
    this.#init.poisonChecks.stop()
    this.#init.taskQueue.sleepers.stop()
    this.#wakeQueue.stop()
    this.#init.wakeUps.stop()
    this.#stopWaking()
    this.#init.journals.stop()
    const answer: Answer = { kind: 'retry', why: 'its host lost its journals' }
    this.#residents.stop(answer, error)
    this.standIns.stop(answer)
    this.#init.observers.hostingChanged()
    this.#early.reroute((_frame, reply) => reply(answer))
  }

  #stopWaking(): void {
    this.#waker.stop()
    for (const module of this.#modules) module.stopWaking?.()
  }

  #rewritten(resident: Pick<Resident, 'key' | 'newest' | 'shard'>): void {
    for (const module of this.#modules) module.rewritten?.(resident)
  }

  /** The calls of the actor, and those of its stand-ins. */
  #pendingOf(actor: ActorKey): readonly PendingCalls[] {
    const own = this.#activations.get(actor)?.pending
    return [...(own ? [own] : []), ...this.standIns.pending(actor)]
  }

  /** Checks the shard and the caller. life.ts decides all that depends on the actor itself. */
  #route(frame: CallFrame): Activation | Answer | 'hold' {
    const { actor: key, epoch, id, asOf = 0 } = frame
    const { mesh, boot, types, elsewhere } = this.#init
    const { registry } = mesh
    const awake = this.#activations.get(key)
    if (awake === undefined && !isName(key)) return refusal(noSuchActor(key))
    const shard = registry?.shards.of(key)
    if (registry === undefined || shard === undefined || shard.epoch < epoch) return 'hold'
    // A call with an older epoch is late, and may have been answered elsewhere. Its caller sends it again.
    if (shard.owner !== boot || shard.epoch > epoch) return MOVED
    if (this.#waitsForItself(frame, shard, awake)) return errorAnswer(leavesWithCaller(key))
    if (awake === undefined && !this.#residents.isOpen(shard)) return MOVED
    const standing = standingOf(registry, id.caller)
    if (standing === 'unknown') return 'hold' // this copy of the registry is behind, or the caller has left for good
    if (standing === 'over') return callerGone(frame, this.#seen.has(id) ? 'unknown' : 'no')
    if (asOf < registry.endedSenders.dropped && !isBoot(id.caller))
      return { kind: 'retry', why: 'its caller may have been deleted meanwhile' } // [ended-sender-stays-refused]
    const info = types.find(typeOfActor(key))!
    const why =
      elsewhere.moveFor(shard, info, frame.method) ?? elsewhere.moveForVersion(shard, info, frame.version)
    return why === undefined ? this.#residents.activationOf({ key, shard }) : { kind: 'retry', why }
  }

  /** The call would wait for its shard to move, and the shard waits for the `onDeactivate` that has made it. */
  #waitsForItself(
    { id, chain, actor }: CallFrame,
    shard: ShardEntry,
    target: Activation | undefined,
  ): boolean {
    const hasLeft = target?.isLeaving ?? !this.#residents.isOpen(shard)
    const [from] = chain
    if (!hasLeft || from === undefined || chain.length > 1 || target?.pending.find(id)) return false
    const caller = this.#residents.inMemory(from, shard)?.activation
    return caller?.isLeaving === true && caller.pending.hook?.actors.includes(actor) === true
  }

  #deliver(activation: Activation, frame: CallFrame, reply: Reply): void {
    this.#seen.add(frame) // [new-id-only-if-unexecuted]: a later refusal must not say that it never ran
    activation.receive(frame, (answer) => {
      if (answer.kind === 'error' && answer.isRefusal === true) this.#seen.end(frame.token, answer)
      reply(answer)
    })
  }

  #lookThrough(): void {
    const registry = this.#init.mesh.registry
    if (registry === undefined || this.#over) return
    mark()
    this.#seen.forget(registry)
    this.#residents.follow()
    for (const shard of registry.shards.values())
      if (shard.owner === this.#init.boot && shard.status.kind === 'moving') void this.#handOvers.add(shard)
    if (this.#wasPaused && !registry.isPaused) {
      this.#init.wakeUps.resume() // [pause-forgets-nothing]
      this.#waker.startOver()
    }
    this.#wasPaused = registry.isPaused === true
    this.#waker.look()
    this.#compactor.look()
    for (const module of this.#modules) module.shardsChanged?.()
    this.#checks.look()
    if (this.#residents.running().some(({ busyThreads }) => busyThreads)) this.#threads.look()
    markOwn('hand-over')
  }
}

/** Commands name actors in batches, and one name that the registry refuses would fail them all. */
export const isName = (actor: ActorKey): boolean => tryRead(singleActor, actor) !== undefined
