// The members whose facts are piggybacked on pings and pongs. It remembers which member has changed and how often that
// must still be sent, but not the fact itself: a message always has the table's current fact.

import type { PeerId } from '../ids.ts'
import { MAX_RUMOURS, RUMOUR_REPEATS, RUMOURS_PER_MESSAGE } from './settings.ts'

export class Rumours {
  /** For each member, how often its fact must still be sent, and to whom it was sent. In order of entry. */
  readonly #left = new Map<PeerId, { readonly times: number; readonly told: PeerId[] }>()

  /** A member's fact has changed. `size`: number of peers in the mesh. */
  add(peer: PeerId, size: number): void {
    this.#left.delete(peer)
    if (this.#left.size >= MAX_RUMOURS) {
      const oldest = this.#left.keys().next()
      if (!oldest.done) this.#left.delete(oldest.value)
    }
    this.#left.set(peer, { times: RUMOUR_REPEATS * Math.max(1, Math.ceil(Math.log2(size + 1))), told: [] })
  }

  /**
   * Returns the freshest rumours for one message, except those that it contains anyway, and counts them as sent once. A
   * peer that is pinged again and again gets each only a few times; otherwise nothing would be left for the others.
   */
  take(to: PeerId, without: readonly PeerId[]): PeerId[] {
    const isNews = (told: readonly PeerId[]): boolean =>
      told.filter((peer) => peer === to).length < RUMOUR_REPEATS
    const fresh = [...this.#left]
      .filter(([peer, { told }]) => !without.includes(peer) && isNews(told))
      .sort(([, a], [, b]) => b.times - b.told.length - (a.times - a.told.length))
    const taken = fresh.slice(0, RUMOURS_PER_MESSAGE)
    for (const [peer, { times, told }] of taken) {
      told.push(to)
      if (told.length >= times) this.#left.delete(peer)
    }
    return taken.map(([peer]) => peer)
  }

  forget(peer: PeerId): void {
    this.#left.delete(peer)
  }
}
