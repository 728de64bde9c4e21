// Flow control for the calls of this peer's app. A flood of calls waits here, where it costs nothing but memory. On the
// links it would arrive in batches that take seconds to read, with the heartbeats behind them, and a host pays nearly as
// much for refusing a call as for answering it.
//
// - [bounded-calls-in-flight] At most `WINDOW_BYTES` of calls are under way. A call that has had no answer for a second does not
//   count any more, so calls that hang or take long hold up no others for longer than that.
// - [window-keeps-order] The calls to one actor leave in their order, and actors take turns.
// - [window-sheds-load] If the wait gets too long, new calls are refused. `QueuePatience` decides that, here and at a host.
// - [admit-whole-burst] A burst gets in whole: none is refused until an earlier call has waited for a fifth of the new call's time.
// - [short-queue-under-overload] After the first refusal the queue is kept short, until nothing was refused for `CALM_MS`. So the
//   queue is gone soon after the overload.

import type { ActorKey } from '../../../mesh/ids.ts'
import { invariant, must } from '../../../mesh/invariant.ts'
import { outside } from '../../api/running-call.ts'
import type { Clock } from '../../ports/ports.ts'
import { NO_LIMIT_MS } from '../../ports/timing.ts'
import { Fifo } from '../../scheduling/fifo.ts'

/** About 4,000 small calls, by `weightOfCall`. That keeps hosts busy across an ocean, and is read in a tenth of a second. */
const WINDOW_BYTES = 8 * 1024 * 1024
/** A call takes room in the window during the period in which it was sent, and during the next period. */
const PERIOD_MS = 500

/** Sends a call. `ended` must be called once, when the call is over. */
export type SendCall = (ended: () => void) => void

type Limits = { readonly signal: AbortSignal | undefined; readonly timeoutMs: number }

interface WindowWaiter {
  readonly since: number
  readonly weight: number
  /** Undefined once the call is sent. */
  leave: SendCall | undefined
}

/** The waiting calls to one actor. */
interface ActorCallQueue {
  readonly actor: ActorKey
  readonly calls: Fifo<WindowWaiter>
  /** When the line last had a turn, or got its first call. */
  since: number
}

export class CallWindow {
  readonly #clock: Clock
  readonly #patience = new QueuePatience()
  readonly #lines = new Map<ActorKey, ActorCallQueue>()
  readonly #turns = new Fifo<ActorCallQueue>()
  /** The weights of the unanswered calls that were sent in the current period, and in the period before. */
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

  /** Whether a new call, which has `leftMs`, would wait too long [window-sheds-load]. */
  refuses(actor: ActorKey, leftMs: number): boolean {
    const since = this.#lines.get(actor)?.calls.first?.since ?? this.#turns.first?.since
    if (since === undefined) return false
    const now = this.#clock.now()
    return this.#patience.isOver(now - since, leftMs, now)
  }

  /** Calls `leave` at once if there is room. Otherwise queues the call, and returns a function that lets it leave out of turn. */
  enter(actor: ActorKey, weight: number, leave: SendCall): (() => void) | undefined {
    if (this.#turns.size === 0 && this.#hasRoom()) return void leave(this.#count(weight))
    const call: WindowWaiter = { since: this.#clock.now(), weight, leave }
    const line = this.#lines.get(actor) ?? { actor, calls: new Fifo(), since: call.since }
    if (line.calls.size === 0) {
      this.#lines.set(actor, line)
      this.#turns.push(line)
    }
    line.calls.push(call)
    this.#size++
    this.#admit()
    return call.leave && (() => this.#release(call))
  }

  /** Like `enter`. A waiting call that is aborted, or runs out of time, leaves out of turn, and then fails as usual. */
  enterWithin(actor: ActorKey, weight: number, leave: SendCall, { signal, timeoutMs }: Limits): void {
    let stopWatching: (() => void) | undefined
    const leaveNow = this.enter(actor, weight, (ended) => {
      stopWatching?.()
      leave(ended)
    })
    if (leaveNow === undefined) return
    const timer = timeoutMs < NO_LIMIT_MS ? this.#clock.setTimer(timeoutMs, leaveNow) : undefined
    signal?.addEventListener('abort', leaveNow)
    stopWatching = () => {
      timer?.cancel()
      signal?.removeEventListener('abort', leaveNow)
    }
  }

  /** Lets all calls leave now. */
  flush(): void {
    this.#admit(true)
  }

  /** Also begins the next period when that is due, by which old calls stop counting [bounded-calls-in-flight]. */
  #hasRoom(): boolean {
    const now = this.#clock.now()
    const { since } = this.#current
    if (now >= since + PERIOD_MS) {
      this.#before = now >= since + 2 * PERIOD_MS ? { bytes: 0 } : this.#current
      this.#current = { since: now, bytes: 0 }
    }
    return this.#current.bytes + this.#before.bytes < WINDOW_BYTES
  }

  /** Takes room for a call, and returns the function that gives the room back. */
  #count(weight: number): () => void {
    const period = this.#current
    period.bytes += weight
    return () => {
      period.bytes -= weight
      invariant(period.bytes >= 0, 'a call gives its room in the window back once')
      if (this.#turns.size > 0) this.#admit()
    }
  }

  #release(call: WindowWaiter): void {
    const { leave } = call
    if (leave === undefined) return
    call.leave = undefined
    this.#size--
    leave(this.#count(call.weight))
  }

  #admit(all = false): void {
    if (this.#isAdmitting) return // A host in this peer may answer during `#release`, which would enter this loop again.
    this.#isAdmitting = true
    while (this.#turns.size > 0 && (all || this.#hasRoom())) {
      const line = must(this.#turns.shift(), 'the next line') // [window-keeps-order]
      const call = must(line.calls.shift(), 'a call in a line that has a turn')
      line.since = this.#clock.now()
      if (line.calls.size > 0) this.#turns.push(line)
      else this.#lines.delete(line.actor)
      this.#release(call)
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

/** The shares of its time that a call may have to wait: 6 s [admit-whole-burst] and 1 s [short-queue-under-overload] of 30 s. */
const BURST_SHARE = 1 / 5
const OVERLOAD_SHARE = 1 / 30
/** No call is refused for a shorter wait, which a garbage collection can cause. */
const LEAST_WAIT_MS = 1000
/** An overload is over when nothing was refused for this long. */
const CALM_MS = 10_000

/**
 * Decides when a queue is too long. A queue absorbs a burst, but under lasting overload it only makes every call late, until all
 * calls run for callers that have given up. So the measure is how long calls wait, as in CoDel (RFC 8289), and not their number.
 */
export class QueuePatience {
  #refusedAt = Number.NEGATIVE_INFINITY

  /** Whether to refuse a call that has `leftMs`, if the first in the queue has waited for `waitedMs`. */
  isOver(waitedMs: number, leftMs: number, now: number): boolean {
    const share = now - this.#refusedAt < CALM_MS ? OVERLOAD_SHARE : BURST_SHARE
    if (waitedMs <= Math.max(LEAST_WAIT_MS, leftMs * share)) return false
    this.#refusedAt = now
    return true
  }
}
