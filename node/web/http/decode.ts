// Reads what clients send. Each function returns plain data of a bounded size, or throws RequestRefused.
// It takes time in proportion to its input.

import { unflatten } from 'devalue'
import { COLLIDING, collide } from '../../../checkpoint/collisions.ts'
import { type ErrorKind, rethrowUnless } from '../../../checkpoint/expected-errors.ts'
import { builtInNamed, builtInOf } from '../../../checkpoint/records/built-ins.ts'
import { numberRange } from '../../../checkpoint/records/call-table.ts'
import { isPlain } from '../../../checkpoint/records/patches.ts'
import { count, object, optional, text, variants, WrongShape, where } from '../../../checkpoint/shapes.ts'
import { temporal } from '../../../checkpoint/temporal.ts'
import { decoderFor } from '../../../checkpoint/text.ts'
import { readJson, UnfitJson } from '../../api/read-json.ts'
import type { CallSession } from '../../kernel/call/internal-options.ts'
import { isObject } from '../../kernel/draft/diff.ts'
import { hasHeapFor } from '../../ports/heap.ts'
import { gatewayFull, RequestRefused } from './problems.ts'
import { type ClientMessage, MAX_LINE, SESSION_HEADER, SESSION_ID } from './protocol.ts'

export type Encoding = 'json' | 'devalue'

/** Schemas recurse. This also ends a cycle. */
export const MAX_DEPTH = 64
/** Shared parts let a short text stand for millions of values, each of which a schema would visit. */
const VALUES_PER_CHARACTER = 32
/** The memory that one character of a body can take when it is decoded: `{},` has three. */
const MOST_PER_CHARACTER = 24
/** The memory for each comma, colon or opening bracket, which a value needs. `["Map"],` has two, and makes an empty Map. */
const MOST_PER_MARK = 96
/** The most BigInts, and digits of each. Long ones are slow to read, and many with one hash make a Set slow. */
export const MAX_BIG = 1000
/** The characters of all RegExps of a value. They are made before a schema sees them, and one `\p{RGI_Emoji}` takes milliseconds. */
const MAX_PATTERNS = 256
/** The characters of a URL. The time for its host name grows with the square of their number. */
const MAX_URL = 16_384
/** What devalue may build: only what the mesh can store. */
const TAGS = /^(Date|Map|Set|BigInt|null|ArrayBuffer|\w+Array|BuiltIn)$/
/** How devalue begins a list with many holes. */
const SPARSE = -7
/** About the memory of a value, and of an empty place in an object with numbers as keys. */
const VALUE_BYTES = 16
const SLOT_BYTES = 12
/** About the memory of a Temporal value, a URL, a RegExp, an ArrayBuffer or an error, without its data. */
const BUILT_IN_BYTES = 256
/** Beyond this key, or after such a gap, V8 wastes no slots. */
const MAX_SLOT = 5000
const MAX_GAP = 1040
const NOT_DEVALUE = 'This was not written by devalue.'

const bad = (detail: string): RequestRefused => new RequestRefused('BAD_REQUEST', detail)

/** Code that copies such a key into an object would write to a prototype. */
const protoKey = (): RequestRefused => bad('No key may be __proto__.')

export const tooLarge = (maxBytes: number): RequestRefused =>
  new RequestRefused('TOO_LARGE', `Send at most ${maxBytes} bytes.`)

export function checkLength(what: string, text: string, most: number): void {
  if (text.length > most) throw new RequestRefused('TOO_LARGE', `${what} has at most ${most} characters.`)
}

const tooDeep = (): RequestRefused =>
  new RequestRefused('TOO_LARGE', `A value contains itself, or has more than ${MAX_DEPTH} levels.`)

/** Refuses the request with `detail` if `read` throws an error of one of the `kinds`. */
function attempt<Value>(read: () => Value, detail: string, ...kinds: readonly ErrorKind[]): Value {
  try {
    return read()
  } catch (error) {
    rethrowUnless(error, ...kinds)
    throw bad(detail)
  }
}

