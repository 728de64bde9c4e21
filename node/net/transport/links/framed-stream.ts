// Sends frames over one libp2p stream. The frames of one turn of the event loop leave at its end, except the first of
// many, which leave earlier (EARLY_FRAMES). The pacer decides which go first and how many, and the stream's back-pressure is
// respected.
//
// - [attach-handlers-at-once] Handlers are attached in the constructor, because unread data resets a stream.
// - [only-handshake-before-open] Before `open()` only handshake frames are delivered. Others are held, up to a small
//   limit, because a peer may send right after its `open`. If it sends more before the handshake has ended, the stream
//   is closed.
// - [no-write-within-write] The watchdog can send in the middle of any code, also of this. Such a frame is refused.
// - [no-frame-after-close] `closed` is called once, and no frame is delivered after it.

import type { Stream } from '@libp2p/interface'
import type { Flow } from '../../../ports/ports.ts'
import { ChunkReader, Lane, type OutgoingFrame } from '../chunks.ts'
import { messageOf } from '../errors.ts'
import {
  EARLY_FRAMES,
  EARLY_WRITES,
  LARGE_FRAME_BYTES,
  MAX_HELD_BYTES,
  MAX_QUEUED_BYTES,
  TURN_BYTES,
} from '../limits.ts'
import { renewWindowLate } from './fewer-writes.ts'
import { Pacer } from './pacer.ts'
import type { Signal } from './signals.ts'

export type FrameHandler = (lane: Lane, payload: Uint8Array) => void

/** Why a stream ended. `garbage`: the peer sent bytes that no peer of this version sends. */
export interface StreamEnd {
  readonly kind: 'local' | 'remote' | 'garbage' | 'stalled'
  readonly detail: string
}

export class FramedStream {
  readonly #stream: Stream
  readonly #pacer: Pacer
  readonly #reader: ChunkReader
  #onHandshake: ((payload: Uint8Array) => void) | undefined
  #onFrame: FrameHandler | undefined
  #handshakes: Uint8Array[] = []
  #held: { lane: Lane; payload: Uint8Array }[] = []
  #heldBytes = 0
  #scheduled = false
  #isWriting = false
  /** Frames since the last write. */
  #unsent = 0
  /** In this turn of the event loop, before its end. */
  #earlyWrites = 0
  #end: StreamEnd | undefined
  readonly #ended = Promise.withResolvers<StreamEnd>()
  /** Monotonic milliseconds at which bytes last arrived. */
  lastHeard = performance.now()
  /** Gets the pacer's reports. */
  onLag: ((lagMs: number) => void) | undefined
  /** The stream of the link's control connection, once that is open. */
  control: FramedStream | undefined

