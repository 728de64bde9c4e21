// A WebSocket that holds little memory whatever its client does. It hands on one message at a time, and none while the
// client does not read the answers or its user is in debt. What it does not take waits in the network.
//
// - [last-messages-count] What a client has sent before it closed is still handed on. It may be the last edit of a document.

import type { Writable } from 'node:stream'
import type { CloseReason } from '../../api/connections.ts'
import { outside } from '../../api/running-call.ts'
import { Fifo } from '../../scheduling/fifo.ts'
import { type Budget, BYTES_OF } from './budget.ts'
import { MAX_LINE } from './decode.ts'
import type { SharedFrame } from './frames.ts'
import type { SetHeldBytes } from './holdings.ts'
import type { GatewayLimits } from './options.ts'
import { BEAT_MS, CLOSE_CODES, encodeMessage, type GatewayMessage } from './protocol.ts'
import type { Socket } from './stream-socket.ts'

export interface SocketListener {
  /** If it returns a promise, the next message waits for that. Never throws or rejects. */
  message(data: string | Uint8Array): Promise<void> | undefined
  /** The socket is no longer full. */
  drained?(): void
  /** A heartbeat is due. Pages cannot see pings. */
  beat?(): void
  /** The user cannot afford the message that is arriving, or those that wait to be read. */
  overflowed(error: unknown): void
  /** The socket has closed, and no message follows [last-messages-count]. */
  ended(end: CloseReason): void
}

/** Time for a client to read why its connection ends. */
const CLOSE_MS = 1000
/** What a waiting message takes besides its text. */
const MESSAGE_BYTES = 32
/** Frames that get no turn, between two looks: pings, pongs, and messages after the end. */
const MAX_IDLE_FRAMES = 100
/** How often a socket is looked at in `readTimeoutMs`, and at which look in a row without a sign of its client it gets a ping. */
const LOOKS = { perTimeout: 3, ping: 2 } as const
/** A smaller frame for a socket that is not full is a part of `BYTES_OF.connection`. */
const SMALL_FRAME_BYTES = 4096
/** Waking up costs more than a heartbeat does. More sockets for one timer would stall the event loop. */
const SOCKETS_PER_TIMER = 100

/** By period: the timer that new sockets join. */
const newestTimers = new Map<number, { readonly timer: NodeJS.Timeout; readonly ticks: Set<() => void> }>()

/** Like `setInterval`, but the first tick may come earlier. Returns the function that stops it. */
function sharedInterval(ms: number, tick: () => void): () => void {
  let shared = newestTimers.get(ms)
  if (shared === undefined || shared.ticks.size === 0 || shared.ticks.size >= SOCKETS_PER_TIMER) {
    const ticks = new Set<() => void>()
    const tickAll = (): void => {
      for (const each of ticks) each()
    }
    shared = { ticks, timer: outside(() => setInterval(tickAll, ms)) }
    newestTimers.set(ms, shared)
  }
  const { ticks, timer } = shared
  ticks.add(tick)
  return () => {
    if (ticks.delete(tick) && ticks.size === 0) clearInterval(timer)
  }
}

export class PacedSocket {
  readonly closed: Promise<void>
  readonly #socket: Socket
  readonly #raw: Writable
  readonly #listener: SocketListener
  readonly #stopTimers: (() => void)[]
  /** The first one is being handled. */
  readonly #messages = new Fifo<string | Uint8Array>()
  #room = Promise.withResolvers<void>()
  #payer: { readonly budget: Budget; readonly holding: SetHeldBytes } | undefined
  /** Bytes of `#messages`, and of the message that is arriving. */
  #waiting = 0
  #partial = 0
  #idleFrames = 0
  #silentLooks = 0
  #isPaused = false
  /** The first message waits for something that is not the client's fault. */
  #isExcused = false
  /** `dropping`: the gateway has closed the socket. `over`: the listener has heard `ended`. */
  #phase: 'taking' | 'dropping' | 'over' = 'taking'
  /** Set when the socket has closed. */
  #end: CloseReason | undefined

