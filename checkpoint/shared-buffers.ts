// The owner of the large buffers that have several users [only-owner-frees]: proofs, frames, and the arguments and results of calls.
// No user knows of the others, so each only reports here what it is done with.
//
//     the first user:   share ─────────────────▶ spend ──┐
//     any other user:         hold ─▶ letGo, part by part ──┴─▶ freed
//
// - [shared-bytes-never-change] Nobody writes to a shared buffer, so a user who holds its bytes needs no copy.
// - [held-bytes-stay] A buffer is freed only when it is spent, and nobody holds a byte of it.
//
// A buffer for which a report never comes is left to the garbage collector, as when a link ends, or a call fails. Only `share` has
// an effect on a buffer that is not shared, so the other functions take any bytes.

import { invariant } from '../mesh/invariant.ts'
import { free, hasOwnBuffer } from './owned-bytes.ts'

interface Uses {
  /** A byte counts once for each user who holds it. */
  heldBytes: number
  isSpent: boolean
}

const shared = new WeakMap<ArrayBufferLike, Uses>()

/** Takes the whole buffer of `output` over, if `output` is large. The caller has made that buffer, and may use it until {@link spend}. */
export function share<Bytes extends Uint8Array>(output: Bytes): Bytes {
  if (hasOwnBuffer(output) && !shared.has(output.buffer))
    shared.set(output.buffer, { heldBytes: 0, isSpent: false })
  return output
}

export const isShared = ({ buffer }: Uint8Array): boolean => shared.has(buffer)

/** The first user, or whoever has got the buffer from that user, needs none of its bytes any more. A second report has no effect. */
export function spend({ buffer }: Uint8Array): void {
  const uses = shared.get(buffer)
  if (uses === undefined) return
  uses.isSpent = true
  freeIfUnused(buffer)
}

/** Keeps `bytes` usable until {@link letGo} has got all of them. */
export function hold({ buffer, length }: Uint8Array): void {
  const uses = shared.get(buffer)
  if (uses !== undefined) uses.heldBytes += length
}

/** Ends the {@link hold} on `part`, which stays usable until the running code returns or awaits. */
export function letGo({ buffer, length }: Uint8Array): void {
  const uses = shared.get(buffer)
  if (uses === undefined) return
  invariant(length <= uses.heldBytes, '[only-owner-frees] a user lets go of each byte once')
  uses.heldBytes -= length
  // One link can be done with a proof before the next link gets that proof.
  if (uses.heldBytes === 0) queueMicrotask(() => freeIfUnused(buffer))
}

/** [held-bytes-stay] */
function freeIfUnused(buffer: ArrayBufferLike): void {
  const uses = shared.get(buffer)
  if (uses === undefined || !uses.isSpent || uses.heldBytes > 0) return
  shared.delete(buffer)
  free(new Uint8Array(buffer))
}
