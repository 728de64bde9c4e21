import { GCProfiler, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { noteGarbage } from './young-garbage.ts'

test('a few megabytes of garbage bring a collection of the young generation, and the app gets no gc', () => {
  const hasCollector = (): unknown => [typeof globalThis.gc, runInNewContext('typeof gc')]
  setFlagsFromString('--no-expose-gc') // Other test files share this process.
  const before = hasCollector()
  const profiler = new GCProfiler()
  profiler.start()
  for (let n = 0; n < 40; n++) noteGarbage(2 ** 20)
  const young = profiler.stop().statistics.filter(({ gcType }) => gcType === 'Scavenge')
  expect(young.length).toBeGreaterThanOrEqual(5)
  expect(hasCollector()).toEqual(before)
})
