import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { KeyPart } from '../../../api/indexes.ts'
import { MOST_CHARACTERS, partsIn, sortable } from './index-keys.ts'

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
