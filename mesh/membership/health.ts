// Local health, as in Lifeguard. Most peers that are wrongly declared dead are victims of the accuser's own trouble: its
// event loop was blocked, and the missing answers lie unread in its sockets. So a peer doubts itself first:
//  - after a late step, deadlines are extended by the delay;
//  - after a long stall, all open requests are void, and asked again;
//  - every sign of trouble makes the time-outs of probes longer, every answer makes them shorter again;
//  - false suspicions all over the mesh mean overload, and keep the time-outs at their longest for a while. Each
//    suspicion causes gossip and probes, which make more answers late. Without a pause, that never ends.

import type { PeerId } from '../ids.ts'

/** A step counts as late above this: eight 25 ms ticks, but less than the probe time-out. */
export const LATE_MS = 200
/**
 * After a longer stall, the others may have moved on, so open requests are void. Shorter than the time after which
 * others suspect this peer.
 */
export const STALL_MS = 1000
/** After any delay, this peer suspects no peer for this long, so that it reads waiting messages first. */
export const GRACE_MS = 100
/** Time-outs grow to at most (1 + this) times: detection gets slow under overload, but never stops. */
export const MAX_SCORE = 3

/** How long a false suspicion counts, and how long an overload lasts after the last one: enough to work off a backlog. */
export const OVERLOAD_MS = 10_000
/**
 * The mesh is overloaded if this many peers, and a third of all, were accuser or accused in false suspicions. Only pairs
 * without a common peer count, so up to three peers with bad networks slow nobody down.
 */
const OVERLOAD_PEERS = 8
/** The end of a short partition also brings many refutations, but all within this time. */
export const BURST_MS = 1500

export type Lateness = { readonly kind: 'none' } | { readonly kind: 'late' | 'stalled'; readonly ms: number }

export class LocalHealth {
  #score = 0
  /** When each peer was part of a false suspicion. */
  readonly #involved = new Map<PeerId, number>()
  #overloadedUntil: number | undefined

  /** Factor for probe time-outs: 1 when all is well. */
  get multiplier(): number {
    return 1 + (this.#overloadedUntil === undefined ? this.#score : MAX_SCORE)
  }

  worse(): void {
    this.#score = Math.min(MAX_SCORE, this.#score + 1)
  }

  better(): void {
    this.#score = Math.max(0, this.#score - 1)
  }

  /** A suspect has turned out to be alive, in a mesh of `size` live peers. */
  refuted(accuser: PeerId, accused: PeerId, size: number, now: number): void {
    const involved = this.#involved
    for (const [peer, at] of involved) if (now - at >= OVERLOAD_MS) involved.delete(peer)
    if (!involved.has(accuser) && !involved.has(accused)) involved.set(accuser, now).set(accused, now)
    const [first = now] = involved.values()
    if (now - first < BURST_MS) return
    if (involved.size >= Math.max(OVERLOAD_PEERS, size / 3)) this.#overloadedUntil = now + OVERLOAD_MS
  }

  /** Called first at every step with the time at which a step was due. */
  notice(now: number, dueAt: number): Lateness {
    if (now >= (this.#overloadedUntil ?? now)) this.#overloadedUntil = undefined
    const ms = now - dueAt
    if (!(ms > LATE_MS)) return { kind: 'none' }
    this.worse()
    return { kind: ms > STALL_MS ? 'stalled' : 'late', ms }
  }
}
