// The time of a test mesh. It has two virtual clocks: that of the protocol, the network and the disks, and that of the
// actors. Each turn of the event loop runs one event of either.
//
// - [time-passes-on-demand] Time passes only while the test waits for the mesh, or the mesh is busy. Otherwise no real
//   timer is set.
// - [real-time-for-outside-work] While a method waits for something outside the mesh, time passes no faster than real
//   time, so the method meets no time-out that it would not meet on a real peer.
// - [standstill-is-not-sat-out] A rerun that has left its trail waits for minutes before it fails. It counts as waiting for
//   something outside the mesh only for `patienceMs`, which is the time that a slow branch of it gets.
// - [only-actor-clock-leaps] Only the actors' clock leaps. The protocol misses no heartbeat, so a leap makes no peer
//   look lost.
// - [leap-only-when-quiet] A leap begins when the mesh is quiet, and ends at the next alarm or beat at the latest. Other timers
//   of the actors' clock fire late, by at most half of the time since the last run or call: the many that only poll would
//   take too long. But a caller that waits for a computation has to poll in time, so its leaps are short.
// - [advance-terminates] `advance` ends when its time has come and the work is done. Later alarms could keep the mesh
//   busy for ever, so they wait for that. If the work has no end, `advance` gives up. It says so unless the work only
//   waits, as for a lost peer.
// - [beats-only-while-waiting] Intervals never end, so their beats run only up to the time of `advance`, or while the test waits
//   for something else. All others are skipped.
// - [refresh-awaits-advance] Watches are refreshed at the end of `advance`, and not during it, where each run would shorten the leaps.

import * as timers from 'node:timers'
import { defaultMeshSettings } from '../../mesh/settings.ts'
import { outside } from '../../node/api/running-call.ts'
import { POLL_MS } from '../../node/kernel/call/long-calls.ts'
import type { Invocation } from '../../node/kernel/execute/executor.ts'
import type { Clock } from '../../node/ports/ports.ts'
import { acts, rests } from './actor-date.ts'
import { VirtualClock } from './clock.ts'
import { type Runs, realMs, standstillsOf, type UnfinishedRun, waitsOutside } from './runs.ts'

/** Taken now, because fake timers may replace them later. */
const { setImmediate, setTimeout, clearTimeout } = timers
/** The fakes of `node:test` are bound private methods. Those of Sinon, vitest and jest have a clock. */
export const hasFakeTimers = [setImmediate, setTimeout].some(
  (timer) => timer.name.startsWith('bound #') || 'clock' in timer,
)

/** The longest time that a message or a write takes: enough for a loop of calls to move the clock, too little for a test to see. */
export const IN_FLIGHT_MS = 0.2
/** The mesh is busy for this long after a call, a write or a method: the next step may wait for a tick. */
const BUSY_MS = defaultMeshSettings.tickMs + 5
/** The clock does not leap for this long after a peer is lost, so that the head can replace its replicas and move actors… */
const AFTER_LOSS_MS = 5000
/** …and for this long after all peers are back: the head waits for nobody then, and needs one round of rebalancing. */
const AFTER_RETURN_MS = defaultMeshSettings.rebalanceEveryMs + defaultMeshSettings.heartbeatMs
/** Whatever happens this soon after the time of `advance` still belongs to it [advance-terminates]. */
const MARGIN_MS = 500
/** After its time, `advance` allows this much of the mesh's own time… */
const LAST_WORK_MS = 1000
/** …and this much together with the real time for which methods wait, unless `patienceMs` is longer. */
const LAST_WAIT_MS = 10_000
/** If no actor has run for this long, their work only waits. */
const STUCK_MS = 250
/** More than the rounding error of the wall clock, so that an alarm at the very end of `advance` comes before that. */
const ROUNDING_MS = 0.001
/** More than a test usually needs, and reached within a second by a loop that never ends. */
const MANY_CHECKPOINTS = 1000
/** A longer stall of this process, as at a breakpoint, does not count as time. */
const LONGEST_PAUSE_MS = 50

