// Why a call cannot reach its actor, since when, and how long it pauses before it looks again.

import type { Executed } from '../../api/errors.ts'
import type { Clock } from '../../ports/ports.ts'
import { Backoff } from '../../ports/timing.ts'
import { timedOut, unavailable } from './call-errors.ts'
import type { Target } from './target.ts'

const PAUSE_FIRST_MS = 10
export const PAUSE_MOST_MS = 500
/** After this many pauses, an outage is no move or failover. Each further one is longer, up to a limit. */
const SHORT_PAUSES = 20
const LONG_PAUSE_MOST_MS = 10_000
/** A refusal for too much load takes this long. A loop that calls again at once would otherwise let nothing else run. */
export const REFUSAL_PAUSE_MS = 10

/** The pause before a postponed send or alarm comes again. It grows with the time that has passed since its first run. */
export const postponedFor = (ageMs: number): number => Math.min(60_000, Math.max(1000, ageMs / 4))

/** What the error of a time-out says about the call. */
export interface Outgoing {
  readonly target: Target
  readonly method: string
  readonly timeoutMs: number
}

export class Outage {
  readonly #clock: Clock
  readonly pause = new Backoff(PAUSE_FIRST_MS, PAUSE_MOST_MS)
  /** Undefined while a new attempt is on its way. If that fails too, it is still the same outage. */
  why: string | undefined
  #since: number | undefined
  #pauses = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  note(why: string): void {
    this.why = why
    this.#since ??= this.#clock.now()
  }

  /** Counts a pause, and returns what a call without a time limit adds to it. */
  lasts(): number {
    return Math.min(LONG_PAUSE_MOST_MS, Math.max(0, ++this.#pauses - SHORT_PAUSES) * PAUSE_MOST_MS)
  }

  end(): void {
    this.#pauses = 0
    this.#since = undefined
  }

  /** The error when the time is over: the actor was either unavailable, or there and too slow. */
  timedOut(call: Outgoing & Parameters<typeof timedOut>[2], executed: Executed): Error {
    if (this.why === undefined || this.#since === undefined)
      return timedOut(call.target, call.method, call, executed)
    return unavailable(call.target, this.why, this.#clock.now() - this.#since, executed)
  }
}
