// How many bytes of large frames a link may have in flight. TCP and yamux take megabytes at once, which on a slow link lie in
// buffers for seconds, where no other frame can overtake them. So the window is only `GAIN` times what the link has delivered in
// the last round trip and `QUEUE_MS`. That is more than the wire holds, so the window grows until the link is full. From then on the
// surplus waits in a buffer, for about half a round trip and 50 ms, whatever the rate. TCP's BBR sizes its window likewise.
//
// The round trip is the shortest one ever measured. A recent one would include the queues of this peer's other links, and each
// link would add its own queue to that, without end.

import { Fifo } from '../../../scheduling/fifo.ts'
import { CHUNK_BYTES } from '../limits.ts'

const GAIN = 1.5
const QUEUE_MS = 35
/** Added to each window, so that it can grow from nothing. 33 ms at 1 Mbit/s. */
const LEAST_BYTES = 4 * 1024
/** As much as TCP begins with. */
const FIRST_BYTES = 16 * 1024
/** After a pause of `IDLE_MS`, a window is at most this large, because the link may have become slower. */
const RESTART_BYTES = 128 * 1024
const IDLE_MS = 1000
/** A window is measured and exceeded in whole chunks, so larger ones would lengthen the queue. */
const CHUNKS_PER_WINDOW = 8
const LEAST_CHUNK_BYTES = 2048

/** The bytes that one mark follows. */
export interface Marked {
  readonly bytes: number
  /** Those of large frames. Small frames collect over a long time before they get a mark, so they say nothing about the rate. */
  readonly largeBytes: number
  readonly sentAt: number
  /** When the oldest frame among them was queued. */
  readonly queuedAt: number
}

export class SendWindow {
  readonly #unconfirmed = new Fifo<Marked>()
  readonly #receipts = new Fifo<{ readonly bytes: number; readonly at: number }>()
  /** The sum of `#receipts`. */
  #delivered = 0
  #marks = 0
  #inFlight = 0
  #largeInFlight = 0
  #size = FIRST_BYTES
  /** The shortest round trip ever, which had no wait in any buffer. */
  #wireMs = Number.POSITIVE_INFINITY
  #roundTripMs = 0
  #movedAt = Number.NEGATIVE_INFINITY
  /** When large bytes were last confirmed. */
  #largeAt = Number.NEGATIVE_INFINITY

  get inFlight(): number {
    return this.#inFlight
  }
  /** The latest one, with its wait in buffers. */
  get roundTripMs(): number {
    return this.#roundTripMs
  }
  /** When the last receipt came, or the first bytes went into an empty link. */
  get movedAt(): number {
    return this.#movedAt
  }
  /** When the oldest frame with bytes in flight was queued. */
  get oldestAt(): number {
    return this.#unconfirmed
      .toArray()
      .reduce((at, { queuedAt }) => Math.min(at, queuedAt), Number.POSITIVE_INFINITY)
  }

  /** The size of the next chunk of a large frame. 0: the window is full. */
  chunkBytes(now: number): number {
    if (this.#largeInFlight === 0 && now - this.#largeAt > IDLE_MS)
      this.#size = Math.min(this.#size, RESTART_BYTES)
    if (this.#largeInFlight >= this.#size) return 0
    return Math.min(CHUNK_BYTES, Math.max(LEAST_CHUNK_BYTES, Math.ceil(this.#size / CHUNKS_PER_WINDOW)))
  }

  /** Returns the number of the mark that has to follow these bytes. */
  sent(marked: Marked): number {
    if (this.#inFlight === 0) this.#movedAt = marked.sentAt
    this.#inFlight += marked.bytes
    this.#largeInFlight += marked.largeBytes
    this.#unconfirmed.push(marked)
    return ++this.#marks
  }

  /** False if the receipt says nothing new. */
  confirmed(mark: number, now: number): boolean {
    const count = this.#unconfirmed.size - Math.max(0, this.#marks - mark)
    if (count <= 0) return false
    let largeBytes = 0
    for (let n = 0; n < count; n++) {
      const marked = this.#unconfirmed.shift()!
      this.#inFlight -= marked.bytes
      largeBytes += marked.largeBytes
      this.#roundTripMs = now - marked.sentAt
    }
    this.#movedAt = now
    this.#wireMs = Math.min(this.#wireMs, this.#roundTripMs)
    if (largeBytes > 0) this.#resize(largeBytes, now)
    return true
  }

  #resize(bytes: number, now: number): void {
    this.#largeInFlight -= bytes
    this.#largeAt = now
    this.#receipts.push({ bytes, at: now })
    this.#delivered += bytes
    const from = now - this.#wireMs - QUEUE_MS
    while (this.#receipts.first!.at < from) this.#delivered -= this.#receipts.shift()!.bytes
    // A peer with a busy event loop confirms much at once, and seldom. Its link is not the limit, so the window doubles.
    this.#size = LEAST_BYTES + Math.max(GAIN * this.#delivered, 2 * bytes)
  }
}
