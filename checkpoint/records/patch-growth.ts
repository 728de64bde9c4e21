// How much larger a patch makes a state, without encoding that. A delta that appends a document is no garbage, so a
// snapshot would only write the document a second time (chain.ts).
// growth.ts is exact, but encodes all that a patch removes. That would stall an ordinary call that clears a large list.

import { KEYS, type Patch, PIECES, VALUE } from './patches.ts'

/** More than a number or a date takes, or the frame of one step in a patch. */
const FIXED_BYTES = 16
const UNKNOWN = Number.POSITIVE_INFINITY

/**
 * For a patch of that many bytes, before it is applied. It errs on the low side, and is minus infinity if something of
 * unknown size goes. Only the time of the next snapshot depends on it.
 */
export const leastGrowthOf = (state: unknown, patch: Patch, bytes: number): number =>
  bytes - wasteOf(state, patch)

/** The bytes of the patch that only lead to its changes, and those of the values that it replaces. */
function wasteOf(value: unknown, patch: Patch): number {
  if (!Array.isArray(patch)) return UNKNOWN
  if (patch[0] === VALUE) return sizeOf(value)
  if (!Array.isArray(patch[1]) || value === undefined || value === null) return UNKNOWN
  const keepsAll =
    patch[0] === KEYS
      ? patch[1].length === 0
      : patch[0] === PIECES && keptBy(patch[1]) === (value as string).length
  if (!keepsAll) return UNKNOWN
  let waste = FIXED_BYTES * (1 + patch[1].length)
  for (let at = 2; at < patch.length; at += 2) {
    const key = patch[at] as string
    const member = value instanceof Map ? value.get(key) : (value as Record<string, unknown>)[key]
    waste += sizeOf(key) + wasteOf(member, patch[at + 1] as Patch)
  }
  return waste
}

function sizeOf(value: unknown): number {
  if (typeof value === 'string') return FIXED_BYTES + Buffer.byteLength(value)
  const isFixed =
    value === null || value instanceof Date || (typeof value !== 'object' && typeof value !== 'bigint')
  return isFixed ? FIXED_BYTES : UNKNOWN
}

/** The number of items in the ranges among these pieces. */
function keptBy(pieces: readonly unknown[]): number {
  const ends = pieces.filter((piece) => typeof piece === 'number')
  return ends.reduce((sum, end, n) => (n % 2 === 0 ? sum - end : sum + end), 0)
}
