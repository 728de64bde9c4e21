// Gossip: one gossipsub topic. The only file that knows gossipsub.
//
// - [gossip-after-handshake] gossipsub meets only peers that have passed the handshake. Its registrar reports a peer
//   when its link opens, on the connection of that link. Incoming streams on other connections wait until then. If the
//   stream of a new connection came in while the old link is still listed, the end of the old link would make gossipsub
//   forget the new subscription, and never publish to that peer again.
// - [gossip-is-signed] Every message has its publisher's signature. A member may forward one from a non-member, which the
//   protocol drops.
// - [reset-broken-gossip] For a peer with an open link, there must be a stream each way, and it must be subscribed.
//   Otherwise the streams of gossip are reset, which makes both sides begin again (`tick`). The connection stays,
//   because calls use it.
// - [gossip-listener-never-throws] The message listener never throws, because that would stall the peer's whole stream.
// - [newest-connection-gossips] A peer's new connection replaces its old one, which may still look open. The end of the
//   old one changes nothing.

import { type GossipSub, type GossipSubComponents, gossipsub, type Message } from '@libp2p/gossipsub'
import type { Connection, Stream, StreamHandler, Topology } from '@libp2p/interface'
import { CONNECTION_GRACE_MS, GOSSIP_PATIENT_TICKS, GOSSIP_RETRY_TICKS, MAX_GOSSIP_BYTES } from './limits.ts'
import { privateMembers } from './private-members.ts'

export interface GossipInit {
  /** `from`: the publisher, proven by its signature. */
  receive(from: string, bytes: Uint8Array): void
  /** Reports a problem. Safety never depends on gossip. */
  debug(text: string, error?: unknown): void
}

const TOPIC = 'actor-mesh/1'

export class Gossip {
  readonly #init: GossipInit
  readonly #open = new Map<string, { readonly connection: Connection; missing: number }>()
  readonly #topologies = new Map<string, Topology>()
  readonly #protocols = new Set<string>()
  readonly #waiting = new Set<() => void>()
  #pubsub: GossipSub | undefined
  #stopped = false

  constructor(init: GossipInit) {
    this.#init = init
  }

