// Hands over the shards that the registry wants elsewhere: their actors leave, and `handedOver` is repeated to whoever is head
// until the registry shows it [seal-or-hand-over]. Actors that sleep stay where they are, in the shard's segments.
//
// - [serve-until-head-answers] A moving shard serves until the head answers. The link may work in one direction only, and a
//   shard whose hand-over does not reach the head gets no new owner.
// - [bounded-drain] A shard's actors leave together, once no call runs (drain.ts). Calls that outlast `PATIENCE_MS` are
//   interrupted, and run again at the next owner. A move that only spreads workers waits for their calls instead.
// - [no-wait-for-ownerless] A shard does not wait for a call that needs an actor which no peer can run. When the last host
//   leaves, its idle shards go first, and to nobody. A call to one of them would hold up the leave until its deadline.
// - [few-shards-at-a-time] Shards with many awake actors take turns, and serve until theirs has come. By then, the replicas
//   have inventoried the open journal, so the next owner finds each actor at once.

import { type ActorKey, isHashed, type LogKey, typeOfActor } from '../../../mesh/ids.ts'
import { sameClass } from '../../../mesh/registry/class.ts'
import { awaitsOlderClass, downgradeTarget } from '../../../mesh/registry/migrations.ts'
import type { ShardEntry, ShardEpoch } from '../../../mesh/registry/types.ts'
import { Backoff, Signal, sleep, within } from '../../ports/timing.ts'
import { Batches } from '../../scheduling/command-batches.ts'
import type { Departure } from '../activation/activation.ts'
import { Drain, LONG_CALL_MS, tenureKey } from '../activation/drain.ts'
import type { PendingCall } from '../activation/pending-calls.ts'
import { FIRST_DUE } from '../storage/inventory/cold-segment-inventory.ts'
import { DUE } from '../storage/inventory/journal-requests.ts'
import type { HostParts } from './residents.ts'

/** How long a hashed shard waits for its long calls. A leaving peer uses its own deadline instead. */
const PATIENCE_MS = 10_000
/** For calls that still run when the whole shard stops. All its callers wait meanwhile. */
const LAST_CALLS_MS = 1000
/** A hand-over fails if the head does not answer. */
const AGAIN_MS = 1000
const LOOK_MS = 20
/** Ending this many actors takes some tens of milliseconds. */
const ACTORS_AT_A_TIME = 500
/**
 * Slow start: the next owner has often just begun, with no open journal and no optimised code. So the first turn is small,
 * each grows by a share of the one before, and a pause follows them.
 */
const FIRST_ACTORS = 48
const GROWTH = 0.25
const WARM_UP_MS = 100
/** A shard that takes longer is waiting for something else, and holds up no others. */
const TURN_MS = 250
/** A journal with fewer blocks is inventoried within a round trip. */
const FEW_BLOCKS = 64
const INVENTORY_MS = 3000

interface HandedOver extends ShardEpoch {
  readonly length: number
  readonly version?: number
}

export class HandOvers {
  /** When a leaving peer interrupts the remaining calls, on the monotonic clock. */
  deadline: number | undefined
  readonly #init: HostParts
  readonly #underWay = new Set<string>()
  /** By shard: the epoch in which it moves only to spread its workers. */
  readonly #optional = new Map<ActorKey, number>()
  readonly #batches: Batches<LogKey, HandedOver>
  /** One round trip to the head, shared by all moving shards. */
  #answered: Promise<unknown> | undefined
  /** By open journal, while its replicas inventory it. */
  readonly #inventorying = new Map<LogKey, Promise<unknown>>()
  /** The awake actors of the shards that have their turn. */
  #ending = 0
  /** Those that have had it, since the last time when no shard was moving. */
  #ended = 0
  /** The longest run that a leaving peer has waited for. The last turn has to leave that much time. */
  #longestMs = 0
  readonly #turnEnded: Signal

  constructor(init: HostParts) {
    this.#turnEnded = new Signal(init.clock)
    this.#init = init
    this.#batches = new Batches(init.clock, (journal, items) => this.#report(journal, items))
  }

