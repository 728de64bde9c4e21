// A simulated stream over a link with a rate. Its frames go through the real transport's lanes, chunks, window and receipts
// (pacer.ts), and from there into the queue of a bottleneck:
//
//     frames ──▶ pacer ──▶ data connection ─────┬──▶ bottleneck ──▶ delay, loss ──▶ receiver
//     pings, votes ──────▶ control connection ──┘

import { ChunkReader, Lane } from '../../node/net/transport/chunks.ts'
import { CONTROL_AFTER_MS, LARGE_FRAME_BYTES } from '../../node/net/transport/limits.ts'
import { Pacer } from '../../node/net/transport/links/pacer.ts'
import { readSignal } from '../../node/net/transport/links/signals.ts'
import type { Flow } from '../../node/ports/ports.ts'
import { Fifo } from '../../node/scheduling/fifo.ts'
import type { VirtualClock } from './clock.ts'

/** A dial with libp2p's handshakes. */
const CONTROL_DIAL_MS = 500
/** The headers of TCP, Noise and yamux for each write. */
const OVERHEAD_BYTES = 80

/** The slowest part of a way. Several links share it if it is the uplink of their sender. */
export class Bottleneck {
  readonly #bytesPerMs: number
  readonly #isFair: boolean
  #freeAt = 0

  /** `isFair`: each connection has a queue of its own, as with fq_codel. Otherwise all wait in one, as in most modems. */
  constructor(bytesPerSecond: number, isFair = false) {
    this.#bytesPerMs = bytesPerSecond / 1000
    this.#isFair = isFair
  }

  /** The milliseconds until these bytes have passed. */
  pass(bytes: number, isControl: boolean, now: number): number {
    const ownMs = (bytes + OVERHEAD_BYTES) / this.#bytesPerMs
    this.#freeAt = Math.max(now, this.#freeAt) + ownMs
    return isControl && this.#isFair ? ownMs : this.#freeAt - now
  }
}

export interface SlowFrame {
  readonly lane: Lane
  readonly bytes: Uint8Array
  readonly flow?: Flow | undefined
  readonly isUrgent?: boolean
}

export interface SlowEndInit {
  readonly clock: VirtualClock
  /** Runs `arrived` in the other process when a write of that size has reached it. */
  readonly carry: (bytes: number, isControl: boolean, arrived: () => void) => void
  readonly schedule: (run: () => void) => void
  readonly report: (lagMs: number) => void
}

export class SlowEnd {
  /** Set it before anything is sent. */
  other!: SlowEnd
  readonly #init: SlowEndInit
  readonly #pacer: Pacer
  readonly #reader = new ChunkReader((lane, payload) => this.#arrived(lane, payload))
  /** What happens when this end's frames arrive, by lane. */
  readonly #deliveries = new Map<Lane, Fifo<() => void>>()
  #controlFrom = Number.POSITIVE_INFINITY
  #isScheduled = false

  constructor(init: SlowEndInit) {
    this.#init = init
    this.#pacer = new Pacer((lagMs) => {
      if (lagMs >= CONTROL_AFTER_MS)
        this.#controlFrom = Math.min(this.#controlFrom, init.clock.now + CONTROL_DIAL_MS)
      init.report(lagMs)
    })
  }

  get queued(): number {
    return this.#pacer.bytes
  }

  send({ lane, bytes, flow, isUrgent }: SlowFrame, deliver: () => void): void {
    if (isUrgent && this.#sendBeside(bytes, deliver)) return
    const taken = this.#pacer.push(lane, bytes, this.#init.clock.now, flow)
    const deliveries = this.#deliveries.get(taken) ?? new Fifo()
    this.#deliveries.set(taken, deliveries)
    deliveries.push(deliver)
    this.#schedule()
  }

  /** [control-only-beside-transfer] */
  #sendBeside(bytes: Uint8Array, arrived: () => void): boolean {
    const { now } = this.#init.clock
    if (now < this.#controlFrom || bytes.length >= LARGE_FRAME_BYTES || !this.#pacer.isSending(now))
      return false
    this.#init.carry(bytes.length, true, arrived)
    return true
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#init.clock.set(0, () => this.#init.schedule(() => this.#write()))
  }

  #write(): void {
    const { now } = this.#init.clock
    this.#isScheduled = false
    for (const signal of this.#pacer.signals(now))
      if (!this.#sendBeside(signal, () => this.other.#arrived(Lane.control, signal)))
        this.#pacer.push(Lane.control, signal, now)
    for (let writes = this.#pacer.take(now); writes; writes = this.#pacer.take(now)) {
      const bytes = Buffer.concat(writes)
      this.#init.carry(bytes.length, false, () => this.other.#reader.push(bytes))
    }
  }

  #arrived(lane: Lane, payload: Uint8Array): void {
    if (lane !== Lane.control) return this.other.#deliveries.get(lane)!.shift()!()
    const { kind, value } = readSignal(payload)!
    this.#pacer.hear(kind, value, this.#init.clock.now)
    this.#schedule()
  }
}
