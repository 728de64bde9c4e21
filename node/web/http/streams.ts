// Brings the POSTs of a client to its event stream. A load balancer may give each to another peer, so the address of a
// stream names its peer, and batches travel there through the mesh.
//
// - [stream-has-one-user] A stream takes only the batches of the user who has opened it.

import { randomUUID } from 'node:crypto'
import { count, object, oneOf, optional, text } from '../../../checkpoint/shapes.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { RequestRefused } from './problems.ts'
import { BEAT_MS, STREAM_HEADER } from './protocol.ts'
import { type PeerRoute, peersOn, routeOf } from './route.ts'
import { type BatchReceipt, RECEIPTS, StreamSocket } from './stream-socket.ts'
import type { Shortage } from './throttling.ts'

export interface MessageBatch {
  readonly stream: string
  readonly user: string
  readonly n: number
  readonly mark: number
  readonly messages: string
  /** Set if the user's batches keep waiting for a budget at the gateway that has taken this one. */
  readonly shortage?: Shortage
}

export const BATCH = requestType(
  'batch',
  object<MessageBatch>({
    stream: text(),
    user: text(),
    n: count,
    mark: count,
    messages: text(),
    shortage: optional(object<Shortage>({ option: text(), detail: text() })),
  }),
  oneOf(...RECEIPTS),
)

/** Longer than a stream lets a batch wait, and shorter than a client waits. */
const FORWARD_MS = 2 * BEAT_MS

export class Streams {
  static readonly #ofRoutes = new WeakMap<PeerRoute, Streams>()
  readonly #route: PeerRoute
  readonly #open = new Map<
    string,
    { readonly socket: StreamSocket; readonly user: () => string | undefined }
  >()

  /** All gateways of a node share one. */
  static of(node: object): Streams {
    const route = routeOf(node)
    if (!Streams.#ofRoutes.has(route)) Streams.#ofRoutes.set(route, new Streams(route))
    return Streams.#ofRoutes.get(route)!
  }

  private constructor(route: PeerRoute) {
    this.#route = route
    route.answer(BATCH, (batch) => this.#receive(batch))
  }

  async #receive({ stream, user, n, mark, messages, shortage }: MessageBatch): Promise<BatchReceipt> {
    const open = this.#open.get(stream)
    if (open?.user() !== user) return 'gone' // [stream-has-one-user]
    if (shortage !== undefined) open.socket.emit('throttled', shortage)
    return open.socket.receive(n, messages, mark)
  }

  /** Undefined if there is no such peer. Rejects if it does not answer. */
  async #send(named: string, batch: MessageBatch): Promise<BatchReceipt | undefined> {
    const mesh = this.#route.mesh()
    const peer = peersOn(mesh.members()).find((peer) => peer === named)
    return peer && mesh.ask(peer, BATCH, batch, FORWARD_MS)
  }

  /** `user` gives the ID of its user, once that is known. */
  open(user: () => string | undefined, maxMessageBytes: number): StreamSocket {
    const stream = randomUUID()
    const socket = new StreamSocket(`${this.#route.mesh().self},${stream}`, maxMessageBytes)
    this.#open.set(stream, { socket, user })
    return socket.once('close', () => this.#open.delete(stream))
  }

  /** Resolves when the stream has the batch. Rejects with RequestRefused. */
  async forward(header: string, user: string, messages: string, shortage?: Shortage): Promise<void> {
    const [, named, stream, n, mark] = /^([^,]+),([\w-]{36}),(\d{1,15}),(\d{1,15})$/.exec(header) ?? []
    if (stream === undefined)
      throw new RequestRefused('BAD_REQUEST', `Write ${STREAM_HEADER} as <address>,<n>,<mark>.`)
    const batch = { stream, user, n: Number(n), mark: Number(mark), messages, ...(shortage && { shortage }) }
    const receipt = await (this.#open.has(stream) ? this.#receive(batch) : this.#send(named!, batch)).catch(
      () => undefined,
    )
    if (receipt === undefined) throw new RequestRefused('UNAVAILABLE', 'The stream cannot be reached now.')
    if (receipt === 'busy') throw new RequestRefused('TOO_MANY_REQUESTS', 'The stream is still busy.')
    if (receipt === 'gone')
      throw new RequestRefused('NOT_FOUND', 'This user has no such stream. Open another.')
  }
}
