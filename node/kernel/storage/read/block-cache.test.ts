import { expect, test } from 'vitest'
import { logKey } from '../../../../mesh/ids.ts'
import { BlockCache } from './block-cache.ts'

test('a cached block does not keep the frame in memory that brought it', () => {
  const cache = new BlockCache(1000)
  cache.set(logKey('J'), 0, new Uint8Array(64 * 1024).subarray(0, 100))
  expect(cache.get(logKey('J'), 0)?.buffer.byteLength).toBe(100)
})

test('an offered block is cached only when it comes again', () => {
  const [cache, log] = [new BlockCache(100), logKey('a'.repeat(64))]
  for (const blockNumber of [1, 2, 1]) cache.offer(log, blockNumber, Uint8Array.of(blockNumber))
  expect([cache.has(log, 1), cache.has(log, 2)]).toEqual([true, false])
})
