// When the requests of a trail (trail.ts) may leave. They leave in the order of their places:
//
//     a read     waits until the write before it has left
//     a write    waits for that too, for the answers of the reads before it, and then for its record [trail-before-write]
//
// - [write-awaits-unrecorded] A write also waits for the answers of earlier writes to its actor that may leave no record there, and
//   whose outcome it could change. Otherwise a rerun would make them again, after that write. `RANKS` has the two cases.
// - [waits-only-for-earlier] A request waits only for requests with an earlier place. So the first request that has not left can
//   always go on, and the parallel calls of a run never wait for each other in a circle.

import type { ActorKey } from '../../../mesh/ids.ts'
import { invariant, type Stoppable } from '../../../mesh/invariant.ts'
import type { Clock } from '../../ports/ports.ts'
import { sleep, within } from '../../ports/timing.ts'
import type { Overflow } from './trail-errors.ts'
import type { NewLines } from './trail-lines.ts'

/** How long a write waits for the answers of earlier reads of other actors. */
const SLOW_READ_MS = 1000

/** The parts of a `TrailStore` that a wait needs. */
interface WaitingRun {
  readonly clock: Clock
  readonly owner: Stoppable | undefined
}

/** Throws if a full trail keeps a write from leaving [full-trail-refuses-writes]. */
type RefuseIf = (overflow: Overflow | undefined) => void

interface OpenRead {
  readonly place: number
  /** Undefined for a query. */
  readonly actor: ActorKey | undefined
  /** Resolves when the answer is among the lines. */
  readonly answered: Promise<unknown>
}

/**
 * A write waits for those of an earlier rank [write-awaits-unrecorded]. `may be a read`: a host has the method as a read, which
 * its caller's class does not know. `needs actor`: a missing actor refuses the write, and has no log for that answer.
 */
const RANKS = ['may be a read', 'needs actor', 'creates actor'] as const
export type WriteRank = (typeof RANKS)[number]

export class Departures {
  readonly #run: WaitingRun
  readonly #lines: NewLines
  readonly #main: Departures | undefined
  readonly #refuseIf: RefuseIf
  /** The place after that of the latest request. */
  #nextPlace = 0
  /** How many requests of this run have failed. */
  #errors = 0
  #lastWrite: Promise<unknown> | undefined
  /** The reads since the latest write that have no answer. Made on demand, like the next field. */
  #openReads: Set<OpenRead> | undefined
  /** The former `#openReads` that are not empty yet. */
  #awaitedReads: Set<ReadonlySet<OpenRead>> | undefined
  /** By rank and actor, the writes without an answer for which no write waits yet. Made on demand. */
  #unrecorded: Map<`${WriteRank} ${ActorKey}`, Set<OpenRead>> | undefined

  /** `main`: for a part (trail-parts.ts), the departures of the code around the part. */
  constructor(run: WaitingRun, lines: NewLines, main: Departures | undefined, refuseIf: RefuseIf) {
    this.#run = run
    this.#lines = lines
    this.#main = main
    this.#refuseIf = refuseIf
  }

  /** Resolves when the latest write has left, or has failed to leave. Undefined before the first write. */
  get lastWrite(): Promise<unknown> | undefined {
    return this.#lastWrite
  }

  /** Notes a read, which has to wait for {@link lastWrite}. Later writes wait for its answer. */
  addRead(read: OpenRead): void {
    this.#enter(read.place)
    this.#openReads ??= new Set()
    const reads = this.#openReads.add(read)
    void read.answered.then(() => reads.delete(read))
  }

  /** Notes a write, after its {@link beforeWrite} [write-awaits-unrecorded]. */
  addWrite(write: OpenRead, rank: WriteRank): void {
    if (write.actor === undefined || rank === RANKS.at(-1)) return
    this.#unrecorded ??= new Map()
    const key = `${rank} ${write.actor}` as const
    const writes = this.#unrecorded.get(key) ?? new Set()
    this.#unrecorded.set(key, writes.add(write))
    void write.answered.then(() => writes.delete(write))
  }

  /** Call it when an error is added to the lines. */
  noteError(): void {
    this.#errors++
  }

