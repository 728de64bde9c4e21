import {
  type Libp2p,
  type PeerInfo,
  type Startable,
  serviceCapabilities,
  type Transport,
} from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import type { Multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2pOptions } from 'libp2p'
import { isError } from '../../../checkpoint/realms.ts'
import { AddressFilter } from './address-lists.ts'
import { inWords, relayOf } from './addresses.ts'
import { messageOf, NO_TRANSPORT, TransportError } from './errors.ts'
import type { Gossip } from './gossip.ts'
import type { PeerPrivateKey } from './identity.ts'
import { NEGOTIATION_TIMEOUT_MS } from './limits.ts'
import type { Circuits } from './links/circuits.ts'
import type { Dial } from './links/dialling.ts'
import { inOnePiece } from './links/fewer-writes.ts'
import type { SocketGate } from './links/gate.ts'
import { type Guards, guarded, packageOf } from './links/guarded.ts'
import { calmYamux } from './links/muxer.ts'
import { cheaperNoise } from './links/noise.ts'
import { privateMembers } from './private-members.ts'
import { rehearse } from './rehearsal.ts'

/** libp2p's own limits cannot tell members from unauthenticated peers. The gate does that before (links/gate.ts). */
const MANY_CONNECTIONS = {
  inboundConnectionThreshold: 1_000,
  maxIncomingPendingConnections: 1_000,
  maxConnections: 4_000,
}

export interface TransportFactory {
  (components: never): object
  /** Imports the transport's library, before the factory is called. */
  readonly load?: () => Promise<void>
}

export interface NodeInit {
  readonly identity: PeerPrivateKey
  readonly listen: readonly Multiaddr[]
  /** Is called just before each listener binds its port. */
  beforeListening?(): void
  readonly gossip: Gossip
  readonly gate: SocketGate
  /** Default: every address may be dialled. */
  readonly filter?: AddressFilter
  readonly circuits?: Circuits
  /** Besides TCP. */
  readonly transports?: readonly TransportFactory[]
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
  /** Whether a transport understands the address. */
  canDial(address: Multiaddr): boolean
  /** Gives the mDNS service another name, if there is one. */
  renameService(serviceTag: string): Promise<void>
}

/** The used parts of libp2p's transport manager. */
interface Transports {
  dialTransportForMultiaddr(address: Multiaddr): Transport | undefined
  dial: Dial
}

/** Where a rehearsal listens. */
const LOOPBACK = { '@libp2p/tcp': '/ip4/127.0.0.1/tcp/0', '@libp2p/websockets': '/ip4/127.0.0.1/tcp/0/ws' }

/** What each connection passes through. */
const layersOf = (factories: readonly TransportFactory[], guards: Guards) =>
  ({
    transports: factories.map(
      (create) => (components) => guarded(create(components as never) as Transport, guards),
    ),
    connectionEncrypters: [(components) => inOnePiece(cheaperNoise(components))],
    streamMuxers: [calmYamux],
    connectionMonitor: { enabled: false },
  }) satisfies Libp2pOptions

