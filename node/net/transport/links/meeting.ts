// Turns a connection into a link: dials, opens the one stream, shakes hands, and passes it to the link table.
//
// - [close-linkless-connection] A connection without a link is closed after CONNECTION_GRACE_MS, so unauthenticated
//   peers cannot occupy any.
// - [reason-before-close] A refused peer learns the reason before its connection is closed.

import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { isError } from '../../../../checkpoint/realms.ts'
import { type BootId, compareIds, type PeerId, peerId } from '../../../../mesh/ids.ts'
import { circuitTo, dialable, inWords, peerOfAddress, relayOf } from '../addresses.ts'
import {
  ANOTHER_PEER,
  messageOf,
  NO_ANSWER,
  NO_TRANSPORT,
  type RefusalCode,
  refusalText,
  TransportError,
} from '../errors.ts'
import type { HandshakeVerdict, Introduction } from '../handshake.ts'
import {
  CLOSE_TIMEOUT_MS,
  CONNECTION_GRACE_MS,
  DIALLED_HANDSHAKE_TIMEOUT_MS,
  FAREWELL_MS,
  HANDSHAKE_TIMEOUT_MS,
  VERIFY_TIMEOUT_MS,
} from '../limits.ts'
import type { Trust } from '../trust.ts'
import { type Dial, Dialler } from './dialling.ts'
import { FramedStream, type StreamEnd } from './framed-stream.ts'
import { Link, type LinkEvents } from './link.ts'
import type { LinkTable } from './link-table.ts'
import { shake } from './shake.ts'
import { trust } from './strangers.ts'

export const STREAM_PROTOCOL = '/actor-mesh/1'
/** One stream per peer; a few more while two dials cross or a boot changes. */
const MAX_STREAMS = 8
/** A circuit crosses two links, so it gets twice the time. */
const CIRCUIT_PATIENCE = 2

export interface MeetingInit {
  readonly connect: Dial
  readonly links: LinkTable
  /** Whether it is the control connection of a link. */
  isControl(connection: Connection): boolean
  readonly self: PeerId
  readonly trust: Trust
  boot(): BootId
  markedVersion(): number
  hasRisen(): boolean | undefined
  introduce(): Omit<Introduction, 'boot'>
  readonly events: LinkEvents
  refused(peer: PeerId, code: RefusalCode, text: string): void
  debug(text: string): void
}

/** One dial. */
export type DialOutcome =
  | { readonly kind: 'linked'; readonly peer: PeerId }
  /** `late`: the peer did not answer in time, but might with more time. */
  | {
      readonly kind: 'failed'
      readonly error: TransportError
      readonly late: boolean
      /** The peer's last link went through this relay, which is missing too. */
      readonly lostRelay?: PeerId | undefined
    }

export class Meeting {
  readonly #init: MeetingInit
  readonly #dialler: Dialler
  readonly #shaking = new Map<FramedStream, Connection>()
  readonly #farewells = new Set<Promise<void>>()
  #stopped = false

  constructor(init: MeetingInit) {
    this.#init = init
    this.#dialler = new Dialler(init.connect, (target) => this.#linkTo(target) !== undefined)
  }