export function decodeText(bytes: Uint8Array): string {
  const decoder = decoderFor(bytes)
  return attempt(() => decoder.decode(bytes), 'Send UTF-8.', TypeError)
}

function plainJsonIn(body: string): unknown {
  try {
    return readJson(body)
  } catch (error) {
    if (!(error instanceof UnfitJson)) throw error
    throw error.code === 'TOO_LARGE' ? tooDeep() : bad(`Line ${error.fault.line}: ${error.message}.`)
  }
}

/** The members of each Set, and the keys and values of each Map in turn. They are put in once they have been checked. */
type CollectionContents = Map<object, unknown[]>

/** `bytes`: about what the value takes in memory, if no part is shared. */
export function decodeValue(
  body: string,
  encoding: Encoding,
  maxBytes: number,
): { readonly value: unknown; readonly bytes: number } {
  if (!hasHeapFor(body.length * MOST_PER_CHARACTER, () => weightOf(body))) throw gatewayFull() // [full-heap-admits-nothing-large]
  const contents: CollectionContents = new Map()
  const maxValues = body.length * VALUES_PER_CHARACTER
  const maxSlots = Math.min(maxBytes, 8 * maxValues) + MAX_SLOT
  const value =
    encoding === 'json'
      ? plainJsonIn(body)
      : ofTable(
          attempt(() => JSON.parse(body), NOT_DEVALUE, SyntaxError),
          contents,
          maxSlots,
          maxBytes,
        )
  const bytes = checkPlain(value, contents, { maxValues, maxBytes, maxSlots })
  return { value, bytes: Math.max(bytes, body.length) }
}

/** The most memory that a body takes when it is decoded. Long texts take far less than many small values. */
function weightOf(body: string): number {
  let marks = 0
  for (const mark of ',:[{')
    for (let at = body.indexOf(mark); at >= 0; at = body.indexOf(mark, at + 1)) marks++
  return Math.min(2 * body.length + marks * MOST_PER_MARK, body.length * MOST_PER_CHARACTER)
}

function fill(collection: object, items: readonly unknown[]): void {
  const keys = collection instanceof Map ? items.filter((_, at) => at % 2 === 0) : items
  if (collection instanceof Map && keys.includes('__proto__')) throw protoKey()
  if (collide(keys)) throw bad(`A Map or Set has ${COLLIDING}.`)
  for (const [at, key] of keys.entries())
    if (collection instanceof Map) collection.set(key, items[2 * at + 1])
    else if (collection instanceof Set) collection.add(key)
}

/** V8 keeps keys that are small numbers in a list, with a slot for each smaller number: `{ 1000: 0 }` takes 12 kB. */
function slotsOf(keys: readonly unknown[]): number {
  let slots = 0
  for (const key of keys) {
    const index = typeof key === 'string' && key.length <= 4 ? Number(key) : 0
    if (index > slots && index <= MAX_SLOT && index < 1.5 * slots + MAX_GAP) slots = index
  }
  return slots
}

const tooSparse = (): RequestRefused =>
  new RequestRefused('TOO_LARGE', 'Too many objects have numbers as keys. Use Maps, or lists of pairs.')

