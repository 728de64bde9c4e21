// Who has no working link to whom, as the live peers themselves say. One word is enough: a link that carries one way only is
// no link for the data. The same goes for links that pass through a relay.

import type { PeerId } from '../ids.ts'
import type { Member, RelayedPeer } from './types.ts'

export class Reach {
  readonly #apart = new Map<PeerId, Set<PeerId>>()
  /** What each live peer says of its relayed links. */
  readonly #relayed = new Map<PeerId, readonly RelayedPeer[]>()
  readonly #live: readonly Member[]

  constructor(live: readonly Member[]) {
    this.#live = live
    for (const { peer, relayed } of live) if (relayed !== undefined) this.#relayed.set(peer, relayed)
    const telling = live.filter(({ unreached }) => unreached !== undefined)
    if (telling.length === 0) return
    const peers = new Set(live.map(({ peer }) => peer))
    for (const { peer, unreached = [] } of telling)
      for (const other of unreached) {
        if (!peers.has(other)) continue
        this.#add(peer, other)
        this.#add(other, peer)
      }
  }

  get isAnybodyApart(): boolean {
    return this.#apart.size > 0
  }

  /** From whom each of them is apart, and it is one of them for those. */
  get apart(): ReadonlyMap<PeerId, ReadonlySet<PeerId>> {
    return this.#apart
  }

  areApart(one: PeerId, other: PeerId): boolean {
    return this.#apart.get(one)?.has(other) === true
  }

  /** The member that the link between the two passes through; undefined if it is direct or missing. */
  relayBetween(one: PeerId, other: PeerId): PeerId | undefined {
    const said = (by: PeerId, of: PeerId) => this.#relayed.get(by)?.find(({ peer }) => peer === of)?.relay
    return said(one, other) ?? said(other, one)
  }

  /** All three are live, and nothing says that `relay` lacks a direct link to one of the others. */
  mayRelay(relay: PeerId, one: PeerId, other: PeerId): boolean {
    const isDirect = (end: PeerId): boolean =>
      end !== relay && !this.areApart(relay, end) && this.relayBetween(relay, end) === undefined
    const isLive = (each: PeerId): boolean => this.#live.some(({ peer }) => peer === each)
    return [one, other].every(isDirect) && [other, relay, one].every(isLive)
  }

  /**
   * It reaches at most half of what the best connected peer does: what is kept or run there serves few. Three peers are too few to
   * tell: if one reaches nobody, it is held dead, and until its links are back, the other two have one more than it has.
   */
  isCutOff(peer: PeerId): boolean {
    if (this.#apart.size === 0) return false
    const { length } = this.#live
    const reached = (of: PeerId): number => length - (this.#apart.get(of)?.size ?? 0)
    const fullyConnected = this.#apart.size < length
    const most = fullyConnected ? length : Math.max(...[...this.#apart.keys()].map(reached))
    return most > 2 && 2 * reached(peer) <= most
  }

  /** It has no working link to any other live peer. */
  isIsolated(peer: PeerId): boolean {
    return this.#apart.get(peer)?.size === this.#live.length - 1
  }

  /**
   * Of the peers that can keep, none has working links to two others, as three replicas would need. Nor is there one pair
   * that could go on without the rest, because those are isolated.
   */
  get lacksLinks(): boolean {
    if (!this.isAnybodyApart) return false
    const replicas = this.#live.flatMap(({ peer, description }) => (description.canKeep ? peer : []))
    const links = (peer: PeerId): number =>
      replicas.filter((other) => other !== peer && !this.areApart(peer, other)).length
    if (replicas.some((peer) => links(peer) >= 2)) return false
    const linked = replicas.filter((peer) => !this.isIsolated(peer))
    return linked.length !== 2 || linked.some((peer) => links(peer) === 0)
  }

  #add(peer: PeerId, other: PeerId): void {
    const apart = this.#apart.get(peer)
    if (apart) apart.add(other)
    else this.#apart.set(peer, new Set([other]))
  }
}
