// The times of alarms that repeat: at a fixed interval, or by the calendar of a time zone.

import { createRequire } from 'node:module'
import { rethrowUnless } from '../../../checkpoint/expected-errors.ts'
import type { Rhythm } from '../../../checkpoint/records/task-queue.ts'
import { MeshError } from '../../api/errors.ts'
import { PACKAGE_ROOT } from '../../entries.ts'
import { temporal } from '../../ports/temporal.ts'
import { textOf } from '../messages/remote-error.ts'

const require = createRequire(PACKAGE_ROOT)

type Calendar = Exclude<Rhythm, number>

export const isSameRhythm = (a: Rhythm, b: Rhythm): boolean => String(a) === String(b)

/**
 * The first time after both `last`, a time of the rhythm, and `wall`. Undefined if there is none. All in wall-clock
 * milliseconds. Throws BAD_INPUT for a calendar that cannot be read.
 */
export function nextTime(every: Rhythm, last: number, wall: number): number | undefined {
  if (every === 0) return undefined
  if (typeof every === 'number') return last + (Math.max(0, Math.floor((wall - last) / every)) + 1) * every
  const [expression, timezone] = every
  const { Cron }: typeof import('croner') = require('croner') // on demand: most apps have no calendar
  try {
    return new Cron(expression, { timezone }).nextRun(new Date(Math.max(last, wall)))?.getTime()
  } catch (error) {
    const example = "cron('30 2 * * *', { timeZone: 'Europe/Berlin' }, this.method)"
    throw noSchedule(every, `write for example ${example}. ${textOf(error)}`)
  }
}

/**
 * Throws BAD_INPUT for a calendar that {@link nextTime} would read, but perhaps not as its author means. Only for a new calendar:
 * a stored one goes on.
 */
export function checkCalendar(calendar: Calendar): void {
  const [expression, timeZone] = calendar
  const doubt = doubtAboutFields(expression.trim().split(/\s+/)) ?? doubtAboutZone(timeZone)
  if (doubt !== undefined) throw noSchedule(calendar, doubt)
}

function doubtAboutFields(fields: readonly string[]): string | undefined {
  const [second, minute, hour, day = '*', month, weekday = '*'] =
    fields.length > 5 ? fields : ['0', ...fields]
  const days = [day, weekday]
  if (days.some((field) => field.startsWith('*/')) && days.every((field) => !/^([*?]$|\+)/.test(field)))
    return 'schedulers differ in whether both the day and the weekday must fit. For both, put + before the weekday. For either, write a range in place of *'
  // A `?` is the mark of another dialect: Amazon's has no seconds but a year, and like Quartz it counts Sunday as 1.
  if (!fields.some((field) => field.includes('?'))) return undefined
  if ([second, minute, hour, month].includes('?'))
    return "of six fields, the first is the second. If the last is a year, as in Amazon's schedules, leave it out. Write * for ?, and weekdays by their names"
  if (/(^|[,+-])\d/.test(weekday))
    return 'schedulers that know ? differ in the numbers of the weekdays. Write their names, such as MON-FRI'
  return undefined
}

function doubtAboutZone(timeZone: string): string | undefined {
  const advice = "Write the place, such as 'Europe/London', or an offset, such as '+01:00'"
  if (/^Etc\/GMT[+-]0?[1-9]/i.test(timeZone))
    return `the sign of that zone is the opposite of its offset. ${advice}`
  if (/^[EM]ST$/i.test(timeZone)) return `that zone has no summer time. ${advice}`
  const { Now } = temporal()
  try {
    // Unlike Intl, Temporal knows only IANA's names. To Intl, BST is the time of Bangladesh.
    Now.zonedDateTimeISO(timeZone)
    return undefined
  } catch (error) {
    rethrowUnless(error, RangeError)
    return `that is no time zone of the IANA database. ${advice}`
  }
}

const noSchedule = ([expression, timeZone]: Calendar, why: string): MeshError<'BAD_INPUT'> =>
  new MeshError(
    'BAD_INPUT',
    `${JSON.stringify(expression)} in ${JSON.stringify(timeZone)} is not a schedule: ${why}`,
  )

/** The first time of a calendar after `wall`. `owner` names what has it. Throws BAD_INPUT. */
export function firstTime(calendar: Calendar, wall: number, owner: string): number {
  const at = nextTime(calendar, wall, wall)
  if (at !== undefined) return at
  throw new MeshError(
    'BAD_INPUT',
    `the schedule ${JSON.stringify(calendar[0])} of ${owner} would never run: check its days and months`,
  )
}
