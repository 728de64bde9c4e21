// Virtual time. Events run in the order of their times, and simultaneous ones in the order in which they were set. All
// promises settle between two events, so a run depends only on its seed.

import type { Clock } from '../../node/ports/ports.ts'

class VirtualTimer {
  readonly at: number
  readonly order: number
  readonly callback: () => void
  cancelled = false

  constructor(at: number, order: number, callback: () => void) {
    this.at = at
    this.order = order
    this.callback = callback
  }

  cancel(): void {
    this.cancelled = true
  }
}

/** A smaller heap of timers is not worth a sweep. */
const LEAST_SWEPT = 1024

/** Events cause more events without end, and time hardly passes. */
export class TooManyEvents extends Error {}

export class VirtualClock {
  /** After this many events, `run` throws `TooManyEvents`. */
  eventLimit = Number.POSITIVE_INFINITY
  #now = 0
  #order = 0
  #events = 0
  /** A binary heap by (at, order). */
  #heap: VirtualTimer[] = []
  /** The length of the heap at which `#sweep` runs next. */
  #sweepAt = LEAST_SWEPT

  get now(): number {
    return this.#now
  }
  /** Number of events so far. */
  get events(): number {
    return this.#events
  }

  /** Number of timers that are set. */
  get timers(): number {
    return this.#heap.filter(({ cancelled }) => !cancelled).length
  }

  set(delayMs: number, callback: () => void): { cancel(): void } {
    const sum = this.#now + Math.max(0, delayMs)
    // Rounding can swallow a tiny delay. Code that waits for the rest of a time-out would then wait again for ever.
    const at = delayMs > 0 && sum === this.#now ? sum * (1 + Number.EPSILON) : sum
    const timer = new VirtualTimer(at, this.#order++, callback)
    if (this.#heap.length >= this.#sweepAt) this.#sweep()
    this.#push(timer)
    return timer
  }

  /** The time until the next event: 0 if it is overdue, Infinity if there is none. */
  get nextInMs(): number {
    while (this.#heap[0]?.cancelled) this.#pop()
    return Math.max(0, (this.#heap[0]?.at ?? Number.POSITIVE_INFINITY) - this.#now)
  }

  /** Lets time pass without running events. Those in between become overdue. */
  skip(ms: number): void {
    this.#now += ms
  }

  /** Runs the next event, at its time unless it is overdue. */
  step(): void {
    const next = this.#next(Number.POSITIVE_INFINITY)
    if (next === undefined) return
    this.#now = Math.max(this.#now, next.at)
    next.callback()
  }

  /** Runs all events of the next `ms` of virtual time, or stops after an event when `done` returns true. */
  run(ms: number, done: () => boolean = () => false): Promise<boolean> {
    const end = this.#now + ms
    return new Promise((resolve, reject) => {
      const step = (): void => {
        try {
          const next = this.#next(end)
          if (!next) {
            this.#now = Math.max(this.#now, end)
            return resolve(done())
          }
          this.#now = Math.max(this.#now, next.at) // it is overdue after a skip
          if (++this.#events > this.eventLimit)
            throw new TooManyEvents(`more than ${this.eventLimit} events by ${this.#now.toFixed(1)} ms`)
          next.callback()
          process.nextTick(settled)
        } catch (error) {
          reject(error)
        }
      }
      const settled = (): void => {
        try {
          if (done()) resolve(true)
          else inMicrotask(step)
        } catch (error) {
          reject(error)
        }
      }
      inMicrotask(step)
    })
  }

  /** Takes the first event that is due by then. */
  #next(end: number): VirtualTimer | undefined {
    for (let next = this.#heap[0]; next && next.at <= end; next = this.#heap[0]) {
      this.#pop()
      if (!next.cancelled) return next
    }
    return undefined
  }

  /** Drops cancelled timers, whose time may never come, with all that their callbacks keep. A sorted list is a heap. */
  #sweep(): void {
    this.#heap = this.#heap.filter(({ cancelled }) => !cancelled).sort((a, b) => (before(a, b) ? -1 : 1))
    this.#sweepAt = Math.max(LEAST_SWEPT, 2 * this.#heap.length)
  }

  #push(timer: VirtualTimer): void {
    const heap = this.#heap
    let index = heap.push(timer) - 1
    while (index > 0) {
      const parent = (index - 1) >> 1
      if (!before(timer, heap[parent]!)) break
      heap[index] = heap[parent]!
      index = parent
    }
    heap[index] = timer
  }

  #pop(): void {
    const heap = this.#heap
    const last = heap.pop()!
    if (heap.length === 0) return
    let index = 0
    for (;;) {
      let child = 2 * index + 1
      if (child >= heap.length) break
      if (child + 1 < heap.length && before(heap[child + 1]!, heap[child]!)) child++
      if (!before(heap[child]!, last)) break
      heap[index] = heap[child]!
      index = child
    }
    heap[index] = last
  }
}

const before = (a: VirtualTimer, b: VirtualTimer): boolean =>
  a.at < b.at || (a.at === b.at && a.order < b.order)

/**
 * Runs a tick when no microtask is left. Nothing in a simulation waits for more than microtasks, so all promises that
 * can settle without time passing have settled by then. A turn of the event loop would do the same at ten times the
 * cost. The request must come from a microtask; from another tick, the new one would run before them.
 */
const inMicrotask = (run: () => void): void => void READY.then(run)
const READY = Promise.resolve()

/** The clock of one peer. Its timers end with the process, and stop while it is frozen. */
export class PeerClock implements Clock {
  readonly #clock: VirtualClock
  readonly #schedule: (run: () => void) => void
  #wallOffset: number
  #dead = false
  onStop: () => void = () => {}

  constructor(clock: VirtualClock, schedule: (run: () => void) => void, wallOffset: number) {
    this.#clock = clock
    this.#schedule = schedule
    this.#wallOffset = wallOffset
  }

  now(): number {
    return this.#clock.now
  }
  wall(): number {
    return this.#clock.now + this.#wallOffset
  }
  /** Changes the wall clock. */
  jump(ms: number): void {
    this.#wallOffset += ms
  }
  setTimer(delayMs: number, callback: () => void): { cancel(): void } {
    return this.#clock.set(delayMs, () => {
      if (!this.#dead) this.#schedule(callback)
    })
  }
  stop(): void {
    this.#dead = true
    this.onStop()
  }
}
