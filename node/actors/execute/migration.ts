// States of other versions of their class. A stored state can be older than the present class, because the app was
// upgraded. Or it can be newer, because this peer was not upgraded yet; then the actor waits, and its state stays
// untouched. A class can also get new fields without a new version.

import { types } from 'node:util'
import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { decodeUser, encode, encodeUser } from '../../../checkpoint/records/codec.ts'
import { isPlain } from '../../../checkpoint/records/patches.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { StoredState } from '../../../checkpoint/records/replay.ts'
import { textOf } from '../messages/remote-error.ts'
import type { TypeInfo } from '../type/type-info.ts'

/**
 * The start fails until another version of the class runs here, or its module can be loaded. The actor does not end
 * because of that.
 */
export class UnfitState extends Error {
  override name = 'UnfitState'
}

/** The top-level fields of a state. A list or a `Map` has none. */
export const fieldsOf = (state: object): readonly string[] => (isPlain(state) ? Object.keys(state) : [])

/**
 * Gives the state the initial values of the fields that are new to it. Returns `stored` itself if there are none.
 * A field that it once had stays as it is, even if a method has deleted it: a restart must not undo an answered call.
 */
export function withNewFields(stored: StoredState, initial: object): StoredState {
  const { state, version, fields } = stored
  const known = new Set(fields)
  const added = fieldsOf(initial).filter((field) => !known.has(field))
  if (added.length === 0 || !isPlain(state)) return stored
  const missing = Object.entries(initial).filter(
    ([field]) => !known.has(field) && !Object.hasOwn(state, field),
  )
  return { state: { ...state, ...Object.fromEntries(missing) }, version, fields: [...fields, ...added] }
}

/** Converts a state for the present class. Returns `stored` itself if it has that version. Throws UnfitState. */
export const inPresentVersion = (info: TypeInfo, stored: StoredState, makeRef: MakeRef): StoredState =>
  stored.version === info.version
    ? stored
    : { state: migrated(info, stored.state, stored.version, makeRef), version: info.version, fields: [] }

function migrated(
  { name, version, type }: TypeInfo,
  earlier: object,
  from: number,
  makeRef: MakeRef,
): object {
  if (from > version)
    throw new UnfitState(
      `its state has version ${from} of ${name}, but this peer has version ${version}. Start this peer with the newer class`,
    )
  if (type.migrate === undefined)
    throw new UnfitState(
      `its state has version ${from} of ${name}, but the class has version ${version} and no static migrate(state, fromVersion). Add one`,
    )
  try {
    return converted(earlier, makeRef, (state) => type.migrate!(state, from))
  } catch (error) {
    throw new UnfitState(`${name}.migrate failed for a state of version ${from}: ${textOf(error)}`)
  }
}

/** Converts the log's state into an older version, for a home that cannot read the present one. */
export function downgradeState({ type }: TypeInfo, log: ActorLog, to: number, makeRef: MakeRef): void {
  const state = converted(log.state, makeRef, (newer) => type.downgrade!(newer, to))
  log.migrate({ state, version: to, fields: [] })
}

/** Works on a copy, so a conversion that throws half-way has changed nothing. */
function converted(state: object, makeRef: MakeRef, convert: (state: unknown) => unknown): object {
  const next = convert(decodeUser(encode(state), makeRef))
  if (typeof next === 'object' && next !== null && !types.isPromise(next))
    return decodeUser(encodeUser(next, 'state'), makeRef) as object
  throw new TypeError(
    `it returned ${types.isPromise(next) ? 'a promise' : String(next)}, but must return the state, an object, at once`,
  )
}
