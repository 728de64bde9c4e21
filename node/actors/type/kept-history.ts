// How much of an actor's history its type promises to keep, whatever becomes of its hosts and journals.
//
// Days are counted from the times of the records, and never from the current clock. A pause between two records counts
// as at most an hour, and a day is added. So a clock that was wrong for a while does not shorten the promise. An actor
// with few calls therefore keeps more than was promised, which costs little.

import type { KeptHistory } from '../../../mesh/capabilities.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { BadInputError } from '../../api/errors.ts'
import type { HistoryPromised } from '../../api/history.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const MOST_RECORDS = 1_000_000
const MOST_DAYS = 3650

/** Throws BadInputError, with class and option. */
export function keptHistoryOf(type: string, { history }: ActorOptions): KeptHistory | undefined {
  if (history === undefined) return undefined
  const wrong = new BadInputError(
    `${type}.options.history is ${JSON.stringify(history)}: { records, days } with one of them or both, records a whole number from 1 to ${MOST_RECORDS}, days a number above 0 and up to ${MOST_DAYS}`,
  )
  if (typeof history !== 'object' || history === null) throw wrong
  const { records, days, ...rest } = history
  if ((records === undefined && days === undefined) || Object.keys(rest).length > 0) throw wrong
  if (records !== undefined && !(Number.isSafeInteger(records) && records >= 1 && records <= MOST_RECORDS))
    throw wrong
  if (days !== undefined && !(typeof days === 'number' && days > 0 && days <= MOST_DAYS)) throw wrong
  return { records: records ?? 0, days: days ?? 0 }
}

/** The promise in the form that people see. `newest`: the number of the actor's last record. */
export const promisedOf = (
  { records, days }: KeptHistory,
  newest: number,
  wall: number,
): HistoryPromised => ({
  from: records === 0 ? undefined : Math.max(1, newest - records + 1),
  since: days === 0 ? undefined : wall - days * DAY_MS,
})

/** A guess at what {@link HistoryReach} would say of a record with so many newer ones, and of that age. */
export const seemsPromised = ({ records, days }: KeptHistory, newer: number, ageMs: number): boolean =>
  newer < records || (days > 0 && Math.min(ageMs, newer * HOUR_MS) <= (days + 1) * DAY_MS)

/** A range of an actor's records with one time. */
export interface Written {
  /** Number of its first record. */
  readonly from: number
  readonly to: number
  /** Wall-clock milliseconds; 0: unknown. */
  readonly at: number
  /** It begins with the whole state. */
  readonly isBeginning: boolean
}

/** Goes through the records from the newest back, until everything that was promised is there. */
export class HistoryReach {
  readonly #kept: KeptHistory
  #newest: number | undefined
  #at = 0
  #spentMs = 0

  constructor(kept: KeptHistory) {
    this.#kept = kept
  }

  /** True if older records are not needed. */
  isEndedBy({ from, to, at, isBeginning }: Written): boolean {
    const { records, days } = this.#kept
    this.#newest ??= to
    if (at > 0 && this.#at > 0) this.#spentMs += Math.min(HOUR_MS, Math.max(0, this.#at - at))
    if (at > 0) this.#at = at
    const hasRecords = from <= this.#newest - records + 1
    const hasDays = days === 0 || this.#spentMs > (days + 1) * DAY_MS
    return isBeginning && hasRecords && hasDays
  }
}
