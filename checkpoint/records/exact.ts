// Some values would change on their way through CBOR or cbor-x. They are written in a special form that keeps them as
// they are.

import { isBytes } from '../realms.ts'

/** What the plain value lacks. */
type Note =
  | readonly ['-0']
  | readonly ['text', units: Uint8Array]
  | readonly ['holes', ...indexes: number[]]
  | readonly ['keys', ...keys: unknown[]]

export type Special = readonly [Note, plain: unknown]

/**
 * The content of the special form's tag: a table of packed CBOR, whose value does not refer to the table. So other
 * readers of CBOR get the nearest plain value.
 */
export const contentOfSpecial = ([note, plain]: Special): readonly unknown[] => [[note], [], [], plain]

const LONGEST = 2n ** 64n
/**
 * Holes in one list. With more of them, the index was probably meant as a key, and everybody who reads the list has to
 * visit them all.
 */
export const MAX_HOLES = 10_000

export const holesIn = (list: readonly unknown[]): number => list.length - Object.keys(list).length

/** Such a number is written as bytes with a tag. */
export const isLong = (value: bigint): boolean => value >= LONGEST || value <= -LONGEST
/** The encoder of cbor-x gives other objects the wrong keys after one with `__keys__`. */
export const isTaken = (key: string): boolean => key === '__keys__' || !key.isWellFormed()

/** An object without a class of its own. */
export function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null
}

/** For an object with a key that {@link isTaken}. */
export function specialRecord(record: object): Special {
  const given = Object.keys(record)
  const keys = new Set(given)
  const plain = Object.entries(record).map(([key, item], at) => {
    if (!isTaken(key)) return [key, item]
    let other = key.toWellFormed()
    while (keys.has(other)) other += `\ufffd${at}`
    keys.add(other)
    return [other, item]
  })
  return [['keys', ...given], Object.fromEntries(plain)]
}

/** Undefined if the list has no holes. */
export function specialList(list: readonly unknown[]): Special | undefined {
  const holes = [...list.keys()].filter((index) => !(index in list))
  return holes.length === 0 ? undefined : [['holes', ...holes], [...list]]
}

/** A key of an object, as it was read from bytes. Throws for one that no stored object has. */
export function asKey(key: unknown): string {
  if (typeof key !== 'string' || key === '__proto__') throw new Error('a key that no object may have')
  return key
}

/** The value for the result of {@link contentOfSpecial}. Throws for other content. */
export function ofSpecial(content: readonly unknown[]): unknown {
  const [notes, , , plain] = content
  const note: unknown = Array.isArray(notes) && content.length === 4 ? notes[0] : undefined
  // A few bytes can declare thousands of holes.
  return restored(Array.isArray(note) && holesIn(note) === 0 ? note : [], plain)
}

function restored([kind, ...rest]: readonly unknown[], plain?: unknown): unknown {
  if (kind === '-0') return -0
  if (kind === 'text' && isBytes(rest[0])) return Buffer.from(rest[0]).toString('utf16le')
  if (kind === 'holes' && Array.isArray(plain) && rest.every(Number.isInteger)) {
    for (const index of rest) delete plain[index as number]
    return plain
  }
  const isRecord = typeof plain === 'object' && plain !== null && isPlain(plain)
  if (kind !== 'keys' || !isRecord) throw new Error('a value of no kind that is known here')
  const values = Object.values(plain)
  return Object.fromEntries(rest.map((key, at) => [asKey(key), values[at]]))
}
