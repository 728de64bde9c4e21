// What a record says about a change of state. A patch is a tree that follows the state down to what has changed:
//
//     [VALUE, value]                       the value is replaced
//     [KEYS, removed, key, patch, …]       an object, Map or Set loses the keys `removed`. Then the others are patched,
//                                          and new ones go to the end. The value of a Set's key is `true`.
//     [PIECES, pieces, index, patch, …]    a list's items are patched, and then it is put together from the pieces.
//                                          Text and binary data have only pieces.
//     [ENTRIES, patch]                     a Map or Set is patched as a list, because no record can name an object that
//                                          is a key. A Map's list is key, value, key, value…
//
// A piece is a range of the old value as two numbers, `from, to`, or something to insert. So dropping the oldest of 1,000
// messages and adding one is `[PIECES, [1, 1000, [message]]]`.
//
// Browsers apply the patches of watches with this file, so it imports nothing and uses nothing of Node.js.

export const VALUE = 0
export const KEYS = 1
export const PIECES = 2
export const ENTRIES = 3

export type Patch =
  | readonly [kind: typeof VALUE, value: unknown]
  | readonly [kind: typeof KEYS, removed: readonly unknown[], ...members: unknown[]]
  | readonly [kind: typeof PIECES, pieces: readonly unknown[], ...items: unknown[]]
  | readonly [kind: typeof ENTRIES, patch: Patch]

export type Collection = Map<unknown, unknown> | Set<unknown>
export type Binary = NodeJS.TypedArray

/** An object without a class of its own. */
export function isPlain(value: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(value)
  if (prototype === Object.prototype || prototype === null) return true
  // While a call runs, the new objects of its state inherit through a proxy.
  return Object.hasOwn(prototype, 'constructor') && prototype.constructor === Object
}

const isBinary = (value: unknown): value is Binary => ArrayBuffer.isView(value) && 'length' in value

/** The list that {@link ENTRIES} patches. */
export const entriesOf = (collection: Collection): unknown[] =>
  collection instanceof Set ? [...collection] : [...collection].flat()

/** A container with the same members. A list keeps its holes, and an object its lack of a prototype. */
export function shallowCopy<Container extends object>(container: Container): Container
export function shallowCopy(container: object): object {
  if (Array.isArray(container)) return container.slice()
  if (container instanceof Map) return new Map(container)
  if (container instanceof Set) return new Set(container)
  return Object.getPrototypeOf(container) === null
    ? Object.assign(Object.create(null), container)
    : { ...container }
}

/** The containers that {@link patched} may change in place. */
export interface Owned extends WeakSet<object> {
  /** Makes the container that is changed in place of one that is not owned. Default: {@link shallowCopy}. */
  copyOf?(container: object): object
}

/**
 * Applies a patch in place, and returns the new value. With `owned`, only the containers in that set are changed: any other is
 * copied first, and the copy joins `owned`. Throws if the patch does not fit, which it may not if it comes from another peer.
 */
export function patched(value: unknown, patch: Patch, owned?: Owned): unknown {
  if (!Array.isArray(patch)) throw misfit()
  if (patch[0] === VALUE) return patch[1]
  if (!Array.isArray(patch[1])) throw misfit()
  if (typeof value === 'string' && patch[0] === PIECES) return patchedText(value, patch[1])
  if (isBinary(value) && patch[0] === PIECES) return patchedBinary(value, patch[1], owned)
  if (typeof value !== 'object' || value === null) throw misfit()
  if (value instanceof ArrayBuffer && patch[0] === PIECES)
    return patchedBinary(new Uint8Array(value), patch[1], new WeakSet()).buffer
  const isCollection = value instanceof Map || value instanceof Set
  if (isCollection && patch[0] === ENTRIES) return patchedEntries(value, patch[1], owned)
  const fits = Array.isArray(value)
    ? patch[0] === PIECES
    : patch[0] === KEYS && (isCollection || isPlain(value))
  if (!fits || hasRepeats(patch)) throw misfit()
  const own = owned === undefined || owned.has(value) ? value : (owned.copyOf?.(value) ?? shallowCopy(value))
  if (own !== value) owned?.add(own)
  if (Array.isArray(own)) patchList(own, patch, owned)
  else if (own instanceof Map || own instanceof Set) patchCollection(own, patch, owned)
  else patchRecord(own as Record<string, unknown>, patch, owned)
  return own
}

const misfit = (): Error => new Error('a record has a change that does not fit the state')

/**
 * Changing a member may take time in proportion to its size. So a short hostile patch must not change one member again and again.
 */
function hasRepeats(patch: Patch): boolean {
  if (patch.length <= 4) return false
  const keys: unknown[] = []
  for (let at = 2; at < patch.length; at += 2)
    if ((patch[at + 1] as Patch | undefined)?.[0] !== VALUE) keys.push(patch[at])
  return keys.length > 1 && new Set(keys).size < keys.length
}

function patchRecord(record: Record<string, unknown>, patch: Patch, owned?: Owned): void {
  for (const key of patch[1] as readonly string[]) delete record[key]
  for (let at = 2; at < patch.length; at += 2) {
    const key = patch[at]
    if (typeof key !== 'string' || key === '__proto__') throw misfit()
    record[key] = patched(Object.hasOwn(record, key) ? record[key] : undefined, patch[at + 1] as Patch, owned)
  }
}

function patchCollection(collection: Collection, patch: Patch, owned?: Owned): void {
  for (const key of patch[1] as readonly unknown[]) collection.delete(key)
  for (let at = 2; at < patch.length; at += 2) {
    const key = patch[at]
    if (collection instanceof Set) collection.add(key)
    else collection.set(key, patched(collection.get(key), patch[at + 1] as Patch, owned))
  }
}

