// Wakes each actor of this host when its next alarm is due. Only one time per actor is kept, so a sleeping actor needs no object,
// and the actors of a cold segment share one time (host/waker.ts). The wall clock may be set at any moment, so a timer reads it
// at least every `CHECK_MS`. If the clock was set back, all actors are woken, or their intervals would pause for the difference
// [alarms-follow-mesh-time].

import type { ActorKey } from '../../../mesh/ids.ts'
import { STEP_MS } from '../../../mesh/membership/clocks.ts'
import type { Clock } from '../../ports/ports.ts'
import { TimeHeap } from '../../scheduling/time-heap.ts'

/** After the clock was set or the machine slept, alarms are late by at most this, plus the time until the clock has settled. */
const CHECK_MS = 5000

export class WakeUps<Key = ActorKey> {
  readonly #clock: Clock
  readonly #wake: (actor: Key, isSetBack: boolean) => void
  readonly #isHeld: (actor: Key) => boolean
  readonly #due = new Map<Key, number>()
  /** `#due` by time, so that a check visits only due actors. May have outdated entries, and lacks held ones until `resume`. */
  #byTime = new TimeHeap<Key>()
  /** Wall-clock minus monotonic time at the last check. It falls when the wall clock is set back. */
  #offset: number
  #timer: { cancel(): void } | undefined
  /** The wall-clock time for which the timer is armed. Infinity: not armed. -Infinity: stopped. */
  #next = Number.POSITIVE_INFINITY

  /** An actor is not woken while `isHeld` is true for it, so actors whose work has to wait need no object and no timer. */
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

  /** The actors that have a wake-up time. */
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

  /** Call this when `isHeld` may have turned false, or the held actors are never woken. */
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
    const delay = Math.min(CHECK_MS, Math.max(0, at - this.#clock.wall()))
    this.#next = at
    this.#timer = this.#clock.setTimer(delay, () => this.#check())
  }

  #check(): void {
    const now = this.#clock.wall()
    const offset = now - this.#clock.now()
    const isSetBack = offset <= this.#offset - STEP_MS
    this.#offset = offset
    const due: Key[] = []
    for (let { first } = this.#byTime; first !== undefined; { first } = this.#byTime) {
      const [actor, at] = first
      if (this.#due.get(actor) === at && !this.#isHeld(actor)) {
        if (at > now && !isSetBack) break
        this.#due.delete(actor) // Once awake, the actor sets its next time itself.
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
