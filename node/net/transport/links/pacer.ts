// One end of a link's flow control. It is told the time and has no socket, so the simulator's slow links use it, too.
// A *transfer* lasts while more is under way than a moment's small frames. Here A sends a large frame to B:
//
//     A                                               B
//     lag 1, chunk, mark 1, … chunk, mark 4   ──▶     reports a lag of 1 ms
//     reports a lag of 130 ms                 ◀──     receipt 1
//     lag 130, chunk, mark 5                  ──▶     reports a lag of 130 ms
//     …
//     reports the end                         ◀──     receipt 90
//     lag 0                                   ──▶     reports the end
//
// The *lag* is the age of the oldest frame that is under way, in either direction. mesh/transfer-lags.ts says what it is good for.
//
// - [large-frames-are-paced] A chunk of a large frame leaves only while the window has room (send-window.ts). Small frames never
//   wait for the window.
// - [reports-need-arrivals] A lag is reported only when something has arrived, and sent only at the start of a transfer or after
//   a receipt. So the reports end at once if the peer dies or freezes, or if either direction is cut.

import { TRANSFER_STALLED_MS } from '../../../../mesh/transfer-lags.ts'
import type { Flow } from '../../../ports/ports.ts'
import { chunkOf, Lane, type OutgoingFrame } from '../chunks.ts'
import { BATCH_BYTES, LARGE_FRAME_BYTES } from '../limits.ts'
import { FrameQueue } from './frame-queue.ts'
import { SendWindow } from './send-window.ts'
import { Signal, writeSignal } from './signals.ts'

/** The shortest time between two reports of one transfer. Several fit into the timeout of a ping. */
const REPORT_MS = 50
const NO_SIGNALS: readonly Uint8Array[] = []

export class Pacer {
  readonly #queue = new FrameQueue()
  readonly #window = new SendWindow()
  readonly #report: ((lagMs: number) => void) | undefined
  /** Bytes that have left since the last mark. */
  #unmarked = 0
  /** When the peer was last told the lag. Undefined while this end has no transfer. */
  #toldAt: number | undefined
  #isLagDue = false
  /** The last mark that has arrived. */
  #mark = 0
  #isReceiptDue = false
  /** The peer's transfer: when its oldest frame was queued, and when it has said so. */
  #incoming: { readonly since: number; readonly at: number } | undefined

  /** `report` gets the lag, or 0 when the transfers of both ends are over. Without it, there are no marks and no transfers. */
  constructor(report: ((lagMs: number) => void) | undefined) {
    this.#report = report
  }

  /** Bytes that have not arrived, without a few small frames that have left. */
  get bytes(): number {
    return this.#queue.bytes + this.#window.inFlight
  }

  /** This end has a transfer, and that makes progress. */
  isSending(now: number): boolean {
    return this.#toldAt !== undefined && now - this.#window.movedAt < TRANSFER_STALLED_MS
  }

  push(lane: Lane, frame: OutgoingFrame, now: number, flow?: Flow): Lane {
    return this.#queue.push(lane, frame, now, flow)
  }

  untouched(lane: Lane): readonly Uint8Array[] {
    return this.#queue.untouched(lane)
  }

  /** The signals that are due, for the quickest way to the peer. Call it before {@link take}. */
  signals(now: number): readonly Uint8Array[] {
    // Small frames on a fast link have one mark in flight now and then.
    const begins = this.#queue.bytes >= LARGE_FRAME_BYTES || this.#window.inFlight >= 2 * LARGE_FRAME_BYTES
    if (begins && this.#toldAt === undefined && this.#report) {
      this.#toldAt = now
      this.#isLagDue = true
    }
    if (!this.#isLagDue && !this.#isReceiptDue) return NO_SIGNALS
    const signals = this.#isReceiptDue ? [writeSignal(Signal.receipt, this.#mark)] : []
    if (this.#isLagDue) signals.push(writeSignal(Signal.lag, this.#ownLagMs(now)))
    this.#isReceiptDue = false
    this.#isLagDue = false
    return signals
  }

  /** The next writes. Undefined when nothing can leave. */
  take(now: number): readonly Uint8Array[] | undefined {
    const chunkBytes = this.#window.chunkBytes(now) // [large-frames-are-paced]
    // The peer reads only whole writes, so on a slow link a long one would look like silence.
    const batch = this.#queue.take(Math.min(BATCH_BYTES, Math.max(LARGE_FRAME_BYTES, chunkBytes)), chunkBytes)
    if (batch === undefined || this.#report === undefined) return batch?.writes
    this.#unmarked += batch.bytes
    const { largeBytes, queuedAt } = batch
    if (largeBytes === 0 && this.#unmarked < LARGE_FRAME_BYTES) return batch.writes
    const mark = this.#window.sent({ bytes: this.#unmarked, largeBytes, queuedAt, sentAt: now })
    this.#unmarked = 0
    return [...batch.writes, chunkOf(Lane.control, writeSignal(Signal.mark, mark))]
  }

  /** A `mark`, a `receipt` or a `lag` has arrived. Afterwards there may be something to send. */
  hear(kind: Signal, value: number, now: number): void {
    if (kind === Signal.mark) {
      this.#mark = value
      this.#isReceiptDue = true
    } else if (kind === Signal.lag) {
      this.#incoming = value === 0 ? undefined : { since: now - value, at: now }
      this.#report?.(this.#lagMs(now))
    } else if (this.#window.confirmed(value, now)) this.#progressed(now)
  }

  /** The last receipt may have been lost with a control connection. The peer's window would stay full for ever. */
  repeatReceipt(): void {
    this.#isReceiptDue = this.#mark > 0
  }

  #progressed(now: number): void {
    if (this.#toldAt === undefined) return
    const isOver =
      this.#window.inFlight === 0 && !this.#queue.hasLarge && this.#queue.bytes < LARGE_FRAME_BYTES
    if (!isOver && now - this.#toldAt < REPORT_MS) return
    this.#toldAt = isOver ? undefined : now
    this.#isLagDue = true // [reports-need-arrivals]
    this.#report?.(this.#lagMs(now))
  }

  /** With a round trip more, because the signal may wait in the same buffers as the data. */
  #ownLagMs(now: number): number {
    if (this.#toldAt === undefined) return 0
    const since = Math.min(now, this.#queue.oldestAt, this.#window.oldestAt)
    return 1 + Math.round(now - since + this.#window.roundTripMs)
  }

  #lagMs(now: number): number {
    const incoming = this.#incoming
    const isMoving = incoming !== undefined && now - incoming.at < TRANSFER_STALLED_MS
    return Math.max(this.#ownLagMs(now), isMoving ? now - incoming.since : 0)
  }
}
