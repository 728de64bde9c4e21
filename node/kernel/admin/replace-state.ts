// Sends a state of any size to an actor's owner, for a restore or an import. If no call can carry the arguments, the call has
// only their ticket, and the owner fetches them (driver/parcels.ts, `replacementIn`).

import { encodeInPieces } from '../../../checkpoint/records/codec.ts'
import { PIECE_BYTES } from '../../../checkpoint/records/pieces.ts'
import { ropeOf } from '../../../checkpoint/records/rope.ts'
import type { SentState } from '../activation/run/system-calls.ts'
import { DEFAULT_TIMEOUT_MS } from '../call/long-calls.ts'
import { SLOWEST_BYTES_PER_MS } from '../call/outgoing-call.ts'
import type { Target } from '../call/target.ts'
import type { KernelParts } from '../host/kernel-parts.ts'
import type { IMPORT, RESTORE } from '../type/reserved.ts'

/** Rejects like a call. */
export async function replaceState(
  { client, parcels, limits }: Pick<KernelParts, 'client' | 'parcels' | 'limits'>,
  target: Target,
  method: typeof RESTORE | typeof IMPORT,
  sent: SentState,
): Promise<unknown> {
  const args = ropeOf(encodeInPieces([sent], PIECE_BYTES))
  if (args.length <= limits.maxBytes) return client.call(target, method, [sent], { maxRetries: -1 }, 'system')
  const timeoutMs = DEFAULT_TIMEOUT_MS + Math.ceil(args.length / SLOWEST_BYTES_PER_MS)
  return parcels.lend(args, (ticket) =>
    client.call(target, method, [{ ticket }], { maxRetries: -1, timeoutMs }, 'system'),
  )
}
