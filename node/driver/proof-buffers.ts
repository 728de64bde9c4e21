// The ways of proofs and frames through the owner of their buffers (checkpoint/shared-buffers.ts).
//
//     out:  the store's proof ─▶ willSend, once for each link ─▶ wasSent, part by part ─▶ freed after the last link's last part
//     in:   the parts of a frame ─▶ joinFrame ─▶ proofs, which are views of the frame ─▶ wereStored ─▶ freed
//
// The frames of calls are spent by node/kernel/call/exchange.ts. Other frames are left to the garbage collector.

import { free } from '../../checkpoint/owned-bytes.ts'
import { hold, letGo, share, spend } from '../../checkpoint/shared-buffers.ts'

/** Takes a large proof over, for one link. All links that send the proof must get it in the same turn. */
export function willSend(proof: Uint8Array): void {
  if (proof.length !== proof.buffer.byteLength) return hold(proof)
  hold(share(proof))
  spend(proof)
}

/** A link has copied or encrypted `part`. A link holds all shared bytes that it sends without a copy. */
export const wasSent = letGo

/** Copies the parts of a received frame into one buffer, and takes the parts over. */
export function joinFrame(parts: readonly Uint8Array[]): Uint8Array {
  const frame = Buffer.concat(parts)
  for (const part of parts) free(part)
  // A store may keep a view of a proof below 32 KiB that fills half of its buffer. Only frames of 64 KiB are shared, which have none.
  return share(frame)
}

/** The store has ingested all proofs of a message. Nobody may use any bytes of that message afterwards. */
export function wereStored(proofs: readonly Uint8Array[]): void {
  for (const proof of proofs) spend(proof)
}
