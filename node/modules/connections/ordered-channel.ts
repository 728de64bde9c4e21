// One end of a stream. Frames between peers can be lost, repeated or reordered, as when a link is replaced or a relay takes
// over. So each side numbers its items, and sends them again from the first unacknowledged one (go-back-N).
//
// - [stream-has-no-gaps] The receiver gets each item once, and in order.
// - [quiet-stream-is-free] A stream whose items are all acknowledged has no timer, and sends nothing.

import { outside } from '../../api/running-call.ts'
import type { Clock } from '../../ports/ports.ts'
import { Backoff, Debounce } from '../../ports/timing.ts'
import type { HolderItem, HostItem, ItemBatch } from './stream-frames.ts'

/** How long an acknowledgement waits for items with which it can travel. */
const ACK_MS = 100
const RESEND_FIRST_MS = 400
const RESEND_MOST_MS = 3000
/** Unacknowledged bytes on the link, which calls share. */
const WINDOW_BYTES = 4 * 1024 * 1024
/** A frame takes no further item beyond this size. A receiver acknowledges so much at once. */
const FRAME_BYTES = WINDOW_BYTES / 4

type StreamItem = HolderItem | HostItem

function weightOf(item: StreamItem): number {
  if (item.kind === 'join') return 256 + item.user.length + item.init.length
  return 256 + ('bytes' in item ? item.bytes.length : 0) + ('to' in item ? 8 * item.to.length : 0)
}

export interface ChannelRoute<Out> {
  /** `isLate`: the items were sent before. */
  readonly transmit: (batch: ItemBatch<Out>, isLate: boolean) => void
  /** The lag of the link to the other peer (mesh/transfer-lags.ts). */
  readonly lagMs: () => number
}

export class OrderedChannel<Out extends StreamItem, In extends StreamItem> {
  /** The weight of the unacknowledged items. */
  bytes = 0
  readonly #clock: Clock
  readonly #route: ChannelRoute<Out>
  readonly #ackTimer: Debounce
  readonly #resendTimer: Debounce
  readonly #backoff = new Backoff(RESEND_FIRST_MS, RESEND_MOST_MS)
  /** The items from position `#acked` on. The first `#sent.items` of them are in flight. */
  #items: Out[] = []
  #acked = 0
  #sent = { items: 0, bytes: 0 }
  /** `#acked` when `#resendTimer` was set. Undefined while that timer is not set. */
  #ackedBefore: number | undefined
  /** When items were last sent. */
  #sentAt = 0
  #received = 0
  /** The weight of the received items that no frame has acknowledged. */
  #owedBytes = 0
  #flush: 'none' | 'queued' | 'never' = 'none'

  constructor(clock: Clock, route: ChannelRoute<Out>) {
    this.#clock = clock
    this.#route = route
    this.#ackTimer = new Debounce(clock, ACK_MS, () => this.#transmit(this.#owedBytes > 0))
    this.#resendTimer = new Debounce(clock, RESEND_FIRST_MS, () => {
      // A large frame may still be on the link, and a copy would only queue behind it [time-outs-add-lag].
      const lagMs = route.lagMs()
      const isUnderWay = lagMs > 0 && clock.now() - this.#sentAt < lagMs + RESEND_MOST_MS
      const isLost = this.#acked === this.#ackedBefore && !isUnderWay
      this.#ackedBefore = undefined
      if (isLost) this.resend()
      else this.#transmit(false)
    })
  }

  /** The items of one microtask share a frame. */
  send(item: Out): void {
    this.#items.push(item)
    this.bytes += weightOf(item)
    this.#transmitSoon()
  }

  /** Frees the unacknowledged items. Whichever of them the receiver lacks, it gets `item` instead, and at least once. */
  replaceAll(item: Out): void {
    this.#items = this.#items.map(() => item)
    this.bytes = this.#items.length * weightOf(item)
    this.#sent = { items: 0, bytes: 0 }
    this.send(item)
  }

  /** Returns the new items. Undefined if `ack` counts items that were never sent, so the two ends are of different streams. */
  receive({ first, ack, items }: ItemBatch<In>): readonly In[] | undefined {
    if (ack > this.#acked + this.#items.length) return undefined
    if (ack > this.#acked) this.#acknowledged(ack)
    const news = first > this.#received ? [] : items.slice(this.#received - first) // [stream-has-no-gaps]
    this.#received += news.length
    for (const item of items) this.#owedBytes += weightOf(item) // A repeat shows that an acknowledgement was lost.
    if (this.#owedBytes >= FRAME_BYTES) this.#transmitSoon()
    else if (this.#owedBytes > 0) this.#ackTimer.ask()
    return news
  }

  resend(): void {
    this.#sent = { items: 0, bytes: 0 }
    this.#transmit(false, true)
  }

  close(): void {
    this.#flush = 'never'
    this.#ackTimer.stop()
    this.#resendTimer.stop()
  }

  #acknowledged(ack: number): void {
    for (const item of this.#items.splice(0, ack - this.#acked)) {
      const weight = weightOf(item)
      this.bytes -= weight
      if (this.#sent.items > 0) this.#sent = { items: this.#sent.items - 1, bytes: this.#sent.bytes - weight }
    }
    this.#acked = ack
    this.#backoff.reset()
    if (this.#sent.items < this.#items.length) this.#transmitSoon()
    if (this.#items.length > 0) return
    this.#resendTimer.stop() // [quiet-stream-is-free]
    this.#ackedBefore = undefined
  }

  #transmitSoon(): void {
    if (this.#flush !== 'none') return
    this.#flush = 'queued'
    outside(() =>
      queueMicrotask(() => {
        if (this.#flush === 'queued') this.#flush = 'none'
        this.#transmit(this.#owedBytes >= FRAME_BYTES)
      }),
    )
  }

  #transmit(mustAck: boolean, isLate = false): void {
    if (this.#flush === 'never') return
    for (let isNeeded = mustAck; ; isNeeded = false) {
      const [sent, from] = [this.#sent, this.#sent.items]
      const mostBytes = Math.min(WINDOW_BYTES, sent.bytes + FRAME_BYTES)
      for (let item = this.#items[from]; item && sent.bytes < mostBytes; item = this.#items[++sent.items])
        sent.bytes += weightOf(item)
      if (sent.items === from && !isNeeded) break
      this.#owedBytes = 0
      this.#ackTimer.stop()
      const items = this.#items.slice(from, sent.items)
      if (items.length > 0) this.#sentAt = this.#clock.now()
      this.#route.transmit({ first: this.#acked + from, ack: this.#received, items }, isLate)
    }
    if (this.#items.length === 0 || this.#ackedBefore !== undefined) return // [quiet-stream-is-free]
    this.#ackedBefore = this.#acked
    this.#resendTimer.ask(this.#backoff.next())
  }
}
