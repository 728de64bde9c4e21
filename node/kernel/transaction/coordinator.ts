// Transactions: two-phase locking, and a two-phase commit that presumes abort (ADR 0072).
//
// `give` at Purse/ada takes 5 coins, and calls `put` at Purse/bob:
//
//     Purse/ada, the primary                    Purse/bob
//     locks itself, runs give ── put ─────────▶ locks itself, runs put, keeps the change in memory
//                             ── prepare ─────▶ writes the change as a prepared entry, and votes
//     writes one record: its change,
//     the result and the decision
//                             ── commit ──────▶ applies the change, and unlocks
//     answers its caller
//
// A lock is simply the actor's turn, so whatever waits for a running method waits for a lock (activation/branch/branch.ts). Until
// the prepare, the lock is only in memory, and a crash or a move ends it. That is a conflict like any other: nothing has
// happened, and the coordinator makes another attempt. A prepared entry outlasts crashes, and ends only as the primary's log says
// (activation/branch/outcomes.ts). If both purses are on one host, one block has both changes instead (activation/branch/local-commit.ts).
//
// The coordinator is the peer on which the transaction's code began. It has nothing that would have to be recovered.
//
// - [wound-wait] A transaction waits for the locks of older ones, and aborts a younger one whose lock it needs. So none
//   waits in a circle. A transaction keeps its age through all attempts, so it becomes the oldest in the end.
// - [attempt-has-new-name] Each attempt has its own number. So no answer, lock or vote of one attempt counts for the next.
// - [obstacle-comes-first] A plain call cannot be aborted, so in a deadlock with one the transaction gives way. Its next
//   attempt first waits for that actor, while it holds nothing. Otherwise a stream of such calls would starve it.
// - [attempts-get-longer] On overloaded machines, one call or the votes may take longer than `ATTEMPT_MS` each time.
//   So a later attempt gets as much more time as the transaction has lasted.
// - [late-gives-way] If more transactions want an actor than it can serve, the oldest is always about to time out. It would
//   wound all others, and then fail itself, so none would commit. So after half of its caller's time, a transaction gives way
//   to those that still have time to commit.

import type { Seed } from '../../../checkpoint/records/seed.ts'
import { type ActorKey, nameOfActor, parseActorKey, typeOfActor } from '../../../mesh/ids.ts'
import { invariant } from '../../../mesh/invariant.ts'
import { hash53 } from '../../../mesh/placement/hash.ts'
import { transactionEnded } from '../../api/channels.ts'
import { hasCode } from '../../api/errors.ts'
import { outside } from '../../api/running-call.ts'
import { sleep } from '../../ports/timing.ts'
import type { CallNumbers } from '../call/call-numbers.ts'
import type { BlockingRun } from '../call/cycles.ts'
import { CallScope, type CallScopeInit, ownScope } from '../call/scope.ts'
import type { Waits } from '../call/waits.ts'
import { IS_RUNNING, type TransactionAttempt } from '../messages/transaction-frames.ts'
import { LOCK } from '../type/reserved.ts'
import { type AttemptFailure, fatal, TransactionCalls } from './calls.ts'
import { EarlierRuns } from './earlier-runs.ts'
import { ATTEMPT_MS, LONGEST_ATTEMPT_MS, notInTime, rangeKeptChanging, tookTooLong } from './limits.ts'
import { Steps, type StepsInit } from './steps.ts'

/** An attempt that has run out of time is repeated if it has waited this long for others. Otherwise its code is too slow. */
const EXCUSE_MS = ATTEMPT_MS / 5
/** The pause after a conflict is random, up to a bound that doubles. So two rival transactions drift apart. */
const PAUSE_FIRST_MS = 10
const PAUSE_MOST_MS = 500

/** Stands for the root of a transaction that has none, in errors and in `mesh explain`. */
export const OF_APP = parseActorKey('a transaction of the app')

