import { createRequire } from 'node:module'
import { runInNewContext } from 'node:vm'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { SPECIAL_TAG } from '../cbor.ts'
import { NoValue } from '../cbor-reader.ts'
import { writeValue } from '../cbor-writer.ts'
import { temporal } from '../temporal.ts'
import { builtInSamples, comparable } from '../test-support/built-ins.ts'
import { copyOfData } from './built-ins.ts'
import { decode, encode, encodeUser } from './codec.ts'
import { frozen, OwnCopies } from './frozen.ts'
import { Builder, encodePieces } from './pieces.ts'
import { weightOf } from './weight.ts'
import { forgetMesh, noteMesh, writingFor } from './writing-mesh.ts'

const again = <T>(value: T): T => decode(encodeUser(value, 'value')) as T
const polyfill = createRequire(import.meta.url)('temporal-polyfill/implementation').Temporal

afterEach(() => void vi.unstubAllGlobals())

test.each(Object.entries(builtInSamples()))('%s comes back equal, also as a copy', (_, value) => {
  expect(comparable(again(value))).toEqual(comparable(value))
  expect(Object.getPrototypeOf(again(value))).toBe(Object.getPrototypeOf(value))
  expect(comparable(copyOfData(value))).toEqual(comparable(value))
  expect(encode(again(value))).toEqual(encode(value))
})

test('[equal-values-equal-data] the place, the realm and the polyfill leave no trace', () => {
  expect(encodeUser(builtInSamples(polyfill), 'value')).toEqual(encodeUser(builtInSamples(), 'value'))
  const foreign = runInNewContext('[/a/g, new TypeError("b"), new ArrayBuffer(2), new Float16Array(1)]')
  const own = [/a/g, new TypeError('b'), new ArrayBuffer(2), new Float16Array(1)]
  expect(encodeUser(foreign, 'value')).toEqual(encodeUser(own, 'value'))
})

test('a Node.js without Temporal reads all values, of any calendar', () => {
  const value = { ...builtInSamples(), hebrew: new (temporal('hebrew').PlainDate)(2026, 1, 2, 'hebrew') }
  const bytes = encodeUser(value, 'value')
  vi.stubGlobal('Temporal', undefined)
  expect(comparable(decode(bytes))).toEqual(comparable(value))
})

test('an error loses its subclass and its stack, and nothing else', () => {
  class Declined extends RangeError {
    override name = 'Declined'
    code = 402
  }
  const error = again(new Declined('no funds', { cause: { left: 0n } }))
  expect(error.constructor).toBe(RangeError)
  expect({ ...error }).toEqual({ name: 'Declined', code: 402 })
  expect(error).toMatchObject({ message: 'no funds', cause: { left: 0n }, stack: 'Declined: no funds' })
})

const circular = new Error('round')
circular.cause = circular

test.each<[unknown, string]>([
  [new (class Link extends URL {})('a:b'), 'value is an instance of Link'],
  [new (class Rule extends RegExp {})('a'), 'value is an instance of Rule'],
  [new (class Block extends ArrayBuffer {})(1), 'value is an instance of Block'],
  [new (class Halves extends Float16Array {})(1), 'value is an instance of Halves'],
  [new (class Moment extends temporal().Instant {})(1n), 'value is an instance of Moment'],
  [Object.create(temporal().Instant.prototype), 'value is an instance of Temporal.Instant ('],
  [Object.assign(new URL('a:b'), { note: 1 }), 'URL with a property note'],
  [new ArrayBuffer(1, { maxByteLength: 2 }), 'it is resizable'],
  [new RegExp('\\p{L}'.repeat(101), 'u'), 'more than 100 Unicode properties'],
  [Object.assign(new Error('a'), { retry() {} }), 'value.retry is the function retry'],
  [circular, 'value.cause is a reference to an object that contains it'],
])('[subclass-is-no-built-in] what would come back changed is refused: %#', (value, message) => {
  expect(() => encodeUser(value, 'value')).toThrow(message)
})

test.each<unknown[]>([
  ['Temporal.Instant', '1'],
  ['Temporal.Instant', 10n ** 30n],
  ['Temporal.PlainDate', 2026, 13, 1, 'iso8601'],
  ['Temporal.ZonedDateTime', 0n, 'Nowhere/Town', 'iso8601'],
  ['Temporal.Now'],
  ['URL', 'no address'],
  ['RegExp', '(', '', 0],
  ['RegExp', '\\p{L}'.repeat(101), 'u', 0],
  ['ArrayBuffer', 2 ** 30],
  ['Error', 'Function', 'a', 'b', {}, {}],
  ['Error', 'Error', 'a', 'b', { toString: 1 }, {}],
  ['Error', 'Error', 'a', 'b', {}, null],
])('a %s with wrong data is no value: %#', (...content) => {
  expect(() => decode(writeValue(new WeakSet(), 0, () => [SPECIAL_TAG, content]))).toThrow(NoValue)
})

test('large binary values go in pieces, and have their weight', () => {
  const value = { buffer: new Uint8Array(4000).fill(7).buffer, halves: new Float16Array(1000).fill(1) }
  const builder = new Builder(undefined)
  const pieces = [...encodePieces(value, 100)]
  for (const { bytes } of pieces) builder.add(bytes.slice())
  expect(pieces.filter(({ isView }) => isView)).toHaveLength(2)
  expect(encode(builder.value)).toEqual(encode(value))
  expect(weightOf(value).arrays).toBe(6000)
  for (const large of [new Error('a', { cause: 'b'.repeat(9000) }), new URL(`a:${'b'.repeat(9000)}`)])
    expect(weightOf(large).heap).toBeGreaterThan(9000)
})

test('[unknown-writer-is-oldest] code that names no mesh writes for the oldest one of its process', async () => {
  const old = { registry: { version: 2 } }
  const write = () => encodeUser({ at: /a/ }, 'value')
  onTestFinished(() => forgetMesh(old))
  noteMesh(old)
  expect(write).toThrow('value.at is an instance of RegExp, which the mesh takes only after')
  await writingFor({ registry: { version: 3 } }, async () => {
    await Promise.resolve()
    write()
    expect(() => writingFor(old, write)).toThrow('mesh upgrade finalize')
  })
  old.registry.version = 3
  noteMesh(old)
  write()
})

test('[watcher-cannot-corrupt] a watcher changes only its own copies, which last while they are intact', () => {
  type Samples = ReturnType<typeof builtInSamples>
  const shared = frozen(builtInSamples()) as Samples
  const copies = new OwnCopies()
  const next = () => copies.of(frozen({ ...shared })) as Samples
  const first = next()
  for (const [name, value] of Object.entries(next())) expect(value).toBe(first[name as keyof Samples])
  first.url.hash = 'other'
  first.pattern.test('a')
  first.error.at.clear()
  new Uint8Array(first.buffer).fill(0)
  expect(() => Object.assign(first.error.cause as Error, { message: '' })).toThrow(TypeError)
  expect(comparable(shared)).toEqual(comparable(builtInSamples()))
  expect(comparable(next())).toEqual(comparable(builtInSamples()))
})
