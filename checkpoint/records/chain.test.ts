import { expect, test } from 'vitest'
import { Chain } from './chain.ts'

const RECORD_BYTES = 150

/** The changes between two snapshots, if each is in another block. */
function lengthOf(snapshotBytes: number, blockBytes: number): number {
  const chain = new Chain(snapshotBytes)
  let records = 0
  for (; !chain.isTooLongWith(1, RECORD_BYTES); records++) {
    chain.add(1, RECORD_BYTES)
    chain.addBlock(blockBytes)
  }
  return records
}

test.each([200, 200_000, 10_000_000, 100_000_000])(
  'a small change pays for 1 kB of a snapshot at most, and its chain stays smaller than the snapshot: %i bytes',
  (bytes) => {
    const records = lengthOf(bytes, RECORD_BYTES)
    expect(bytes / records).toBeLessThan(1024)
    expect(records * RECORD_BYTES).toBeLessThan(bytes + 2000)
    expect(records).toBeLessThan(2000 + bytes / 1000)
  },
)

test('among crowded blocks a chain ends sooner, so that a restore does not read the whole journal', () => {
  const blockBytes = 256 * 1024
  expect(lengthOf(200_000, blockBytes) * blockBytes).toBeLessThan(12_000_000)
  expect(lengthOf(200, blockBytes)).toBe(lengthOf(200, RECORD_BYTES))
})
