// Connections through a member, for peers that cannot dial each other: libp2p's circuit relay (docs/adr/0010). Every
// peer is a relay for those with a direct link to it. A circuit is a connection like any other, with its own encryption
// and its own handshake, so the relay can neither read nor forge what passes.
//
// - [relay-only-members] A relay serves only members, at both ends, and only on the connections of their direct links.
//   Otherwise unauthenticated peers reach peers behind firewalls.
// - [link-is-reservation] A direct link is the reservation. So nothing expires, and a relay is ready before anybody
//   needs it.
// - [circuit-over-direct-link] A peer accepts circuits only over its direct links. Their other end is unauthenticated until
//   its handshake.
// - [bounded-relay-buffer] A relay holds only what is on its way. The windows of the streams inside the circuit limit
//   that.

import { setMaxListeners } from 'node:events'
import {
  type CircuitRelayServerComponents,
  type CircuitRelayService,
  type CircuitRelayTransportComponents,
  circuitRelayServer,
  circuitRelayTransport,
} from '@libp2p/circuit-relay-v2'
import type { Connection, Stream, StreamHandler, StreamHandlerOptions, Transport } from '@libp2p/interface'
import { type PeerId, peerId } from '../../../../mesh/ids.ts'
import { MAX_CIRCUITS } from '../limits.ts'
import type { Dial } from './dialling.ts'
import { distrusting } from './guarded.ts'

export interface CircuitsInit {
  /** The connection of the link to that peer, if it is a direct one. */
  direct(peer: PeerId): Connection | undefined
  isMember(peer: PeerId): boolean
}

export class Circuits {
  readonly #init: CircuitsInit
  #relay: CircuitRelayService | undefined
  #dial: Dial | undefined

  constructor(init: CircuitsInit) {
    this.#init = init
  }

  /** The libp2p service for the middle of circuits. */
  readonly relay = (components: CircuitRelayServerComponents): CircuitRelayService => {
    const { direct, isMember } = this.#init
    const ofMember = (peer: PeerId) => (isMember(peer) ? direct(peer) : undefined) // [relay-only-members]
    this.#relay = circuitRelayServer({
      maxInboundHopStreams: MAX_CIRCUITS,
      maxOutboundHopStreams: MAX_CIRCUITS,
      maxOutboundStopStreams: MAX_CIRCUITS,
    })(
      withParts(components, {
        ...confined(components, ofMember),
        connectionGater: { denyInboundRelayReservation: () => true }, // [link-is-reservation]
      }),
    )
    return this.#relay
  }

  /** The libp2p service for their ends. It is not among the transports, because no address leads to a circuit. */
  readonly ends = (components: CircuitRelayTransportComponents): Transport => {
    const upgrader = distrusting(components.upgrader) // [circuit-over-direct-link]
    const transport = circuitRelayTransport({ maxInboundStopStreams: MAX_CIRCUITS })(
      withParts(components, {
        ...confined(components, this.#init.direct),
        upgrader,
        transportManager: { listen: async () => {} }, // [link-is-reservation]: it would ask for a reservation.
      }),
    )
    this.#dial = (target, options) => transport.dial(target, { ...options, upgrader })
    return transport
  }

  readonly dial: Dial = (target, options) => this.#dial!(target, options)

  /** A link has opened on this connection [link-is-reservation]. Without a `limit`, circuits have none in bytes or time. */
  reserve({ remotePeer, remoteAddr }: Connection): void {
    const signal = Object.assign(new AbortController().signal, { reset: () => {}, clear: () => {} })
    setMaxListeners(MAX_CIRCUITS, signal)
    this.#relay?.reservations.set(remotePeer, { addr: remoteAddr, expiry: NEVER, signal })
  }

  /** Its link has closed. Circuits end with the connection. */
  unreserve({ remotePeer }: Connection): void {
    this.#relay?.reservations.delete(remotePeer)
  }
}

/** The last date that JavaScript has. */
const NEVER = new Date(8.64e15)

/** A view of an object with some other members. The object itself stays as it is. */
const withParts = <Whole extends object>(whole: Whole, parts: object): Whole =>
  Object.create(whole, Object.getOwnPropertyDescriptors(parts))

/** Components with which a service sees only these connections, gets streams only from them, and dials nobody. */
function confined(
  { registrar }: Pick<CircuitRelayServerComponents, 'registrar'>,
  connectionOf: CircuitsInit['direct'],
) {
  const of = (peer: object) => connectionOf(peerId(String(peer)))
  const guarded =
    (handler: StreamHandler): StreamHandler =>
    (stream, connection) =>
      of(connection.remotePeer) === connection
        ? handler(withOneReader(stream), connection)
        : stream.abort(new Error('relays are for members of the mesh'))
  return {
    registrar: withParts(registrar, {
      handle: (protocol: string, handler: StreamHandler, options?: StreamHandlerOptions) =>
        registrar.handle(protocol, guarded(handler), options),
    }),
    connectionManager: {
      getConnections: (peer: object) => [of(peer) ?? []].flat(),
      openConnection: () => Promise.reject(new Error('the relay has no direct link')),
    },
  }
}

/**
 * [bounded-relay-buffer]: the relay of circuit-relay-v2 4.2 attaches two queues to the dialler's stream, and reads only
 * the first. The second would keep every byte for as long as the circuit lasts. So it gets a view of the stream, which
 * takes one reader only.
 */
function withOneReader(stream: Stream): Stream {
  const addEventListener = (...args: Parameters<Stream['addEventListener']>): void => {
    if (args[0] !== 'message' || stream.listenerCount('message') === 0) stream.addEventListener(...args)
  }
  // Not `withParts`, because a stream has private fields.
  return new Proxy(stream, {
    get(_, name) {
      const member = name === 'addEventListener' ? addEventListener : Reflect.get(stream, name)
      return typeof member === 'function' && name !== 'log' ? member.bind(stream) : member
    },
  })
}
