// All that one actor tells its sockets: messages, and that a connection is open or closed.
//
// - [output-leaves-in-order] Each piece waits for its own gate, and for all pieces before it. Otherwise a frame of a relaxed tick
//   would overtake the durable purchase that it shows.
// - [output-awaits-socket] A message for a connection without an open socket is kept until it has one. A new object sends in
//   `onActivate`, before most peers have found its host.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { AnswerGate } from '../../kernel/messages/frames.ts'
import { weightOfCall } from '../../limits/runtime-limits.ts'
import { Fifo } from '../../scheduling/fifo.ts'
import { MAX_OUTPUT_BYTES } from './limits.ts'
import type { HostedConnection, ServedStream } from './served-stream.ts'

interface OutgoingMessage {
  readonly to: readonly HostedConnection[]
  readonly bytes: Uint8Array
}

export interface OutputDelegate {
  /** Pieces have left. */
  released(): void
  /** More than `MAX_OUTPUT_BYTES` wait for this stream, or for these connections without a socket. */
  overflowed(where: ServedStream | readonly HostedConnection[]): void
}

const weightOf = ({ to, bytes }: OutgoingMessage): number => weightOfCall(bytes) + 8 * to.length

export class OutputQueue {
  /** The weight of the messages that wait for a gate. */
  bytes = 0
  readonly #delegate: OutputDelegate
  readonly #gated = new Fifo<{ readonly n: number; readonly leave: () => void; isOpen: boolean }>()
  #count = 0
  /** The pieces up to this number may leave, whatever their own gates say. */
  #openUpTo = 0
  #kept: OutgoingMessage[] = []
  #keptBytes = 0
  /** A connection may have got a socket, or ended, since `#kept` was last tried. */
  #isRetryDue = false

  constructor(delegate: OutputDelegate) {
    this.#delegate = delegate
  }

  get isEmpty(): boolean {
    return this.#gated.size === 0
  }

  send(message: OutgoingMessage, gate: AnswerGate): void {
    this.bytes += weightOf(message)
    this.add(gate, () => {
      this.bytes -= weightOf(message)
      this.retry()
      this.#deliver(message)
    })
  }

  add(gate: AnswerGate, leave: () => void): void {
    const piece = { n: ++this.#count, leave, isOpen: false }
    this.#gated.push(piece)
    gate(() => {
      piece.isOpen = true
      this.#release()
    })
  }

  /** A gate for the next piece: all records so far are durable. That also frees earlier pieces, whose object may have ended. */
  whenDurable(log: ActorLog | undefined): AnswerGate {
    if (log === undefined) return (open) => open()
    return (open) => {
      const n = this.#count
      const durable = (): void => {
        this.#openUpTo = Math.max(this.#openUpTo, n)
        open()
      }
      log.onceDurable(log.sequence, durable, () => {}) // The actor has ended here.
    }
  }

  /** Call this when a socket has opened, or a connection has ended. It waits a microtask, so that sockets share a broadcast. */
  retrySoon(): void {
    if (this.#kept.length === 0 || this.#isRetryDue) return
    this.#isRetryDue = true
    queueMicrotask(() => this.retry())
  }

  /** Delivers the kept messages that can be delivered by now [output-awaits-socket]. */
  retry(): void {
    if (!this.#isRetryDue) return
    this.#isRetryDue = false
    this.#keptBytes = 0
    for (const message of this.#kept.splice(0)) this.#deliver(message)
  }

  #release(): void {
    const gated = this.#gated
    while (gated.first && (gated.first.isOpen || gated.first.n <= this.#openUpTo)) gated.shift()?.leave()
    this.#delegate.released()
  }

  #deliver({ to, bytes }: OutgoingMessage): void {
    const byStream = new Map<ServedStream, number[]>()
    const waiting: HostedConnection[] = []
    for (const connection of to) {
      const { socket, end } = connection
      if (socket?.stage !== 'open') {
        if (socket || !end) waiting.push(connection)
      } else if (!byStream.get(socket.stream)?.push(socket.n)) byStream.set(socket.stream, [socket.n])
    }
    for (const [stream, numbers] of byStream) {
      stream.send({ kind: 'output', to: numbers, bytes })
      if (stream.channel.bytes > MAX_OUTPUT_BYTES) this.#delegate.overflowed(stream)
    }
    if (waiting.length === 0) return
    this.#kept.push({ to: waiting, bytes })
    this.#keptBytes += weightOf({ to: waiting, bytes })
    if (this.#keptBytes <= MAX_OUTPUT_BYTES) return
    this.#keptBytes = 0
    this.#delegate.overflowed([...new Set(this.#kept.splice(0).flatMap((message) => message.to))])
  }
}
