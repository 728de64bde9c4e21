import { expect, test } from 'vitest'
import { builtInSamples, comparable } from '../../../checkpoint/test-support/built-ins.ts'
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

test.each(SIZES)("JavaScript's own values come back equal in pieces of %i bytes", (size) => {
  const value = { ...builtInSamples(), large: Uint8Array.from(numbers).buffer, none: new ArrayBuffer(0) }
  const text = [...taggedPieces(value, size)].join('')
  expect(JSON.parse(text)).toEqual(toTagged(value))
  expect(comparable(parseTagged(Buffer.from(text), size))).toEqual(comparable(value))
})

test.each([
  '{"$Instant":"2030-01-31T23:59:60Z"}',
  '{"$PlainDate":{"year":2030,"month":2,"day":30}}',
  '{"$ZonedDateTime":"2030-01-31T15:30+05:00[Europe/Berlin]"}',
  '{"$Duration":[1]}',
  '{"$URL":"nowhere"}',
  '{"$RegExp":"a"}',
  '{"$RegExp":"/(/"}',
  '{"$ArrayBuffer":[1]}',
  '{"$Float16Array":[70000]}',
  '{"$Error":"a"}',
  '{"$Error":{"message":"a","code":1}}',
])('%s is refused with the name of its tag', (json) => {
  for (const size of [5, 1000])
    expect(() => parseTagged(Buffer.from(json), size)).toThrow(`a ${json.slice(1, json.indexOf(':'))}`)
})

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
  for (const size of SIZES) expect(() => parseTagged(Buffer.from(text), size)).toThrow('it is not JSON')
})

test.each(['{"$bytes":"AAAA*AAA"}', '{"$bytes":[1,2]}', '{"$Int8Array":[1,"2"]}', '{"$bytes":"AAAA","a":1}'])(
  '%s is a wrong tag, however it is cut',
  (text) => {
    for (const size of SIZES) expect(() => parseTagged(Buffer.from(text), size)).toThrow(/"\$\w+" is/)
  },
)

test.each([
  ['9007199254740993', 'more digits than a number can keep, at list[2].v.'],
  ['{"$Float64Array":[1,2,3,1234567890123456789]}', 'can keep, at list[2].v.$Float64Array[3].'],
  ['{"$Int16Array":[1,2,3,70000]}', 'cannot hold 70000, at list[2].v.$Int16Array[3].'],
  ['{"$Uint8ClampedArray":[1,1.5]}', 'cannot hold 1.5, at list[2].v.$Uint8ClampedArray[1].'],
  ['{"$Uint32Array":[{"$number":"NaN"}]}', 'cannot hold NaN'],
  ['{"$Float32Array":[0.1,1e39]}', 'cannot hold 1e+39'],
  ['{"$Float32Array":[1e-50]}', 'cannot hold 1e-50'],
  ['{"$Float32Array":[123456790,16777217]}', 'cannot hold 16777217'],
  ['{"$BigUint64Array":[{"$bigint":"-1"}]}', 'cannot hold -1'],
  ['{"$bytes":"AA==AAAA"}', 'is wrong, at list[2].v.$bytes.'],
  ['{"$set":[1,2,1]}', 'twice, at list[2].v.$set[2].'],
  ['{"$map":[["a",1],["a",2]]}', 'twice, at list[2].v.$map[1].'],
  ['{"$actor":["A","a",{"$bytes":""},1]}', 'is wrong, at list[2].v.$actor.'],
  ['{"a b":1,"c":2,"a\\u0020b":3}', 'twice, at list[2].v["a b"].'],
  ['{"__proto__":{}}', '__proto__, at list[2].v.__proto__.'],
  ['{"$date":"2030-01-31T10:00:00.000001Z"}', 'finer than the milliseconds'],
  ...['04.03.2030', '2030-02-30', 'sprint 12', '2030', '2030-01-31T10:00', '2016-12-31T23:59:60Z'].map(
    (date) => [`{"$date":"${date}"}`, 'is wrong, at list[2].v.$date.'],
  ),
])('[json-arrives-as-written]: %s is refused with its place, however it is cut', (value, said) => {
  const json = Buffer.from(`{"n":1,"list":[0,"text",{"v":${value}}]}`)
  for (const size of SIZES) expect(() => parseTagged(json, size), `${size}`).toThrow(said)
})

test.each([
  ['2030-01-31', '2030-01-31T00:00:00.000Z'],
  ['2030-01-31 14:30:00.120000+01', '2030-01-31T13:30:00.120Z'],
  ['+275760-09-13T00:00:00.000Z', '+275760-09-13T00:00:00.000Z'],
])('the date %s is read', (text, iso) => {
  expect(parseTagged(Buffer.from(`{"$date":"${text}"}`))).toEqual(new Date(iso))
})

test('one member of an object can stay in bytes', () => {
  const json = Buffer.from(' {"a": {"line": 1}, "line" : [1, "}"] }\n')
  expect(parseAround(json, 'line')).toEqual({ a: { line: 1 }, line: Buffer.from('[1, "}"]') })
  expect(() => parseAround(Buffer.from('{"line":{"cut":{}}'), 'line')).toThrow(SyntaxError)
})
