// Checks bytes from outside before they are decoded, so that decoding takes memory and time in proportion to the bytes.
// CBOR itself does not promise that: a list can refer to another one twice, so 150 bytes can make millions of items.
// Tags can build regular expressions, or read the same digits again and again.
//
// cbor-x believes that a tag has the content that belongs to it. It takes `{ length: 4e9 }` for the bytes of a number,
// and the inside of a byte string for the values of an object. So the content of each tag is checked, too.

export const BYTES = 2
export const TEXT = 3
export const LIST = 4
export const MAP = 5
export const TAG = 6
const SIMPLE = 7

const TYPED_ARRAYS = [64, 65, 66, 67, 68, 69, 70, 71, 72, 73, 74, 75, 77, 78, 79, 81, 82, 85, 86]
/** The tags that this project writes, each with the major types of its content. */
const TAGS: ReadonlyMap<number, readonly number[]> = new Map([
  [1, [0, 1, SIMPLE]], // dates
  ...[2, 3, ...TYPED_ARRAYS].map((tag): [number, number[]] => [tag, [BYTES]]), // 2, 3: integers beyond 64 bits
  [258, [LIST]], // sets
  [259, [MAP]], // Maps among objects
  [43_121, [LIST]], // reference-tag.ts
  [43_122, [LIST]], // exact.ts
])
const LAST_PLAIN_TAG = 259

/** The tag of an object that defines its keys: `[tag, keys, ...values]`. Later objects have that tag, and only values. */
export const DEFINITION = 0xdfff
export const FIRST_RECORD = 0xe000
export const RECORDS = 256

/** 500 levels of a user's value, each of which is at most two tags and two lists, plus the structures around it. */
const MAX_DEPTH = 2100

/** A special form of exact.ts begins with tag 51, a list of four items and a list of one. */
const isSpecial = (bytes: Uint8Array, at: number): boolean =>
  bytes[at] === 0xd8 && bytes[at + 1] === 51 && bytes[at + 2] === 0x84 && bytes[at + 3] === 0x81

/** The end of the head of the item at `at`. */
function headEnd(bytes: Uint8Array, at: number): number {
  const short = bytes[at]! & 0x1f
  return at + 1 + (short < 24 ? 0 : 1 << (short - 24))
}

/** The number in that head, if the item has this major type; otherwise NaN. */
function countAt(bytes: Uint8Array, at: number, major: number): number {
  if (at >= bytes.length || bytes[at]! >> 5 !== major) return Number.NaN
  const short = bytes[at]! & 0x1f
  if (short < 24) return short
  if (short > 26) return Number.NaN // our encoders write no length of 8 bytes, and none that is indefinite
  let count = 0
  for (let next = at + 1, end = headEnd(bytes, at); next < end; next++) count = count * 256 + bytes[next]!
  return count
}

/** Whether the item at `at` belongs to the tag. `keys` has the number of keys of each kind of object so far. */
function fits(tag: number, bytes: Uint8Array, at: number, keys: number[]): boolean {
  if (tag < DEFINITION) return TAGS.get(tag)?.includes(bytes[at]! >> 5) === true
  const items = countAt(bytes, at, LIST)
  if (tag !== DEFINITION) return items === keys[tag - FIRST_RECORD]
  const second = headEnd(bytes, at)
  const record = countAt(bytes, second, 0) - FIRST_RECORD
  if (!(record >= 0 && record < RECORDS)) return false
  keys[record] = countAt(bytes, headEnd(bytes, second), LIST)
  return items - 2 === keys[record]
}

/**
 * Whether the bytes are exactly one item, as the encoders here write it. Visits each item once. `special` gets the offsets
 * of special forms, which must not be decoded as they are. Without it, only plain data is accepted.
 */
export function isSound(bytes: Uint8Array, special: number[] | undefined): boolean {
  const { length } = bytes
  /** Items still to come, in the innermost list and in those around it. */
  let left = 1
  const around: number[] = []
  const keys: number[] = []
  let at = 0
  for (;;) {
    while (left === 0) {
      if (around.length === 0) return at === length
      left = around.pop()!
    }
    // Each item takes at least one byte.
    if (left > length - at) return false
    left--
    const first = bytes[at]!
    const major = first >> 5
    if ((first & 0x1f) > 27) return false
    const count = major < BYTES || major === SIMPLE ? 0 : countAt(bytes, at, major)
    at = headEnd(bytes, at) + (major <= TEXT ? count : 0)
    if (Number.isNaN(count) || at > length) return false
    if (major === SIMPLE) {
      if (first < 0xf4 || first === 0xf8) return false
    } else if (major > TEXT) {
      if (major === TAG && count > LAST_PLAIN_TAG && special === undefined) return false
      if (first === 0xd8 && special !== undefined && isSpecial(bytes, at - 2)) special.push(at - 2)
      else if (major === TAG && !fits(count, bytes, at, keys)) return false
      if (around.length === MAX_DEPTH) return false
      around.push(left)
      left = major === LIST ? count : major === MAP ? 2 * count : 1
    }
  }
}

/** The same for messages, invites and facts. Their encoders write no references, no special forms and no records. */
export const isSoundPlain = (bytes: Uint8Array): boolean => isSound(bytes, undefined)
