// Group commit with pipelining: puts the records of many actors into one block, and has several blocks in flight.
//
// Most of a block's cost does not depend on its size, so batches should grow with the load. But with replicas that are 40 ms
// away, a change that waited for the block before it would take two round trips. So the next block fills only for as long
// as processors may be busy with those in flight: about 4 ms behind one change, and 80 ms behind 256. Near replicas
// have answered by then, and get one large block at a time. Far ones get a block every few milliseconds.
// Processors may be slower than that, or busy with other work. Distance makes all round trips equally long, but queues make
// them vary. So the gap also grows with their jitter, because small blocks would only add to the load.
//
// A record that is too large for a block becomes a *transfer*, whose blocks pass between the others (transfers.ts).
//
// - [take-records-late] Records are taken from an actor only when their block is formed, for the journal of that block.
//   An actor's first record in a journal is unlike the others, and the journal may have rolled since the change was made.
// - [records-in-sequence] The records of one actor are in one journal in the order of their sequence, and so are the
//   parts of a record. So nothing is taken from an actor during its transfer. Otherwise a large state is put together wrongly.
// - [large-record-gets-room] A journal is rolled for its size before a large record, and not during it. Otherwise the record
//   would be cut off, and written again.
// - [copies-roll-no-journal] Only a change asks for such a roll. A roll makes compaction copy the journal's actors, so two large
//   copies that do not fit into one journal would roll the journals for ever.
// - [slow-replica-catches-up] A large change waits until the earlier journals are closed, which a replica delays while it gets their
//   blocks. Otherwise one checkpoint after the other would leave the slowest replica behind for good, and no rollout could go on.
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
import { bytesOf, Transfer, type TransferProgress, Transfers } from './transfers.ts'

/** The methods of an open journal that the batcher uses. */
export interface BlockLog {
  readonly key: LogKey
  readonly rolled: boolean
  /** Whether an earlier journal is not closed yet. */
  followsOpenJournal(): boolean
  /** `largeBytes`: the size of the largest transfer under way if that is a large record, else 0 [large-record-gets-room]. */
  append(block: Uint8Array, largeBytes: number, parts: readonly RecordPart[], stamp: number): Promise<number>
  /** False if a record of this size had better go into a new journal. */
  hasRoomFor(bytes: number): boolean
  /** Asks for a new journal. That takes a round trip to the head, and nothing happens while there is no head. */
  roll(): void
}

