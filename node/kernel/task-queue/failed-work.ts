// What becomes of a send or an alarm that fails: another attempt, or a dead letter. A dead letter is an ordinary send to
// the actor that keeps them all (../admin/dead-letters.ts), so it gets there exactly once.
//
// - [retry-keeps-order] Unless it is forced, the retry of an actor's send never runs after a later send from there to the
//   same target. The target decides that in the retry's turn, so no send can come in between.

import type { CallTable, FirstSend } from '../../../checkpoint/records/call-table.ts'
import { encode } from '../../../checkpoint/records/codec.ts'
import type { Seed } from '../../../checkpoint/records/seed.ts'
import type { Origin, Rhythm, TaskQueueChange } from '../../../checkpoint/records/task-queue.ts'
import type { ActorKey, CallerId } from '../../../mesh/ids.ts'
import { actorKey } from '../../../mesh/ids.ts'
import { MeshError, NotFoundError } from '../../api/errors.ts'
import { NO_ARGUMENTS } from '../call/target.ts'
import { textOf } from '../messages/remote-error.ts'
import { DEAD_LETTERS_TYPE, JOBS_TYPE } from '../type/reserved.ts'
import { pauseAfter, type RetryPolicy } from '../type/retry-policy.ts'
import { nextTime } from './rhythm.ts'

export const DEAD_LETTERS = actorKey(DEAD_LETTERS_TYPE, 'all')
export const JOBS = actorKey(JOBS_TYPE, 'all')

/** Characters of a cause. */
const CAUSE_LENGTH = 1000

/** A call that did not succeed, with all that another attempt needs. */
export interface FailedWork {
  readonly origin: Origin
  readonly seed?: Seed | undefined
  readonly target: ActorKey
  /** Of an alarm: only the actor that set it may run it. */
  readonly incarnation?: number | undefined
  readonly method: string
  /** Encoded, like `init`, the arguments for the target's first start. */
  readonly args: Uint8Array
  readonly init: Uint8Array
  /** That of the target's class for which both are meant [work-knows-its-version]. */
  readonly version?: number | undefined
  readonly attempts: number
  /** Of the last error. */
  readonly cause: string
  readonly code: string | undefined
}

/** The change that makes a dead letter of that work, as the send with the number `n`. */
export const deadLetter = (n: number, work: FailedWork): TaskQueueChange => toDeadLetters(n, 'keep', work)

/** The change that removes the dead letter of the work with that key. */
export const withdrawLetter = (n: number, key: string): TaskQueueChange => toDeadLetters(n, 'withdraw', key)

function toDeadLetters(n: number, method: string, argument: unknown): TaskQueueChange {
  return ['send', n, DEAD_LETTERS, 0, method, encode([argument]), NO_ARGUMENTS]
}

/** What the actor of the jobs is told when a run has succeeded, or has failed for good (../../modules/jobs/declared-jobs.ts). */
export interface EndedRun {
  readonly job: string
  readonly seed: Seed
  /** Undefined if it has succeeded. */
  readonly cause: string | undefined
}

export const causeOf = (error: unknown): Pick<FailedWork, 'cause' | 'code'> => ({
  cause: textOf(error).slice(0, CAUSE_LENGTH).toWellFormed(),
  code: error instanceof MeshError ? error.code : undefined,
})

/** Such work has not thrown, so it has undone none of its calls (ADR 0051). */
export const isQuarantined = (error: unknown): boolean => causeOf(error).code === 'QUARANTINED'

export const OVERTAKEN = 'OVERTAKEN'

/** [retry-keeps-order]. `calls` are those of the target. */
export function checkOrder(send: FirstSend, calls: CallTable, isGone: (caller: CallerId) => boolean): void {
  const isOvertaken = calls.isOvertaken(send)
  if (send.force || !(isOvertaken || isGone(send.caller))) return
  const why = isOvertaken
    ? 'a later send of its sender has taken effect'
    : 'its sender was deleted, and may have made later sends'
  throw new MeshError(
    OVERTAKEN,
    `the retry did not run, because ${why}. It could put an old value over a new one. Drop it, or if the order does not matter, use "mesh dead-letters retry --force" or retryDeadLetters(ids, { force: true })`,
    { executed: 'no' },
  )
}

/** These errors are permanent, or leave open whether the method has run. Later sends must not wait for them. */
const FOR_GOOD: ReadonlySet<string | undefined> = new Set([
  'UNKNOWN_METHOD',
  'ACTOR_DIED',
  'NOT_FOUND',
  'CALL_EXPIRED',
  'AMBIGUOUS_RERUN',
  'QUARANTINED',
  OVERTAKEN,
])

/** Milliseconds until the next attempt. Undefined if the work has failed for good. */
export function retryInMs(policy: RetryPolicy, failures: number, error: unknown): number | undefined {
  const isOver = failures >= policy.attempts || FOR_GOOD.has(causeOf(error).code)
  return isOver ? undefined : pauseAfter(policy, failures)
}

/**
 * The time of the next attempt, after a failure at `wall`. Undefined if there is none. Work that repeats is retried only
 * until its next time, because the run that is due then takes its place.
 */
export function nextAttemptAt(
  pauseMs: number | undefined,
  every: Rhythm,
  plannedAt: number,
  wall: number,
): number | undefined {
  const again = wall + (pauseMs ?? Number.POSITIVE_INFINITY)
  return again < (nextTime(every, plannedAt, wall) ?? Number.POSITIVE_INFINITY) ? again : undefined
}

/** Such a send leaves no letter, whose arguments would outlast the deletion. A nested call's error names another actor. */
export const isForDeleted = (target: ActorKey, error: unknown): boolean =>
  error instanceof NotFoundError && error.wasDeleted && error.actor === target

/** For the log, after "and". */
export const NOT_KEPT = 'is not kept, because that actor was deleted'
