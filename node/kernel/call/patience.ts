// Decides when a queue is too long. A queue absorbs a burst, but under lasting overload it only makes every call late,
// until all of them run for callers that have given up. So the measure is how long calls wait, as in CoDel (RFC 8289),
// and not how many there are.
//
// - [admit-whole-burst] A burst gets in whole: nothing is refused until an earlier call has waited for a fifth of the
//   new call's time.
// - [short-queue-under-overload] From then on the queue is kept short, until nothing was refused for a while. So it is
//   gone soon after the overload.

/**
 * The shares of its time that a call may have to wait: 6 s and 1 s by default [admit-whole-burst],
 * [short-queue-under-overload].
 */
const BURST_SHARE = 1 / 5
const OVERLOAD_SHARE = 1 / 30
/** A shorter wait may be a garbage collection. */
const LEAST_WAIT_MS = 1000
/** An overload is over when nothing was refused for this long. */
const CALM_MS = 10_000

/** Judges the waits in one queue. */
export class Patience {
  #refusedAt = Number.NEGATIVE_INFINITY

  /** Whether to refuse a call that has `leftMs`, if the first in the queue has waited for `waitedMs`. */
  isOver(waitedMs: number, leftMs: number, now: number): boolean {
    const share = now - this.#refusedAt < CALM_MS ? OVERLOAD_SHARE : BURST_SHARE
    if (waitedMs <= Math.max(LEAST_WAIT_MS, leftMs * share)) return false
    this.#refusedAt = now
    return true
  }
}
