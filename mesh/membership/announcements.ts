// Liveness changes that this peer has detected and will broadcast. In a small mesh most are published at once. In a large
// one, many peers find out at the same moment. So each waits for a random while, and stays silent if another peer was
// first. Then a death costs a few messages, not one per peer.

import type { PeerId } from '../ids.ts'
import type { RandomNumber } from './random.ts'
import {
  ANNOUNCE_AT_ONCE,
  ANNOUNCE_END_MS,
  ANNOUNCE_SPREAD_LIMIT_MS,
  ANNOUNCE_SPREAD_MS,
} from './settings.ts'
import type { Fact } from './types.ts'

/** Milliseconds to wait before publishing an opinion in a mesh of `size` peers. `hasEnded`: a process is gone. */
export function announceDelayMs(size: number, random: RandomNumber, hasEnded = false): number {
  if (size > ANNOUNCE_AT_ONCE) return random() * Math.min(size * ANNOUNCE_SPREAD_MS, ANNOUNCE_SPREAD_LIMIT_MS)
  return hasEnded ? ANNOUNCE_END_MS * (1 + random()) : 0
}

export class Announcements {
  readonly #waiting = new Map<PeerId, { readonly fact: Fact; readonly at: number }>()

  add(fact: Fact, at: number): void {
    this.#waiting.set(fact.peer, { fact, at })
  }

  cancel(peer: PeerId): void {
    this.#waiting.delete(peer)
  }

  /** Removes and returns the updates that are due. The caller checks that they still hold. */
  take(now: number): Fact[] {
    const due = [...this.#waiting.values()].filter(({ at }) => at <= now).map(({ fact }) => fact)
    for (const fact of due) this.#waiting.delete(fact.peer)
    return due
  }

  nextAt(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { at } of this.#waiting.values()) next = Math.min(next, at)
    return next
  }
}
