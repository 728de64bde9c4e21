// Limits of an actor's task queue, which is in every snapshot of the actor.

import { MeshError } from '../../api/errors.ts'
import { checkLength } from '../../api/unfit-values.ts'
import { encodeArguments } from '../call/target.ts'

/**
 * Undelivered sends, without the reserve (send-room.ts). A method may reach thousands of actors, but a target that is away for long
 * must not fill the journals.
 */
export const MAX_SENDS = 10_000
/** Bytes of their arguments. */
export const MAX_SEND_BYTES = 16 * 1024 * 1024
/** Alarms and intervals. With more of them, an app should keep a table of jobs in the state, behind one alarm. */
export const MAX_ALARMS = 1000
/** Bytes of the arguments of one alarm or workflow. */
export const MAX_ALARM_BYTES = 64 * 1024
/** Each run costs two records at a majority of the replicas. More frequent work belongs into a loop of the app. */
export const MIN_INTERVAL_MS = 1000
/** Length of an ID that the app chooses. */
export const MAX_ID_LENGTH = 256

/** Sends in flight to one target. The target writes them in batches, which would get no cheaper with more. */
export const MAX_UNDER_WAY = 256
/** Bytes of their arguments. A larger send goes alone. */
export const MAX_UNDER_WAY_BYTES = 1024 * 1024
/** An answer that takes longer means that sends queue up in the target's mailbox, so `SendQueue` shrinks its window. */
export const PROMPT_ANSWER_MS = 500
/** A send without an answer for this long counts as stalled, and no longer keeps its sender in memory. */
export const STALLED_MS = 2000

/** An answered send is removed by the actor's next record, or after this time by a record of its own. */
export const SETTLE_MS = 200
/** The pause between two attempts to deliver a send to an unreachable target. */
export const DELIVERY_PAUSE_FIRST_MS = 100
export const DELIVERY_PAUSE_MOST_MS = 10_000

/** An outbox offers the store about one refused dead letter in this time, however many targets have used up their share. */
export const REFUSED_LETTER_MS = 1000

/** How long an alarm waits between checks while its actor has to move to a peer whose class has the alarm's method. */
export const MOVE_PAUSE_MS = 1000

/** Metrics count an alarm as late this long after its time. */
export const ALARM_LATE_MS = 1000

type TaskKindText = 'an alarm' | 'a workflow'

export function checkId(what: TaskKindText, id: string): void {
  checkLength(`the id of ${what}`, id, MAX_ID_LENGTH)
  const isText = typeof id === 'string' && id.isWellFormed()
  if (isText && id !== '' && !id.startsWith('#')) return
  throw new MeshError(
    'BAD_INPUT',
    `${what} can't have the id ${JSON.stringify(id)}: give a string of 1 to ${MAX_ID_LENGTH} characters that does not begin with #`,
  )
}

/** Encodes the arguments of an alarm or a workflow. Throws TOO_LARGE. */
export function storedArguments(
  what: TaskKindText,
  type: string,
  method: string,
  values: readonly unknown[],
): Uint8Array {
  const args = encodeArguments(values, `${type}.${method}`)
  if (args.length <= MAX_ALARM_BYTES) return args
  throw new MeshError(
    'TOO_LARGE',
    `the arguments of ${what} of ${type} take ${args.length} bytes, over the limit of ${MAX_ALARM_BYTES}. Keep them in the state`,
  )
}
