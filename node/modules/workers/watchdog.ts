// Notices that a worker's event loop is blocked. It counts checks instead of time, so that a pause of the peer's own thread
// is not blamed on the worker.

import type { Clock } from '../../ports/ports.ts'

/** After this many checks without a beat, the worker is ended. */
const LOOKS = 8

export interface WatchdogInit {
  readonly clock: Clock
  /** Shared with the worker, which counts up in it. */
  readonly beats: Int32Array
  /** A worker without a beat for about this long counts as hanging. */
  readonly unresponsiveMs: number
  readonly hangs: () => void
}

/** How often a worker has to beat so that every check finds a new beat. */
export const beatEveryMs = (unresponsiveMs: number): number => unresponsiveMs / LOOKS / 2

export class Watchdog {
  readonly #init: WatchdogInit
  #seen = 0
  #misses = 0
  #timer: { cancel(): void } | undefined

  constructor(init: WatchdogInit) {
    this.#init = init
    this.#wait()
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #wait(): void {
    const { clock, unresponsiveMs } = this.#init
    this.#timer = clock.setTimer(unresponsiveMs / LOOKS, () => this.#look())
  }

  #look(): void {
    const beats = Atomics.load(this.#init.beats, 0)
    // Before the first beat, the thread itself is starting, which has its own time limit.
    this.#misses = beats === this.#seen && beats > 0 ? this.#misses + 1 : 0
    this.#seen = beats
    if (this.#misses < LOOKS) this.#wait()
    else this.#init.hangs()
  }
}
