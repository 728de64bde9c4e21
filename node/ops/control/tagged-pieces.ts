// Tagged JSON (tagged.ts) for values of any size. Small parts go through `JSON.stringify` and `JSON.parse`, and only the
// containers around them are written and read here. So no text has the whole value, and no list all numbers of a typed array.

import { types } from 'node:util'
import { isBytes } from '../../../checkpoint/realms.ts'
import { isPlain } from '../../../checkpoint/records/patches.ts'
import { PIECE_BYTES, weigh } from '../../../checkpoint/records/pieces.ts'
import { isList, isObject, isPlainText, type JsonRun, parseJson, runsIn, splitMember } from './json-bytes.ts'
import { BINARY_TAGS, escapedKey, fromMembers, fromTagged, type TaggedMember, toTagged } from './tagged.ts'

type Pieces = Generator<string, void>

const textOf = (value: unknown): string => JSON.stringify(toTagged(value))
const withoutBrackets = (value: unknown): string => textOf(value).slice(1, -1)

/** Together, the pieces are the JSON of `toTagged(value)`. `size` is about that of the part of `value` in one piece. */
export function* taggedPieces(value: unknown, size = PIECE_BYTES): Pieces {
  const listOf = (items: Iterable<unknown>): Pieces =>
    joinedRuns(items, size, withoutBrackets, (item) => taggedPieces(item, size))
  if (weigh(value, size) <= size) yield textOf(value)
  else if (typeof value === 'string') yield* between('"', slicesOfText(value, size), '"')
  else if (Array.isArray(value)) yield* between('[', listOf(value), ']')
  else if (types.isMap(value)) yield* between('{"$map":[', listOf(value), ']}')
  else if (types.isSet(value)) yield* between('{"$set":[', listOf(value), ']}')
  else if (isBytes(value))
    yield* between(`{"$${Buffer.isBuffer(value) ? 'Buffer' : 'bytes'}":"`, slicesOfBase64(value, size), '"}')
  else if (types.isTypedArray(value))
    yield* between(`{"$${value[Symbol.toStringTag]}":[`, listOf(value), ']}')
  else if (typeof value === 'object' && value !== null && isPlain(value))
    yield* between('{', membersOf(value, size), '}')
  else yield textOf(value)
}

function* between(before: string, pieces: Pieces, after: string): Pieces {
  yield before
  yield* pieces
  yield after
}

/** A surrogate pair that is cut becomes two escapes, which JSON reads as the same pair. */
function* slicesOfText(text: string, size: number): Pieces {
  for (let at = 0; at < text.length; at += size) yield withoutBrackets(text.slice(at, at + size))
}

/** Only a multiple of three bytes has base64 without padding. */
function* slicesOfBase64(bytes: Uint8Array, size: number): Pieces {
  for (let at = 0; at < bytes.length; at += 3 * size)
    yield Buffer.from(bytes.subarray(at, at + 3 * size)).toString('base64')
}

function membersOf(object: object, size: number): Pieces {
  const members = Object.keys(object)
    .values()
    .map((key): TaggedMember => [key, Reflect.get(object, key)])
  return joinedRuns(
    members,
    size,
    (run) => withoutBrackets(Object.fromEntries(run)),
    ([key, value]) => between(`${JSON.stringify(escapedKey(key))}:`, taggedPieces(value, size), ''),
  )
}

/** Writes `items` with commas between them: small ones in runs of about `size`, and each large one by itself. */
function* joinedRuns<Item>(
  items: Iterable<Item>,
  size: number,
  ofRun: (run: readonly Item[]) => string,
  ofLarge: (item: Item) => Pieces,
): Pieces {
  let comma = ''
  let run: Item[] = []
  let runWeight = 0
  for (const item of items) {
    const weight = weigh(item, size)
    if (run.length > 0 && runWeight + weight > size) {
      yield comma + ofRun(run)
      comma = ','
      run = []
      runWeight = 0
    }
    if (weight > size) {
      yield* between(comma, ofLarge(item), '')
      comma = ','
    } else {
      run.push(item)
      runWeight += weight
    }
  }
  if (run.length > 0) yield comma + ofRun(run)
}

/** `fromTagged` for JSON without spaces around it, in parts of about `size` bytes. Throws BAD_INPUT or SyntaxError. */
export function parseTagged(json: Buffer, size = PIECE_BYTES): unknown {
  if (json.length <= size || !(isList(json) || isObject(json))) return fromTagged(parseJson(json))
  const runs = runsIn(json, size)
  if (isList(json))
    return runs.flatMap((run) =>
      run.isSingle ? [parseTagged(run.json, size)] : fromTagged(parseJson(run.json, '[]')),
    )
  const [tag, content] = runs.length === 1 && runs[0]!.isSingle ? splitMember(runs[0]!.json) : []
  const array = tag !== undefined && BINARY_TAGS.has(tag) ? parseBinary(tag, content!, size) : undefined
  return array ?? fromMembers(runs.flatMap((run) => membersIn(run, size)))
}

function membersIn({ json, isSingle }: JsonRun, size: number): readonly TaggedMember[] {
  if (!isSingle)
    return Object.entries(parseJson(json, '{}') as object).map(([key, item]) => [key, fromTagged(item)])
  const [key, value] = splitMember(json)
  return [[key, parseTagged(value, size)]]
}

/** Makes a typed array of each part of `content`, and joins those. Undefined if `content` cannot be cut. */
function parseBinary(tag: string, content: Buffer, size: number): unknown {
  const parts: NodeJS.TypedArray[] = []
  const add = (part: unknown): number => parts.push(fromTagged({ [tag]: part }) as NodeJS.TypedArray)
  if (isList(content)) for (const { json } of runsIn(content, size)) add(parseJson(json, '[]'))
  else if (isPlainText(content))
    for (let at = 1, end = content.length - 1; at < end; at += 4 * size)
      add(content.toString('latin1', at, Math.min(at + 4 * size, end)))
  const [first] = parts
  if (first === undefined) return undefined
  const whole = new Uint8Array(parts.reduce((sum, { byteLength }) => sum + byteLength, 0))
  let at = 0
  for (const { buffer, byteOffset, byteLength } of parts) {
    whole.set(new Uint8Array(buffer, byteOffset, byteLength), at)
    at += byteLength
  }
  return Buffer.isBuffer(first)
    ? Buffer.from(whole.buffer)
    : Reflect.construct(first.constructor, [whole.buffer])
}
