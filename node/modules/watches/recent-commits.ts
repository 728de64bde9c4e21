// What a host remembers of the transactions that have changed its actors, so that live queries can show them whole.
//
// The primary gives each transaction a *commit stamp*, which is the same at all its actors. Each result that a live query reads
// comes with a number `committed`, which is no lower than the commit stamps in that result. If the query has taken a cut
// (cuts.ts), and finds a later transaction in an actor, it asks for the *before-image*: the state before that transaction.
//
// - [committed-always-rises] Each transaction raises `committed` of its actors, also if its stamp equals that of the last one. So
//   two results with the same number have the same transactions, even if a second one has undone the first.
// - [missing-image-shows] Without the right before-image, a reader gets the present state with its true `committed`. So a
//   failover or a lack of memory costs a query another try, and never gives it a wrong value.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { StateAndInit } from '../../../checkpoint/records/replay.ts'
import { TaskQueue } from '../../../checkpoint/records/task-queue.ts'
import { type ActorKey, typeOfActor } from '../../../mesh/ids.ts'
import type { HybridClock } from '../../driver/hybrid-clock.ts'
import type { CommitObserver } from '../../kernel/activation/shared/observers.ts'
import type { StateVersion } from '../../kernel/execute/executor.ts'
import type { Clock } from '../../ports/ports.ts'
import { Debounce } from '../../ports/timing.ts'
import { CUT_ANSWER_MS, type CutRequest } from './cuts.ts'

/** How long a cut can be read. A query that takes longer is not live any more. */
const KEEP_MS = 5000
/** The host keeps before-images for the actors of a type for this long after a query has asked for one. */
const WANTED_MS = 30_000
const SWEEP_MS = 1000
/** So many images stay even beyond `mostBytes`. An image counts as a whole state, but shares all its unchanged parts. */
const LEAST_IMAGES = 16

export interface BeforeImage
  extends StateVersion,
    StateAndInit,
    Pick<ActorLog, 'incarnation' | 'absence' | 'taskQueue'> {
  /** The commit stamp of the transaction that has replaced this state. */
  readonly stamp: number
}

/** An actor as of a cut. Without `image`, the actor's present state applies. */
export interface AsOfCut {
  readonly committed: number
  readonly image?: BeforeImage | undefined
}

interface ActorCommits {
  committed: number
  /** The commit stamp of the actor's last transaction. */
  stamp: number
  /** Cuts up to this stamp cannot be read, because their before-images were dropped or never kept. */
  lost: number
  readonly images: BeforeImage[]
  changedAt: number
}

export interface RecentCommitsInit {
  readonly clock: Clock
  readonly stamps: HybridClock
  readonly mostBytes: number
  /** No lower than the commit stamps at the former owners of the actor's shard. */
  readonly arrivedAt: (actor: ActorKey) => number
}

export class RecentCommits implements CommitObserver {
  readonly #init: RecentCommitsInit
  readonly #actors = new Map<ActorKey, ActorCommits>()
  /** By type: the highest `committed` of the actors that have left {@link #actors}. */
  readonly #forgotten = new Map<string, number>()
  /** Oldest first, each with its actor and the time when it was taken. */
  readonly #images = new Map<BeforeImage, readonly [ActorCommits, takenAt: number]>()
  /** These three maps give the time at which each entry expires: IDs of open cuts, stamps of closed cuts, and wanted types. */
  readonly #openCuts = new Map<string, number>()
  readonly #cuts = new Map<number, number>()
  readonly #wanted = new Map<string, number>()
  readonly #decisions = new Set<Promise<void>>()
  readonly #sweep: Debounce
  #bytes = 0

  constructor(init: RecentCommitsInit) {
    this.#init = init
    this.#sweep = new Debounce(init.clock, SWEEP_MS, () => this.#expire())
  }

