// References in CBOR. This is apart from their class, which the `mesh` commands need without cbor-x.

import { addExtension } from 'cbor-x'
import { isBytes } from '../realms.ts'
import { type MakeRef, REFERENT, type Reference } from './reference.ts'

/** A CBOR tag from the first-come range. It is on disk and on the wire, so it never changes. */
export const REFERENCE_TAG = 43_121

/** What is written after the tag. */
export function contentOf(reference: Reference): readonly unknown[] {
  const { type, name, init } = reference[REFERENT]
  return init.length === 0 ? [type, name] : [type, name, init]
}

/** The present reader. Decoding is synchronous, and cbor-x does not tell its extensions who is decoding. */
let reader: MakeRef | undefined

/** Runs a decoding in which `makeRef` makes references usable. Without it, bytes that contain any are refused. */
export function reading<T>(makeRef: MakeRef | undefined, decode: () => T): T {
  const outer = reader
  reader = makeRef
  try {
    return decode()
  } finally {
    reader = outer
  }
}

/** No actor has a name with half of a surrogate pair. */
const isName = (value: unknown): value is string => typeof value === 'string' && value.isWellFormed()

addExtension({
  tag: REFERENCE_TAG,
  decode: (value: unknown): unknown => {
    const [type, name, init = new Uint8Array()] = Array.isArray(value) ? (value as unknown[]) : []
    if (!isName(type) || !isName(name) || !isBytes(init))
      throw new Error('a reference to an actor that names none')
    if (reader === undefined) throw new Error(`a reference to ${type}/${name} where none belongs`)
    return reader({ type, name, init })
  },
} as never)
