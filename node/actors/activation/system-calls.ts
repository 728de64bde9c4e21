// System calls belong to the runtime: no class has a method for them, and no method can have such a name. They wait in
// the mailbox and settle like any other call, so each takes effect once.

import { isBytes } from '../../../checkpoint/realms.ts'
import { decodeUser, encode } from '../../../checkpoint/records/codec.ts'
import type { Keyring } from '../../../checkpoint/records/keyring.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'
import { BadInputError } from '../../api/errors.ts'
import { migrated, UnfitState } from '../execute/migration.ts'
import type { EarlierState, HistoryReader } from '../journal/history-reader.ts'
import { initOf } from '../messages/encryption.ts'
import type { CallFrame } from '../messages/frames.ts'
import { textOf } from '../messages/remote-error.ts'
import { BECOME, STATE } from '../type/reserved.ts'
import type { TypeInfo } from '../type/type-info.ts'

export interface SystemCall {
  readonly frame: CallFrame
  readonly entry: ActorEntry
  readonly info: TypeInfo
  readonly state: object
  readonly version: number
  /** Sequence of the last record. */
  readonly sequence: number
  readonly history: HistoryReader
  readonly makeRef: MakeRef
  readonly cipher: Keyring | undefined
}

/** The result of a system call. Without `did`, it changes nothing. */
export interface SystemOutcome {
  readonly result: Uint8Array
  readonly did?: string
  readonly patches?: Uint8Array
}

export async function runSystemCall(call: SystemCall): Promise<SystemOutcome> {
  const { frame, entry, info, state, version, sequence, history, makeRef, cipher } = call
  const [first, second] = decodeUser(frame.args, makeRef) as readonly unknown[]
  if (frame.method === STATE) return { result: encode({ state: encode(state), version }) }
  if (frame.method === BECOME) {
    if (decodeInit(initOf(entry, cipher), makeRef).copyOf !== second)
      throw new BadInputError(`${entry.key} was replaced while it was copied. Fork it again`)
    return { result: encode(undefined), did: `#fork ${String(second)}` }
  }
  const isRecord = typeof first === 'number'
  const earlier = isRecord ? await history.stateAt(entry, first, makeRef) : earlierIn(first, makeRef)
  return {
    result: encode(sequence + 1),
    did: `#restore ${isRecord ? first : 'backup'}`,
    patches: encode([{ op: 'replace', path: [], value: presentOf(info, earlier, makeRef) }]),
  }
}

function earlierIn(value: unknown, makeRef: MakeRef): EarlierState {
  const { state, version } = value as FirstState
  return { state: decodeUser(state, makeRef) as object, version }
}

/** Converts an earlier state to the present version of the class. */
function presentOf(info: TypeInfo, { state, version }: EarlierState, makeRef: MakeRef): object {
  try {
    return version === info.version ? state : migrated(info, state, version, makeRef)
  } catch (error) {
    if (error instanceof UnfitState) throw new BadInputError(`restoring it failed: ${error.message}`)
    throw error
  }
}

/**
 * Replaces the arguments of an actor that was created as a copy. Its first state comes with {@link BECOME}, never from
 * its constructor.
 */
interface Copy {
  readonly copyOf: string
  /** The arguments of the original actor. */
  readonly init: Uint8Array
}

export const encodeCopy = (copy: Copy): Uint8Array => encode(copy)

/** The constructor's arguments, decoded and encoded. */
export interface DecodedInit {
  readonly args: readonly unknown[]
  readonly init: Uint8Array
  readonly copyOf: string | undefined
}

/** The actor's creation arguments are no list, or this release cannot read them. */
export class UnreadableArguments extends Error {
  override name = 'UnreadableArguments'
}

/** Throws UnreadableArguments. */
export function decodeInit(init: Uint8Array, makeRef: MakeRef): DecodedInit {
  if (init.length === 0) return { args: [], init, copyOf: undefined }
  const value = readInit(init, makeRef)
  if (Array.isArray(value)) return { args: value, init, copyOf: undefined }
  const { copyOf, init: own } = (value ?? {}) as Partial<Copy>
  const args = isBytes(own) ? (own.length === 0 ? [] : readInit(own, makeRef)) : undefined
  if (typeof copyOf === 'string' && Array.isArray(args)) return { args, init: own!, copyOf }
  throw new UnreadableArguments('it was created with arguments that are not a list')
}

function readInit(init: Uint8Array, makeRef: MakeRef): unknown {
  try {
    return decodeUser(init, makeRef)
  } catch (error) {
    throw new UnreadableArguments(`the arguments it was created with can't be read: ${textOf(error)}`)
  }
}

/** The state that such a call brings. */
export function stateIn({ args }: CallFrame, makeRef: MakeRef): FirstState {
  const [state, , version] = decodeUser(args, makeRef) as readonly unknown[]
  if (isBytes(state) && typeof version === 'number') return { state, version }
  throw new BadInputError('a copy of an actor needs a state')
}

/** An encoded state, and its version. */
export interface FirstState {
  readonly state: Uint8Array
  readonly version: number
}
