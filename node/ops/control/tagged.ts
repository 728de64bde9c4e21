// JSON for programs. Unlike readable.ts it loses nothing: what JSON lacks is an object with one key that begins with `$`,
// as in MongoDB's Extended JSON. The rest stays plain, so that `jq` and databases can read it.

import { isDeepStrictEqual, types } from 'node:util'
import { TYPED_ARRAYS } from '../../../checkpoint/cbor.ts'
import { NoValue } from '../../../checkpoint/cbor-reader.ts'
import { type ErrorKind, rethrowUnless } from '../../../checkpoint/expected-errors.ts'
import { isBytes } from '../../../checkpoint/realms.ts'
import {
  ARRAY_BUFFER,
  type BuiltIn,
  builtInNamed,
  builtInOf,
  ERROR,
} from '../../../checkpoint/records/built-ins.ts'
import { contentOf, Reference, referentOf } from '../../../checkpoint/records/reference.ts'
import { digitsOf, type JsonPath, UnfitJson } from '../../api/read-json.ts'
import { type Instant, temporal, type ZonedDateTime } from '../../ports/temporal.ts'

/** For any value that a state can have. docs/reference/cli.md lists the tags. */
export function toTagged(value: unknown): unknown {
  if (value === undefined) return { $undefined: true }
  if (typeof value === 'bigint') return { $bigint: String(value) }
  if (Object.is(value, -0)) return { $number: '-0' }
  if (typeof value === 'number' && !Number.isFinite(value)) return { $number: String(value) }
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Reference) return { $actor: toTagged(contentOf(value)) }
  if (Array.isArray(value)) return Array.from(value, toTagged)
  if (types.isDate(value)) return { $date: value.toJSON() }
  if (types.isMap(value)) return { $map: toTagged([...value]) }
  if (types.isSet(value)) return { $set: toTagged([...value]) }
  if (Buffer.isBuffer(value)) return { $Buffer: value.toString('base64') }
  if (isBytes(value)) return { $bytes: Buffer.from(value).toString('base64') }
  if (types.isTypedArray(value)) return { [`$${value[Symbol.toStringTag]}`]: toTagged([...value]) }
  const kind = builtInOf(value)
  if (kind !== undefined) return { [tagOf(kind.name)]: toTagged(contentOfBuiltIn(kind, value)) }
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [escapedKey(key), toTagged(item)]))
}

const tagOf = (name: string): string => `$${name.replace('Temporal.', '')}`

/** The kinds of built-ins.ts that are written as a text, each with an example. */
const EXAMPLES = {
  'Temporal.Instant': '2030-01-31T14:30:00Z',
  'Temporal.ZonedDateTime': '2030-01-31T15:30:00+01:00[Europe/Berlin]',
  'Temporal.PlainDateTime': '2030-01-31T14:30:00',
  'Temporal.PlainDate': '2030-01-31',
  'Temporal.PlainTime': '14:30:00',
  'Temporal.PlainYearMonth': '2030-01',
  'Temporal.PlainMonthDay': '01-31',
  'Temporal.Duration': 'PT1H30M',
  URL: 'https://example.com/',
  RegExp: '/pattern/i',
}

/** A value is its usual text. Where that would come back changed, as 1500 milliseconds do, it is the list of its data. */
function contentOfBuiltIn(kind: BuiltIn, value: object): unknown {
  if (kind === ERROR) return contentOfError(value as Error)
  if (kind === ARRAY_BUFFER) return Buffer.from(value as ArrayBuffer).toString('base64')
  const text = String(value)
  // In UTC, because a reader with other rules for the zone would refuse the offset.
  if (kind.name === 'Temporal.ZonedDateTime')
    return `${(value as ZonedDateTime).toInstant()}${text.slice(text.indexOf('['))}`
  const data = kind.toData(value)
  const again = ofText(kind, text)
  return again !== undefined && isDeepStrictEqual(kind.toData(again), data) ? text : data
}

/** `class` is the built-in one, and `fields` are the enumerable members. The others, such as `cause`, stand beside them. */
export function contentOfError(error: Error): object {
  const [type, name, message, hidden, fields] = ERROR.toData(error)
  const hasFields = Object.keys(fields as object).length > 0
  return {
    class: type,
    ...(name !== type && { name }),
    message,
    ...(hidden as object),
    ...(hasFields && { fields }),
  }
}

export const escapedKey = (key: string): string => (key.startsWith('$') ? `$${key}` : key)

const isText = (value: unknown): value is string => typeof value === 'string'
const isPair = (value: unknown): value is [unknown, unknown] => Array.isArray(value) && value.length === 2

/** Thrown by the reader of a tag. `index`: the item of the content that is wrong. */
function wrong(problem: string, advice: string, index?: number): never {
  throw new UnfitJson({ kind: 'value', problem, advice, path: index === undefined ? [] : [index] })
}
const expected = (form: string): never => wrong('is wrong', `Write ${form}`)

