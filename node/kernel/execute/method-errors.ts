// Error messages about things that a method must not do.

import { OversizedValue, UnserialisableValue } from '../../../checkpoint/records/codec.ts'
import type { Bytes } from '../../../checkpoint/records/rope.ts'
import { MeshError } from '../../api/errors.ts'
import { unfitValue } from '../../api/unfit-values.ts'
import { defaultLimits } from '../../limits/runtime-limits.ts'
import { VIEW_NAME } from '../draft/draft-part.ts'
import { isRefusedByView, isRefusedWrite } from '../draft/freezing.ts'
import { isA } from '../messages/thrown.ts'
import type { TypeInfo } from '../type/type-info.ts'

export function refuseChange(info: TypeInfo, method: string, patches: Bytes | undefined): void {
  if (patches === undefined) return
  throw new MeshError(
    'BAD_STATE_CHANGE',
    `${info.name}.${method} changed the state, but is a read. Remove read: true from ${info.name}.options.methods.${method}`,
  )
}

/** A frozen view has lost its name, so the engine describes it like any other proxy. */
const UNNAMED_PROXY = /^(#<Object>|\[object Array\]) could not be cloned/

const KEEP_ITS_DATA =
  '. Store the data of the instance, and make the instance in a getter of the actor: get game() { return new Game(this.state.board) }'

/** Replaces a low-level error of the engine or the encoder by one that names the method and says what to do. */
export function explain(info: TypeInfo, method: string, error: unknown): unknown {
  if (isA(error, DOMException) && error.name === 'DataCloneError' && error.message.includes(VIEW_NAME))
    return new MeshError(
      'BAD_STATE_CHANGE',
      `${info.name}.${method}: the engine cannot clone a ${VIEW_NAME}, so copy it with snapshot(value) from actor-mesh`,
    )
  if (isA(error, DOMException) && error.name === 'DataCloneError' && UNNAMED_PROXY.test(error.message))
    return new MeshError(
      'BAD_STATE_CHANGE',
      `${info.name}.${method}: ${error.message} If it is a ${VIEW_NAME}, copy it with snapshot(value) from actor-mesh`,
    )
  if (isRefusedWrite(error))
    return Object.assign(changedFrozen(`${info.name}.${method}: ${error.message}`), { cause: error })
  if (isRefusedByView(error))
    return Object.assign(changedFrozenView(`${info.name}.${method}: ${error.message}`), { cause: error })
  if (isA(error, OversizedValue)) return tooLarge('result', error.bytes, defaultLimits.maxBytes)
  if (!isA(error, UnserialisableValue)) return error
  const advice = error.what.startsWith('an instance of') ? KEEP_ITS_DATA : ''
  return unfitValue(
    error,
    `${info.name}.${method}: `,
    `, which can't be stored: keep plain data there (objects, arrays, Map, Set, Date, BigInt, typed arrays)${advice}`,
  )
}

/** The engine does not say who has frozen an object, so the advice names its condition [first-state-is-frozen]. */
export const changedFrozen = (what: string): Error =>
  new MeshError(
    'BAD_STATE_CHANGE',
    `${what}. If a constructor or an earlier call has put the object into the state, it is frozen, because nothing would store its changes. Reach it through this.state in each call, for example with a getter of the class. If you mean a copy, as of a constant, store snapshot(value) from actor-mesh`,
  )

const changedFrozenView = (what: string): Error =>
  new MeshError(
    'BAD_STATE_CHANGE',
    `${what}. If the object is a part of the state, this call has frozen it, as immer's produce does. Make the change before that, or replace the object by a changed snapshot(value) from actor-mesh`,
  )

/** For a checkpoint that names a read, a transaction or a hook. `method` is undefined for a function that is no method. */
export function cannotGoOn({ name, readOnly, hooks }: TypeInfo, method: string | undefined): Error {
  const kind = (of: string): string => (hooks.has(of) ? 'hook' : readOnly.has(of) ? 'read' : 'transaction')
  const why =
    method === undefined
      ? 'a function that the mesh cannot find by its name, such as a #private method, a field, or a method of super'
      : `${method}, which is a ${kind(method)}`
  return new MeshError(
    'BAD_STATE_CHANGE',
    `a checkpoint of ${name} cannot go on with ${why}. Name an ordinary method: return this.checkpoint(this.train, steps). To hide that method from callers, begin its name with _`,
  )
}

export const tooLarge = (what: string, size: number, most: number): MeshError<'TOO_LARGE'> =>
  new MeshError(
    'TOO_LARGE',
    `a ${what} of ${size} bytes is over the limit of ${most}. Split it into several calls or actors`,
  )
