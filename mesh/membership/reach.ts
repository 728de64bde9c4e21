// The missing and relayed links between live peers, as they report them. A report from one end is enough, because a
// one-way link is useless for data. An attached process has the links of its machine.

import { machineOf, type PeerId } from '../ids.ts'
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

  /** For each peer, the peers to which it has no working link. Symmetric. */
  get apart(): ReadonlyMap<PeerId, ReadonlySet<PeerId>> {
    return this.#apart
  }

  areApart(one: PeerId, other: PeerId): boolean {
    return this.isAnybodyApart && this.#apart.get(machineOf(one))?.has(machineOf(other)) === true
  }

  /** The member that the link between the two passes through; undefined if it is direct or missing. */
  relayBetween(one: PeerId, other: PeerId): PeerId | undefined {
    const said = (by: PeerId, of: PeerId) =>
      this.#relayed.get(machineOf(by))?.find(({ peer }) => peer === machineOf(of))?.relay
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
   * The peer reaches at most half as many peers as the best connected one. That one must reach three or more, itself
   * included: otherwise a peer would look cut off while it reconnects to the only two others.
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
   * No possible replica has working links to two others, as three replicas would need. Nor are all isolated except for
   * one linked pair, which could go on alone.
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
