// Turns the keys of an index into texts that sort like them. Each part is a letter for its type, and its value. No part is
// a prefix of another, so the keys with some first parts are one range.

import { inspect, types } from 'node:util'
import { rethrowUnless } from '../../../../checkpoint/expected-errors.ts'
import { checkUser, UnserialisableValue } from '../../../../checkpoint/records/checked.ts'
import { tagOf } from '../../../api/durations.ts'
import { MeshError } from '../../../api/errors.ts'
import type { KeyPart } from '../../../api/indexes.ts'
import {
  ORDINAL_DIGITS,
  sortableTemporal,
  TEMPORAL_ORDERS,
  type TemporalType,
  temporalIn,
} from './temporal-parts.ts'

/** Sorts before every part, and ends texts and keys. */
export const END = '\0'
/** Sorts after every part. */
export const BEYOND = '~'
export const MOST_CHARACTERS = 1000

export const partsOf = (key: unknown): readonly unknown[] => (Array.isArray(key) ? key : [key])

/** `what` names the key in the error, which is BAD_INPUT or TOO_LARGE. */
export function sortable(key: unknown, what: string): string {
  let text = ''
  for (const part of partsOf(key)) {
    text += sortablePart(part, what)
    if (text.length > MOST_CHARACTERS) throw tooLong(text, what)
  }
  return text
}

/**
 * Like {@link sortable}, for a key that comes from the app. The last release cannot order a Temporal value, so that has to pass
 * the check of stored values, which refuses it until the mesh is finalized [write-by-mesh-version].
 */
export function checkedSortable(key: unknown, what: string): string {
  const text = sortable(key, what)
  try {
    for (const part of partsOf(key)) if (tagOf(part) !== undefined) checkUser(part, what)
  } catch (cause) {
    rethrowUnless(cause, UnserialisableValue)
    throw new MeshError('BAD_INPUT', cause.message, { cause })
  }
  return text
}

function tooLong(text: string, what: string): MeshError<'TOO_LARGE'> {
  const aboutEscapes = text.includes('\x01') ? ' The characters \\0 and \\x01 count twice.' : ''
  return new MeshError(
    'TOO_LARGE',
    `${what} has more than ${MOST_CHARACTERS} characters, where a string counts 2 more than its length, and a number or a date 17.${aboutEscapes} Shorten long strings with slice`,
  )
}

/** Whether two keys have one place in an index. `isDeepStrictEqual` would take all Temporal values of one type for equal. */
export const isSamePlace = (a: unknown, b: unknown): boolean => sortable(a, 'a key') === sortable(b, 'a key')

/** The sortable texts of all prefixes of a key, from the empty one to the whole key. */
export function prefixesOf(key: unknown): readonly string[] {
  const prefixes = ['']
  for (const part of partsOf(key)) prefixes.push(prefixes.at(-1) + sortablePart(part, 'a key'))
  return prefixes
}

type PartForm = Readonly<Record<'from' | 'to' | 'pattern', string>>

const temporalForms = Object.entries(TEMPORAL_ORDERS).map(([type, { letter }]) => [
  type,
  {
    from: letter,
    to: String.fromCharCode(letter.charCodeAt(0) + 1),
    pattern: `${letter}[0-9a-f]{${ORDINAL_DIGITS}}`,
  },
])

/** For each type of part: the texts between which its values sort, and the pattern of one value. */
const PART_TYPES = {
  null: { from: 'a', to: 'b', pattern: 'a' },
  boolean: { from: 'b', to: 'd', pattern: '[bc]' },
  number: { from: 'd', to: 'e', pattern: 'd.{16}' },
  date: { from: 'e', to: 'f', pattern: 'e.{16}' },
  text: { from: 'f', to: 'g', pattern: `f[^${END}]*${END}` },
  ...(Object.fromEntries(temporalForms) as Record<TemporalType, PartForm>),
}

export type PartType = keyof typeof PART_TYPES
export const ALL_PART_TYPES = Object.keys(PART_TYPES) as readonly PartType[]
const isPartType = (name: string): name is PartType => Object.hasOwn(PART_TYPES, name)

/** For a part that can be ordered. */
export function typeOfPart(part: unknown): PartType {
  const text = sortablePart(part, 'a key')
  return ALL_PART_TYPES.find((type) => text < PART_TYPES[type].to)!
}

export const spanOf = (type: PartType): { readonly from: string; readonly to: string } => PART_TYPES[type]

/** Matches the sortable texts whose first parts have these types. A type that a peer has made up matches nothing. */
export const patternOf = (parts: readonly string[]): RegExp =>
  new RegExp(`^${parts.map((type) => (isPartType(type) ? PART_TYPES[type].pattern : '(?!)')).join('')}`)

const PART = new RegExp(
  Object.values(PART_TYPES)
    .map(({ pattern }) => pattern)
    .join('|'),
  'gy',
)

/** The text of a key's first part. A malformed text counts as one part, so that no text from a peer can make this throw. */
export const firstPartOf = (text: string): string => text.match(PART)?.[0] ?? text

/** The reverse of {@link sortable}. Of Temporal values that compare as equal, it gives one. */
export const partsIn = (text: string): readonly KeyPart[] => (text.match(PART) ?? []).map(partIn)

function partIn(text: string): KeyPart {
  const [letter, value] = [text[0], text.slice(1)]
  if (letter === 'a') return null
  if (letter === 'd') return numberIn(value)
  if (letter === 'e') return new Date(numberIn(value))
  if (letter === 'b' || letter === 'c') return letter === 'c'
  if (letter !== 'f') return temporalIn(text) as KeyPart
  return value
    .slice(0, -1)
    .split('\x01\x01')
    .map((piece) => piece.replaceAll('\x01\x02', '\x01'))
    .join(END)
}

function sortablePart(part: unknown, what: string): string {
  if (part === null) return 'a'
  if (typeof part === 'boolean') return part ? 'c' : 'b'
  if (typeof part === 'number' && !Number.isNaN(part)) return `d${sortableNumber(part)}`
  if (types.isDate(part) && !Number.isNaN(part.getTime())) return `e${sortableNumber(part.getTime())}`
  if (typeof part === 'string')
    return `f${part.toWellFormed().replaceAll('\x01', '\x01\x02').replaceAll(END, '\x01\x01')}${END}`
  const text = sortableTemporal(part, what)
  if (text !== undefined) return text
  throw new MeshError(
    'BAD_INPUT',
    `${what} has ${inspect(part, { depth: -1 })}, which cannot be ordered. Use strings, numbers, dates, Temporal values, booleans and null, or a flat list of them`,
  )
}

const bits = Buffer.alloc(8)

/** The bits of a positive number sort like it, and those of a negative one in reverse. */
function sortableNumber(number: number): string {
  bits.writeDoubleBE(number + 0) // -0 becomes 0
  if (number < 0) for (const [at, byte] of bits.entries()) bits[at] = ~byte
  else bits[0]! |= 0x80
  return bits.toString('hex')
}

function numberIn(text: string): number {
  bits.write(text, 'hex')
  if (bits[0]! < 0x80) for (const [at, byte] of bits.entries()) bits[at] = ~byte
  else bits[0]! &= 0x7f
  return bits.readDoubleBE()
}
