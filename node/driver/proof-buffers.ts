// The owner of the large buffers in which proofs travel [only-owner-frees]. Several users have views of such a buffer, and
// none of them knows of the others. So they only report here what they are done with.
//
//     out:  the store's proof ─▶ willSend, once for each link ─▶ wasSent, part by part ─▶ freed after the last link's last part
//     in:   the parts of a frame ─▶ joinFrame ─▶ proofs, which are views of the frame ─▶ wereStored ─▶ freed
//
// A buffer for which a report never comes is left to the garbage collector, as when a link ends, or a frame has no proofs.

import { free, hasOwnBuffer } from '../../checkpoint/owned-bytes.ts'
import { invariant } from '../../mesh/invariant.ts'

/** For each proof that is being sent: how many of its bytes the links still need. A byte counts once for each link. */
const unsentBytes = new WeakMap<ArrayBufferLike, number>()
/** The frames that {@link wereStored} may free. Proofs also come in other buffers, such as those of a network in memory. */
const joinedFrames = new WeakSet<ArrayBufferLike>()

/** Takes a large proof over, for one link. All links that send the proof must get it in the same turn. */
export function willSend(proof: Uint8Array): void {
  if (!hasOwnBuffer(proof) || proof.length !== proof.buffer.byteLength) return
  unsentBytes.set(proof.buffer, (unsentBytes.get(proof.buffer) ?? 0) + proof.length)
}

/** A link has copied or encrypted `part`. Does nothing unless that is a part of a proof from {@link willSend}. */
export function wasSent({ buffer, length }: Uint8Array): void {
  const before = unsentBytes.get(buffer)
  if (before === undefined) return
  invariant(length <= before, '[only-owner-frees] a link reports each byte of a proof once')
  unsentBytes.set(buffer, before - length)
  if (before > length) return
  // The first link can be done before the second one gets the proof, so wait for the end of the turn.
  queueMicrotask(() => {
    if (unsentBytes.get(buffer) !== 0) return
    unsentBytes.delete(buffer)
    free(new Uint8Array(buffer))
  })
}

/** Copies the parts of a received frame into one buffer, and takes the parts over. */
export function joinFrame(parts: readonly Uint8Array[]): Uint8Array {
  const frame = Buffer.concat(parts)
  for (const part of parts) free(part)
  // A store may keep a view of a proof below 32 KiB that fills half of its buffer. No such proof is in a frame of 64 KiB.
  if (hasOwnBuffer(frame)) joinedFrames.add(frame.buffer)
  return frame
}

/** The store has ingested all proofs of a message. Nobody may use any bytes of that message afterwards. */
export function wereStored(proofs: readonly Uint8Array[]): void {
  for (const { buffer } of proofs) if (joinedFrames.delete(buffer)) free(new Uint8Array(buffer))
}
