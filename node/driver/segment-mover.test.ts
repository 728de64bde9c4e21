import { expect, test } from 'vitest'
import type { MoveOutcome } from '../../checkpoint/store/port.ts'
import type { RegistryState } from '../../mesh/registry/types.ts'
import { TestClock } from '../../testnet/in-process/test-support/clocks.ts'
import { Background } from '../scheduling/background.ts'
import { SegmentMover } from './segment-mover.ts'

const STEPS = 16

/** That many cold segments, and one journal that has only ended. */
function stage(segments: number) {
  const clock = new TestClock()
  const journals = new Map(
    Array.from({ length: segments + 1 }, (_, n) => [
      `${n}`,
      { key: `${n}`, status: { kind: 'closed', length: 1 }, ...(n > 0 && { coldSegment: {} }) },
    ]),
  )
  const steps = new Map<string, number>()
  const store = {
    isFull: false,
    moved: [] as string[],
    async moveToFile(log: string): Promise<MoveOutcome> {
      if (this.isFull) return 'no room'
      steps.set(log, (steps.get(log) ?? 0) + 1)
      if (steps.get(log)! < STEPS) return 'more'
      this.moved.push(log)
      return 'done'
    },
  }
  const background = new Background(clock, 1000)
  const registry = { journals } as unknown as RegistryState
  const mover = new SegmentMover(store, clock, { registry, admitted: true, background })
  background.called()
  mover.registryChanged()
  return { clock, store, mover }
}

test('[moving-keeps-up]: it rests for calls, unless segments queue up', async () => {
  const { clock, store } = stage(12)
  await clock.run(500)
  expect(store.moved).toHaveLength(9)
  await clock.run(2000)
  expect(store.moved).toHaveLength(12)
})

test('each cold segment is moved once, as soon as there is room', async () => {
  const { clock, store, mover } = stage(1)
  store.isFull = true
  await clock.run(1000)
  store.isFull = false
  await clock.run(61_000)
  mover.registryChanged()
  await clock.run(1000)
  expect(store.moved).toEqual(['1'])
})
