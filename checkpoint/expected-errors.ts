// Tells the errors that a `catch` means from all others.
//
// - [catch-blames-only-its-error] A `catch` that words a mistake of the user lets each other error pass. Otherwise a bug, or something
//   that this Node.js lacks, would send the user looking for a fault in correct input.

import { isError } from './realms.ts'

/** A class of errors, or the `code` of an error of Node.js. */
export type ErrorKind = (abstract new (...args: never) => Error) | string

/** The kind of the errors with which the operating system refuses a request, such as ENOENT. */
export const SYSTEM_ERROR = 'SYSTEM_ERROR'

/** Throws `error` again unless it is of one of the `kinds` [catch-blames-only-its-error]. */
export function rethrowUnless(error: unknown, ...kinds: readonly ErrorKind[]): asserts error is Error {
  if (!isError(error) || !kinds.some((kind) => isOfKind(error, kind))) throw error
}

function isOfKind(error: NodeJS.ErrnoException, kind: ErrorKind): boolean {
  if (kind === SYSTEM_ERROR) return error.syscall !== undefined
  if (typeof kind === 'string') return error.code === kind
  const { name } = error
  return error instanceof kind || name === kind.name // A built-in error may be from another realm (realms.ts).
}