  /** The stream of a control connection is not paced: it has only small frames, and its signals are about its link's stream. */
  constructor(stream: Stream, isPaced = true) {
    this.#stream = stream
    this.#pacer = new Pacer(isPaced ? (lagMs) => this.onLag?.(lagMs) : undefined)
    renewWindowLate(stream)
    this.#reader = new ChunkReader((lane, payload) => this.#frame(lane, payload))
    stream.addEventListener('message', ({ data }) => {
      for (const part of data instanceof Uint8Array ? [data] : data) this.#bytes(part) // [attach-handlers-at-once]
    })
    stream.addEventListener('drain', () => this.#schedule())
    stream.addEventListener('remoteCloseWrite', () =>
      this.close({ kind: 'remote', detail: 'the peer closed the stream' }),
    )
    stream.addEventListener('close', (event) =>
      this.close({
        kind: 'remote',
        detail: event.error === undefined ? 'the stream closed' : messageOf(event.error),
      }),
    )
    if (stream.status !== 'open')
      this.close({ kind: 'remote', detail: 'the stream was closed before it was used' })
  }

  get end(): StreamEnd | undefined {
    return this.#end
  }
  /** Resolves when the stream has ended, for whatever reason. */
  get ended(): Promise<StreamEnd> {
    return this.#ended.promise
  }
  /** Bytes that have not arrived, without a few small frames that have left. */
  get queued(): number {
    return this.#end === undefined ? this.#pacer.bytes : 0
  }

  onHandshake(handler: (payload: Uint8Array) => void): void {
    this.#onHandshake = handler
    for (const payload of this.#handshakes.splice(0)) handler(payload)
  }

  /** The handshake has ended: frames are delivered from now on, beginning with those that were held. */
  open(handler: FrameHandler): void {
    this.#onFrame = handler
    const held = this.#held
    this.#held = []
    for (const { lane, payload } of held) this.#frame(lane, payload)
  }

  /** Sends one frame. False if the stream has ended or the queue is full. Then nothing was queued. */
  send(lane: Lane, frame: OutgoingFrame, flow?: Flow): boolean {
    if (this.#end !== undefined || this.#isWriting || this.queued + frame.length > MAX_QUEUED_BYTES)
      return false
    this.#isWriting = true // [no-write-within-write]
    this.#pacer.push(lane, frame, performance.now(), flow)
    this.#isWriting = false
    this.#unsent++
    this.#schedule()
    if (this.#unsent >= EARLY_FRAMES && this.#earlyWrites < EARLY_WRITES) {
      this.#earlyWrites++
      this.write()
    }
    return true
  }

  /** Like `send`, but beside a running transfer if there is a control connection [control-only-beside-transfer]. */
  sendUrgent(lane: Lane, frame: OutgoingFrame): boolean {
    return this.#sendBeside(lane, frame) || this.send(lane, frame)
  }

  #sendBeside(lane: Lane, frame: OutgoingFrame): boolean {
    if (this.control === undefined || frame.length >= LARGE_FRAME_BYTES) return false
    return this.#pacer.isSending(performance.now()) && this.control.send(lane, frame)
  }

  /** Handles a signal for this stream's pacer, whichever connection has brought it. */
  pace(kind: Signal, value: number): void {
    this.#pacer.hear(kind, value, performance.now())
    this.#schedule()
  }

  /** See {@link Pacer.repeatReceipt}. */
  repeatReceipt(): void {
    this.#pacer.repeatReceipt()
    this.#schedule()
  }

  /** Small frames that will never leave, because the stream has ended. Some of them may be missing. */
  unsent(lane: Lane): readonly Uint8Array[] {
    return this.#end === undefined ? [] : this.#pacer.untouched(lane)
  }

  /** Waits until nothing is `queued`, or the stream ended. */
  async flush(timeoutMs: number): Promise<void> {
    const until = performance.now() + timeoutMs
    while (this.#end === undefined && this.queued > 0 && performance.now() < until) {
      await new Promise((resolve) => setTimeout(resolve, 2))
    }
  }

  /** Resets the stream; unsent frames are lost. Further calls have no effect. */
  close(end: StreamEnd): void {
    if (this.#end !== undefined) return
    this.#end = end
    this.#onFrame = undefined // [no-frame-after-close]
    this.#onHandshake = undefined
    this.#held = []
    try {
      this.#stream.abort(new Error(end.detail))
    } catch {
      // Already gone.
    }
    this.#ended.resolve(end)
  }

  #bytes(bytes: Uint8Array): void {
    if (this.#end !== undefined) return
    this.lastHeard = performance.now()
    const wrong = this.#reader.push(bytes)
    if (wrong !== undefined) this.close({ kind: 'garbage', detail: wrong })
    else if (this.#onFrame === undefined && this.#heldBytes + this.#reader.held > MAX_HELD_BYTES)
      this.#early() // [only-handshake-before-open]
  }

  #early(): void {
    this.close({ kind: 'garbage', detail: 'data before the end of the handshake' })
  }

  #frame(lane: Lane, payload: Uint8Array): void {
    if (this.#end !== undefined) return
    if (lane === Lane.handshake) {
      if (this.#onFrame !== undefined) this.close({ kind: 'garbage', detail: 'a second handshake' })
      else if (this.#onHandshake !== undefined) this.#onHandshake(payload)
      else if (this.#handshakes.length < 2) this.#handshakes.push(payload)
      else this.#early()
    } else if (this.#onFrame !== undefined) this.#onFrame(lane, payload)
    else {
      this.#held.push({ lane, payload })
      this.#heldBytes += payload.length
    }
  }

  #schedule(): void {
    if (this.#scheduled || this.#end !== undefined) return
    this.#scheduled = true
    setImmediate(() => {
      this.#scheduled = false
      this.#earlyWrites = 0
      this.write()
    })
  }

  /** Hands the queued frames to the stream, as far as it takes them. */
  write(): void {
    if (this.#isWriting) return
    this.#isWriting = true
    let written = 0
    this.#unsent = 0
    try {
      const now = performance.now()
      for (const signal of this.#pacer.signals(now))
        if (!this.#sendBeside(Lane.control, signal)) this.#pacer.push(Lane.control, signal, now)
      // A full stream keeps the rest of the last batch, and reports with `drain` when it has room.
      while (this.#end === undefined && !this.#stream.writableNeedsDrain) {
        if (written >= TURN_BYTES) {
          this.#schedule()
          return
        }
        const writes = this.#pacer.take(now)
        if (writes === undefined) return
        for (const bytes of writes) {
          written += bytes.length
          this.#stream.send(bytes)
        }
      }
    } catch (error) {
      this.close({ kind: 'remote', detail: messageOf(error) })
    } finally {
      this.#isWriting = false
    }
  }
}
