// Puts the address lists and the limits for unauthenticated peers between libp2p and a transport: TCP, or one that the
// app added.

import { Server, Socket } from 'node:net'
import type { MultiaddrConnection, Transport, Upgrader } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { AddressFilter } from '../address-lists.ts'
import { hostOf, isPlainTcp, tcpTarget } from '../addresses.ts'
import { GREETING_COST, HTTP_GREETING_COST } from '../limits.ts'
import { privateMembers } from '../private-members.ts'
import type { SocketGate } from './gate.ts'
import { noteLocalAddress } from './local-addresses.ts'
import { distrust, type RawConnection } from './strangers.ts'

type FindSocket = (remote: Multiaddr) => Socket | undefined

/** The private members of each connection, for the transports that this package installs. Their listeners have a `server`. */
const CONNECTION_MEMBERS = {
  '@libp2p/tcp': { socket: Socket },
  '@libp2p/websockets': { websocket: 'object' },
} as const

type KnownTransport = keyof typeof CONNECTION_MEMBERS

/** Undefined for a transport of the app, which may lack those members. */
export function packageOf({ [Symbol.toStringTag]: name }: Transport): KnownTransport | undefined {
  return name in CONNECTION_MEMBERS ? (name as KnownTransport) : undefined
}

/** Unlike libp2p's connection gater, this also sees dials of addresses without a peer ID. */
export function distrusting(upgrader: Upgrader, known?: KnownTransport, findSocket?: FindSocket): Upgrader {
  const prepared = (given: MultiaddrConnection): MultiaddrConnection => {
    if (known) privateMembers<unknown>(given, known, CONNECTION_MEMBERS[known])
    const connection = given as RawConnection
    const socket = connection.socket ?? findSocket?.(connection.remoteAddr)
    // Without a listener, one malformed frame could end the process.
    connection.websocket?.addEventListener('error', () => connection.abort(new Error('the WebSocket failed')))
    noteLocalAddress(connection, socket)
    return distrust(connection, socket)
  }
  return Object.assign(Object.create(upgrader), {
    upgradeInbound: (connection, options) => upgrader.upgradeInbound(prepared(connection), options),
    upgradeOutbound: (connection, options) => upgrader.upgradeOutbound(prepared(connection), options),
  } satisfies Partial<Upgrader>)
}

export interface Guards {
  readonly gate: SocketGate
  readonly filter: AddressFilter
  /** A listener begins at that address. `actual` gives its addresses without wildcards. */
  listens(address: Multiaddr, actual: () => readonly Multiaddr[]): void
}

export function guarded(transport: Transport, { gate, filter, listens }: Guards): Transport {
  const { createListener, dial } = transport
  const known = packageOf(transport)
  transport.dial = async (target, options) => {
    await filter.checkDial(target)
    return await dial.call(transport, target, { ...options, upgrader: distrusting(options.upgrader, known) })
  }
  transport.createListener = (options) => {
    let findSocket: FindSocket | undefined
    const upgrader = distrusting(options.upgrader, known, (remote) => findSocket?.(remote))
    const { upgradeInbound } = upgrader
    // For transports without a TCP server, whose connections have not passed the gate.
    upgrader.upgradeInbound = async (connection, how) => {
      const host = hostOf(connection.remoteAddr)
      if (host === undefined || gate.allows(host)) return await upgradeInbound(connection, how)
      connection.abort(new Error('its address is excluded'))
    }
    const listener = createListener.call(transport, { ...options, upgrader })
    const { listen, close } = listener
    listener.listen = (address) => {
      if (known) privateMembers(listener, known, { server: Server })
      const { server } = listener as { readonly server?: unknown }
      if (server instanceof Server) {
        gate.guard(server, isPlainTcp(address) ? GREETING_COST : HTTP_GREETING_COST)
        findSocket = (remote) => gate.socketFrom(server, tcpTarget(remote))
      }
      listens(address, () => listener.getAddrs())
      return listen.call(listener, address)
    }
    listener.close = (...args) => {
      gate.clear()
      return close.apply(listener, args)
    }
    return listener
  }
  return transport
}
