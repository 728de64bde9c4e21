// The reader accepts everything that the encoders here write, and nothing that multiplies.

import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Decoder, Encoder } from 'cbor-x'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { readPlain } from './cbor-reader.ts'
import { writePlain } from './cbor-writer.ts'
import { decode, decodeUser, encode } from './records/codec.ts'

const plain = new Encoder({ useRecords: false, mapsAsObjects: true, tagUint8Array: true })

test('values and messages are read as cbor-x reads them', async () => {
  const library = new Decoder({ useRecords: true, mapsAsObjects: false, copyBuffers: true })
  const key = fc.string({ unit: 'grapheme' })
  const value = fc.anything({
    key,
    values: [
      fc.string({ unit: 'grapheme', size: 'medium' }),
      fc.double(),
      fc.maxSafeInteger(),
      fc.uint8Array({ size: 'medium' }).map((bytes) => Buffer.from(bytes)),
      fc.constantFrom(true, false, null, undefined),
    ],
    withBigInt: true,
    withDate: true,
    withMap: true,
    withSet: true,
    withTypedArray: true,
  })
  await fc.assert(
    fc.property(value, (original) => {
      const written = encode(original)
      expect(decode(written)).toEqual(library.decode(written))
      for (const message of [writePlain(original), plain.encode(original)])
        expect(readPlain(message)).toEqual(plain.decode(message))
    }),
    { numRuns: 500 },
  )
})

test('a value comes back from the greatest allowed depth', () => {
  let deep: unknown = new Set([1])
  for (let level = 0; level < 499; level++) deep = level % 2 === 0 ? new Map([[1, deep]]) : { deep }
  expect(decodeUser(encode(deep), undefined)).toEqual(deep)
  for (let level = 0; level < 500; level++)
    deep = Object.assign(new Array(2), [level === 0 ? '\ud800' : deep])
  expect(decodeUser(encode(deep), undefined)).toEqual(deep)
})

test.each([
  ['f90000', 0],
  ['f98000', -0],
  ['f90001', 2 ** -24],
  ['f93e00', 1.5],
  ['f97bff', 65_504],
  ['f9fc00', Number.NEGATIVE_INFINITY],
  ['f97e00', Number.NaN],
  ['fa47c35000', 100_000],
])('the short float %s of other encoders is read', (hex, number) => {
  expect(readPlain(Buffer.from(hex, 'hex'))).toBe(number)
})

test('the binary data of a value shares no memory with its bytes, or with anything else', () => {
  const arrays = [3, 300].flatMap((length) => [
    Buffer.alloc(length, 1),
    new Uint8Array(length).fill(2),
    new Float64Array(length).fill(3),
  ])
  const bytes = encode(arrays)
  const read = decodeUser(bytes, undefined) as typeof arrays
  bytes.fill(0)
  expect(read).toStrictEqual(arrays)
  expect(read.map(({ buffer }) => buffer.byteLength)).toEqual(arrays.map(({ byteLength }) => byteLength))
})

/** Bytes of memory for each item of a list, once it is read. */
function memoryOfEach(read: () => unknown): number {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  collect()
  const before = getHeapStatistics().used_heap_size
  const list = read() as unknown[]
  collect()
  return (getHeapStatistics().used_heap_size - before) / list.length
}

test('objects with many keys take little more memory than their values', () => {
  // Made as a hash table, so that V8 has no layout for these keys yet.
  const row = Object.create(null) as Record<string, number>
  for (let column = 0; column < 50; column++) row[`column ${column}`] = column
  const bytes = encode(new Array(5000).fill(row))
  expect(memoryOfEach(() => decode(bytes))).toBeLessThan(50 * 16)
})

test('an object with a high number as its key takes no room for the lower ones', () => {
  const list = new Array(5000).fill({ 1000: 0, name: 1, [2 ** 32 - 2]: 2 }).fill({ 1000: 0 }, 1)
  const [value, message] = [encode(list), writePlain(list)]
  for (const read of [() => decode(value), () => readPlain(message)]) {
    expect(memoryOfEach(read)).toBeLessThan(500)
    expect((read() as unknown[]).slice(0, 2)).toEqual(list.slice(0, 2))
  }
})

