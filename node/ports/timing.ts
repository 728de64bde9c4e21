// Helpers for waiting, on a given clock.

import type { Clock } from './ports.ts'

/** The longest time that a timer can wait. */
export const MAX_TIMEOUT_MS = 2 ** 31 - 1
/** The time-out of background work. It is finite, because frames and timers carry it: more than three weeks. */
export const NO_LIMIT_MS = MAX_TIMEOUT_MS
/** Ten years. A later time is probably a mistake of units. */
export const MAX_AHEAD_MS = 10 * 366 * 24 * 3600 * 1000

export const sleep = (clock: Clock, ms: number): Promise<void> =>
  new Promise((resolve) => {
    clock.setTimer(ms, resolve)
  })

/** Resolves like `work`, or with `late` after `ms`. A rejection after that is ignored. */
export function within<T, L>(clock: Clock, work: Promise<T>, ms: number, late: L): Promise<T | L> {
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(ms, () => resolve(late))
    const cancel = (): void => timer.cancel()
    work.then(cancel, cancel)
    work.then(resolve, reject)
  })
}

/** Wakes all waiters, at the next {@link Signal.raise} or after `ms`. */
export class Signal {
  readonly #clock: Clock
  readonly #waiting = new Set<() => void>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  raise(): void {
    for (const wake of [...this.#waiting]) wake()
  }

  /** Settles like `work`, or with undefined at the next {@link raise}. */
  unless<Result>(work: Promise<Result>): Promise<Result | undefined> {
    const { promise, resolve, reject } = Promise.withResolvers<Result | undefined>()
    const wake = (): void => resolve(undefined)
    this.#waiting.add(wake)
    work.then(resolve, reject)
    return promise.finally(() => this.#waiting.delete(wake))
  }

  wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel()
        this.#waiting.delete(wake)
        resolve()
      }
      const timer = this.#clock.setTimer(Math.max(0, ms), wake)
      this.#waiting.add(wake)
    })
  }
}

/** Runs `work` soon after a request, once for all requests in between. */
export class Debounce {
  readonly #clock: Clock
  readonly #delayMs: number
  readonly #work: () => void
  #timer: { cancel(): void } | undefined

  constructor(clock: Clock, delayMs: number, work: () => void) {
    this.#clock = clock
    this.#delayMs = delayMs
    this.#work = work
  }

  ask(delayMs = this.#delayMs): void {
    this.#timer ??= this.#clock.setTimer(delayMs, () => {
      this.#timer = undefined
      this.#work()
    })
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }
}

/** A sweep rests this many times as long as it worked… */
const SWEEP_REST = 29
/** …but no longer than this. The process may have been frozen in the middle of the work. */
const SWEEP_MOST_REST_MS = 5000

/** A {@link Debounce} for work on a whole table. It rests after each run, so that a large table leaves time for calls. */
export class PacedDebounce {
  readonly #clock: Clock
  readonly #leastDelayMs: number
  readonly #debounce: Debounce
  #restsUntil = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, leastDelayMs: number, work: () => void) {
    this.#clock = clock
    this.#leastDelayMs = leastDelayMs
    this.#debounce = new Debounce(clock, leastDelayMs, () => {
      const since = clock.now()
      work()
      const now = clock.now()
      this.#restsUntil = now + Math.min((now - since) * SWEEP_REST, SWEEP_MOST_REST_MS)
    })
  }

  ask(): void {
    this.#debounce.ask(Math.max(this.#leastDelayMs, this.#restsUntil - this.#clock.now()))
  }

  stop(): void {
    this.#debounce.stop()
  }
}

/** A rate limiter: wakes at most `perTurn` waiters per interval. A late turn does not catch up. */
export class Pace {
  readonly #clock: Clock
  readonly #perTurn: number
  readonly #pauseMs: number
  readonly #next: Debounce
  readonly #waiting = new Set<() => boolean>()
  /** The slots that are left in the current turn, and when it ends. */
  #left = 0
  #until = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, perTurn: number, pauseMs: number) {
    this.#clock = clock
    this.#perTurn = perTurn
    this.#pauseMs = pauseMs
    this.#next = new Debounce(clock, pauseMs, () => this.#turn())
  }

  get isIdle(): boolean {
    return this.#waiting.size === 0 && this.#clock.now() >= this.#until
  }

  /** Calls `go` in its turn, never at once. If `go` returns false, it uses no slot. */
  add(go: () => boolean): void {
    this.#waiting.add(go)
    this.#ask()
  }

  /** Undefined if a slot is free now. Otherwise resolves in the caller's turn. */
  wait(): Promise<void> | undefined {
    if (this.#waiting.size === 0) this.#turn()
    if (this.#waiting.size === 0 && this.#left > 0) return void this.#left--
    return new Promise((resolve) =>
      this.add(() => {
        resolve()
        return true
      }),
    )
  }

  stop(): void {
    this.#next.stop()
    this.#waiting.clear()
  }

  #ask(): void {
    this.#next.ask(this.#left > 0 ? 0 : Math.max(0, Math.ceil(this.#until - this.#clock.now())))
  }

  #turn(): void {
    const now = this.#clock.now()
    if (now >= this.#until) {
      this.#left = this.#perTurn
      this.#until = now + this.#pauseMs
    }
    for (const go of this.#waiting) {
      if (this.#left === 0) return this.#ask()
      this.#waiting.delete(go)
      if (go()) this.#left--
    }
  }
}

/** A pause that grows by half each time, from `firstMs` to `mostMs`. */
export class Backoff {
  readonly #firstMs: number
  readonly #mostMs: number
  #next: number

  constructor(firstMs: number, mostMs: number) {
    this.#firstMs = firstMs
    this.#mostMs = mostMs
    this.#next = firstMs
  }

  next(): number {
    const now = this.#next
    this.#next = Math.min(this.#mostMs, now * 1.5)
    return now
  }

  reset(): void {
    this.#next = this.#firstMs
  }
}

const LOOK_MS = 20

/** Polls until the condition holds (true), or the time is over or `givenUp` says so (false). */
export async function pollUntil(
  clock: Clock,
  condition: () => boolean,
  timeoutMs: number,
  givenUp: () => boolean,
): Promise<boolean> {
  const deadline = clock.now() + timeoutMs
  while (!condition()) {
    if (givenUp() || clock.now() >= deadline) return false
    await sleep(clock, LOOK_MS)
  }
  return true
}

/** The time by which the app's code is billed to a user. A stall of the machine does not count. */
export const billedTime = (clock: Clock): number => clock.processorTime?.() ?? clock.now()
