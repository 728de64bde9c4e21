// A passivated actor. Only a few numbers stay in memory: the place of a record with its whole state, which this boot
// has written. The next call loads the actor from the journal's copy in this store. Once that journal is in the index
// on disk, these numbers go too.
//
//  P1 An actor is passivated only if nothing is going on: no call, no unacknowledged record, and nobody who copies,
//     moves or stops it. Its log must also be whole (actor-log A4), so that one record has everything.
//  P2 The record also has the table of calls, and the answers that no other record has, until their callers have
//     received them (live-actor L4).
//  P3 A passivated actor belongs to one life at one boot, as its object did. It ends with its epoch.

import type { WrittenSnapshot } from '../../../checkpoint/records/actor-log.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'

export interface Passive extends WrittenSnapshot {
  readonly incarnation: number
  readonly epoch: number
  /** Sequence of its record. */
  readonly sequence: number
  /** The record is the tombstone of a deleted actor. */
  readonly isTombstone?: true
}

/** With few fields, because a host may have very many of these. */
export const passiveOf = (
  { incarnation, epoch }: ActorEntry,
  sequence: number,
  { journal, index, bytes }: WrittenSnapshot,
): Passive => ({ incarnation, epoch, sequence, journal, index, bytes })
