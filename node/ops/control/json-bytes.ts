// Takes JSON apart without parsing it. A text in JavaScript ends at 512 MiB, and `JSON.parse` needs many times the memory of a
// typed array, so a line with a large state stays in bytes, and only its parts are parsed. The functions here find the
// parts, and check no more than that takes. They throw SyntaxError, and UnfitJson for what they parse.

import { isUtf8 } from 'node:buffer'
import { type JsonPath, MOST_BRACKETS, readJson, TOO_DEEP, UnfitJson } from '../../api/read-json.ts'

const byteOf = (character: string): number => character.charCodeAt(0)
const QUOTE = byteOf('"')
const BACKSLASH = byteOf('\\')
const COMMA = byteOf(',')
const COLON = byteOf(':')
const OPEN_LIST = byteOf('[')
const CLOSE_LIST = byteOf(']')
const OPEN_OBJECT = byteOf('{')
const CLOSE_OBJECT = byteOf('}')
const SPACES: ReadonlySet<number | undefined> = new Set(Array.from(' \t\r\n', byteOf))

/** Neighbouring items of a list, or members of an object, with the commas between them. */
export interface JsonRun {
  readonly json: Buffer
  /** The number of items or members before it. */
  readonly first: number
  readonly isSingle: boolean
}

/** Parses a part that is short enough, between two `brackets` if those are given. */
export function parseJson(json: Buffer, brackets = ''): unknown {
  if (!isUtf8(json)) throw new SyntaxError('no text in UTF-8')
  return readJson(brackets.slice(0, 1) + json.toString() + brackets.slice(1))
}

function trimmed(json: Buffer): Buffer {
  let from = 0
  let to = json.length
  while (SPACES.has(json[from])) from++
  while (to > from && SPACES.has(json[to - 1])) to--
  return json.subarray(from, to)
}

export const isList = (json: Buffer): boolean => json[0] === OPEN_LIST && json.at(-1) === CLOSE_LIST
export const isObject = (json: Buffer): boolean => json[0] === OPEN_OBJECT && json.at(-1) === CLOSE_OBJECT
/** Whether `json` is a text whose bytes between the quotes are its characters. */
export const isPlainText = (json: Buffer): boolean =>
  json[0] === QUOTE && json.indexOf(QUOTE, 1) === json.length - 1 && !json.includes(BACKSLASH)

/** The position of the quote that closes the text which opens at `from`. */
function endOfText(json: Buffer, from: number): number {
  for (let at = json.indexOf(QUOTE, from + 1); at >= 0; at = json.indexOf(QUOTE, at + 1)) {
    let backslashes = 0
    while (json[at - 1 - backslashes] === BACKSLASH) backslashes++
    if (backslashes % 2 === 0) return at
  }
  throw new SyntaxError('a text without an end')
}

/** The position of the comma after the item or member that begins at `from`, or the end of `inner`. */
function endOfItem(inner: Buffer, from: number): number {
  let depth = 0
  for (let at = from; at < inner.length; at++) {
    const byte = inner[at]
    if (byte === QUOTE) at = endOfText(inner, at)
    else if (byte === OPEN_LIST || byte === OPEN_OBJECT) depth++
    else if (byte === CLOSE_LIST || byte === CLOSE_OBJECT) depth--
    else if (byte === COMMA && depth === 0) return at
  }
  if (depth !== 0) throw new SyntaxError('a bracket without its partner')
  return inner.length
}

/** Throws TOO_LARGE for JSON that is deeper than that of any value, before code that recurses runs out of stack. */
export function checkDepth(json: Buffer): void {
  let depth = 0
  for (let at = 0; at < json.length; at++) {
    const byte = json[at]
    if (byte === QUOTE) at = endOfText(json, at)
    else if (byte === CLOSE_LIST || byte === CLOSE_OBJECT) depth--
    else if ((byte === OPEN_LIST || byte === OPEN_OBJECT) && ++depth > MOST_BRACKETS)
      throw new UnfitJson({ ...TOO_DEEP, path: [] })
  }
}

/** Splits a list or an object into runs of about `runBytes`. An item or member that is longer has a run to itself. */
export function runsIn(container: Buffer, runBytes: number): readonly JsonRun[] {
  const inner = trimmed(container.subarray(1, -1))
  const runs: JsonRun[] = []
  let start = 0
  let first = 0
  let items = 0
  const endRun = (end: number): void => {
    const json = trimmed(inner.subarray(start, end))
    if (json.length === 0) throw new SyntaxError('a comma too many')
    runs.push({ json, first, isSingle: items === 1 })
    start = end + 1
    first += items
    items = 0
  }
  for (let from = 0; inner.length > 0 && from <= inner.length;) {
    const end = endOfItem(inner, from)
    if (end - from > runBytes && items > 0) endRun(from - 1)
    items++
    if (end - start >= runBytes || end === inner.length) endRun(end)
    from = end + 1
  }
  return runs
}

export function splitMember(member: Buffer): readonly [key: string, value: Buffer] {
  const end = endOfText(member, 0) + 1
  const rest = trimmed(member.subarray(end))
  if (member[0] !== QUOTE || rest[0] !== COLON) throw new SyntaxError('a member without a key')
  return [parseJson(member.subarray(0, end)) as string, trimmed(rest.subarray(1))]
}

export const itemsIn = (list: Buffer): readonly Buffer[] => runsIn(list, 0).map(({ json }) => json)

/** Parses an object, except for its member `key`, whose value stays in bytes. */
export function parseAround(json: Buffer, key: string): Record<string, unknown> {
  const object = trimmed(json)
  if (!isObject(object)) throw new SyntaxError('no object')
  return Object.fromEntries(
    itemsIn(object)
      .map(splitMember)
      .map(([name, value]) => [name, name === key ? value : parseJson(value)]),
  )
}

/** The line of `json`, from 1, in which the part at `path` begins. If that cannot be found, the line of a part around it. */
export function lineAt(json: Buffer, path: JsonPath): number {
  let part = json
  try {
    for (const step of json.includes('\n') ? path : []) {
      const items = itemsIn(part)
      const found =
        typeof step === 'number' ? items[step] : items.map(splitMember).findLast(([key]) => key === step)?.[1]
      if (found === undefined) break
      part = found
    }
  } catch {
    // The part is no JSON.
  }
  const before = json.subarray(0, part.byteOffset - json.byteOffset)
  let line = 1
  for (let at = before.indexOf('\n'); at >= 0; at = before.indexOf('\n', at + 1)) line++
  return line
}