export interface CoordinatorInit extends StepsInit {
  readonly numbers: CallNumbers
  readonly waits: (actor: ActorKey) => Waits
}

export class Coordinator {
  readonly init: CoordinatorInit
  readonly steps: Steps
  /** The methods that have run at this peer in attempts that are over. */
  readonly earlierRuns: EarlierRuns
  /** The transactions that this peer coordinates, by the names of their present attempts. */
  readonly running = new Map<string, CoordinatedTransaction>()

  constructor(init: CoordinatorInit) {
    this.init = init
    this.steps = new Steps(init)
    this.earlierRuns = new EarlierRuns(init.clock)
    init.mesh.answer(IS_RUNNING, ({ attempt, wound }) => {
      const transaction = this.running.get(attempt)
      if (wound && transaction?.isVoting === false) transaction.calls.fail({ setback: 'wounded' }) // [wound-wait]
      return transaction !== undefined && transaction.calls.failure === undefined
    })
  }

  /** For the search for deadlocks: whoever waits for a lock of `attempt` waits for that attempt's open calls. */
  holder(attempt: string): BlockingRun | undefined {
    const waits = this.running.get(attempt)?.calls.waits
    return waits && { waits, isQueued: false, isStart: false, isTransaction: false }
  }
}

export interface CoordinatedTransactionInit
  extends Pick<TransactionAttempt, 'since' | 'root' | 'method' | 'isReadOnly'> {
  readonly chain: readonly ActorKey[]
  readonly seed: () => Seed
  /** When the transaction's caller stops waiting, on the monotonic clock. A function, because the deadline may move. */
  readonly deadline: () => number
}

/** One transaction at its coordinator, through all its attempts. */
export class CoordinatedTransaction {
  /** The calls of the present attempt. */
  calls: TransactionCalls
  /** The attempt needs no more locks, so it is in no deadlock. An older transaction waits for it, and does not wound it. */
  isVoting = false
  readonly #coordinator: Coordinator
  readonly #init: CoordinatedTransactionInit
  /** On the monotonic clock. */
  readonly #began: number
  /** The number of the first attempt. */
  #first: number | undefined
  /** Closes the present attempt's number in `CallNumbers`. */
  #settle: (() => void) | undefined
  #attempts = 0
  #conflicts = 0
  #hasMetPhantom = false
  #cancelled: AttemptFailure | undefined

  constructor(coordinator: Coordinator, init: CoordinatedTransactionInit) {
    this.#coordinator = coordinator
    this.#init = init
    this.#began = coordinator.steps.clock.now()
    this.calls = this.#nextAttempt()
  }

  #nextAttempt(): TransactionCalls {
    const { init, steps, running } = this.#coordinator
    const { since, root, method, isReadOnly, chain, seed } = this.#init
    const { id, settle } = init.numbers.take(OF_APP, steps.clock.now())
    this.#first ??= id.n
    this.#settle = settle
    this.#attempts++
    const attempt: TransactionAttempt = {
      by: init.mesh.boot,
      n: id.n,
      since,
      first: this.#first,
      writers: [],
      ...(root && { root, method }),
      ...(isReadOnly && { isReadOnly }),
      ...(this.#attempts > 1 && this.#termsOfRetry()),
    }
    const calls = new TransactionCalls({ steps, attempt, chain, seed, waits: init.waits(root ?? OF_APP) })
    invariant(!running.has(calls.name), 'each attempt has a name of its own') // [attempt-has-new-name]
    running.set(calls.name, this)
    return calls
  }

  #termsOfRetry(): Pick<TransactionAttempt, 'limitMs' | 'isLate'> {
    const now = this.#coordinator.steps.clock.now()
    const lastedMs = Math.floor(now - this.#began)
    const limitMs = Math.min(LONGEST_ATTEMPT_MS, ATTEMPT_MS + lastedMs) // [attempts-get-longer]
    const isLate = this.#init.deadline() - now < lastedMs // [late-gives-way]
    return { limitMs, ...(isLate && { isLate }) }
  }

