// Finds the large values in encoded bytes, without decoding them. In the arguments `[7, { weights, rate }]`, those are the bytes of
// `weights`, whether that is a typed array, a text, or a long list of small items.
//
// The parts are only candidates for a comparison (repeated-values.ts). A cut at a wrong place does no harm, so the bytes need not be CBOR.

import { BYTES, IN_1, IN_8, LIST, MAP, TAG, TEXT } from './cbor.ts'

/** A smaller value is not worth remembering. */
export const LARGE_PART_BYTES = 64 * 1024

/** Far less than the stack has room for. Bytes with more levels stay in one part from there on. */
const MAX_DEPTH = 200
const NO_CBOR = Number.POSITIVE_INFINITY

/** Cuts `bytes` before and after each large item that contains no other large item. The parts are views, and none is empty. */
export function partsOf(bytes: Uint8Array): readonly Uint8Array[] {
  if (bytes.length < LARGE_PART_BYTES) return bytes.length === 0 ? [] : [bytes]
  const cuts = [0]
  skipItem(bytes, 0, bytes.length, cuts, 0)
  return cuts.map((from, n) => bytes.subarray(from, cuts[n + 1])).filter(({ length }) => length > 0)
}

/** Returns the end of the item at `from`, or NO_CBOR if there is no item up to `limit`. Adds the item's cuts to `cuts`. */
function skipItem(bytes: Uint8Array, from: number, limit: number, cuts: number[], depth: number): number {
  if (from >= limit || depth > MAX_DEPTH) return NO_CBOR
  const major = bytes[from]! >> 5
  const short = bytes[from]! & 0x1f
  if (short > IN_8) return NO_CBOR
  const content = from + 1 + (short < IN_1 ? 0 : 1 << (short - IN_1))
  if (content > limit) return NO_CBOR
  if (major < BYTES || major > TAG) return content
  let count = short < IN_1 ? short : 0
  for (let at = from + 1; at < content; at++) count = count * 256 + bytes[at]!

  const cutsBefore = cuts.length
  let end = content
  if (major === BYTES || major === TEXT) end += count
  else {
    const items = major === LIST ? count : major === MAP ? 2 * count : 1
    if (items > limit - content) return NO_CBOR
    for (let n = 0; n < items && end <= limit; n++) end = skipItem(bytes, end, limit, cuts, depth + 1)
  }
  if (end > limit) return NO_CBOR
  if (end - content < LARGE_PART_BYTES) return end
  // A frame has its call's arguments as bytes, and so has a stored send. Other bytes soon turn out to be no item.
  if (major === BYTES && skipItem(bytes, content, end, cuts, depth + 1) !== end) cuts.length = cutsBefore
  if (cuts.length === cutsBefore) cuts.push(content, end)
  return end
}
