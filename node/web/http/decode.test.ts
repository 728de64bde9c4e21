import { expect, test } from 'vitest'
import { decodeValue } from './decode.ts'
import { encodeValue } from './encode.ts'
import { RequestRefused } from './problems.ts'
import { encodeBody } from './protocol.ts'

const decode = (text: string): unknown => decodeValue(text, 'devalue', 2 ** 20)

test.each([
  ['a sparse list', '[[-7,4294967295]]'],
  ['a hole', '[[-2]]'],
  ['a cycle', '[{"self":0}]'],
  ['a cycle through a Map', '[["Map",0,0]]'],
  [
    'a list that doubles 40 times',
    JSON.stringify([...Array.from({ length: 40 }, (_, n) => [n + 1, n + 1]), 0]),
  ],
  ['a long text, many times', encodeBody(Array(200).fill('x'.repeat(10_000)))],
  ['many bytes, many times', encodeBody(Array(200).fill(new Uint8Array(10_000)))],
  ['more levels than the stack has', JSON.stringify(Array.from({ length: 50_000 }, (_, n) => [n + 1]))],
  ['a length in place of a buffer', '[["Uint8Array",1],2000000000]'],
  ['a long BigInt', encodeBody(10n ** 2000n)],
  ['a bare buffer', encodeBody(new ArrayBuffer(1))],
  ['a typed array that the mesh cannot store', '[["Float16Array",1],["ArrayBuffer","AAA="]]'],
  ['a RegExp', encodeBody(/(a+)+$/)],
  ['__proto__', '[{"__proto__":1},{}]'],
])('%s is refused', (_, text) => {
  expect(() => decode(text)).toThrow(RequestRefused)
})

test('rich values survive devalue, and have a form in JSON', () => {
  const value = [new Map([['a', 1n]]), new Set([new Date(0)]), Uint8Array.of(1), Int16Array.of(-1), undefined]
  expect(decode(encodeBody(value))).toEqual(value)
  expect(encodeValue(value, 'json')).toBe('[[["a","1"]],["1970-01-01T00:00:00.000Z"],"AQ==",[-1],null]')
})

test('a typed array is written without the rest of its buffer', () => {
  expect(encodeBody(Uint16Array.of(1, 2, 3).subarray(1, 2))).toBe(encodeBody(Uint16Array.of(2)))
})
