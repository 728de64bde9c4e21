// All actors of a host share one event loop with its heartbeats, its links and its app. So their work comes in slices:
// when a slice is used up, the rest waits until the event loop has gone round. Waiting work runs in order.
//
// A slice begins with the first work that takes time, and ends when the event loop has gone round. So a host with little
// to do runs every call at once, and on virtual time nothing ever waits here.

import { outside } from '../../../api/running-call.ts'
import type { Clock } from '../../../ports/ports.ts'
import { Fifo } from '../../../scheduling/fifo.ts'

/** A durable call needs several rounds of the event loop, and waits for a slice in each. A round itself costs far less. */
const SLICE_MS = 5
/** The most async tasks that one slice starts. Their cost after an `await` cannot be measured in time. */
const SLICE_PROMISES = 64

export class ActorTurns {
  readonly #clock: Clock
  readonly #pause: () => Promise<void>
  readonly #waiting = new Fifo<{ readonly since: number; readonly go: () => void }>()
  #slice: { readonly until: number; promises: number } | undefined

  /** `pause` resolves when the event loop has gone round. */
  constructor(clock: Clock, pause: () => Promise<void>) {
    this.#clock = clock
    this.#pause = pause
  }

  /** Whether work may begin now. Otherwise the work has to {@link wait}. */
  get isFree(): boolean {
    return this.#waiting.size === 0 && this.#hasRoom
  }

  /** How long the oldest waiting work has waited, in milliseconds. */
  get waitedMs(): number {
    const first = this.#waiting.first
    return first === undefined ? 0 : this.#clock.now() - first.since
  }

  /** Runs the work at once, as a part of the current slice. */
  run<Result>(work: () => Result): Result {
    const since = this.#slice === undefined ? this.#clock.now() : undefined
    const result = work()
    if (since !== undefined && this.#clock.now() > since) this.#begin(since)
    if (this.#slice !== undefined && result instanceof Promise) this.#slice.promises++
    return result
  }

  /** Calls `go` in its turn, never at once. `go` may then {@link run} one piece of work. */
  wait(go: () => void): void {
    const since = this.#clock.now()
    this.#waiting.push({ since, go })
    this.#begin(since)
  }

  /** Runs the work at once if the slice has room, and otherwise in its turn. */
  take<Result>(work: () => Result | Promise<Result>): Result | Promise<Result> {
    if (this.isFree) return this.run(work)
    return new Promise((resolve) => this.wait(() => resolve(this.run(work))))
  }

  get #hasRoom(): boolean {
    const slice = this.#slice
    return slice === undefined || (slice.promises < SLICE_PROMISES && this.#clock.now() < slice.until)
  }

  #begin(since: number): void {
    if (this.#slice !== undefined) return
    this.#slice = { until: since + SLICE_MS, promises: 0 }
    outside(() => void this.#pause().then(() => this.#next()))
  }

  #next(): void {
    this.#slice = undefined
    if (this.#waiting.size === 0) return
    this.#begin(this.#clock.now())
    do this.#waiting.shift()?.go()
    while (this.#waiting.size > 0 && this.#hasRoom)
  }
}