/**
 * Why the test waits, which decides how long a method can slow the time down [real-time-for-outside-work].
 *
 * - `call`: until the method returns, also after its own call has timed out, because other calls wait behind it.
 * - `patient`: for `patienceMs`.
 * - `fault`: only hooks, for `patienceMs`. Tests hold methods back in order to make faults in the middle of them.
 * - `watch`: for a change that may never come, so time is real time.
 */
export type Need = 'call' | 'patient' | 'fault' | 'watch'

export interface TimeInit {
  readonly protocol: VirtualClock
  /** Wall-clock milliseconds. */
  readonly startAt: number
  readonly patienceMs: number
  readonly nextAlarmAt: () => number
  /** Whether a call would time out if its caller missed its polls. */
  readonly hasLeases: () => boolean
  readonly leapt: () => void
  /** Called about once in a second of the actors' clock, and at most once for a leap. */
  readonly everySecond: () => void
  /** Called once for a method that `advance` does not wait for any more. */
  readonly leftBehind: (run: UnfinishedRun) => void
  /** Called for a call that has begun again from a checkpoint {@link MANY_CHECKPOINTS} times, and at each tenfold of that. */
  readonly loops: (work: Invocation, times: number) => void
  /** Whether a call or a send has not ended. */
  readonly isUnfinished: () => boolean
  /** Called when `advance` ends although actors are at work. */
  readonly gaveUp: () => void
}

interface Advance {
  /** On the actors' clock. */
  readonly end: number
  readonly ended: PromiseWithResolvers<void>
  /** How much of {@link LAST_WORK_MS} it has used. */
  workedMs: number
  /** How long it has waited for recoveries after its end. The work of a lost host shows only after that. */
  faultMs: number
}

/** The state of the mesh before its next event. */
interface TimeOutlook {
  /** The time until that event. */
  readonly inMs: number
  /** A message or a write is on its way. */
  readonly isInFlight: boolean
  readonly isBusy: boolean
  /** [real-time-for-outside-work] */
  readonly isSlow: boolean
}

type Pump =
  | { readonly kind: 'resting' | 'turning' }
  | { readonly kind: 'pausing'; readonly timer: NodeJS.Timeout; readonly since: number }

export class MeshTime implements Runs {
  readonly running = new Set<UnfinishedRun>()
  readonly #init: TimeInit
  readonly #protocol: VirtualClock
  readonly #actors = new VirtualClock()
  readonly #needs: Record<Need, number> = { call: 0, patient: 0, fault: 0, watch: 0 }
  /** The earliest first. */
  readonly #advances: Advance[] = []
  readonly #leftBehind = new WeakSet<UnfinishedRun>()
  /** The coming beats of intervals, on the actors' clock. */
  readonly #beats = new Set<{ readonly at: number }>()
  #pump: Pump = { kind: 'resting' }
  /** Both on the protocol's clock. */
  #busyUntil = 0
  #calmAt = 0
  /** On the actors' clock. */
  #ranAt = 0
  /** Real time that has passed and that the clocks have not used yet [real-time-for-outside-work]. */
  #creditMs = 0
  /** When `everySecond` is due, on the actors' clock. A timer would shorten the leaps. */
  #secondAt = 0

  /** For the actor runtimes. */
  readonly clock: Clock = {
    now: () => this.#actors.now,
    wall: () => this.#init.startAt + this.#actors.now,
    setTimer: (delayMs, callback) => this.#actors.set(delayMs, callback),
  }

  constructor(init: TimeInit) {
    this.#init = init
    this.#protocol = init.protocol
  }

  get now(): number {
    return Math.floor(this.clock.wall())
  }

  /** Number of timers that are set, on both clocks. */
  get timers(): number {
    return this.#protocol.timers + this.#actors.timers
  }

  busy(): void {
    this.#busyUntil = this.#protocol.now + BUSY_MS
    this.#wake()
  }

  stirred(): void {
    acts(this)
    this.#ranAt = this.#actors.now
    this.busy()
  }

  beginsAgain(work: Invocation, times: number): void {
    if (times >= MANY_CHECKPOINTS && Number.isInteger(Math.log10(times))) this.#init.loops(work, times)
  }

  /** `isWhole`: all peers run, and reach each other. */
  faulted(isWhole: boolean): void {
    this.#calmAt = this.#protocol.now + (isWhole ? AFTER_RETURN_MS : AFTER_LOSS_MS)
  }

