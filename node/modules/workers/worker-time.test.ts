import { afterEach, expect, test, vi } from 'vitest'
import type { Clock } from '../../ports/ports.ts'
import { sampleWorker, setWorkerTimer, type TimedWorker } from './worker-time.ts'

afterEach(() => vi.useRealTimers())

const clock = {
  setTimer(ms: number, work: () => void) {
    const timer = setTimeout(work, ms)
    return { cancel: () => clearTimeout(timer) }
  },
} as Clock

const computing =
  (share: number): TimedWorker['sample'] =>
  () => ({ wantsToRun: true, processorMs: Date.now() * share })
const sleeping: TimedWorker['sample'] = () => ({ wantsToRun: false, processorMs: 0 })

test.each([
  ['computes', computing(1), false, 900],
  ['gets a quarter of a processor', computing(0.25), false, 3300],
  ['gets no processor', computing(0), false, undefined],
  ['sleeps', sleeping, false, 800],
  ['waits for its peer', sleeping, true, undefined],
  ['runs on a system that says nothing', () => undefined, false, 800],
])('[starved-is-not-stuck]: a limit of 800 ms for a worker that %s', (_, sample, isExcused, endsAt) => {
  vi.useFakeTimers({ now: 0 })
  let expiredAt: number | undefined
  setWorkerTimer(clock, { sample, isExcused: () => isExcused }, 800, () => {
    expiredAt = Date.now()
  })
  vi.advanceTimersByTime(60_000)
  expect(expiredAt).toBe(endsAt)
})

test.runIf(process.platform === 'linux')('a worker that looks at itself is running', () => {
  expect(sampleWorker(process.pid)).toEqual({ wantsToRun: true, processorMs: expect.any(Number) })
})
