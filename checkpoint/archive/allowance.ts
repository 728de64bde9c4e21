// Says whether a value fits into memory before it is decoded. One byte of CBOR can be an empty Map, which takes 200 bytes
// of heap, and zstd packs 16 million of those into 560 bytes. Without a key, anybody who can write to an archive can put that
// there, with all the right hashes. A process that runs out of heap cannot catch an error, so the check has to come first.

import { getHeapStatistics } from 'node:v8'
import { BYTES, IN_1, LIST, TEXT } from '../cbor.ts'

/** The memory of an item without its content, in bytes, by its major type. Each is what V8 needs in the worst case. */
const ITEM_BYTES = [48, 48, 192, 48, 64, 192, 192, 48]
/** Leaves room for the actors, and for the copies that a reader makes. */
const HEAP_SHARE = 1 / 4

/** An upper estimate of the bytes that decoding `content` allocates. It stops counting above `most`, and never throws. */
function decodedBytes(content: Uint8Array, most: number): number {
  let total = content.length
  for (let at = 0; at < content.length && total <= most;) {
    const first = content[at++]!
    const [major, short] = [first >> 5, first & 0x1f]
    let count = short < IN_1 ? short : 0
    if (short >= IN_1)
      for (const end = at + 2 ** (short - IN_1); at < end; at++) count = count * 256 + (content[at] ?? 0)
    if (major === BYTES || major === TEXT) at += count
    // The decoder makes a list with its declared length before it has seen an item.
    total += ITEM_BYTES[major]! + (major === LIST ? 8 * count : 0)
  }
  return total
}

let heapLimit: number | undefined

/** The memory for values that are kept together, such as the manifests of a catalog. */
export class MemoryAllowance {
  /** In bytes. */
  left: number

  constructor() {
    heapLimit ??= getHeapStatistics().heap_size_limit
    this.left = Math.floor(heapLimit * HEAP_SHARE)
  }

  /** False, and nothing is spent, if decoding `content` would take more than is left, or than `most` bytes. */
  spend(content: Uint8Array, most = this.left): boolean {
    const limit = Math.min(most, this.left)
    const bytes = decodedBytes(content, limit)
    if (bytes <= limit) this.left -= bytes
    return bytes <= limit
  }
}

/** Follows the name of an object in a sentence. */
export const TOO_LARGE =
  'would take too much memory: it is forged, or this process needs a larger heap (--max-old-space-size)'
