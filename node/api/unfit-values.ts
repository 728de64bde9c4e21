// The errors for what an app passes or stores, if that is too long, too deep, or no plain data.

import {
  ReferenceWithOptions,
  RepetitiveValue,
  TooDeepValue,
  TooNewValue,
  type UnserialisableValue,
} from '../../checkpoint/records/checked.ts'
import { MeshError } from './errors.ts'

/** The characters in the name of an actor, a type or a method. */
export const MAX_NAME = 512

/** Throws TOO_LARGE, without repeating `text`. Whether `text` is a string at all is left to the caller. */
export function checkLength(what: string, text: unknown, most: number): void {
  if (typeof text === 'string' && text.length > most)
    throw new MeshError(
      'TOO_LARGE',
      `${what} has ${text.length} characters, over the limit of ${most}. Shorten it, or use a hash of it`,
    )
}

export const checkMethodName = (method: string): void => checkLength('the name of a method', method, MAX_NAME)

export const FLATTEN = 'Keep the parts in a flat list or a Map, and let them name each other by IDs'

/** `before` and `after` surround the description of the value. Plain data that is past a limit gets other advice than `after`. */
export function unfitValue(error: UnserialisableValue, before: string, after: string): MeshError {
  const what = `${before}${error.message}`
  if (error instanceof TooDeepValue) return new MeshError('TOO_LARGE', `${what}. ${FLATTEN}`)
  return new MeshError('UNSERIALISABLE_STATE', `${what}${adviceFor(error) ?? after}`, { path: error.path })
}

function adviceFor(error: UnserialisableValue): string | undefined {
  if (error instanceof TooNewValue) return '. Run that command once all peers have this release'
  if (error instanceof RepetitiveValue)
    return '. Keep each object in one place, and name it by an ID elsewhere'
  if (error instanceof ReferenceWithOptions)
    return ', and options are neither sent nor stored. Use the reference from before with(…), and let the code that calls it add the options. A key can travel beside it, as a string'
  return undefined
}
