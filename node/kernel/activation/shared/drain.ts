// Brings the actors of a moving shard to a moment at which no call runs. New calls wait in their mailboxes. No actor leaves
// before the others, because it would be out of reach until the slowest has finished.
//
// - [needed-calls-pass] A call is not held if an actor of a moving shard waits for it, on whichever peer. Otherwise two
//   shards would wait for each other.
// - [hold-in-proportion] An actor goes on serving beside a call that takes much longer than its own. So it does not wait for
//   one that hangs, nor for one that needs it by way of a third actor's mailbox.
// - [slow-methods-begin-elsewhere] A method that is slow at two actors is held at all others too. Each checkout may have a cart
//   of its own, so the shard would otherwise never be quiet, and its deadline would interrupt the checkouts that began last.

import { type ActorKey, typeOfActor } from '../../../../mesh/ids.ts'
import type { Clock } from '../../../ports/ports.ts'
import type { CallFrame } from '../../messages/frames.ts'

/** When an actor has to leave, its running reads get this long to end. */
export const LAST_READS_MS = 1000
/** A call that runs longer than this keeps its shard from optional moves. */
export const LONG_CALL_MS = 200

/** The share of `leaveTimeoutMs` for running work. The rest is for the hand-over, which usually needs less. */
export const WORK_SHARE = 0.8

export const tenureKey = (shard: ActorKey, epoch: number): string => `${epoch} ${shard}`

/** A call that a shard waits for, and for how many milliseconds it has run. */
export interface ObservedRun {
  readonly frame: CallFrame
  readonly forMs: number
}

const methodKey = ({ actor, method }: CallFrame): string => `${typeOfActor(actor)} ${method}`

/** How long methods take, as all drains of a host have seen it [slow-methods-begin-elsewhere]. */
export class MethodTimes {
  /** By `methodKey`: the longest run with its actor, and the longest at any other actor. */
  readonly #longest = new Map<string, { actor: ActorKey; firstMs: number; secondMs: number }>()

  observe({ frame, forMs }: ObservedRun): void {
    const { actor } = frame
    const known = this.#longest.get(methodKey(frame)) ?? { actor, firstMs: 0, secondMs: 0 }
    if (actor !== known.actor) known.secondMs = Math.max(known.secondMs, Math.min(known.firstMs, forMs))
    if (forMs > known.firstMs) Object.assign(known, { actor, firstMs: forMs })
    this.#longest.set(methodKey(frame), known)
  }

  /** The second longest run, because the longest may hang. */
  takesMs(frame: CallFrame): number {
    return this.#longest.get(methodKey(frame))?.secondMs ?? 0
  }
}

export class Drain {
  readonly #clock: Clock
  readonly #isMoving: (actor: ActorKey) => boolean
  readonly #methods: MethodTimes
  readonly #since: number
  /** For each actor, the longest run that `observe` has seen, in milliseconds. */
  readonly #takesMs = new Map<ActorKey, number>()
  #oldestMs = 0
  #deadline = Number.POSITIVE_INFINITY

  constructor(clock: Clock, isMoving: (actor: ActorKey) => boolean, methods: MethodTimes) {
    this.#clock = clock
    this.#methods = methods
    this.#isMoving = isMoving
    this.#since = clock.now()
  }

  /**
   * Notes the runs that the shard waits for, which are interrupted at `deadline`. `hasLongWork`: it also waits for work that may
   * take any time, such as a step, and so only calls that would be interrupted are held.
   */
  observe(runs: readonly ObservedRun[], deadline: number, hasLongWork: boolean): void {
    this.#deadline = deadline
    const oldestMs = runs.reduce((most, { forMs }) => Math.max(most, forMs), 0)
    this.#oldestMs = hasLongWork ? Number.POSITIVE_INFINITY : oldestMs
    for (const run of runs) {
      const { actor } = run.frame
      this.#takesMs.set(actor, Math.max(run.forMs, this.#takesMs.get(actor) ?? 0))
      this.#methods.observe(run)
    }
  }

  /** How much longer a read may run. Reads need a limit, because a long poll never ends by itself. */
  leftForRead(runsSince: number): number {
    return Math.max(runsSince, this.#since) + LAST_READS_MS - this.#clock.now()
  }

  /** [needed-calls-pass] */
  needs(frame: CallFrame): boolean {
    return frame.chain.some(this.#isMoving)
  }

  holds(frame: CallFrame): boolean {
    if (this.needs(frame)) return false
    const actorMs = this.#takesMs.get(frame.actor) ?? 0
    const methodMs = this.#methods.takesMs(frame) // [slow-methods-begin-elsewhere]
    const endsAt = this.#clock.now() + Math.max(actorMs, methodMs) + LONG_CALL_MS
    // A method's time holds up many actors, so that time has the smaller margin [hold-in-proportion].
    return endsAt >= this.#deadline || this.#oldestMs <= Math.max(LONG_CALL_MS, 2 * actorMs, 1.5 * methodMs)
  }
}
