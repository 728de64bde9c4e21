// Configures libp2p: TCP, noise, yamux, gossip, and mDNS if requested. Its dialler, its redialler and its
// connection monitor are not used, because they give up, or notice losses too late.

import type { Server } from 'node:net'
import {
  type Libp2p,
  type Listener,
  type PeerInfo,
  type Startable,
  serviceCapabilities,
  type Transport,
  type Upgrader,
} from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import type { Multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { isError } from '../../checkpoint/realms.ts'
import { inWords } from './addresses.ts'
import { messageOf, TransportError } from './errors.ts'
import type { Gossip } from './gossip.ts'
import type { Identity } from './identity.ts'
import { NEGOTIATION_TIMEOUT_MS } from './limits.ts'
import type { Dial } from './links/dialling.ts'
import { inOnePiece } from './links/fewer-writes.ts'
import type { Gate } from './links/gate.ts'
import { noteLocalAddress } from './links/local-addresses.ts'
import { calmYamux } from './links/muxer.ts'
import { cheaperNoise } from './links/noise.ts'
import { distrust } from './links/strangers.ts'
import { lookUp } from './names.ts'

/** libp2p's own limits cannot tell members from strangers. The gate does that before (links/gate.ts). */
const MANY_CONNECTIONS = {
  inboundConnectionThreshold: 1_000,
  maxIncomingPendingConnections: 1_000,
  maxConnections: 4_000,
}

export interface NodeInit {
  readonly identity: Identity
  readonly listen: readonly Multiaddr[]
  readonly gossip: Gossip
  readonly gate: Gate
  /** Undefined if mDNS is off. */
  readonly mdns?: { readonly serviceTag: string; found(peer: PeerInfo): void }
}

export interface StartedNode {
  readonly node: Libp2p
  /**
   * For each given address, the addresses where this node listens now, with wildcards replaced by those of the
   * machine's interfaces. libp2p's own `getMultiaddrs` leaves out public addresses until a service on the internet has
   * confirmed them. A peer with only a public address would then announce none.
   */
  listening(): readonly (readonly Multiaddr[])[]
  /** Connects to one address at once. libp2p's own queue would combine all dials of the same peer. */
  readonly connect: Dial
  /** Gives the mDNS service another name, if there is one. */
  renameService(serviceTag: string): Promise<void>
}

/** The used parts of libp2p's transport manager. */
interface Transports {
  getListeners(): readonly { getAddrs(): Multiaddr[] }[]
  dial: Dial
}

/** Throws PORT_IN_USE or BAD_ADDRESS if it cannot listen. */
export const startLibp2p = async (init: NodeInit): Promise<StartedNode> => {
  const discovery = init.mdns && (await mdnsDiscovery(init.mdns))
  let transports: Transports | undefined // made by createLibp2p
  const node = await createLibp2p({
    start: false,
    privateKey: init.identity,
    addresses: { listen: init.listen.map((address) => address.toString()) },
    transports: [
      (components) => behind(init.gate, tcp({ dialOpts: { lookup: lookUp } as object })(components)),
    ],
    connectionEncrypters: [(components) => inOnePiece(cheaperNoise(components))],
    streamMuxers: [calmYamux],
    ...(discovery === undefined ? {} : { peerDiscovery: [discovery.create] }),
    connectionMonitor: { enabled: false },
    connectionManager: {
      ...MANY_CONNECTIONS,
      reconnectRetries: 0,
      outboundStreamProtocolNegotiationTimeout: NEGOTIATION_TIMEOUT_MS,
    },
    services: {
      // gossipsub requires this service. The handshake of a link does its work, and the real one would tell every stranger
      // the addresses of this peer.
      identify: () => ({ [serviceCapabilities]: ['@libp2p/identify'] }),
      gossip: init.gossip.service,
      transports: ({ transportManager }: { transportManager: Transports }) => {
        transports = transportManager
        return {}
      },
    },
  })
  try {
    await node.start()
  } catch (error) {
    throw listenError(error, init.listen)
  }
  // libp2p would remember every identity that ever connected.
  node.addEventListener('peer:disconnect', ({ detail }) => void node.peerStore.delete(detail).catch(() => {}))
  return {
    node,
    listening: () => transports?.getListeners().map((listener) => listener.getAddrs()) ?? [],
    connect: (target, options) => transports!.dial(target, options),
    renameService: async (serviceTag) => discovery?.rename(serviceTag),
  }
}

/** Unlike libp2p's connection gater, this also sees dials of addresses without a peer ID. */
const distrusting = (upgrader: Upgrader): Upgrader =>
  Object.assign(Object.create(upgrader), {
    upgradeInbound: (connection, options) =>
      upgrader.upgradeInbound(distrust(noteLocalAddress(connection)), options),
    upgradeOutbound: (connection, options) =>
      upgrader.upgradeOutbound(distrust(noteLocalAddress(connection)), options),
  } satisfies Partial<Upgrader>)

/** Puts the limits for strangers between TCP and libp2p. The server of a listener is not part of its interface. */
function behind(gate: Gate, transport: Transport): Transport {
  const { createListener, dial } = transport
  transport.dial = (target, options) =>
    dial.call(transport, target, { ...options, upgrader: distrusting(options.upgrader) })
  transport.createListener = (options) => {
    const upgrader = distrusting(options.upgrader)
    const listener = createListener.call(transport, { ...options, upgrader }) as Listener & {
      readonly server: Server
    }
    const { close } = listener
    gate.guard(listener.server)
    listener.close = (...args) => {
      gate.clear()
      return close.apply(listener, args)
    }
    return listener
  }
  return transport
}

/** libp2p reports all failed addresses in one text, which contains the codes of the operating system. */
const listenError = (error: unknown, listen: readonly Multiaddr[]): unknown => {
  const text = isError(error) ? error.message : String(error)
  const list = listen.map(inWords).join(', ')
  if (text.includes('EADDRINUSE')) {
    return new TransportError(
      'PORT_IN_USE',
      `cannot listen on ${list}: the port is in use; stop the other process or listen on another port`,
      { cause: error },
    )
  }
  if (/EADDRNOTAVAIL|ENOTFOUND|EAI_AGAIN/.test(text)) {
    return new TransportError(
      'BAD_ADDRESS',
      `cannot listen on ${list}: this machine has no such address; use one of its own, or 0.0.0.0 for all`,
      { cause: error },
    )
  }
  if (text.includes('EACCES')) {
    return new TransportError(
      'BAD_ADDRESS',
      `cannot listen on ${list}: permission denied; use a port above 1023`,
      { cause: error },
    )
  }
  if (isError(error) && error.name.startsWith('UnsupportedListenAddress')) {
    return new TransportError('BAD_ADDRESS', `cannot listen on ${list}: ${messageOf(error)}`, {
      cause: error,
    })
  }
  return error
}

/** Loaded on demand, because most peers do not use mDNS. Reports every answer; libp2p would report only the first one. */
const mdnsDiscovery = async (init: NonNullable<NodeInit['mdns']>) => {
  const { mdns } = await import('@libp2p/mdns')
  const create = mdns({ serviceTag: init.serviceTag })
  let service: (Startable & { serviceTag: string }) | undefined
  let renaming = Promise.resolve()
  return {
    create: (components: Parameters<typeof create>[0]) => {
      const discovery = create(components)
      discovery.addEventListener('peer', (event) => init.found(event.detail))
      service = discovery as typeof discovery & typeof service // The name is not part of its interface.
      return discovery
    },
    rename: (serviceTag: string): Promise<void> => {
      renaming = renaming.then(async () => {
        if (service === undefined || service.serviceTag === serviceTag) return
        await service.stop()
        service.serviceTag = serviceTag
        await service.start()
      })
      return renaming
    },
  }
}
