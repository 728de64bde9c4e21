// V8 frees a buffer only in a garbage collection, and visits all objects of the process for every 64 MB of buffers that
// wait for one. A peer that streams gigabytes would spend half of its time on that. So a large buffer that was only a
// step on the way is freed by its owner.

/** A smaller one counts for little. */
const LEAST_BYTES = 16 * 1024

/** Frees these bytes if they are large, and a buffer of their own. All views of it are empty afterwards. */
export function freeBuffer({ buffer, byteLength }: Uint8Array): void {
  if (byteLength < LEAST_BYTES || byteLength !== buffer.byteLength) return
  try {
    ;(buffer as ArrayBuffer).transfer(0)
  } catch {
    // Native code has made it, such as a transport of the app, and does not allow that.
  }
}

/** Smaller buffers may be parts of a pool. */
const OWN_BUFFER_BYTES = 64 * 1024

/** For the output of an encoder or a compressor. If that is large, the rest of its buffer is only spare room. */
export const hasOwnBuffer = (output: Uint8Array): output is Uint8Array<ArrayBuffer> =>
  output.length >= OWN_BUFFER_BYTES

/** Like {@link freeBuffer}, for such output. */
export function freeOutput(output: Uint8Array): void {
  if (hasOwnBuffer(output)) freeBuffer(new Uint8Array(output.buffer))
}

const disposables = new WeakSet<ArrayBufferLike>()

/** Says that the buffer of `bytes` has one user, who may {@link dispose} of it. That user gets only a view, and cannot tell. */
export function disposable<Bytes extends Uint8Array>(bytes: Bytes): Bytes {
  if (hasOwnBuffer(bytes) && bytes.length === bytes.buffer.byteLength) disposables.add(bytes.buffer)
  return bytes
}

/** Frees the whole buffer of `view`, if that is {@link disposable}. */
export function dispose({ buffer }: Uint8Array): void {
  if (buffer.byteLength >= OWN_BUFFER_BYTES && disposables.delete(buffer)) freeBuffer(new Uint8Array(buffer))
}

/** How many bytes of a disposable buffer its readers have yet to read. Bytes count once for each reader. */
const unread = new WeakMap<ArrayBufferLike, number>()

/**
 * A reader takes over `view`, and reports each part of it to {@link wasRead}. All readers of a buffer must begin in the same
 * turn. If one gives up, the buffer is left to the garbage collector.
 */
export function willBeRead({ buffer, length }: Uint8Array): void {
  if (disposables.has(buffer)) unread.set(buffer, (unread.get(buffer) ?? 0) + length)
}

/** Disposes of the buffer when its last reader has read its last part. */
export function wasRead(part: Uint8Array): void {
  const { buffer, length } = part
  const before = unread.get(buffer)
  if (before === undefined) return
  unread.set(buffer, before - length)
  if (before === length) queueMicrotask(() => unread.get(buffer) === 0 && dispose(part)) // Another reader may be about to begin.
}
