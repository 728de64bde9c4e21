// Decides whose request begins next (ADR 0058). A budget bounds what one user takes on average, but the budgets together
// may be more than the machine has. And a cheap call may leave index rows and workflows behind that no clock assigns to
// its user. Both show as a late event loop.
//
//     ada ──────────────────────────────────────┐
//     visitor:1, visitor:2 … ─▶ visitors ───────┼─▶ the queue ─▶ `user`, `allow`, the call
//     unknown credentials ─▶ address ─▶ strangers ┘
//
// Each name in this picture is a lane. A lane has one request at a time in the lane to its right, so siblings take turns.
//
// - [least-used-goes-first] Only so many requests begin in one iteration of the event loop. Of those that wait, the lane
//   that has lately used the smallest part of its budget is next. Strangers have no use to compare, so they get every fourth start.
// - [lateness-admits-less] While the event loop is late, fewer requests begin in each iteration, and a lane pauses between
//   two requests. The pause grows with what the lane has used beyond the lightest user, so a lone user has none.

import { outside } from '../../api/running-call.ts'
import { Fifo } from '../../scheduling/fifo.ts'
import { TimeHeap } from '../../scheduling/time-heap.ts'

/** Requests that begin in one iteration of the event loop, without pressure and at full pressure. */
const STARTS = { most: 256, least: 8 } as const
/** While both wait, one of this many starts goes to a stranger. So neither users nor newcomers can be shut out. */
const STRANGER_EVERY = 4
/** A timer measures the lateness. What exceeds `toleratedMs` adds up to the pressure, which is full at `fullMs`. */
const LATENESS = { everyMs: 20, toleratedMs: 5, fullMs: 500 } as const
/** Use fades with this time constant. A user who takes a whole budget all the time has a use of 1. */
const FADE_MS = 20_000
/** At full pressure, the pause for a use of 1, counted in requests. A client that waits for its answers keeps about 3% of `requestsPerSecond`. */
const PAUSE_REQUESTS = 1000
/** Below the time for which a request waits, so that no lane stands still. */
const MOST_PAUSE_MS = 4000
/** A lane looks this often whether its pause has shrunk, and makes up for a timer that was this late. */
const LOOK_MS = 100
/** After this time without a request, a user needs no protection, and an idle gateway measures nothing. */
const IDLE_MS = 10_000

/** All gateways of a node share one. */
export class FairQueue {
  readonly #measuresLateness: boolean
  /** By the use of their lanes. */
  readonly #ready = new TimeHeap<() => void>()
  readonly #strangers = new Fifo<() => void>()
  #begun = 0
  #isServing = false
  #lateMs = 0
  #timer: NodeJS.Timeout | undefined
  #servedAt = 0
  #lightest: FairQueueLane | undefined

  constructor(measuresLateness: boolean) {
    this.#measuresLateness = measuresLateness
  }

