// A second libp2p connection for the pings, heartbeats and votes of a link, like the `SystemClass` connection of CockroachDB.
// Within one TCP connection they would wait for all data that was sent before, and for each of its lost packets.
//
//     the link's dialler      ── expect 4711, over the link ──▶      the link's listener
//                             ── 4711, over the new connection ──▶
//                             ◀── 4711 ──
//
// - [control-on-demand] The connection is dialled at the link's first transfer that lasts `CONTROL_AFTER_MS`, and stays as long as
//   the link. So small calls and idle peers pay nothing. A link works without it, because arriving bytes count as life.
// - [control-follows-dial] The link's dialler dials the same address again, because the other direction may be closed. A relayed
//   link gets none: its circuits would share the relay's connections.
// - [control-belongs-to-link] The secure channel proves the peer, and the number proves the link. Otherwise the receipts and votes
//   of an earlier link or boot would count for this one.

import { randomInt } from 'node:crypto'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { type PeerId, peerId } from '../../../../mesh/ids.ts'
import { Lane } from '../chunks.ts'
import { messageOf } from '../errors.ts'
import { CONTROL_AFTER_MS, CONTROL_RETRY_MS, HANDSHAKE_TIMEOUT_MS } from '../limits.ts'
import { type Dial, Dialler } from './dialling.ts'
import { FramedStream } from './framed-stream.ts'
import type { Link } from './link.ts'
import { readSignal, Signal, writeSignal } from './signals.ts'
import { trust } from './strangers.ts'

const CONTROL_PROTOCOL = '/actor-mesh/control/1'
/** The largest range of `randomInt`, which fits into a signal. */
const NUMBERS = 2 ** 48 - 1

export interface ControlInit {
  readonly connect: Dial
  /** The open link to that peer, unless it is relayed. */
  direct(peer: PeerId): Link | undefined
  debug(text: string): void
}

export class ControlConnections {
  readonly #init: ControlInit
  readonly #dialler: Dialler
  readonly #dialledAt = new WeakMap<Link, number>()
  readonly #used = new WeakSet<Connection>()

  constructor(init: ControlInit) {
    this.#init = init
    this.#dialler = new Dialler(init.connect, () => false)
  }

  async listen(node: Libp2p): Promise<void> {
    await node.handle(CONTROL_PROTOCOL, (stream, connection) => void this.#accept(stream, connection), {
      maxInboundStreams: 1,
    })
  }

  has(connection: Connection): boolean {
    return this.#used.has(connection)
  }

  /** The link has reported that lag. */
  transfer(link: Link, lagMs: number): void {
    if (lagMs < CONTROL_AFTER_MS || link.stream.control !== undefined) return // [control-on-demand]
    if (link.relay !== undefined || link.connection.direction !== 'outbound') return // [control-follows-dial]
    const now = performance.now()
    if (now - (this.#dialledAt.get(link) ?? Number.NEGATIVE_INFINITY) < CONTROL_RETRY_MS) return
    this.#dialledAt.set(link, now)
    this.#dial(link).catch((error: unknown) =>
      this.#init.debug(`control connection to ${link.peer}: ${messageOf(error)}`),
    )
  }

  stop(): void {
    this.#dialler.stop()
  }

  async #dial(link: Link): Promise<void> {
    const number = randomInt(NUMBERS)
    link.stream.send(Lane.control, writeSignal(Signal.expect, number))
    const connection = await this.#dialler.connect([link.connection.remoteAddr], 1)
    const signal = AbortSignal.timeout(HANDSHAKE_TIMEOUT_MS)
    const stream = await connection.newStream(CONTROL_PROTOCOL, { signal })
    const control = new FramedStream(stream, false)
    control.send(Lane.handshake, writeSignal(Signal.expect, number))
    this.#meet(control, connection, (of, shown) => of === link && shown === number)
  }

  #accept(stream: Stream, connection: Connection): void {
    const control = new FramedStream(stream, false)
    this.#meet(control, connection, (link, shown) => {
      if (shown !== link.expected) return false
      link.expected = undefined
      return control.send(Lane.handshake, writeSignal(Signal.expect, shown))
    })
  }

  /** Gives `control` to the peer's link if its first frame `fits`. meeting.ts closes a connection that never gets so far. */
  #meet(control: FramedStream, connection: Connection, fits: (link: Link, shown: number) => boolean): void {
    void control.ended.then(({ detail }) => connection.abort(new Error(detail)))
    control.onHandshake((payload) => {
      const link = this.#init.direct(peerId(connection.remotePeer.toString()))
      const shown = readSignal(payload)?.value
      if (link === undefined || shown === undefined || !fits(link, shown))
        return control.close({ kind: 'local', detail: 'a control connection of no link' }) // [control-belongs-to-link]
      this.#used.add(connection)
      link.useControl(control)
      trust(connection)
    })
  }
}