  /** Idempotent for each epoch of the shard. */
  async add(shard: ShardEntry): Promise<void> {
    const key = tenureKey(shard.key, shard.epoch)
    if (this.#underWay.has(key)) return
    if (this.#underWay.add(key).size === 1) this.#ended = 0
    while (this.#isPending(shard))
      await this.#handOverInTurn(shard).catch(() =>
        this.#isPending(shard) ? sleep(this.#init.clock, AGAIN_MS) : undefined,
      )
    this.#underWay.delete(key)
    this.#init.drains.delete(key)
    if (this.#optional.get(shard.key) === shard.epoch) this.#optional.delete(shard.key)
  }

  /** The shard's next move interrupts no call, unless this peer leaves [bounded-drain]. */
  spareCalls({ key, epoch }: ShardEntry): void {
    this.#optional.set(key, epoch)
  }

  stop(): void {
    this.#batches.stop()
  }

  /** [few-shards-at-a-time] */
  async #handOverInTurn(shard: ShardEntry): Promise<void> {
    const { residents, clock } = this.#init
    await this.#prepareReplicas(shard)
    await this.#headAnswers() // [serve-until-head-answers]
    const size = residents.awakeIn(shard).length
    while (this.#ending > 0 && this.#ending + size > this.#turnSize) await this.#turnEnded.wait(TURN_MS)
    this.#ending += size
    const handedOver = this.#drainAndHandOver(shard)
    await within(clock, handedOver, TURN_MS, undefined).catch(() => {})
    if (this.#turnSize < ACTORS_AT_A_TIME) await sleep(clock, WARM_UP_MS)
    this.#ending -= size
    this.#ended += size
    this.#turnEnded.raise()
    await handedOver
  }

  /** In actors. Turns are larger if they would not all fit before the deadline otherwise. */
  get #turnSize(): number {
    const turnsLeft = (this.#leftMs - this.#longestMs) / (2 * TURN_MS)
    if (turnsLeft <= 1) return Number.POSITIVE_INFINITY
    const wanted = Math.min(ACTORS_AT_A_TIME, FIRST_ACTORS + GROWTH * this.#ended)
    return Math.max(wanted, this.#init.residents.awake.size / turnsLeft)
  }

  get #leftMs(): number {
    return (this.deadline ?? Number.POSITIVE_INFINITY) - this.#init.clock.now()
  }

  /** A replica has to read all headers of a journal for its due times. Nothing depends on the answers. */
  #prepareReplicas({ options }: ShardEntry): Promise<unknown> | undefined {
    const { mesh, boot, journals } = this.#init
    const open = mesh
      .registry!.journals.recent()
      .findLast(
        (each) => each.boot === boot && each.status.kind === 'open' && sameClass(each.class, options.class),
      )
    const length = (open && journals.acknowledged(open.key)) ?? 0
    const timeoutMs = Math.min(INVENTORY_MS, this.#leftMs / 2)
    if (open === undefined || length < FEW_BLOCKS || timeoutMs <= 0) return undefined
    const { key: journal, ordinal, replicas } = open
    const others = mesh
      .members()
      .filter(
        ({ peer, liveness }) =>
          peer !== mesh.self && liveness === 'alive' && replicas.some((each) => each.peer === peer),
      )
    const inventorying =
      this.#inventorying.get(journal) ??
      Promise.allSettled(
        others.map(({ peer }) =>
          mesh.ask(peer, DUE, { journal, ordinal, length, after: FIRST_DUE, limit: 1 }, timeoutMs),
        ),
      ).finally(() => this.#inventorying.delete(journal))
    this.#inventorying.set(journal, inventorying)
    return inventorying
  }

  async #drainAndHandOver(shard: ShardEntry): Promise<void> {
    const { residents, observers, mesh, clock } = this.#init
    const older = this.#downgradeOf(shard)
    const departure: Departure = {
      reason: mesh.registry!.peers.get(mesh.self)?.leaving ? 'leaving' : 'moving',
      isHandOver: true,
    }
    await Promise.all(residents.awakeIn(shard).map(({ live }) => live?.finishCompanions()))
    const isLate = await (isHashed(shard.key) ? this.#drain(shard) : this.#awaitOnlyActor(shard, departure))
    if (!this.#isPending(shard)) return
    residents.shut(shard)
    observers.hostingChanged()
    const awake = residents.awakeIn(shard)
    const left = Promise.all(awake.map((each) => each.leave(departure)))
    if (isLate) for (const each of awake) if (each.live?.isBusy) each.hurry()
    for (const each of awake) if (each.pending.running().some(({ awaitsMove }) => awaitsMove)) each.hurry()
    await within(clock, left, LAST_CALLS_MS, undefined)
    for (const each of awake) each.hurry()
    await left
    await residents.unlocked(shard) // [nothing-after-hand-over]
    await this.#handOver(shard, older === this.#downgradeOf(shard) ? older : undefined)
  }

  /** [bounded-drain]. Resolves with true if the time is over. */
  async #drain(shard: ShardEntry): Promise<boolean> {
    const { residents, drains, mesh, clock } = this.#init
    const drain = new Drain(clock, (actor) => mesh.registry!.shards.of(actor)?.status.kind === 'moving')
    const isOptional = this.#optional.get(shard.key) === shard.epoch
    const patientUntil = isOptional ? Number.POSITIVE_INFINITY : clock.now() + PATIENCE_MS
    drains.set(tenureKey(shard.key, shard.epoch), drain)
    // Short calls that pass the hold may never cease.
    for (let slowAt = clock.now(); clock.now() - slowAt < 2 * LONG_CALL_MS; await sleep(clock, LOOK_MS)) {
      const awake = residents.awakeIn(shard)
      const runs = awake.flatMap(({ pending, info }) =>
        pending
          .running()
          .filter((call) => !call.awaitsMove && !this.#needsOwnerless(call))
          .filter(
            ({ frame, runsSince }) => !info.readOnly.has(frame.method) || drain.leftForRead(runsSince!) > 0,
          )
          .map(({ frame, runsSince }) => [frame.actor, clock.now() - runsSince!] as const),
      )
      if (runs.length === 0) break
      const deadline = this.deadline ?? patientUntil
      if (clock.now() >= deadline) return true
      if (runs.some(([, forMs]) => forMs > LONG_CALL_MS)) slowAt = clock.now()
      // No haste could save another run that takes longer than the time that is left.
      for (const [, forMs] of this.deadline === undefined ? [] : runs)
        if (forMs < this.#leftMs) this.#longestMs = Math.max(this.#longestMs, forMs)
      drain.observe(runs, deadline)
      for (const { live } of awake) live?.pump()
    }
    return false
  }

  /** The same for a dedicated shard, which has no other actors to hold up. */
  async #awaitOnlyActor(shard: ShardEntry, departure: Departure): Promise<boolean> {
    const { residents, clock } = this.#init
    const [actor] = residents.awakeIn(shard)
    if (!actor?.pending.running().length) return false
    void actor.leave(departure)
    while (actor.live && clock.now() < (this.deadline ?? Number.POSITIVE_INFINITY)) {
      const runs = actor.pending.running()
      if (runs.length > 0 && runs.every((call) => this.#needsOwnerless(call))) return false
      await sleep(clock, LOOK_MS)
    }
    return actor.live !== undefined
  }

  /** [no-wait-for-ownerless], also by way of other actors here. Only a leaving peer is in such a hurry. */
  #needsOwnerless({ waits }: PendingCall, seen = new Set<ActorKey>()): boolean {
    const { residents, mesh } = this.#init
    if (this.deadline === undefined || waits === undefined) return false
    return waits.actors.some((actor) => {
      if (seen.has(actor)) return false
      seen.add(actor)
      const runs = residents.awake.get(actor)?.pending.running() ?? []
      return mesh.whyNoOwner(actor) !== '' || runs.some((call) => this.#needsOwnerless(call, seen))
    })
  }

  /** [downgrade-is-final]. The version that the shard needs once its actors have left, if that is an older one. */
  #downgradeOf({ key }: ShardEntry): number | undefined {
    const { mesh, types } = this.#init
    const { name, version } = types.find(typeOfActor(key))!
    const shard = mesh.registry!.shards.get(key)
    const isOver = shard !== undefined && awaitsOlderClass(mesh.registry!, shard, version)
    return isOver ? downgradeTarget(mesh.registry!, name, version) : undefined
  }

  async #handOver(shard: ShardEntry, version: number | undefined): Promise<void> {
    const { journals, clock } = this.#init
    const backoff = new Backoff(100, 2000)
    await journals.deletions.underWay // [deletion-is-reported]
    while (this.#isPending(shard)) {
      const { key: journal } = await journals.current(shard.options.class)
      // Older journals become its segments only when they are closed.
      if (!journals.olderAreClosed(journal)) {
        await sleep(clock, LOOK_MS)
        continue
      }
      const length = journals.acknowledged(journal)!
      const handedOver = {
        shard: shard.key,
        epoch: shard.epoch,
        length,
        ...(version !== undefined && { version }),
      }
      await this.#batches.add(journal, handedOver).catch(() => {}) // The loop retries until there is a head.
      if (this.#isPending(shard)) await sleep(clock, backoff.next())
    }
  }

  #headAnswers(): Promise<unknown> {
    this.#answered ??= this.#init.mesh.command({ kind: 'noop' }).finally(() => {
      this.#answered = undefined
    })
    return this.#answered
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
