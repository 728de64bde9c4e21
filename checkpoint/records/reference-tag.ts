// References in CBOR. This is apart from their class, which the `mesh` commands need without cbor-x.

import { addExtension } from 'cbor-x'
import { isBytes } from '../realms.ts'
import { type MakeRef, REFERENT, Reference } from './reference.ts'

/** A CBOR tag from the first-come range. It is on disk and on the wire, so it never changes. */
const TAG = 43_121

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

/** The encoder cannot write half of a surrogate pair here, so such a name would change when it is passed on. */
const isName = (value: unknown): value is string => typeof value === 'string' && value.isWellFormed()

addExtension({
  Class: Reference,
  tag: TAG,
  encode: (reference: Reference, encode: (value: unknown) => Uint8Array): Uint8Array => {
    const { type, name, init } = reference[REFERENT]
    return encode(init.length === 0 ? [type, name] : [type, name, init])
  },
  decode: (value: unknown): unknown => {
    const [type, name, init = new Uint8Array()] = Array.isArray(value) ? (value as unknown[]) : []
    if (!isName(type) || !isName(name) || !isBytes(init))
      throw new Error('a reference to an actor that names none')
    if (reader === undefined) throw new Error(`a reference to ${type}/${name} where none belongs`)
    return reader({ type, name, init })
  },
})
