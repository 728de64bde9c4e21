// Brings the actors of a moving shard to a moment at which no call runs. New calls wait in their mailboxes. No actor leaves
// before the others, because it would be out of reach until the slowest has finished.
//
// - [needed-calls-pass] A call is not held if an actor of a moving shard waits for it, on whichever peer. Otherwise two
//   shards would wait for each other.
// - [hold-in-proportion] An actor goes on serving beside a call that takes much longer than its own. So it does not wait for
//   one that hangs, nor for one that needs it by way of a third actor's mailbox.

import type { ActorKey } from '../../../../mesh/ids.ts'
import type { Clock } from '../../../ports/ports.ts'
import type { CallFrame } from '../../messages/frames.ts'

/** When an actor has to leave, its running reads get this long to end. */
export const LAST_READS_MS = 1000
/** A call that runs longer than this keeps its shard from optional moves. */
export const LONG_CALL_MS = 200

export const tenureKey = (shard: ActorKey, epoch: number): string => `${epoch} ${shard}`

export class Drain {
  readonly #clock: Clock
  readonly #isMoving: (actor: ActorKey) => boolean
  readonly #since: number
  /** For each actor, the longest run that `observe` has seen, in milliseconds. */
  readonly #takesMs = new Map<ActorKey, number>()
  #oldestMs = 0
  #deadline = Number.POSITIVE_INFINITY

  constructor(clock: Clock, isMoving: (actor: ActorKey) => boolean) {
    this.#clock = clock
    this.#isMoving = isMoving
    this.#since = clock.now()
  }

  /** Notes the runs that the shard waits for, as actors with ages in milliseconds. They are interrupted at `deadline`. */
  observe(runs: readonly (readonly [ActorKey, number])[], deadline: number): void {
    this.#deadline = deadline
    this.#oldestMs = runs.reduce((most, [, forMs]) => Math.max(most, forMs), 0)
    for (const [actor, forMs] of runs)
      this.#takesMs.set(actor, Math.max(forMs, this.#takesMs.get(actor) ?? 0))
  }

  /** How much longer a read may run. Reads need a limit, because a long poll never ends by itself. */
  leftForRead(runsSince: number): number {
    return Math.max(runsSince, this.#since) + LAST_READS_MS - this.#clock.now()
  }

  holds({ actor, chain }: CallFrame): boolean {
    if (chain.some(this.#isMoving)) return false // [needed-calls-pass]
    const takesMs = this.#takesMs.get(actor) ?? 0
    const wouldBeInterrupted = this.#clock.now() + takesMs + LONG_CALL_MS >= this.#deadline
    return wouldBeInterrupted || this.#oldestMs <= Math.max(LONG_CALL_MS, 2 * takesMs) // [hold-in-proportion]
  }
}
