// Some values would change on their way through CBOR or cbor-x. They are written in a special form that keeps them as
// they are. They are rare, so only a value that contains one is copied.

import { addExtension } from 'cbor-x'
import { asOfHere, isBytes } from '../realms.ts'

/** A CBOR tag from the first-come range, next to that of references. It is on disk and on the wire, so it never changes. */
const TAG = 43_122

/** `list`: its length, then index and item of each item that exists. `record`: keys and values in turn. */
type Content =
  | readonly ['-0']
  | readonly ['text', units: Uint8Array]
  | readonly ['whole', hex: string]
  | readonly ['list', length: number, ...items: unknown[]]
  | readonly ['record', ...members: unknown[]]

class Exact {
  readonly content: Content
  constructor(content: Content) {
    this.content = content
  }
}

const LONGEST = 2n ** 64n
/**
 * Holes in one list. With more of them, the index was probably meant as a key, and everybody who reads the list has to
 * visit them all.
 */
export const MAX_HOLES = 10_000

export const holesIn = (list: readonly unknown[]): number => list.length - Object.keys(list).length

/** cbor-x writes and reads numbers beyond 64 bits byte by byte, which is slow. */
const isLong = (value: bigint): boolean => value >= LONGEST || value <= -LONGEST
/** cbor-x caches the keys of objects under this key, and would give other objects the wrong keys. */
export const isTaken = (key: string): boolean => key === '__keys__' || !key.isWellFormed()

/** Whether a value of plain data, and no object, comes back unchanged without a special form. */
export function isExactLeaf(value: unknown): boolean {
  if (typeof value === 'string') return value.isWellFormed() // half of a surrogate pair is no text in UTF-8
  if (typeof value === 'number') return value !== 0 || !Object.is(value, -0)
  return typeof value !== 'bigint' || !isLong(value)
}

/** The same for any value of plain data. */
export function isExact(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return isExactLeaf(value)
  if (Array.isArray(value)) {
    if (Object.getPrototypeOf(value) !== Array.prototype) return false // of another realm
    for (let index = 0; index < value.length; index++) {
      const item: unknown = value[index]
      if (item === undefined ? !(index in value) : !isExact(item)) return false
    }
  } else if (value instanceof Uint8Array) {
    return true
  } else if (value instanceof Map) {
    for (const [key, item] of value) if (!isExact(key) || !isExact(item)) return false
  } else if (value instanceof Set) {
    for (const item of value) if (!isExact(item)) return false
  } else if (isPlain(value)) {
    for (const key in value)
      if (isTaken(key) || !isExact((value as Readonly<Record<string, unknown>>)[key])) return false
  } else return asOfHere(value) === value
  return true
}

/** An object without a class of its own. */
export function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null
}

/** Copies a value of plain data, with the special form in place of everything that would change. */
export function exactly(given: unknown): unknown {
  const value = typeof given === 'object' && given !== null ? asOfHere(given) : given
  if (typeof value === 'string')
    return value.isWellFormed() ? value : new Exact(['text', Buffer.from(value, 'utf16le')])
  if (typeof value === 'number') return Object.is(value, -0) ? new Exact(['-0']) : value
  if (typeof value === 'bigint') return isLong(value) ? new Exact(['whole', value.toString(16)]) : value
  if (Array.isArray(value)) return exactList(value)
  if (value instanceof Map) return new Map([...value].map(([key, item]) => [exactly(key), exactly(item)]))
  if (value instanceof Set) return new Set([...value].map(exactly))
  if (typeof value !== 'object' || value === null || !isPlain(value)) return value
  const members = Object.entries(value).map(([key, item]) => [key, exactly(item)] as const)
  return members.some(([key]) => isTaken(key))
    ? new Exact(['record', ...members.flatMap(([key, item]) => [exactly(key), item])])
    : Object.fromEntries(members)
}

function exactList(list: readonly unknown[]): unknown {
  const there = Object.keys(list)
  if (there.length === list.length) return Array.from(list, exactly)
  return new Exact([
    'list',
    list.length,
    ...there.flatMap((index) => [Number(index), exactly(list[Number(index)])]),
  ])
}

/** A key of an object, as it was read from bytes. Throws for one that no stored object has. */
export function asKey(key: unknown): string {
  if (typeof key !== 'string' || key === '__proto__') throw new Error('a key that no object may have')
  return key
}

/** V8 makes a list of this length a hash table, whose holes take no memory. It stays one until it is nearly full. */
const NEVER_DENSE = 2 ** 30

/** Throws if the content has none of these forms. */
function restored(content: unknown): unknown {
  const [kind, first, ...rest] = content as Content
  if (kind === '-0') return -0
  if (kind === 'text' && isBytes(first)) return Buffer.from(first).toString('utf16le')
  if (kind === 'whole' && typeof first === 'string')
    return first.startsWith('-') ? -BigInt(`0x${first.slice(1)}`) : BigInt(`0x${first}`)
  if (kind === 'list') {
    const list: unknown[] = []
    if (typeof first !== 'number' || first > MAX_HOLES + rest.length) throw new Error('a list of holes')
    list.length = NEVER_DENSE
    list.length = first
    for (let at = 0; at < rest.length; at += 2) {
      const index = rest[at] as number
      if (!(Number.isInteger(index) && index >= 0 && index < first)) throw new Error('a list with a property')
      list[index] = rest[at + 1]
    }
    return list
  }
  if (kind !== 'record') throw new Error('a value of no kind that is known here')
  const members = first === undefined ? [] : [first, ...rest]
  return Object.fromEntries(
    members.flatMap((key, at) => (at % 2 === 0 ? [[asKey(key), members[at + 1]]] : [])),
  )
}

addExtension({
  Class: Exact,
  tag: TAG,
  encode: ({ content }: Exact, encode: (value: unknown) => Uint8Array): Uint8Array => encode(content),
  decode: restored,
})

// Earlier releases wrote long numbers as CBOR has them. The library's own reader takes a second for 100 kB of one.
const whole = (bytes: Uint8Array): bigint => BigInt(`0x0${Buffer.from(bytes).toString('hex')}`)
addExtension({ tag: 2, decode: whole } as never)
addExtension({ tag: 3, decode: (bytes: Uint8Array) => -1n - whole(bytes) } as never)

/** V8 keeps this many bytes inside an array's object. Asking for their `buffer` costs far more than copying them. */
const INLINE_BYTES = 64

// The library's own reader copies the bytes that it was given, which are a copy already where one is wanted.
addExtension({
  tag: 64,
  decode: (bytes: unknown): Uint8Array => {
    if (!isBytes(bytes)) throw new Error('a byte array without bytes')
    if (bytes.length <= INLINE_BYTES) return new Uint8Array(bytes)
    return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
  },
} as never)