function ofTable(table: unknown, contents: CollectionContents, maxSlots: number, maxBytes: number): unknown {
  let [bigInts, slots] = [0, 0]
  for (const row of Array.isArray(table) ? table : []) {
    if (typeof row !== 'object' || row === null) continue
    slots += slotsOf(Array.isArray(row) ? (row[0] === 'null' ? row : []) : Object.keys(row))
    if (slots > maxSlots) throw tooSparse()
    if (!Array.isArray(row)) continue
    if (row[0] === SPARSE) throw bad('A list has holes.')
    if (typeof row[0] !== 'string') continue
    if (!TAGS.test(row[0]))
      throw bad(
        'Send only what a state can hold. A Temporal value, a URL or a RegExp needs the client of actor-mesh 0.8 or later.',
      )
    // devalue would take a row in the place of the index, and this loop would not have seen that row.
    if (row[0] === 'BuiltIn' && typeof row[1] !== 'number') throw bad(NOT_DEVALUE)
    if (row[0] === 'BigInt' && typeof row[1] === 'object') throw bad(NOT_DEVALUE)
    if (row[0] === 'BigInt' && (++bigInts > MAX_BIG || String(row[1]).length > MAX_BIG))
      throw new RequestRefused('TOO_LARGE', `Send at most ${MAX_BIG} BigInts, of at most ${MAX_BIG} digits.`)
  }
  const add = (collection: object, ...items: unknown[]): void => {
    if (contents.has(collection)) contents.get(collection)!.push(...items)
    else contents.set(collection, items)
  }
  try {
    const revivers = { BuiltIn: builtInReader(maxBytes) }
    return unflatten(table as unknown[], revivers, { operations: { addValue: add, addEntry: add } })
  } catch (error) {
    if (error instanceof RequestRefused) throw error
    // devalue recurses until the stack ends. Its other refusals share no class.
    throw error instanceof RangeError ? tooDeep() : bad(NOT_DEVALUE)
  }
}

/** Makes the built-ins of one value. Many of them can share their data, so the work for each one counts before it is done. */
function builtInReader(maxBytes: number): (row: unknown) => object {
  let bytes = 0
  let patterns = 0
  return (row) => {
    const [name, ...data] = Array.isArray(row) ? row : []
    const kind = builtInNamed(name)
    if (kind === undefined) throw bad(NOT_DEVALUE)
    for (const item of data)
      bytes += sizeOf(item) + (isObject(item) && isPlain(item) ? Object.keys(item).length : 0)
    if (bytes > maxBytes) throw tooLarge(maxBytes)
    if (name === 'URL' && typeof data[0] === 'string') checkLength('A URL', data[0], MAX_URL)
    if (name === 'RegExp') patterns += sizeOf(data[0])
    if (patterns > MAX_PATTERNS)
      throw new RequestRefused('TOO_LARGE', `Send RegExps of fewer than ${MAX_PATTERNS} characters in all.`)
    const make = () => kind.fromData(data, temporal)
    return attempt(make, `This is no valid ${kind.name}.`, RangeError, SyntaxError, TypeError)
  }
}

/** Visits a shared part as often as it occurs, as schemas and encoders will. Returns the size in memory. */
function checkPlain(
  root: unknown,
  contents: CollectionContents,
  { maxValues, maxBytes, maxSlots }: Record<'maxValues' | 'maxBytes' | 'maxSlots', number>,
): number {
  let [values, bytes, slots] = [0, 0, 0]
  let builtIns = 0
  const visit = (value: unknown, depth: number): void => {
    bytes += sizeOf(value)
    if (depth > MAX_DEPTH) throw tooDeep()
    if (bytes > maxBytes) throw tooLarge(maxBytes)
    if (++values > maxValues) throw new RequestRefused('TOO_LARGE', 'A value repeats its parts too often.')
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return
    if (Object.hasOwn(value, '__proto__')) throw protoKey()
    if (Array.isArray(value)) {
      for (let at = 0; at < value.length; at++) {
        if (!(at in value)) throw bad('A list has holes.')
        visit(value[at], depth + 1)
      }
    } else if (value instanceof Set || value instanceof Map) {
      const items = contents.get(value) ?? []
      for (const item of items) visit(item, depth + 1)
      if (value.size === 0) fill(value, items)
    } else if (builtInOf(value) !== undefined) {
      builtIns++
      for (const item of builtInOf(value)!.toData(value)) visit(item, depth + 1)
    } else {
      const keys = Object.keys(value)
      slots += slotsOf(keys)
      if (slots > maxSlots) throw tooSparse()
      for (const key of keys) {
        visit(key, depth + 1)
        visit(Reflect.get(value, key), depth + 1)
      }
    }
  }
  visit(root, 0)
  return bytes + values * VALUE_BYTES + slots * SLOT_BYTES + builtIns * BUILT_IN_BYTES
}

