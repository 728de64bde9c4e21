// cbor-x writes all values of a process into one buffer. If a value does not fit, it makes a new buffer of at least
// twice the needed length, and all later buffers are as long. So after one large value, each new buffer would cost
// time, and any small value that is kept would keep a large buffer in memory.

import type { Encoder } from 'cbor-x'

const LARGE_BYTES = 1024 * 1024
/** Length of the buffer for all values that are not large. */
const USUAL_BYTES = 8192

/** Same as `encoder.encode(value)`. */
export function encodeWith(encoder: Encoder, value: unknown): Buffer {
  const bytes = encoder.encode(value)
  if (bytes.length > LARGE_BYTES) (encoder as unknown as Arena).useBuffer(Buffer.allocUnsafeSlow(USUAL_BYTES))
  return bytes
}

/**
 * For bytes that stay in memory longer than what they came with, such as a frame or an encoder's buffer: a copy, unless they are
 * large themselves.
 */
export const kept = (bytes: Uint8Array): Uint8Array =>
  bytes.length > LARGE_BYTES ? bytes : new Uint8Array(bytes)

/** Documented by cbor-x, and missing in its types. */
interface Arena {
  useBuffer(buffer: Buffer): void
}
