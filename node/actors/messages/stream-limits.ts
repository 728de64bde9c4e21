// Limits for the items of a generator on their way to the caller. Both ends use the same.

/** Items that were sent and that the caller has not taken: enough to hide a round trip, few enough to need little memory. */
export const STREAM_ITEMS = 64
/** Their encoded size. A larger item, up to a frame, travels alone. */
export const STREAM_BYTES = 1024 * 1024
/** Interval at which a caller reports that it is still there and what it has, even if it takes nothing. */
export const STREAM_ALIVE_MS = 5_000
/** A generator ends when its caller was silent for this long: several missing reports, or a lost link. */
export const STREAM_SILENT_MS = 30_000
