// The *weight* of a value is an estimate of its memory. Its encoding does not tell that: `{}` is stored in one byte, and takes sixty.
//
// - [weights-add-up] The weight of a container is a sum over its members, whatever their number. So a state's weight can follow from
//   its patches without drifting. The price: keys that objects share are counted in each object.

import { BYTES, IN_1, IN_8, LIST, MAP, TAG, TEXT } from '../cbor.ts'
import { builtInOf } from './built-ins.ts'
import { visitChanges } from './growth.ts'
import type { Patch } from './patches.ts'
import { REFERENT, Reference } from './reference.ts'

export interface Weight {
  /** Bytes of objects and strings, which are in V8's heap. */
  readonly heap: number
  /** Bytes in typed arrays, which are outside of that heap. */
  readonly arrays: number
}

export const NO_WEIGHT: Weight = { heap: 0, arrays: 0 }

/** The most weight for one encoded byte: an empty Map has about that. */
export const MOST_PER_BYTE = 256

const SLOT_BYTES = 8
const STRING_BYTES = 24
const OBJECT_BYTES = 56
/** Also for the objects behind a typed array, a reference or a built-in value. */
const COLLECTION_BYTES = 200

export const sumOf = (one: Weight, other: Weight): Weight => ({
  heap: one.heap + other.heap,
  arrays: one.arrays + other.arrays,
})

class Scale implements Weight {
  heap = 0
  arrays = 0

  /** `isPiece`: the value is a part of a string, a list or a typed array, so only its contents count. */
  add(value: unknown, sign: number, isPiece = false): void {
    const own = isPiece ? 0 : sign
    if (typeof value === 'string') this.heap += own * STRING_BYTES + sign * Buffer.byteLength(value)
    else if (typeof value === 'bigint') this.heap += sign * (STRING_BYTES + value.toString(16).length)
    else if (typeof value !== 'object' || value === null) this.heap += sign * SLOT_BYTES
    else if (Array.isArray(value)) {
      this.heap += own * OBJECT_BYTES
      for (const item of value) this.add(item, sign)
    } else if (ArrayBuffer.isView(value)) {
      this.heap += own * COLLECTION_BYTES
      this.arrays += sign * value.byteLength
    } else this.#addTable(value, sign)
  }

  #addTable(table: object, sign: number): void {
    if (table instanceof Map || table instanceof Set) {
      this.heap += sign * COLLECTION_BYTES
      for (const key of table.keys()) this.add(key, sign)
      if (table instanceof Map) for (const item of table.values()) this.add(item, sign)
    } else if (table instanceof Reference) {
      const { name, init } = table[REFERENT]
      this.heap += sign * (COLLECTION_BYTES + name.length)
      this.arrays += sign * init.length
    } else {
      const kind = builtInOf(table)
      if (kind !== undefined) {
        this.heap += sign * COLLECTION_BYTES
        if (!kind.isImmutable) this.add(kind.toData(table), sign)
        return
      }
      this.heap += sign * OBJECT_BYTES
      for (const key in table) {
        this.add(key, sign)
        this.add((table as Readonly<Record<string, unknown>>)[key], sign)
      }
    }
  }
}

/** Visits all of `value`, which must be decoded data. */
export function weightOf(value: unknown): Weight {
  const scale = new Scale()
  scale.add(value, 1)
  return scale
}

/** What `patch` would add to the weight of `state`. Visits only what the patch adds and removes [weights-add-up]. */
export function weightAddedBy(patch: Patch, state: unknown): Weight {
  const scale = new Scale()
  visitChanges(state, patch, (value, sign, isPiece) => scale.add(value, sign, isPiece))
  return scale
}

/** By major type. An object is a tag and a list. */
const ITEM_BYTES: Readonly<Record<number, number>> = {
  [BYTES]: COLLECTION_BYTES,
  [TEXT]: STRING_BYTES,
  [LIST]: OBJECT_BYTES,
  [MAP]: COLLECTION_BYTES,
}

/** The heap that the items of an encoded value would take, with the characters of its strings only if asked. Allocates nothing. */
export function weightOfItems(encoded: Uint8Array, withCharacters = false): number {
  let weight = 0
  for (let at = 0; at < encoded.length;) {
    const first = encoded[at++] ?? 0
    const major = first >> 5
    let count = first & 0x1f
    if (count >= IN_1 && count <= IN_8) {
      const end = at + (1 << (count - IN_1))
      for (count = 0; at < end; at++) count = count * 256 + (encoded[at] ?? 0)
    }
    if (major === BYTES || major === TEXT) at += count
    if (major === TEXT && withCharacters) weight += count
    if (major !== TAG) weight += ITEM_BYTES[major] ?? SLOT_BYTES
  }
  return weight
}
