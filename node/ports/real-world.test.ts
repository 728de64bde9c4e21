import { setTimeout } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { realClock } from './real-world.ts'

test.each([2 ** 31, Number.POSITIVE_INFINITY])('a timer of %d ms does not run at once', async (delayMs) => {
  const callback = vi.fn()
  const timer = realClock.setTimer(delayMs, callback)
  await setTimeout(5) // Node would have set it to 1 ms, so it would come first.
  timer.cancel()
  expect(callback).not.toHaveBeenCalled()
})
