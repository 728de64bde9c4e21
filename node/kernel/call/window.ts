// Flow control for the calls of this peer's app. A flood of calls waits here, where it costs nothing but memory. On the
// links it would arrive in batches that take seconds to read, with the heartbeats behind them, and a host pays nearly as
// much for refusing a call as for answering it.
//
// - [bounded-calls-in-flight] Only so many calls are under way. One that has had no answer for a second does not count
//   any more, so calls that hang or take long hold up no others for longer than that.
// - [window-keeps-order] The calls to one actor leave in their order, and actors take turns.
// - [window-sheds-load] If the wait gets too long, new calls are refused, as a host does it (patience.ts).

import type { ActorKey } from '../../../mesh/ids.ts'
import { outside } from '../../api/running-call.ts'
import type { Clock } from '../../ports/ports.ts'
import { Fifo } from '../../scheduling/fifo.ts'
import { Patience } from './patience.ts'

/** About 4,000 small calls, by `weightOfCall`. That keeps hosts busy across an ocean, and is read in a tenth of a second. */
const WINDOW_BYTES = 8 * 1024 * 1024
/** A call counts during the period in which it left, and the next one. */
const PERIOD_MS = 500

/** Sends a call. `ended` must be called once, when it is over. */
export type Leave = (ended: () => void) => void

interface Waiting {
  readonly since: number
  readonly weight: number
  /** Undefined once it has left. */
  leave: Leave | undefined
}

interface Line {
  readonly actor: ActorKey
  readonly calls: Fifo<Waiting>
  /** When it last had a turn, or began. */
  since: number
}

export class CallWindow {
  readonly #clock: Clock
  readonly #patience = new Patience()
  readonly #lines = new Map<ActorKey, Line>()
  readonly #turns = new Fifo<Line>()
  /** The weights of the unanswered calls that left in the current period, and in the one before. */
  #current = { since: Number.NEGATIVE_INFINITY, bytes: 0 }
  #before = { bytes: 0 }
  #timer: { cancel(): void } | undefined
  #isAdmitting = false
  #size = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Number of calls that wait. */
  get size(): number {
    return this.#size
  }

  /** [window-sheds-load], for a call that has `leftMs`. */
  refuses(actor: ActorKey, leftMs: number): boolean {
    const since = this.#lines.get(actor)?.calls.first?.since ?? this.#turns.first?.since
    if (since === undefined) return false
    const now = this.#clock.now()
    return this.#patience.isOver(now - since, leftMs, now)
  }

  /** Calls `leave` at once if there is room. Otherwise returns a function that calls it before its turn. */
  enter(actor: ActorKey, weight: number, leave: Leave): (() => void) | undefined {
    if (this.#turns.size === 0 && this.#hasRoom()) return void leave(this.#count(weight))
    const call: Waiting = { since: this.#clock.now(), weight, leave }
    const line = this.#lines.get(actor) ?? { actor, calls: new Fifo(), since: call.since }
    if (line.calls.size === 0) {
      this.#lines.set(actor, line)
      this.#turns.push(line)
    }
    line.calls.push(call)
    this.#size++
    this.#admit()
    return call.leave && (() => this.#let(call))
  }

  /** Lets all calls leave now. */
  flush(): void {
    this.#admit(true)
  }

  /** [bounded-calls-in-flight] */
  #hasRoom(): boolean {
    const now = this.#clock.now()
    const { since } = this.#current
    if (now >= since + PERIOD_MS) {
      this.#before = now >= since + 2 * PERIOD_MS ? { bytes: 0 } : this.#current
      this.#current = { since: now, bytes: 0 }
    }
    return this.#current.bytes + this.#before.bytes < WINDOW_BYTES
  }

  #count(weight: number): () => void {
    const period = this.#current
    period.bytes += weight
    return () => {
      period.bytes -= weight
      if (this.#turns.size > 0) this.#admit()
    }
  }

  #let(call: Waiting): void {
    const { leave } = call
    if (leave === undefined) return
    call.leave = undefined
    this.#size--
    leave(this.#count(call.weight))
  }

  #admit(all = false): void {
    if (this.#isAdmitting) return // a host in this peer may answer while a call leaves
    this.#isAdmitting = true
    while (this.#turns.size > 0 && (all || this.#hasRoom())) {
      const line = this.#turns.shift()! // [window-keeps-order]
      const call = line.calls.shift()!
      line.since = this.#clock.now()
      if (line.calls.size > 0) this.#turns.push(line)
      else this.#lines.delete(line.actor)
      this.#let(call)
    }
    this.#isAdmitting = false
    if (this.#turns.size > 0)
      this.#timer ??= outside(() => this.#clock.setTimer(PERIOD_MS, () => this.#periodOver()))
    else {
      this.#timer?.cancel()
      this.#timer = undefined
    }
  }

  #periodOver(): void {
    this.#timer = undefined
    this.#admit()
  }
}
