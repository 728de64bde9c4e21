// Encodes users' values: states, patches, arguments and results. Plain data comes back unchanged: objects, arrays, Map,
// Set, Date, BigInt, typed arrays, Buffer, undefined, and references to actors. A value that would change is refused
// with its path before anything is written, so nothing is lost silently.

import { Encoder } from 'cbor-x'
import { isSound } from '../sound.ts'
import { type Checked, checkUser } from './checked.ts'
import { encodeWith } from './encode-with.ts'
import { exactly, isExact, withNotes } from './exact.ts'
import type { MakeRef } from './reference.ts'
import { reading } from './reference-tag.ts'

export { checkUser, memberPath, UnserialisableValue } from './checked.ts'

// Records distinguish objects from Maps. Tags distinguish Buffers from Uint8Arrays. Copies prevent a small value from
// keeping the whole block in memory from which it was read.
const options = { useRecords: true, mapsAsObjects: false, tagUint8Array: true, copyBuffers: true }
const encoder = new Encoder(options)

const write = (value: unknown, { isExact, bytes }: Checked): Uint8Array =>
  encodeWith(encoder, isExact ? value : exactly(value), bytes)

/** Encodes a value that is known to be plain data: the mesh's own structures, or data that was checked or read before. `bytes`: see {@link encodeWith}. */
export const encode = (value: unknown, bytes = 0): Uint8Array =>
  write(value, { isExact: isExact(value), bytes })

/** The same for a value that needs no special form (exact.ts), such as a list of counts, IDs and bytes. */
export const encodeExact = (value: unknown, bytes: number): Uint8Array => encodeWith(encoder, value, bytes)

/** Decodes bytes of {@link encode}. Throws on other bytes, which may come from another peer. */
export function decode(bytes: Uint8Array): unknown {
  const special: number[] = []
  if (!isSound(bytes, special)) throw new Error('bytes that hold no value')
  return encoder.decode(special.length === 0 ? bytes : withNotes(bytes, special))
}

/** Decodes a user's value. `makeRef` makes the references to actors in it usable. Throws like {@link decode}. */
export const decodeUser = (bytes: Uint8Array, makeRef: MakeRef | undefined): unknown =>
  reading(makeRef, () => decode(asBuffer(bytes)))

/** cbor-x returns Buffers only if it reads from a Buffer. */
const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)

/** Encodes a user's value; `root` names it in the error. Throws {@link UnserialisableValue}. */
export function encodeUser(value: unknown, root: string): Uint8Array {
  return write(value, checkUser(value, root))
}

/** Dates and binary data: a draft cannot notice changes inside them. */
export const isOpaque = (value: unknown): value is Date | ArrayBufferView =>
  value instanceof Date || ArrayBuffer.isView(value)
