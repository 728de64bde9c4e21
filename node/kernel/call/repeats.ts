// Limits how fast this peer sends calls again. After the loss of a host, thousands of calls go to a few new owners. If
// these are slow, each call is late, and is sent again and again. Without a limit, the copies take the time in which the
// calls would have been answered, and peers fall so far behind that they seem lost.

import type { ActorKey, BootId } from '../../../mesh/ids.ts'
import type { Clock } from '../../ports/ports.ts'
import { Pace } from '../../ports/timing.ts'

const PER_TURN = 100
/** Paces calls that their host does not have yet: 4,000 actors a second. */
const MISSING_PAUSE_MS = 25
/** Paces resends of unanswered calls, which their host nearly always has: 100 a second. */
const LATE_PAUSE_MS = 1000

/** A call that waits for its turn. */
interface Waiting {
  /** See {@link Repeats.number}. */
  readonly order: number
  /** Called in its turn. False if the call does not need it any more. */
  readonly go: () => boolean
}

/** Each host has its own, so that a slow one holds up no others. */
interface Queues {
  readonly late: Pace
  readonly missing: Pace
  /** Missing calls of one actor share a turn, so they keep their order. */
  readonly actors: Map<ActorKey, Waiting[]>
}

export class Repeats {
  readonly #clock: Clock
  readonly #hosts = new Map<BootId, Queues>()
  #calls = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** For a new call: its place among the calls of this peer. */
  number(): number {
    return this.#calls++
  }

  /** True if calls to that actor wait here. A new one must not overtake them. */
  holds(host: BootId, actor: ActorKey): boolean {
    return this.#hosts.get(host)?.actors.has(actor) === true
  }

  add(host: BootId, actor: ActorKey, isLate: boolean, call: Waiting): void {
    const { late, missing, actors } = this.#queuesOf(host)
    if (isLate) return late.add(call.go)
    if (actors.get(actor)?.push(call) !== undefined) return
    const calls = [call]
    actors.set(actor, calls)
    missing.add(() => {
      actors.delete(actor)
      // Calls that wake for the same reason arrive here in any order.
      return calls.sort((a, b) => a.order - b.order).filter(({ go }) => go()).length > 0
    })
  }

  stop(): void {
    for (const { late, missing } of this.#hosts.values()) for (const pace of [late, missing]) pace.stop()
  }

  #queuesOf(host: BootId): Queues {
    const known = this.#hosts.get(host)
    if (known !== undefined) return known
    for (const [boot, { late, missing }] of this.#hosts)
      if (late.isIdle && missing.isIdle) this.#hosts.delete(boot)
    const pace = (pauseMs: number): Pace => new Pace(this.#clock, PER_TURN, pauseMs)
    const queues: Queues = { late: pace(LATE_PAUSE_MS), missing: pace(MISSING_PAUSE_MS), actors: new Map() }
    this.#hosts.set(host, queues)
    return queues
  }
}
