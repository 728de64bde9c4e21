// The calls that one method, or the app's function, makes in an attempt at a transaction. Each answer reports the actors that
// the call has reached. These participants are gathered here and reported upwards, so that the coordinator knows all in the end.
//
// `checkout` calls `stock.take(item)`, which throws. `checkout` may catch that and take another item, because a method that
// throws has changed nothing. But if `take` had already charged a fee at a third actor, that change could not be undone alone.
//
// - [no-half-call-commits] An attempt fails if a call has thrown after a change below it, or has got no answer, or is not
//   awaited. Catching the error makes no difference.
// - [answer-gives-time-back] The time for which an answered call has waited does not count against the attempt's limit. So on
//   overloaded machines, an attempt goes on as long as it makes progress.
// - [code-gets-no-longer] The longer limit of a repeat is for slow answers. Code that hangs would hold its locks for all that time.
//   So each attempt expires after `ATTEMPT_MS` without an open call.

import type { Seed } from '../../../checkpoint/records/seed.ts'
import { type ActorKey, nameOfActor, typeOfActor } from '../../../mesh/ids.ts'
import { Bypass } from '../../api/bypass.ts'
import { hasCode } from '../../api/errors.ts'
import { Cancellation } from '../call/cancellation.ts'
import { seedBelow } from '../call/keys.ts'
import { type NestedCall, Occurrences } from '../call/nested-calls.ts'
import type { CallScopeInit, CallState, InTransaction, JoinedCall } from '../call/scope.ts'
import type { Waits } from '../call/waits.ts'
import type { Answer } from '../messages/frames.ts'
import {
  type AbortReason,
  nameOfAttempt,
  type Participant,
  type ParticipantReport,
  type TransactionAttempt,
} from '../messages/transaction-frames.ts'
import { LOCK } from '../type/reserved.ts'
import {
  ATTEMPT_MS,
  aborted,
  cannotTakePart,
  limitOf,
  MOST_ACTORS,
  MOST_QUERIES,
  notAwaited,
  tookTooLong,
  tooManyActors,
  tooManyQueries,
  wroteBeside,
} from './limits.ts'
import type { Steps } from './steps.ts'

/** A call may take this much longer than its work, for its way there and back. The rest of its time counts as waiting. */
const TRAVEL_MS = 100
/** Code that expires after this long without an open call is too slow by itself. */
const HANGING_MS = 0.8 * ATTEMPT_MS

export interface AttemptFailure {
  readonly setback: AbortReason
  readonly obstacle?: ActorKey | undefined
  readonly error?: unknown
}

export const CONFLICT: AttemptFailure = { setback: 'conflict' }
export const fatal = (error: unknown): AttemptFailure => ({ setback: 'error', error })

export interface TransactionCallsInit {
  readonly steps: Steps
  readonly attempt: TransactionAttempt
  /** The actors that wait for this method, and last the method's own actor. Empty for the app's function. */
  readonly chain: readonly ActorKey[]
  readonly seed: () => Seed
  readonly waits: Waits
}

type CalledMethod = Pick<NestedCall, 'target' | 'method'>

export class TransactionCalls implements InTransaction {
  readonly attempt: TransactionAttempt
  readonly name: string
  readonly waits: Waits
  readonly participants = new Map<ActorKey, Participant>()
  readonly ranges: Uint8Array[] = []
  readonly cancellation = new Cancellation()
  /** Also learns from the reports what the calls below have written beside the transaction. */
  readonly bypass = new Bypass()
  /** Defined while the code runs, which it may go on doing after the attempt has failed. Never rejects. */
  code: Promise<void> | undefined
  /** Once the attempt has failed, its code has no effect any more, and nobody waits for that code. */
  failure: AttemptFailure | undefined
  /** The error of a call that threw after a change below it. It replaces the code's result [no-half-call-commits]. */
  uncatchable: { readonly error: unknown } | undefined
  isCommitted = false
  /** The attempt waits for its first lock [obstacle-comes-first]. */
  holdsNothing = false
  draft: CallState | undefined
  readonly #init: TransactionCallsInit
  readonly #open = new Set<CalledMethod>()
  /** For each open query, the function that ends its wait. */
  readonly #queries = new Set<() => void>()
  /** The actors that may have a lock, whether or not they have answered. */
  readonly #called = new Set<ActorKey>()
  #counts: Occurrences | undefined
  #changed: (() => void) | undefined
  #began: number
  #callerDeadline = Number.POSITIVE_INFINITY
  #deadline = Number.POSITIVE_INFINITY
  #waitedMs = 0
  /** `#began`, moved on by the time that answers have given back. */
  #countsFrom = 0
  /** When the code began, or last got an answer. */
  #answeredAt = 0

