// The limits of a transaction, and its errors. Others wait for its locks, so a transaction has to be short and small.

import type { ActorKey } from '../../../mesh/ids.ts'
import { commandLine } from '../../api/command-line.ts'
import { MeshError } from '../../api/errors.ts'
import type { TransactionAttempt } from '../messages/transaction-frames.ts'

/** The time for the code of a first attempt. Long enough for a hundred calls in a row across a continent. */
export const ATTEMPT_MS = 5000
/** The time of later attempts grows up to this [attempts-get-longer]. */
export const LONGEST_ATTEMPT_MS = 30_000
/** The time for a question about an outcome, which is repeated. */
export const OUTCOME_MS = 5000

/** The time for the attempt's code. Its votes, with the claims of unique values before them, have the same time again. */
export const limitOf = ({ limitMs = ATTEMPT_MS }: TransactionAttempt): number => limitMs

/** A nested method gets this share of its caller's time. In the rest, the caller can learn where the time has gone. */
export const NESTED_SHARE = 0.95
/** Each call carries the names of the actors that were changed so far, so the cost grows with the square of their number. */
export const MOST_ACTORS = 256
/** At the commit, each query's range is checked against every row that has moved since the query. */
export const MOST_QUERIES = 1000
/** Per actor. A prepared change is a part of each snapshot's tables, whose encoding blocks the event loop. */
export const MOST_CHANGE_BYTES = 8 * 1024 * 1024
/** Until the commit, a change is in memory so many times: encoded, in its record, and in the next state. */
export const HELD_PER_CHANGE = 3

const IN_PIECES = 'Do the work in several transactions, for example in the steps of a workflow'

export const tookTooLong = (): Error =>
  new MeshError(
    'TRANSACTION_LIMIT',
    `the transaction ran for more than ${ATTEMPT_MS} ms, so nothing was changed. Others wait for its actors: do slow work, such as a fetch, before it, or after it by a send. ${IN_PIECES} if there is much of it. A call through a reference of the node waits like that of anybody else, so it cannot end while the transaction has locked its actor: use tx.actor, or this.context.actor in a method`,
  )

export const tooManyActors = (): Error =>
  new MeshError(
    'TRANSACTION_LIMIT',
    `the transaction uses more than ${MOST_ACTORS} actors, so nothing was changed. ${IN_PIECES}`,
  )

export const tooManyQueries = (): Error =>
  new MeshError(
    'TRANSACTION_LIMIT',
    `the transaction makes more than ${MOST_QUERIES} queries, so nothing was changed. ${IN_PIECES}`,
  )

export const changesTooMuch = (actor: ActorKey): Error =>
  new MeshError(
    'TRANSACTION_LIMIT',
    `the transaction changes more than ${MOST_CHANGE_BYTES} bytes of ${actor}, so nothing was changed. ${IN_PIECES}`,
  )

export const hostIsFull = (actor: ActorKey): Error =>
  new MeshError(
    'TRANSACTION_LIMIT',
    `the host of ${actor} has no memory left for the changes of open transactions, so nothing was changed. ${IN_PIECES}, and run fewer of them at a time`,
  )

export const notInTime = (obstacle: ActorKey | undefined): Error =>
  new MeshError(
    'CALL_TIMEOUT',
    `the transaction did not commit in time, so nothing was changed${obstacle ? `. It last waited for ${obstacle}: "${commandLine('mesh explain', [obstacle])}" says why` : ''}. Try it again`,
    { executed: 'no' },
  )

export const rangeKeptChanging = (): Error =>
  new MeshError(
    'CALL_TIMEOUT',
    'the transaction did not commit in time, so nothing was changed. Other calls kept changing rows that it had read in an index. Read a smaller range, or read it before the transaction if an older result will do',
    { executed: 'no' },
  )

/** Thrown into the code of an attempt that is over. The transaction's caller never gets this error. */
export const aborted = (): Error =>
  new MeshError(
    'TRANSACTION_ABORTED',
    'this attempt at the transaction is over, and has no effect. Let the error pass: the mesh tries again if that can help',
    { executed: 'no' },
  )

export const notAwaited = (actor: ActorKey, method: string): Error =>
  new MeshError(
    'BAD_STATE_CHANGE',
    `a transaction did not await its call of ${actor}.${method}, so nothing was changed. Await the call, or use ref.send`,
  )

export const wroteBeside = (target: string): Error =>
  new MeshError(
    'AMBIGUOUS_RERUN',
    `the transaction had to run again, but its code has written through the node, in outside(), to ${target}, and would do that twice. That write stays, and the transaction has changed nothing. Make the write through tx, or through this.context in a method, also in helpers. Or make it after the transaction. If the called method only reads, give it read: true`,
  )

export const keyReused = (): Error =>
  new MeshError(
    'KEY_REUSED',
    'this idempotency key was used for a transaction with another name or other args. Repeat that transaction exactly, or take a new key',
  )

export const cannotTakePart = (what: string, instead: string): Error =>
  new MeshError('BAD_INPUT', `${what} can't be a part of a transaction. ${instead}`, { executed: 'no' })
