// The unanswered calls of one run of a method. Most are answered at once. If a run waits for longer, it checks whether
// it waits for itself (cycles.ts).

import type { ActorKey } from '../../../mesh/ids.ts'
import type { Clock } from '../../ports/ports.ts'
import { Backoff } from '../../ports/timing.ts'
import type { AwaitedAnswer } from '../messages/frames.ts'

/** A call for which a run waits. */
export interface AwaitedCall {
  /** The actor that was called. */
  readonly to: ActorKey
  /** Undefined while the call is on no host, or its answer has arrived: then its caller can continue by itself. */
  readonly awaited: AwaitedAnswer | undefined
  /** The host has said that the call is a computation, or waits behind one [only-computations-run-long]. */
  readonly isLong?: boolean
}

export type LookForCycle = (waits: Waits) => void

/** A run looks for a cycle after it has waited this long. Until then, the wait costs only a timer. */
const LOOK_FIRST_MS = 100
const LOOK_MOST_MS = 2000
/**
 * On an overloaded machine all runs wait for long, and their probes would take the CPU that they wait for. So the pause is at
 * least this many times the delay of the timer before it, up to `LOADED_MOST_MS`.
 */
const PAUSE_PER_DELAY = 50
const LOADED_MOST_MS = 8000
/**
 * A call to the run's own actor may come from background work, and nothing shows whether the method awaits it. So the call counts
 * as awaited only if the method has not returned after this time. A real deadlock blocks its actor for so long.
 */
const OWN_CALL_MS = 1000

export class Waits {
  /** The actor whose method runs. */
  readonly actor: ActorKey
  /** Called when one of the run's calls turns out to be long. */
  onLong: (() => void) | undefined
  readonly #boot: string
  readonly #run: number
  readonly #clock: Clock
  readonly #look: LookForCycle
  /** The open calls, each with the time from which it counts as awaited. Made on demand, because most methods call nobody. */
  #calls: Map<AwaitedCall, number> | undefined
  #made = 0
  /** How many waits in `leaving` are open. */
  #leaving = 0
  #computedAt = Number.NEGATIVE_INFINITY
  #timer: { cancel(): void } | undefined
  #pause: Backoff | undefined

  /** `run`: a number that no other run of that boot has or had. */
  constructor(actor: ActorKey, boot: string, run: number, clock: Clock, look: LookForCycle) {
    this.actor = actor
    this.#boot = boot
    this.#run = run
    this.#clock = clock
    this.#look = look
  }

  /** Names the run for a probe. It changes with every call that the run makes, so a probe notices that the run has moved on. */
  get mark(): string {
    return `${this.#boot} ${this.#run}.${this.#made}`
  }

  /** The calls for which the run waits. Undefined if something else could let the run continue. */
  get calls(): readonly AwaitedAnswer[] | undefined {
    if (this.#leaving > 0) return undefined
    const awaited = [...(this.#calls ?? [])].map(([call, from]) =>
      from > this.#clock.now() ? undefined : call.awaited,
    )
    return awaited.every((each) => each !== undefined) ? awaited : undefined
  }

  /** When the run has last waited for a computation, on the monotonic clock. -∞ if it never has. */
  get computedAt(): number {
    return this.#calls?.keys().some(({ isLong }) => isLong) ? this.#clock.now() : this.#computedAt
  }

  /** The actors from which the run waits for an answer, each once. */
  get actors(): readonly ActorKey[] {
    return [...new Set([...(this.#calls ?? [])].map(([{ to }]) => to))]
  }

  /** Awaits something that is no actor, such as the output gate. Meanwhile the run does not count as blocked by another actor. */
  async leaving<Result>(passed: Promise<Result>): Promise<Result> {
    this.#leaving++
    try {
      return await passed
    } finally {
      this.#leaving--
    }
  }

  /** `isLikely`: the call leads back to an actor that waits for this run. Returns the function that ends the wait. */
  add(call: AwaitedCall, isLikely: boolean): () => void {
    this.#made++
    this.#calls ??= new Map()
    const graceMs = call.to === this.actor ? OWN_CALL_MS : 0
    const calls = this.#calls.set(call, this.#clock.now() + graceMs)
    if (isLikely) this.#arm(graceMs)
    else if (this.#timer === undefined) this.#arm(LOOK_FIRST_MS)
    return () => {
      calls.delete(call)
      if (call.isLong) this.#computedAt = this.#clock.now()
      if (calls.size > 0) return
      this.#timer?.cancel()
      this.#timer = undefined
      this.#pause = undefined
    }
  }

  #arm(ms: number): void {
    this.#timer?.cancel()
    const dueAt = this.#clock.now() + ms
    this.#timer = this.#clock.setTimer(ms, () => {
      this.#pause ??= new Backoff(LOOK_FIRST_MS, LOOK_MOST_MS)
      const forLoadMs = Math.min(LOADED_MOST_MS, PAUSE_PER_DELAY * (this.#clock.now() - dueAt))
      this.#arm(Math.max(this.#pause.next(), forLoadMs))
      this.#look(this)
    })
  }
}
