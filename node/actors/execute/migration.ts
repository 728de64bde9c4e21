// States of other versions of their class. A stored state can be older than the current class, because the app was
// upgraded. Or it can be newer, because this peer was not upgraded yet; then the actor waits, and its state stays
// untouched.

import { types } from 'node:util'
import type { ActorLog } from '../../../checkpoint/records/actor-log.ts'
import { decodeUser, encode, encodeUser } from '../../../checkpoint/records/codec.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { StoredState } from '../../../checkpoint/records/replay.ts'
import { textOf } from '../messages/remote-error.ts'
import type { TypeInfo } from '../type/type-info.ts'
import { Shield } from './inherited.ts'
import { fieldsAfter } from './new-fields.ts'

/**
 * The start fails until another version of the class runs here, or its module can be loaded. The actor does not end
 * because of that.
 */
export class UnfitState extends Error {
  override name = 'UnfitState'
}

/** Converts a state for the current class. Returns `stored` itself if it has that version. Throws UnfitState. */
export function inCurrentVersion(info: TypeInfo, stored: StoredState, makeRef: MakeRef): StoredState {
  if (stored.version === info.version) return stored
  const state = migrated(info, stored.state, stored.version, makeRef)
  return { state, version: info.version, fields: fieldsAfter(stored, state) }
}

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

/** Converts the log's state into an older version, for an owner that cannot read the current one. */
export function downgradeState({ type }: TypeInfo, log: ActorLog, to: number, makeRef: MakeRef): void {
  const state = converted(log.state, makeRef, (newer) => type.downgrade!(newer, to))
  log.migrate({ state, version: to, fields: fieldsAfter(log, state) })
}

/** Works on a copy, so a conversion that throws half-way has changed nothing. */
function converted(state: object, makeRef: MakeRef, convert: (state: unknown) => unknown): object {
  const shield = new Shield() // Users have chosen the stored keys, too.
  let next: unknown
  try {
    next = convert(shield.cover(decodeUser(encode(state), makeRef)))
  } finally {
    shield.lift()
  }
  if (typeof next === 'object' && next !== null && !types.isPromise(next))
    return decodeUser(encodeUser(next, 'state'), makeRef) as object
  throw new TypeError(
    `it returned ${types.isPromise(next) ? 'a promise' : String(next)}, but must return the state, an object, at once`,
  )
}