  /** Lets time pass until the work is done. */
  async during<T>(need: Need, work: Promise<T>): Promise<T> {
    this.#needs[need]++
    if (need === 'call') {
      // A deletion may run no actor. Its readers must get their turns before its tombstone expires.
      this.#ranAt = this.#actors.now
      this.busy()
    } else this.#wake()
    try {
      return await work
    } finally {
      this.#needs[need]--
    }
  }

  advance(ms: number): Promise<void> {
    const ended = Promise.withResolvers<void>()
    this.#actors.set(ms + ROUNDING_MS, () => {}) // the clock stops there
    this.#advances.push({ end: this.#actors.now + (ms + ROUNDING_MS), ended, workedMs: 0, faultMs: 0 })
    this.#advances.sort((a, b) => a.end - b.end)
    return this.during('patient', ended.promise)
  }

  /**
   * Resolves when an alarm that is due at this time of the wall clock may ask again. Undefined if it may run now
   * [advance-terminates].
   */
  holdAlarm(at: number): Promise<void> | undefined {
    const [advance] = this.#advances
    return advance && at > this.#init.startAt + advance.end + MARGIN_MS ? advance.ended.promise : undefined
  }

  /** The timer of an interval [beats-only-while-waiting]. */
  setBeat(delayMs: number, beat: (isWanted: boolean) => void): { cancel(): void } {
    const due = { at: this.#actors.now + delayMs }
    const timer = this.#actors.set(delayMs, () => {
      this.#beats.delete(due)
      const [advance] = this.#advances
      beat(advance ? due.at <= advance.end : Object.values(this.#needs).some((count) => count > 0))
    })
    this.#beats.add(due)
    return {
      cancel: () => {
        this.#beats.delete(due)
        timer.cancel()
      },
    }
  }

  /** The timer of the watches' refreshes [refresh-awaits-advance]. */
  setRefreshTimer(delayMs: number, callback: () => void): { cancel(): void } {
    const fire = (): void => {
      const leftMs = (this.#advances[0]?.end ?? 0) - this.#actors.now
      if (leftMs > 2 * ROUNDING_MS) timer = this.#actors.set(leftMs - ROUNDING_MS, fire)
      else callback()
    }
    let timer = this.#actors.set(delayMs, fire)
    return { cancel: () => timer.cancel() }
  }

  /** Resolves when nobody waits for the mesh any more, and no real timer is left. */
  async ended(): Promise<void> {
    while (this.#pump.kind !== 'resting') await new Promise((resolve) => setImmediate(resolve))
  }

  #wake(): void {
    const pump = this.#pump
    if (pump.kind === 'turning') return
    if (pump.kind === 'pausing') {
      clearTimeout(pump.timer)
      this.#creditMs += Math.min(realMs() - pump.since, LONGEST_PAUSE_MS)
    }
    this.#pump = { kind: 'turning' }
    outside(() => setImmediate(this.#turn))
  }

  readonly #turn = (): void => {
    rests(this)
    const inMs = Math.min(this.#protocol.nextInMs, this.#actors.nextInMs)
    const isInFlight = inMs === 0 || this.#protocol.nextInMs <= IN_FLIGHT_MS
    const isBusy = isInFlight || this.#protocol.now + inMs <= this.#busyUntil
    if (!isBusy) this.#busyUntil = 0 // a leap may bring a timer into the rest of that time
    const { call, patient, fault, watch } = this.#needs
    const isWanted = isBusy || call + patient + fault > 0 || (watch > 0 && this.#hasStuckRerun())
    if (!isWanted && watch === 0) {
      this.#pump = { kind: 'resting' } // [time-passes-on-demand]
      return
    }
    const isSlow = !isWanted || this.#isHeld()
    if (isSlow && inMs > this.#creditMs) {
      const timer = setTimeout(() => this.#wake(), Math.min(inMs - this.#creditMs, LONGEST_PAUSE_MS)) // [real-time-for-outside-work]
      this.#pump = { kind: 'pausing', timer, since: realMs() }
      return
    }
    this.#creditMs = isSlow ? this.#creditMs - inMs : 1
    setImmediate(this.#turn) // comes first, because the event may throw
    acts(this)
    if (this.#actors.now >= this.#secondAt) {
      this.#secondAt = this.#actors.now + 1000
      this.#init.everySecond()
    }
    if (this.#endsAdvance({ inMs, isInFlight, isBusy, isSlow })) return
    if (isSlow || isBusy || !this.#leaps()) this.#step(inMs)
  }

  #step(inMs: number): void {
    if (this.#protocol.nextInMs === inMs) {
      this.#actors.skip(inMs)
      this.#protocol.step()
    } else {
      this.#protocol.skip(inMs)
      this.#stepActors(inMs)
    }
  }

  #stepActors(afterMs: number): void {
    this.#actors.skip(afterMs)
    // An actor that is woken for its alarm may have to be loaded first, and no leap must come in between
    // [leap-only-when-quiet].
    if (this.#alarmInMs <= ROUNDING_MS) this.stirred()
    this.#actors.step()
  }

  get #alarmInMs(): number {
    return this.#init.nextAlarmAt() - this.clock.wall()
  }

  /** [advance-terminates]. False if the first `advance` goes on. */
  #endsAdvance({ inMs, isInFlight, isBusy, isSlow }: TimeOutlook): boolean {
    const [advance] = this.#advances
    if (advance === undefined || this.#actors.now < advance.end) return false
    if (this.#needs.fault > 0) {
      advance.faultMs += inMs
      return false
    }
    const overMs = this.#actors.now - advance.end - advance.faultMs
    // Watches stay open for as long as the test likes, so they count only at first.
    const isActive = overMs < MARGIN_MS && (isBusy || isSlow)
    const hasWork = isInFlight || isActive || this.#init.isUnfinished()
    if (!isSlow) advance.workedMs += inMs
    const hasTime = advance.workedMs < LAST_WORK_MS && overMs < Math.max(LAST_WAIT_MS, this.#init.patienceMs)
    if (hasWork && hasTime) return false
    this.#advances.shift()
    advance.ended.resolve()
    if (hasWork && (isSlow || this.#actors.now - this.#ranAt < STUCK_MS)) this.#init.gaveUp()
    return true
  }

  /** Leaps towards the end of the first `advance`, or else towards the end of a stuck rerun. False if that is not possible now. */
  #leaps(): boolean {
    const end = this.#advances[0]?.end ?? (this.#hasStuckRerun() ? Number.POSITIVE_INFINITY : 0)
    const leftMs = end - this.#actors.now
    if (leftMs <= 0 || this.#needs.fault > 0 || this.#protocol.now < this.#calmAt) return false
    const mostMs = Math.min((this.#actors.now - this.#ranAt) / 2, this.#init.hasLeases() ? POLL_MS : Infinity)
    const beatAt = this.#beats.values().reduce((first, { at }) => Math.min(first, at), Infinity)
    // A rerun that stands still has to fail before its caller's time is over, so its timer must not fire late.
    const dueAt = Math.min(beatAt, ...[...this.running].flatMap(standstillsOf).map((each) => each.dueAt))
    const strideMs = Math.min(leftMs, this.#alarmInMs, dueAt - this.#actors.now, mostMs) // [leap-only-when-quiet]
    this.#stepActors(Math.max(strideMs, this.#actors.nextInMs)) // [only-actor-clock-leaps]
    this.#init.leapt()
    return true
  }

  /** [standstill-is-not-sat-out]. Until a rerun is stuck, it holds the actors' clock to real time. */
  #isStuck(run: UnfinishedRun): boolean {
    return standstillsOf(run).some(({ since }) => this.#actors.now - since >= this.#init.patienceMs)
  }

  #hasStuckRerun(): boolean {
    return this.running.values().some((run) => this.#isStuck(run))
  }

  #isHeld(): boolean {
    const { fault, patient } = this.#needs
    for (const run of this.running) {
      if (!waitsOutside(run)) continue
      if (fault > 0 && run.work.kind !== 'hook') continue
      const hasPatience = fault + patient === 0 || realMs() - run.since < this.#init.patienceMs
      if (hasPatience && !this.#isStuck(run)) return true
      if (!this.#leftBehind.has(run)) this.#init.leftBehind(run)
      this.#leftBehind.add(run)
    }
    return false
  }
}
