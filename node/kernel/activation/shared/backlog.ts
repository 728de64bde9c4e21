// Load shedding: a host refuses new calls that would wait too long (call/window.ts), or fill its memory.
//
// - [bounded-backlog] The unanswered calls of all actors have a limit in bytes. An actor without calls still gets one,
//   so that actors that hang cannot shut out the others. For large calls, that exception has a limit, too. A call counts with
//   all that it holds: its arguments, an answer that waits for a quorum, and the changes under a transaction's lock.
// - [large-answers-are-bounded] A tiny call can have a large answer, which stays in memory until its caller confirms it. So a
//   method that has given one does not run while the backlog is full, or while its actor holds many for that caller.

import { LARGE_PAYLOAD_BYTES } from '../../../../checkpoint/records/call-table.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import { invariant } from '../../../../mesh/invariant.ts'
import { MeshError } from '../../../api/errors.ts'
import { Tally } from '../../../limits/shares.ts'
import type { Clock } from '../../../ports/ports.ts'
import { QueuePatience } from '../../call/window.ts'
import { type Answer, type CallFrame, refusal } from '../../messages/frames.ts'

/** With fewer unanswered calls, a long wait means a slow method, and no overload. */
const FEW_CALLS = 500
/** By this share, the limit may be exceeded by actors that hold little, and with a large call by those that have no other. */
const RESERVE = 0.25

let overloaded: Answer | undefined
/** One answer for all refused calls, because making an error costs more than most calls do. */
export function overloadedAnswer(): Answer {
  overloaded ??= refusal(
    new MeshError(
      'OVERLOADED',
      "the actor's host gets more calls than it can answer, and has refused this one. Call again after a pause, or wait for answers before you make more calls. If the load lasts, spread it over more actors and hosts",
    ),
  )
  return overloaded
}

/** The refusal of a method with large results [large-answers-are-bounded]. */
export const tooManyAnswers = ({ actor, method }: CallFrame): Answer =>
  refusal(
    new MeshError(
      'OVERLOADED',
      `${actor}.${method} has large results, and its host holds too many that their callers have yet to confirm. Make fewer such calls at a time and within one method, or return less. A call from another actor is confirmed only when the outermost call has ended, and in a send only after all earlier sends of that actor, so also look for one that hangs. The results of reads need no confirmation`,
    ),
  )

/** The unanswered calls of all actors of one host. */
export class Backlog {
  readonly #clock: Clock
  readonly #turns: { readonly waitedMs: number }
  readonly #mostBytes: number
  readonly #forTurns = new QueuePatience()
  readonly #callsByActor = new Map<ActorKey, number>()
  #calls = 0
  readonly #bytes = new Tally()

  constructor(clock: Clock, turns: { readonly waitedMs: number }, limits: { readonly pendingBytes: number }) {
    this.#clock = clock
    this.#turns = turns
    this.#mostBytes = 2 * limits.pendingBytes // Twice a caller's limit, so that one caller alone cannot fill it.
  }

  /** Whether an actor that has calls may not hold `bytes` more [reserve-is-for-the-modest]. */
  isFullAt(actor: ActorKey, bytes: number): boolean {
    return !this.#bytes.admits(actor, bytes, this.#mostBytes, this.#mostBytes * RESERVE)
  }

  /** Like {@link isFullAt}, for a call of this size to an actor that has no other call [bounded-backlog]. */
  isFullFor(bytes: number): boolean {
    return bytes >= LARGE_PAYLOAD_BYTES && this.#bytes.total >= this.#mostBytes * (1 + RESERVE)
  }

  /** Adds bytes that a call holds besides its arguments. */
  grow(actor: ActorKey, bytes: number): void {
    this.#bytes.add(actor, bytes)
  }

  /** The actors with unanswered calls, which are usually few of the awake actors. */
  get actors(): Iterable<ActorKey> {
    return this.#callsByActor.keys()
  }

  add(actor: ActorKey, bytes: number): void {
    this.#callsByActor.set(actor, (this.#callsByActor.get(actor) ?? 0) + 1)
    this.#calls++
    this.#bytes.add(actor, bytes)
  }

  remove(actor: ActorKey, bytes: number): void {
    const left = (this.#callsByActor.get(actor) ?? 0) - 1
    invariant(left >= 0, '[bounded-backlog]: a call leaves the backlog only once')
    if (left === 0) this.#callsByActor.delete(actor)
    else this.#callsByActor.set(actor, left)
    this.#calls--
    this.#bytes.add(actor, -bytes)
  }

  /**
   * Whether the call would wait too long: for a slice of the event loop, or behind its caller's calls, of which the oldest was
   * queued at `queuedAt`. The calls of other callers hardly delay it [callers-take-turns].
   */
  isBehind(
    { chain, system, leftMs }: CallFrame,
    queuedAt: number | undefined,
    mailbox: QueuePatience,
  ): boolean {
    // Only calls of the app are shed. Refusing a nested call would waste the work that its method has done.
    if (this.#calls < FEW_CALLS || chain.length > 0 || system === true) return false
    const now = this.#clock.now()
    if (queuedAt !== undefined && mailbox.isOver(now - queuedAt, leftMs, now)) return true
    return this.#forTurns.isOver(this.#turns.waitedMs, leftMs, now)
  }
}
