// Small byte arrays are mostly views of a larger buffer, which stays in memory as long as they do.

const LARGE_BYTES = 1024 * 1024

/**
 * Returns a copy of `bytes`, which can be kept without keeping the buffer around them alive, such as a frame or the writer's
 * buffer. Large arrays are returned as they are.
 */
export const kept = (bytes: Uint8Array): Uint8Array =>
  bytes.length > LARGE_BYTES ? bytes : new Uint8Array(bytes)
