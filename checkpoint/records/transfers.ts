// Writes large records part by part, so that they disturb nobody. The batcher puts their blocks between those of small records:
//
//     journal:   … │ model 0-7 │ counter, cart │ model 8-15 │ counter │ model 16-19 │ …
//                                                                       └ the last part commits the record
//
// A small record waits behind all parts that are in flight, on the link and on the disk. So a *window* limits their bytes, as
// in TCP. It grows while blocks are acknowledged as quickly as on an idle link, and shrinks once they queue. Over loopback it
// reaches megabytes, and on a slow link it stays at two parts.
//
// - [bounded-bytes-ahead] Parts are sent only while less than the window is unacknowledged.
// - [short-transfers-overtake] Blocks go in turn to the oldest transfer and to the one with the fewest bytes left. So a change of
//   1 MB does not wait for one of 500 MB, and neither starves.

import { must } from '../../mesh/invariant.ts'
import type { ActorKey, LogKey } from '../mesh-types.ts'
import type { RecordPart } from './records.ts'

/** The limits of the window, in parts. With the default parts, it lies between 256 KiB and 8 MiB. */
const WINDOW_PARTS = { least: 2, most: 64 }
/** The most parts in a block. Each block costs a signature and a sync, but a small record waits for a whole block. */
const BLOCK_PARTS = 8
/** The window is split into this many blocks, so that sending, hashing and syncing overlap. */
const BLOCKS_PER_WINDOW = 4
/** How much longer than on an idle link a block may take before the window shrinks. A small call gets about this delay. */
const MOST_QUEUE_MS = 80

/** How far a large record has come, for people who wonder what a call waits for. */
export interface TransferProgress {
  readonly actor: ActorKey
  readonly bytes: number
  /** The bytes that a majority of the replicas has. */
  readonly acknowledgedBytes: number
  readonly journal: LogKey
  /** When the transfer began, and when its journal last had a block acknowledged. On the batcher's clock. */
  readonly since: number
  readonly progressedAt: number
}

/** The records of one `take` that need several blocks. */
export class Transfer<Source> {
  readonly source: Source
  readonly actor: ActorKey
  /** Of the last record. */
  readonly sequence: number
  readonly bytes: number
  readonly since: number
  /** The numbers of the blocks that are acknowledged, ascending. */
  readonly blocks: number[] = []
  acknowledgedBytes = 0
  unsentBytes: number
  /** The last part comes first, so that sending a part is a `pop`. */
  readonly #unsent: RecordPart[]

  constructor(source: Source, parts: readonly RecordPart[], since: number) {
    const last = must(parts.at(-1), 'a part to transfer')
    this.source = source
    this.actor = last.actor
    this.sequence = last.sequence
    this.bytes = bytesOf(parts)
    this.unsentBytes = this.bytes
    this.since = since
    this.#unsent = parts.toReversed()
  }

  get isSent(): boolean {
    return this.#unsent.length === 0
  }

  /** Removes and returns the next part, and those after it as long as all fit into `mostBytes`. */
  takeParts(mostBytes: number): readonly RecordPart[] {
    const parts: RecordPart[] = []
    let bytes = 0
    for (let next = this.#unsent.at(-1); next !== undefined; next = this.#unsent.at(-1)) {
      if (parts.length > 0 && bytes + next.bytes.length > mostBytes) break
      this.#unsent.pop()
      parts.push(next)
      bytes += next.bytes.length
    }
    this.unsentBytes -= bytes
    return parts
  }
}

export const bytesOf = (parts: readonly RecordPart[]): number =>
  parts.reduce((sum, { bytes }) => sum + bytes.length, 0)

/** The transfers of one journal, from their first part until the last one is acknowledged. */
export class Transfers<Source> {
  readonly #partBytes: number
  /** Oldest first. */
  readonly #all = new Set<Transfer<Source>>()
  /** The transfers with unsent parts, oldest first. */
  readonly #sending = new Map<Source, Transfer<Source>>()
  #windowBytes = 0
  #bytesInFlight = 0
  #isOldestDue = true

  constructor(partBytes: number) {
    this.#partBytes = partBytes
  }

  get all(): ReadonlySet<Transfer<Source>> {
    return this.#all
  }
  /** The sources whose records would be incomplete if the journal ended now. */
  get sources(): Iterable<Source> {
    return this.#sending.keys()
  }
  /** Whether {@link nextBlock} may be called [bounded-bytes-ahead]. */
  get isDue(): boolean {
    return this.#sending.size > 0 && this.#bytesInFlight < this.#windowBytes
  }

  isSending(source: Source): boolean {
    return this.#sending.has(source)
  }

  add(transfer: Transfer<Source>): void {
    // The link may have become slow since the last transfer.
    if (this.#all.size === 0) this.#windowBytes = WINDOW_PARTS.least * this.#partBytes
    this.#all.add(transfer)
    this.#sending.set(transfer.source, transfer)
  }

  /** The parts for the next block. Report its acknowledgement to {@link blockAcknowledged}. */
  nextBlock(): { readonly transfer: Transfer<Source>; readonly parts: readonly RecordPart[] } {
    const transfer = this.#isOldestDue
      ? must(this.#sending.values().next().value, 'a transfer with unsent parts')
      : this.#sending.values().reduce((best, each) => (each.unsentBytes < best.unsentBytes ? each : best))
    this.#isOldestDue = !this.#isOldestDue // [short-transfers-overtake]
    const blockBytes = Math.max(this.#partBytes, this.#windowBytes / BLOCKS_PER_WINDOW)
    const parts = transfer.takeParts(Math.min(BLOCK_PARTS * this.#partBytes, blockBytes))
    if (transfer.isSent) this.#sending.delete(transfer.source)
    this.#bytesInFlight += bytesOf(parts)
    return { transfer, parts }
  }

  /** `queueMs`: how much longer the block has taken than a block on the idle link. */
  blockAcknowledged(bytes: number, queueMs: number): void {
    this.#bytesInFlight -= bytes
    // A whole window of quick blocks doubles the window, and one of slow blocks halves it.
    const wanted = this.#windowBytes + (queueMs <= MOST_QUEUE_MS ? bytes : -bytes / 2)
    const { least, most } = WINDOW_PARTS
    this.#windowBytes = Math.min(most * this.#partBytes, Math.max(least * this.#partBytes, wanted))
  }

  /** Call it when the transfer's last part is acknowledged. */
  finish(transfer: Transfer<Source>): void {
    this.#all.delete(transfer)
  }
}
