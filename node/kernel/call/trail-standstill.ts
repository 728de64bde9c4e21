// How long a rerun may stand still: it has not made the next stored request, and other requests or answers wait for that one.
//
// A slow branch looks exactly like a request that never comes, so the time only chooses between waiting and an error. The rerun
// waits for nearly all the time that its call has. The rest of that time lets the caller hear the reason, and not a mere time-out.

import type { Clock } from '../../ports/ports.ts'

/** After this time the rerun tries whether two branches have swapped equal requests. */
const SWAP_AFTER_MS = 1000
/** After this time the log tells of the standstill. A rerun whose call has less time waits this long, too. */
const WARN_AFTER_MS = 10_000
/** The share of its time for which a rerun waits. */
const SHARE = 0.9

/** The parts of a `TrailStore` that a standstill needs. */
export interface TimedRun {
  readonly clock: Clock
  /** The milliseconds from `since`, a time of `clock.now`, until the run's time limit. Finite, even if the run has no limit. */
  timeFrom(since: number): number
}

export interface StandstillEvents {
  readonly mayBeSwap: () => void
  /** The rerun has waited for `waitedMs`, and will wait for `leftMs` more. */
  readonly isLong: (waitedMs: number, leftMs: number) => void
  readonly isOver: () => void
}

export class Standstill {
  /** When the standstill began, and when its timer is due. Both are times of `clock.now`. */
  readonly since: number
  dueAt: number
  #timer: { cancel(): void }
  readonly #swapTimer: { cancel(): void }

  constructor(run: TimedRun, { mayBeSwap, isLong, isOver }: StandstillEvents) {
    const { clock } = run
    this.since = clock.now()
    this.dueAt = this.since + WARN_AFTER_MS
    this.#swapTimer = clock.setTimer(SWAP_AFTER_MS, mayBeSwap)
    // The limit is asked for only now, because after a failover the caller's retry may arrive later than the rerun begins.
    this.#timer = clock.setTimer(WARN_AFTER_MS, () => {
      this.dueAt = this.since + SHARE * run.timeFrom(this.since)
      const leftMs = this.dueAt - clock.now()
      if (leftMs <= 0) return isOver()
      this.#timer = clock.setTimer(leftMs, isOver)
      isLong(WARN_AFTER_MS, leftMs)
    })
  }

  end(): void {
    this.#timer.cancel()
    this.#swapTimer.cancel()
  }
}
