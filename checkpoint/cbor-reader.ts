// Reads CBOR in one pass: users' values, and plain data such as messages. The bytes may come from another peer, so it
// reads only the forms that we write. Reading then takes memory and time in proportion to the bytes. CBOR itself does
// not promise that: a list can refer to another one twice, so 150 bytes can make millions of items.
// Keys that collide take more time (collisions.ts). They are refused, unless the mesh has stored or computed the value.

import { Buffer } from 'node:buffer'
import {
  BYTE_ARRAY_TAG,
  BYTES,
  DATE_TAG,
  DEFINITION,
  FALSE,
  FIRST_RECORD,
  FLOAT_16,
  FLOAT_32,
  FLOAT_64,
  IN_1,
  IN_4,
  IN_8,
  LIST,
  LONG_NEGATIVE_TAG,
  LONG_TAG,
  MAP,
  MAP_TAG,
  NEGATIVE,
  NULL,
  RECORDS,
  SET_TAG,
  TAG,
  TEXT,
  TRUE,
  TYPED_ARRAYS,
  UNDEFINED,
  WHOLE,
} from './cbor.ts'
import { COLLIDING, collide, MAX_CHAIN, MAX_HASHED_LENGTH } from './collisions.ts'

/** Far more than the 500 levels of a user's value take, with their special forms. A tag and its list count as one. */
const MAX_DEPTH = 2100
/**
 * V8 makes an object that gets this many keys one by one a hash table, with several times the memory. It does not if
 * there is an object with these keys that was made at once.
 */
const MANY_KEYS = 16
/** V8 keeps this many bytes inside an array's object. Asking for their `buffer` costs far more than copying them. */
export const INLINE_BYTES = 64

/** Returns the value for a tag that only this project uses, and its list. Throws for any other tag. */
export type OwnTag = (tag: number, content: readonly unknown[]) => unknown

/**
 * Reads a value of `writeValue`. Binary data is copied, so that a small value keeps no whole block in memory.
 * Throws for other bytes. `mayCollide`: its keys are accepted however long they take.
 */
export const readValue = (bytes: Uint8Array, ownTag: OwnTag, mayCollide = false): unknown =>
  new CborReader(bytes, ownTag, mayCollide).whole()

/**
 * Reads a message, an invite or hard state. Their maps are objects, and they have no references, special forms or records.
 * Their byte arrays may be views of `bytes`. Throws for other bytes.
 */
export const readPlain = (bytes: Uint8Array): unknown => new CborReader(bytes, undefined, false).whole()

/** The bytes from that offset on, without a copy. */
export const asBuffer = (bytes: Uint8Array, from = 0): Buffer =>
  from === 0 && Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset + from, bytes.byteLength - from)

/** A list of character codes for each length up to which a loop reads a text faster than a call of Node.js. */
const CODES = Array.from({ length: 21 }, (_, length) => [...new Uint8Array(length)])

/** Same as `bytes.toString('utf8', from, to)`, for a range within the bytes. */
export function textAt(bytes: Buffer, from: number, to: number): string {
  const length = to - from
  if (length < CODES.length) {
    const codes = CODES[length]!
    let at = 0
    for (; at < length && bytes[from + at]! < 0x80; at++) codes[at] = bytes[from + at]!
    if (at === length) return String.fromCharCode.apply(undefined, codes)
  }
  return bytes.toString(undefined, from, to)
}

/** The error for bytes that no writer of ours has made. */
export class NoValue extends Error {}

export function refuse(why: string): never {
  throw new NoValue(`bytes that hold no value: ${why}`)
}

/** The key list shared by objects of the same shape within one value. */
interface ObjectShape {
  readonly keys: readonly string[]
  readonly isSparse: boolean
  /** See {@link MANY_KEYS}. */
  example: object | undefined
}

class CborReader {
  /** Bytes without a tag get the class of this array. */
  readonly #source: Uint8Array
  readonly #bytes: Buffer
  /** Undefined for plain data. */
  readonly #ownTag: OwnTag | undefined
  #at = 0
  #depth = 0
  /** Budget for declared list lengths: each item takes at least one byte. */
  #items: number
  readonly #kinds: (ObjectShape | undefined)[] = []
  readonly #mayCollide: boolean
  /** The keys of all objects share one table in the engine, so they are counted together. */
  #longKeys = 0

  constructor(bytes: Uint8Array, ownTag: OwnTag | undefined, mayCollide: boolean) {
    this.#mayCollide = mayCollide
    this.#source = bytes
    this.#bytes = asBuffer(bytes)
    this.#ownTag = ownTag
    this.#items = bytes.length
  }

