// Small byte arrays are mostly views of a larger buffer, which stays in memory as long as they do.

const LARGE_BYTES = 1024 * 1024

/**
 * For bytes that stay in memory longer than what they came with, such as a frame or the writer's buffer: a copy, unless
 * they are large themselves.
 */
export const kept = (bytes: Uint8Array): Uint8Array =>
  bytes.length > LARGE_BYTES ? bytes : new Uint8Array(bytes)
