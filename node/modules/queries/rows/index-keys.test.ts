import * as fc from 'fast-check'
import { Temporal as Polyfill } from 'temporal-polyfill/full'
import { expect, test } from 'vitest'
import { writingFor } from '../../../../checkpoint/records/writing-mesh.ts'
import type { KeyPart } from '../../../api/indexes.ts'
import { temporal } from '../../../ports/temporal.ts'
import { checkedSortable, MOST_CHARACTERS, partsIn, sortable } from './index-keys.ts'

const text = fc.string({
  unit: fc.constantFrom('\0', '\x01', '\x02', 'a', '~', '\uffff', '😀'),
  maxLength: 3,
})
const part = fc.oneof(
  fc.constant(null),
  fc.boolean(),
  fc.double({ noNaN: true }),
  fc.date({ noInvalidDate: true }),
  text,
)
const key = fc.array(part, { maxLength: 2 })

const order = <T>(a: T, b: T): number => Number(a > b) - Number(a < b)
const rankOf = (value: KeyPart): number =>
  value === null ? -1 : ['boolean', 'number', 'object', 'string'].indexOf(typeof value)

function compare(a: readonly KeyPart[], b: readonly KeyPart[]): number {
  if (a.length === 0 || b.length === 0) return order(a.length, b.length)
  return order(rankOf(a[0]!), rankOf(b[0]!)) || order(a[0], b[0]) || compare(a.slice(1), b.slice(1))
}

test('texts sort like their keys, and begin alike only if those do', async () => {
  const holds = (a: KeyPart[], b: KeyPart[]): void => {
    const [first, second] = [sortable(a, 'a'), sortable(b, 'b')]
    expect(order(first, second)).toBe(compare(a, b))
    expect(second.startsWith(first)).toBe(compare(a, b.slice(0, a.length)) === 0)
  }
  await fc.assert(fc.property(key, key, holds), {
    numRuns: 3000,
    examples: [
      [[0], [-0]],
      [['a'], ['a\0']],
    ],
  })
})

test('a text gives back the parts of its key, also strings that look like escapes', async () => {
  const holds = (parts: string[]): void => {
    expect(partsIn(sortable(parts, 'a key'))).toEqual(parts)
  }
  await fc.assert(fc.property(fc.array(text, { maxLength: 3 }), holds), { numRuns: 3000 })
})

test.each(['\0', '\x01'])('%j counts twice towards the limit, and the error says so', (character) => {
  const longest = character.repeat((MOST_CHARACTERS - 2) / 2)
  expect(sortable(longest, 'the key')).toHaveLength(MOST_CHARACTERS)
  expect(() => sortable([1, longest], 'the key')).toThrow('\\0 and \\x01 count twice')
  expect(() => sortable('\x02'.repeat(MOST_CHARACTERS), 'the key')).toThrow('a date 17. Shorten')
})

test.each([[undefined], [Number.NaN], [new Date('')], [{}], [[[1]]], [1n]])(
  '%o cannot be ordered',
  (value) => {
    expect(() => sortable(value, 'the key')).toThrow('cannot be ordered')
  },
)

const TEMPORAL_TEXTS = {
  Instant: [
    '-271821-04-20T00:00Z',
    '1969-12-31T23:59:59.999999999Z',
    '1970-01-01T01:00+01:00',
    '1970-01-01T00:00Z',
    '+275760-09-13T00:00Z',
  ],
  ZonedDateTime: ['2030-01-01T09:00[Asia/Tokyo]', '2030-01-01T01:00[Europe/Berlin]', '2030-01-01T00:30[UTC]'],
  PlainDate: [
    '-271821-04-19',
    '-000001-12-31',
    '0000-01-01',
    '2030-02-01[u-ca=hebrew]',
    '2030-02-01',
    '+275760-09-13',
  ],
  PlainDateTime: [
    '-000001-12-31T23:59',
    '2030-01-01T00:00:00.000000001',
    '2030-01-01T00:00',
    '+275760-09-13T23:59',
  ],
  PlainTime: ['00:00', '09:59:59.999999999', '10:00', '23:59:59.001002003'],
  PlainYearMonth: ['-000001-12', '2030-01', '2030-01-20[u-ca=hebrew]', '2030-02'],
  Duration: [
    '-PT9007199254740991S',
    '-P1DT0.000000001S',
    'PT0S',
    'PT60M',
    'PT1H',
    'P1D',
    'PT25H',
    'PT9007199254740991S',
  ],
}

test.each(Object.entries(TEMPORAL_TEXTS))(
  'a %s sorts as it compares, native or not, and its text gives an equal one',
  (name, texts) => {
    const type = Reflect.get(temporal(), name)
    for (const a of texts) {
      const text = sortable(type.from(a), 'a key')
      expect(sortable(Reflect.get(Polyfill, name).from(a), 'a key')).toBe(text)
      const [back, next] = partsIn(`${text}a`)
      expect([type.compare(back, type.from(a)), next]).toEqual([0, null])
      for (const b of texts)
        expect(order(text, sortable(type.from(b), 'a key'))).toBe(type.compare(type.from(a), type.from(b)))
    }
  },
)

test('a Temporal value without an order fails with advice', () => {
  expect(() => sortable(temporal().PlainMonthDay.from('12-24'), 'the key')).toThrow('Use its monthCode')
  expect(() => sortable(temporal().Duration.from('P1M'), 'the key')).toThrow('Give days')
})

test('[write-by-mesh-version] a key has a Temporal value only in a finalized mesh', () => {
  const inMesh = (version: number) => () =>
    writingFor({ registry: { version } }, () => checkedSortable(['a', new Polyfill.Instant(1n)], 'the key'))
  expect(inMesh(2)).toThrow('mesh upgrade finalize')
  expect(inMesh(3)).not.toThrow()
})