function bytesIn(text: unknown): Buffer {
  const bytes = Buffer.from(isText(text) ? text : '', 'base64')
  // Buffer.from skips what is no base64.
  return bytes.toString('base64') === text ? bytes : expected('base64 with its padding, and without spaces')
}

/** `new Date` would take 04.03.2030 for April, 30 February for March, and a time without a zone for that of this machine. */
function dateIn(text: unknown): Date {
  if (text === null) return new Date(Number.NaN)
  const instant = isText(text) ? instantIn(text) : undefined
  if (instant === undefined)
    return expected('a day that exists, as "2030-01-31", or a time with its zone, as "2030-01-31T14:30:00Z"')
  if (instant.epochNanoseconds % 1_000_000n !== 0n)
    wrong('is finer than the milliseconds that a Date keeps', 'Round it, or store it as a string')
  return new Date(instant.epochMilliseconds)
}

function instantIn(text: string): Instant | undefined {
  if (/:\d\d:60/.test(text)) return undefined // Temporal makes 59 of a leap second.
  const { Instant } = temporal()
  try {
    return Instant.from(/^([+-]\d\d)?\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00Z` : text)
  } catch (error) {
    rethrowUnless(error, RangeError)
    return undefined
  }
}

/** Undefined if `make` refuses what it is given. */
function madeBy(make: () => object, ...refusals: readonly ErrorKind[]): object | undefined {
  try {
    return make()
  } catch (error) {
    rethrowUnless(error, ...refusals)
    return undefined
  }
}

const ofData = (kind: BuiltIn, data: readonly unknown[]): object | undefined =>
  madeBy(() => kind.fromData(data, temporal), RangeError, SyntaxError, TypeError)

/** Undefined if `text` is no value of this kind. */
function ofText(kind: BuiltIn, text: string): object | undefined {
  if (kind.name === 'URL') return ofData(kind, [text])
  if (kind.name === 'RegExp') return ofData(kind, [...(/^\/(.+)\/([a-z]*)$/s.exec(text)?.slice(1) ?? []), 0])
  if (/:\d\d:60/.test(text)) return undefined // Temporal makes 59 of a leap second.
  const Class = Reflect.get(temporal(/u-ca=([\w-]+)/.exec(text)?.[1]), kind.name.slice('Temporal.'.length))
  return madeBy(() => Class.from(text), RangeError)
}

function errorIn(content: unknown): object {
  const { class: type = 'Error', name = type, message, fields = {}, ...hidden } = Object(content)
  return (
    ofData(ERROR, [type, name, message, hidden, fields]) ??
    expected('{"$Error":{"class":"TypeError","message":"…","fields":{"code":"…"}}}')
  )
}

/** `collection` was made of `keys`, and has dropped those that came twice. */
function whole<Collection extends { readonly size: number }>(
  collection: Collection,
  keys: readonly unknown[],
): Collection {
  if (collection.size === keys.length) return collection
  const seen = new Set<unknown>()
  const index = keys.findIndex((key) => seen.size === seen.add(key).size)
  return wrong('has the same entry twice', 'Remove one', index)
}

function mapIn(pairs: unknown): Map<unknown, unknown> {
  if (!Array.isArray(pairs) || !pairs.every(isPair)) return expected('{"$map":[[key,value]]}')
  const keys = pairs.map(([key]) => key)
  return whole(new Map(pairs), keys)
}

function referenceIn(parts: unknown): Reference {
  try {
    if (Array.isArray(parts) && parts.length <= 3) return new Reference(referentOf(parts))
  } catch (error) {
    rethrowUnless(error, NoValue) // The error below has advice.
  }
  return expected('{"$actor":[type,name]}')
}

/** A typed array wraps and cuts what it is given, so each item is compared with what the array has made of it. */
function typedArrayIn(TypedArray: new (buffer: ArrayBuffer) => ArrayBufferView, items: unknown): unknown {
  if (!Array.isArray(items)) return expected('a list of numbers')
  const array: (number | bigint)[] = Reflect.construct(TypedArray, [items.length])
  const isWide = TypedArray.name.startsWith('Big')
  const isRounding = TypedArray.name === 'Float32Array' || TypedArray.name === 'Float16Array'
  for (let at = 0; at < items.length; at++) {
    const item = items[at]
    if (typeof item !== (isWide ? 'bigint' : 'number'))
      wrong('is given an item of another type', isWide ? 'Write {"$bigint":"1"}' : 'Write a number', at)
    array[at] = item
    if (array[at] === item || Object.is(array[at], item)) continue
    if (!isRounding || !isNearestFloat(Number(array[at]), item))
      wrong(`cannot hold ${item}`, 'Correct it, or choose a wider type', at)
  }
  return array
}

/** Whoever writes 0.1 into a Float32Array means the nearest float. Nobody means 0, Infinity, or another whole number. */
function isNearestFloat(float: number, item: number): boolean {
  if (float === 0 || !Number.isFinite(float)) return false
  return !Number.isSafeInteger(item) || Number(float.toPrecision(digitsOf(String(item)).length)) === item
}

/** For each tag, the value with that content. They throw UnfitJson for any other. */
const TAGS = new Map<string, (content: unknown) => unknown>([
  ['$undefined', (flag) => (flag === true ? undefined : expected('{"$undefined":true}'))],
  [
    '$bigint',
    (text) => (isText(text) && /^-?\d+$/.test(text) ? BigInt(text) : expected('{"$bigint":"123"}')),
  ],
  [
    '$number',
    (text) =>
      isText(text) && /^(NaN|-?Infinity|-0)$/.test(text)
        ? Number(text)
        : expected('"NaN", "Infinity", "-Infinity" or "-0"'),
  ],
  ['$date', dateIn],
  ['$map', mapIn],
  ['$set', (items) => (Array.isArray(items) ? whole(new Set(items), items) : expected('{"$set":[1,2]}'))],
  ['$actor', referenceIn],
  ['$Buffer', bytesIn],
  ['$bytes', (text) => new Uint8Array(bytesIn(text))],
  ['$ArrayBuffer', (text) => new Uint8Array(bytesIn(text)).buffer],
  ['$Error', errorIn],
])
for (const [name, example] of Object.entries(EXAMPLES))
  TAGS.set(tagOf(name), (content) => {
    const kind = builtInNamed(name)!
    const value = isText(content)
      ? ofText(kind, content)
      : ofData(kind, Array.isArray(content) ? content : [])
    return value ?? expected(`a valid one, as "${example}"`)
  })
for (const TypedArray of TYPED_ARRAYS.values())
  TAGS.set(`$${TypedArray.name}`, (items) => typedArrayIn(TypedArray, items))

/** The tags of typed arrays. */
export const BINARY_TAGS: ReadonlySet<string> = new Set([
  '$Buffer',
  '$bytes',
  '$ArrayBuffer',
  ...TYPED_ARRAYS.values().map(({ name }) => `$${name}`),
])

export type TaggedMember = readonly [key: string, value: unknown]

/** Rethrows an error of the part of a value at `path`, so that it names its place in the whole. */
export function rethrowAt(error: unknown, ...path: JsonPath): never {
  if (!(error instanceof UnfitJson)) throw error
  throw new UnfitJson({ ...error.fault, path: [...path, ...error.fault.path], line: undefined })
}

/** The way back, for what `readJson` has returned. A reference can be stored or sent, but not called. Throws UnfitJson. */
export function fromTagged(json: unknown): unknown {
  if (typeof json !== 'object' || json === null) return json
  if (Array.isArray(json)) return json.map(fromPart)
  return fromMembers(Object.entries(json).map(([key, item]) => [key, fromPart(item, key)]))
}

/**
 * The same for an argument that a person has typed. Only an object whose one key is a tag, or an escaped tag, is read as tagged
 * JSON. So other keys that begin with `$`, as in a JSON Schema, need no escape.
 */
export function fromArgument(json: unknown): unknown {
  if (typeof json !== 'object' || json === null) return json
  if (Array.isArray(json)) return json.map(fromArgument)
  const members = Object.entries(json)
  if (members.length === 1 && TAGS.has(members[0]![0].replace(/^\$+/, '$'))) return fromTagged(json)
  return Object.fromEntries(members.map(([key, item]) => [key, fromArgument(item)]))
}

/** The same for the item or member `step` of a value. */
export function fromPart(json: unknown, step: string | number): unknown {
  try {
    return fromTagged(json)
  } catch (error) {
    return rethrowAt(error, step)
  }
}

/** The value of an object in tagged JSON. `members` have their keys as written, and their values read already. */
export function fromMembers(members: readonly TaggedMember[]): unknown {
  const [tag, content] = members.find(([key]) => key[0] === '$' && key[1] !== '$') ?? []
  if (tag === undefined)
    return Object.fromEntries(members.map(([key, item]) => [key[0] === '$' ? key.slice(1) : key, item]))
  const read = TAGS.get(tag)
  if (read === undefined || members.length > 1)
    return wrong(
      `"${tag}" is not a tag, or not alone in its object`,
      `For a key of that name, write "$${tag}"`,
    )
  try {
    return read(content)
  } catch (error) {
    if (!(error instanceof UnfitJson)) throw error
    const { problem, path } = error.fault
    throw new UnfitJson({ ...error.fault, problem: `a "${tag}" ${problem}`, path: [tag, ...path] })
  }
}
