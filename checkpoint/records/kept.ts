// Small byte arrays are mostly views of a larger buffer, which stays in memory as long as they do.

import { hold } from '../shared-buffers.ts'

const LARGE_BYTES = 1024 * 1024

/**
 * Returns a copy of `bytes`, which can be kept without keeping the buffer around them alive, such as a frame or the writer's
 * buffer. Large arrays are returned as they are, and held for good, so that the end of their call does not free them.
 */
export function kept(bytes: Uint8Array): Uint8Array {
  if (bytes.length <= LARGE_BYTES) return new Uint8Array(bytes)
  hold(bytes)
  return bytes
}
