// Hands over the shards that the registry wants elsewhere: their actors leave, and `handedOver` is repeated to whoever is head
// until the registry shows it [seal-or-hand-over]. Actors that sleep stay where they are, in the shard's segments.
//
// - [bounded-drain] A shard's actors leave together, once no call or step runs (drain.ts). The next owner may have other code,
//   under which a rerun fails. So any move waits as long as a leave would. Work that takes longer is interrupted, and runs again
//   at the next owner. A move that only spreads workers waits for their calls instead.
// - [no-wait-for-ownerless] A shard does not wait for a call that needs an actor which no peer can run. When the last host
//   leaves, its idle shards go first, and to nobody. A call to one of them would hold up the leave until its deadline.
// - [few-shards-at-a-time] Shards with calls or many awake actors take turns, and serve until theirs has come. By then, the next
//   owner is ready for them (successors.ts).
// - [slow-successor-gets-time] The pause after a turn is as long as its preload has taken. A process that has just started takes several
//   times as long for each call, and new shards would only lengthen its queue.
// - [head-moves-first] A leaving head keeps its busy shards until another peer is head. Otherwise their callers wait for the election.

import { type ActorKey, isHashed, type LogKey } from '../../../mesh/ids.ts'
import { invariant } from '../../../mesh/invariant.ts'
import { awaitsOlderClass, downgradeTarget } from '../../../mesh/registry/migrations.ts'
import { awaitsSwitch, isPausedForKey } from '../../../mesh/registry/rekeying.ts'
import type { ShardEntry, ShardEpoch } from '../../../mesh/registry/types.ts'
import { registryOf } from '../../driver/mesh-handle.ts'
import { Backoff, pollUntil, Signal, sleep, within } from '../../ports/timing.ts'
import { Batches } from '../../scheduling/command-batches.ts'
import type { PendingCall } from '../activation/calls/call.ts'
import { awaitsMove } from '../activation/calls/stages.ts'
import type { Departure } from '../activation/life/activation.ts'
import { Drain, LONG_CALL_MS, MethodTimes, tenureKey, WORK_SHARE } from '../activation/shared/drain.ts'
import { KEY_PATIENCE_MS, KeyBarrier } from './key-barrier.ts'
import type { HostParts } from './residents.ts'
import { Successors } from './successors.ts'

/** A peer that stays waits at least this long for the work in a moving shard, however short its `leaveTimeoutMs` is. */
const LEAST_PATIENCE_MS = 10_000
/** How long calls may go on once the shard is shut. It is short, because all callers of the shard wait meanwhile. */
const LAST_CALLS_MS = 1000
/** The pause after a hand-over has failed, usually because the head did not answer. */
const RETRY_MS = 1000
const LOOK_MS = 20
/** The shards of a turn stop together, and share a command. Their callers wait meanwhile. */
const GATHER_MS = 2
/** The size of a full turn. Ending this many actors takes some tens of milliseconds. */
const ACTORS_AT_A_TIME = 500
/**
 * Slow start: the next owner has often just begun, with no open journal and no optimised code. So the first turn is small,
 * each turn grows by a share of all earlier ones, and a pause follows it until turns have their full size.
 */
const FIRST_ACTORS = 48
const GROWTH = 0.25
/** A shard with calls counts as at least this many actors. If it has only just arrived, most of those that are called sleep. */
const BUSY_SHARD_ACTORS = 32
const WARM_UP_MS = 100
/** A turn ends after this long. A shard that takes longer is waiting for something else, and must not hold up the others. */
const TURN_MS = 250
/** A leaving head is replaced within this time, unless no other peer may lead. */
const ELECTION_MS = 500
/** In a leave, all turns begin within this time, however long the peer may stay. The rest of its time is for running calls. */
const ALL_TURNS_MS = 4000

interface HandedOver extends ShardEpoch {
  readonly length: number
  readonly version?: number
}

export class HandOvers {
  /** When a leaving peer interrupts the remaining calls, on the monotonic clock. */
  #deadline: number | undefined
  /** The reads and steps that ran when the leave began. They get all of its time, unlike later reads. */
  #firstWork = new WeakSet<object>()
  #methodTimes = new MethodTimes()
  readonly #init: HostParts
  readonly #underWay = new Set<string>()
  /** By shard: the epoch in which it moves only to spread its workers. Such a move interrupts no call. */
  readonly #gentleMoves = new Map<ActorKey, number>()
  readonly #batches: Batches<LogKey, HandedOver>
  /** One round trip to the head, shared by all moving shards. */
  #headRoundTrip: Promise<unknown> | undefined
  #headMove: Promise<unknown> | undefined
  readonly #successors: Successors
  /** How long the last turn has taken, with its pause. */
  #lastTurnMs = 0
  /** The number of awake actors in the shards that have their turn. */
  #actorsInTurn = 0
  /** The number of actors whose turn is over, since the last time when no shard was moving. */
  #actorsMoved = 0
  /** When the first of the shards that are moving began to move. */
  #movingSince = 0
  /** The longest call that a leaving peer has waited for. The last turn has to begin that long before the deadline. */
  #longestMs = 0
  readonly #turnEnded: Signal
  readonly #barrier: KeyBarrier