  /** The libp2p service. */
  readonly service = (components: GossipSubComponents): GossipSub => {
    this.#pubsub = gossipsub({
      // The mesh is small: one hop to everybody, and no error while nobody is there yet.
      floodPublish: true,
      // Without this, the signatures of all seven copies of a message are checked. gossipsub remembers the ID only for a
      // valid message, so a forged one cannot suppress the real one.
      fastMsgIdFn: ({ signature }) => Buffer.from(signature ?? []).toString('base64'),
      allowPublishToZeroTopicPeers: true,
      ignoreDuplicatePublishError: true,
      fallbackToFloodsub: false,
      emitSelf: false,
      globalSignaturePolicy: 'StrictSign',
      tagMeshPeers: false,
      maxInboundDataLength: MAX_GOSSIP_BYTES * 2,
      // All peers are members. Many of them on one machine are normal, and a busy one is no attacker. So there are no scores
      // whose decay would be worth a wake-up in every second.
      scoreParams: { IPColocationFactorWeight: 0, behaviourPenaltyWeight: 0, decayInterval: 60_000 },
    })({
      privateKey: components.privateKey,
      peerId: components.peerId,
      peerStore: components.peerStore,
      connectionManager: components.connectionManager,
      logger: components.logger,
      registrar: this.#gate(components.registrar),
    })
    // [newest-connection-gossips]: gossipsub would forget a peer when any of its streams fails, even one of an earlier
    // connection.
    const handlePeerReadStreamError = (error: Error, peer: object): void => {
      const open = this.#open.get(String(peer))
      // After a frame that it refuses, gossipsub reads no more, but the stream looks healthy. [reset-broken-gossip]
      // repairs a forgotten peer.
      if (open !== undefined && error.name.startsWith('Invalid')) this.#disconnect(open.connection)
    }
    privateMembers(this.#pubsub, '@libp2p/gossipsub', { handlePeerReadStreamError: 'function' })
    return Object.assign(this.#pubsub, { handlePeerReadStreamError })
  }

  /** After libp2p has started. */
  start(): void {
    this.#pubsub?.addEventListener('message', (event) => this.#message(event.detail))
    this.#pubsub?.subscribe(TOPIC)
  }

  publish(bytes: Uint8Array): void {
    const pubsub = this.#pubsub
    // Without a link there is no receiver, so the signing is saved.
    if (pubsub === undefined || this.#open.size === 0 || bytes.length > MAX_GOSSIP_BYTES) return
    pubsub
      .publish(TOPIC, bytes)
      .catch((error: unknown) => this.#init.debug('gossip was not published', error))
  }

  /** A link to the peer is open on this connection. */
  admit(connection: Connection): void {
    if (this.#isOpen(connection)) return
    const peer = connection.remotePeer.toString()
    const old = this.#open.get(peer)
    if (old !== undefined) this.dismiss(old.connection) // [newest-connection-gossips]
    this.#open.set(peer, { connection, missing: 0 })
    this.#settle()
    this.#connect(connection)
  }

  dismiss(connection: Connection): void {
    if (!this.#isOpen(connection)) return // [newest-connection-gossips]
    this.#open.delete(connection.remotePeer.toString())
    this.#disconnect(connection)
  }

  /** [reset-broken-gossip] */
  tick(): void {
    const subscribed = new Set(this.#pubsub?.getSubscribers(TOPIC).map(String))
    for (const [peer, open] of this.#open) {
      const { connection } = open
      const streams = connection.streams.filter((stream) => this.#isOurs(stream))
      const working = streams.filter(({ writeStatus }) => writeStatus === 'writable')
      const healthy = subscribed.has(peer) && new Set(working.map(({ direction }) => direction)).size === 2
      open.missing = healthy ? 0 : open.missing + 1
      if (open.missing % GOSSIP_RETRY_TICKS !== GOSSIP_PATIENT_TICKS) continue
      this.#init.debug(`gossip with ${peer} begins again`)
      for (const stream of streams) this.#guard(() => stream.abort(new Error('gossip begins again')))
      this.#disconnect(connection)
      this.#connect(connection)
    }
  }

  /** Before libp2p stops. */
  stop(): void {
    this.#open.clear()
    this.#stopped = true
    this.#settle()
  }

  #connect(connection: Connection): void {
    for (const topology of new Set(this.#topologies.values())) {
      this.#guard(() => topology.onConnect?.(connection.remotePeer, careful(connection)))
    }
  }

  #disconnect(connection: Connection): void {
    for (const topology of new Set(this.#topologies.values()))
      this.#guard(() => topology.onDisconnect?.(connection.remotePeer))
  }

  #guard(action: () => void): void {
    try {
      action()
    } catch (error) {
      this.#init.debug('gossipsub failed', error)
    }
  }

  /** [gossip-after-handshake] */
  #gate(registrar: GossipSubComponents['registrar']): GossipSubComponents['registrar'] {
    const topologies = this.#topologies
    return {
      getProtocols: () => registrar.getProtocols(),
      getHandler: (protocol) => registrar.getHandler(protocol),
      getTopologies: () => [],
      use: registrar.use.bind(registrar),
      unuse: registrar.unuse.bind(registrar),
      getMiddleware: (protocol) => registrar.getMiddleware(protocol),
      unhandle: (protocols, options) => registrar.unhandle(protocols, options),
      handle: (protocol, handler, options) => {
        this.#protocols.add(protocol)
        return registrar.handle(
          protocol,
          (stream, connection) => this.#incoming(stream, connection, handler),
          options,
        )
      },
      register: async (protocol, topology) => {
        topologies.set(protocol, topology)
        return protocol
      },
      unregister: (id) => void topologies.delete(id),
    }
  }

  async #incoming(stream: Stream, connection: Connection, handler: StreamHandler): Promise<void> {
    if (this.#isOpen(connection) || (await this.#admitted(connection))) {
      if (stream.status === 'open') await handler(stream, careful(connection))
    } else stream.abort(new Error('gossip is for members of the mesh'))
  }

  #isOpen(connection: Connection): boolean {
    return this.#open.get(connection.remotePeer.toString())?.connection === connection
  }

  #isOurs(stream: Stream): boolean {
    return stream.status === 'open' && this.#protocols.has(stream.protocol)
  }

  #admitted(connection: Connection): Promise<boolean> {
    return new Promise((resolve) => {
      const finish = (): void => {
        clearTimeout(timer)
        this.#waiting.delete(check)
        resolve(this.#isOpen(connection))
      }
      const check = (): void => {
        if (this.#stopped || this.#isOpen(connection) || connection.status !== 'open') finish()
      }
      const timer = setTimeout(finish, CONNECTION_GRACE_MS)
      timer.unref()
      this.#waiting.add(check)
    })
  }

  #settle(): void {
    for (const check of [...this.#waiting]) check()
  }

  #message(message: Message): void {
    try {
      if (message.topic === TOPIC && message.type === 'signed')
        this.#init.receive(message.from.toString(), message.data) // [gossip-is-signed]
    } catch (error) {
      this.#init.debug('a gossip message was dropped', error) // [gossip-listener-never-throws]
    }
  }
}

/**
 * Wraps a connection so that its `newStream` never resolves with a stream that has already ended. gossipsub listens for
 * the end too late, so it would keep such a stream for ever, and open no other one to that peer.
 */
const careful = (connection: Connection): Connection => {
  const newStream: Connection['newStream'] = async (protocols, options) => {
    const stream = await connection.newStream(protocols, options)
    if (stream.status !== 'open') throw new Error(`the stream was ${stream.status} before it was used`)
    return stream
  }
  return new Proxy(connection, {
    get: (target, key) => {
      if (key === 'newStream') return newStream
      const value: unknown = Reflect.get(target, key, target)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}
