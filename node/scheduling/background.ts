// One budget for all work of a peer that no call waits for. Each piece of work asks first, and says how many
// items and bytes it is about to handle. As in PostgreSQL's cost-based vacuum delay, these are converted into time, because
// much of the real cost arises later, in other threads, and on other peers.
//
// - [calls-come-first] While calls arrive, background work runs in slices of a few milliseconds, and rests in between.
// - [kinds-take-turns] Each slice begins with one kind of work. Otherwise a kind with tiny steps would get one step for
//   each megabyte of another.
// - [background-keeps-up] The share grows with the backlog that calls have caused. So heavy writing slows down, instead of
//   filling memory and disk.
// - [redundancy-comes-next] Copying never rests, because a second loss may come at any time. It only lets the event loop
//   come round between its steps. Meanwhile all other kinds rest as they do for calls.
// - [awaited-work-fills-gaps] Somebody waits for a backup, a restore or a new index. Such work rests only while a call may be
//   under way. Otherwise one call a second would make it take ten times as long, on an idle event loop.
// - [migration-is-awaited] A deployment waits for a migration, and so may sign-ups. So the share is larger while states are converted.

import type { BackgroundMetrics, BackgroundWork } from '../api/metrics.ts'
import { outside } from '../api/running-call.ts'
import type { Clock } from '../ports/ports.ts'
import { mark, markOwn } from './blocked-loop.ts'
import { Fifo } from './fifo.ts'

/** The cost of an item. For copying and scrubbing that is a block, otherwise an actor or a record. */
const ITEM_MS: Readonly<Record<BackgroundWork, number>> = {
  compaction: 0.15,
  inventory: 0.004,
  copying: 0.03,
  passivation: 0.05,
  scrubbing: 0.015,
  backup: 0.015,
  backfill: 0.04,
  migration: 0.4,
}
const BYTES_PER_MS = 128 * 1024

/** A call meets several event loops, and may wait for a slice in each. */
const SLICE_MS = 2
/** Without calls. The peer may still be a replica for those of others. */
const IDLE_SLICE_MS = 5
/** If a busy event loop comes round late. Far less than any time-out of the protocol. */
const LONG_SLICE_MS = 20
/** The share of the time without a backlog. */
const SHARE = 0.1
/** That during a migration. */
const MIGRATION_SHARE = 0.4
/** At a backlog of this many full journals, the work does not rest any more. */
const MOST_JOURNALS = 16
/** After this time without a call, there is nobody to rest for. */
const IDLE_MS = 1000
/** Most calls are answered within this time. */
const CALL_MS = 25
/** One huge state must not stop all other work. */
const MOST_REST_MS = 1000

interface BackgroundWaiter {
  readonly costMs: number
  readonly go: () => void
}