/** One actor's queue of changes. */
export interface RecordSource {
  /** The source has a large state to write, but no change for which a caller would wait [large-copies-yield]. */
  readonly isLargeCopy?: boolean
  /** About the size of the records that the next `take` returns. 0 if they have no change, and may be 0 if they are small. */
  readonly largeBytes?: number
  /** The sources whose records count only together, including this one. Becomes undefined if one of them fails in `take`. */
  readonly tied?: readonly RecordSource[] | undefined
  /**
   * Returns all pending changes as records for this journal [take-records-late]. They go into the block that is being
   * formed.
   */
  take(journal: LogKey): readonly EncodedRecord[]
  /**
   * The records of one `take`, up to `sequence`, are acknowledged. They end in the block `blockNumber`, which has the size
   * `blockBytes`. Those of a transfer begin in `earlierBlocks`.
   */
  acknowledged(
    sequence: number,
    journal: LogKey,
    blockNumber: number,
    blockBytes: number,
    earlierBlocks?: readonly number[],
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
  /** The size of the parts of a transfer. */
  readonly partBytes?: number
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
/** Records with up to this many parts together go into one block. Larger ones are a transfer. */
const WHOLE_PARTS = 2
/** From this many parts on, a record is large [large-record-gets-room]. Writing a smaller one again costs less than a roll. */
const LARGE_PARTS = 8
/** A large record waits this long for a new journal. After that it goes into the full one, because there may be no head. */
const ROLL_WAIT_MS = 3000
/** The longest wait for a slow replica: half of the default timeout of a call [slow-replica-catches-up]. */
const CATCH_UP_MS = 15_000
const CATCH_UP_POLL_MS = 10

/** What a block has of one source. */
type Content =
  | { readonly source: RecordSource; readonly sequence: number; readonly transfer?: undefined }
  | { readonly transfer: Transfer<RecordSource>; readonly bytes: number; readonly isLast: boolean }

interface SentBlock {
  readonly contents: readonly Content[]
  readonly bytes: number
  /** Undefined for a block of a transfer, which counts in the transfers' window, and not in the pace of the other blocks. */
  readonly changes: number | undefined
  readonly at: number
  /** No other block was in flight. */
  readonly wasAlone: boolean
  /** Undefined until the block is acknowledged. */
  blockNumber: number | undefined
}

/** What is in flight in one journal. */
interface Flight {
  readonly journal: BlockLog
  readonly beganAt: number
  /** Set while a large change waits for the earlier journals. */
  catchUpTimer?: { cancel(): void } | undefined
  /** Oldest first. */
  readonly sent: SentBlock[]
  readonly transfers: Transfers<RecordSource>
  /** When the last block was acknowledged. */
  acknowledgedAt: number
  // These four leave out the blocks of transfers.
  blocks: number
  bytes: number
  changes: number
  lastSentAt: number
  /** Set once a large record has asked for a new journal. */
  rollWait?: { readonly timer: { cancel(): void }; isOver: boolean }
}

export class Batcher {
  readonly #options: Required<BatcherOptions>
  readonly #dirty = new Set<RecordSource>()
  /** Sources with records that have to wait: for their own transfer, or for room [large-record-gets-room]. */
  readonly #held = new Set<RecordSource>()
  /** The blocks in flight in the newest journal. Once that journal has rolled, no block waits for them. */
  #flight: Flight | undefined
  /** The timer that delays the next block until its gap is over [paced-pipeline]. */
  #gap: { cancel(): void } | undefined
  /** The round trips of the last blocks. `#jitterMs` is the median of the differences from one trip to the next. */
  readonly #trips: number[] = []
  #jitterMs = 0
  /** The round trip of the last block that had no other ahead of it. */
  #idleTripMs = 0
  #forming = false
  #isStopped = false
  /** Changes since the last block was formed. */
  #changes = 0
  /** The last source that was taken was no large copy, so a large copy may go next [large-copies-yield]. */
  #isCopyDue = false
  /** The next block waits until `#changes` reaches `changes`, or `timer` fires [linger-after-full-batch]. */
  #linger: { readonly changes: number; readonly timer: { cancel(): void } } | undefined

  constructor(options: BatcherOptions) {
    this.#options = { blockBytes: 256 * 1024, partBytes: PART_BYTES, ...options }
  }

  /** Bytes that are not acknowledged yet, for back-pressure. */
  get backlogBytes(): number {
    return this.#flight?.bytes ?? 0
  }

  /** The transfers that are not acknowledged yet. */
  get transfers(): readonly TransferProgress[] {
    const flight = this.#flight
    if (flight === undefined || flight.journal.rolled) return []
    const journal = flight.journal.key
    const progressedAt = flight.acknowledgedAt
    return Array.from(flight.transfers.all, ({ actor, bytes, acknowledgedBytes, since }) => ({
      actor,
      bytes,
      acknowledgedBytes,
      since,
      progressedAt: Math.max(since, progressedAt),
      journal,
    }))
  }

  /** Whether the source's records wait for transfers to end. */
  isHeld(source: RecordSource): boolean {
    return this.#held.has(source)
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
    if (this.#flight?.journal.rolled) this.#endFlight()
    this.#endGap()
    this.#schedule()
  }

  stop(): void {
    this.#isStopped = true
    this.#dirty.clear()
    this.#held.clear()
    this.#flight?.rollWait?.timer.cancel()
    this.#flight?.catchUpTimer?.cancel()
    this.#flight = undefined
    this.#endLinger()
    this.#endGap()
  }

  #schedule(): void {
    if (this.#forming || this.#isStopped) return
    const isBatchDue = this.#armGap()
    if (!isBatchDue && !this.#flight?.transfers.isDue) return
    this.#forming = true
    void this.#form(isBatchDue)
  }

  /** Returns whether a block of small records is due. If it is due later, sets the timer for that. */
  #armGap(): boolean {
    if (this.#dirty.size === 0 || this.#linger !== undefined || this.#gap !== undefined) return false
    const waitMs = this.#waitMs()
    if (waitMs < 1) return true // A timer cannot wait for less than a millisecond.
    if (Number.isFinite(waitMs))
      this.#gap = this.#options.clock.setTimer(waitMs, () => {
        this.#endGap()
        this.#schedule()
      })
    return false
  }

  /** How long the next block has to wait, unless an acknowledgement comes first [paced-pipeline]. */
  #waitMs(): number {
    const flight = this.#flight
    if (flight === undefined || flight.blocks === 0 || flight.journal.rolled) return 0
    const { clock, blockBytes } = this.#options
    const { blocks, bytes, changes, lastSentAt } = flight
    const fullBlocks = Math.min(blocks, Math.round(bytes / blockBytes)) // Tied records can make a larger block.
    if (blocks >= MOST_BLOCKS || fullBlocks >= MOST_FULL_BLOCKS) return Number.POSITIVE_INFINITY
    const expectedMs = GAP_MS.least + blocks * GAP_MS.perBlock + changes * GAP_MS.perChange
    return lastSentAt + Math.max(expectedMs, GAP_PER_JITTER * this.#jitterMs) - clock.now()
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

  async #form(isBatchDue: boolean): Promise<void> {
    try {
      const journal = await this.#options.journal()
      if (this.#isStopped) return
      if (this.#flight?.journal !== journal || journal.rolled) this.#endFlight()
      if (!journal.rolled) {
        this.#flight ??= this.#newFlight(journal)
        const flight = this.#flight
        if (isBatchDue) this.#sendBatch(flight)
        if (flight.transfers.isDue && !journal.rolled) this.#sendParts(flight)
      }
    } catch (error) {
      this.#fail(error)
    } finally {
      this.#forming = false
    }
    this.#schedule()
  }

  #newFlight(journal: BlockLog): Flight {
    const transfers = new Transfers<RecordSource>(this.#options.partBytes)
    const beganAt = this.#options.clock.now()
    return {
      journal,
      beganAt,
      sent: [],
      transfers,
      acknowledgedAt: 0,
      blocks: 0,
      bytes: 0,
      changes: 0,
      lastSentAt: 0,
    }
  }

  /**
   * The journal has rolled. A record whose last part is not in it does not count, so its source writes it again into the next
   * journal [records-in-sequence].
   */
  #endFlight(): void {
    const flight = this.#flight
    if (flight === undefined) return
    this.#flight = undefined
    flight.rollWait?.timer.cancel()
    flight.catchUpTimer?.cancel()
    this.#releaseHeld()
    for (const source of flight.transfers.sources) {
      source.cutOff(flight.journal.key)
      this.#dirty.add(source)
    }
  }

  /** Whatever they have waited for may be over. If not, the next block holds them again. */
  #releaseHeld(): void {
    for (const source of this.#held) this.#dirty.add(source)
    this.#held.clear()
  }

  /** Sends one block with records of the actors in their turn. */
  #sendBatch(flight: Flight): void {
    const { blockBytes, partBytes, clock } = this.#options
    const { journal, transfers } = flight
    const changes = this.#changes
    this.#changes = 0
    const parts: RecordPart[] = []
    const contents: Content[] = []
    let bytes = 0
    for (const source of this.#inTurn()) {
      if (bytes >= blockBytes || journal.rolled) break
      const { tied } = source
      const sources = tied ?? [source]
      for (const each of sources) this.#dirty.delete(each)
      if (sources.some((each) => transfers.isSending(each)) || !this.#hasRoom(flight, source)) {
        for (const each of sources) this.#held.add(each)
        continue
      }
      this.#isCopyDue = source.isLargeCopy !== true
      const taken = sources.map((each) => partsOf(each, journal.key, partBytes))
      if (source.tied !== tied) continue // One of the records could not be made, so none is written.
      for (const [n, own] of taken.entries()) {
        const last = own.at(-1)
        if (last === undefined) continue
        const each = must(sources[n], 'the source of a record')
        let inBlock = own
        if (tied || bytesOf(own) <= WHOLE_PARTS * partBytes)
          contents.push({ source: each, sequence: last.sequence })
        else {
          // The first parts count as a small record. So no more transfers begin than the replicas can take.
          const transfer = new Transfer(each, own, clock.now())
          inBlock = transfer.takeParts(partBytes)
          transfers.add(transfer)
          contents.push({ transfer, bytes: bytesOf(inBlock), isLast: false })
        }
        for (const part of inBlock) parts.push(part)
        bytes += bytesOf(inBlock)
      }
    }
    if (parts.length === 0) return
    invariant(flight.blocks < MOST_BLOCKS, '[paced-pipeline]: the blocks in flight are limited')
    flight.blocks++
    flight.bytes += bytes
    flight.changes += changes
    flight.lastSentAt = clock.now()
    this.#append(flight, parts, contents, changes)
  }

  /** Sends the next block of a transfer. */
  #sendParts(flight: Flight): void {
    const { transfer, parts } = flight.transfers.nextBlock()
    this.#append(flight, parts, [{ transfer, bytes: bytesOf(parts), isLast: transfer.isSent }], undefined)
    if (transfer.isSent) this.#releaseHeld()
  }

  /** The size of the largest transfer under way, if that is a large record. Otherwise 0. */
  #largeBytesIn({ transfers }: Flight): number {
    let most = 0
    for (const { bytes } of transfers.all) most = Math.max(most, bytes)
    return most >= LARGE_PARTS * this.#options.partBytes ? most : 0
  }

