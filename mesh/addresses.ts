// The addresses of peers: which ones go to disk, and which peers to stay connected to.

import { isAttached, type PeerId } from './ids.ts'
import type { Pointer, StoreHardState } from './log-types.ts'
import { isLost } from './membership/facts.ts'
import type { Member } from './membership/types.ts'
import type { MeshParts } from './parts.ts'
import type { PeerEntry, RegistryState } from './registry/types.ts'

/** The inputs that decide which peers to connect to. Each of them is a new object after a change. */
interface AddressInputs {
  readonly members: readonly Member[]
  readonly pointer: Pointer | undefined
  readonly registry: RegistryState | undefined
  /** Stays the same object through most changes of the registry. */
  readonly peers: readonly PeerEntry[]
}

type WantedPeers = ReadonlyMap<PeerId, readonly string[]>

export class Addresses {
  readonly #parts: MeshParts
  readonly #onDisk: Map<PeerId, string>
  #seen: AddressInputs | undefined
  #wanted: WantedPeers | undefined

  constructor(parts: MeshParts, stored: StoreHardState['peers']) {
    this.#parts = parts
    this.#onDisk = new Map(
      Object.entries(stored).map(([peer, addresses]) => [peer as PeerId, addresses.join(' ')]),
    )
  }

  /** Stores addresses and updates the wanted connections, if their inputs have changed. */
  tick(): void {
    const { membership, pointers, follower } = this.#parts
    const members = membership.members()
    const pointer = pointers.current
    const registry = follower.state
    const seen = this.#seen
    const isUnmoved = seen !== undefined && seen.pointer === pointer && seen.registry === registry
    if (isUnmoved && seen.members === members) return
    const same = seen !== undefined && seen.pointer === pointer && areReachedAlike(seen.members, members)
    const peers = isUnmoved ? seen.peers : [...(registry?.peers.values() ?? [])]
    this.#seen = { members, pointer, registry, peers }
    if (same && peers.length === seen.peers.length && peers.every((entry, i) => entry === seen.peers[i]))
      return
    this.#remember(this.#seen)
    this.#want(this.#seen)
  }

  /**
   * Stores where peers were last reachable, so that a whole mesh can find itself again after a stop. Absent peers
   * without a place in the registry are not stored: this peer would look for them for ever.
   */
  #remember({ members, registry }: AddressInputs): void {
    const { env, membership } = this.#parts
    const changed: Record<PeerId, readonly string[]> = {}
    for (const { peer, liveness, description } of members) {
      const hasLeft = isLost(liveness) && registry?.peers.has(peer) === false
      const addresses = liveness === 'alive' ? description.addresses : []
      if (peer === env.self || (addresses.length === 0 && !hasLeft)) continue
      const text = addresses.join(' ')
      if ((this.#onDisk.get(peer) ?? '') === text) continue
      this.#onDisk.set(peer, text)
      changed[peer] = addresses
    }
    // Forget peers that left while this peer was away, or after its view had forgotten them. An admitted peer's registry
    // is recent.
    if (registry?.boots.get(env.boot)?.status === 'live')
      for (const [peer, text] of this.#onDisk) {
        if (text === '' || registry.peers.has(peer) || membership.get(peer)) continue
        this.#onDisk.set(peer, '')
        changed[peer] = []
      }
    if (Object.keys(changed).length > 0) env.persist({ peers: changed }, () => {})
  }

  /**
   * Stays connected to all known peers that did not leave. While a peer is away, any source may have its newest
   * address, so all of these addresses are tried. Once the peer is here, only its own are used.
   */
  #want({ members, pointer, peers, registry }: AddressInputs): void {
    const { env } = this.#parts
    const wanted = new Map<PeerId, readonly string[]>()
    const add = (peer: PeerId, addresses: readonly string[]): void => {
      wanted.set(peer, [...new Set([...addresses, ...(wanted.get(peer) ?? [])])])
    }
    for (const [peer, addresses] of Object.entries(pointer?.addresses ?? {}))
      if (addresses.length > 0) add(peer as PeerId, addresses)
    for (const entry of peers) if (!isAttached(entry.peer)) add(entry.peer, entry.addresses)
    for (const [peer, addresses] of this.#onDisk) if (addresses !== '') add(peer, addresses.split(' '))
    // A peer may have left while this one was away.
    for (const { peer, left } of registry?.access.members ?? []) if (left) wanted.delete(peer)
    for (const { peer, liveness, description } of members) {
      if (liveness === 'left' && !registry?.peers.has(peer)) wanted.delete(peer)
      else if (description.addresses.length === 0) continue
      else if (liveness === 'alive') wanted.set(peer, description.addresses)
      else add(peer, description.addresses)
    }
    for (const { peer } of registry?.access.expelled ?? []) wanted.delete(peer)
    wanted.delete(env.self)
    if (this.#wanted && areSame(wanted, this.#wanted)) return
    this.#wanted = wanted
    env.emit({ type: 'want', peers: wanted })
  }
}

/** Most changes of the view are about load. Every pong of a busy mesh brings one, and they do not matter here. */
const areReachedAlike = (before: readonly Member[], after: readonly Member[]): boolean =>
  before === after ||
  (before.length === after.length && after.every((member, i) => isAlike(member, before[i]!)))

const isAlike = (a: Member, b: Member): boolean =>
  a === b || (a.peer === b.peer && a.liveness === b.liveness && a.description === b.description)

function areSame(a: WantedPeers, b: WantedPeers): boolean {
  if (a.size !== b.size) return false
  const others = b.entries()
  for (const [peer, addresses] of a) {
    const [other, theirs] = others.next().value!
    if (peer !== other) return false
    if (addresses !== theirs && addresses.join(' ') !== theirs.join(' ')) return false
  }
  return true
}
