// The changes that a consumer has read and not handled yet, and which of them it gets next.
//
// Say that a batch of 500 fails, and nobody knows why. It goes to the end of the line, and the next batch has one change.
// Each success doubles that size, and each failure brings it back to one. So an outage costs one small call after each pause,
// while a bad change is soon the only one that is left. Once it has failed alone, it leaves the line and has pauses of its
// own, and the others go on.
//
// - [cursor-waits-for-handler] The cursor to store is the one from before the oldest change that is still here.
// - [consumer-never-goes-back] Only the newest state of a name is here, so no retry can put an older one over it.

import type { ConsumedChange } from '../../api/consumers.ts'
import { pauseAfter } from '../../kernel/type/retry-policy.ts'
import type { SizedChange } from '../queries/feed/changes.ts'
import type { Declared } from './declaration.ts'
import type { Position } from './leases.ts'

/** With so many changes that fail, or bytes of them, something else is wrong. The consumer then reads no further. */
const MOST_FAILING = 1000
const MOST_FAILING_BYTES = 32 * 1024 * 1024
/** One bad change makes a few batches in a row fail, so the first failures cause no pause. */
const FREE_FAILURES = 3
const OUTAGE = { attempts: Number.POSITIVE_INFINITY, delayMs: 250, factor: 2, maxDelayMs: 10_000 }
/** More than one, because the actor that was handled last may be the next that fails. */
const PROBES = 8

export interface Pending extends SizedChange {
  /** The consumer's position before it has read the change. */
  readonly before: Position
  /** How often the changes of this name have failed alone. */
  failures: number
  /** Of the next attempt, on the monotonic clock. */
  dueAt: number
}

export class PendingChanges {
  /** No call is made before this time of the monotonic clock. */
  pausedUntil = 0
  readonly #options: Pick<Declared, 'batchSize' | 'retry'>
  /** By name, in the order of the feed. */
  readonly #all = new Map<string, Pending>()
  /** Those that have not failed alone, in the order of their next attempts. */
  readonly #line = new Set<Pending>()
  /** The last changes that were handled, unless their names have changed again. */
  readonly #handled = new Map<string, ConsumedChange>()
  #size: number
  #failuresInRow = 0
  /** So many further changes go one by one [deadly-change-is-singled-out]. */
  #singles: number

  /** `hasDeadlyBatch`: the first batch has ended the last host. */
  constructor(options: Pick<Declared, 'batchSize' | 'retry'>, hasDeadlyBatch = false) {
    this.#options = options
    this.#size = options.batchSize
    this.#singles = hasDeadlyBatch ? options.batchSize : 0
  }

  /** [cursor-waits-for-handler]. Undefined if nothing is pending. */
  get position(): Position | undefined {
    const all = [...this.#all.values()]
    const since = all.reduce((least, { before }) => Math.min(least, before.behindSince!), Infinity)
    return all[0] && { cursor: all[0].before.cursor, behindSince: since }
  }

  get isFailing(): boolean {
    return this.#failuresInRow > 0 || this.#all.size > this.#line.size
  }

  get isFull(): boolean {
    const bytes = this.#all.values().reduce((sum, each) => sum + each.bytes, 0)
    return this.#all.size >= MOST_FAILING || bytes >= MOST_FAILING_BYTES
  }

  /** Empty if the line is. */
  get nextBatch(): readonly Pending[] {
    return [...this.#line.values().take(this.#singles > 0 ? 1 : this.#size)]
  }

  /** Of those that have failed alone, the one that is due first. */
  get nextRetry(): Pending | undefined {
    let first: Pending | undefined
    for (const each of this.#all.values())
      if (each.failures > 0 && each.dueAt < (first?.dueAt ?? Infinity)) first = each
    return first
  }

  /** A change that the handler has accepted, and may get again. */
  get probe(): ConsumedChange | undefined {
    return [...this.#handled.values()].at(-1)
  }

  /** [consumer-never-goes-back]. A new state of a failing name is tried at once, but alone. */
  add(read: SizedChange, { cursor, behindSince }: Position): void {
    const { name } = read.change
    const older = this.#all.get(name)
    if (older) this.remove(older)
    this.#handled.delete(name)
    const before = { cursor, behindSince: older?.before.behindSince ?? behindSince }
    const pending = { ...read, before, failures: older?.failures ?? 0, dueAt: 0 }
    this.#all.set(name, pending)
    if (pending.failures === 0) this.#line.add(pending)
  }

  remove(pending: Pending): void {
    this.#all.delete(pending.change.name)
    this.#line.delete(pending)
  }

  /** The batch is empty after a probe or a reset. */
  succeeded(batch: readonly Pending[]): void {
    for (const each of batch) this.remove(each)
    for (const { change } of batch.slice(-PROBES)) this.#handled.set(change.name, change)
    for (const name of [...this.#handled.keys()].slice(0, -PROBES)) this.#handled.delete(name)
    this.#size = Math.min(2 * this.#size, this.#options.batchSize)
    this.#singles = Math.max(0, this.#singles - batch.length)
    this.#failuresInRow = 0
  }

  failed(batch: readonly Pending[], now: number): void {
    const alone = batch.length === 1 ? batch[0] : undefined
    // That a change fails once more says nothing new about the outside system.
    if (!alone?.failures) {
      this.#failuresInRow++
      this.#size = 1
    }
    if (this.#failuresInRow > FREE_FAILURES)
      this.pausedUntil = now + pauseAfter(OUTAGE, this.#failuresInRow - FREE_FAILURES)
    for (const each of batch) this.#line.delete(each)
    if (alone) alone.dueAt = now + pauseAfter(this.#options.retry, ++alone.failures)
    else for (const each of batch) this.#line.add(each)
  }
}
