// When each actor of this boot must be awake for its alarms. Only one number per actor is kept, so sleeping actors need
// no object. The clock follows the wall clock, which may be set at any time, so it checks at least every {@link
// LOOK_MS}. If the wall clock was set back, it wakes all actors, so that no interval waits for the difference
// [alarms-follow-mesh-time]. For the actors in a cold segment, there is one number for all of them (host/waker.ts).

import type { ActorKey } from '../../../mesh/ids.ts'
import { STEP_MS } from '../../../mesh/membership/clocks.ts'
import type { Clock } from '../../ports/ports.ts'
import { TimeHeap } from '../../scheduling/time-heap.ts'

/** After the clock was set or the machine slept, alarms are late by at most this, plus the time until the clock has settled. */
const LOOK_MS = 5000

export class WakeUps<Key = ActorKey> {
  readonly #clock: Clock
  readonly #wake: (actor: Key, isSetBack: boolean) => void
  readonly #isHeld: (actor: Key) => boolean
  readonly #due = new Map<Key, number>()
  /** The same by time, so that a look costs only what is due. It may have outdated entries, and lack held ones. */
  #byTime = new TimeHeap<Key>()
  /** Difference between wall-clock and monotonic time. */
  #offset: number
  #timer: { cancel(): void } | undefined
  /** When the timer will fire. */
  #next = Number.POSITIVE_INFINITY

  /** An actor is not woken while it `isHeld`, so those whose work has to wait take no memory, and need no timer. */
  constructor(
    clock: Clock,
    wake: (actor: Key, isSetBack: boolean) => void,
    isHeld: (actor: Key) => boolean = () => false,
  ) {
    this.#isHeld = isHeld
    this.#clock = clock
    this.#wake = wake
    this.#offset = clock.wall() - clock.now()
  }

  /** No actor is due before this time of the wall clock. */
  get next(): number {
    return this.#due.size === 0 ? Number.POSITIVE_INFINITY : Math.max(this.#next, this.#clock.wall())
  }

  /** Those that have an alarm. */
  keys(): Iterable<Key> {
    return this.#due.keys()
  }

  set(actor: Key, at: number | undefined): void {
    if (at === undefined) {
      this.#due.delete(actor)
      return
    }
    this.#due.set(actor, at)
    if (this.#byTime.size > 2 * this.#due.size) this.#byTime = new TimeHeap(this.#due)
    else this.#byTime.push([actor, at])
    if (at < this.#next && !this.#isHeld(actor)) this.#arm(at)
  }

  /** Call it when `isHeld` may have ended. */
  resume(): void {
    this.#byTime = new TimeHeap(this.#due)
    if (this.#due.size > 0 && this.#next > 0) this.#arm(0)
  }

  stop(): void {
    this.#timer?.cancel()
    this.#next = Number.NEGATIVE_INFINITY
    this.#due.clear()
  }

  #arm(at: number): void {
    this.#timer?.cancel()
    const delay = Math.min(LOOK_MS, Math.max(0, at - this.#clock.wall()))
    this.#next = at
    this.#timer = this.#clock.setTimer(delay, () => this.#look())
  }

  #look(): void {
    const now = this.#clock.wall()
    const offset = now - this.#clock.now()
    const isSetBack = offset <= this.#offset - STEP_MS
    this.#offset = offset
    const due: Key[] = []
    for (let { first } = this.#byTime; first !== undefined; { first } = this.#byTime) {
      const [actor, at] = first
      if (this.#due.get(actor) === at && !this.#isHeld(actor)) {
        if (at > now && !isSetBack) break
        this.#due.delete(actor) // the actor will report its next alarm
        due.push(actor)
      }
      this.#byTime.shift()
    }
    const next = this.#byTime.first?.[1] ?? Number.POSITIVE_INFINITY
    this.#next = next
    if (next !== Number.POSITIVE_INFINITY) this.#arm(next)
    for (const actor of due) this.#wake(actor, isSetBack)
  }
}
