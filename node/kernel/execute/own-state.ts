// Actors that keep their state in their own fields. The runtime calls `getState()` after each call, and
// `loadState(state)` when it makes an object from a log.
//
// - [own-state-is-diffed] The log gets the result of `getState()` after a method has returned, as patches to the last
//   written state. The actor never gets parts of the log's own state.
// - [failure-discards-object] A failed call may have changed fields, and nobody knows which. So its object is
//   discarded, and the next call gets one that is made from the log. So the call has changed nothing, like any other
//   failed call [atomic-calls].
// - [late-change-is-loud] A change between two calls is in no record, so a crash, a throw or a move would lose it silently. The next
//   write fails for it, as a read does.
// - [own-state-is-exclusive] Nothing runs alongside a call, not even reads, because there is only one set of fields.

import { types } from 'node:util'
import { checkUser, decodeUser, encode, encodeUser } from '../../../checkpoint/records/codec.ts'
import { encodeValue } from '../../../checkpoint/records/large-value.ts'
import type { Patch } from '../../../checkpoint/records/patches.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { Bytes } from '../../../checkpoint/records/rope.ts'
import type { StateCopy } from '../../../checkpoint/records/state-copies.ts'
import type { AnyActor, OwnState } from '../../api/actor.ts'
import { MeshError } from '../../api/errors.ts'
import { defaultLimits } from '../../limits/runtime-limits.ts'
import type { CallState } from '../call/scope.ts'
import { difference, encodePatch, isObject } from '../draft/diff.ts'
import { checkTree } from '../draft/tree.ts'
import type { UnknownFields } from '../draft/unknown-fields.ts'
import { textOf } from '../messages/remote-error.ts'
import { UnfitState } from './migration.ts'

type OwnStateActor = AnyActor & OwnState<unknown>

/**
 * What `getState` returned right after `loadState`, if that differs from the stored state (another release may have had other
 * fields, or another order). Until the first write, reads are compared with this value, or they would fail as changes.
 */
const asLoaded = new WeakMap<AnyActor, unknown>()

/** Reads the state of the object after a call has returned. */
export class OwnCallState implements CallState {
  readonly #type: string
  readonly #actor: OwnStateActor
  /** Needs no `hold`, because no other call changes the state before this one is recorded [own-state-is-exclusive]. */
  readonly #base: StateCopy
  readonly #isRead: boolean
  readonly #unknown: UnknownFields | undefined

  constructor(type: string, actor: AnyActor, base: StateCopy, isRead: boolean, unknown?: UnknownFields) {
    this.#unknown = unknown
    this.#isRead = isRead
    this.#base = base
    this.#type = type
    this.#actor = actor as OwnStateActor
  }

  get isChanged(): boolean {
    return difference(this.#stored, stateOf(this.#type, this.#actor)) !== undefined
  }

  /** Call it before a write's method. Throws BAD_STATE_CHANGE [late-change-is-loud]. */
  checkUnchanged(): void {
    let patch: Patch | undefined
    try {
      const present = stateOf(this.#type, this.#actor)
      patch = this.#patchTo(present)
      if (patch !== undefined) checkUser(present, 'state')
    } catch {
      return // The method may repair what keeps `getState` from working. Otherwise its end says what that is.
    }
    if (patch === undefined) return
    throw new MeshError(
      'BAD_STATE_CHANGE',
      `${this.#type}.getState() has changed since the last call, as by a timer or by work that a method has not awaited. That change is not stored. Await the work inside the method, or let the timer call a method that makes the change: this.context.actor(${this.#type}, this.context.name).method()`,
      { executed: 'no' },
    )
  }

  get #stored(): unknown {
    return asLoaded.get(this.#actor) ?? this.#base.state
  }

  #patchTo(present: object): Patch | undefined {
    const patch = difference(this.#stored, present)
    return this.#unknown ? this.#unknown.spare(this.#stored, patch) : patch // [keep-unknown-fields]
  }

  encodeResult(result: unknown): Uint8Array {
    return encodeUser(result, 'result', defaultLimits.maxBytes)
  }

  finish(): Bytes | undefined {
    if (!this.#isRead) asLoaded.delete(this.#actor)
    const present = stateOf(this.#type, this.#actor)
    const patch = this.#patchTo(present)
    const bytes = patch && encodePatch(this.#stored, patch)
    if (!this.#isRead) checkTree(present)
    return bytes
  }

  discard(): void {
    // Nothing to undo: the changes are in the object's fields, and the object is discarded [failure-discards-object].
  }
}

export function ownInitial(type: string, actor: AnyActor): Bytes {
  const state = stateOf(type, actor as OwnStateActor)
  const bytes = encodeValue(state, checkUser(state, 'state'))
  checkTree(state)
  return bytes
}

/** Gives a stored state to the object's `loadState`. Throws UnfitState. */
export function loadOwn(type: string, actor: AnyActor, state: object, makeRef: MakeRef): void {
  const own = actor as OwnStateActor
  try {
    // A copy: the object must not share the log's state [own-state-is-diffed].
    loadAtOnce(own, decodeUser(encode(state), makeRef))
  } catch (error) {
    throw new UnfitState(`${type}.loadState failed: ${textOf(error)}`)
  }
  try {
    const given = stateOf(type, own)
    if (difference(state, given)) asLoaded.set(actor, decodeUser(encodeUser(given, 'state'), makeRef))
  } catch {
    // The next call runs `getState` again, and tells its caller what is wrong.
  }
}

function loadAtOnce(actor: OwnStateActor, state: unknown): void {
  const loaded: unknown = actor.loadState(state)
  if (!types.isPromise(loaded)) return
  loaded.catch(() => {})
  throw new TypeError('it returned a promise. Load the state at once, and do asynchronous work in onActivate')
}

/** Runs `getState`. Throws BAD_STATE_CHANGE unless that returns an object synchronously. */
function stateOf(type: string, actor: OwnStateActor): object {
  const value: unknown = actor.getState()
  if (types.isPromise(value)) value.catch(() => {})
  else if (isObject(value)) return value
  const what = types.isPromise(value) ? 'a promise' : String(value)
  throw new MeshError(
    'BAD_STATE_CHANGE',
    `${type}.getState() gave ${what}: return the state, an object, at once`,
  )
}