test('a key __proto__ does not replace the prototype of its object', () => {
  const object: unknown = JSON.parse('{"__proto__":{"polluted":1}}')
  for (const read of [readPlain(writePlain(object)), decode(encode(object))]) {
    expect(Object.getPrototypeOf(read)).toBe(Object.prototype)
    expect(read).toEqual({ __proto_: { polluted: 1 } })
  }
})

test('more kinds of objects than there are tags for them come back', () => {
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
  ['such a tag around the content of a reference', [0xd9, 0x12, 0x34, ...encode(['Type', 'name'])]],
  ['a number whose bytes are an object with a length', [0xc2, ...plain.encode({ length: 9 })]],
  ['a set of a set', [0xd9, 1, 2, 0xd9, 1, 2, 0x80]],
  ['a length of 8 bytes', [0x9b, 0, 0, 0, 0, 0, 0, 0, 0]],
  ['an object whose keys were never defined', [0xd9, 0xe0, 0, 0x81, 1]],
  ['an object with fewer values than keys', [0x82, ...encode({ a: 1 }), 0xd9, 0xe0, 0, 0x80]],
  ['an object whose values are a byte string', [0x82, ...encode({ a: 1 }), 0xd9, 0xe0, 0, 0x41, 1]],
  ['a definition without keys', [0xd9, 0xdf, 0xff, 0x81, 0x19, 0xe0, 0]],
  ['a definition of another tag', [0xd9, 0xdf, 0xff, 0x82, 0x19, 0xf0, 0, 0x80]],
  ['a key that is a list', [0xd9, 0xdf, 0xff, 0x83, 0x19, 0xe0, 0, 0x81, 0x80, 1]],
  ['a date that is a text', [0xc1, 0x61, 0x31]],
  ['a simple value that nobody here writes', [0xf8, 0x20]],
])('bytes with %s are refused', (_name, bytes) => {
  expect(() => decode(Uint8Array.from(bytes))).toThrow('bytes that hold no value')
  expect(() => readPlain(Uint8Array.from(bytes))).toThrow('bytes that hold no value')
})

test('all lists together announce no more items than there are bytes', () => {
  const heads = Array.from({ length: 100 }, () => [0x99, 0x01, 0x00]).flat()
  expect(() => decode(Uint8Array.from(heads))).toThrow('more items than bytes')
})

test("plain data has none of the forms that only users' values have", () => {
  for (const value of [{ a: 1 }, '\ud800', new Array(3)])
    expect(() => readPlain(encode(value))).toThrow('it has the tag')
})

test('plain data is written without those forms', () => {
  const odd = { '\ud800': ['\ud800', new Array(1)], map: new Map([[1, { a: 1 }]]) }
  expect(readPlain(writePlain(odd))).toStrictEqual({ '\ufffd': ['\ufffd', [undefined]], map: odd.map })
})

test('plain data has the bytes that cbor-x gives it', () => {
  const library = new Encoder({ useRecords: false, variableMapSize: true, tagUint8Array: true })
  const wide = Object.fromEntries(Array.from({ length: 300 }, (_, n) => [`key ${n}`, { n }]))
  const bytes = [Buffer.alloc(70_000, 1), new Uint8Array(70_000).fill(2)]
  const message = { kind: 'größe', n: 2 ** 40, none: undefined, wide, bytes, map: new Map([['a', {}]]) }
  expect(Buffer.compare(writePlain(message), library.encode(message))).toBe(0)
})

test('the special forms cannot express impossible values', () => {
  const read = (...content: unknown[]): unknown => decode(Uint8Array.of(0xd9, 0xa8, 0x72, ...encode(content)))
  expect(read('holes', [1, 'x', 1], 0, 2, 2 ** 32 - 2)).toStrictEqual(new Array(3).fill('x', 1, 2))
  for (const content of [
    ['holes', [1], 'length'],
    ['holes', { 0: 1 }, 0],
    ['text', 9],
    ['class', 'Money'],
    [],
  ])
    expect(() => read(...content)).toThrow('no kind that is known')
})

test('bytes never decode to more items than there are bytes', async () => {
  const count = (value: unknown): number =>
    typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)
      ? Object.values(value).reduce<number>((sum, item) => sum + count(item), 1)
      : 1
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100 }), (bytes) => {
      let value: unknown
      try {
        value = decodeUser(bytes, undefined)
      } catch {
        return
      }
      expect(count(value)).toBeLessThanOrEqual(bytes.length)
    }),
    { numRuns: 20_000 },
  )
})