  /** `raw`: the connection below the socket, which alone tells when it is full. */
  constructor(socket: Socket, raw: Writable, { readTimeoutMs }: GatewayLimits, listener: SocketListener) {
    this.#socket = socket
    this.#raw = raw
    this.#listener = listener
    this.#stopTimers = [sharedInterval(readTimeoutMs / LOOKS.perTimeout, () => this.#look())]
    if (listener.beat)
      this.#stopTimers.push(sharedInterval(BEAT_MS, () => this.isOpen && !this.isFull && listener.beat?.()))
    // The pong of a stream is a request, which is paid for.
    socket.on('pong', (frame) => {
      if (frame === undefined || this.#takeControlFrame()) this.#silentLooks = 0
    })
    socket.on('ping', (data) => this.#takeControlFrame() && !this.isFull && socket.pong?.(data))
    socket.on('message', (data, isBinary) =>
      this.#receive(isBinary ? new Uint8Array(data.buffer, data.byteOffset, data.length) : String(data)),
    )
    socket.on('error', () => this.close()) // a broken or large frame; ws tells the client
    raw.on('drain', () => {
      this.#silentLooks = 0
      listener.drained?.()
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
    this.closed = new Promise((resolve) =>
      socket.once('close', (code: number = CLOSE_CODES.lost, reason = '') => {
        this.#end = { code: code === CLOSE_CODES.none ? CLOSE_CODES.normal : code, reason: String(reason) }
        this.#room.resolve()
        resolve()
        if (this.#messages.size === 0 || this.#phase === 'dropping') this.#finish()
      }),
    )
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
    this.#socket.send(text, { binary: false }, () => unread?.(0))
  }

  /** For a message that others have caused, so it cannot wait. A client that is too far behind overflows. */
  sendShared(frame: SharedFrame): void {
    const budget = this.#payer?.budget
    if (!this.isOpen || budget === undefined) return
    const { isFull } = this
    const refusal = isFull ? budget.holdings.refusalOf('underWay') : undefined
    if (refusal !== undefined) return this.#listener.overflowed(refusal)
    const { bytes, binary } = frame
    this.#socket.send(
      bytes,
      { binary },
      isFull || bytes.length > SMALL_FRAME_BYTES ? frame.hold(budget) : undefined,
    )
  }

  /** Runs `take` in the turn of a message for an actor. Returns a promise only if something had to wait. */
  inTurn(take: () => Promise<void> | undefined): Promise<void> | undefined {
    const turn = this.#payer?.budget.messageTurn(() => this.#phase === 'taking')
    return turn === undefined ? take() : this.waitFor(turn).then(take)
  }

  /** While a message waits for `others`, the socket may be paused, and its pongs unread. That is no silence of the client. */
  async waitFor(others: Promise<void>): Promise<void> {
    this.#isExcused = true
    await others
    this.#isExcused = false
  }

  close(end?: CloseReason): void {
    if (this.#phase !== 'taking') return
    this.#phase = 'dropping'
    if (this.#end !== undefined) return this.#finish()
    this.#socket.close(end?.code, end?.reason)
    const late = setTimeout(() => this.#socket.terminate(), CLOSE_MS).unref()
    this.#stopTimers.push(() => clearTimeout(late))
  }

  #look(): void {
    this.#idleFrames = 0
    if (this.#isExcused && this.isOpen && !this.isFull) this.#silentLooks = 0
    if (++this.#silentLooks > LOOKS.perTimeout) {
      this.#socket.terminate()
      this.#finish()
    } else if (this.#silentLooks >= LOOKS.ping && this.isOpen && !this.isFull) this.#socket.ping()
  }

  /** Does nothing before the socket has closed. */
  #finish(): void {
    if (this.#end === undefined || this.#phase === 'over') return
    this.#phase = 'over'
    for (const stop of this.#stopTimers) stop()
    this.#payer?.holding(0)
    this.#payer = undefined
    this.#listener.ended(this.#end)
  }

  #receive(data: string | Uint8Array): void {
    this.#partial = 0
    if (this.#phase !== 'taking') {
      if (++this.#idleFrames > MAX_IDLE_FRAMES || data.length > MAX_LINE) this.#socket.pause()
      return
    }
    this.#messages.push(data)
    this.#waiting += data.length + MESSAGE_BYTES
    if (this.#messages.size > 1 || this.#payer === undefined) {
      this.#isPaused = true
      this.#socket.pause()
    }
    if (this.#messages.size === 1) this.#handOn()
  }

  #handOn(): void {
    for (let data = this.#messages.first; data !== undefined; data = this.#messages.first) {
      if (this.isFull) return void this.room().then(() => this.#handOn())
      const { length } = data
      const handling = this.#phase === 'taking' ? this.#listener.message(data) : undefined
      if (handling !== undefined)
        return void handling.then(() => {
          this.#handled(length)
          this.#handOn()
        })
      this.#handled(length)
    }
    this.#finish()
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#socket.resume()
  }

  #handled(length: number): void {
    this.#silentLooks = 0 // its pongs wait behind its messages
    this.#messages.shift()
    this.#waiting -= length + MESSAGE_BYTES
    this.#count()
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
