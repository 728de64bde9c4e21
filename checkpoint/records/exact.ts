// CBOR has no form for half of a surrogate pair, a hole in a list, or an object without a prototype. Such values get a
// special form, which keeps them as they are.

import { isBytes } from '../realms.ts'
import { isPlain } from './patches.ts'

/** The content of the special form's tag. */
export type Special =
  | readonly ['text', units: Uint8Array]
  | readonly ['bare', members: object]
  | readonly ['holes', items: readonly unknown[], ...indexes: number[]]

/**
 * Holes in one list. With more of them, the index was probably meant as a key, and every reader has to visit them all.
 */
export const MAX_HOLES = 10_000

export const holesIn = (list: readonly unknown[]): number => list.length - Object.keys(list).length

/** Undefined if the value needs no special form. */
export function specialOf(value: unknown): Special | undefined {
  if (typeof value === 'string')
    return value.isWellFormed() ? undefined : ['text', Buffer.from(value, 'utf16le')]
  if (!Array.isArray(value))
    return Object.getPrototypeOf(value) === null ? ['bare', { ...(value as object) }] : undefined
  const holes = [...value.keys()].filter((index) => !(index in value))
  return holes.length === 0 ? undefined : ['holes', [...value], ...holes]
}

/** The value for a {@link Special}. Throws for other content. */
export function ofSpecial([kind, value, ...holes]: readonly unknown[]): unknown {
  if (kind === 'text' && isBytes(value)) return Buffer.from(value).toString('utf16le')
  if (kind === 'bare' && typeof value === 'object' && value !== null && isPlain(value))
    return Object.setPrototypeOf(value, null)
  if (kind !== 'holes' || !Array.isArray(value) || !holes.every(Number.isInteger))
    throw new Error('a value of no kind that is known here')
  for (const index of holes) delete value[index as number]
  return value
}
