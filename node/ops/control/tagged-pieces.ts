// Tagged JSON (tagged.ts) for values of any size. Small parts go through `JSON.stringify` and `readJson`, and only the
// containers around them are written and read here. So no text has the whole value, and no list all numbers of a typed array.

import { types } from 'node:util'
import { isBytes, isError } from '../../../checkpoint/realms.ts'
import { isPlain } from '../../../checkpoint/records/patches.ts'
import { PIECE_BYTES, weigh } from '../../../checkpoint/records/pieces.ts'
import { type JsonPath, KEY_TWICE, NOT_JSON, UnfitJson } from '../../api/read-json.ts'
import {
  checkDepth,
  isList,
  isObject,
  isPlainText,
  type JsonRun,
  parseJson,
  runsIn,
  splitMember,
} from './json-bytes.ts'
import {
  BINARY_TAGS,
  contentOfError,
  escapedKey,
  fromMembers,
  fromPart,
  fromTagged,
  rethrowAt,
  type TaggedMember,
  toTagged,
} from './tagged.ts'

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
  else if (types.isArrayBuffer(value))
    yield* between('{"$ArrayBuffer":"', slicesOfBase64(new Uint8Array(value), size), '"}')
  else if (isError(value)) yield* between('{"$Error":', taggedPieces(contentOfError(value), size), '}')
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

/** `fromTagged` for JSON without spaces around it, in parts of about `size` bytes. Throws UnfitJson. */
export function parseTagged(json: Buffer, size = PIECE_BYTES): unknown {
  try {
    if (json.length > size) checkDepth(json)
    return parsePart(json, size)
  } catch (error) {
    throw asUnfit(error)
  }
}

const asUnfit = (error: unknown): unknown =>
  error instanceof SyntaxError ? new UnfitJson({ ...NOT_JSON, path: [] }) : error

function parsePart(json: Buffer, size: number): unknown {
  if (json.length <= size || !(isList(json) || isObject(json))) return fromTagged(parseJson(json))
  const runs = runsIn(json, size)
  if (isList(json))
    return runs.flatMap((run) =>
      run.isSingle
        ? [within([run.first], () => parsePart(run.json, size))]
        : inRun(run, 0, () => fromTagged(parseJson(run.json, '[]'))),
    )
  const [tag, content] = runs.length === 1 && runs[0]!.isSingle ? splitMember(runs[0]!.json) : []
  const array = tag !== undefined && BINARY_TAGS.has(tag) ? parseBinary(tag, content!, size) : undefined
  if (array !== undefined) return array
  const members = runs.flatMap((run) => membersIn(run, size))
  // `readJson` has seen only the keys of one run at a time.
  const keys = new Set<string>()
  const [twice] = members.find(([key]) => keys.size === keys.add(key).size) ?? []
  if (twice !== undefined) throw new UnfitJson({ ...KEY_TWICE, path: [twice] })
  return fromMembers(members)
}

/** Reads the part of a value at `path`. */
function within<Value>(path: JsonPath, read: () => Value): Value {
  try {
    return read()
  } catch (error) {
    return rethrowAt(asUnfit(error), ...path)
  }
}

/** An error of `read` counts the items from the start of the run, in this `step` of its path. It gets their index in the list. */
function inRun<Value>({ first }: JsonRun, step: number, read: () => Value): Value {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof UnfitJson)) throw error
    const path = error.fault.path.map((each, at) => (at === step ? Number(each) + first : each))
    throw new UnfitJson({ ...error.fault, path, line: undefined })
  }
}

function membersIn({ json, isSingle }: JsonRun, size: number): readonly TaggedMember[] {
  if (!isSingle) return Object.entries(objectOf(json)).map(([key, item]) => [key, fromPart(item, key)])
  const [key, value] = splitMember(json)
  objectOf(Buffer.from(`${JSON.stringify(key)}:0`)) // The key passes the same checks as those of a run.
  return [[key, within([key], () => parsePart(value, size))]]
}

const objectOf = (members: Buffer): object => within([], () => parseJson(members, '{}') as object)

/** Makes a typed array of each part of `content`, and joins those. Undefined if `content` cannot be cut. */
function parseBinary(tag: string, content: Buffer, size: number): unknown {
  if (tag === '$ArrayBuffer' && !isPlainText(content)) return undefined
  const parts: NodeJS.TypedArray[] = []
  const add = (part: unknown): number => {
    const array = fromTagged({ [tag]: part }) as NodeJS.TypedArray | ArrayBuffer
    return parts.push(types.isArrayBuffer(array) ? new Uint8Array(array) : array)
  }
  const itemsOf = ({ json }: JsonRun): unknown => within([tag], () => parseJson(json, '[]'))
  if (isList(content)) for (const run of runsIn(content, size)) inRun(run, 1, () => add(itemsOf(run)))
  // Padding before the end would pass at the end of a part.
  else if (isPlainText(content) && !content.subarray(0, -3).includes('='))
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
  if (tag === '$ArrayBuffer') return whole.buffer
  return Buffer.isBuffer(first)
    ? Buffer.from(whole.buffer)
    : Reflect.construct(first.constructor, [whole.buffer])
}
