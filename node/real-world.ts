// The only real clock and the only real source of randomness.

import { randomBytes } from 'node:crypto'
import { performance } from 'node:perf_hooks'
import type { Random } from '../mesh/env.ts'
import type { Clock } from './ports.ts'

export const realClock: Clock = {
  now: () => performance.now(),
  wall: () => Date.now(),
  setTimer: (delayMs, callback) => {
    const timer = setTimeout(callback, delayMs)
    return { cancel: () => clearTimeout(timer) }
  },
}

/** Lets other work run, and no more. A timer would give up the processor, which can take long on a busy machine. */
export const realPause = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

export const realRandom: Random = {
  id: () => randomBytes(16).toString('hex'),
  number: () => Math.random(),
}

/** Resolves with whether the condition became true in time. */
export async function until(done: () => boolean, timeoutMs: number): Promise<boolean> {
  const deadline = performance.now() + timeoutMs
  while (!done()) {
    if (performance.now() > deadline) return false
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
  return true
}
