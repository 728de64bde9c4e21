// Writes CBOR in one pass: users' values, and plain data such as messages. cbor-reader.ts reads both. Libraries change
// some values on their way, or are much slower. The tests compare the bytes with those of cbor-x.

import { Buffer } from 'node:buffer'
import { types } from 'node:util'
import {
  BYTES,
  DATE_TAG,
  DEFINITION,
  FALSE,
  FIRST_RECORD,
  FLOAT_64,
  IN_1,
  IN_2,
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
import { asOfHere, typeOf } from './realms.ts'

const LONGEST_HEAD = 9
/** From here on, a number is written as bytes with a tag. */
const LONG = 2n ** 64n
const ARRAY_TAGS = new Map<unknown, number>(Array.from(TYPED_ARRAYS, ([tag, type]) => [type, tag]))

/** Up to this length, a loop copies a text faster than a call of Node.js. */
const SHORT_TEXT = 23
const { charCodeAt } = String.prototype

/** An object with more keys, or without a prototype, is often a hash table in V8. */
const FEW_KEYS = 16

/** Small values share buffers of this length. A larger one gets its own, which no small one keeps in memory. */
const SHARED_BYTES = 8192

/** The pooled writer. Unset while in use, so a getter that encodes another value gets its own. */
let idle: CborWriter | undefined

/**
 * Returns a tag that only this project uses, and its list, if the value needs one. It is asked about instances of other
 * classes or of none, lists that may have holes, and texts with half of a surrogate pair.
 */
export type OwnForm = (
  value: object | string,
) => readonly [tag: number, content: readonly unknown[]] | undefined

/** Writes a value exactly. `about` is the length of the result, as far as known. Throws for functions and symbols. */
export const writeValue = (value: unknown, about: number, ownForm: OwnForm): Uint8Array =>
  write(value, about, ownForm)

/**
 * Writes a message, an invite or hard state, so that any library reads them: objects are maps, and there are no special
 * forms. A hole becomes undefined, and half of a surrogate pair U+FFFD. Throws like {@link writeValue}.
 */
export const writePlain = (value: unknown): Uint8Array => write(value, 0, undefined)

/** The bytes of {@link writePlain}, in pieces. Each byte array of at least `leastBytes` is one of them, and is not copied. */
export const writePlainInPieces = (value: unknown, leastBytes: number): readonly Uint8Array[] =>
  new CborWriter().inPieces(value, leastBytes)

/** The bytes of {@link writeValue}, in pieces like those of {@link writePlainInPieces}. */
export const writeValueInPieces = (
  value: unknown,
  leastBytes: number,
  ownForm: OwnForm,
): readonly Uint8Array[] => new CborWriter().inPieces(value, leastBytes, ownForm)

/** The bytes of {@link writeValue}. Yields after about `sliceBytes`, between the items of the containers that are `isLarge`. */
export const writeValueInSlices = (
  value: unknown,
  about: number,
  ownForm: OwnForm,
  slices: Slices,
): Generator<undefined, Uint8Array> => new CborWriter().inSlices(value, about, ownForm, slices)

interface Slices {
  readonly sliceBytes: number
  readonly isLarge: (value: object) => boolean
}

function write(value: unknown, about: number, ownForm: OwnForm | undefined): Uint8Array {
  const writer = idle ?? new CborWriter()
  idle = undefined
  const bytes = writer.whole(value, about, ownForm)
  if (writer.isShared) idle = writer
  return bytes
}

class CborWriter {
  #bytes = Buffer.allocUnsafeSlow(SHARED_BYTES)
  #view = new DataView(this.#bytes.buffer)
  /** The beginning of the current value, and its end so far. */
  #start = 0
  #at = 0
  /** The keys of each kind of object in the current value. Beyond {@link RECORDS} kinds, the oldest is replaced. */
  #kinds: (readonly string[])[] = []
  #defined = 0
  /** Undefined for plain data. */
  #ownForm: OwnForm | undefined
  /** Only for {@link inPieces}. */
  #apart: { readonly leastBytes: number; readonly pieces: Uint8Array[] } | undefined

  get isShared(): boolean {
    return this.#bytes.length === SHARED_BYTES
  }

  whole(value: unknown, about: number, ownForm: OwnForm | undefined): Uint8Array {
    this.#ownForm = ownForm
    this.#start = this.#at
    this.#kinds = []
    this.#defined = 0
    this.#room(about)
    this.#value(value)
    return this.#bytes.subarray(this.#start, this.#at)
  }

  inPieces(value: unknown, leastBytes: number, ownForm?: OwnForm): readonly Uint8Array[] {
    const pieces: Uint8Array[] = []
    this.#apart = { leastBytes, pieces }
    const rest = this.whole(value, 0, ownForm)
    return rest.length === 0 ? pieces : [...pieces, rest]
  }

  *inSlices(
    value: unknown,
    about: number,
    ownForm: OwnForm,
    { sliceBytes, isLarge }: Slices,
  ): Generator<undefined, Uint8Array> {
    this.#ownForm = ownForm
    this.#room(about)
    const open: Iterator<unknown>[] = [[value].values()]
    let yieldAt = sliceBytes
    while (open.length > 0) {
      const { done, value: item } = open.at(-1)!.next()
      if (done) open.pop()
      else if (typeof item === 'object' && item !== null && isLarge(item)) open.push(this.#open(item))
      else this.#value(item)
      if (this.#at < yieldAt) continue
      yield
      yieldAt = this.#at + sliceBytes
    }
    return this.#bytes.subarray(0, this.#at)
  }

  /** Writes the head of a container as `#object` does, and gives the values that follow it. Writes any other object whole. */
  *#open(value: object): Generator<unknown, void> {
    const isList = Array.isArray(value)
    const isRecord = typeOf(value) === Object
    const form = isRecord || (isList && !value.includes(undefined)) ? undefined : this.#ownForm?.(value)
    if (form !== undefined) {
      this.#head(TAG, form[0])
      yield form[1]
    } else if (isList) {
      this.#head(LIST, value.length)
      yield* value
    } else if (isRecord) {
      const keys = Object.keys(value)
      const kind = this.#kinds.findIndex((known) => areSame(known, keys))
      if (kind < 0) this.#define(keys)
      else this.#repeat(kind, keys)
      for (const key of keys) yield value[key as keyof object]
    } else if (value instanceof Map) {
      this.#head(MAP, value.size)
      for (const pair of value) yield* pair
    } else if (value instanceof Set) {
      this.#head(TAG, SET_TAG)
      yield [...value]
    } else this.#object(value)
  }

  #value(value: unknown): void {
    if (typeof value === 'string') this.#text(value)
    else if (typeof value === 'number') this.#number(value)
    else if (value === null) this.#byte(NULL)
    else if (typeof value === 'object') this.#object(value)
    else if (typeof value === 'boolean') this.#byte(value ? TRUE : FALSE)
    else if (value === undefined) this.#byte(UNDEFINED)
    else if (typeof value === 'bigint') this.#bigint(value)
    else throw new Error(`a ${typeof value} is not plain data`)
  }

  #object(value: object): void {
    if (Array.isArray(value)) return this.#list(value)
    const type = typeOf(value)
    if (type === Buffer) this.#byteString(value as Buffer)
    else if (type === Object) this.#record(value, true)
    else this.#instance(asOfHere(value))
  }

  #instance(value: object): void {
    if (ArrayBuffer.isView(value)) this.#binary(value)
    else if (value instanceof Map) this.#map(value)
    else if (value instanceof Set) this.#tagged(SET_TAG, [...value])
    else if (types.isDate(value)) this.#date(value.getTime() / 1000)
    else if (!this.#own(value)) this.#record(value)
  }

  #list(list: readonly unknown[]): void {
    if (list.includes(undefined) && this.#own(list)) return
    const { length } = list
    this.#head(LIST, length)
    // A run of blocks gets its room at once, or the buffer would be copied again and again while it grows.
    if (length > 1 && list[0] instanceof Uint8Array && !this.#apart) this.#room(list.reduce(withBytes, 0))
    for (let index = 0; index < length; index++) this.#value(list[index])
  }

  #map(map: ReadonlyMap<unknown, unknown>): void {
    if (this.#ownForm === undefined) this.#head(TAG, MAP_TAG)
    this.#head(MAP, map.size)
    for (const [key, item] of map) {
      this.#value(key)
      this.#value(item)
    }
  }

  /** The first object with these keys defines a tag for them. Later ones have that tag, and only their values. */
  #record(record: object, isOrdinary = false): void {
    const keys = Object.keys(record)
    if (this.#ownForm === undefined) return this.#pairs(record, keys)
    const kinds = this.#kinds
    let written = 0
    let kind = 0
    while (kind < kinds.length && !areSame(kinds[kind]!, keys)) kind++
    if (kind < kinds.length) {
      this.#repeat(kind, keys)
      if (isOrdinary && keys.length <= FEW_KEYS) written = this.#fields(record, keys)
    } else this.#define(keys)
    while (written < keys.length) this.#value(record[keys[written++] as keyof object])
  }

  #pairs(record: object, keys: readonly string[]): void {
    this.#head(MAP, keys.length)
    for (const key of keys) {
      this.#text(key)
      this.#value(record[key as keyof object])
    }
  }

  /** V8 reads fields in a `for…in` loop without a lookup. Returns how many it wrote: all, unless a getter deleted one. */
  #fields(record: object, keys: readonly string[]): number {
    let written = 0
    for (const key in record) {
      if (key !== keys[written]) break
      this.#value(record[key as keyof object])
      written++
    }
    return written
  }

  #repeat(kind: number, keys: readonly string[]): void {
    this.#head(TAG, FIRST_RECORD + kind)
    this.#head(LIST, keys.length)
  }

  #define(keys: readonly string[]): void {
    const kind = this.#defined++ % RECORDS
    this.#kinds[kind] = keys
    this.#head(TAG, DEFINITION)
    this.#head(LIST, 2 + keys.length)
    this.#head(WHOLE, FIRST_RECORD + kind)
    this.#list(keys)
  }

  /** False if the value has no form of our own. Then nothing is written. */
  #own(value: object | string): boolean {
    const form = this.#ownForm?.(value)
    if (form !== undefined) this.#tagged(...form)
    return form !== undefined
  }

  #tagged(tag: number, content: unknown): void {
    this.#head(TAG, tag)
    this.#value(content)
  }

  #text(text: string): void {
    if (text.length <= SHORT_TEXT ? this.#shortAscii(text) : text.length < 0x100 && this.#ascii(text)) return
    // Half of a surrogate pair is no text in UTF-8.
    if (!text.isWellFormed() && this.#own(text)) return
    const length = Buffer.byteLength(text)
    this.#head(TEXT, length)
    this.#room(length)
    this.#at += this.#bytes.write(text, this.#at)
  }

  /** For texts whose length takes one byte. False if the text has other characters. Then nothing is written. */
  #ascii(text: string): boolean {
    const { length } = text
    // With less room, a character of several bytes could be left out, and the count would be right by chance.
    this.#room(2 + 3 * length)
    const at = this.#at
    if (this.#bytes.write(text, at + 2) !== length) return false
    this.#view.setUint16(at, (((TEXT << 5) | IN_1) << 8) | length)
    this.#at = at + 2 + length
    return true
  }

  /** The same for texts whose length is in their first byte. */
  #shortAscii(text: string): boolean {
    const { length } = text
    this.#room(1 + length)
    const bytes = this.#bytes
    const at = this.#at
    for (let index = 0; index < length; index++) {
      const code = charCodeAt.call(text, index)
      if (code >= 0x80) return false
      bytes[at + 1 + index] = code
    }
    bytes[at] = (TEXT << 5) | length
    this.#at = at + 1 + length
    return true
  }

  #binary(view: ArrayBufferView): void {
    const tag = ARRAY_TAGS.get(typeOf(view))
    if (tag !== undefined) this.#head(TAG, tag)
    this.#byteString(
      view instanceof Uint8Array ? view : new Uint8Array(view.buffer, view.byteOffset, view.byteLength),
    )
  }

  #byteString(bytes: Uint8Array): void {
    this.#head(BYTES, bytes.length)
    if (this.#apart !== undefined && bytes.length >= this.#apart.leastBytes) {
      this.#apart.pieces.push(this.#bytes.subarray(this.#start, this.#at), bytes)
      this.#start = this.#at
      return
    }
    this.#room(bytes.length)
    this.#bytes.set(bytes, this.#at)
    this.#at += bytes.length
  }

  #number(value: number): void {
    if (Object.is(value, -0)) this.#float(value)
    else if (isCount(value)) this.#head(WHOLE, value)
    else if (Number.isInteger(value) && isCount(-1 - value)) this.#head(NEGATIVE, -1 - value)
    else this.#float(value)
  }

  #float(value: number): void {
    this.#byte(FLOAT_64)
    this.#view.setFloat64(this.#at, value)
    this.#at += 8
  }

  #date(seconds: number): void {
    this.#head(TAG, DATE_TAG)
    if (!isCount(seconds)) return this.#float(seconds)
    this.#byte(IN_4)
    this.#at = this.#bytes.writeUInt32BE(seconds, this.#at)
  }

  #bigint(value: bigint): void {
    const count = value < 0n ? -1n - value : value
    if (value >= LONG || value <= -LONG) {
      const hex = count.toString(16)
      const digits = Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex')
      return this.#tagged(value < 0n ? LONG_NEGATIVE_TAG : LONG_TAG, digits)
    }
    this.#byte(((value < 0n ? NEGATIVE : WHOLE) << 5) | IN_8)
    this.#at = this.#bytes.writeBigUInt64BE(count, this.#at)
  }

  #head(major: number, count: number): void {
    if (count < IN_1) return this.#byte((major << 5) | count)
    const short = count < 0x100 ? IN_1 : count < 0x10000 ? IN_2 : IN_4
    const length = 1 << (short - IN_1)
    this.#byte((major << 5) | short)
    // This always writes four bytes. The next item overwrites the unused ones.
    this.#view.setUint32(this.#at, count << (32 - 8 * length))
    this.#at += length
  }

  /** The first byte of an item. Makes room for the number that may follow it. */
  #byte(byte: number): void {
    this.#room(LONGEST_HEAD)
    this.#bytes[this.#at++] = byte
  }

  #room(more: number): void {
    if (this.#at + more > this.#bytes.length) this.#move(more)
  }

  /** Continues in a new buffer. Results in the old one stay as they are. */
  #move(more: number): void {
    const written = this.#at - this.#start
    const needed = written + more
    const length = needed <= SHARED_BYTES / 2 ? SHARED_BYTES : needed + written + SHARED_BYTES
    const bytes = Buffer.allocUnsafeSlow(length)
    this.#bytes.copy(bytes, 0, this.#start, this.#at)
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer)
    this.#start = 0
    this.#at = written
  }
}

const withBytes = (sum: number, item: unknown): number =>
  item instanceof Uint8Array ? sum + 2 * LONGEST_HEAD + item.length : sum

/** Whether a number is whole, and fits into four bytes without a sign. */
const isCount = (value: number): boolean => value >>> 0 === value

function areSame(some: readonly string[], others: readonly string[]): boolean {
  if (some.length !== others.length) return false
  for (let at = 0; at < some.length; at++) if (some[at] !== others[at]) return false
  return true
}
