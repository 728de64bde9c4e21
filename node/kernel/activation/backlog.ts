// Load shedding: a host refuses new calls that would wait too long (call/window.ts), or fill its memory.
//
// - [shed-only-app-calls] Only calls from apps are refused for waiting. Refusing those of a method would waste the work
//   that it has done.
// - [bounded-backlog] The unanswered calls of all actors have a limit in bytes. An actor without calls still gets one,
//   so that actors that hang cannot shut out the others. For large calls, that exception has a limit, too. A call counts with
//   all that it holds: its arguments, an answer that waits for a quorum, and the changes under a transaction's lock.
// - [large-answers-are-bounded] A tiny call can have a large answer, which stays in memory until its caller confirms it. So a
//   method that has given one does not run while the backlog is full, or while its actor holds many for that caller.

import { LARGE_PAYLOAD_BYTES } from '../../../checkpoint/records/call-table.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { OverloadedError } from '../../api/errors.ts'
import { type RuntimeLimits, weightOfCall } from '../../limits/runtime-limits.ts'
import type { Clock } from '../../ports/ports.ts'
import { Patience } from '../call/window.ts'
import { type Answer, type CallFrame, refusal } from '../messages/frames.ts'

/** With fewer unanswered calls, a long wait means a slow method, and no overload. */
const FEW_CALLS = 500
/** The share beyond the limit for the large calls of actors that have no other. */
const RESERVE = 0.25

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

/** [large-answers-are-bounded] */
export const tooManyAnswers = ({ actor, method }: CallFrame): Answer =>
  refusal(
    new OverloadedError(
      `${actor}.${method} has large results, and its host holds too many that their callers have yet to confirm. Make fewer such calls at a time and within one method, or return less. A call from another actor is confirmed only when the outermost call has ended, and in a send only after all earlier sends of that actor, so also look for one that hangs. The results of methods in readOnly need no confirmation`,
    ),
  )

/** The unanswered calls of all actors of one host. */
export class Backlog {
  readonly #clock: Clock
  readonly #turns: { readonly waitedMs: number }
  readonly #mostBytes: number
  readonly #forTurns = new Patience()
  readonly #callsByActor = new Map<ActorKey, number>()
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

  /** [bounded-backlog] */
  get isFull(): boolean {
    return this.#bytes >= this.#mostBytes
  }

  /** [bounded-backlog], for the only call of its actor. */
  isFullFor(bytes: number): boolean {
    return bytes >= LARGE_PAYLOAD_BYTES && this.#bytes >= this.#mostBytes * (1 + RESERVE)
  }

  /** Counts further bytes for a call, or fewer. */
  grow(bytes: number): void {
    this.#bytes += bytes
  }

  /** The actors with unanswered calls. They are usually few of those that are awake. */
  get actors(): Iterable<ActorKey> {
    return this.#callsByActor.keys()
  }

  add({ actor, args }: CallFrame): void {
    this.#callsByActor.set(actor, (this.#callsByActor.get(actor) ?? 0) + 1)
    this.#calls++
    this.#bytes += weightOfCall(args)
  }

  remove({ actor, args }: CallFrame): void {
    const left = this.#callsByActor.get(actor)! - 1
    if (left === 0) this.#callsByActor.delete(actor)
    else this.#callsByActor.set(actor, left)
    this.#calls--
    this.#bytes -= weightOfCall(args)
  }

  /**
   * Whether the call would wait too long: for a turn, or behind the calls that its caller has in the mailbox since
   * `queuedAt`. Those of other callers hardly delay it [callers-take-turns].
   */
  isBehind({ chain, system, leftMs }: CallFrame, queuedAt: number | undefined, mailbox: Patience): boolean {
    if (this.#calls < FEW_CALLS || chain.length > 0 || system === true) return false // [shed-only-app-calls]
    const now = this.#clock.now()
    if (queuedAt !== undefined && mailbox.isOver(now - queuedAt, leftMs, now)) return true
    return this.#forTurns.isOver(this.#turns.waitedMs, leftMs, now)
  }
}