  constructor(init: HostParts) {
    this.#turnEnded = new Signal(init.clock)
    this.#init = init
    this.#barrier = new KeyBarrier(init)
    this.#batches = new Batches(init.clock, (journal, items) => this.#report(journal, items), GATHER_MS)
    this.#successors = new Successors(init)
  }

  /** Hands the shard over, and retries until it is gone. Does nothing if that is already under way for the shard's epoch. */
  async add(shard: ShardEntry): Promise<void> {
    const key = tenureKey(shard.key, shard.epoch)
    if (this.#underWay.has(key)) return
    if (this.#underWay.add(key).size === 1) {
      this.#actorsMoved = 0
      this.#movingSince = this.#init.clock.now()
      this.#methodTimes = new MethodTimes()
    }
    while (this.#isPending(shard))
      await this.#handOverInTurn(shard).catch(() =>
        this.#isPending(shard) ? sleep(this.#init.clock, RETRY_MS) : undefined,
      )
    this.#underWay.delete(key)
    this.#init.drains.delete(key)
    if (this.#gentleMoves.get(shard.key) === shard.epoch) this.#gentleMoves.delete(shard.key)
  }

  /** The shard's next move interrupts no call, unless this peer leaves [bounded-drain]. */
  spareCalls({ key, epoch }: ShardEntry): void {
    this.#gentleMoves.set(key, epoch)
  }

  /** This peer begins to leave. `work`: the reads and steps that are running. */
  leaveBy(deadline: number, work: Iterable<object>): void {
    this.#deadline = deadline
    this.#movingSince = this.#init.clock.now()
    this.#firstWork = new WeakSet(work)
  }

  stop(): void {
    this.#batches.stop()
    this.#barrier.stop()
    this.#successors.stop()
  }

  /** Waits for the shard's turn, so that the next owner is not flooded with starts [few-shards-at-a-time]. */
  async #handOverInTurn(shard: ShardEntry): Promise<void> {
    const { residents, clock } = this.#init
    const isBusy = this.#successors.busyIn(shard).length > 0 && this.#successors.of(shard) !== undefined
    await this.#successors.inventory(shard, this.#leftMs / 2)
    if (isBusy) await this.#headHasMoved()
    // The shard serves until the head answers. Over a link that works in one direction only, it would stop and get no new owner.
    await this.#headAnswers()
    const size = Math.max(residents.awakeIn(shard).length, isBusy ? BUSY_SHARD_ACTORS : 0)
    while (!this.#isPaused(shard.key) && this.#actorsInTurn > 0 && this.#actorsInTurn + size > this.#turnSize)
      await this.#turnEnded.wait(TURN_MS)
    this.#actorsInTurn += size
    const began = clock.now()
    await this.#successors.preload(shard, this.#spareMs / 2)
    const restMs = Math.min(TURN_MS, Math.max(WARM_UP_MS, clock.now() - began))
    const handedOver = this.#drainAndHandOver(shard)
    await within(clock, handedOver, TURN_MS, undefined).catch(() => {})
    // If the head is what takes so long, the next shards would only stop and wait for the head, too.
    if (this.#isPending(shard)) await Promise.race([handedOver, this.#headAnswers()]).catch(() => {})
    if (this.#turnSize < ACTORS_AT_A_TIME) await sleep(clock, restMs) // [slow-successor-gets-time]
    this.#lastTurnMs = clock.now() - began
    this.#actorsInTurn -= size
    this.#actorsMoved += size
    this.#turnEnded.raise()
    await handedOver
  }

  /** [head-moves-first] */
  #headHasMoved(): Promise<unknown> {
    const { mesh, clock } = this.#init
    const hasMoved = (): boolean => mesh.head() !== mesh.self
    const isStaying = (): boolean => !mesh.registry?.peers.get(mesh.self)?.leaving
    const patienceMs = Math.min(ELECTION_MS, this.#spareMs / 4)
    this.#headMove ??= pollUntil(clock, hasMoved, patienceMs, isStaying).finally(() => {
      this.#headMove = undefined
    })
    return this.#headMove
  }

  /** The number of actors in a turn. It is raised if the remaining turns would not fit into the time that is left. */
  get #turnSize(): number {
    const beforeDeadline = (this.#leftMs - this.#longestMs) / (2 * TURN_MS)
    const turnMs = Math.max(2 * WARM_UP_MS, Math.min(2 * TURN_MS, this.#lastTurnMs))
    const turnsLeft = Math.min(beforeDeadline, this.#spareMs / turnMs)
    if (turnsLeft <= 1) return Number.POSITIVE_INFINITY
    const wanted = Math.min(ACTORS_AT_A_TIME, FIRST_ACTORS + GROWTH * this.#actorsMoved)
    return Math.max(wanted, this.#init.residents.awake.size / turnsLeft)
  }

  /** The time until the last turn of a leave has to begin. */
  get #spareMs(): number {
    if (this.#deadline === undefined) return Number.POSITIVE_INFINITY
    return Math.min(this.#leftMs - this.#longestMs, this.#movingSince + ALL_TURNS_MS - this.#init.clock.now())
  }

  get #leftMs(): number {
    return (this.#deadline ?? Number.POSITIVE_INFINITY) - this.#init.clock.now()
  }

  async #drainAndHandOver(shard: ShardEntry): Promise<void> {
    const { residents, observers, mesh, clock } = this.#init
    const older = this.#downgradeOf(shard)
    const departure: Departure = {
      reason: registryOf(mesh).peers.get(mesh.self)?.leaving ? 'leaving' : 'moving',
      isHandOver: true,
    }
    for (const { live } of residents.awakeIn(shard)) void live?.finishCompanions() // No further step begins.
    const isLate = await (isHashed(shard.key) ? this.#drain(shard) : this.#awaitOnlyActor(shard, departure))
    if (!this.#isPending(shard)) return
    residents.shut(shard)
    observers.hostingChanged()
    const awake = residents.awakeIn(shard)
    const left = Promise.all(awake.map((each) => each.leave(departure)))
    if (isLate) for (const each of awake) if (each.live?.isBusy) each.hurry()
    for (const each of awake) if (each.pending.running().some(awaitsMove)) each.hurry()
    await within(clock, left, LAST_CALLS_MS, undefined)
    for (const each of awake) each.hurry()
    await left
    await Promise.all(residents.locksIn(shard)?.values() ?? []) // [nothing-after-hand-over]
    await this.#handOver(shard, older === this.#downgradeOf(shard) ? older : undefined)
  }

  /** Whether the shard has work that no drain holds back: a step, or a read that was running when the leave began. */
  #hasLongWork(shard: ShardEntry): boolean {
    return this.#init.residents
      .awakeIn(shard)
      .some(({ live }) =>
        this.#deadline === undefined
          ? live?.hasRunningCompanion
          : live?.reads().some((work) => this.#firstWork.has(work)),
      )
  }

  /** When a move that begins now interrupts running work, unless this peer leaves [bounded-drain]. */
  #patientUntil(): number {
    const { clock, mesh } = this.#init
    return clock.now() + Math.max(LEAST_PATIENCE_MS, WORK_SHARE * mesh.settings.leaveTimeoutMs)
  }

  /** Waits until no call runs in the hashed shard [bounded-drain]. Resolves with true if the deadline has come first. */
  async #drain(shard: ShardEntry): Promise<boolean> {
    const { residents, drains, mesh, clock } = this.#init
    const isMoving = (actor: ActorKey): boolean => registryOf(mesh).shards.of(actor)?.status.kind === 'moving'
    const drain = new Drain(clock, isMoving, this.#methodTimes)
    const isGentle = this.#gentleMoves.get(shard.key) === shard.epoch
    const patientUntil = isGentle ? Number.POSITIVE_INFINITY : this.#patientUntil()
    const keyPatientUntil = clock.now() + KEY_PATIENCE_MS
    drains.set(tenureKey(shard.key, shard.epoch), drain)
    for (let slowAt = clock.now(); ; await sleep(clock, LOOK_MS)) {
      const awake = residents.awakeIn(shard)
      const runs = awake.flatMap(({ pending, info }) =>
        pending
          .running()
          .filter((call) => !awaitsMove(call) && !this.#needsOwnerless(call))
          .map(({ frame, runsSince }) => ({ frame, since: runsSince }))
          .filter(({ frame, since }) => !info.readOnly.has(frame.method) || drain.leftForRead(since) > 0)
          .map(({ frame, since }) => ({ frame, forMs: clock.now() - since })),
      )
      const hasLongWork = this.#hasLongWork(shard)
      if (runs.length === 0 && !hasLongWork && this.#barrier.arrive(shard)) return false
      const deadline = Math.min(
        this.#deadline ?? patientUntil,
        this.#isPaused(shard.key) ? keyPatientUntil : Infinity,
      )
      if (clock.now() >= deadline) return true
      if (hasLongWork || runs.some(({ forMs }) => forMs > LONG_CALL_MS)) slowAt = clock.now()
      // Short calls may still begin, and might never cease. So the drain also ends when no call has been slow for a while. This check
      // follows the look at the runs, or one stall of the event loop would end the drain in the midst of a slow call.
      if (clock.now() - slowAt >= 2 * LONG_CALL_MS && this.#barrier.arrive(shard)) return false
      // Ignore a call that is longer than the time left, because no earlier turn could save another one like it.
      for (const { forMs } of this.#deadline === undefined ? [] : runs)
        if (forMs < this.#leftMs) this.#longestMs = Math.max(this.#longestMs, forMs)
      drain.observe(runs, deadline, hasLongWork)
      for (const { live } of awake) live?.pump()
    }
  }

  /** Like `#drain`, for a dedicated shard. It holds up no other actors, so only the deadline of a leave ends the wait. */
  async #awaitOnlyActor(shard: ShardEntry, departure: Departure): Promise<boolean> {
    const { residents, clock } = this.#init
    const patientUntil = this.#patientUntil()
    while (this.#hasLongWork(shard) && clock.now() < (this.#deadline ?? patientUntil))
      await sleep(clock, LOOK_MS)
    const [actor] = residents.awakeIn(shard)
    if (!actor?.pending.running().length) return false
    void actor.leave(departure)
    while (actor.live && clock.now() < (this.#deadline ?? Number.POSITIVE_INFINITY)) {
      const runs = actor.pending.running()
      if (runs.length > 0 && runs.every((call) => this.#needsOwnerless(call))) return false
      await sleep(clock, LOOK_MS)
    }
    return actor.live !== undefined
  }

  #isPaused(key: ActorKey): boolean {
    return isPausedForKey(registryOf(this.#init.mesh), key)
  }

  /** In a leave or a pause: whether the call awaits an actor that no peer can run, even by way of others [no-wait-for-ownerless]. */
  #needsOwnerless({ waits }: PendingCall, seen = new Set<ActorKey>()): boolean {
    const { residents, mesh } = this.#init
    if (waits === undefined) return false
    return waits.actors.some((actor) => {
      if (seen.has(actor)) return false
      seen.add(actor)
      const runs = residents.awake.get(actor)?.pending.running() ?? []
      const shard = mesh.registry?.shards.of(actor)
      const isLeftBehind = shard?.owner === null && awaitsSwitch(registryOf(mesh), shard)
      const isOwnerless = isLeftBehind || (this.#deadline !== undefined && mesh.whyNoOwner(actor) !== '')
      return isOwnerless || runs.some((call) => this.#needsOwnerless(call, seen))
    })
  }

  /** The older version with which the shard is handed over after a downgrade [downgrade-is-final]. Otherwise undefined. */
  #downgradeOf({ key }: ShardEntry): number | undefined {
    const registry = registryOf(this.#init.mesh)
    const { name, version } = this.#init.residents.typeOf(key)
    const shard = registry.shards.get(key)
    const isOver = shard !== undefined && awaitsOlderClass(registry, shard, version)
    return isOver ? downgradeTarget(registry, name, version) : undefined
  }

  async #handOver(shard: ShardEntry, version: number | undefined): Promise<void> {
    const { journals, residents, clock } = this.#init
    const { key, epoch } = shard
    const backoff = new Backoff(100, 2000)
    await journals.deletionReport // Or the head might never start an erasure [deletion-is-reported].
    while (this.#isPending(shard)) {
      invariant(!residents.isOpen(shard), 'a shard is shut before it is handed over')
      const { key: journal } = await journals.current(shard.options.class)
      const length = journals.acknowledged(journal) // Undefined if this boot has ended meanwhile.
      // The next owner would miss the records in an older journal, which becomes a segment of the shard only when it is closed.
      if (!journals.olderAreClosed(journal) || length === undefined) {
        await sleep(clock, LOOK_MS)
        continue
      }
      const handedOver = { shard: key, epoch, length, ...(version !== undefined && { version }) }
      await this.#batches.add(journal, handedOver).catch(() => {}) // The loop retries until there is a head.
      if (this.#isPending(shard)) await sleep(clock, backoff.next())
    }
  }

  #headAnswers(): Promise<unknown> {
    this.#headRoundTrip ??= this.#init.mesh.command({ kind: 'noop' }).finally(() => {
      this.#headRoundTrip = undefined
    })
    return this.#headRoundTrip
  }

  async #report(journal: LogKey, items: readonly HandedOver[]): Promise<void> {
    const length = Math.max(...items.map((item) => item.length))
    const shards = items.map(({ length: _, ...item }) => ({ ...item, owner: null }))
    await this.#init.mesh.command({ kind: 'handedOver', boot: this.#init.boot, journal, length, shards })
  }

  #isPending({ key, epoch }: ShardEntry): boolean {
    return this.#init.residents.shardOf(key)?.epoch === epoch
  }
}
