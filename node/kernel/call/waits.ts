// The unanswered calls of one run of a method. Most are answered at once. If a run waits for longer, it checks whether
// it waits for itself (cycles.ts).

import type { ActorKey } from '../../../mesh/ids.ts'
import type { Clock } from '../../ports/ports.ts'
import { Backoff } from '../../ports/timing.ts'
import type { Awaited } from '../messages/cycle-frames.ts'

/** A call for which a run waits. */
export interface Waiting {
  /** The actor that was called. */
  readonly to: ActorKey
  /** Undefined while the call is on no host, or its answer has arrived: then its caller can continue by itself. */
  readonly awaited: Awaited | undefined
  /** Its host has said that it is a computation, or waits behind one [only-computations-run-long]. */
  readonly isLong?: boolean
}

export type LookForCycle = (waits: Waits) => void

/** A call that takes longer may be in a cycle. Until then, it costs only a timer. */
const LOOK_FIRST_MS = 100
const LOOK_MOST_MS = 2000
/**
 * A call of the actor itself may come from background work, and nothing shows whether the method awaits it. So the method
 * has this long to return. A real deadlock blocks its actor meanwhile.
 */
const OWN_CALL_MS = 1000

export class Waits {
  /** The actor whose method runs. */
  readonly actor: ActorKey
  /** Called when one of its calls turns out to be long. */
  onLong: (() => void) | undefined
  readonly #boot: string
  readonly #run: number
  readonly #clock: Clock
  readonly #look: LookForCycle
  /** Made on demand, because most methods call nobody. With the time from which each counts as awaited. */
  #calls: Map<Waiting, number> | undefined
  #made = 0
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

  /** Changes with every call that the run makes, which makes earlier findings invalid. */
  get mark(): string {
    return `${this.#boot} ${this.#run}.${this.#made}`
  }

  /** Undefined if the run can continue by itself. */
  get calls(): readonly Awaited[] | undefined {
    if (this.#leaving > 0) return undefined
    const awaited = [...(this.#calls ?? [])].map(([call, from]) =>
      from > this.#clock.now() ? undefined : call.awaited,
    )
    return awaited.some((each) => each === undefined) ? undefined : (awaited as readonly Awaited[])
  }

  /** When the run has last waited for a computation, on the monotonic clock. -∞ if it never has. */
  get computedAt(): number {
    return this.#calls?.keys().some(({ isLong }) => isLong) ? this.#clock.now() : this.#computedAt
  }

  /** The actors from which it waits for an answer, each once. */
  get actors(): readonly ActorKey[] {
    return [...new Set([...(this.#calls ?? [])].map(([{ to }]) => to))]
  }

  /** Waits for the output gate, or for an index. Meanwhile the run does not count as blocked by another actor. */
  async leaving<Result>(passed: Promise<Result>): Promise<Result> {
    this.#leaving++
    try {
      return await passed
    } finally {
      this.#leaving--
    }
  }

  /** `isLikely`: the call leads back to an actor that waits for this run. Returns the function that ends the wait. */
  add(call: Waiting, isLikely: boolean): () => void {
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
    this.#timer = this.#clock.setTimer(ms, () => {
      this.#pause ??= new Backoff(LOOK_FIRST_MS, LOOK_MOST_MS)
      this.#arm(this.#pause.next())
      this.#look(this)
    })
  }
}
