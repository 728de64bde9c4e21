import { expect, test } from 'vitest'
import { parseAround } from './json-bytes.ts'
import { toTagged } from './tagged.ts'
import { parseTagged, taggedPieces } from './tagged-pieces.ts'

const SIZES = [1, 5, 20, 60, 200, 100_000]
const numbers = Array.from({ length: 50 }, (_, n) => n)

const VALUE = {
  texts: ['', 'a, "b": [{\\', '\\"'.repeat(30), '😀ä\u2028\ud800'.repeat(20), '\ufeff'],
  nested: [[], {}, [[numbers], [[]]], { $key: { $$: numbers }, 7: null }, undefined, -0, Number.NaN, 1n],
  map: new Map<unknown, unknown>([[numbers, new Set(numbers)]]).set(new Date(5), 'x'.repeat(99)),
  $arrays: [Uint8Array.from(numbers), Buffer.from(numbers).subarray(1), Float32Array.of(-0, 0.1, ...numbers)],
  wide: BigInt64Array.from(numbers, BigInt),
  empty: [new Uint8Array(), new Int16Array()],
}

test.each(SIZES)('pieces of %i bytes are the same JSON, and are read back', (size) => {
  const json = JSON.parse([...taggedPieces(VALUE, size)].join(''))
  expect(json).toEqual(toTagged(VALUE))
  for (const spaces of [0, 2])
    expect(parseTagged(Buffer.from(JSON.stringify(json, null, spaces)), size)).toStrictEqual(VALUE)
})

test('no piece grows with the value', () => {
  const many = Array.from({ length: 10_000 }, (_, n) => [`${n}`, n] as const)
  const value = [
    many,
    new Map(many),
    Object.fromEntries(many),
    new Float64Array(1e4),
    Buffer.alloc(1e5),
    'x'.repeat(1e5),
  ]
  expect(Math.max(...taggedPieces(value, 1000).map(({ length }) => length))).toBeLessThanOrEqual(4000)
})

test.each([
  '[1,2,]',
  '[1,,2]',
  '[,]',
  '[1 2]',
  '[1],[2]',
  '[[1,2}]',
  '["a,1]',
  '{"a":1,}',
  '{"a" 1}',
  '{"a":}',
  '{1:"a"}',
  '{"a":1,"b"}',
])('%s is no JSON, however it is cut', (text) => {
  for (const size of SIZES) expect(() => parseTagged(Buffer.from(text), size)).toThrow(SyntaxError)
})

test.each(['{"$bytes":"AAAA*AAA"}', '{"$bytes":[1,2]}', '{"$Int8Array":[1,"2"]}', '{"$bytes":"AAAA","a":1}'])(
  '%s is a wrong tag, however it is cut',
  (text) => {
    for (const size of SIZES) expect(() => parseTagged(Buffer.from(text), size)).toThrow(/"\$\w+" is/)
  },
)

test('one member of an object can stay in bytes', () => {
  const json = Buffer.from(' {"a": {"line": 1}, "line" : [1, "}"] }\n')
  expect(parseAround(json, 'line')).toEqual({ a: { line: 1 }, line: Buffer.from('[1, "}"]') })
  expect(() => parseAround(Buffer.from('{"line":{"cut":{}}'), 'line')).toThrow(SyntaxError)
})
