// The time for which users are billed. By the clock, a method that runs while its machine stalls would cost its user the
// whole stall, and that user would then wait forty times as long for the budget to refill.

/** Reading the processor time is a system call that costs more than most work. So a reading serves this long. */
const READING_MS = 1
/** Linux updates the time of a thread only at its scheduler's ticks, which are at most this far apart. */
const TICK_MS = 10

const msOf = ({ user, system }: NodeJS.CpuUsage): number => (user + system) / 1000

function read(at: number) {
  return { at, processMs: msOf(process.cpuUsage()), threadMs: msOf(process.threadCpuUsage()) }
}

let reading = read(performance.now())
let askedAt = reading.at
let totalMs = 0

/**
 * Monotonic milliseconds that pass only while this thread computes. The clock also counts other processes, the time of
 * the process counts other threads, and that of the thread is coarse. So each step is the smallest of the three.
 */
export function processorTime(): number {
  const at = performance.now()
  let stepMs = at - askedAt
  askedAt = at
  if (Math.abs(at - reading.at) > READING_MS) {
    const before = reading
    reading = read(at)
    const threadMs = reading.threadMs - before.threadMs
    stepMs = Math.min(stepMs, reading.processMs - before.processMs, threadMs + TICK_MS)
  }
  totalMs += Math.max(0, stepMs)
  return totalMs
}
