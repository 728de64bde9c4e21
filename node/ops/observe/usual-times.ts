// How long the long runs of each method usually take. It is learnt from samples of running calls, so it costs no call
// anything: short runs are not seen, and need not be.

import type { ActorKey } from '../../../mesh/ids.ts'

/** A method that has never taken long is too slow after this time. */
export const LONG_MS = 5000
/** So is one that takes so many times as long as usual. */
const TOO_MANY_TIMES = 3
/** Shorter runs are usual for every method. */
const SEEN_MS = 1000
/** Runs that are remembered for each method… */
const REMEMBERED = 9
/** …and how many it takes to call their length usual: a call that was stuck once is not. */
const USUAL = 3

export interface LongRun {
  readonly actor: ActorKey
  /** `<type>.<method>` */
  readonly method: string
  readonly forMs: number
  readonly awaits?: ActorKey
  readonly isComputing?: true
}

export class UsualTimes {
  /** The longest run of each method on each actor at the last sample. */
  #running = new Map<string, LongRun>()
  readonly #ended = new Map<string, number[]>()

  /** Learns from the runs of this moment. */
  look(runs: Iterable<LongRun>): void {
    const running = new Map<string, LongRun>()
    for (const run of runs) {
      const key = `${run.actor} ${run.method}`
      if (run.forMs >= SEEN_MS && run.forMs > (running.get(key)?.forMs ?? 0)) running.set(key, run)
    }
    for (const [key, { method, forMs }] of this.#running) {
      if ((running.get(key)?.forMs ?? 0) >= forMs) continue // The same run goes on.
      const ended = [...(this.#ended.get(method) ?? []), forMs].slice(-REMEMBERED)
      this.#ended.set(method, ended)
    }
    this.#running = running
  }

  /** Undefined if the method does not usually take long. */
  usualMs(method: string): number | undefined {
    const ended = (this.#ended.get(method) ?? []).toSorted((a, b) => a - b)
    return ended.length < USUAL ? undefined : ended[Math.floor(ended.length / 2)]
  }

  isTooLong({ method, forMs }: LongRun): boolean {
    return forMs >= LONG_MS && forMs >= TOO_MANY_TIMES * (this.usualMs(method) ?? 0)
  }
}
