// Lets the sockets of a rush open in groups. Most of a new socket's cost is the block that stores its connection, and a block costs
// the same for one record as for dozens. Sockets that arrive a few milliseconds apart would each get a block of their own.
//
// - [lone-socket-never-waits] A socket waits only if another one is still opening, or if the last group had several. So a client that
//   opens its sockets one after the other is never held up, and no socket waits longer than `GROUP_MS`.

import type { Clock } from '../../ports/ports.ts'
import { Debounce } from '../../ports/timing.ts'

/** Little beside the round trips of TCP, TLS and the upgrade. */
export const GROUP_MS = 25

export class OpeningGroups {
  readonly #clock: Clock
  readonly #next: Debounce
  readonly #waiting: (() => void)[] = []
  /** The sockets that have neither opened nor failed. */
  #opening = 0
  /** Until then, the last group gives reason to expect another. */
  #rushEndsAt = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
    this.#next = new Debounce(clock, GROUP_MS, () => this.#release())
  }

  /** Calls `begin` at once, or with the next group. `opened` settles when the socket has opened or failed. */
  add(opened: Promise<void>, begin: () => void): void {
    const isAlone = this.#opening++ === 0 && this.#clock.now() >= this.#rushEndsAt
    const done = (): void => void this.#opening--
    opened.then(done, done)
    if (isAlone) return begin() // [lone-socket-never-waits]
    this.#waiting.push(begin)
    // By the wall clock, so that the groups of all gateways reach a host together.
    this.#next.ask(GROUP_MS - (this.#clock.wall() % GROUP_MS))
  }

  stop(): void {
    this.#next.stop()
  }

  #release(): void {
    const group = this.#waiting.splice(0)
    this.#rushEndsAt = this.#clock.now() + (group.length > 1 ? 2 * GROUP_MS : 0)
    for (const begin of group) begin()
  }
}