/** Throws PORT_IN_USE or BAD_ADDRESS if it cannot listen, and CHANGED_LIBP2P. */
export const startLibp2p = async (init: NodeInit): Promise<StartedNode> => {
  const discovery = init.mdns && (await mdnsDiscovery(init.mdns))
  let transports: Transports | undefined // made by createLibp2p
  const { gate, circuits, filter = new AddressFilter({}), transports: added = [] } = init
  for (const { load } of added) await load?.()
  const listeners = new Map<string, () => readonly Multiaddr[]>()
  const guards: Guards = {
    gate,
    filter,
    listens: (address, actual) => {
      init.beforeListening?.()
      listeners.set(address.toString(), actual)
    },
  }
  // In a worker of node:cluster, the port would otherwise belong to the primary, and say nothing about this process.
  const listenOpts = { exclusive: true } as object
  const factories = [tcp({ dialOpts: { lookup: filter.lookUp } as object, listenOpts }), ...added]
  const rehearsals: (() => Promise<void>)[] = []
  const notingPackage = (create: TransportFactory) => (components: never) => {
    const transport = checked(create(components))
    const known = packageOf(transport)
    if (known) rehearsals.push(() => rehearse(LOOPBACK[known], (own) => layersOf([create], own)))
    return transport
  }
  const node = await createLibp2p({
    start: false,
    privateKey: init.identity,
    addresses: { listen: init.listen.map((address) => address.toString()) },
    ...layersOf(factories.map(notingPackage), guards),
    ...(discovery === undefined ? {} : { peerDiscovery: [discovery.create] }),
    connectionManager: {
      ...MANY_CONNECTIONS,
      reconnectRetries: 0,
      outboundStreamProtocolNegotiationTimeout: NEGOTIATION_TIMEOUT_MS,
    },
    services: {
      // gossipsub requires this service. The handshake of a link does its work, and the real one would tell every
      // unauthenticated peer the addresses of this peer.
      identify: () => ({ [serviceCapabilities]: ['@libp2p/identify'] }),
      gossip: init.gossip.service,
      ...(circuits && { relay: circuits.relay, circuits: circuits.ends }),
      transports: ({ transportManager }: { transportManager: object }) => {
        transports = privateMembers<Transports>(transportManager, 'libp2p', {
          dialTransportForMultiaddr: 'function',
          dial: 'function',
        })
        return {}
      },
    },
  })
  for (const run of rehearsals) await run() // [changed-libp2p-fails-start]
  try {
    await node.start()
  } catch (error) {
    throw listenError(error, init.listen)
  }
  // libp2p says nothing of such an address if it can listen on another one.
  const unknown = init.listen.find((address) => !listeners.has(address.toString()))
  if (unknown !== undefined) {
    await node.stop()
    throw noTransport(inWords(unknown))
  }
  // libp2p would remember every identity that ever connected.
  node.addEventListener('peer:disconnect', ({ detail }) => void node.peerStore.delete(detail).catch(() => {}))
  return {
    node,
    listening: () => init.listen.map((address) => listeners.get(address.toString())?.() ?? []),
    connect: (target, options) =>
      (circuits && relayOf(target) ? circuits : transports!).dial(target, options),
    canDial: (address) => transports!.dialTransportForMultiaddr(address) !== undefined,
    renameService: async (serviceTag) => discovery?.rename(serviceTag),
  }
}

function checked(made: object | undefined): Transport {
  if (made !== undefined && 'dial' in made) return made as Transport
  throw new TransportError(
    'BAD_ADDRESS',
    'an entry of "transports" makes no libp2p transport: write [webSockets()], with the parentheses',
  )
}

const noTransport = (where: string): TransportError =>
  new TransportError('BAD_ADDRESS', `cannot listen on ${where}: ${NO_TRANSPORT}`)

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
  if (text.includes('UnsupportedListenAddressError')) return noTransport(list)
  if (isError(error) && error.name.startsWith('UnsupportedListenAddress')) {
    return new TransportError('BAD_ADDRESS', `cannot listen on ${list}: ${messageOf(error)}`, {
      cause: error,
    })
  }
  return error
}

type MdnsService = Pick<Startable, 'start' | 'stop'> & { serviceTag: string }

/** Loaded on demand, because most peers do not use mDNS. Reports every answer; libp2p would report only the first one. */
const mdnsDiscovery = async (init: NonNullable<NodeInit['mdns']>) => {
  const { mdns } = await import('@libp2p/mdns')
  const create = mdns({ serviceTag: init.serviceTag })
  let service: MdnsService | undefined
  let renaming = Promise.resolve()
  return {
    create: (components: Parameters<typeof create>[0]) => {
      const discovery = create(components)
      discovery.addEventListener('peer', (event) => init.found(event.detail))
      service = privateMembers<MdnsService>(discovery, '@libp2p/mdns', {
        serviceTag: 'string',
        start: 'function',
        stop: 'function',
      })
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
