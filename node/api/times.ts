// Finds times in seconds, as tokens and payment services give them. Read as milliseconds, they lie early in 1970.

import { MeshError } from './errors.ts'

/** As seconds, these are the years 2001 to 2286. Lower times pass, because apps use 0, or 0 plus an hour, for "long ago". */
const LEAST_SECONDS = 1e9
const MOST_SECONDS = 1e10

/** Throws BAD_INPUT. `now` excuses a test whose clock has begun at 0, for which such a time is an ordinary one. */
export function checkNotInSeconds(what: string, time: number, now: number): void {
  if (time >= LEAST_SECONDS && time < MOST_SECONDS && now > 2 * MOST_SECONDS)
    throw new MeshError(
      'BAD_INPUT',
      `${what} is ${new Date(time).toISOString()}, so it seems to be given in seconds. Times are in milliseconds: multiply it by 1000. If you mean the present, use Date.now()`,
    )
}
