// Time limits for a thread that do not run while the machine keeps the thread from running.
//
// - [starved-is-not-stuck] Only the thread's own time counts against it: the time in which it computes, or sleeps by its own will.
//   On an overloaded machine, a healthy thread can wait for a processor for longer than any limit.
//
// Only Linux tells the two apart. Elsewhere, all time counts.

import { readFileSync, readlinkSync } from 'node:fs'
import { basename } from 'node:path'
import type { Clock } from '../../ports/ports.ts'

/** The unit of the processor times in /proc, on all architectures that Node.js supports. */
const TICK_MS = 10
/** A limit is checked in this many steps… */
const STEPS = 8
/** …or in more, so that one moment of sleep does not stand for seconds of waiting. */
const STEP_MOST_MS = 250

export interface ThreadSample {
  /** The thread computes, or waits for a processor or for the disk. */
  readonly wantsToRun: boolean
  readonly processorMs: number
}

/** The ID that the operating system has given to the calling thread. 0 if it is unknown. */
export function ownThreadId(): number {
  try {
    return Number(basename(readlinkSync('/proc/thread-self')))
  } catch {
    return 0
  }
}

/** Undefined if the operating system does not say. */
export function sampleThread(id: number): ThreadSample | undefined {
  try {
    const line = readFileSync(`/proc/self/task/${id}/stat`, 'latin1')
    const fields = line.slice(line.lastIndexOf(')') + 2).split(' ') // The name before them may contain anything.
    const ticks = Number(fields[11]) + Number(fields[12])
    return { wantsToRun: fields[0] === 'R' || fields[0] === 'D', processorMs: ticks * TICK_MS }
  } catch {
    return undefined
  }
}

export interface TimedThread {
  readonly sample: () => ThreadSample | undefined
  /** The thread runs no code of the app yet, or waits for the peer's thread. */
  readonly isExcused: () => boolean
}

/**
 * Calls `expired` when the thread has had `limitMs` of its own time [starved-is-not-stuck], in which `progress` has stayed the same.
 * It adds up steps instead of reading the clock, so that a pause of the peer's own thread is not blamed on the worker.
 */
export function setThreadTimer(
  clock: Clock,
  thread: TimedThread,
  limitMs: number,
  expired: () => void,
  progress: () => number = () => 0,
): { cancel(): void } {
  const stepMs = Math.min(limitMs / STEPS, STEP_MOST_MS)
  let seen = progress()
  let before: ThreadSample | undefined
  let ownMs = 0
  const step = (): void => {
    const last = seen
    seen = progress()
    // A thread that makes progress costs no look into /proc.
    const sample = seen === last ? thread.sample() : undefined
    const computedMs = sample && before ? sample.processorMs - before.processorMs : 0
    before = sample
    if (seen !== last) ownMs = 0
    else if (sample?.wantsToRun || thread.isExcused()) ownMs += Math.min(computedMs, stepMs)
    else ownMs += stepMs
    if (ownMs < limitMs) timer = clock.setTimer(stepMs, step)
    else expired()
  }
  let timer = clock.setTimer(stepMs, step)
  return { cancel: () => timer.cancel() }
}
