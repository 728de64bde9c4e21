// How long a process of this machine has given no sign of life. A supervisor ends a process for that, so it needs proof.
//
// - [slow-is-not-frozen] Time in which the judge could not run does not count, because a sign of life may be waiting unread. Nor
//   does time in which the silent process waited for a processor. Otherwise an overloaded machine would end healthy processes.

import { readFileSync } from 'node:fs'
import { TAKE_OVER_MS } from '../../mesh/membership/settings.ts'

/** How often a process gives a sign of life, and how often its judge looks for one. */
export const BEAT_MS = 500

/** The silence after which a holder counts as frozen. A short `busyTimeoutMs` moves actors, which is cheaper than a take-over. */
export const frozenAfterMs = (busyTimeoutMs: number): number => Math.max(busyTimeoutMs, TAKE_OVER_MS)

/** The unit of the times in /proc. */
const CLOCK_TICK_MS = 10

export interface ThreadState {
  /** The thread computes, or waits for a processor. Otherwise it is stopped, or sleeps. */
  readonly isRunnable: boolean
  readonly processorMs: number
}

/** The main thread of `pid`. Only Linux tells that. */
function mainThreadOf(pid: number | undefined): ThreadState | undefined {
  try {
    const line = readFileSync(`/proc/${pid}/task/${pid}/stat`, 'utf8')
    // These are the fields 3, 14 and 15 of proc_pid_stat(5). The name before them can have spaces.
    const fields = line.slice(line.lastIndexOf(')') + 2).split(' ')
    const ticks = Number(fields[11]) + Number(fields[12])
    return { isRunnable: fields[0] === 'R', processorMs: ticks * CLOCK_TICK_MS }
  } catch {
    return undefined
  }
}

export class Silence {
  /** The time for which the judge has watched the silence. */
  watchedMs = 0
  /** The part of `watchedMs` in which the process was stopped, slept or computed, and so did not wait for a processor. */
  ownMs = 0
  readonly #threadOf: typeof mainThreadOf
  #looks = 0
  #thread: ThreadState | undefined

  constructor(threadOf = mainThreadOf) {
    this.#threadOf = threadOf
  }

  end(): void {
    this.watchedMs = 0
    this.ownMs = 0
    this.#looks = 0
  }

  /** Call it each `BEAT_MS`. Looks are counted, and not timed, so a late one adds no more than any other [slow-is-not-frozen]. */
  look(pid: number | undefined): void {
    const before = this.#thread
    const thread = this.#threadOf(pid)
    this.#thread = thread
    if (this.#looks++ === 0) return
    const usedMs = thread?.isRunnable && before ? thread.processorMs - before.processorMs : BEAT_MS
    this.watchedMs += BEAT_MS
    this.ownMs += Math.min(BEAT_MS, usedMs) // [slow-is-not-frozen]
  }
}
