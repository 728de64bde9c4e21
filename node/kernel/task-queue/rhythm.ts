// The times of alarms that repeat: at a fixed interval, or by the calendar of a time zone.

import { createRequire } from 'node:module'
import type { Rhythm } from '../../../checkpoint/records/task-queue.ts'
import { MeshError } from '../../api/errors.ts'
import { PACKAGE_ROOT } from '../../entries.ts'
import { textOf } from '../messages/remote-error.ts'

const require = createRequire(PACKAGE_ROOT)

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
    throw new MeshError(
      'BAD_INPUT',
      `${JSON.stringify(expression)} in ${JSON.stringify(timezone)} is not a schedule: write for example cron('30 2 * * *', { timeZone: 'Europe/Berlin' }, this.method). ${textOf(error)}`,
    )
  }
}
