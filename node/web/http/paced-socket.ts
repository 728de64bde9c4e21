// A WebSocket that holds little memory whatever its client does. It hands on one message at a time, and none while the
// client does not read the answers or its user is in debt. What it does not take waits in the network.

import type { Writable } from 'node:stream'
import { Fifo } from '../../scheduling/fifo.ts'
import { type Budget, BYTES_OF } from './budget.ts'
import { MAX_LINE } from './decode.ts'
import type { SetHeldBytes } from './holdings.ts'
import type { GatewayLimits } from './options.ts'
import { BEAT_MS, encodeMessage, type GatewayMessage } from './protocol.ts'
import type { Socket } from './stream-socket.ts'

export interface SocketListener {
  /** The next message waits for this one. Never rejects. */
  message(text: string): Promise<void>
  /** The socket is no longer full. */
  drained(): void
  /** A heartbeat is due. */
  beat(): void
  /** The user cannot afford the message that is arriving. */
  overflowed(error: unknown): void
}

/** Time for a client to read why its connection ends. */
const CLOSE_MS = 1000
/** What a waiting message takes besides its text. */
const MESSAGE_BYTES = 32
/** Frames that get no turn, between two of our pings: pings, pongs, and messages after the end. */
const MAX_IDLE_FRAMES = 100

export class PacedSocket {
  readonly closed: Promise<void>
  readonly #socket: Socket
  readonly #raw: Writable
  readonly #listener: SocketListener
  readonly #timers: NodeJS.Timeout[]
  readonly #silence: NodeJS.Timeout
  /** The first one is being handled. */
  readonly #messages = new Fifo<string>()
  #room = Promise.withResolvers<void>()
  #payer: { readonly budget: Budget; readonly holding: SetHeldBytes } | undefined
  /** Bytes of `#messages`, and of the message that is arriving. */
  #waiting = 0
  #partial = 0
  #idleFrames = 0

  /** `raw`: the connection below the socket, which alone tells when it is full. */
  constructor(socket: Socket, raw: Writable, { readTimeoutMs }: GatewayLimits, listener: SocketListener) {
    this.#socket = socket
    this.#raw = raw
    this.#listener = listener
    const silence = setTimeout(() => socket.terminate(), readTimeoutMs)
    this.#silence = silence
    this.#timers = [
      silence,
      setInterval(() => {
        this.#idleFrames = 0
        if (!this.isFull) socket.ping()
      }, readTimeoutMs / 3),
      setInterval(() => this.isFull || listener.beat(), BEAT_MS), // pages cannot see pings
    ]
    // The pong of a stream is a request, which is paid for.
    socket.on('pong', (frame) => (frame === undefined || this.#takeControlFrame()) && silence.refresh())
    socket.on('ping', (data) => this.#takeControlFrame() && !this.isFull && socket.pong?.(data))
    socket.on('message', (data) => this.#receive(String(data)))
    socket.on('error', () => this.close()) // a broken or large frame; ws tells the client
    raw.on('drain', () => {
      silence.refresh()
      listener.drained()
      this.#room.resolve()
      this.#room = Promise.withResolvers()
    })
    // Before and after ws has taken the whole messages out of a chunk.
    raw.prependListener('data', ({ length }: Buffer) => {
      this.#partial += length + BYTES_OF.chunk
      this.#payer?.budget.bytes.pay(length + BYTES_OF.chunk)
    })
    raw.on('data', () => this.#checkPartial())
    socket.on('batch', () => this.#checkPartial())
    this.closed = new Promise((resolve) => socket.once('close', resolve)).then(() => {
      for (const timer of this.#timers) clearTimeout(timer)
      this.#payer?.holding(0)
      this.#payer = undefined
      this.#room.resolve()
    })
  }

  get isOpen(): boolean {
    return this.#socket.readyState === this.#socket.OPEN
  }

  get isFull(): boolean {
    return this.isOpen && this.#raw.writableNeedDrain
  }

  async room(): Promise<void> {
    while (this.isFull) await this.#room.promise
  }

  /** From now on, this budget pays for all bytes. */
  chargeTo(budget: Budget): void {
    this.#payer = { budget, holding: budget.hold(0) }
    budget.bytes.pay(this.#waiting)
    this.#count()
  }

  send(message: GatewayMessage, body?: string): void {
    if (!this.isOpen) return
    const text = encodeMessage(message, body)
    const unread = this.#payer?.budget.hold(Buffer.byteLength(text))
    this.#socket.send(text, () => unread?.(0))
  }

  close(): void {
    this.#socket.close()
    this.#timers.push(setTimeout(() => this.#socket.terminate(), CLOSE_MS).unref())
  }

  #receive(text: string): void {
    this.#partial = 0
    if (!this.isOpen) {
      if (++this.#idleFrames > MAX_IDLE_FRAMES || text.length > MAX_LINE) this.#socket.pause()
      return
    }
    this.#messages.push(text)
    this.#waiting += text.length + MESSAGE_BYTES
    if (this.#messages.size > 1 || this.#payer === undefined) this.#socket.pause()
    if (this.#messages.size === 1) void this.#handOn()
  }

  async #handOn(): Promise<void> {
    for (let text = this.#messages.first; text !== undefined; text = this.#messages.first) {
      await this.room()
      if (this.isOpen) await this.#listener.message(text)
      if (this.isOpen) this.#silence.refresh() // its pongs wait behind its messages
      this.#messages.shift()
      this.#waiting -= text.length + MESSAGE_BYTES
      this.#count()
    }
    this.#socket.resume()
  }

  get #unhandled(): number {
    return this.#waiting + this.#partial + (this.#socket.unreadBytes ?? 0)
  }

  #count(): void {
    this.#payer?.holding(this.#unhandled)
  }

  #checkPartial(): void {
    this.#count()
    if (this.#partial > 2 * MAX_LINE) {
      if (!this.isOpen) return this.#socket.pause()
      if (this.#payer === undefined) return this.#socket.terminate() // no hello is that long
    }
    if (!this.isOpen || this.#unhandled <= BYTES_OF.connection) return
    try {
      this.#payer?.budget.checkRoom('underWay')
    } catch (error) {
      this.#listener.overflowed(error)
    }
  }

  #takeControlFrame(): boolean {
    this.#partial = Math.max(0, this.#partial - 2 * BYTES_OF.chunk)
    if (++this.#idleFrames <= MAX_IDLE_FRAMES) return true
    this.#socket.terminate()
    return false
  }
}
