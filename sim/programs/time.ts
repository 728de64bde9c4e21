// The time of a program. Its alarms, retries and timeouts span minutes, and nine tenths of a run would go into the heartbeats of
// those minutes. So there are two virtual clocks, as in a test mesh: that of the protocol, the network and the disks, and that of
// the actors, which leaps while nothing happens. Unlike a test mesh, this never waits for real time or for the event loop.
//
// The runtime has timers that poll many times a second. So each stride of the actors' clock is as long as the quiet before it, and
// such a timer can fire up to twice as late, as on a slow machine.
// The program's own sleeps are exact.

import { POLL_MS } from '../../node/kernel/call/long-calls.ts'
import type { Clock } from '../../node/ports/ports.ts'
import { PeerClock, TooManyEvents, VirtualClock } from '../../testnet/in-process/clock.ts'

/** The longest time that a message takes. A timeout of one or two milliseconds then ends a call in its middle. */
export const MESSAGE_MS = 0.4
/** How often `holdLeaps` looks at its condition. */
const LOOK_MS = 50

export interface TimeInit {
  /** After a message of a call or an operation of a disk, the next step may wait this long for a tick. */
  readonly busyMs: number
  /** Whether a call would time out if its caller missed its polls. */
  readonly hasLeases: () => boolean
  readonly leapt: () => void
}

export class Time {
  readonly protocol = new VirtualClock()
  readonly #actors = new VirtualClock()
  readonly #init: TimeInit
  /** On the actors' clock. */
  readonly #sleeps = new Set<{ readonly until: number }>()
  readonly #counters = new Set<{ readonly until: number; readonly resolve: () => void }>()
  #events = 0
  #holds = 0
  /** On the protocol's clock. */
  #busyUntil = 0
  /** On the actors' clock. */
  #stirredAt = 0

  constructor(init: TimeInit) {
    this.#init = init
  }

  /** On the actors' clock. */
  get now(): number {
    return this.#actors.now
  }

  /** For how long no code of the program has run, and no fault has struck. */
  get quietMs(): number {
    return this.now - this.#stirredAt
  }

  get events(): number {
    return this.#events
  }

  /** The actors' clock for one process, which begins at the wall-clock time `startAt`. */
  clockOfProcess(startAt: number): PeerClock {
    return new PeerClock(this.#actors, (run) => run(), startAt)
  }

  /** Each message of a simulated thread is a timer, which must not wait for a whole leap. */
  clockOfThreads(clock: PeerClock): Clock {
    return {
      now: () => clock.now(),
      wall: () => clock.wall(),
      setTimer: (ms, callback) => {
        if (ms < this.#init.busyMs) this.busy()
        return clock.setTimer(ms, callback)
      },
    }
  }

  busy(): void {
    this.#busyUntil = this.protocol.now + this.#init.busyMs
  }

  stirred(): void {
    this.#stirredAt = this.now
    this.busy()
  }

  /** `clock`: the sleep never ends if that clock's process does. */
  sleep(ms: number, clock?: PeerClock): Promise<void> {
    const sleep = { until: this.now + ms }
    this.#sleeps.add(sleep)
    this.#actors.set(ms, () => this.#sleeps.delete(sleep))
    return new Promise<void>((resolve) => {
      if (clock) clock.setTimer(ms, resolve)
      else this.#actors.set(ms, resolve)
    }).then(() => this.stirred())
  }

  /** Unlike a sleep, this may end late, and its end stirs nothing. */
  idle(ms: number): Promise<void> {
    return new Promise((resolve) => this.#actors.set(ms, resolve))
  }

  /** Resolves between two events, and so outside of any method. If the mesh falls idle earlier, it resolves then. */
  afterEvents(count: number): Promise<void> {
    return new Promise((resolve) => this.#counters.add({ until: this.#events + count, resolve }))
  }

  /** Both clocks keep in step during `work`. Otherwise calls would time out during a failover that takes a second. */
  async withoutLeaps<Result>(work: Promise<Result>): Promise<Result> {
    this.#holds++
    try {
      return await work
    } finally {
      this.#holds--
      this.stirred()
    }
  }

  /** Resolves when the protocol has got as far as `isDone` wants, or after `mostMs`. */
  holdLeaps(isDone: () => boolean, mostMs: number): Promise<void> {
    const end = this.protocol.now + mostMs
    const { promise, resolve } = Promise.withResolvers<void>()
    const look = (): void => {
      if (this.protocol.now >= end || isDone()) resolve()
      else this.protocol.set(LOOK_MS, look)
    }
    this.protocol.set(LOOK_MS, look)
    return this.withoutLeaps(promise)
  }

  /** Lets time pass until `work` has ended. All promises settle between two events. */
  async run<Result>(work: Promise<Result>, mostEvents: number): Promise<Result> {
    let hasEnded = false
    const end = (): void => {
      hasEnded = true
    }
    work.then(end, end)
    for (await settled(); !hasEnded; await settled()) {
      if (this.#events > mostEvents)
        throw new TooManyEvents(`the mesh is still busy after ${mostEvents} events`)
      this.#step()
    }
    return work
  }

  #step(): void {
    const protocolMs = this.protocol.nextInMs
    const actorsMs = this.#actors.nextInMs
    const isBusy = this.#holds > 0 || protocolMs <= MESSAGE_MS || this.protocol.now < this.#busyUntil
    for (const counter of this.#counters)
      if ((counter.until <= this.#events || !isBusy) && this.#counters.delete(counter))
        return counter.resolve()
    this.#events++
    if (actorsMs === 0) this.#actors.step()
    else if (!isBusy) this.#leap(this.#strideMs(actorsMs))
    else {
      const ms = actorsMs < protocolMs ? Math.min(protocolMs, this.#strideMs(actorsMs)) : protocolMs
      this.#actors.skip(ms)
      if (ms === protocolMs) this.protocol.step()
      else this.protocol.skip(ms)
    }
  }

  /** How far the actors' clock may go at once, if its next timer is due in `nextMs`. */
  #strideMs(nextMs: number): number {
    let mostMs = Math.min(this.quietMs, this.#init.hasLeases() ? POLL_MS : Number.POSITIVE_INFINITY)
    for (const { until } of this.#sleeps) mostMs = Math.min(mostMs, until - this.now)
    return Math.max(mostMs, nextMs)
  }

  #leap(ms: number): void {
    this.#actors.skip(ms)
    this.#init.leapt()
    this.busy() // The protocol gets a tick between two leaps.
  }
}

/** A tick that a microtask asks for runs when no microtask is left. */
const settled = (): Promise<void> => new Promise((resolve) => process.nextTick(resolve))
