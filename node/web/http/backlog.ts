// How far a client has read. The buffers of the kernel and of proxies hide megabytes, so only the client can tell. A mark is a
// ping with the count of bytes that were written before it. Every WebSocket answers by itself, with the same count.
//
//     written  ├────────┼────────┼────────┼────┤
//     marks           32768    65536    98304
//     pong              ▲ ├─────── backlog ────┤
//
// A late pong shows only afterwards that a client is behind. On a link with a tenth of the needed speed, the messages of that
// one second take ten. So a late pong also sets a window: the bytes that this client reads in a second.
//
// A client that forges pongs gains nothing: what waits in the gateway still counts in its user's `heldBytes`.

import { Fifo } from '../../scheduling/fifo.ts'

export const MARK_BYTES = 32 * 1024
/** Skippable messages get a mark this often, and are skipped while an unanswered mark is older. */
const BEHIND_MS = 1000
/** Bounds the memory for a client that reads, but never answers. */
const MAX_MARKS = 1024
/** A smaller backlog is normal, and not worth a message to the actor's host. */
const LEAST_REPORTED_BYTES = 2 * MARK_BYTES
/** A backlog is reported again when it has changed by this share. Otherwise each mark would cost two reports. */
const REPORTED_CHANGE = 0.25

interface Mark {
  readonly bytes: number
  readonly at: number
  /** The backlog when the mark was written. */
  readonly unreadBytes: number
}

export class Backlog {
  readonly #unanswered = new Fifo<Mark>()
  #lastMark: Mark = { bytes: 0, at: -Infinity, unreadBytes: 0 }
  #writtenBytes = 0
  #readBytes = 0
  #reportedBytes = 0
  #windowBytes = Infinity

  /** The last result of `nextReport`. */
  get reportedBytes(): number {
    return this.#reportedBytes
  }

  get hasUnansweredMarks(): boolean {
    return this.#unanswered.size > 0
  }

  isBehind(now: number): boolean {
    if (this.#writtenBytes - this.#readBytes > this.#windowBytes) return true
    return now - (this.#unanswered.first?.at ?? now) > BEHIND_MS
  }

  /** Without regular marks, a client could fall behind by `MARK_BYTES` of small messages unnoticed. */
  isMarkOld(now: number): boolean {
    return now - this.#lastMark.at > BEHIND_MS
  }

  /** Returns whether a mark is due. */
  wrote(bytes: number): boolean {
    this.#writtenBytes += bytes
    return this.#writtenBytes - this.#lastMark.bytes >= MARK_BYTES
  }

  /** Returns the count for the ping, or undefined if no ping is to be sent. */
  mark(now: number): number | undefined {
    if (this.#writtenBytes === this.#lastMark.bytes || this.#unanswered.size >= MAX_MARKS) return undefined
    this.#lastMark = { bytes: this.#writtenBytes, at: now, unreadBytes: this.#writtenBytes - this.#readBytes }
    this.#unanswered.push(this.#lastMark)
    return this.#writtenBytes
  }

  /** Returns whether the pong answers a mark. RFC 6455 lets a client answer only the last of several pings, or send pongs unasked. */
  confirm(bytes: number, now: number): boolean {
    const marks = this.#unanswered
    if (!(marks.first && marks.first.bytes <= bytes && bytes <= this.#lastMark.bytes)) return false
    let mark = marks.first
    while (marks.first && marks.first.bytes <= bytes) mark = marks.shift()!
    this.#readBytes = mark.bytes
    const tookMs = Math.max(1, now - mark.at)
    const windowBytes = (mark.unreadBytes * BEHIND_MS) / tookMs
    // A timely pong shows only a lower bound, because the client may have had little to read.
    this.#windowBytes = tookMs > BEHIND_MS ? windowBytes : Math.max(windowBytes, this.#windowBytes)
    return true
  }

  /** The size of the backlog for `bufferedAmount`, or undefined if the last report is still about right. */
  nextReport(): number | undefined {
    const unreadBytes = this.#lastMark.bytes - this.#readBytes
    const bytes = unreadBytes > LEAST_REPORTED_BYTES ? unreadBytes : 0
    if (Math.abs(bytes - this.#reportedBytes) <= REPORTED_CHANGE * this.#reportedBytes) return undefined
    this.#reportedBytes = bytes
    return bytes
  }
}
