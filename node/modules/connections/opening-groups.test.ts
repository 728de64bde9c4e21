import { expect, onTestFinished, test, vi } from 'vitest'
import { GROUP_MS, OpeningGroups } from './opening-groups.ts'

const OPENING_MS = 8

/** Resolves with the time at which each socket has begun to open. */
async function beginnings(arrivals: readonly number[]): Promise<number[]> {
  vi.useFakeTimers({ now: 0 })
  onTestFinished(() => void vi.useRealTimers())
  const groups = new OpeningGroups({
    now: Date.now,
    wall: Date.now,
    setTimer(ms, work) {
      const timer = setTimeout(work, ms)
      return { cancel: () => clearTimeout(timer) }
    },
  })
  const begun: number[] = []
  for (const at of arrivals) {
    await vi.advanceTimersByTimeAsync(at - Date.now())
    const opened = Promise.withResolvers<void>()
    groups.add(opened.promise, () => {
      begun.push(Date.now())
      setTimeout(begun.length % 2 === 0 ? opened.resolve : opened.reject, OPENING_MS)
    })
  }
  await vi.advanceTimersByTimeAsync(GROUP_MS)
  return begun
}

test('[lone-socket-never-waits] sockets that come one after the other begin at once', async () => {
  expect(await beginnings([0, 10, 20, 30])).toEqual([0, 10, 20, 30])
})

test('a rush opens in groups, until a group has only one socket', async () => {
  expect(await beginnings([0, 3, 12, 21, 40, 45, 60, 90])).toEqual([0, 25, 25, 25, 50, 50, 75, 90])
})