  /** From 0 to 1. Squared, so that a single garbage collection holds nobody back. */
  get pressure(): number {
    return (this.#lateMs / LATENESS.fullMs) ** 2
  }

  /** [lateness-admits-less] */
  pauseMsOf(lane: FairQueueLane): number {
    if (this.#lateMs === 0) return 0
    const excess = lane.use - (this.#leastUse ?? Infinity)
    if (excess <= 0) return 0
    return this.pressure * Math.min(MOST_PAUSE_MS, (excess * PAUSE_REQUESTS * 1000) / lane.requestsPerSecond)
  }

  /** Calls `begin` when `lane` is next, which may be at once. */
  enter(lane: FairQueueLane, begin: () => void): void {
    const { use } = lane
    if (lane.isUser && use <= (this.#leastUse ?? Infinity)) this.#lightest = lane
    if (lane.isUser) this.#ready.push([begin, use])
    else this.#strangers.push(begin)
    this.#serve()
  }

  get #leastUse(): number | undefined {
    const lane = this.#lightest
    return lane !== undefined && performance.now() - lane.askedAt < IDLE_MS ? lane.use : undefined
  }

  /** [least-used-goes-first] */
  #serve(): void {
    if (this.#isServing) return
    this.#isServing = true
    const most = STARTS.most * (STARTS.least / STARTS.most) ** this.pressure
    while (this.#begun < most && this.#ready.size + this.#strangers.size > 0) {
      if (this.#begun++ === 0) outside(() => this.#awaitIteration())
      this.#takeNext()()
    }
    this.#isServing = false
  }

  #takeNext(): () => void {
    const user = this.#ready.first
    if (user === undefined || (this.#strangers.size > 0 && this.#begun % STRANGER_EVERY === 0))
      return this.#strangers.shift()!
    this.#ready.shift()
    return user[0]
  }

  #awaitIteration(): void {
    this.#servedAt = performance.now()
    if (this.#measuresLateness && this.#timer === undefined) this.#measure()
    setImmediate(() => {
      this.#begun = 0
      this.#serve()
    })
  }

  #measure(): void {
    const { everyMs, toleratedMs, fullMs } = LATENESS
    const dueAt = performance.now() + everyMs
    const look = (): void => {
      const now = performance.now()
      const isIdle = now - this.#servedAt > IDLE_MS
      this.#lateMs = isIdle ? 0 : Math.min(fullMs, Math.max(0, this.#lateMs + now - dueAt - toleratedMs))
      if (isIdle) this.#timer = undefined
      else this.#measure()
    }
    this.#timer = setTimeout(look, everyMs).unref()
  }
}

/** The requests of one user, group, address or credential, in their order. */
export class FairQueueLane {
  readonly requestsPerSecond: number
  /** False for the lane of strangers, for whose sake nobody pauses. */
  readonly isUser: boolean = true
  /** When its last request came, as `performance.now()`. */
  askedAt = -Infinity
  readonly #queue: FairQueue
  readonly #parent: FairQueueLane | undefined
  readonly #waiting = new Set<(mayBegin: boolean) => void>()
  /** It pauses, or waits in its parent or in the queue. */
  #isAsking = false
  #begunAt = -Infinity
  #use = 0
  #usedAt = 0

  constructor(queue: FairQueue, requestsPerSecond: number, parent?: FairQueueLane) {
    this.#queue = queue
    this.requestsPerSecond = requestsPerSecond
    this.#parent = parent
  }

  /** The part of its budget that it has used lately, summed over requests, bytes and time. */
  get use(): number {
    return this.#use === 0 ? 0 : this.#use * Math.exp((this.#usedAt - performance.now()) / FADE_MS)
  }

  /** Counts what the budget grants in so many `seconds`. */
  add(seconds: number): void {
    this.#use = this.use + (seconds * 1000) / FADE_MS
    this.#usedAt = performance.now()
  }

  /** Resolves with true when a request may begin, or with false after `timeoutMs` or {@link dismiss}. */
  turn(timeoutMs: number): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>()
    let timer: NodeJS.Timeout | undefined
    const begin = (mayBegin: boolean): void => {
      clearTimeout(timer)
      resolve(mayBegin)
    }
    this.#enter(begin)
    if (this.#waiting.has(begin))
      timer = setTimeout(() => this.#waiting.delete(begin) && resolve(false), timeoutMs)
    return promise
  }

  /** Like {@link turn}, but without a time limit, and undefined if the request may begin at once. */
  untimedTurn(): Promise<unknown> | undefined {
    let resolve: ((mayBegin: boolean) => void) | undefined
    const begin = (mayBegin: boolean): void => resolve?.(mayBegin)
    this.#enter(begin)
    if (!this.#waiting.has(begin)) return undefined
    return new Promise((resume) => {
      resolve = resume
    })
  }

  /** Sends away all requests that wait. */
  dismiss(): void {
    for (const end of this.#waiting) end(false)
    this.#waiting.clear()
  }

  #enter(begin: (mayBegin: boolean) => void): void {
    this.askedAt = performance.now()
    this.#waiting.add(begin)
    if (!this.#isAsking) this.#ask()
  }

  readonly #ask = (): void => {
    this.#isAsking = this.#waiting.size > 0
    if (!this.#isAsking) return
    const dueAt = this.#begunAt + this.#queue.pauseMsOf(this)
    const now = performance.now()
    if (dueAt > now) return void setTimeout(this.#ask, Math.min(dueAt - now, LOOK_MS)).unref()
    this.#begunAt = Math.max(dueAt, now - LOOK_MS)
    if (this.#parent === undefined) this.#queue.enter(this, this.#begin)
    else this.#parent.#enter(this.#begin)
  }

  readonly #begin = (): void => {
    const [first] = this.#waiting
    if (first !== undefined && this.#waiting.delete(first)) first(true)
    this.#ask()
  }
}