  get #isPlain(): boolean {
    return this.#ownTag === undefined
  }

  whole(): unknown {
    const value = this.#value()
    if (this.#at !== this.#bytes.length) refuse('there is more after its end')
    return value
  }

  #value(): unknown {
    const first = this.#bytes[this.#take(1)]!
    const major = first >> 5
    if (major > TAG) return this.#simple(first)
    if (major <= NEGATIVE && (first & 0x1f) === IN_8) {
      const count = this.#bytes.readBigUInt64BE(this.#take(8))
      return major === WHOLE ? count : -1n - count
    }
    const count = this.#count(first)
    if (major === WHOLE) return count
    if (major === TEXT) return textAt(this.#bytes, this.#take(count), this.#at)
    if (major === NEGATIVE) return -1 - count
    if (major === BYTES) return this.#untagged(count)
    if (++this.#depth > MAX_DEPTH) refuse('it has too many levels')
    let value: unknown
    if (major === LIST) value = this.#list(count)
    else if (major === TAG) value = count >= DEFINITION ? this.#record(count) : this.#tagged(count)
    else value = this.#isPlain ? this.#object(count) : this.#map(count)
    this.#depth--
    return value
  }

  /** Consumes that many bytes, and returns where they begin. */
  #take(length: number): number {
    const from = this.#at
    if (length > this.#bytes.length - from) refuse('it ends too early')
    this.#at = from + length
    return from
  }

  /** The number in the head that begins with this byte. */
  #count(first: number): number {
    const short = first & 0x1f
    if (short < IN_1) return short
    if (short > IN_4) refuse('a length is too long, or indefinite')
    let count = 0
    for (let at = this.#take(1 << (short - IN_1)); at < this.#at; at++) count = count * 256 + this.#bytes[at]!
    return count
  }

  /** The number in the head of the next item, which must have this major type. */
  #head(major: number): number {
    const first = this.#bytes[this.#take(1)]!
    if (first >> 5 !== major) refuse('a tag has the wrong content')
    return this.#count(first)
  }

  #simple(first: number): unknown {
    if (first === FLOAT_64) return this.#bytes.readDoubleBE(this.#take(8))
    if (first === TRUE || first === FALSE) return first === TRUE
    if (first === NULL) return null
    if (first === UNDEFINED) return undefined
    if (first === FLOAT_32) return this.#bytes.readFloatBE(this.#take(4))
    if (first === FLOAT_16) return halfOf(this.#bytes.readUInt16BE(this.#take(2)))
    return refuse(`it has the byte ${first}`)
  }

  #untagged(length: number): Uint8Array {
    const from = this.#take(length)
    if (this.#isPlain) return this.#source.subarray(from, this.#at)
    return Uint8Array.prototype.slice.call(this.#source, from, this.#at)
  }

  /** The content of a tag, as a plain Uint8Array. Unless it may be a view, it has its buffer for itself. */
  #byteArray(mayBeView: boolean): Uint8Array {
    const bytes = this.#bytes
    const length = this.#head(BYTES)
    const from = this.#take(length)
    if (length > INLINE_BYTES) {
      const view = new Uint8Array(bytes.buffer, bytes.byteOffset + from, length)
      return mayBeView ? view : new Uint8Array(view)
    }
    const copy = new Uint8Array(length)
    for (let at = 0; at < length; at++) copy[at] = bytes[from + at]!
    return copy
  }

  #list(length: number): unknown[] {
    this.#items -= length
    if (this.#items < 0) refuse('it has more items than bytes')
    const list = new Array<unknown>(length)
    for (let index = 0; index < length; index++) list[index] = this.#value()
    return list
  }

  #map(size: number): Map<unknown, unknown> {
    const map = new Map<unknown, unknown>()
    if (this.#mayCollide || size <= MAX_CHAIN) {
      for (let left = size; left > 0; left--) map.set(this.#value(), this.#value())
      return map
    }
    const items = this.#list(2 * size)
    this.#checked(items.filter((_, at) => at % 2 === 0))
    for (let at = 0; at < items.length; at += 2) map.set(items[at], items[at + 1])
    return map
  }

  #checked(keys: readonly unknown[]): readonly unknown[] {
    if (!this.#mayCollide && collide(keys)) refuse(`a Map or Set has ${COLLIDING}`)
    return keys
  }

  /** A key `__proto__` would replace the prototype of its object, so it gets another name. */
  #keyOf(key: unknown): string {
    if (typeof key === 'object' && key !== null) refuse('a key is an object')
    // The digits of a long one take more than linear time.
    if (typeof key === 'bigint') refuse('a key is a BigInt')
    if (typeof key !== 'string') return String(key)
    if (key.length > MAX_HASHED_LENGTH && !this.#mayCollide && ++this.#longKeys > MAX_CHAIN)
      refuse(`its objects have ${COLLIDING}`)
    return key === '__proto__' ? '__proto_' : key
  }

  #object(size: number): object {
    const object: Record<string, unknown> = {}
    for (let left = size; left > 0; left--) {
      const key = this.#keyOf(this.#value())
      if (isFarIndex(key, size)) makeSparse(object)
      object[key] = this.#value()
    }
    return object
  }

  #record(tag: number): object {
    if (this.#isPlain) refuse(`it has the tag ${tag}`)
    const items = this.#head(LIST)
    const kind = tag === DEFINITION ? this.#define() : this.#kinds[tag - FIRST_RECORD]
    if (kind?.keys.length !== (tag === DEFINITION ? items - 2 : items))
      refuse('an object does not fit its keys')
    const { keys } = kind
    if (keys.length >= MANY_KEYS && tag !== DEFINITION)
      kind.example ??= Object.fromEntries(keys.map((key) => [key, null]))
    const record = objectFor(keys.length)
    if (kind.isSparse) makeSparse(record)
    for (let index = 0; index < keys.length; index++) record[keys[index]!] = this.#value()
    return record
  }

  #define(): ObjectShape {
    const number = this.#head(WHOLE) - FIRST_RECORD
    if (number < 0 || number >= RECORDS) refuse('it defines a tag that is not for objects')
    const keys = this.#list(this.#head(LIST)).map((key) => this.#keyOf(key))
    const kind = { keys, isSparse: keys.some((key) => isFarIndex(key, keys.length)), example: undefined }
    this.#kinds[number] = kind
    return kind
  }

  #tagged(tag: number): unknown {
    if (tag === BYTE_ARRAY_TAG) return this.#byteArray(this.#isPlain)
    if (tag === DATE_TAG) return dateOf(this.#value())
    if (tag === SET_TAG) return new Set(this.#checked(this.#list(this.#head(LIST))))
    if (tag === MAP_TAG) return this.#map(this.#head(MAP))
    if (tag === LONG_TAG) return longOf(this.#byteArray(true))
    if (tag === LONG_NEGATIVE_TAG) return -1n - longOf(this.#byteArray(true))
    const TypedArray = TYPED_ARRAYS.get(tag)
    if (TypedArray !== undefined) return new TypedArray(this.#byteArray(false).buffer as ArrayBuffer)
    if (this.#ownTag === undefined) refuse(`it has the tag ${tag}`)
    return this.#ownTag(tag, this.#list(this.#head(LIST)))
  }
}

/** `{}` has room for so many fields. V8 keeps further ones in a second piece of memory. */
const LITERAL_FIELDS = 4
/** Constructors of plain objects, for each number of fields. V8 fits their objects to that number, up to ten. */
const SIZED = Array.from({ length: 11 }, () => {
  function Plain() {}
  Plain.prototype = Object.prototype
  return Plain as unknown as new () => Record<string, unknown>
})
const objectFor = (fields: number): Record<string, unknown> =>
  fields > LITERAL_FIELDS && fields < SIZED.length ? new SIZED[fields]!() : {}

/** For such a key, V8 would make room for all lower indexes: 12 kB for the key 1000. */
const isFarIndex = (key: string, keys: number): boolean =>
  key.charCodeAt(0) <= 0x39 && Number(key) > 8 * keys + 16

/** V8 keeps an object's indexes in a hash table for good, once it had one that is this high. */
function makeSparse(object: Record<string, unknown>): void {
  const index = 2 ** 32 - 2
  if (Object.hasOwn(object, index)) return
  object[index] = undefined
  delete object[index]
}

const dateOf = (seconds: unknown): Date =>
  typeof seconds === 'number' ? new Date(Math.round(seconds * 1000)) : refuse('a date is not a number')

const longOf = (digits: Uint8Array): bigint => BigInt(`0x0${Buffer.from(digits).toString('hex')}`)

/** IEEE 754 binary16. Nothing here writes it, but other encoders choose the shortest form of a number. */
function halfOf(bits: number): number {
  const sign = bits >> 15 === 0 ? 1 : -1
  const exponent = (bits >> 10) & 0x1f
  const fraction = bits & 0x3ff
  if (exponent === 0x1f) return fraction === 0 ? sign * Number.POSITIVE_INFINITY : Number.NaN
  return sign * (exponent === 0 ? fraction * 2 ** -24 : (0x400 + fraction) * 2 ** (exponent - 25))
}
