// The socket between a holder and an attached process. It carries the packets of the mesh, and requests in both directions.
// A request may be aborted, and its handler may ask back before it answers, as for the progress of a backup.

import type { Duplex } from 'node:stream'
import { decodeUser, encode } from '../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import { type ErrorFrame, fromFrame, toFrame } from '../kernel/messages/remote-error.ts'
import type { Pipe, PipeListener } from '../net/attached/packets.ts'

/** Answers a question that the handler of a request asks back. */
export type AskBackHandler<Question = never> = (question: Question, signal?: AbortSignal) => unknown

export interface AskOptions<Question = never> {
  readonly signal?: AbortSignal | undefined
  readonly back?: AskBackHandler<Question> | undefined
}

export interface IncomingRequest<Question = unknown> {
  /** Undefined if the asker has given none. It is also aborted when the channel closes. */
  readonly signal: AbortSignal | undefined
  readonly back: (question: Question, signal?: AbortSignal) => Promise<unknown>
}

export type Handler = (kind: string, body: unknown, asked: IncomingRequest) => unknown

/** A kind that is a number asks back within the request of that number. */
type ChannelMessage =
  | readonly ['ask', id: number, body: unknown, kind: string | number, hasSignal: boolean]
  | readonly ['answer' | 'error' | 'abort', id: number, value: unknown]

/** The other process has ended, or is no longer the holder. */
export class ChannelClosed extends Error {
  override name = 'ChannelClosed'
}

const LENGTH_BYTES = 4
/** Is added to the length of a packet. Any other message is CBOR. */
const PACKET = 2 ** 31

export class Channel {
  /** Set it before the first request can arrive. */
  handler: Handler = () => {}
  /** Is called whenever bytes have arrived. */
  heard = (): void => {}
  readonly #socket: Duplex
  readonly #makeRef: MakeRef
  readonly #closed = Promise.withResolvers<void>()
  readonly #asking = new Map<number, PromiseWithResolvers<unknown> & Pick<AskOptions, 'back'>>()
  readonly #aborts = new Map<number, AbortController>()
  #packets: PipeListener | undefined
  /** That of the message that is being read. */
  #header: number | undefined
  #next = 1
  #isOpen = true

  /** Only the owner of the data directory gets such a socket, so the shapes of requests are trusted. */
  constructor(socket: Duplex, makeRef: MakeRef) {
    this.#socket = socket
    this.#makeRef = makeRef
    socket.on('close', () => this.close())
    socket.on('readable', () => this.#read())
  }

  /** From now on, packets go to the listener that `connect` makes for this channel's pipe. */
  carry(connect: (pipe: Pipe) => PipeListener): void {
    if (!this.#isOpen) return
    this.#packets = connect({
      send: (packet) => this.#write(PACKET + packet.length, packet),
      queued: () => this.#socket.writableLength,
      flush: () => this.#socket.uncork(),
    })
  }

  #write(header: number, bytes: Uint8Array): void {
    const socket = this.#socket
    if (!this.#isOpen) return
    const length = Buffer.allocUnsafe(LENGTH_BYTES)
    length.writeUInt32BE(header)
    if (!socket.writableCorked) {
      socket.cork() // The packets of one turn of the event loop share a write.
      setImmediate(() => socket.uncork())
    }
    socket.write(length)
    socket.write(bytes)
  }

  #post(message: ChannelMessage): void {
    const bytes = encode(message[0] === 'error' ? ['error', message[1], toFrame(message[2])] : message)
    this.#write(bytes.length, bytes)
  }

  #read(): void {
    this.heard()
    while (this.#isOpen) {
      const header = this.#header
      const length = header === undefined ? LENGTH_BYTES : header % PACKET
      const bytes: Buffer | null = this.#socket.read(length)
      if (bytes?.length !== length) return
      this.#header = header === undefined ? bytes.readUInt32BE() : undefined
      if (header === undefined) continue
      if (header >= PACKET) this.#packets?.receive(bytes)
      else this.#decode(bytes)
    }
  }

  #decode(bytes: Uint8Array): void {
    try {
      const message = decodeUser(bytes, this.#makeRef) as ChannelMessage
      const [type, id, value] = message
      this.#hear(type === 'error' ? [type, id, fromFrame(value as ErrorFrame, this.#makeRef)] : message)
    } catch {
      this.close()
    }
  }

  get closed(): Promise<void> {
    return this.#closed.promise
  }
  get isOpen(): boolean {
    return this.#isOpen
  }

  /** Settles like the handler at the other end, or rejects with {@link ChannelClosed}. */
  async ask(kind: string | number, body: unknown, { signal, back }: AskOptions = {}): Promise<unknown> {
    if (!this.#isOpen) throw new ChannelClosed()
    const id = this.#next++
    const asking = { ...Promise.withResolvers(), back }
    const abort = (): void => this.#post(['abort', id, undefined])
    this.#asking.set(id, asking)
    try {
      this.#post(['ask', id, body, kind, signal !== undefined])
      if (signal?.aborted) abort()
      signal?.addEventListener('abort', abort)
      return await asking.promise
    } finally {
      this.#asking.delete(id)
      signal?.removeEventListener('abort', abort)
    }
  }

  close(): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#socket.uncork()
    this.#socket.destroy() // A frozen process would never read the rest.
    this.#packets?.closed()
    for (const { reject } of this.#asking.values()) reject(new ChannelClosed())
    for (const controller of this.#aborts.values()) controller.abort()
    this.#closed.resolve()
  }

  #hear(message: ChannelMessage): void {
    const [type, id, value] = message
    if (message[0] === 'ask') void this.#answer(id, value, message[3], message[4])
    else if (type === 'answer') this.#asking.get(id)?.resolve(value)
    else if (type === 'error') this.#asking.get(id)?.reject(value)
    else this.#aborts.get(id)?.abort()
  }

  async #answer(id: number, body: unknown, kind: string | number, hasSignal: boolean): Promise<void> {
    if (hasSignal) this.#aborts.set(id, new AbortController())
    const signal = this.#aborts.get(id)?.signal
    try {
      const answer = await (typeof kind === 'number'
        ? this.#asking.get(kind)?.back?.(body as never, signal)
        : this.handler(kind, body, {
            signal,
            back: (question, signal) => this.ask(id, question, { signal }),
          }))
      this.#post(['answer', id, answer])
    } catch (error) {
      this.#post(['error', id, error])
    } finally {
      this.#aborts.delete(id)
    }
  }
}
