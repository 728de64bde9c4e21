import { expect, test } from 'vitest'
import { Backlog, MARK_BYTES } from './backlog.ts'

/** Has one unanswered mark for each of these times. */
function marked(...times: number[]): Backlog {
  const backlog = new Backlog()
  for (const now of times) if (backlog.wrote(MARK_BYTES)) backlog.mark(now)
  return backlog
}

test('a client is behind while its oldest unanswered mark is older than a second', () => {
  const backlog = marked(0, 100, 900)
  expect([1000, 1001].map((now) => backlog.isBehind(now))).toEqual([false, true])
  expect(backlog.confirm(2 * MARK_BYTES, 1001)).toBe(true)
  expect([1900, 1901].map((now) => backlog.isBehind(now))).toEqual([false, true])
  expect(backlog.confirm(3 * MARK_BYTES, 1901)).toBe(true)
  expect(backlog.isBehind(1e9)).toBe(false)
})

test('after a late pong, a client gets only what it reads in a second, until it is faster again', () => {
  const backlog = marked(0)
  backlog.confirm(MARK_BYTES, 8000)
  backlog.wrote(4000)
  expect(backlog.isBehind(8000)).toBe(false)
  backlog.wrote(1000)
  expect(backlog.isBehind(8000)).toBe(true)
  backlog.confirm(backlog.mark(8000)!, 8050)
  backlog.wrote(90_000)
  expect(backlog.isBehind(8050)).toBe(false)
})

test('each mark excuses one pong at most, and other pongs say nothing', () => {
  const backlog = marked(0, 0)
  const pongs = [Number.NaN, 0, Date.now(), MARK_BYTES, MARK_BYTES, MARK_BYTES + 1]
  expect(pongs.filter((bytes) => backlog.confirm(bytes, 0))).toEqual([MARK_BYTES])
})

test('the host hears only of a large backlog, and only of large changes', () => {
  expect(marked(0, 0).nextReport()).toBeUndefined()
  const backlog = marked(...Array(16).fill(0))
  const reports = Array.from({ length: 17 }, (_, read) => {
    backlog.confirm(read * MARK_BYTES, 0)
    return backlog.nextReport()
  })
  expect(reports.flatMap((bytes) => (bytes === undefined ? [] : bytes / MARK_BYTES))).toEqual([
    16, 11, 8, 5, 3, 0,
  ])
})

test('a client that never answers gets only so many marks', () => {
  const backlog = marked(...Array(2000).fill(0))
  expect(backlog.mark(0)).toBeUndefined()
  backlog.confirm(MARK_BYTES, 0)
  expect(backlog.mark(0)).toBe(2000 * MARK_BYTES)
})