  /** A transaction is about to change `actor`. `log` is undefined if the state may not fit its class, and so makes no image. */
  committing(actor: ActorKey, stamp: number, log: ActorLog | undefined): void {
    const { clock, stamps } = this.#init
    const before = this.#committed(actor)
    const recent = this.#actors.get(actor) ?? {
      committed: 0,
      stamp: 0,
      lost: before,
      images: [],
      changedAt: 0,
    }
    const isFirstAfterCut = this.#cuts.keys().some((cut) => recent.stamp < cut && cut <= stamp)
    if (log === undefined || !this.#wanted.has(typeOfActor(actor))) recent.lost = Math.max(recent.lost, stamp)
    else if (isFirstAfterCut || this.#openCuts.size > 0) this.#keep(recent, stamp, log)
    recent.committed = Math.max(before + 1, stamp) // [committed-always-rises]
    recent.stamp = stamp
    recent.changedAt = clock.now()
    stamps.witness(stamp)
    this.#actors.set(actor, recent)
    this.#sweep.ask()
  }

  /** A cut waits for this decision to be durable, because an index learns of it only from its record [cut-is-final]. */
  deciding(durable: Promise<void>): void {
    const forget = () => this.#decisions.delete(durable)
    this.#decisions.add(durable)
    durable.then(forget, forget)
  }

  /** The actor at that cut if possible, and otherwise as it is [missing-image-shows]. */
  asOf(actor: ActorKey, cut: number | undefined): AsOfCut {
    const committed = this.#committed(actor)
    if (cut === undefined) return { committed }
    this.#wanted.set(typeOfActor(actor), this.#init.clock.now() + WANTED_MS)
    this.#sweep.ask()
    const recent = this.#actors.get(actor)
    const isKnown = recent && this.#cuts.has(cut) && cut > Math.max(recent.lost, this.#init.arrivedAt(actor))
    if (committed < cut || !isKnown) return { committed }
    return { committed: cut - 1, image: recent.images.find(({ stamp }) => stamp >= cut) }
  }

  /** Answers the request `CUT`. */
  async cut({ id, stamp }: CutRequest): Promise<null> {
    const { clock, stamps } = this.#init
    if (stamp === undefined) this.#openCuts.set(id, clock.now() + 2 * CUT_ANSWER_MS)
    else if (this.#openCuts.delete(id)) this.#cuts.set(stamp, clock.now() + KEEP_MS)
    stamps.witness(stamp ?? 0)
    this.#sweep.ask()
    if (stamp !== undefined) await Promise.all(this.#decisions)
    return null
  }

  #committed(actor: ActorKey): number {
    const own = this.#actors.get(actor)?.committed ?? this.#forgotten.get(typeOfActor(actor)) ?? 0
    return Math.max(own, this.#init.arrivedAt(actor))
  }

  #keep(recent: ActorCommits, stamp: number, log: ActorLog): void {
    const { state, bytes, fields, version, init, incarnation, absence } = log
    const [copy, taskQueue] = [log.copy.hold(), TaskQueue.from(log.taskQueue.toData())]
    const image = { stamp, copy, state, bytes, fields, version, init, incarnation, absence, taskQueue }
    recent.images.push(image)
    this.#images.set(image, [recent, this.#init.clock.now()])
    this.#bytes += bytes
    this.#dropOldest(() => this.#bytes > this.#init.mostBytes && this.#images.size > LEAST_IMAGES)
  }

  #dropOldest(goes: (takenAt: number) => boolean): void {
    for (const [image, [recent, takenAt]] of this.#images) {
      if (!goes(takenAt)) return
      this.#images.delete(image)
      this.#bytes -= image.bytes
      image.copy.letGo()
      recent.images.shift()
      recent.lost = Math.max(recent.lost, image.stamp) // [missing-image-shows]
    }
  }

  #expire(): void {
    const now = this.#init.clock.now()
    const timed: readonly Map<unknown, number>[] = [this.#openCuts, this.#cuts, this.#wanted]
    for (const entries of timed) for (const [key, until] of entries) if (until <= now) entries.delete(key)
    this.#dropOldest((takenAt) => takenAt + KEEP_MS <= now)
    for (const [actor, { committed, changedAt }] of this.#actors) {
      if (changedAt + KEEP_MS > now) continue
      const type = typeOfActor(actor)
      this.#forgotten.set(type, Math.max(committed, this.#forgotten.get(type) ?? 0))
      this.#actors.delete(actor)
    }
    if (this.#actors.size > 0 || timed.some(({ size }) => size > 0)) this.#sweep.ask()
  }

  stop(): void {
    this.#sweep.stop()
  }
}
