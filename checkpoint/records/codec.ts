// Encodes users' values: states, patches, arguments and results. Plain data comes back unchanged: objects, arrays, Map,
// Set, Date, BigInt, typed arrays, Buffer, undefined, and references to actors. A value that would change is refused
// with its path before anything is written, so nothing is lost silently.

import { Buffer } from 'node:buffer'
import { Decoder } from 'cbor-x'
import { isSound } from '../sound.ts'
import { checkUser } from './checked.ts'
import { withNotes } from './exact.ts'
import type { MakeRef } from './reference.ts'
import { reading } from './reference-tag.ts'
import { write } from './writer.ts'

export { checkUser, memberPath, UnserialisableValue } from './checked.ts'

// Records distinguish objects from Maps. Copies prevent a small value from keeping the whole block in memory from which
// it was read.
const options = { useRecords: true, mapsAsObjects: false, copyBuffers: true }
const decoder = new Decoder(options)

/**
 * Encodes a value that is known to be plain data: the mesh's own structures, or data that was checked or read before.
 * `bytes` is the length of the result, as far as known.
 */
export const encode = (value: unknown, bytes = 0): Uint8Array => write(value, bytes)

/** Decodes bytes of {@link encode}. Throws on other bytes, which may come from another peer. */
export function decode(bytes: Uint8Array): unknown {
  const special: number[] = []
  if (!isSound(bytes, special)) throw new Error('bytes that hold no value')
  return decoder.decode(special.length === 0 ? bytes : withNotes(bytes, special))
}

/** Decodes a user's value. `makeRef` makes the references to actors in it usable. Throws like {@link decode}. */
export const decodeUser = (bytes: Uint8Array, makeRef: MakeRef | undefined): unknown =>
  reading(makeRef, () => decode(asBuffer(bytes)))

/** The bytes from that offset on. cbor-x returns Buffers only if it reads from a Buffer. */
export const asBuffer = (bytes: Uint8Array, from = 0): Buffer =>
  from === 0 && Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset + from, bytes.byteLength - from)

/** Encodes a user's value; `root` names it in the error. Throws {@link UnserialisableValue}. */
export function encodeUser(value: unknown, root: string): Uint8Array {
  return write(value, checkUser(value, root))
}

/** Dates and binary data: a draft cannot notice changes inside them. */
export const isOpaque = (value: unknown): value is Date | ArrayBufferView =>
  value instanceof Date || ArrayBuffer.isView(value)