  /** [slow-replica-catches-up] */
  #waitsForReplicas(flight: Flight): boolean {
    const { clock } = this.#options
    if (clock.now() - flight.beganAt >= CATCH_UP_MS || !flight.journal.followsOpenJournal()) return false
    flight.catchUpTimer ??= clock.setTimer(CATCH_UP_POLL_MS, () => {
      flight.catchUpTimer = undefined
      this.#releaseHeld()
      this.#schedule()
    })
    return true
  }

  /** Whether the source's records may begin in this journal. If not, it is rolled as soon as it can be [large-record-gets-room]. */
  #hasRoom(flight: Flight, source: RecordSource): boolean {
    const { partBytes, clock } = this.#options
    const { journal, transfers } = flight
    const bytes = source.largeBytes ?? 0
    if (bytes < LARGE_PARTS * partBytes) return true
    if (this.#waitsForReplicas(flight)) return false
    if (journal.hasRoomFor(bytes)) return true
    // A much shorter record may join one that is under way. Those that join get ever shorter, so the roll does come.
    if (this.#largeBytesIn(flight) > 0)
      return transfers.all.values().some(({ unsentBytes }) => 2 * bytes <= unsentBytes)
    journal.roll()
    if (flight.rollWait !== undefined) return flight.rollWait.isOver
    const timer = clock.setTimer(ROLL_WAIT_MS, () => {
      wait.isOver = true
      this.#releaseHeld()
      this.#schedule()
    })
    const wait = { timer, isOver: false }
    flight.rollWait = wait
    return false
  }

  #append(
    flight: Flight,
    parts: readonly RecordPart[],
    contents: readonly Content[],
    changes: number | undefined,
  ): void {
    const stamp = this.#options.stamp()
    const sent: SentBlock = {
      contents,
      bytes: bytesOf(parts),
      changes,
      at: this.#options.clock.now(),
      wasAlone: flight.sent.length === 0,
      blockNumber: undefined,
    }
    flight.sent.push(sent)
    flight.journal.append(encodeBlock(parts, stamp), this.#largeBytesIn(flight), parts, stamp).then(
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

  #acknowledged(
    flight: Flight,
    { contents, bytes, changes, at, wasAlone }: SentBlock,
    blockNumber: number,
  ): void {
    if (this.#isStopped) return
    const { clock, blockBytes } = this.#options
    const { journal, transfers } = flight
    const tripMs = clock.now() - at
    flight.acknowledgedAt = clock.now()
    if (wasAlone) this.#idleTripMs = tripMs
    if (changes === undefined) transfers.blockAcknowledged(bytes, tripMs - this.#idleTripMs)
    else {
      flight.blocks--
      flight.bytes -= bytes
      flight.changes -= changes
      this.#endGap()
      this.#measureJitter(tripMs)
      // Lingering gains little for a large block, whose cost is mostly its bytes.
      if (bytes < blockBytes / 2) this.#startLinger(changes, tripMs)
    }
    for (const content of contents) {
      const { transfer } = content
      if (transfer === undefined)
        content.source.acknowledged(content.sequence, journal.key, blockNumber, bytes)
      else if (content.isLast) {
        transfers.finish(transfer)
        this.#releaseHeld()
        transfer.source.acknowledged(transfer.sequence, journal.key, blockNumber, bytes, transfer.blocks)
      } else {
        transfer.blocks.push(blockNumber)
        transfer.acknowledgedBytes += content.bytes
      }
    }
    this.#schedule()
  }

  #measureJitter(tripMs: number): void {
    const trips = this.#trips
    if (trips.push(tripMs) > TIMED_TRIPS) trips.shift()
    const steps = trips.slice(1).map((each, n) => Math.abs(each - must(trips[n], 'the trip before')))
    this.#jitterMs = steps.sort((a, b) => a - b)[(steps.length - 1) >> 1] ?? 0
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

function partsOf(source: RecordSource, journal: LogKey, partBytes: number): readonly RecordPart[] {
  const parts: RecordPart[] = []
  const wholeBytes = WHOLE_PARTS * partBytes
  for (const record of source.take(journal))
    for (const part of cut(record, record.body.length <= wholeBytes ? wholeBytes : partBytes))
      parts.push(part)
  return parts
}
