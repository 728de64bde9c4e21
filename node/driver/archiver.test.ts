import { expect, test } from 'vitest'
import type { ArchiveOutcome } from '../../checkpoint/store/port.ts'
import type { RegistryState } from '../../mesh/registry/types.ts'
import { TestClock } from '../../testnet/in-process/test-support/clocks.ts'
import { Background } from '../scheduling/background.ts'
import { Archiver } from './archiver.ts'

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
    archived: [] as string[],
    async archive(log: string): Promise<ArchiveOutcome> {
      if (this.isFull) return 'no room'
      steps.set(log, (steps.get(log) ?? 0) + 1)
      if (steps.get(log)! < STEPS) return 'more'
      this.archived.push(log)
      return 'done'
    },
  }
  const background = new Background(clock, 1000)
  const registry = { journals } as unknown as RegistryState
  const archiver = new Archiver(store, clock, { registry, admitted: true, background })
  background.called()
  archiver.registryChanged()
  return { clock, store, archiver }
}

test('[archiving-keeps-up]: it rests for calls, unless segments queue up', async () => {
  const { clock, store } = stage(12)
  await clock.run(500)
  expect(store.archived).toHaveLength(9)
  await clock.run(2000)
  expect(store.archived).toHaveLength(12)
})

test('each cold segment is archived once, as soon as there is room', async () => {
  const { clock, store, archiver } = stage(1)
  store.isFull = true
  await clock.run(1000)
  store.isFull = false
  await clock.run(61_000)
  archiver.registryChanged()
  await clock.run(1000)
  expect(store.archived).toEqual(['1'])
})
