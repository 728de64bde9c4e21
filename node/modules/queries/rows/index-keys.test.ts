import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { KeyPart } from '../../../api/indexes.ts'
import { sortable } from './index-keys.ts'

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

test.each([[undefined], [Number.NaN], [new Date('')], [{}], [[[1]]], [1n]])(
  '%o cannot be ordered',
  (value) => {
    expect(() => sortable(value, 'the key')).toThrow('cannot be ordered')
  },
)
