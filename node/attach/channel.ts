// Requests and answers between two processes, in both directions and in order.
//
// A request may be aborted, and its handler may ask back before it answers. That is all that the API needs: a watch is a
// request that asks back with each value, and a transaction one that asks back for each run of its function.

import type { Duplex } from 'node:stream'
import { decodeUser, encode } from '../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../checkpoint/records/reference.ts'
import { outside } from '../api/running-call.ts'
import { type ErrorFrame, fromFrame, toFrame } from '../kernel/messages/remote-error.ts'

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

export class Channel {
  /** Set it before the first request can arrive. */
  handler: Handler = () => {}
  /** Both ends are in this process, so values are not copied. */
  readonly isLocal: boolean
  /** The bytes that the other process has not read yet. */
  queued = (): number => 0
  readonly #post: (message: ChannelMessage) => void
  readonly #hangUp: () => void
  readonly #closed = Promise.withResolvers<void>()
  readonly #asking = new Map<number, PromiseWithResolvers<unknown> & Pick<AskOptions, 'back'>>()
  readonly #aborts = new Map<number, AbortController>()
  #next = 1
  #isOpen = true

  /** Each message is CBOR behind its length. Only the owner of the data directory gets such a socket, so shapes are trusted. */
  static over(socket: Duplex, makeRef: MakeRef): Channel {
    const post = (message: ChannelMessage): void => {
      const bytes = encode(message[0] === 'error' ? ['error', message[1], toFrame(message[2])] : message)
      const length = Buffer.allocUnsafe(LENGTH_BYTES)
      length.writeUInt32BE(bytes.length)
      if (!socket.writableCorked) {
        socket.cork() // The answers to a block of calls share one write.
        process.nextTick(() => socket.uncork())
      }
      socket.write(length)
      socket.write(bytes)
    }
    // A frozen process would never read the rest. What is lost with it gets repeated.
    const hangUp = (): void => {
      socket.uncork()
      socket.destroy()
    }
    const channel = new Channel(post, hangUp, false)
    channel.queued = () => socket.writableLength
    let length: number | undefined
    socket.on('close', () => channel.close())
    socket.on('readable', () => {
      try {
        for (;;) {
          const bytes: Buffer | null = socket.read(length ?? LENGTH_BYTES)
          if (bytes?.length !== (length ?? LENGTH_BYTES)) return
          length = length === undefined ? bytes.readUInt32BE() : undefined
          if (length !== undefined) continue
          const message = decodeUser(bytes, makeRef) as ChannelMessage
          const [type, id, value] = message
          channel.#hear(type === 'error' ? [type, id, fromFrame(value as ErrorFrame, makeRef)] : message)
        }
      } catch {
        channel.close()
      }
    })
    return channel
  }

  /** For a holder and its own app. A request has reached its handler when `ask` returns. */
  static pair(): readonly [Channel, Channel] {
    const towards = (other: () => Channel): Channel =>
      new Channel(
        (message) => outside(() => other().#hear(message)),
        () => other().close(),
        true,
      )
    const ends: readonly [Channel, Channel] = [towards(() => ends[1]), towards(() => ends[0])]
    return ends
  }

  private constructor(post: (message: ChannelMessage) => void, hangUp: () => void, isLocal: boolean) {
    this.#post = (message) => this.#isOpen && post(message)
    this.#hangUp = hangUp
    this.isLocal = isLocal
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
    this.#hangUp()
    for (const { reject } of this.#asking.values()) reject(new ChannelClosed())
    for (const controller of this.#aborts.values()) controller.abort()
    this.#closed.resolve()
  }

  #hear(message: ChannelMessage): void {
    if (!this.#isOpen) return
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
