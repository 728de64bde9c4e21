// The changes that a consumer has read and not handled yet, and which of them it gets next.
//
// Say that a batch of 500 fails, and nobody knows why. It goes to the end of the queue, and the next batch has one change.
// Each success doubles that size, and each failure brings it back to one. So an outage costs one small call after each pause,
// while a bad change is soon the only one that is left. Once it has failed alone, it leaves the queue and has pauses of its
// own, and the others go on.
//
// - [cursor-waits-for-handler] The cursor to store is the one from before the oldest change that is still here.
// - [consumer-never-goes-back] Only the newest state of a name is here, so no retry can put an older one over it.

import type { ConsumedChange } from '../../api/consumers.ts'
import { pauseAfter } from '../../kernel/type/retry-policy.ts'
import type { SizedChange } from '../queries/feed/changes.ts'
import type { DeclaredConsumer } from './declaration.ts'
import type { ConsumerPosition } from './leases.ts'

/** With this many failing changes, or bytes of them, something else is wrong. The consumer then reads no further. */
const MOST_FAILING = 1000
const MOST_FAILING_BYTES = 32 * 1024 * 1024
/** One bad change makes a few batches in a row fail, so the first failures cause no pause. */
const FREE_FAILURES = 3
const OUTAGE = { attempts: Number.POSITIVE_INFINITY, delayMs: 250, factor: 2, maxDelayMs: 10_000 }
/** The handled changes to keep as probes. More than one, because the actor that was handled last may be the next to fail. */
const PROBES = 8

export interface PendingChange extends SizedChange {
  /** The consumer's position before it has read the change. */
  readonly before: ConsumerPosition
  /** How often the changes of this name have failed alone. */
  failures: number
  /** The time of the next attempt, on the monotonic clock. */
  dueAt: number
}

export class PendingChanges {
  /** No call is made before this time of the monotonic clock. */
  pausedUntil = 0
  readonly #options: Pick<DeclaredConsumer, 'batchSize' | 'retry'>
  /** All pending changes by name, in the order of the feed. */
  readonly #all = new Map<string, PendingChange>()
  /** The changes that have not failed alone, in the order of their next attempts. */
  readonly #queue = new Set<PendingChange>()
  /** The probes: the last changes that were handled, unless their actors have changed again. */
  readonly #handled = new Map<string, ConsumedChange>()
  #size: number
  #failuresInRow = 0
  /** The number of further changes that the handler gets one by one [deadly-change-is-singled-out]. */
  #singles: number

  /** `hasDeadlyBatch`: the first batch has crashed the previous host. */
  constructor(options: Pick<DeclaredConsumer, 'batchSize' | 'retry'>, hasDeadlyBatch = false) {
    this.#options = options
    this.#size = options.batchSize
    this.#singles = hasDeadlyBatch ? options.batchSize : 0
  }

  /** The position before the oldest pending change [cursor-waits-for-handler]. Undefined if nothing is pending. */
  get position(): ConsumerPosition | undefined {
    const all = [...this.#all.values()]
    const since = all.reduce((least, { before }) => Math.min(least, before.behindSince!), Infinity)
    return all[0] && { cursor: all[0].before.cursor, behindSince: since }
  }

  get isFailing(): boolean {
    return this.#failuresInRow > 0 || this.#all.size > this.#queue.size
  }

  get isFull(): boolean {
    const bytes = this.#all.values().reduce((sum, each) => sum + each.bytes, 0)
    return this.#all.size >= MOST_FAILING || bytes >= MOST_FAILING_BYTES
  }

  get nextBatch(): readonly PendingChange[] {
    return [...this.#queue.values().take(this.#singles > 0 ? 1 : this.#size)]
  }

  /** Of the changes that have failed alone, the one that is due first. */
  get nextRetry(): PendingChange | undefined {
    let first: PendingChange | undefined
    for (const each of this.#all.values())
      if (each.failures > 0 && each.dueAt < (first?.dueAt ?? Infinity)) first = each
    return first
  }

  /** A change that the handler has accepted, and may get again. */
  get probe(): ConsumedChange | undefined {
    return [...this.#handled.values()].at(-1)
  }

  /** Replaces an older change of the name [consumer-never-goes-back]. If that has failed alone, the new one goes alone too. */
  add(read: SizedChange, { cursor, behindSince }: ConsumerPosition): void {
    const { name } = read.change
    const older = this.#all.get(name)
    if (older) this.remove(older)
    this.#handled.delete(name)
    const before = { cursor, behindSince: older?.before.behindSince ?? behindSince }
    const pending = { ...read, before, failures: older?.failures ?? 0, dueAt: 0 }
    this.#all.set(name, pending)
    if (pending.failures === 0) this.#queue.add(pending)
  }

  remove(pending: PendingChange): void {
    this.#all.delete(pending.change.name)
    this.#queue.delete(pending)
  }

  /** The batch is empty after a probe or a reset. */
  succeeded(batch: readonly PendingChange[]): void {
    for (const each of batch) this.remove(each)
    for (const { change } of batch.slice(-PROBES)) this.#handled.set(change.name, change)
    for (const name of [...this.#handled.keys()].slice(0, -PROBES)) this.#handled.delete(name)
    this.#size = Math.min(2 * this.#size, this.#options.batchSize)
    this.#singles = Math.max(0, this.#singles - batch.length)
    this.#failuresInRow = 0
  }

  failed(batch: readonly PendingChange[], now: number): void {
    const alone = batch.length === 1 ? batch[0] : undefined
    // Another failure of a change that has failed alone before is no sign of an outage.
    if (!alone?.failures) {
      this.#failuresInRow++
      this.#size = 1
    }
    if (this.#failuresInRow > FREE_FAILURES)
      this.pausedUntil = now + pauseAfter(OUTAGE, this.#failuresInRow - FREE_FAILURES)
    for (const each of batch) this.#queue.delete(each)
    if (alone) alone.dueAt = now + pauseAfter(this.#options.retry, ++alone.failures)
    else for (const each of batch) this.#queue.add(each)
  }
}
