// How owners share a fixed pool, such as an outbox. An owner is an actor, or a user of a gateway.
//
//     ├────────── common room ──────────┼──── reserve ────┤
//       first come, first served          only for owners that hold little
//
// An equal part for each owner would be too small for the one busy actor that most apps have. So the common room has no shares.
//
// - [reserve-is-for-the-modest] Once the common room is used up, an owner may hold a sixteenth of what is left of the whole pool.
//   So whoever has filled the common room is refused, and nobody else. Each further greedy owner takes less than the one before.

import { invariant } from '../../mesh/invariant.ts'

/** With more shares, a pool would outlast more greedy owners, but an outbox would refuse one request of 1 MB. */
const SHARES = 16

/** `wanted`: all that the owner would hold. `left`: the free part of the pool with its reserve [reserve-is-for-the-modest]. */
export const isModest = (wanted: number, left: number): boolean => wanted <= left / SHARES

/** How much of a pool each owner holds. */
export class Tally {
  readonly #byOwner = new Map<string, number>()
  #total = 0

  get total(): number {
    return this.#total
  }

  of(owner: string): number {
    return this.#byOwner.get(owner) ?? 0
  }

  /** A negative `amount` gives room back. */
  add(owner: string, amount: number): void {
    const held = this.of(owner) + amount
    invariant(held >= 0, 'an owner gives back no more than it has taken')
    if (held === 0) this.#byOwner.delete(owner)
    else this.#byOwner.set(owner, held)
    this.#total += amount
  }

  /** Whether `owner` may take `amount` more, of a pool with that much common room and reserve. */
  admits(owner: string, amount: number, common: number, reserve: number): boolean {
    return this.#total < common || isModest(this.of(owner) + amount, common + reserve - this.#total)
  }
}
