// Group commit with pipelining: puts the records of many actors into one block, and has several blocks in flight.
//
// Most of a block's cost does not depend on its size, so batches should grow with the load. But with replicas that are 40 ms
// away, a change that waited for the block before it would take two round trips. So the next block fills only for as long
// as processors may be busy with those in flight: about 4 ms behind one change, and 80 ms behind 256. Near replicas
// have answered by then, and get one large block at a time. Far ones get a block every few milliseconds.
// Processors may be slower than that, or busy with other work. Distance makes all round trips equally long, but queues make
// them vary. So the gap also grows with their jitter, because small blocks would only add to the load.
//
// - [take-records-late] Records are taken from an actor only when their block is formed, for the journal of that block.
//   An actor's first record in a journal is unlike the others, and the journal may have rolled since the change was made.
// - [records-in-sequence] The records of one actor are in one journal in the order of their sequence, and the parts of
//   a record are next to each other. Otherwise a large state is put together wrongly.
// - [tied-records-share-block] The records of tied sources are taken together and put into one block, also when they are
//   written again after a roll. Otherwise a crash between two blocks would leave half of a transaction.
// - [stop-after-failed-append] After a failed append nothing more is written: the outcome of the blocks in flight is
//   unknown, and later records depend on them. Otherwise a record builds on one that may be lost.
// - [paced-pipeline] A block leaves at once if none is in flight, or if it is full. Any other keeps a gap to the one before
//   it, which grows with the work in flight. Blocks and bytes in flight are limited.
// - [acks-in-order] Actors hear of a journal's blocks in their order, because they list them for their next wake. The
//   promises of blocks that are acknowledged together can settle in another order.
// - [linger-after-full-batch] After a block with many changes, the next one lingers for the callers that were just
//   answered. Otherwise callers would split into two groups that take turns, with twice as many blocks.
// - [large-copies-yield] Snapshots of large unchanged states alternate with all other records. After a loss there can be
//   hundreds of megabytes of them, and a call would time out behind those.

import { invariant, must } from '../../mesh/invariant.ts'
import type { LogKey } from '../mesh-types.ts'
import { cut, type EncodedRecord, encodeBlock, PART_BYTES, type RecordPart } from './records.ts'

/** The methods of an open journal that the batcher uses. */
export interface BlockLog {
  readonly key: LogKey
  readonly rolled: boolean
  append(block: Uint8Array, recordBytes: number, parts: readonly RecordPart[], stamp: number): Promise<number>
}

/** One actor's queue of changes. */
export interface RecordSource {
  /** The source has a large state to write, but no change for which a caller would wait [large-copies-yield]. */
  readonly isLargeCopy?: boolean
  /** The sources whose records count only together, including this one. Becomes undefined if one of them fails in `take`. */
  readonly tied?: readonly RecordSource[] | undefined
  /**
   * Returns all pending changes as records for this journal [take-records-late]. They go into the block that is being
   * formed.
   */
  take(journal: LogKey): readonly EncodedRecord[]
  /**
   * The records of one `take`, up to `sequence`, are acknowledged. They are in `blocks` consecutive blocks, of which the last is
   * `blockNumber` and has the size `blockBytes`.
   */
  acknowledged(
    sequence: number,
    journal: LogKey,
    blockNumber: number,
    blockBytes: number,
    blocks: number,
  ): void
  /** `journal` has rolled before all taken records were appended, so the next `take` must make up for the missing records. */
  cutOff(journal: LogKey): void
}

export interface BatcherOptions {
  /** Resolves with the current journal. Waits and retries if necessary, and rejects only if this boot may not write any more. */
  readonly journal: () => Promise<BlockLog>
  /** Writing has ended for good [stop-after-failed-append]. Called once. */
  readonly failed: (cause: unknown) => void
  /** A block is closed beyond this size, which limits what a restore of one small actor has to fetch. */
  readonly blockBytes?: number
  /** The stamp for a block that is being formed. */
  readonly stamp: () => number
  readonly clock: {
    now(): number
    setTimer(delayMs: number, callback: () => void): { cancel(): void }
  }
}

