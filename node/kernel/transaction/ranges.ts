// How a transaction reads something that is no actor. "All bookings of room 7" has nothing that could be locked, so the commit
// checks instead that the *range* has had no *move* since the read: no index row came, went or changed. A module provides `ranges`.
//
// The kernel tells the module when states change, and carries the module's data between peers. That data is always bytes, which
// only the module can read: the ranges that were read, the moves of a change, and the rows of a changed actor.

import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import type { Attribution } from '../../api/running-call.ts'
import type { TransactionAttempt } from '../messages/transaction-frames.ts'

export interface RangeValidator {
  /** True if no other call has moved a row in these ranges since they were read. Rejects if that cannot be known. */
  validate(attempt: TransactionAttempt, ranges: readonly Uint8Array[], timeoutMs: number): Promise<boolean>
  /** The actor's rows in the index `table` as the transaction sees them. Undefined if its stored rows still hold. May throw. */
  rowsOf(actor: ActorKey, table: Uint8Array, tentative: TentativeState): Uint8Array | undefined
  /** The moves between two states of the actor, if there are any. A state is undefined if the actor does not exist. */
  movesBetween(actor: ActorKey, before: object | undefined, after: object | undefined): Uint8Array | undefined
  /** The attempt has prepared these moves. `isAborted` resolves with false if the outcome will not be known here. */
  prepared(actor: ActorKey, moves: Uint8Array, attempt: TransactionAttempt, isAborted: Promise<boolean>): void
  /** See `observe` of an `ActorLog`. `isConversion`: the change brings the state into the shape of another class. */
  observe(actor: ActorKey, log: ActorLog, isConversion?: boolean): (() => void) | undefined
  /** The actor's state is replaced as a whole, which `observe` does not see. */
  replaced(actor: ActorKey): void
}

/** An actor as its transaction sees it. */
export interface TentativeState {
  /** Undefined if the actor does not exist. */
  readonly state: object | undefined
  /** The transaction has changed the actor, or one of the transaction's methods is running at the actor. */
  readonly isChanged: boolean
  /** Whom to blame for the app's index functions, which the module runs with `runAppCode`. */
  readonly attribution: Attribution
}
