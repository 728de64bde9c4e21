// Runs the watched methods of one host again from time to time, although their actors have not changed. `isOpen()` may compare
// `Date.now()` with a deadline, or read a field or a module's variable. No read set shows that, so only another run can tell.
// A run with an equal result sends nothing, and is charged to nobody.
//
// - [watches-are-refreshed] A watched method that has not run for a few seconds runs again.
// - [refresh-has-a-budget] Refreshes take a twentieth of the host's time. Beyond that, the watches take turns, and each waits longer.
// - [refresh-wakes-slowly] A watched actor sleeps only if memory or workers are short. Waking it runs hooks, and may displace another actor.
//   So it waits longer, and such actors wake one at a time, within another twentieth.

import { outside } from '../../api/running-call.ts'
import type { Clock } from '../../ports/ports.ts'
import { Signal, within } from '../../ports/timing.ts'
import type { Feed } from './feed.ts'

/** The interval at which the refresher looks for feeds that are due. */
const LOOK_MS = 1000
/** The least time between a method's last run and its refresh. A worker may take another's place, and load a model [refresh-wakes-slowly]. */
const WAIT_MS: Readonly<Record<Readiness, number>> = {
  awake: 4000,
  absent: 4000,
  asleep: 30_000,
  withoutWorker: 5 * 60_000,
  unavailable: Number.POSITIVE_INFINITY,
}
/** A slow method waits this many times as long as its last run took, so that it leaves most of the budget to others. */
const SLOW_FACTOR = 50
/** The share of the host's time [refresh-has-a-budget]. */
const SHARE = 0.05
/** The estimated cost of a refresh beside the method's own time: its pass, and for an absent actor the start of a stand-in. */
const OVERHEAD_MS = { awake: 0.16, absent: 0.5 }
/** The next actor wakes after this time, even if the last one still waits for memory or for a worker. */
const WAKE_PATIENCE_MS = 10_000

/** What a run of an actor's watched method needs now. `unavailable`: the run would have to wait, so it is left for later. */
export type Readiness = 'awake' | 'absent' | 'asleep' | 'withoutWorker' | 'unavailable'

/** The watches of one actor. */
export interface Refreshable {
  readiness(): Readiness
  /** Has the feed's method run soon. */
  refresh(feed: Feed): void
  /** Resolves when the actor has an object, or has failed to get one. */
  wake(): Promise<void>
}

/** Like `Clock.setTimer`. */
export type SetRefreshTimer = (delayMs: number, callback: () => void) => { cancel(): void }

export class Refresher {
  readonly #clock: Clock
  readonly #setTimer: SetRefreshTimer
  /** In the order of their turns. */
  readonly #feeds = new Map<Feed, Refreshable>()
  /** The feeds that are due, and whose actors have to be woken, in the order of their turns. */
  readonly #toWake = new Map<Feed, Refreshable>()
  /** Ends the rest after a wake, so that no timer outlives the last watch. */
  readonly #emptied: Signal
  #timer: { cancel(): void } | undefined
  /** What is left of the budget. Negative after a slow method. */
  #creditMs = 0
  #lookedAt = 0
  #isWaking = false

  constructor(clock: Clock, setTimer: SetRefreshTimer | undefined) {
    this.#clock = clock
    this.#emptied = new Signal(clock)
    this.#setTimer = setTimer ?? ((delayMs, callback) => clock.setTimer(delayMs, callback))
  }

  add(feed: Feed, actor: Refreshable): void {
    feed.ranAt = this.#clock.now()
    this.#feeds.set(feed, actor)
    this.#timer ??= outside(() => this.#setTimer(LOOK_MS, this.#look))
  }

  delete(feed: Feed): void {
    this.#feeds.delete(feed)
    this.#toWake.delete(feed)
    if (this.#feeds.size > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
    this.#emptied.raise()
  }

  readonly #look = (): void => {
    const now = this.#clock.now()
    this.#timer = this.#setTimer(LOOK_MS, this.#look)
    this.#creditMs = Math.min(LOOK_MS * SHARE, this.#creditMs + (now - this.#lookedAt) * SHARE)
    this.#lookedAt = now
    for (const [feed, actor] of this.#feeds) {
      if (this.#creditMs <= 0) break // [refresh-has-a-budget]
      const waitedMs = now - feed.ranAt
      if (waitedMs < Math.max(WAIT_MS.awake, feed.ranMs * SLOW_FACTOR)) continue
      const readiness = actor.readiness()
      if (waitedMs < WAIT_MS[readiness]) continue
      if (readiness === 'awake' || readiness === 'absent') {
        this.#creditMs -= feed.ranMs + OVERHEAD_MS[readiness]
        this.#refresh(feed, actor)
      } else this.#toWake.set(feed, actor)
    }
    if (this.#toWake.size > 0 && !this.#isWaking) void this.#wakeInTurn()
  }

  /** [watches-are-refreshed]. Moves the feed to the end of the queue. */
  #refresh(feed: Feed, actor: Refreshable): void {
    feed.ranAt = this.#clock.now()
    this.#feeds.delete(feed)
    this.#feeds.set(feed, actor)
    actor.refresh(feed)
  }

  /** [refresh-wakes-slowly] */
  async #wakeInTurn(): Promise<void> {
    const clock = this.#clock
    this.#isWaking = true
    for (const [feed, actor] of this.#toWake) {
      this.#toWake.delete(feed)
      const since = clock.now()
      if (since - feed.ranAt < WAIT_MS.asleep) continue // A start has run all watches of the actor.
      this.#refresh(feed, actor)
      await within(clock, actor.wake(), WAKE_PATIENCE_MS, undefined)
      if (this.#feeds.size > 0) await this.#emptied.wait(Math.max(1, clock.now() - since) / SHARE)
    }
    this.#isWaking = false
  }
}