function sizeOf(value: unknown): number {
  if (typeof value === 'string') return 1 + value.length
  if (typeof value === 'bigint') return value.toString(16).length
  return ArrayBuffer.isView(value) ? 1 + value.byteLength : 1
}

const matching = (pattern: RegExp) =>
  where<string>((value) => typeof value === 'string' && pattern.test(value), `like ${pattern}`)
const ofActor = { type: text(), name: text(), versions: optional(numberRange) }
const isBoolean = where<boolean>((value) => typeof value === 'boolean', 'true or false')
const closeCode = where<number>((value) => count(value) >= 1000 && count(value) <= 4999, 'a close code')

const readMessage = variants<ClientMessage, 'kind'>('kind', {
  hello: {
    session: matching(SESSION_ID),
    token: optional(matching(/^[ -~\xa0-\xff]*$/)),
    readsBuiltIns: optional(isBoolean),
  },
  call: {
    ...ofActor,
    n: count,
    floor: count,
    method: text(),
    key: optional(matching(/^.{1,255}$/)),
    after: optional(count),
  },
  watch: { ...ofActor, id: count, method: text() },
  connect: { ...ofActor, id: count, key: count, attempt: count, wasOpen: isBoolean },
  send: { id: count },
  close: { id: count, code: closeCode, reason: text() },
  refresh: { id: count },
  end: { id: count },
})

/** Leaves the body as it is, so that a bad one fails only its own call. */
export function decodeClientMessage(whole: string): { message: ClientMessage; body: string } {
  const [line = ''] = whole.split('\n', 1)
  if (line.length > MAX_LINE) throw tooLarge(MAX_LINE)
  const message = attempt(
    () => readMessage(JSON.parse(line)),
    'This is not a message of the protocol.',
    SyntaxError,
    WrongShape,
  )
  if (message.kind === 'call') checkFloor(message)
  return { message, body: whole.slice(line.length + 1) }
}

/** The connection that a `send` of our client is for, at less cost than decoding. Undefined for any other text. */
export function peekAtSend(whole: string): number | undefined {
  const id = /^\{"kind":"send","id":(\d+)\}/.exec(whole)?.[1]
  return id === undefined ? undefined : Number(id)
}

const readSession = object<CallSession>({ id: matching(SESSION_ID), n: count, floor: count })

export function decodeSession(header: string): CallSession {
  const [, id, n, floor] = /^([^,]*),(\d+),(\d+)$/.exec(header) ?? []
  const given = { id, n: Number(n), floor: Number(floor) }
  const session = attempt(
    () => readSession(given),
    `Write ${SESSION_HEADER} as <session>,<n>,<floor>.`,
    WrongShape,
  )
  checkFloor(session)
  return session
}

function checkFloor({ n, floor }: Omit<CallSession, 'id'>): void {
  if (floor > n) throw bad('The floor of a call is above its number.')
}

const partsOf = (path: string): string[] =>
  attempt(() => path.split('/').map(decodeURIComponent), 'The path is not percent-encoded.', URIError)

/** `path`: what follows the gateway's own. */
export function decodePath(path: string): { type: string; name: string; method: string } {
  const [, type, name, method, more] = partsOf(path)
  if (type && name && method && more === undefined) return { type, name, method }
  throw new RequestRefused('NOT_FOUND', 'A path ends with /<type>/<name>/<method>.')
}

/** The same for a raw WebSocket. */
export function decodeActorPath(path: string): { type: string; name: string } {
  const [, type, name, more] = partsOf(path)
  if (type && name && more === undefined) return { type, name }
  throw new RequestRefused('NOT_FOUND', 'The path of a WebSocket ends with /<type>/<name>.')
}
