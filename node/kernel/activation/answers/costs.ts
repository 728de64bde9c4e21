// What an answer says about the cost of its call, which a gateway takes from its user's budget (the call option `ON_COST`).
//
// - [trail-is-paid-for] A request of a few bytes can make a method read a megabyte and then write, which stores that megabyte in its
//   trail. So the bytes of trails count as time, also those of nested calls. Otherwise one user could fill the disks.

import type { Answer } from '../../messages/frames.ts'
import type { MethodCall } from '../calls/call.ts'

/** At this price, a user's default budget pays for 1 MiB a second. */
const MS_PER_TRAIL_BYTE = 25 / 2 ** 20
/** A smaller trail costs no more than any record of its call. Leaving it out keeps the usual answers in their packed form. */
const LEAST_TRAIL_BYTES = 1024

export function withCost<Ending extends Answer>(answer: Ending, call: MethodCall): Ending {
  const { trailBytes = 0 } = call
  const costMs = Math.floor(call.costMs + trailBytes * MS_PER_TRAIL_BYTE)
  const timed = costMs > 0 ? { ...answer, costMs } : answer
  return trailBytes >= LEAST_TRAIL_BYTES && call.frame.chain.length > 0 ? { ...timed, trailBytes } : timed
}
