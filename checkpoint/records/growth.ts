// By how much a patch (patches.ts) makes a state larger. It looks only at what the patch adds and removes.

import { encode } from './codec.ts'
import { type Collection, ENTRIES, entriesOf, KEYS, type Patch, PIECES, VALUE } from './patches.ts'

/** All numbers and flags count alike. Otherwise a debit would count as a deletion whenever the balance needs a byte less. */
const SCALAR_BYTES = 1

type Sequence = string | readonly unknown[] | Uint8Array

/** By about how many encoded bytes `value` grows; negative if it shrinks. `patch` must fit `value`, and is not applied. */
export function growthOf(value: unknown, patch: Patch): number {
  switch (patch[0]) {
    case VALUE:
      return sizeOf(patch[1]) - sizeOf(value)
    case ENTRIES:
      return growthOf(entriesOf(value as Collection), patch[1])
    case KEYS:
      return ofKeys(value as object, patch)
    case PIECES:
      return ofPieces(value as Sequence, patch)
  }
}

function ofKeys(container: object, patch: Patch): number {
  const removed = new Set(patch[1] as readonly unknown[])
  const isCollection = container instanceof Map || container instanceof Set
  const has = (key: unknown): boolean =>
    isCollection ? container.has(key) : Object.hasOwn(container, key as string)
  const get = (key: unknown): unknown =>
    container instanceof Map ? container.get(key) : isCollection || Reflect.get(container, key as string)
  let bytes = 0
  for (const key of removed) bytes -= sizeOf(key) + sizeOf(get(key))
  for (const [key, member] of membersOf(patch))
    bytes += has(key) && !removed.has(key) ? growthOf(get(key), member) : sizeOf(key) + sizeOf(member[1])
  return bytes
}

function ofPieces(old: Sequence, patch: Patch): number {
  const pieces = patch[1] as readonly (number | Sequence)[]
  const kept: (readonly [from: number, to: number])[] = [[old.length, old.length]]
  let bytes = 0
  for (const [index, item] of membersOf(patch)) bytes += growthOf(old[index as number], item)
  for (let at = 0; at < pieces.length; at++) {
    const piece = pieces[at]
    if (typeof piece === 'number') kept.push([piece, pieces[++at] as number])
    else bytes += sizeOf(piece)
  }
  let end = 0
  for (const [from, to] of kept.sort(([a], [b]) => a - b)) {
    if (from > end) bytes -= sizeOf(old.slice(end, from))
    end = Math.max(end, to)
  }
  return bytes
}

function* membersOf(patch: Patch): Iterable<readonly [key: unknown, patch: Patch]> {
  for (let at = 2; at < patch.length; at += 2) yield [patch[at], patch[at + 1] as Patch]
}

function sizeOf(value: unknown): number {
  if (typeof value === 'string') return SCALAR_BYTES + Buffer.byteLength(value)
  if (ArrayBuffer.isView(value)) return SCALAR_BYTES + value.byteLength
  return typeof value === 'object' && value !== null ? encode(value).length : SCALAR_BYTES
}