function patchedEntries(collection: Collection, patch: Patch, owned?: Owned): Collection {
  const entries = patched(entriesOf(collection), patch, owned)
  if (!Array.isArray(entries)) throw misfit()
  if (collection instanceof Set) return new Set(entries)
  const map = new Map()
  for (let at = 0; at < entries.length; at += 2) map.set(entries[at], entries[at + 1])
  return map
}

/** A range of the old value, or of something to insert. */
interface PatchSlice<Items> {
  readonly items: Items
  readonly from: number
  readonly to: number
}

/**
 * Throws if ranges overlap. An item that is used twice would be in two places of the state, and a few records could make
 * gigabytes.
 */
function spansOf<Items extends { readonly length: number }>(
  old: Items,
  pieces: readonly unknown[],
  isInserted: (piece: unknown) => boolean,
): readonly PatchSlice<Items>[] {
  const spans: PatchSlice<Items>[] = []
  const kept: PatchSlice<Items>[] = []
  for (let at = 0; at < pieces.length; at++) {
    const piece = pieces[at]
    if (isInserted(piece)) spans.push({ items: piece as Items, from: 0, to: (piece as Items).length })
    else {
      const span = { items: old, from: piece as number, to: pieces[++at] as number }
      kept.push(span)
      spans.push(span)
    }
  }
  let end = 0
  for (const { from, to } of kept.sort((a, b) => a.from - b.from)) {
    if (!Number.isInteger(from) || !Number.isInteger(to) || from < end || to < from) throw misfit()
    end = to
  }
  if (end > old.length) throw misfit()
  return spans
}

function patchedText(text: string, pieces: readonly unknown[]): string {
  const spans = spansOf(text, pieces, (piece) => typeof piece === 'string')
  return spans.reduce((whole, { items, from, to }) => whole + items.slice(from, to), '')
}

/** By buffer, how many records or workers are still reading its bytes. No patch changes such a buffer [lent-bytes-stay]. */
export const lentBuffers = new WeakMap<ArrayBufferLike, number>()

/** Works in place if no item moves. Otherwise a replay would copy megabytes for each record that has changed one number. */
function patchedBinary(old: Binary, pieces: readonly unknown[], owned?: Owned): Binary {
  const spans = spansOf(old, pieces, isBinary)
  let isInPlace = (owned === undefined || owned.has(old)) && !lentBuffers.get(old.buffer)
  let length = 0
  for (const { items, from, to } of spans) {
    if (items === old && from !== length) isInPlace = false
    length += to - from
  }
  // Uses `Symbol.species`, because Buffer's constructor is deprecated.
  const Type: Uint8ArrayConstructor = Reflect.get(old.constructor, Symbol.species)
  const whole = isInPlace && length === old.length ? old : new Type(length)
  let at = 0
  for (const { items, from, to } of spans) {
    if (items !== whole) (whole as Uint8Array).set(items.subarray(from, to) as Uint8Array, at)
    at += to - from
  }
  owned?.add(whole)
  return whole
}

/** With more pieces, one pass over the list is cheaper than a `splice` for each. */
const FEW_PIECES = 8
const FEW_ITEMS = 10_000

/** Whether `items` can be spread into the arguments of `splice`: they must fit on the stack, and have no holes. */
export const canSpread = (items: readonly unknown[]): boolean =>
  items.length <= FEW_ITEMS && items.findIndex((_, at) => !(at in items)) < 0

function patchList(list: unknown[], patch: Patch, owned?: Owned): void {
  for (let at = 2; at < patch.length; at += 2) {
    const index = patch[at] as number
    if (!Number.isInteger(index) || index < 0 || index >= list.length) throw misfit()
    list[index] = patched(list[index], patch[at + 1] as Patch, owned)
  }
  const spans = spansOf(list, patch[1] as readonly unknown[], Array.isArray)
  if (spans.length <= FEW_PIECES && canSplice(list, spans)) spliceInto(list, spans)
  else rebuild(list, spans)
}

/** `splice` cannot reorder the ranges of `list`, and takes what is inserted as arguments. */
function canSplice(list: unknown[], spans: readonly PatchSlice<unknown[]>[]): boolean {
  let end = 0
  for (const { items, from, to } of spans) {
    if (items === list ? from < end : !canSpread(items)) return false
    if (items === list) end = to
  }
  return true
}

/** Works from the end of `list`, so that the indexes of the earlier spans stay valid. */
function spliceInto(list: unknown[], spans: readonly PatchSlice<unknown[]>[]): void {
  let end = list.length
  let inserted: unknown[] = []
  const replaceFrom = (start: number): void => {
    if (start === 0 && end === 1 && inserted.length === 0)
      list.shift() // V8 moves no items for this.
    else if (start < end || inserted.length > 0) list.splice(start, end - start, ...inserted)
    inserted = []
  }
  for (const { items, from, to } of spans.toReversed()) {
    if (items !== list) inserted = items.concat(inserted)
    else {
      replaceFrom(to)
      end = from
    }
  }
  replaceFrom(0)
}

function rebuild(list: unknown[], spans: readonly PatchSlice<unknown[]>[]): void {
  const parts = spans.map(({ items, from, to }) => items.slice(from, to))
  list.length = 0
  for (const part of parts)
    for (let at = 0; at < part.length; at++) {
      if (at in part) list.push(part[at])
      else list.length++
    }
}
