// The order of Temporal values in keys, which is that of each type's `compare`. A value is reduced to one whole number, its
// ordinal. So values that compare as equal are one key: a moment in two time zones, a day in two calendars, or PT1H and PT60M.

import { tagOf } from '../../../api/durations.ts'
import { MeshError } from '../../../api/errors.ts'
import { temporal } from '../../../ports/temporal.ts'

type Members = Readonly<Record<string, number | bigint>>

/** The nanoseconds of each unit of a time, from the largest. */
const TIME_UNITS = Object.entries({
  hour: 3_600_000_000_000n,
  minute: 60_000_000_000n,
  second: 1_000_000_000n,
  millisecond: 1_000_000n,
  microsecond: 1000n,
  nanosecond: 1n,
})
const DAY = 86_400_000_000_000n
/** Makes every year of Temporal positive. */
const YEARS_BEFORE_ZERO = 300_000

/** The ISO date as the digits of year, month and day. Only the text tells that date for every calendar and type. */
function dateOrdinal(value: object): bigint {
  const text = (value as { toString(options: object): string }).toString({ calendarName: 'always' })
  const [, year, month, day] = /^([+-]?\d+)-(\d\d)-(\d\d)/.exec(text)!
  return BigInt(`${Number(year) + YEARS_BEFORE_ZERO}${month}${day}`)
}

const dateIn = (ordinal: bigint): readonly [year: number, month: number, day: number] => [
  Number(ordinal / 10_000n) - YEARS_BEFORE_ZERO,
  Number((ordinal / 100n) % 100n),
  Number(ordinal % 100n),
]

/** The nanoseconds in the units of a time, or with the suffix `s` in those of a duration. */
const timeOrdinal = (value: Members, suffix = ''): bigint =>
  TIME_UNITS.reduce((sum, [unit, length]) => sum + BigInt(value[unit + suffix]!) * length, 0n)

const timeIn = (ordinal: bigint): readonly number[] =>
  TIME_UNITS.map(([, length], at) => Number((ordinal % (TIME_UNITS[at - 1]?.[1] ?? DAY)) / length))

function durationOrdinal(value: Members, what: string): bigint {
  if (value['years'] !== 0 || value['months'] !== 0)
    throw new MeshError(
      'BAD_INPUT',
      `${what} has a Temporal.Duration with months or years, which have no fixed length and cannot be ordered. Give days, or the time at which it ends`,
    )
  return (BigInt(value['weeks']!) * 7n + BigInt(value['days']!)) * DAY + timeOrdinal(value, 's')
}

interface Order {
  /** The letter in front of the sortable text. It is stored, so it never changes. */
  readonly letter: string
  ordinalOf(value: Members, what: string): bigint
  /** One of the values with this ordinal: in UTC, in the ISO calendar, and with days as the largest unit. */
  valueIn(ordinal: bigint): object
}

const exact = (value: Members): bigint => BigInt(value['epochNanoseconds']!)

export const TEMPORAL_ORDERS = {
  'Temporal.Instant': { letter: 'g', ordinalOf: exact, valueIn: (n) => new (temporal().Instant)(n) },
  'Temporal.ZonedDateTime': {
    letter: 'h',
    ordinalOf: exact,
    valueIn: (n) => new (temporal().ZonedDateTime)(n, 'UTC'),
  },
  'Temporal.PlainDate': {
    letter: 'i',
    ordinalOf: dateOrdinal,
    valueIn: (n) => new (temporal().PlainDate)(...dateIn(n)),
  },
  'Temporal.PlainDateTime': {
    letter: 'j',
    ordinalOf: (value) => dateOrdinal(value) * DAY + timeOrdinal(value),
    valueIn: (n) => new (temporal().PlainDateTime)(...dateIn(n / DAY), ...timeIn(n)),
  },
  'Temporal.PlainTime': {
    letter: 'k',
    ordinalOf: (value) => timeOrdinal(value),
    valueIn: (n) => new (temporal().PlainTime)(...timeIn(n)),
  },
  'Temporal.PlainYearMonth': {
    letter: 'l',
    ordinalOf: dateOrdinal,
    valueIn(n) {
      const [year, month, day] = dateIn(n)
      return new (temporal().PlainYearMonth)(year, month, 'iso8601', day)
    },
  },
  'Temporal.Duration': {
    letter: 'm',
    ordinalOf: durationOrdinal,
    valueIn: (n) => new (temporal().Duration)(0, 0, 0, Number(n / DAY), ...timeIn(n)),
  },
} as const satisfies Readonly<Record<string, Order>>

export type TemporalType = keyof typeof TEMPORAL_ORDERS

/** The hexadecimal digits of an ordinal. The longest duration has 2^53 seconds, which are fewer than 2^83 nanoseconds. */
export const ORDINAL_DIGITS = 21
const ZERO = 2n ** 83n

/** The sortable text of a Temporal value, and undefined for any other value. Throws BAD_INPUT if it has no order. */
export function sortableTemporal(part: unknown, what: string): string | undefined {
  const tag = tagOf(part)
  if (tag === 'Temporal.PlainMonthDay')
    throw new MeshError(
      'BAD_INPUT',
      `${what} has a Temporal.PlainMonthDay, which cannot be ordered without a year. Use its monthCode and its day as two parts`,
    )
  if (typeof tag !== 'string' || !Object.hasOwn(TEMPORAL_ORDERS, tag)) return undefined
  const { letter, ordinalOf }: Order = TEMPORAL_ORDERS[tag as TemporalType]
  return letter + (ordinalOf(part as Members, what) + ZERO).toString(16).padStart(ORDINAL_DIGITS, '0')
}

/** The reverse of {@link sortableTemporal}. Undefined for the text of another type. */
export const temporalIn = (text: string): object | undefined =>
  Object.values<Order>(TEMPORAL_ORDERS)
    .find(({ letter }) => letter === text[0])
    ?.valueIn(BigInt(`0x${text.slice(1)}`) - ZERO)