  constructor(init: TransactionCallsInit) {
    this.#init = init
    this.attempt = init.attempt
    this.name = nameOfAttempt(init.attempt)
    this.waits = init.waits
    this.#began = init.steps.clock.now()
  }

  /** For how long the code's calls and queries have waited for locks and hosts, in milliseconds. */
  get waitedMs(): number {
    return this.#waitedMs
  }

  /** The failure that has to replace any further attempt [write-beside-forbids-retry]. */
  get objection(): AttemptFailure | undefined {
    const { written } = this.bypass
    return written === undefined ? undefined : fatal(wroteBeside(written))
  }

  /** When the attempt expires, on the monotonic clock. It moves on with each answer [answer-gives-time-back]. */
  get deadline(): number {
    return this.#deadline
  }

  /** Call it when code begins to run. `callerDeadline`: on the monotonic clock. Returns the transaction's part of its scope. */
  begin(callerDeadline: number): Partial<CallScopeInit> {
    this.#began = this.#init.steps.clock.now()
    this.#callerDeadline = callerDeadline
    this.#waitedMs = 0
    this.#countsFrom = this.#began
    this.#addWait(0)
    const { seed, waits } = this.#init
    const { cancellation, deadline } = this
    return { transaction: this, cancellation, deadline, lease: this, seed, waits }
  }

