// The time that asynchronous methods take. What they do after an `await` cannot be told apart, so those that do not wait
// for an input share the time that passes. With a clock for each, 100 runs side by side would each be charged for all.

import type { Clock } from '../../ports/ports.ts'

export class SharedStopwatch {
  readonly #clock: Clock
  #running = 0
  #lookedAt = 0
  /** What somebody would have been charged who had been running all along. */
  #shareMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns the function that stops it, and gives the milliseconds. Call that once. */
  start(): () => number {
    const before = this.#count(1)
    return () => this.#count(-1) - before
  }

  #count(more: number): number {
    const now = this.#clock.now()
    if (this.#running > 0) this.#shareMs += (now - this.#lookedAt) / this.#running
    this.#lookedAt = now
    this.#running += more
    return this.#shareMs
  }
}
