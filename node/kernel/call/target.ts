// The meaning of a reference: an actor, its type, and the arguments for its first start.

import { inspect } from 'node:util'
import { decodeArguments, encodeUser, UnserialisableValue } from '../../../checkpoint/records/codec.ts'
import { kept } from '../../../checkpoint/records/kept.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { ActorKey } from '../../../mesh/ids.ts'
import { actorKey } from '../../../mesh/ids.ts'
import { BadInputError, UnserialisableStateError } from '../../api/errors.ts'
import type { TypeInfo } from '../type/type-info.ts'

/** The type and its class (if known), the name, and arguments for the first start. */
export interface Target {
  readonly key: ActorKey
  readonly type: string
  readonly name: string
  readonly info: TypeInfo | undefined
  readonly init: Uint8Array
  /** For a send of an attached process, whose class may be another than `info` [work-knows-its-version]. */
  readonly workVersion?: number | undefined
  /**
   * The reference came from `node.actor`, so many methods may share it, as in a batcher. Its calls inherit neither the
   * signal nor the deadline of the method that happens to make them, and it cannot undo them [node-is-never-undone].
   */
  readonly isOfNode?: true
}

export const MAX_NAME = 512
export const NO_ARGUMENTS = new Uint8Array()

/** Throws BadInputError. */
export function checkType(type: string): void {
  if (!/^[^/\s]+$/.test(type) || type.length > MAX_NAME)
    throw new BadInputError(
      `${JSON.stringify(type)} can't be an actor type: give a text without slashes and spaces, ${MAX_NAME} long at most`,
    )
}

export function makeTarget(
  type: string,
  name: string,
  info: TypeInfo | undefined,
  init: readonly unknown[],
): Target {
  checkType(type)
  if (typeof name !== 'string' || name === '' || name.length > MAX_NAME || !name.isWellFormed()) {
    const text = typeof name === 'string' ? JSON.stringify(name) : inspect(name)
    const given = name?.length > MAX_NAME ? `one of ${name.length}` : text
    throw new BadInputError(
      `an actor's name must be a text of 1 to ${MAX_NAME} whole characters, not ${given}`,
    )
  }
  return {
    key: actorKey(type, name),
    type,
    name,
    info,
    init: init.length === 0 ? NO_ARGUMENTS : kept(encodeArguments(init, `${type} arguments`)),
  }
}

/** Smaller arguments of a constructor go with every call, because any call may be the one that creates its actor. */
const SMALL_INIT_BYTES = 1024

/** Targets with larger arguments whose actors are known to exist, so that calls can omit them. */
const existing = new WeakSet<Target>()

export function noteExists(target: Target, exists: boolean): void {
  if (target.init.length <= SMALL_INIT_BYTES) return
  if (exists) existing.add(target)
  else existing.delete(target)
}

/** For {@link CallFrame.init}. */
export const initFor = (target: Target): Uint8Array => (existing.has(target) ? NO_ARGUMENTS : target.init)

export function encodeArguments(args: readonly unknown[], what: string): Uint8Array {
  try {
    return encodeUser([...args], 'arguments')
  } catch (error) {
    if (!(error instanceof UnserialisableValue)) throw error
    throw new UnserialisableStateError(
      `${what}: ${error.message}, which can't be sent: pass plain data`,
      error.path,
    )
  }
}

/** Stored arguments, to show them. Any member can have sent them, so unreadable ones come as their bytes, and hide nothing else. */
export function argumentsIn(bytes: Uint8Array | undefined, makeRef: MakeRef): readonly unknown[] {
  if (!bytes?.length) return []
  try {
    const args = decodeArguments(bytes, makeRef)
    return Array.isArray(args) ? args : [bytes]
  } catch {
    return [bytes]
  }
}
