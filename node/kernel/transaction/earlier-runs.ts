// Keeps [write-beside-forbids-retry] for the methods whose reports come too late. An attempt ends at once when it is aborted: the
// coordinator cancels its open calls, and nobody waits for their code. Such a method may have written through the node already, or
// may do so in a moment. So its host remembers the run, and the transaction's next attempt asks before it runs code here.
//
// - [next-attempt-awaits-code] No method of an attempt begins at a host while code of an earlier attempt still runs there, unless
//   that code has had more than `ATTEMPT_MS` since its attempt ended.

import type { Bypass } from '../../api/bypass.ts'
import type { Clock } from '../../ports/ports.ts'
import { within } from '../../ports/timing.ts'
import { BoundedMap } from '../call/cancellation.ts'
import type { TransactionAttempt } from '../messages/transaction-frames.ts'
import { ATTEMPT_MS } from './limits.ts'

/** Only the transactions that have written beside stay listed, and their next attempts come within moments. */
const MOST_TRANSACTIONS = 10_000

interface EndedRun {
  /** The number of the run's attempt. */
  readonly n: number
  readonly bypass: Bypass
  readonly codeEnded: Promise<unknown>
}

/** The same in all attempts of a transaction. */
const nameOf = ({ by, first }: TransactionAttempt): string => `${first} ${by}`

export class EarlierRuns {
  readonly #clock: Clock
  readonly #runs = new BoundedMap<Set<EndedRun>>(MOST_TRANSACTIONS)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call it for each method of an attempt that has ended here without a commit. `code` is defined if the method still runs. */
  add(attempt: TransactionAttempt, bypass: Bypass, code: Promise<unknown> | undefined): void {
    if (code === undefined && bypass.written === undefined) return
    const name = nameOf(attempt)
    const runs = this.#runs.get(name) ?? this.#runs.add(name, new Set())
    const needsWait = code !== undefined && bypass.written === undefined
    const codeEnded = needsWait ? within(this.#clock, code, ATTEMPT_MS, undefined) : Promise.resolve()
    const run = { n: attempt.n, bypass, codeEnded }
    runs.add(run)
    void codeEnded.then(() => {
      if (bypass.written === undefined) runs.delete(run)
      if (runs.size === 0) this.#runs.delete(name)
    })
  }

  /** Resolves with the target of a write beside an earlier attempt, if there was one. Undefined if there is nothing to wait for. */
  writtenBefore(attempt: TransactionAttempt): Promise<string | undefined> | undefined {
    if (this.#runs.size === 0) return undefined
    const earlier = [...(this.#runs.get(nameOf(attempt)) ?? [])].filter(({ n }) => n !== attempt.n)
    if (earlier.length === 0) return undefined
    const ended = Promise.all(earlier.map(({ codeEnded }) => codeEnded)) // [next-attempt-awaits-code]
    return ended.then(() => earlier.find(({ bypass }) => bypass.written !== undefined)?.bypass.written)
  }
}
