// An actor remembers each actor that has sent it something, so that it can refuse duplicates. This list says which senders
// were deleted, so that their entries can go. No deletion waits for it, and it has digests instead of names.
//
// - [ended-sender-stays-refused] Calls of a listed sender are refused. The list has only the newest ones, so a call is
//   accepted only if the sending peer had seen all evicted entries.

import type { ActorCaller } from '../ids.ts'
import { hash53 } from '../placement/hash.ts'
import type { RegistryTable } from './state.ts'
import type { Command, CommandResult } from './types.ts'

/** About 25 bytes each. An actor that writes no snapshot while a sender is listed keeps its entry. */
export const MAX_ENDED_SENDERS = 16_384

export const digestOfSender = (sender: ActorCaller): string =>
  `${hash53(sender).toString(36)}.${hash53(`${sender} ${sender}`).toString(36)}`

export function ended(
  { endedSenders }: RegistryTable,
  { senders }: Command & { kind: 'ended' },
): CommandResult {
  const { digests } = endedSenders
  for (const sender of senders) digests.add(sender)
  for (const oldest of digests) {
    if (digests.size <= MAX_ENDED_SENDERS) break
    digests.delete(oldest)
    endedSenders.dropped++
  }
  return { ok: true }
}
