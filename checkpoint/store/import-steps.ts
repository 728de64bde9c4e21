// What both stores check of the blocks of an import, and how they divide them.

import { BlockTooLargeError } from './errors.ts'
import { MAX_BLOCK_BYTES, MOVE_STEP_BYTES } from './port.ts'

/** Signing so many tiny blocks takes some milliseconds of the event loop. */
const STEP_BLOCKS = 256

/** Runs of blocks that each take a few milliseconds. Throws as `LogStore.importLog` rejects. */
export async function* importSteps(
  length: number,
  batches: AsyncIterable<readonly Uint8Array[]>,
): AsyncGenerator<readonly Uint8Array[]> {
  if (!Number.isSafeInteger(length) || length < 1)
    throw new RangeError(`A log of ${length} blocks cannot be imported.`)
  let count = 0
  for await (const batch of batches) {
    count += batch.length
    if (count > length) throw new RangeError(`An import of ${length} blocks was given more.`)
    let [from, bytes] = [0, 0]
    for (const [at, { byteLength }] of batch.entries()) {
      if (byteLength > MAX_BLOCK_BYTES) throw new BlockTooLargeError(byteLength, MAX_BLOCK_BYTES)
      bytes += byteLength
      const end = at + 1
      if (bytes < MOVE_STEP_BYTES && end - from < STEP_BLOCKS && end < batch.length) continue
      yield batch.slice(from, end)
      from = end
      bytes = 0
    }
  }
  if (count < length) throw new RangeError(`An import of ${length} blocks was given only ${count}.`)
}
