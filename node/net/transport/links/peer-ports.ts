// The ports at which a TCP probe says something about a peer's process (probe.ts). The address of a peer behind a
// router leads to some other machine here, or even to this one. What accepts or refuses there proves nothing.
//
// - [probe-verified-address] An announced address counts if the peer's link has its other end at that host, or if the
//   peer has answered there with its key. Otherwise a neighbour with the same private address answers for the peer.
// - [probe-only-plain-tcp] Only plain TCP counts. A proxy in front of a WebSocket accepts for a dead peer, and refuses
//   for a live one.
// - [no-probe-behind-relay] A peer with a relayed link has no such port: it was dialled in vain. Otherwise the loss of
//   a relay looks like the end of the peers behind it.

import type { Connection } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { PeerId } from '../../../../mesh/ids.ts'
import { dialable, hostOf, isPlainTcp, type TcpTarget, tcpTarget } from '../addresses.ts'
import { MAX_DIAL_PATIENCE } from '../limits.ts'
import { type Dial, Dialler } from './dialling.ts'
import type { Link } from './link.ts'

interface Ports {
  addresses: readonly Multiaddr[]
  /** The dial that verifies an announced address. */
  search?: Promise<void>
}

export class PeerPorts {
  readonly #dialler: Dialler
  /** As of each peer's last link. */
  readonly #ports = new Map<PeerId, Ports>()

  constructor(dial: Dial) {
    this.#dialler = new Dialler(dial, () => false)
  }

  opened({ peer, relay, remote, connection: { remoteAddr } }: Link): void {
    const announced = relay === undefined ? dialable(peer, remote.addresses).filter(isPlainTcp) : [] // [probe-only-plain-tcp], [no-probe-behind-relay]
    const ports: Ports = { addresses: announced.filter((address) => isAtEnd(address, remoteAddr)) } // [probe-verified-address]
    this.#ports.set(peer, ports)
    if (ports.addresses.length > 0 || announced.length === 0) return
    const answered = (connection: Connection): void => {
      ports.addresses = [connection.remoteAddr]
      connection.abort(new Error('only the key was asked for'))
    }
    ports.search = this.#dialler.connect(announced, MAX_DIAL_PATIENCE).then(answered, () => {})
  }

  /** Undefined if the peer never had a link. */
  of(peer: PeerId): readonly TcpTarget[] | undefined {
    return this.#ports.get(peer)?.addresses.flatMap((address) => tcpTarget(address) ?? [])
  }

  /** Whether each peer is verified at an address that it announces, so that no router seems to be in the way. */
  async areAllKnown(peers: readonly PeerId[]): Promise<boolean> {
    const all = peers.flatMap((peer) => this.#ports.get(peer) ?? [])
    await Promise.all(all.map(({ search }) => search))
    return all.every(({ addresses }) => addresses.length > 0)
  }

  forget(peer: PeerId): void {
    this.#ports.delete(peer)
  }

  stop(): void {
    this.#dialler.stop()
  }
}

const isAtEnd = (address: Multiaddr, end: Multiaddr): boolean =>
  isPlainTcp(end) && hostOf(address) === hostOf(end)
