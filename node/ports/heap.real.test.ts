import { setImmediate } from 'node:timers/promises'
import { GCProfiler, getHeapStatistics } from 'node:v8'
import { expect, test } from 'vitest'
import { collectIfHuge, HUGE_BYTES } from './heap.ts'

test('[huge-garbage-goes-at-once]', async () => {
  const replaced = new WeakRef(new ArrayBuffer(1024))
  await setImmediate()
  collectIfHuge(2 ** 40)
  expect(replaced.deref()).toBeUndefined()
})

test.each([
  ['is not huge', () => HUGE_BYTES - 1],
  ['is no larger than the heap', () => getHeapStatistics().used_heap_size],
])('garbage that %s holds up no calls', (_, garbageBytes) => {
  const profiler = new GCProfiler()
  profiler.start()
  for (let n = 0; n < 10; n++) collectIfHuge(garbageBytes())
  expect(profiler.stop().statistics.length).toBeLessThan(10)
})