  /** When the transaction's caller stops waiting, on the monotonic clock. */
  get deadline(): number {
    return this.#init.deadline()
  }

  /** A scope for code of the present attempt that belongs to no actor. */
  scope(more?: Partial<CallScopeInit>): CallScope {
    const own = { ...ownScope(OF_APP), chain: [], gate: async () => {}, ...more }
    return new CallScope({ ...own, ...this.calls.begin(this.deadline) }, {})
  }

  /** The caller has given up. An attempt that is voting goes on, because it may have committed already. */
  cancel(error: unknown): void {
    this.#cancelled = fatal(error)
    if (!this.isVoting) this.calls.fail(this.#cancelled)
  }

  /** Returns the failure whose error the caller gets, or undefined if the transaction is worth another attempt. */
  verdict(failure: AttemptFailure): AttemptFailure | undefined {
    if (failure.setback === 'error') return failure
    if (this.#cancelled) return this.#cancelled
    this.#hasMetPhantom ||= failure.setback === 'phantom'
    if (this.#coordinator.steps.clock.now() >= this.#init.deadline() - 1)
      return fatal(this.#hasMetPhantom ? rangeKeptChanging() : notInTime(failure.obstacle))
    const isSlow = failure.setback === 'expired' && this.calls.waitedMs < EXCUSE_MS
    return isSlow ? fatal(tookTooLong()) : undefined
  }

  /** Begins the next attempt, which first locks the `obstacle`, and then the root. A failure of that is in `calls.failure`. */
  async retry(
    { setback, obstacle }: AttemptFailure,
    begun?: (calls: TransactionCalls) => void,
  ): Promise<void> {
    const { clock } = this.#coordinator.steps
    this.#endAttempt()
    // A wounded transaction needs no pause: its next attempt queues behind the older transaction's lock.
    if (setback !== 'wounded') {
      const boundMs = Math.min(PAUSE_MOST_MS, PAUSE_FIRST_MS * 2 ** this.#conflicts++)
      await sleep(clock, 1 + (hash53(this.calls.name) % boundMs))
    }
    this.isVoting = false
    this.calls = this.#nextAttempt()
    begun?.(this.calls)
    if (this.#cancelled) this.calls.fail(this.#cancelled)
    const actors = [...new Set([obstacle, this.#init.root])].filter((actor) => actor !== undefined)
    for (const actor of actors) await this.#lock(actor, actor === actors[0]) // [obstacle-comes-first]
  }

  async #lock(actor: ActorKey, isFirst: boolean): Promise<void> {
    const { client, target } = this.#coordinator.init
    const { calls } = this
    if (calls.failure) return // A new scope would reset `calls.waitedMs`, which `verdict` needs.
    calls.holdsNothing = isFirst
    const scope = this.scope()
    const locked = outside(() => scope.run(() => client.call(target(actor), LOCK, [], {}, 'system')))
    const failed = (error: unknown): void => {
      if (!hasCode(error, 'NOT_FOUND')) calls.fail(fatal(error))
    }
    await calls.outcomeOf(locked.catch(failed).then(() => ({})))
    calls.holdsNothing = false
    scope.open = false
  }

  end(): void {
    this.#endAttempt()
    if (!transactionEnded.hasSubscribers) return
    const { mesh, clock } = this.#coordinator.init
    const { root, method, since } = this.#init
    transactionEnded.publish({
      peer: mesh.self,
      ...(root && method && { type: typeOfActor(root), name: nameOfActor(root), method }),
      outcome: this.calls.isCommitted ? 'committed' : 'aborted',
      attempts: this.#attempts,
      durationMs: Math.max(0, clock.wall() - since),
    })
  }

  #endAttempt(): void {
    this.#coordinator.running.delete(this.calls.name)
    this.#settle?.()
  }
}
