// All that needs Temporal, on a Node.js that lacks it.

import { afterEach, expect, test, vi } from 'vitest'
import { parseTime } from '../cli/helpers/parse-time.ts'
import { checkCalendar } from '../node/kernel/task-queue/rhythm.ts'
import { fromTagged } from '../node/ops/control/tagged.ts'
import { temporal } from '../node/ports/temporal.ts'

afterEach(() => {
  vi.unstubAllGlobals()
  vi.restoreAllMocks()
})

const checkZone = (zone: string): void => checkCalendar(['0 3 * * *', zone])
const timeOf = (text: string): number => parseTime(text, '--at')
const dateOf = ($date: string): unknown => fromTagged({ $date })

test('the polyfill takes the zones of IANA, refuses abbreviations, and sets no global', () => {
  vi.stubGlobal('Temporal', undefined)
  for (const zone of [
    'UTC',
    'Europe/Berlin',
    'Asia/Kolkata',
    'Asia/Calcutta',
    'europe/kyiv',
    'CET',
    '+01:00',
  ])
    checkZone(zone)
  for (const zone of ['Mars', 'BST', 'PST', 'IST', ''])
    expect(() => checkZone(zone), zone).toThrow('no time zone of the IANA')
  expect(globalThis.Temporal).toBeUndefined()
})

test('the polyfill reads times, and refuses those that do not exist', () => {
  vi.stubGlobal('Temporal', undefined)
  const time = Date.UTC(2030, 0, 31, 14, 30)
  expect(['2030-01-31T14:30Z', 'Thu Jan 31 15:30:00 2030 +0100'].map(timeOf)).toEqual([time, time])
  expect(dateOf('2030-01-31T15:30:00+01:00')).toEqual(new Date(time))
  for (const text of ['2030-02-30T10:00Z', '2030-02-30T10:00', '2030-01-31T25:00Z']) {
    expect(() => timeOf(text)).toThrow('is not a time')
    expect(() => dateOf(text)).toThrow('a day that exists')
  }
  vi.spyOn(temporal().Now, 'timeZoneId').mockReturnValue('Europe/Berlin')
  expect(timeOf('2030-01-31 15:30')).toBe(time)
  expect(() => timeOf('2026-10-25 02:30')).toThrow('skip or repeat')
})

test('[catch-blames-only-its-error]: a Temporal that fails is not the mistake of the user', () => {
  vi.stubGlobal('Temporal', {})
  expect(() => checkZone('UTC')).toThrow(TypeError)
  expect(() => timeOf('2030-01-31T14:30Z')).toThrow(TypeError)
  expect(() => dateOf('2030-01-31')).toThrow(TypeError)
})
