// How many bytes of large frames a link may have in flight. TCP and yamux take megabytes at once, which on a slow link lie in
// buffers for seconds, where no other frame can overtake them. So the window is only what the link has delivered in the last one
// and a half round trips and `QUEUE_MS`. That is more than the wire holds, so the window grows until the link is full. From then
// on the surplus waits in a buffer, for half a round trip and `QUEUE_MS`, whatever the rate. TCP's BBR sizes its window likewise.

import { Fifo } from '../../../scheduling/fifo.ts'
import { CHUNK_BYTES } from '../limits.ts'

const QUEUE_MS = 50
/** Added to each window, so that it can grow from nothing. 130 ms at 1 Mbit/s. */
const LEAST_BYTES = 16 * 1024
const FIRST_BYTES = 64 * 1024
/** After this pause, a window begins again at `FIRST_BYTES`, because the link may have become slower. */
const IDLE_MS = 1000
/** Several chunks are in flight, so that the link stays busy while a receipt returns. */
const CHUNKS_PER_WINDOW = 4

/** The bytes that one mark follows. */
interface Marked {
  readonly bytes: number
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
  #size = FIRST_BYTES
  /** The shortest round trip since the link was last empty. Older ones may be from before other traffic filled its buffers. */
  #baseMs = Number.POSITIVE_INFINITY
  #roundTripMs = 0
  #movedAt = Number.NEGATIVE_INFINITY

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
    if (this.#inFlight === 0 && now - this.#movedAt > IDLE_MS) this.#size = FIRST_BYTES
    return this.#inFlight < this.#size ? Math.min(CHUNK_BYTES, Math.ceil(this.#size / CHUNKS_PER_WINDOW)) : 0
  }

  /** Returns the number of the mark that has to follow these bytes. */
  sent(bytes: number, queuedAt: number, now: number): number {
    if (this.#inFlight === 0) {
      this.#movedAt = now
      this.#baseMs = Number.POSITIVE_INFINITY
    }
    this.#inFlight += bytes
    this.#unconfirmed.push({ bytes, sentAt: now, queuedAt })
    return ++this.#marks
  }

  /** False if the receipt says nothing new. */
  confirmed(mark: number, now: number): boolean {
    let bytes = 0
    while (this.#unconfirmed.size > Math.max(0, this.#marks - mark)) {
      const marked = this.#unconfirmed.shift()!
      bytes += marked.bytes
      this.#roundTripMs = now - marked.sentAt
    }
    if (bytes === 0) return false
    this.#inFlight -= bytes
    this.#movedAt = now
    this.#baseMs = Math.min(this.#baseMs, this.#roundTripMs)
    this.#receipts.push({ bytes, at: now })
    this.#delivered += bytes
    while (this.#receipts.first!.at < now - 1.5 * this.#baseMs - QUEUE_MS)
      this.#delivered -= this.#receipts.shift()!.bytes
    // A peer with a busy event loop confirms much at once, and seldom. Its link is not the limit, so the window doubles.
    this.#size = LEAST_BYTES + Math.max(this.#delivered, 2 * bytes)
    return true
  }
}
