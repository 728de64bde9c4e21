import { expect, test } from 'vitest'
import { checkCalendar, firstTime } from './rhythm.ts'

const SUNDAY = Date.UTC(2030, 5, 30)

test.each([
  ['0 10 * * *', 'Europe/London', '2030-06-30T09:00'],
  ['0 10 * * *', '+02:00', '2030-06-30T08:00'],
  ['0 10 * * *', 'CET', '2030-06-30T08:00'],
  ['0 0 10 * * ?', 'UTC', '2030-06-30T10:00'],
  ['0 0 10 ? * MON-FRI', 'UTC', '2030-07-01T10:00'],
  ['0 0 10 ? * TUE#1', 'UTC', '2030-07-02T10:00'],
  ['0 10 * * 2', 'UTC', '2030-07-02T10:00'],
  ['0 10 */2 * +MON', 'UTC', '2030-07-01T10:00'],
  ['0 10 */2 * *', 'UTC', '2030-07-01T10:00'],
  ['@monthly', 'GMT', '2030-07-01T00:00'],
])('%s in %s runs at %s', (cron, timeZone, time) => {
  checkCalendar([cron, timeZone])
  expect(firstTime([cron, timeZone], SUNDAY, 'a job')).toBe(Date.parse(`${time}Z`))
})

test.each([
  ['0 10 * * ? *', 'UTC', 'Amazon'],
  ['0 10 ? * MON *', 'UTC', 'Amazon'],
  ['0 10 1 * ? *', 'UTC', 'Amazon'],
  ['0 0 10 ? * 2', 'UTC', 'names'],
  ['0 10 */2 * 1', 'UTC', 'both the day and the weekday'],
  ['0 10 ? * 2-6', 'UTC', 'names'],
  ['0 10 * * *', 'BST', 'IANA'],
  ['0 10 * * *', 'IST', 'IANA'],
  ['0 10 * * *', 'EST', 'summer time'],
  ['0 10 * * *', 'Etc/GMT+2', 'opposite'],
])('%s in %s is refused', (cron, timeZone, why) => {
  expect(() => checkCalendar([cron, timeZone])).toThrow(why)
})
