// A worker's time: how much of it the worker computes, and limits that do not run while the machine keeps the worker from running.
//
// - [starved-is-not-stuck] Only the worker's own time counts against it: the time in which it computes, or sleeps by its own will.
//   On an overloaded machine, a healthy worker can wait for a processor for longer than any limit.
//
// Only Linux tells the two apart. Elsewhere, all time counts.

import { setImmediate } from 'node:timers'
import type { Clock } from '../../ports/ports.ts'
import { readStat } from '../../ports/process-usage.ts'

/** A limit is checked in this many steps… */
const STEPS = 8
/** …or in more, so that one moment of sleep does not stand for seconds of waiting. */
const STEP_MOST_MS = 250
/** A worker that has not answered a ping after this time is blocked. */
const PONG_MS = 100
/** After a longer break between two pings, what the worker did in that break says nothing about its current runs. */
const PINGS_APART_MS = 500

export interface WorkerSample {
  /** The worker computes, or waits for a processor or for the disk. */
  readonly wantsToRun: boolean
  readonly processorMs: number
}

/** Of the worker's main thread. Undefined if the operating system does not say. */
export function sampleWorker(pid: number): WorkerSample | undefined {
  try {
    const { state, processorMs } = readStat(`/proc/${pid}/task/${pid}`)
    return { wantsToRun: state === 'R' || state === 'D', processorMs }
  } catch {
    return undefined
  }
}

export interface TimedWorker {
  readonly sample: () => WorkerSample | undefined
  /** The worker runs no code of the app yet, or waits for the peer. */
  readonly isExcused: () => boolean
}

/**
 * Calls `expired` when the worker has had `limitMs` of its own time [starved-is-not-stuck], in which `progress` has stayed the same.
 * It adds up steps instead of reading the clock, so that a pause of the peer is not blamed on the worker.
 */
export function setWorkerTimer(
  clock: Clock,
  worker: TimedWorker,
  limitMs: number,
  expired: () => void,
  progress: () => number = () => 0,
): { cancel(): void } {
  const stepMs = Math.min(limitMs / STEPS, STEP_MOST_MS)
  let seen = progress()
  let before: WorkerSample | undefined
  let ownMs = 0
  const step = (): void => {
    const last = seen
    seen = progress()
    // A worker that makes progress costs no look into /proc.
    const sample = seen === last ? worker.sample() : undefined
    const computedMs = sample && before ? sample.processorMs - before.processorMs : 0
    before = sample
    if (seen !== last) ownMs = 0
    else if (sample?.wantsToRun || worker.isExcused()) ownMs += Math.min(computedMs, stepMs)
    else ownMs += stepMs
    if (ownMs < limitMs) timer = clock.setTimer(stepMs, step)
    else expired()
  }
  let timer = clock.setTimer(stepMs, step)
  return { cancel: () => timer.cancel() }
}

/** Learns by pings for how long a worker's event loop was busy. A blocked worker cannot say so, and its silence counts instead. */
export class BusyTime {
  readonly #clock: Clock
  readonly #ping: () => void
  #totalMs = 0
  #unanswered: { readonly at: number; readonly timer: { cancel(): void }; isOverdue: boolean } | undefined
  #lastAnswer = { at: Number.NEGATIVE_INFINITY, busyMs: 0 }

  constructor(clock: Clock, ping: () => void) {
    this.#clock = clock
    this.#ping = ping
  }

  /** Sends a ping, whose answer counts at the next call. */
  read(): number {
    const now = this.#clock.now()
    if (this.#unanswered === undefined) {
      // The pipe is read before an immediate runs. So an answer that a busy peer has not yet read is not taken for silence.
      const timer = this.#clock.setTimer(PONG_MS, () => setImmediate(() => (ping.isOverdue = true)))
      const ping = { at: now, timer, isOverdue: false }
      this.#unanswered = ping
      this.#ping()
    }
    return this.#totalMs + (this.#unanswered.isOverdue ? now - this.#unanswered.at : 0)
  }

  /** `busyMs`: the total that the worker has measured. */
  answered(busyMs: number): void {
    const { at: pingedAt, timer } = this.#unanswered!
    const now = this.#clock.now()
    const addedMs = busyMs - this.#lastAnswer.busyMs
    const followsBreak = pingedAt - this.#lastAnswer.at > PINGS_APART_MS
    this.#totalMs += followsBreak ? Math.min(addedMs, now - pingedAt) : addedMs
    this.#lastAnswer = { at: now, busyMs }
    this.#unanswered = undefined
    timer.cancel()
  }
}