  #addWait(ms: number): void {
    const waitedMs = Math.max(0, ms)
    this.#waitedMs += waitedMs
    this.#answeredAt = this.#init.steps.clock.now()
    // Parallel calls have waited at the same time, so their sum may exceed the time that has passed. Later code gets none of that.
    this.#countsFrom = Math.min(this.#countsFrom + waitedMs, this.#answeredAt)
    this.#deadline = Math.min(this.#callerDeadline, this.#countsFrom + limitOf(this.attempt))
  }

  /** The earliest time at which the attempt may expire [code-gets-no-longer]. */
  get #expiresAt(): number {
    return Math.min(this.#deadline, this.#aloneSince + ATTEMPT_MS)
  }

  /** Since when the code has had no open call or query. */
  get #aloneSince(): number {
    return this.#open.size + this.#queries.size > 0 ? this.#init.steps.clock.now() : this.#answeredAt
  }

  /** Waits for the code of earlier attempts (earlier-runs.ts), and fails this attempt if that code has written beside. */
  async awaitEarlier(writtenBefore: Promise<string | undefined>): Promise<void> {
    const ended = await this.#awaitEnd(this.waitFor(writtenBefore).then((target) => ({ target })))
    if (ended?.target !== undefined) this.fail(fatal(wroteBeside(ended.target))) // [write-beside-forbids-retry]
  }

  /** The outcome of the code, once its calls have ended. Undefined as soon as the attempt has failed. */
  outcomeOf<Outcome extends object>(
    returned: Outcome | Promise<Outcome>,
  ): Outcome | undefined | Promise<Outcome | undefined> {
    if (returned instanceof Promise) {
      const ended = (): void => {
        this.code = undefined
      }
      this.code = returned.then(ended, ended)
    }
    if (returned instanceof Promise || this.#open.size > 0) return this.#awaitEnd(returned)
    return this.failure ? undefined : returned
  }

  async #awaitEnd<Outcome extends object>(
    returned: Outcome | Promise<Outcome>,
  ): Promise<Outcome | undefined> {
    const { clock } = this.#init.steps
    const arm = (deadline: number): { cancel(): void } =>
      clock.setTimer(Math.max(0, deadline - clock.now()), () => {
        if (this.#expiresAt > deadline) timer = arm(this.#expiresAt)
        else this.#expire()
      })
    let timer = arm(this.#expiresAt)
    try {
      const outcome = await Promise.race([returned, this.#until(() => false)])
      const [open] = this.#open
      if (open && outcome && !('error' in outcome)) this.fail(fatal(notAwaited(open.target.key, open.method)))
      // After a throw in `Promise.all`, the other calls still report what the error may have depended on.
      if (open) await this.#until(() => this.#open.size === 0)
      return this.failure ? undefined : outcome
    } finally {
      timer.cancel()
    }
  }

  /** Resolves when `condition` holds after the end of a call, or when the attempt fails. */
  #until(condition: () => boolean): Promise<undefined> {
    return new Promise((resolve) => {
      this.#changed = () => {
        if (this.failure || condition()) resolve(undefined)
      }
      this.#changed()
    })
  }

  #expire(): void {
    const [oldest] = this.#open
    // No earlier wait excuses code that hangs. A repeat would only wait for that code, until the caller's time is over.
    const hangs = this.#init.steps.clock.now() - this.#aloneSince >= HANGING_MS
    this.fail(hangs ? fatal(tookTooLong()) : { setback: 'expired', obstacle: oldest?.target.key })
  }

  /** Ends the open calls, and frees the locks that are known here. Only the first failure counts. */
  fail(failure: AttemptFailure): void {
    if (this.failure !== undefined) return
    this.failure = failure
    for (const end of this.#queries) end()
    this.cancellation.cancel()
    for (const { actor, found } of this.participants.values()) if (found !== 'absent') this.#called.add(actor)
    for (const actor of this.#called) this.#init.steps.tell(actor, 'unlock', this.name)
    this.#changed?.()
  }

  add(reported: Participant): void {
    const known = this.participants.get(reported.actor)
    const merged = known ? merge(known, reported) : reported
    // The attempt has met two locks of one actor. So it has lost the first lock, and the changes made under that lock.
    if (merged === undefined) return this.fail(CONFLICT)
    if (this.participants.set(reported.actor, merged).size > MOST_ACTORS) this.fail(fatal(tooManyActors()))
  }

  addRange(range: Uint8Array): void {
    if (this.ranges.push(range) > MOST_QUERIES) this.fail(fatal(tooManyQueries()))
  }

  report(): ParticipantReport {
    const workMs = Math.max(0, this.#init.steps.clock.now() - this.#began - this.#waitedMs)
    const { setback, obstacle } = this.failure ?? {}
    const participants = [...this.participants.values()]
    const ranges = this.ranges.length > 0 && { ranges: [...this.ranges] }
    const writtenBeside = this.bypass.written
    return {
      participants,
      ...ranges,
      workMs,
      ...(setback && { setback }),
      ...(obstacle && { obstacle }),
      ...(writtenBeside && { writtenBeside }),
    }
  }

  join(call: NestedCall): JoinedCall {
    const { steps, seed } = this.#init
    const { target, method } = call
    this.#check(call)
    if (this.failure) throw aborted()
    if (this.uncatchable) throw this.uncatchable.error
    const open = { target, method }
    const began = steps.clock.now()
    this.#open.add(open)
    this.#called.add(target.key)
    this.#counts ??= new Occurrences()
    // The seed does not depend on the arguments, so the called method draws the same random IDs in each attempt.
    const to = JSON.stringify([target.key, method, undefined])
    return {
      identity: steps.identityIn(this.attempt),
      transaction: {
        ...this.attempt,
        writers: this.#writers,
        ...(this.holdsNothing && { holdsNothing: true }),
      },
      seed: seedBelow(seed(), `${this.#counts.next(to)} ${to}`),
      ended: (answer, error) => {
        const report = answer && 'report' in answer ? answer.report : undefined
        if (report !== undefined) this.#take(report, answer?.kind === 'error', error)
        else this.#takeUnreported(open, answer, error)
        this.#addWait(steps.clock.now() - began - (report?.workMs ?? 0) - TRAVEL_MS)
        this.#open.delete(open)
        this.#changed?.()
        return this.failure && (this.failure.error ?? aborted())
      },
    }
  }

  waitFor<Result>(query: Promise<Result>): Promise<Result> {
    const { clock } = this.#init.steps
    const began = clock.now()
    const end = (): void => {
      if (this.#queries.delete(end)) this.#addWait(clock.now() - began - TRAVEL_MS)
    }
    this.#queries.add(end)
    return query.finally(end)
  }

  #check({ target, method, key }: NestedCall): void {
    if (key !== undefined)
      throw cannotTakePart(
        `A call of ${target.key}.${method} with an idempotency key or a session`,
        'Give the key to the transaction, where it covers all calls',
      )
    if (this.#called.size >= MOST_ACTORS && !this.#called.has(target.key)) this.fail(fatal(tooManyActors()))
    if (this.failure?.error) throw this.failure.error
  }

  #take(
    { participants, ranges = [], setback, obstacle, writtenBeside }: ParticipantReport,
    hasThrown: boolean,
    error: unknown,
  ): void {
    this.bypass.written ??= writtenBeside
    for (const each of participants) this.add(each)
    for (const each of ranges) this.addRange(each)
    if (setback !== undefined) this.fail({ setback, obstacle, ...(setback === 'error' && { error }) })
    else if (hasThrown && participants.some(({ writes }) => writes > 0)) this.uncatchable ??= { error }
  }

  /** An answer without a report means that no method has run. Without an answer, one may have [no-half-call-commits]. */
  #takeUnreported(
    { target: { key }, method }: CalledMethod,
    answer: Answer | undefined,
    error: unknown,
  ): void {
    const { chain, steps } = this.#init
    if (hasCode(error, 'REENTRANT_CALL')) {
      // The call was refused to end a deadlock. Another attempt cannot help if the called actor waits for this very call, or if
      // this attempt holds no lock. `chain` says nothing about a LOCK call: the root is in it, but never waits for its own lock.
      const isFinal = method === LOCK ? this.holdsNothing : chain.includes(key)
      if (!isFinal) this.fail({ setback: 'conflict', obstacle: key })
    } else if (answer !== undefined) return
    else if (hasCode(error, 'NOT_FOUND')) this.add({ actor: key, found: 'absent', token: '', writes: 0 })
    else if (steps.clock.now() >= this.#deadline - 1) this.#expire()
    else this.fail(steps.isOver(this.attempt) ? CONFLICT : fatal(error))
  }

  get #writers(): readonly ActorKey[] {
    const own = [...this.participants.values()].flatMap(({ actor, writes }) => (writes > 0 ? actor : []))
    return own.length === 0 ? this.attempt.writers : [...new Set([...this.attempt.writers, ...own])]
  }

  async changedRows(type: string, table: Uint8Array): ReturnType<InTransaction['changedRows']> {
    const { steps, chain } = this.#init
    const actors = [...new Set([...this.#writers, ...chain])].filter((each) => typeOfActor(each) === type)
    const ask = async (actor: ActorKey) => {
      const leftMs = this.#deadline - steps.clock.now()
      const { rows } = await steps.ask(actor, { kind: 'rows', attempt: this.name, table }, leftMs)
      return rows ? [[nameOfActor(actor), rows] as const] : []
    }
    return (await Promise.all(actors.map(ask))).flat()
  }
}

/** Undefined if the two reports contradict each other. An actor that was absent may be created by the attempt itself. */
function merge(a: Participant, b: Participant): Participant | undefined {
  if ((a.found === 'absent') !== (b.found === 'absent'))
    return [a, b].find(({ found }) => found === 'provisional')
  if (a.token !== b.token) return undefined
  return { ...a, writes: a.writes + b.writes, ...(b.changesKeys && { changesKeys: true }) }
}
