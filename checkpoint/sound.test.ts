// Which bytes from other peers are accepted: everything that the encoders here write, and nothing that multiplies.

import { Encoder } from 'cbor-x'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeUser, encode } from './records/codec.ts'
import { isSound, isSoundPlain } from './sound.ts'

const plain = new Encoder({ useRecords: false, mapsAsObjects: true })

test('all values that this project encodes are sound, even at the greatest allowed depth', () => {
  const value = fc.anything({
    withBigInt: true,
    withDate: true,
    withMap: true,
    withSet: true,
    withTypedArray: true,
  })
  fc.assert(
    fc.property(value, (original) => {
      expect(isSound(encode(original), [])).toBe(true)
      expect(isSoundPlain(plain.encode(original))).toBe(true)
    }),
  )
  let deep: unknown = new Set([1])
  for (let level = 0; level < 499; level++) deep = level % 2 === 0 ? new Map([[1, deep]]) : { deep }
  expect(isSound(encode(deep), [])).toBe(true)
  for (let level = 0; level < 100; level++) deep = { __keys__: level === 0 ? -0 : deep }
  expect(decodeUser(encode(deep), undefined)).toEqual(deep)
})

test('more kinds of objects than there are tags for them are sound, and come back', () => {
  const kinds = Array.from({ length: 700 }, (_, n) => ({
    ...Object.fromEntries(Array.from({ length: n % 30 }, (_, key) => [`k${key}`, key])),
    [`kind ${n}`]: { [`inner ${n % 300}`]: n },
  }))
  const value = [...kinds, ...kinds.toReversed()]
  expect(decodeUser(encode(value), undefined)).toEqual(value)
})

/** Each list contains the next one twice, by a reference. So each level has 15 more bytes, and twice as many items. */
const doubled = (depth: number): readonly number[] =>
  depth === 0 ? [0x80] : [0xd8, 28, 0x82, ...doubled(depth - 1), 0xd8, 29, depth]

test.each([
  ['nothing', []],
  ['lists that hold others twice', doubled(20)],
  ['a list of more items than there are bytes', [0x9a, 0xff, 0xff, 0xff, 0xff]],
  ['lists of lists of more items than there are bytes', [0x83, 0x9a, 0, 0, 0, 9, 0x80, 0x80]],
  ['a text that ends too early', [0x65, 0x61]],
  ['a list without an end', [0x9f, 1, 0xff]],
  ['more than one value', [1, 2]],
  ['100,000 levels', [...Array.from({ length: 100_000 }, () => 0x81), 1]],
  ['a regular expression', [...new Encoder({ structuredClone: true }).encode(/(a+)+b/)]],
  ['a tag that nobody here writes', [0xd9, 0x12, 0x34, 1]],
  ['a number whose bytes are an object with a length', [0xc2, ...plain.encode({ length: 9 })]],
  ['a set of a set', [0xd9, 1, 2, 0xd9, 1, 2, 0x80]],
  ['a length of 8 bytes', [0x9b, 0, 0, 0, 0, 0, 0, 0, 0]],
  ['an object whose keys were never defined', [0xd9, 0xe0, 0, 0x81, 1]],
  ['an object with fewer values than keys', [0x82, ...encode({ a: 1 }), 0xd9, 0xe0, 0, 0x80]],
  ['an object whose values are a byte string', [0x82, ...encode({ a: 1 }), 0xd9, 0xe0, 0, 0x41, 1]],
  ['a definition without keys', [0xd9, 0xdf, 0xff, 0x81, 0x19, 0xe0, 0]],
])('%s is not', (_name, bytes) => {
  expect(isSound(Uint8Array.from(bytes), [])).toBe(false)
  expect(() => decodeUser(Uint8Array.from(bytes), undefined)).toThrow()
})

test("plain data has none of the forms that only users' values have", () => {
  for (const value of [{ a: 1 }, '\ud800', new Array(3)]) expect(isSoundPlain(encode(value))).toBe(false)
})

const special = (note: unknown, value: unknown): Uint8Array =>
  Uint8Array.from([0xd8, 51, ...encode([[note], [], [], value])])

test('the special forms of lists and objects cannot express impossible ones', () => {
  const read = (note: unknown, value: unknown): unknown => decodeUser(special(note, value), undefined)
  expect(read(['holes', 0, 2, 2 ** 32 - 2], [1, 'x', 1])).toStrictEqual(new Array(3).fill('x', 1, 2))
  expect(read(['keys', '__keys__'], { a: 1 })).toEqual({ __keys__: 1 })
  for (const [note, value] of [
    [['holes', 'length'], [1]],
    [['holes', 0], { 0: 1 }],
    [['keys', '__proto__'], { a: { polluted: 1 } }],
    [['keys', ['__proto__']], { a: 1 }],
    [['class', 'Money'], {}],
    ['list', -1],
  ])
    expect(() => read(note, value)).toThrow()
})

test('sound bytes never decode to more items than there are bytes', () => {
  const count = (value: unknown): number =>
    typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)
      ? Object.values(value).reduce<number>((sum, item) => sum + count(item), 1)
      : 1
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100 }), (bytes) => {
      if (!isSound(bytes, [])) return
      try {
        expect(count(decodeUser(bytes, undefined))).toBeLessThanOrEqual(bytes.length)
      } catch (error) {
        expect(error).toBeInstanceOf(Error) // sound, but not a value that we accept
      }
    }),
    { numRuns: 20_000 },
  )
})
