// The field `executed` of an error, from which a caller decides whether to make its call again.
//
// `befriend` pays a fee, and then calls a friend. The mesh refuses that second call to end a deadlock, with `executed: 'no'`.
// `befriend` passes the error on. Its caller must not read that 'no', because another call would pay the fee again.
//
// - [executed-is-about-own-call] Each error of a call has `executed`, which speaks of that call with all its nested calls. It is
//   'no' only if they have changed nothing, and never will. Whoever ends a call sets the field anew.

import { CodedError, type Executed } from '../../api/errors.ts'

/** A `CodedError`, or its frame. */
interface CallError {
  readonly actor?: string | undefined
  readonly executed?: Executed | undefined
}

/**
 * The `executed` of work that ends with `error` [executed-is-about-own-call]. An error with an `actor` stems from a nested call,
 * so its own value says nothing here. Any other error is about this work, and the mesh may have had its own reason for doubt.
 */
export function executedOf(error: CallError, mayHaveEffect: boolean): Executed {
  const isInDoubt = error.actor === undefined && error.executed === 'unknown'
  return mayHaveEffect || isInDoubt ? 'unknown' : 'no'
}

/** Sets `error.executed`, unless the error has a value already. */
export function withExecuted(error: unknown, executed: Executed): unknown {
  if (error instanceof CodedError && error.executed === undefined) Object.assign(error, { executed })
  return error
}
