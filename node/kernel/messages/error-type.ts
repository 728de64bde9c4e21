// What an error is called in measurements: its code, or else its class. Never its text, which can contain anything.

import { ActorError, MeshError } from '../../api/errors.ts'
import type { ErrorFrame } from './remote-error.ts'

const USUAL = 'ACTOR_ERROR'
/** Codes and class names of an app are short words. Anything else may be data. */
const WORD = /^[\w.:$-]{1,60}$/

const typeOf = (code: string | undefined, name: string): string => {
  const type = code === undefined || code === USUAL ? name : code
  return type === 'Error' || !WORD.test(type) ? USUAL : type
}

export const typeOfFrame = ({ code, name }: ErrorFrame): string => typeOf(code, name)

/** The same for an error as its caller gets it. */
export const typeOfError = (error: unknown): string =>
  error instanceof MeshError
    ? typeOf(error.code, error instanceof ActorError ? error.className : USUAL)
    : 'INTERNAL'
