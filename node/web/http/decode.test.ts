import { expect, test } from 'vitest'
import { colliding } from '../../../checkpoint/test-support/colliding.ts'
import { decodeSession, decodeText, decodeValue } from './decode.ts'
import { encodeValue } from './encode.ts'
import { RequestRefused } from './problems.ts'
import { encodeBody } from './protocol.ts'

const decode = (text: string): unknown => decodeValue(text, 'devalue', 2 ** 20).value
const chosen = colliding(2048)
const sparse = Array.from({ length: 2000 }, () => ({ 1000: 0 }))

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
  ['a buffer, many times', encodeBody(Array(200).fill(new ArrayBuffer(10_000)))],
  ['a view that the mesh cannot store', encodeBody(new DataView(new ArrayBuffer(1)))],
  ['a long URL', encodeBody(new URL(`a:${'b'.repeat(20_000)}`))],
  ['a URL, many times', encodeBody(Array(200).fill(new URL(`a:${'b'.repeat(10_000)}`)))],
  [
    'many URLs of one text',
    encodeBody(Array.from({ length: 200 }, () => new URL(`a:${'b'.repeat(10_000)}`))),
  ],
  ['an error, many times', encodeBody(Array(200).fill(new Error('a', { cause: 'b'.repeat(10_000) })))],
  ['an error that is its own cause', '[["BuiltIn",1],[2,2,2,2,3,4],"Error",{"cause":0},{}]'],
  ['a built-in with a row in the place of its index', '[["BuiltIn",[1,2]],"URL","a:b"]'],
  ['a built-in of no kind', '[["BuiltIn",1],[2],"Function"]'],
  ['a day that does not exist', '[["BuiltIn",1],[2,3,3,3,4],"Temporal.PlainDate",13,"iso8601"]'],
  ['a Set of colliding numbers', encodeBody(new Set(chosen))],
  ['a Map with colliding keys', encodeBody(new Map(chosen.map((key) => [key, 0])))],
  ['a Set that repeats long texts', JSON.stringify([['Set', ...Array(100).fill(1)], 'x'.repeat(20_000)])],
  ['many objects with a number as their key', encodeBody(sparse)],
  ['one such object, many times', encodeBody(Array(2000).fill(sparse[0]))],
  ['a long RegExp', encodeBody(new RegExp('a'.repeat(300)))],
  ['many RegExps', encodeBody(Array.from({ length: 200 }, () => /a/))],
  ["devalue's own form of a RegExp, which would pass these limits", '[["RegExp","a"]]'],
  ['__proto__', '[{"__proto__":1},{}]'],
  ['__proto__ in an object without a prototype', '[["null","__proto__",1],{}]'],
  ['__proto__ in a Map', encodeBody([new Map([['__proto__', {}]])])],
])('%s is refused', (_, text) => {
  expect(() => decode(text)).toThrow(RequestRefused)
})

test('JSON with the key __proto__ is refused, however that is spelled', () => {
  expect(() => decodeValue('[{"a":{"\\u005f_proto__":{}}}]', 'json', 1000)).toThrow('no key may be __proto__')
})

test('[json-arrives-as-written]: plain JSON is refused with its line and place, and may be UTF-16', () => {
  expect(() => decodeValue('[\n{"id":1234567890123456789}]', 'json', 1000)).toThrow(/Line 2: .* at \[0\]\.id/)
  expect(decodeText(Buffer.from('\ufeff["é"]', 'utf16le'))).toBe('["é"]')
})

test('rich values survive devalue, and have a form in JSON', () => {
  const value = [new Map([['a', 1n]]), new Set([new Date(0)]), Uint8Array.of(1), Int16Array.of(-1), undefined]
  expect(decode(encodeBody(value))).toEqual(value)
  expect(encodeValue(value, 'json')).toBe('[[["a","1"]],["1970-01-01T00:00:00.000Z"],"AQ==",[-1],null]')
})

test('a typed array is written without the rest of its buffer', () => {
  expect(encodeBody(Uint16Array.of(1, 2, 3).subarray(1, 2))).toBe(encodeBody(Uint16Array.of(2)))
})

test('a session needs an ID, whole numbers, and a floor that is not above its number', () => {
  const id = 'a-session-of-a-client'
  expect(decodeSession(`${id},2,1`)).toEqual({ id, n: 2, floor: 1 })
  for (const header of [',1,1', `${id},1.5,1`, `${id},1,2`, `${id},1,-1`, `${id},${2 ** 60},0`, `${id},1`])
    expect(() => decodeSession(header), header).toThrow(RequestRefused)
})

test('JSON is measured by the memory that it takes', () => {
  expect(decodeValue('{"1000":0}', 'json', 2 ** 20).bytes).toBeGreaterThan(10_000)
  expect(() => decodeValue(JSON.stringify(sparse), 'json', 2 ** 20)).toThrow('numbers as keys')
})

test('colliding numbers are written as fast as others', () => {
  const fastestMs = (list: unknown[]): number =>
    Math.min(
      ...Array.from({ length: 100 }, () => {
        const since = performance.now()
        return encodeBody(list).length && performance.now() - since
      }),
    )
  const usualMs = fastestMs(chosen.map((key) => Number(key) + 1))
  expect(fastestMs(chosen)).toBeLessThan(5 * usualMs)
  expect(decode(encodeBody([1, '#1', 1, 1n]))).toEqual([1, '#1', 1, 1n])
})