export class Background {
  readonly #clock: Clock
  readonly #mostBacklog: number
  /** In the order of their turns. No queue is empty. */
  readonly #waiting = new Map<BackgroundWork, Fifo<BackgroundWaiter>>()
  readonly #spentMs = {
    compaction: 0,
    inventory: 0,
    copying: 0,
    passivation: 0,
    scrubbing: 0,
    backup: 0,
    backfill: 0,
    migration: 0,
  }
  /** Bytes of journals that wait for this work. Whoever does it keeps the number current. */
  readonly backlog = { compaction: 0, inventory: 0 }
  #slice = { since: Number.NEGATIVE_INFINITY, lengthMs: 0, usedMs: 0 }
  #timer: { cancel(): void } | undefined
  #calledAt = Number.NEGATIVE_INFINITY
  readonly #copies = new Fifo<() => void>()
  #copyTimer: { cancel(): void } | undefined
  #copiedAt = Number.NEGATIVE_INFINITY
  #convertedAt = Number.NEGATIVE_INFINITY
  #awaitedAt = Number.NEGATIVE_INFINITY
  #stopped = false

  constructor(clock: Clock, journalBytes: number) {
    this.#clock = clock
    this.#mostBacklog = MOST_JOURNALS * journalBytes
  }

  get metrics(): BackgroundMetrics {
    return { spentMs: { ...this.#spentMs }, backlogBytes: { ...this.backlog } }
  }

  /** The share of the time that the work may take beside calls, up to 1 [background-keeps-up]. */
  get share(): number {
    const { compaction } = this.backlog
    // Each copied segment adds to that backlog.
    const inventory = this.#clock.now() - this.#copiedAt < IDLE_MS ? 0 : this.backlog.inventory
    const least = this.#clock.now() - this.#convertedAt < IDLE_MS ? MIGRATION_SHARE : 0 // [migration-is-awaited]
    // Squared, because a few waiting journals are normal after each restart.
    return Math.min(1, Math.max(least, SHARE + ((compaction + inventory) / this.#mostBacklog) ** 2))
  }

  /** Whether there are calls to rest for. */
  get hasCalls(): boolean {
    return this.#clock.now() - this.#calledAt < IDLE_MS
  }

  /** A call has arrived. */
  called(): void {
    this.#calledAt = this.#clock.now()
  }

  /** Undefined if the work may go on at once. Otherwise resolves in its turn. */
  spend(work: BackgroundWork, items: number, bytes = 0): Promise<void> | undefined {
    const costMs = items * ITEM_MS[work] + bytes / BYTES_PER_MS
    this.#spentMs[work] += costMs
    if (this.#stopped) return undefined
    if (work === 'migration') this.#convertedAt = this.#clock.now()
    if (work === 'copying') return this.#turnToCopy()
    if (this.#take(costMs)) return undefined
    return new Promise((go) => {
      const queue = this.#waiting.get(work) ?? new Fifo()
      this.#waiting.set(work, queue)
      queue.push({ costMs, go })
      this.#rest()
    })
  }

  /** Like {@link spend}, for work that somebody waits for [awaited-work-fills-gaps]. */
  spendAwaited(work: BackgroundWork, items: number, bytes = 0): Promise<void> | undefined {
    this.#awaitedAt = this.#clock.now()
    return this.spend(work, items, bytes)
  }

  /** Lets all work go on, so that it finds its store closed. */
  stop(): void {
    this.#stopped = true
    this.#timer?.cancel()
    this.#copyTimer?.cancel()
    while (this.#copies.size > 0) this.#copies.shift()!()
    for (const queue of this.#waiting.values()) while (queue.size > 0) queue.shift()!.go()
  }

  /** [redundancy-comes-next] */
  #turnToCopy(): Promise<void> | undefined {
    this.#copiedAt = this.#clock.now()
    if (this.#copyTimer !== undefined) return new Promise((go) => this.#copies.push(go))
    const next = (): void => {
      const go = this.#copies.shift()
      this.#copyTimer = go && this.#clock.setTimer(0, next)
      go?.()
    }
    this.#copyTimer = outside(() => this.#clock.setTimer(0, next))
    return undefined
  }

  /** A slice ends by the estimates or by the clock, so it is short on a slow machine, too. */
  #take(costMs: number): boolean {
    const slice = this.#slice
    const usedMs = Math.max(slice.usedMs, this.#clock.now() - slice.since)
    if (usedMs >= slice.lengthMs) return false
    slice.usedMs = usedMs + costMs
    return true
  }

  /** [calls-come-first] */
  #rest(): void {
    if (this.#timer !== undefined) return
    const { since, usedMs } = this.#slice
    const now = this.#clock.now()
    const isQuietFor = (ms: number): boolean => now - this.#calledAt >= ms && now - this.#copiedAt >= IDLE_MS
    const isIdle = isQuietFor(IDLE_MS)
    const isGap = now - this.#awaitedAt < IDLE_MS && isQuietFor(CALL_MS) // [awaited-work-fills-gaps]
    const restMs =
      isIdle || isGap ? 0 : Math.ceil(Math.max(0, since + Math.min(usedMs / this.share, MOST_REST_MS) - now))
    const begin = (): void => {
      this.#timer = undefined
      if (this.#slice.usedMs > usedMs && !isIdle) return this.#rest() // The slice has gone on meanwhile.
      const lateMs = Math.max(0, this.#clock.now() - now - restMs)
      this.#begin(Math.min(LONG_SLICE_MS, isIdle ? IDLE_SLICE_MS + lateMs : SLICE_MS + lateMs * this.share))
    }
    this.#timer = outside(() => this.#clock.setTimer(restMs, begin))
  }

  /** [kinds-take-turns] */
  #begin(lengthMs: number): void {
    const [work, queue] = this.#waiting.entries().next().value!
    this.#slice = { since: this.#clock.now(), lengthMs, usedMs: 0 }
    mark()
    while (queue.size > 0 && this.#take(queue.first!.costMs)) {
      queue.shift()!.go()
      queueMicrotask(() => markOwn(work)) // It follows the code that `go` has resumed.
    }
    this.#waiting.delete(work)
    if (queue.size > 0) this.#waiting.set(work, queue)
    if (this.#waiting.size > 0) this.#rest()
  }
}