/** The least gap between two blocks, and what each block and change in flight adds: about their processor time at three peers. */
const GAP_MS = { least: 3, perBlock: 0.5, perChange: 0.3 }
/** A gap lasts at least this many times the jitter, so that the answer to a block that waits in a queue usually comes first. */
const GAP_PER_JITTER = 4
/** The jitter is a median over this many round trips, so one slow sync, or a link that has become slow, does not raise it. */
const TIMED_TRIPS = 16
/** The limit on blocks in flight. With their gaps they span 350 ms: if no answer has come by then, more would only queue. */
const MOST_BLOCKS = 32
/** The limit on bytes in flight, in full blocks. A new call has to wait behind these bytes, on the link and on the disk. */
const MOST_FULL_BLOCKS = 2
/** After a block with this many changes, the next block lingers [linger-after-full-batch]. */
const FULL_BATCH = 8
/** A block lingers until this share of the answered callers may have returned with new changes… */
const AWAITED_SHARE = 0.75
/** …or for the last block's round trip, up to this time. */
const MOST_LINGER_MS = 10

interface Flushed {
  readonly source: RecordSource
  readonly sequence: number
  /** The number of consecutive blocks that have the records of this `take`. */
  blocks: number
}

interface BatchedPart {
  readonly part: RecordPart
  /** Set on the last part of the last record of a source. */
  readonly done?: Flushed
}

interface SentBatch {
  readonly pieces: readonly BatchedPart[]
  readonly bytes: number
  readonly changes: number
  readonly at: number
  /** Undefined until the block is acknowledged. */
  blockNumber: number | undefined
}

/** What is in flight in one journal. */
interface Flight {
  readonly journal: BlockLog
  /** Oldest first. */
  readonly sent: SentBatch[]
  bytes: number
  changes: number
}

export class Batcher {
  readonly #options: Required<BatcherOptions>
  readonly #dirty = new Set<RecordSource>()
  /** The pieces that did not fit into the last block. They go first into the next block, which must be in `#restJournal`. */
  #rest: BatchedPart[] = []
  #restJournal: BlockLog | undefined
  /** The blocks in flight in the newest journal. Once that journal has rolled, no block waits for them. */
  #flight: Flight | undefined
  /** The timer that delays the next block until its gap is over [paced-pipeline]. */
  #gap: { cancel(): void } | undefined
  /** The round trips of the last blocks. `#jitterMs` is the median of the differences from one trip to the next. */
  readonly #trips: number[] = []
  #jitterMs = 0
  #forming = false
  #isStopped = false
  /** Changes since the last block was formed. */
  #changes = 0
  /** The last source that was taken was no large copy, so a large copy may go next [large-copies-yield]. */
  #isCopyDue = false
  /** The next block waits until `#changes` reaches `changes`, or `timer` fires [linger-after-full-batch]. */
  #linger: { readonly changes: number; readonly timer: { cancel(): void } } | undefined

  constructor(options: BatcherOptions) {
    this.#options = { blockBytes: 256 * 1024, ...options }
  }

  /** Bytes that are not acknowledged yet, for back-pressure. */
  get backlogBytes(): number {
    return this.#flight?.bytes ?? 0
  }

