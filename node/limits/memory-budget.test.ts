import { expect, test } from 'vitest'
import { checkNodeOptions } from '../peer/checked-options.ts'
import { memoryBudget } from './memory-budget.ts'

const MIB = 2 ** 20

test.each([
  ['the option', 512, 1024, 4096, [512, 26, false]],
  ['a container', undefined, 1024, 512, [768, 77, false]],
  ['a tiny container', undefined, 256, 128, [192, 10, false]],
  ['the machine', undefined, 0, 4096, [4096, 742, true]],
  ['the machine, in a container without a limit', undefined, 2 ** 44, 4096, [4096, 742, true]],
  ['a small heap', undefined, 0, 200, [4096, 100, true]],
])('the budget follows %s', (_what, wanted, container, heap, expected) => {
  const { bytes, limits, writeBufferBytes } = memoryBudget(wanted && wanted * MIB, {
    container: container * MIB,
    machine: 8192 * MIB,
    heap: heap * MIB,
  })
  expect([bytes / MIB, Math.round(limits.actorBytes / MIB), Number.isFinite(limits.crowd)]).toEqual(expected)
  expect(limits.actorBytes + 3 * limits.pendingBytes + limits.cacheBytes + 4 * writeBufferBytes).toBeLessThan(
    bytes,
  )
})

test.each([512, '512MiB', Number.NaN, Number.POSITIVE_INFINITY])('memoryBytes %s is refused', (value) => {
  expect(() => checkNodeOptions({ dataDir: 'data', memoryBytes: value as number })).toThrow(
    'a number of bytes, at least 256 * 2 ** 20',
  )
})
