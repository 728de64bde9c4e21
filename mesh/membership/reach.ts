// Who has no working link to whom, as the live peers themselves say. One word is enough: a link that carries one way only is
// no link for the data.

import type { PeerId } from '../ids.ts'
import type { Member } from './types.ts'

export class Reach {
  readonly #apart = new Map<PeerId, Set<PeerId>>()
  readonly #live: number

  constructor(live: readonly Member[]) {
    this.#live = live.length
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

  /**
   * It reaches at most half of what the best connected peer does: what is kept or run there serves few. Three peers are too few to
   * tell: if one reaches nobody, it is held dead, and until its links are back, the other two have one more than it has.
   */
  isCutOff(peer: PeerId): boolean {
    if (this.#apart.size === 0) return false
    const reached = (of: PeerId): number => this.#live - (this.#apart.get(of)?.size ?? 0)
    const fullyConnected = this.#apart.size < this.#live
    const most = fullyConnected ? this.#live : Math.max(...[...this.#apart.keys()].map(reached))
    return most > 2 && 2 * reached(peer) <= most
  }

  /** It has no working link to any other live peer. */
  isIsolated(peer: PeerId): boolean {
    return this.#apart.get(peer)?.size === this.#live - 1
  }

  /**
   * Nobody has working links to two others, as three keepers would need. Nor is there one pair, which could go on without
   * the rest (candidate C6).
   */
  get lacksLinks(): boolean {
    if (this.#live < 3 || this.#apart.size < this.#live) return false
    const links = [...this.#apart.values()].map(({ size }) => this.#live - 1 - size)
    return links.every((count) => count < 2) && links.filter((count) => count > 0).length !== 2
  }

  #add(peer: PeerId, other: PeerId): void {
    const apart = this.#apart.get(peer)
    if (apart) apart.add(other)
    else this.#apart.set(peer, new Set([other]))
  }
}
