// Durations and points in time on the command line. Each parser throws a UsageError that shows the expected form.

import { rethrowUnless } from '../../checkpoint/expected-errors.ts'
import { type PlainDateTime, temporal, type ZonedDateTime } from '../../node/ports/temporal.ts'
import { msOf } from '../../testnet/duration.ts'
import { UsageError } from './errors.ts'

/** The longest wait of a timer. */
const TIMER_MS = 2 ** 31 - 1

/** `500ms`, `5s`, `1h30m` → milliseconds. */
export function parseDuration(text: string, flag: string, mostMs = TIMER_MS): number {
  const ms = msOf(text)
  if (ms > 0 && ms <= mostMs) return ms
  if (ms > mostMs)
    throw new UsageError(`${flag}: "${text}" is too long; write at most ${Math.floor(mostMs / 86_400_000)}d`)
  if (/^[\d.]+$/.test(text) && Number(text) > 0)
    throw new UsageError(
      `${flag}: "${text}" has no unit; write for example ${text}ms, ${text}s, ${text}m or ${text}d`,
    )
  throw new UsageError(`${flag}: "${text}" is not a duration; write for example 500ms, 5s, 1h30m or 7d`)
}

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec']
const WEEKDAY = '(?:(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun),? )?'
const MONTH = `(?<month>${MONTHS.join('|')})`
const CLOCK = String.raw`(?<clock>\d\d:\d\d(?::\d\d(?:[.,]\d{1,9})?)?)`
/** No other abbreviation of a zone, because several countries share each. */
const ZONE = String.raw`(?: ?(?<zone>Z|UTC|GMT|[+-]\d\d(?::?\d\d)?))?`
const FORMS = [
  // ISO 8601, PostgreSQL, systemd, and `git log --date=iso`
  String.raw`${WEEKDAY}(?<year>\d{4})-(?<month>\d\d)-(?<day>\d\d)[T ]${CLOCK}${ZONE}`,
  // `git log`
  String.raw`${WEEKDAY}${MONTH} +(?<day>\d\d?) ${CLOCK} (?<year>\d{4})${ZONE}`,
  // `date`
  String.raw`${WEEKDAY}${MONTH} +(?<day>\d\d?) ${CLOCK}${ZONE} (?<year>\d{4})`,
  // `git log --date=rfc`, mail and HTTP
  String.raw`${WEEKDAY}(?<day>\d\d?) ${MONTH} (?<year>\d{4}) ${CLOCK}${ZONE}`,
].map((form) => new RegExp(`^${form}$`))

/**
 * A date with a time, or `15m` (so long before `now`) → milliseconds since 1970. Without a zone, the time is local.
 * A date alone is refused, because it might mean the beginning of that day or its end.
 */
export function parseTime(text: string, flag: string, now = Date.now()): number {
  const given = text.trim()
  const fields = FORMS.map((form) => form.exec(given)?.groups).find(Boolean)
  const time = fields
    ? timeOf(fields, `${flag}: "${text}"`)
    : Math.floor(now - msOf(given.replace(/ ago$/, '')))
  if (time >= 0) return time
  throw new UsageError(
    `${flag}: "${text}" is not a time; write for example 2026-03-01T14:30:00Z, 2026-03-01T14:30 for local time, or 15m for 15 minutes ago`,
  )
}

/** NaN if the calendar has no such time. */
function timeOf({ year, month = '', day = '', clock, zone }: Record<string, string>, given: string): number {
  const number = `${MONTHS.indexOf(month) + 1 || month}`
  const local = `${year}-${number.padStart(2, '0')}-${day.padStart(2, '0')}T${clock}`
  const { Instant, Now, PlainDateTime } = temporal()
  let plain: PlainDateTime
  try {
    if (zone) return Instant.from(local + zone.replace(/UTC|GMT/, 'Z')).epochMilliseconds
    plain = PlainDateTime.from(local)
  } catch (error) {
    rethrowUnless(error, RangeError)
    return Number.NaN
  }
  const inZone = (disambiguation: 'earlier' | 'later'): ZonedDateTime =>
    plain.toZonedDateTime(Now.timeZoneId(), { disambiguation })
  const earlier = inZone('earlier')
  const later = inZone('later')
  if (earlier.equals(later)) return earlier.epochMilliseconds
  throw new UsageError(
    `${given} is in the hour that the clocks here skip or repeat; write ${local}${earlier.offset} or ${local}${later.offset}`,
  )
}
