// Limits of an actor's agenda, which is in every snapshot of the actor.

/** Waiting sends. A method may reach thousands of actors, but a target that is away for long must not fill the journals. */
export const MAX_SENDS = 10_000
/** Bytes of their arguments. */
export const MAX_SEND_BYTES = 16 * 1024 * 1024
/** Alarms and intervals. With more of them, an app should keep a table of jobs in the state, behind one alarm. */
export const MAX_ALARMS = 1000
/** Bytes of one alarm's arguments. */
export const MAX_ALARM_BYTES = 64 * 1024
/** Each run costs two records at a majority of the keepers. More frequent work belongs into a loop of the app. */
export const MIN_INTERVAL_MS = 1000
/** Ten years. A later time is probably a mistake of units. */
export const MAX_AHEAD_MS = 10 * 366 * 24 * 3600 * 1000
/** Length of an ID that the app chooses. */
export const MAX_ID_LENGTH = 256

/** An answered send is removed by the actor's next record, or after this time by a record of its own. */
export const SETTLE_MS = 200
/** To how many targets one actor's sends are on their way at a time. */
export const MAX_TARGETS_AT_ONCE = 64
/** The pause between two attempts to deliver a send to an unreachable target. */
export const DELIVERY_PAUSE_FIRST_MS = 100
export const DELIVERY_PAUSE_MOST_MS = 10_000

/** Attempts of a one-time alarm whose method throws. */
export const ALARM_ATTEMPTS = 5
/** The pause after a failed attempt, which grows fourfold: 1, 4, 16 and 64 seconds, so that other actors can recover meanwhile. */
export const ALARM_RETRY_MS = 1000

/** Metrics count an alarm as late this long after its time. */
export const ALARM_LATE_MS = 1000