  /** Notes that `source` has another change to write, and schedules a block. */
  mark(source: RecordSource): void {
    if (this.#isStopped) return
    this.#dirty.add(source)
    if (++this.#changes === this.#linger?.changes) this.#endLinger()
    this.#schedule()
  }

  /** Call this when the journal has rolled. Waiting records then go into the next journal, without waiting for the old blocks. */
  rolled(): void {
    this.#endGap()
    this.#schedule()
  }

  stop(): void {
    this.#isStopped = true
    this.#dirty.clear()
    this.#rest = []
    this.#endLinger()
    this.#endGap()
  }

  #schedule(): void {
    if (this.#forming || this.#isStopped || this.#linger !== undefined || this.#gap !== undefined) return
    if (this.#dirty.size === 0 && this.#rest.length === 0) return
    const waitMs = this.#waitMs()
    // A timer cannot wait for less than a millisecond.
    if (waitMs < 1) {
      this.#forming = true
      void this.#form()
    } else if (Number.isFinite(waitMs))
      this.#gap = this.#options.clock.setTimer(waitMs, () => {
        this.#endGap()
        this.#schedule()
      })
  }

  /** How long the next block has to wait, unless an acknowledgement comes first [paced-pipeline]. */
  #waitMs(): number {
    const flight = this.#flight
    const newest = flight?.sent.at(-1)
    if (flight === undefined || newest === undefined || flight.journal.rolled) return 0
    const { clock, blockBytes } = this.#options
    const { sent, bytes, changes } = flight
    const blocks = sent.length
    const fullBlocks = Math.min(blocks, Math.round(bytes / blockBytes)) // A large record makes a larger block.
    if (blocks >= MOST_BLOCKS || fullBlocks >= MOST_FULL_BLOCKS) return Number.POSITIVE_INFINITY
    if (this.#rest.length > 0) return 0
    const expectedMs = GAP_MS.least + blocks * GAP_MS.perBlock + changes * GAP_MS.perChange
    return newest.at + Math.max(expectedMs, GAP_PER_JITTER * this.#jitterMs) - clock.now()
  }

  #endGap(): void {
    this.#gap?.cancel()
    this.#gap = undefined
  }

  /**
   * Holds the next block back for the callers just answered [linger-after-full-batch]. No timer is shorter than a millisecond.
   */
  #startLinger(answered: number, tripMs: number): void {
    if (answered < FULL_BATCH || tripMs < 1 || this.#linger !== undefined) return
    const timer = this.#options.clock.setTimer(Math.min(tripMs, MOST_LINGER_MS), () => {
      this.#endLinger()
      this.#schedule()
    })
    this.#linger = { changes: this.#changes + Math.ceil(answered * AWAITED_SHARE), timer }
  }

  #endLinger(): void {
    this.#linger?.timer.cancel()
    this.#linger = undefined
  }

  async #form(): Promise<void> {
    try {
      const journal = await this.#options.journal()
      if (this.#isStopped) return
      if (this.#restJournal !== undefined && (this.#restJournal.rolled || this.#restJournal !== journal))
        this.#cutOff(this.#restJournal.key)
      if (!journal.rolled) this.#send(journal)
    } catch (error) {
      this.#fail(error)
    } finally {
      this.#forming = false
    }
    this.#schedule()
  }

  /**
   * `journal` rolled in the middle of a record, which therefore does not count. The record's source writes it again into the next
   * journal [records-in-sequence].
   */
  #cutOff(journal: LogKey): void {
    const sources = this.#rest.flatMap((piece) => (piece.done === undefined ? [] : [piece.done.source]))
    this.#rest = []
    this.#restJournal = undefined
    for (const source of sources) {
      source.cutOff(journal)
      this.#dirty.add(source)
    }
  }

  #send(journal: BlockLog): void {
    const { clock } = this.#options
    const changes = this.#changes
    this.#changes = 0
    const pieces = this.#gather(journal)
    const first = pieces[0]?.part
    if (first === undefined) return
    const bytes = pieces.reduce((sum, piece) => sum + piece.part.bytes.length, 0)
    const parts = pieces.map((piece) => piece.part)
    const stamp = this.#options.stamp()
    const block = encodeBlock(parts, stamp)
    const sent: SentBatch = { pieces, bytes, changes, at: clock.now(), blockNumber: undefined }
    if (this.#flight?.journal !== journal) this.#flight = { journal, sent: [], bytes: 0, changes: 0 }
    const flight = this.#flight
    invariant(flight.sent.length < MOST_BLOCKS, '[paced-pipeline]: the blocks in flight are limited')
    flight.sent.push(sent)
    flight.bytes += bytes
    flight.changes += changes
    // A part of a large record fills its block, so the first part tells the size of the record.
    journal.append(block, first.parts * first.bytes.length, parts, stamp).then(
      (blockNumber) => {
        sent.blockNumber = blockNumber
        // A block is reported only after all older blocks [acks-in-order].
        for (let oldest = flight.sent[0]; oldest?.blockNumber !== undefined; oldest = flight.sent[0]) {
          flight.sent.shift()
          this.#acknowledged(flight, oldest, oldest.blockNumber)
        }
      },
      (error: unknown) => this.#fail(error),
    )
  }

  #acknowledged(flight: Flight, { pieces, bytes, changes, at }: SentBatch, blockNumber: number): void {
    const { clock, blockBytes } = this.#options
    flight.bytes -= bytes
    flight.changes -= changes
    this.#endGap()
    if (this.#isStopped) return
    this.#measureJitter(clock.now() - at)
    // Lingering gains little for a large block, whose cost is mostly its bytes.
    if (bytes < blockBytes / 2) this.#startLinger(changes, clock.now() - at)
    for (const { done } of pieces)
      done?.source.acknowledged(done.sequence, flight.journal.key, blockNumber, bytes, done.blocks)
    this.#schedule()
  }

  #measureJitter(tripMs: number): void {
    const trips = this.#trips
    if (trips.push(tripMs) > TIMED_TRIPS) trips.shift()
    const steps = trips.slice(1).map((each, n) => Math.abs(each - must(trips[n], 'the trip before')))
    this.#jitterMs = steps.sort((a, b) => a - b)[(steps.length - 1) >> 1] ?? 0
  }

  /** Fills one block: first with parts that were left over, then with records of the actors in their turn. */
  #gather(journal: BlockLog): readonly BatchedPart[] {
    const { blockBytes } = this.#options
    const pieces: BatchedPart[] = []
    let bytes = 0
    const room = (next: BatchedPart): boolean =>
      pieces.length === 0 || bytes + next.part.bytes.length <= blockBytes
    const add = (piece: BatchedPart): void => {
      pieces.push(piece)
      bytes += piece.part.bytes.length
    }
    invariant(this.#rest.length === 0 || this.#restJournal === journal, '[records-in-sequence]')
    for (let next = this.#rest[0]; next !== undefined && room(next); next = this.#rest[0]) {
      this.#rest.shift()
      add(next)
    }
    for (const source of this.#inTurn()) {
      if (this.#rest.length > 0 || bytes >= blockBytes || journal.rolled) break
      this.#isCopyDue = source.isLargeCopy !== true
      const { tied } = source
      for (const each of tied ?? [source]) this.#dirty.delete(each)
      const taken = (tied ?? [source]).flatMap((each) => piecesOf(each, journal.key))
      if (source.tied !== tied) continue // One of the records could not be made, so none is written.
      for (const piece of taken) {
        // Tied records may make the block larger than `blockBytes` [tied-records-share-block].
        if (tied || (this.#rest.length === 0 && room(piece))) add(piece)
        else this.#rest.push(piece)
      }
    }
    // If this block ends within the records of a source, those records span one more block.
    if (this.#rest.length > 0 && pieces.at(-1)?.done === undefined)
      must(this.#rest.at(-1)?.done, 'the last piece of a source').blocks++
    this.#restJournal = this.#rest.length > 0 ? journal : undefined
    return pieces
  }

  /**
   * The sources in the order of their requests, except that large copies alternate with the other sources [large-copies-yield].
   * The caller removes each source from `#dirty` before it asks for the next.
   */
  *#inTurn(): Iterable<RecordSource> {
    const [oldest] = this.#dirty
    if (this.#isCopyDue && oldest !== undefined) yield oldest
    for (const source of this.#dirty) if (source.isLargeCopy !== true) yield source
    yield* this.#dirty
  }

  #fail(cause: unknown): void {
    if (this.#isStopped) return
    this.stop() // [stop-after-failed-append]
    this.#options.failed(cause)
  }
}

function piecesOf(source: RecordSource, journal: LogKey): readonly BatchedPart[] {
  const pieces: BatchedPart[] = []
  for (const record of source.take(journal)) for (const part of cut(record, PART_BYTES)) pieces.push({ part })
  const last = pieces.pop()?.part
  if (last !== undefined) pieces.push({ part: last, done: { source, sequence: last.sequence, blocks: 1 } })
  return pieces
}
