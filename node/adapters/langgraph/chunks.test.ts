import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { ChunkSet, childrenOf } from './chunks.ts'

const noise = (outputLength: number): Buffer => createHash('shake256', { outputLength }).digest()
const large = noise(4_000_000)

test.each([
  ['no bytes', Buffer.alloc(0)],
  ['a few bytes', noise(100)],
  ['equal bytes that end with a chunk', Buffer.alloc(2 ** 21)],
  ['megabytes', large],
])('%s come back, from small chunks that follow their children', (_, bytes) => {
  const chunks = new ChunkSet()
  const value = chunks.split('bytes', bytes)
  expect(bytes.equals(chunks.join(value))).toBe(true)
  expect(value.hashes.length).toBeLessThan(100)
  const earlier = new Set<string>()
  for (const [hash, chunk] of chunks.byHash) {
    expect(chunk.length).toBeLessThanOrEqual(16_384)
    expect(childrenOf(chunk).filter((child) => !earlier.has(child))).toEqual([])
    earlier.add(hash)
  }
})

test.each([
  ['a longer end', [large, noise(1000)]],
  ['a lost beginning', [large.subarray(100_001)]],
  ['an insertion', [large.subarray(0, 2_000_000), noise(7), large.subarray(2_000_000)]],
])('%s makes few new chunks', (_, parts) => {
  const chunks = new ChunkSet()
  chunks.split('bytes', large)
  const before = chunks.byHash.size
  chunks.split('bytes', Buffer.concat(parts))
  expect(chunks.byHash.size - before).toBeLessThan(8)
})
