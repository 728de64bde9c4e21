import { expect, test } from 'vitest'
import { TestClock } from '../../testnet/in-process/test-support/clocks.ts'
import type { BackgroundWork } from '../api/metrics.ts'
import { Background } from './background.ts'

const JOURNAL_BYTES = 1000
const BYTES_OF_ONE_MS = 128 * 1024

function stage() {
  const clock = new TestClock()
  const background = new Background(clock, JOURNAL_BYTES)
  /** When each millisecond of work began. */
  const times: number[] = []
  const work = async (kind: BackgroundWork, ms: number): Promise<void> => {
    for (let n = 0; n < ms; n++) {
      await background.spend(kind, 0, BYTES_OF_ONE_MS)
      times.push(clock.now())
    }
  }
  return { clock, background, times, work }
}

test('[calls-come-first]: all kinds together get a tenth of the time in short slices, and none starves', async () => {
  const { clock, background, times, work } = stage()
  background.called()
  for (const kind of ['backup', 'compaction', 'inventory'] as const) void work(kind, 1000)
  await clock.run(899)
  expect(times).toHaveLength(90)
  expect(new Set(times).size).toBe(45)
  expect(background.metrics.spentMs).toMatchObject({ backup: 31, compaction: 31, inventory: 31, copying: 0 })
})

test('[kinds-take-turns]: work in tiny steps gets whole slices beside work in large ones', async () => {
  const { clock, background } = stage()
  const work = async (kind: BackgroundWork, items: number, bytes: number): Promise<void> => {
    for (let n = 0; n < 1000; n++) await background.spend(kind, items, bytes)
  }
  background.called()
  void work('compaction', 1, 0)
  for (let n = 0; n < 4; n++) void work('backup', 0, 2 * BYTES_OF_ONE_MS)
  await clock.run(899)
  expect(background.metrics.spentMs.compaction).toBeGreaterThan(40)
  expect(background.metrics.spentMs.compaction).toBeLessThan(50)
})

test('when the calls have ceased, work does not rest', async () => {
  const { clock, background, times, work } = stage()
  background.called()
  void work('backup', 1000)
  await clock.run(1100)
  expect(times).toHaveLength(1000)
})

test.each([
  [200, true],
  [10, false],
])(
  '[awaited-work-fills-gaps]: beside a call every %i ms, awaited work ends early: %s',
  async (gapMs, endsEarly) => {
    const { clock, background } = stage()
    let doneMs = 0
    const work = async (): Promise<void> => {
      for (; doneMs < 500; doneMs++) await background.spendAwaited('backup', 0, BYTES_OF_ONE_MS)
    }
    background.called()
    void work()
    for (let ms = 0; ms < 1000; ms += gapMs) {
      await clock.run(gapMs)
      background.called()
    }
    expect(doneMs).toBeCloseTo(endsEarly ? 500 : 100, -1)
  },
)

test.each([
  [2, 0.11],
  [8, 0.33],
  [16, 1],
])('[background-keeps-up]: with %i journals waiting, the share is %d', async (journals, share) => {
  const { clock, background, times, work } = stage()
  background.called()
  background.backlog.inventory = journals * JOURNAL_BYTES
  void work('inventory', 1000)
  await clock.run(899)
  expect(times.length / 900).toBeCloseTo(share)
})

test('[migration-is-awaited]: the share is larger while states are converted, and only then', async () => {
  const { clock, background, times, work } = stage()
  background.called()
  void work('migration', 320)
  await clock.run(499)
  expect(times.length / 500).toBeCloseTo(0.4)
  await clock.run(1500)
  expect(background.share).toBe(0.1)
})

test('a slice ends in time, although its work was estimated as nothing', async () => {
  const { clock, background } = stage()
  background.called()
  void background.spend('inventory', 0)
  await clock.run(1)
  expect(background.spend('inventory', 0)).toBeUndefined()
  await clock.run(1)
  const turn = background.spend('inventory', 0)
  background.stop()
  await expect(turn).resolves.toBeUndefined()
})

test('[redundancy-comes-next]: copying does not rest for calls, and other work rests for it', async () => {
  const { clock, background, times, work } = stage()
  background.called()
  void work('copying', 500)
  await clock.run(899)
  expect(times.splice(0)).toHaveLength(500)
  await clock.run(2000)
  void background.spend('copying', 1)
  background.backlog.inventory = 16 * JOURNAL_BYTES
  void work('inventory', 1000)
  await clock.run(899)
  expect(times).toHaveLength(90)
})
