// When a host refuses new calls because it is behind. A queue absorbs a burst, but under lasting overload it only makes
// every call late, until all of them run for callers that have given up. So the measure is how long calls wait, as in
// CoDel (RFC 8289), and not how many there are.
//
//  Q1 A burst gets in whole: nothing is refused until an earlier call has waited for a fifth of the new call's time.
//  Q2 From then on the queue is kept short, until nothing was refused for a while. So it is gone soon after the overload.
//  Q3 Only calls from apps are refused for waiting. Refusing those of a method would waste the work that it has done.
//  Q4 The unanswered calls of all actors have a limit in bytes. An actor without calls still gets one, so that actors
//     that hang cannot shut out the others.

import { OverloadedError } from '../../api/errors.ts'
import type { Clock } from '../../ports.ts'
import { type RuntimeLimits, weightOfCall } from '../../runtime-limits.ts'
import { type Answer, type CallFrame, refusal } from '../messages/frames.ts'

/** With fewer unanswered calls, a long wait means a slow method, and no overload. */
const FEW_CALLS = 500
/** The shares of its time that a call may have to wait: 6 s and 1 s by default (Q1, Q2). */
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

let overloaded: Answer | undefined
/** The same for all calls, because making an error costs more than most calls do. */
export function overloadedAnswer(): Answer {
  overloaded ??= refusal(
    new OverloadedError(
      "the actor's host gets more calls than it can answer, and has refused this one. Call again after a pause, or wait for answers before you make more calls. If the load lasts, spread it over more actors and hosts",
    ),
  )
  return overloaded
}

/** The unanswered calls of all actors of one host. */
export class Backlog {
  readonly #clock: Clock
  readonly #turns: { readonly waitedMs: number }
  readonly #mostBytes: number
  readonly #forTurns = new Patience()
  #calls = 0
  #bytes = 0

  constructor(
    clock: Clock,
    turns: { readonly waitedMs: number },
    limits: Pick<RuntimeLimits, 'pendingBytes'>,
  ) {
    this.#clock = clock
    this.#turns = turns
    this.#mostBytes = 2 * limits.pendingBytes // so one caller alone cannot fill it
  }

  /** Q4 */
  get isFull(): boolean {
    return this.#bytes >= this.#mostBytes
  }

  add({ args }: CallFrame): void {
    this.#calls++
    this.#bytes += weightOfCall(args)
  }

  remove({ args }: CallFrame): void {
    this.#calls--
    this.#bytes -= weightOfCall(args)
  }

  /**
   * Whether the call would wait too long: for a turn, or behind the calls that its caller has in the mailbox since
   * `queuedAt`. Those of other callers hardly delay it (mailbox M1).
   */
  isBehind({ chain, system, leftMs }: CallFrame, queuedAt: number | undefined, mailbox: Patience): boolean {
    if (this.#calls < FEW_CALLS || chain.length > 0 || system === true) return false // Q3
    const now = this.#clock.now()
    if (queuedAt !== undefined && mailbox.isOver(now - queuedAt, leftMs, now)) return true
    return this.#forTurns.isOver(this.#turns.waitedMs, leftMs, now)
  }
}
