import { inspect } from 'node:util'
import { temporal } from '../temporal.ts'

/** New values of each class that mesh version 3 has made storable. */
export function builtInSamples(api = temporal()) {
  return {
    instant: new api.Instant(-1_234_567_890_123_456_789_012n),
    zoned: api.ZonedDateTime.from('2026-10-25T02:30:00.000000001+01:00[Europe/Berlin][u-ca=gregory]'),
    date: new api.PlainDate(-44, 3, 15),
    time: api.PlainTime.from('23:59:58.123456789'),
    dateTime: api.PlainDateTime.from('+012026-02-03T04:05:06.007'),
    yearMonth: new api.PlainYearMonth(2026, 2, 'iso8601', 5),
    monthDay: api.PlainMonthDay.from('02-29'),
    duration: api.Duration.from({ weeks: -1, minutes: -90, milliseconds: -1500 }),
    url: new URL('https://ada:secret@example.com:8443/a%20b?q=1#top'),
    pattern: Object.assign(/^(?<word>\p{L}+)\/$/giu, { lastIndex: 2 }),
    buffer: Uint8Array.of(1, 2, 3).buffer,
    halves: Float16Array.of(0.5, -0, 65_504),
    error: Object.assign(new RangeError('too far', { cause: new Error('why') }), { at: new Map([[1, [2]]]) }),
    errors: new AggregateError([new TypeError('one'), 2], 'several'),
    aborted: new DOMException('enough', 'AbortError'),
  }
}

/** The value in a form that a test can compare. Node's deep equality takes any two Temporal values of a class for equal. */
export function comparable(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  const tag = String(Reflect.get(value, Symbol.toStringTag))
  if (tag === 'Temporal.Duration') return [tag, String(value), Reflect.get(value, 'milliseconds')]
  if (tag.startsWith('Temporal.'))
    return [tag, (value as { toString(options: object): string }).toString({ calendarName: 'always' })]
  if (value instanceof URL) return [tag, value.href]
  if (value instanceof RegExp) return [String(value), value.lastIndex]
  if (value instanceof Error) {
    const { name, message, cause, errors } = value as AggregateError
    return [value.constructor.name, name, message, comparable([cause, errors, { ...value }])]
  }
  if (value instanceof ArrayBuffer) return [tag, Buffer.from(value).toString('base64')]
  if (ArrayBuffer.isView(value)) return inspect(value)
  const members = value instanceof Map || value instanceof Set ? [...value.entries()] : Object.entries(value)
  return [tag, members.map((pair) => pair.map(comparable))]
}