  async listen(node: Libp2p): Promise<void> {
    node.addEventListener('connection:open', (event) => this.#watch(event.detail))
    await node.handle(
      STREAM_PROTOCOL,
      (stream, connection) => void this.#shake(stream, connection, 'listen', DIALLED_HANDSHAKE_TIMEOUT_MS),
      {
        maxInboundStreams: MAX_STREAMS,
        maxOutboundStreams: MAX_STREAMS,
      },
    )
  }

  /**
   * Makes one attempt at a direct link to a known peer. The result is `linked` if there is a link afterwards, or a handshake
   * with the peer is running. `patience` multiplies the time-outs.
   */
  async dial(peer: PeerId, addresses: readonly string[], patience = 1): Promise<DialOutcome> {
    if (this.#busyWith(peer, false)) return { kind: 'linked', peer }
    const targets = dialable(peer, addresses)
    if (targets.length === 0) {
      const error = new TransportError('UNREACHABLE', 'no address of it is known')
      return { kind: 'failed', error, late: false }
    }
    const attempt = await this.attempt(targets, patience)
    if (attempt.kind === 'failed') this.#init.debug(`dial ${peer}: ${attempt.error.message}`)
    return attempt
  }

  /** Makes one attempt at a link through one of these relays. */
  async dialThrough(peer: PeerId, relays: readonly PeerId[]): Promise<void> {
    if (this.#busyWith(peer, true)) return
    const attempt = await this.attempt(
      relays.map((relay) => circuitTo(peer, relay)),
      CIRCUIT_PATIENCE,
    )
    if (attempt.kind === 'failed') this.#init.debug(`dial ${peer}: ${attempt.error.message}`)
  }

  /** Ends running handshakes: all, or those with certain peers. */
  abortAll(end: StreamEnd, isMeant = (_peer: PeerId): boolean => true): void {
    for (const [stream, connection] of [...this.#shaking]) if (isMeant(peerOf(connection))) stream.close(end)
  }

  /** Resolves when refused peers have read the reason, or took too long [reason-before-close]. */
  async farewells(): Promise<void> {
    await Promise.all(this.#farewells)
  }

  stop(): void {
    this.#stopped = true
    this.#dialler.stop()
  }

  /** Whether a link or a running handshake makes a new link redundant. `relayed` describes the new one. */
  #busyWith(peer: PeerId, relayed: boolean): boolean {
    return (
      this.#init.links.asGoodAs(peer, relayed) !== undefined ||
      this.#shakingWith(peer).some(({ remoteAddr }) => relayed || !isCircuit(remoteAddr))
    )
  }

  #shakingWith(peer: PeerId): readonly Connection[] {
    return [...this.#shaking.values()].filter((connection) => peerOf(connection) === peer)
  }

  #linkTo(target: Multiaddr): Link | undefined {
    const named = peerOfAddress(target)
    return named === undefined ? undefined : this.#init.links.asGoodAs(peerId(named), isCircuit(target))
  }

  /** Links to any peer at the first of these addresses that answers. `isGiven`: they are configured seeds. */
  async attempt(targets: readonly Multiaddr[], patience: number, isGiven = false): Promise<DialOutcome> {
    const where = targets.map(inWords).join(', ')
    if (this.#stopped) return failed(where, 'STOPPED', 'this peer is stopping')
    let connection: Connection
    try {
      connection = await this.#dialler.connect(targets, patience)
    } catch (error) {
      const [link] = targets.flatMap((target) => this.#linkTo(target) ?? [])
      return link ? { kind: 'linked', peer: link.peer } : failed(where, 'UNREACHABLE', dialFailure(error))
    }
    const peer = peerOf(connection)
    if (this.#init.links.asGoodAs(peer, isCircuit(connection.remoteAddr)) !== undefined) {
      this.#leave(connection)
      return { kind: 'linked', peer }
    }
    return await this.meet(connection, HANDSHAKE_TIMEOUT_MS * patience, where, isGiven)
  }

  /** Makes a connection a link. */
  async meet(
    connection: Connection,
    timeoutMs: number,
    where = inWords(connection.remoteAddr),
    isGiven = false,
  ): Promise<DialOutcome> {
    const peer = peerOf(connection)
    let stream: Stream
    try {
      stream = await connection.newStream(STREAM_PROTOCOL, {
        signal: AbortSignal.timeout(timeoutMs),
        maxOutboundStreams: MAX_STREAMS,
      })
    } catch (error) {
      connection.abort(new Error('no stream'))
      const stranger = isError(error) && error.name === 'UnsupportedProtocolError'
      return stranger
        ? failed(where, 'NOT_A_MESH_PEER', SOMETHING_ELSE)
        : failed(where, 'UNREACHABLE', dialFailure(error))
    }
    const verdict = await this.#shake(stream, connection, 'dial', timeoutMs, isGiven)
    if (verdict.kind === 'refused') return failed(where, verdict.code, refusalText[verdict.code])
    if (verdict.kind === 'failed') return failed(where, 'UNREACHABLE', verdict.detail)
    return (await this.#linked(peer))
      ? { kind: 'linked', peer }
      : failed(where, 'UNREACHABLE', 'the link closed at once')
  }

  /** A duplicate was refused in favour of another stream, which may be opening at the moment. */
  async #linked(peer: PeerId): Promise<boolean> {
    for (
      let waited = 0;
      waited < VERIFY_TIMEOUT_MS && this.#init.links.get(peer) === undefined;
      waited += 10
    ) {
      await new Promise((resolve) => setTimeout(resolve, 10))
    }
    return this.#init.links.get(peer) !== undefined
  }

  async #shake(
    stream: Stream,
    connection: Connection,
    role: 'dial' | 'listen',
    timeoutMs: number,
    isGiven = false,
  ): Promise<HandshakeVerdict> {
    const { links, self } = this.#init
    const peer = peerOf(connection)
    const framed = new FramedStream(stream)
    if (this.#stopped) framed.close({ kind: 'local', detail: 'this peer is stopping' })
    this.#shaking.set(framed, connection)
    const localBoot = this.#init.boot()
    let unlock: (() => void) | undefined
    const side = {
      self,
      remote: peer,
      trust: this.#init.trust,
      isGiven,
      markedVersion: this.#init.markedVersion(),
      hasRisen: this.#init.hasRisen(),
      // [reveal-nothing-before-proof]: asked only once the other side has shown that it belongs.
      introduce: () => {
        trust(connection)
        return { ...this.#init.introduce(), boot: localBoot }
      },
      decide: async (remote: Introduction) => {
        unlock = await links.decide(peer, remote, isCircuit(connection.remoteAddr))
        return unlock !== undefined
      },
    }
    const verdict = await shake(framed, role, side, timeoutMs)
    this.#shaking.delete(framed)
    const current = !this.#stopped && this.#init.boot() === localBoot
    // The mark may have risen during the handshake [close-links-with-mark].
    if (verdict.kind === 'open' && current && verdict.newestVersion >= this.#init.markedVersion()) {
      links.activate(
        new Link({
          peer,
          remote: verdict.remote,
          newestVersion: verdict.newestVersion,
          localBoot,
          connection,
          stream: framed,
          events: this.#init.events,
        }),
      )
      this.#dialler.linkOpened()
    } else {
      const farewell = this.#farewell(framed, connection, verdict)
      this.#farewells.add(farewell)
      void farewell.then(() => this.#farewells.delete(farewell))
    }
    unlock?.()
    if (verdict.kind === 'failed') this.#init.debug(`handshake with ${peer}: ${verdict.detail}`)
    if (verdict.kind === 'refused') {
      if (verdict.code === 'EXPELLED' && verdict.by === 'them') this.#init.trust.expelledBy(peer)
      this.#init.refused(
        peer,
        verdict.code,
        `peer ${peer} at ${connection.remoteAddr} ${verdict.by === 'us' ? 'was refused' : 'refused us'}: ${refusalText[verdict.code]}`,
      )
    }
    return verdict
  }

  /** [reason-before-close]: the refusing side waits until the other one has read the reason and closes the connection. */
  async #farewell(framed: FramedStream, connection: Connection, verdict: HandshakeVerdict): Promise<void> {
    const { self } = this.#init
    const ours =
      (verdict.kind === 'refused' && verdict.by === 'us') ||
      (verdict.kind === 'duplicate' && compareIds(self, connection.remotePeer.toString()) < 0)
    if (ours) {
      const wait = new Promise<void>((resolve) => setTimeout(resolve, FAREWELL_MS).unref())
      await Promise.race([framed.ended, wait])
    }
    framed.close({ kind: 'local', detail: verdict.kind })
    this.#leave(connection)
  }

  /** Closes a connection unless a link or another handshake uses it. */
  #leave(connection: Connection): void {
    const peer = peerOf(connection)
    if (this.#init.isControl(connection)) return
    if (this.#init.links.get(peer)?.connection === connection || this.#shakingWith(peer).length > 0) return
    connection
      .close({ signal: AbortSignal.timeout(CLOSE_TIMEOUT_MS) })
      .catch((error: Error) => connection.abort(error))
  }

  /** [close-linkless-connection] */
  #watch(connection: Connection): void {
    const timer = setTimeout(() => this.#leave(connection), CONNECTION_GRACE_MS)
    timer.unref()
    connection.addEventListener('close', () => clearTimeout(timer), { once: true })
  }
}

const peerOf = ({ remotePeer }: Connection): PeerId => peerId(remotePeer.toString())
const isCircuit = (address: Multiaddr): boolean => relayOf(address) !== undefined

const failed = (where: string, code: TransportError['code'], why: string): DialOutcome => ({
  kind: 'failed',
  error: new TransportError(code, `${where}: ${why}`),
  late: why.includes(NO_ANSWER),
})

const ITSELF =
  'that is this peer itself (to bootstrap a mesh, start it without an address to join, or with "expect")'
export const metItself = (attempt: DialOutcome): boolean =>
  attempt.kind === 'failed' && attempt.error.message.includes(ITSELF)

const SOMETHING_ELSE = 'something else than actor-mesh listens there'

const dialFailure = (error: unknown): string => {
  const errors = error instanceof AggregateError ? error.errors : [error]
  const texts = errors.map((one: unknown) => {
    // A WebSocket fails with an event that names no cause.
    if (one instanceof Error && one.cause instanceof Event)
      return 'no WebSocket opens there; check the peer, its proxy and its certificate'
    const text = messageOf(one)
    if (text.includes('No transport available')) return NO_TRANSPORT
    if (text.includes('ECONNREFUSED')) return 'connection refused'
    if (/EHOSTUNREACH|ENETUNREACH/.test(text)) return 'the network knows no way there'
    if (/does not match expected remote peer/.test(text)) return ANOTHER_PEER
    if (/newline|message length|handshake stage/.test(text)) return SOMETHING_ELSE
    if (/ECONNRESET|Unexpected EOF/.test(text)) return 'the connection was closed at once'
    if (/ENOTFOUND|EAI_AGAIN/.test(text)) return 'unknown host'
    if (/abort|timeout|timed out|could not connect to ws/i.test(text)) return NO_ANSWER
    if (/dial self/i.test(text)) return ITSELF
    return text
  })
  return [...new Set(texts)].join(', ')
}
