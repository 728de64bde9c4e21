// A passivated actor, or a tombstone. Only a few numbers stay in memory: the place of its snapshot and deltas. Once
// the journals with this boot's part of them are in the inventory on disk, these numbers go too.
//
// - [sleeper-keeps-answers] Those records also have the table of calls, and the answers that no other record has, until their
//   callers have received them [cache-unwritten-answers].

import type { ActorLog } from '../../../../checkpoint/records/actor-log.ts'
import type { ChainFragment } from '../../../../checkpoint/records/fragments.ts'
import type { Tags } from '../../../../checkpoint/records/records.ts'
import { must } from '../../../../mesh/invariant.ts'

export interface PassiveActor
  extends ChainFragment,
    Pick<Tags, 'absence' | 'endedAt' | 'isHalted' | 'hasWaitingWork'> {
  readonly incarnation: number
}

/** Keeps as few fields as possible, because a host may have very many sleeping actors. */
export function passiveOf({
  incarnation,
  sequence,
  absence,
  endedAt,
  isHalted,
  written,
  taskQueue,
}: ActorLog): PassiveActor {
  const { journal, epoch, blocks, before } = must(written, 'the chain of a sleeping actor')
  return {
    incarnation,
    epoch,
    sequence,
    journal,
    blocks: [...blocks], // A copy, because an array that has grown wastes spare capacity.
    before,
    ...(absence && { absence, endedAt }),
    ...(isHalted && { isHalted }),
    ...(taskQueue.sections.size > 0 && { hasWaitingWork: true }),
  }
}

/** A tombstone answers repeats for as long as an idempotency key lasts, with a margin for clocks. */
const TOMBSTONE_MS = 25 * 3600_000
/** How often to check for expired tombstones. */
export const EXPIRY_LOOK_MS = 60_000

/** Whether the record is a tombstone too old to answer repeats. `wall` is the wall clock in milliseconds. */
export const isExpired = ({ endedAt }: Pick<Tags, 'endedAt'>, wall: number): boolean =>
  endedAt !== undefined && wall - endedAt >= TOMBSTONE_MS
