// Small byte arrays are mostly views of a larger buffer, which stays in memory as long as they do.

import { hold } from '../shared-buffers.ts'

const LARGE_BYTES = 1024 * 1024

/** An array takes 200 bytes, and most results have one byte: `undefined`, a boolean, a small number. Actors share those. */
const OF_ONE_BYTE = Array.from({ length: 256 }, (_, byte) => Uint8Array.of(byte))

/**
 * Returns a copy of `bytes`, which can be kept without keeping the buffer around them alive, such as a frame or the writer's
 * buffer. Large arrays are returned as they are, and held for good, so that the end of their call does not free them.
 * Nobody may write to the result.
 */
export function kept(bytes: Uint8Array): Uint8Array {
  const shared = bytes.length === 1 && OF_ONE_BYTE[bytes[0] ?? 0]
  if (shared) return shared
  if (bytes.length <= LARGE_BYTES) return new Uint8Array(bytes)
  hold(bytes)
  return bytes
}
