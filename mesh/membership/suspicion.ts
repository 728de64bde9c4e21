// How long a suspicion lasts before the suspect counts as dead (Lifeguard). It begins with the maximum, because the
// only accuser may be in trouble itself. When others also fail to reach the suspect, it falls towards the minimum. The
// first confirmation counts most, hence the logarithm.
//
// A suspicion belongs to one incarnation of one boot. A newer fact from the suspect refutes and ends it.

import type { PeerId } from '../ids.ts'

/** Extensions of one suspicion, in multiples of its longest duration. */
const PATIENCE = 3

/** Milliseconds from a suspicion's beginning to death. */
export function suspicionTimeoutMs(options: {
  /** Number of other peers that also suspect it. */
  readonly confirmations: number
  /** Number of confirmations for the minimum; 0 if no other peer could confirm, so that the maximum applies. */
  readonly expected: number
  readonly minMs: number
  readonly maxMs: number
}): number {
  const { confirmations, expected, minMs, maxMs } = options
  if (expected < 1 || confirmations < 1 || maxMs <= minMs) return Math.max(minMs, maxMs)
  const share = Math.log(confirmations + 1) / Math.log(expected + 1)
  return Math.max(minMs, Math.round(maxMs - (maxMs - minMs) * share))
}

export class Suspicion {
  readonly expected: number
  readonly #limits: { readonly minMs: number; readonly maxMs: number }
  readonly #first: PeerId
  readonly #others = new Set<PeerId>()
  #since: number
  /** Milliseconds that {@link extend} may still add, so that a peer with endless stalls still judges in the end. */
  #patience: number

  constructor(
    first: PeerId,
    expected: number,
    limits: { readonly minMs: number; readonly maxMs: number },
    now: number,
  ) {
    this.#first = first
    this.expected = expected
    this.#limits = limits
    this.#since = now
    this.#patience = PATIENCE * limits.maxMs
  }

  /** True if this peer had not confirmed it before, and its opinion still matters. */
  confirm(by: PeerId): boolean {
    if (by === this.#first || this.#others.has(by) || this.#others.size >= this.expected) return false
    this.#others.add(by)
    return true
  }

  get settled(): boolean {
    return this.#others.size >= this.expected
  }

  get deadline(): number {
    const confirmations = this.#others.size
    return this.#since + suspicionTimeoutMs({ confirmations, expected: this.expected, ...this.#limits })
  }

  /** Waits `ms` longer, because a refutation may be on its way or unread. False if that has happened too often. */
  extend(ms: number): boolean {
    const granted = Math.min(ms, this.#patience)
    this.#patience -= granted
    this.#since += granted
    return granted > 0
  }

  /** This peer was blocked for so long that its knowledge of the suspicion is worthless. */
  restart(now: number): void {
    this.#since = now
    this.#others.clear()
  }
}
