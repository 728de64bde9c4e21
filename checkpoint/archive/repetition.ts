// The one place that repeats requests to a bucket. A hosted store answers 500 or 503 now and then, drops a connection, or lets
// a request hang, and Amazon documents that as normal. A restore makes thousands of requests, so it will meet all of these.
//
// - [reads-outlast-hiccups] A request that fails without a refusal is repeated, however it has failed. Its caller sees a
//   slow answer, and so goes on where it was. The SDK repeats nothing: it gives up within a second, and knows neither of our
//   deadlines nor of a body that breaks.

import { setTimeout as sleep } from 'node:timers/promises'
import { StoreRefusal, StoreUnavailable } from './object-store.ts'

/** For how long after its first failure a request is repeated. Each request is repeated at least once. */
export interface Persistence {
  readonly readMs: number
  readonly writeMs: number
}

/** A peer's next round or renewal repeats a write anyway, and the reason of the failure should be in its status soon. */
export const OF_A_PEER: Persistence = { readMs: 30_000, writeMs: 500 }
/** To give up costs a restore all that it has fetched, also if only the write of its lease has failed. */
export const OF_A_RESTORE: Persistence = { readMs: 120_000, writeMs: 120_000 }
/** The limit while the store has never answered well. Its address may be wrong, and a person waits to hear that. */
const UNPROVEN_MS = 10_000
const FIRST_PAUSE_MS = 100
/** Short beside a lease, whose holder must be back soon after its store. */
const LONGEST_PAUSE_MS = 2000

export class Repetition {
  readonly #closed = new AbortController()
  #isProven = false

  /** `attempt` calls `advanced` if it has got a part of its result that the next attempt keeps. The time then begins anew. */
  async run<Result>(forMs: number, attempt: (advanced: () => void) => Promise<Result>): Promise<Result> {
    let failures = 0
    let firstFailedAt = 0
    const advanced = (): void => {
      failures = 0
    }
    for (;;) {
      try {
        const result = await attempt(advanced)
        this.#isProven = true
        return result
      } catch (error) {
        const isPassing = error instanceof StoreUnavailable && !(error instanceof StoreRefusal)
        if (!isPassing || this.#closed.signal.aborted) throw error
        const limitMs = this.#isProven ? forMs : Math.min(forMs, UNPROVEN_MS)
        if (failures === 0) firstFailedAt = performance.now()
        else if (performance.now() - firstFailedAt >= limitMs) throw error
        await this.#pause(failures++)
      }
    }
  }

  /** Ends the pauses. Each request then makes a last attempt, which finds its store closed. */
  close(): void {
    this.#closed.abort()
  }

  /** Random, so that the requests which have failed together do not overload the store together. */
  async #pause(failures: number): Promise<void> {
    const mostMs = Math.min(LONGEST_PAUSE_MS, FIRST_PAUSE_MS * 2 ** failures)
    const signal = AbortSignal.any([this.#closed.signal]) // Node.js warns of a signal with many listeners.
    await sleep((mostMs * (1 + Math.random())) / 2, undefined, { signal }).catch(() => {})
  }
}
