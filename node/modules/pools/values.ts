// Inputs, results and errors as a job keeps them. Only the app and the workers decode a value, so a job's host needs no class.

import {
  decodeUser,
  encode,
  encodeUser,
  OversizedValue,
  UnserialisableValue,
} from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { ActorClass, ActorContext } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import { unfitValue } from '../../api/unfit-values.ts'
import { hashOf } from '../../kernel/call/keys.ts'
import { StoredInit } from '../../kernel/call/target.ts'
import type { ErrorFrame } from '../../kernel/messages/remote-error.ts'
import { converted, needsConversion, type WorkReader, workVersionOf } from '../../kernel/type/stored-work.ts'
import { MAX_VALUE_BYTES } from './limits.ts'

/** The most characters that a failure keeps of its error's message, and of its stack. */
const ERROR_LENGTH = 2000

export interface StoredError {
  readonly name: string
  readonly message: string
  readonly code: string | undefined
  readonly stack: string
}

export const storedError = ({ name, message, code, stack }: ErrorFrame): StoredError => ({
  name: name.slice(0, ERROR_LENGTH),
  message: message.slice(0, ERROR_LENGTH),
  code: code?.slice(0, ERROR_LENGTH),
  stack: stack.slice(0, ERROR_LENGTH),
})

/** An input is encoded as the arguments of `work`. Throws TOO_LARGE or UNSERIALISABLE_STATE. */
export const encodeInput = (input: unknown, index: number): Uint8Array =>
  encodeValue(
    () => encodeUser([input], 'arguments', MAX_VALUE_BYTES),
    () => `input ${index}`,
  )

/** Throws TOO_LARGE or UNSERIALISABLE_STATE, with a message that begins with `what`. */
export function encodeValue(encoding: () => Uint8Array, what: () => string): Uint8Array {
  try {
    const bytes = encoding()
    if (bytes.length <= MAX_VALUE_BYTES) return bytes
    throw new OversizedValue('value', bytes.length)
  } catch (error) {
    if (error instanceof OversizedValue)
      throw new MeshError(
        'TOO_LARGE',
        `${what()} takes ${error.bytes} bytes, over the limit of ${MAX_VALUE_BYTES}. Split the work into smaller inputs, or keep the data in a file, and pass its name`,
      )
    if (!(error instanceof UnserialisableValue)) throw error
    throw unfitValue(error, `${what()}: `, ", which can't be stored: use plain data")
  }
}

export const decodeInput = (input: Uint8Array, makeRef: MakeRef): unknown =>
  (decodeUser(input, makeRef) as readonly unknown[])[0]

/** A result of `version`, converted for `reader`. Throws UnfitWork. */
export function resultFor(
  reader: WorkReader,
  value: Uint8Array,
  version: number,
  makeRef: MakeRef,
): Uint8Array {
  if (!needsConversion(reader, version)) return value
  const work = { method: 'work', args: encode([]), results: new Map([['work', value]]) }
  return converted(reader, work, version, makeRef).results.get('work') ?? value
}

/** Makes the references in a value through `node.actor` or `this.context.actor`. */
export function refsThrough(owner: Pick<ActorContext, 'actor'>): MakeRef {
  return ({ type, name, init }) => owner.actor(type, name, new StoredInit(init))
}

/** What the conversion of inputs and results needs to know of a worker's class. */
export function readerOf(name: string, type: ActorClass): WorkReader {
  const { version = 0 } = type
  return { name, type, version, workVersion: workVersionOf(name, type, version) }
}

/** The ID of an input's seed. It is the same on every worker, in every batch, and in a retry [input-has-own-seed]. */
export const seedIdOf = (jobId: string, index: number): string => hashOf(`input ${index} ${jobId}`)