  /**
   * Resolves when a write to `actor` may leave. Rejects like `TrailStore.save`. A write without a `place` in this trail comes after
   * all requests so far. One without an `actor` goes through the node, and forbids the rerun anyway.
   * The save waits for a microtask, so that the writes of a `Promise.all` share one record.
   */
  beforeWrite(actor: ActorKey | undefined, place?: number, rank?: WriteRank): Promise<void> {
    if (place !== undefined) this.#enter(place)
    const reads = this.#readsBefore(actor, place ?? this.#nextPlace)
    const writes = actor && rank && this.#takeUnrecorded(actor, rank, place ?? this.#nextPlace)
    const needed = (writes?.length ? Promise.all([reads, ...writes]) : reads).then(() => this.#lines.count)
    const errors = this.#errors
    const ofMain = this.#main?.beforeWrite(actor, undefined, rank)
    const isFirst = this.#lastWrite === undefined && ofMain === undefined
    const ready = isFirst ? needed : Promise.all([needed, this.#lastWrite, ofMain]).then(([count]) => count)
    const save = (count: number): Promise<void> | undefined => {
      if (actor !== undefined) this.#refuseIf(this.#lines.overflowUpTo(count))
      return this.#lines.saveUpTo(count)
    }
    const saved = ready.then((count) => {
      if (this.#errors === errors) return save(count)
      // The new error may end the run. If it were stored, every retry would get it again, even after an outage is over.
      return sleep(this.#run.clock, 0).then(() => save(count))
    })
    this.#lastWrite = saved.catch(() => {})
    return saved
  }

  /** A request waits for `#lastWrite`, so that write has to be earlier. */
  #enter(place: number): void {
    this.#assertEarlier(this.#nextPlace - 1, place)
    this.#nextPlace = place + 1
  }

  /**
   * Resolves when a write to `actor` has waited for the open reads. A rerun would make an unanswered read again, and could see the
   * effect of the write. But the method may have stopped waiting for a slow read, as in a race. So after `SLOW_READ_MS`, the write
   * overtakes the reads of other actors: without a crash, too, it could reach those actors before the read does.
   */
  async #readsBefore(actor: ActorKey | undefined, place: number): Promise<void> {
    const reads = this.#openReads?.size ? this.#openReads : undefined
    if (reads) this.#awaitedReads = (this.#awaitedReads ?? new Set<ReadonlySet<OpenRead>>()).add(reads)
    const awaited = this.#awaitedReads
    if (!awaited?.size) return
    const earlier = this.#lastWrite
    // Copied before any `await`. Reads that come later wait for this write, so waiting for them would never end.
    const before = [...awaited]
    if (reads) {
      this.#openReads = undefined
      const answers = [...reads].map((read) => this.#answerOf(read, place))
      const answered = Promise.all(answers).then(() => awaited.delete(reads))
      await within(this.#run.clock, answered, SLOW_READ_MS, false)
    }
    if (awaited.size === 0) return
    await earlier
    for (const slow of before)
      for (const read of slow)
        if (actor !== undefined && read.actor === actor) await this.#answerOf(read, place)
  }

  /** The answers for which the write at `place` has to wait [write-awaits-unrecorded]. Later writes wait for that write. */
  #takeUnrecorded(actor: ActorKey, rank: WriteRank, place: number): readonly Promise<unknown>[] | undefined {
    const unrecorded = this.#unrecorded
    if (unrecorded === undefined) return undefined
    return RANKS.slice(0, RANKS.indexOf(rank)).flatMap((earlier) => {
      const writes = [...(unrecorded.get(`${earlier} ${actor}`) ?? [])]
      unrecorded.delete(`${earlier} ${actor}`)
      return writes.map((write) => this.#answerOf(write, place))
    })
  }

  /** The answer of `read`, for the write at `place` to wait for. */
  #answerOf(read: OpenRead, place: number): Promise<unknown> {
    this.#assertEarlier(read.place, place)
    return read.answered
  }

  #assertEarlier(awaitedPlace: number, waitingPlace: number): void {
    invariant(awaitedPlace < waitingPlace, '[waits-only-for-earlier]', this.#run.owner)
  }
}
