// V8 frees a buffer only in a garbage collection, and visits all objects of the process for every 64 MB of buffers that
// wait for one. A peer that streams gigabytes would spend half of its time on that. So we free large buffers by hand.
//
// - [only-owner-frees] A buffer has one owner at a time, who alone frees it, once. The maker is the first owner. A function
//   that takes bytes over, or gives them away, says so, as `LogStore` does. The bytes that several users share, such as proofs
//   and the arguments of calls, belong to shared-buffers.ts.
// - [freed-bytes-throw] Each view of a freed buffer has the length 0, but must never pass for empty data. The engine throws
//   for `set`, `subarray`, `Buffer.concat` and a new view, so our encoders and decoders do. It is silent for `length`, an index,
//   `Buffer.from(view)`, hashes, ciphers and writes to a file. Code that gives the bytes of others to those calls
//   `assertNotFreed` first.
//
// A freed view could get a `length` that throws. But V8 would then give up its fast `length` for all typed arrays of the app.

import { invariant } from '../mesh/invariant.ts'

/** Smaller buffers count for little. */
const LEAST_BYTES = 16 * 1024
/** Smaller output of an encoder or a compressor may lie in a pool. */
const OWN_BUFFER_BYTES = 64 * 1024

/** [freed-bytes-throw]. Not for an app's arrays, which the app may have transferred. Costs one comparison unless `bytes` are empty. */
export function assertNotFreed(bytes: Uint8Array): void {
  if (bytes.length === 0)
    invariant(!(bytes.buffer as ArrayBuffer).detached, '[freed-bytes-throw] freed bytes are not used')
}

/** For the owner of `bytes` [only-owner-frees]. Small bytes, and a part of a larger buffer, are left to the garbage collector. */
export function free(bytes: Uint8Array): void {
  assertNotFreed(bytes) // A second free means that there are two owners.
  if (bytes.length < LEAST_BYTES || bytes.length !== bytes.buffer.byteLength) return
  try {
    ;(bytes.buffer as ArrayBuffer).transfer(0)
  } catch {
    // Native code has made the buffer, such as a transport of the app, and does not allow that.
  }
}

/** For the output of an encoder or a compressor. If that is large, the rest of its buffer is only spare room. */
export const hasOwnBuffer = (output: Uint8Array): output is Uint8Array<ArrayBuffer> =>
  output.length >= OWN_BUFFER_BYTES

/** For bytes that the calling function has made for itself, and of which no view outlives that function. Frees their spare room, too. */
export function freeScratch(scratch: Uint8Array): void {
  free(hasOwnBuffer(scratch) ? new Uint8Array(scratch.buffer) : scratch)
}
