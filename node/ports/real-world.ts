// The only real clock and the only real source of randomness.

import { randomBytes } from 'node:crypto'
import { totalmem } from 'node:os'
import { performance } from 'node:perf_hooks'
import { getHeapStatistics } from 'node:v8'
import type { Random } from '../../mesh/env.ts'
import type { MemoryLimits } from '../limits/memory-budget.ts'
import { collectIfHuge, hasHeapFor } from './heap.ts'
import { fixHeapGrowth } from './heap-flags.ts'
import { heapLimit } from './heap-limit.ts'
import type { Clock } from './ports.ts'
import { totalUsage } from './process-usage.ts'
import { processorTime } from './processor-time.ts'
import { MAX_TIMEOUT_MS } from './timing.ts'

export const realClock: Clock = {
  now: () => performance.now(),
  wall: () => Date.now(),
  processorTime,
  setTimer: (delayMs, callback) => {
    // Node prints a warning for a deadline that has just passed, and would run a timer of `Infinity` at once.
    const timer = setTimeout(callback, Math.min(Math.max(0, delayMs), MAX_TIMEOUT_MS))
    return { cancel: () => clearTimeout(timer) }
  },
}

/** Lets other work run, and no more. A timer would give up the processor, which can take long on a busy machine. */
export const realPause = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

export const realMemoryLimits = (): MemoryLimits => ({
  container: process.constrainedMemory(),
  machine: totalmem(),
  heap: heapLimit(),
  hasHeapFor,
  collectIfHuge,
})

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

/**
 * Makes V8 collect garbage early enough for a budget that it cannot know of. This affects the whole process,
 * so it is only for a budget that the app has asked for. A heap limit within the budget has the same effect already.
 */
export function collectWithin(budgetBytes: number): void {
  if (realMemoryLimits().heap > budgetBytes) fixHeapGrowth()
}

/** `rss` includes the workers. */
export const memoryInUse = (): { readonly rss: number; readonly heapUsed: number } => ({
  rss: totalUsage().bytes,
  heapUsed: getHeapStatistics().used_heap_size,
})
