// Gives an actor a state that comes from outside, such as a line of `mesh export`. It is an admin call
// (activation/admin-calls.ts), so it needs no object, and repairs an actor that cannot start. The owner migrates the
// state, and shows it to the guards.

import { encodeUser, UnserialisableValue } from '../../../checkpoint/records/codec.ts'
import { BadInputError, MeshError, NotFoundError } from '../../api/errors.ts'
import type { ImportedActor, ImportOptions } from '../../api/inspection.ts'
import { checkNames } from '../../api/option-names.ts'
import { checkHost } from '../../driver/rights.ts'
import { EXISTS, type SentState } from '../activation/system-calls.ts'
import { isForwardedAgain } from '../call/forwarded.ts'
import type { Target } from '../call/target.ts'
import type { KernelParts } from '../host/kernel-parts.ts'
import { IMPORT } from '../type/reserved.ts'
import type { Directory } from './directory.ts'

interface Parts extends Pick<KernelParts, 'mesh' | 'client'> {
  readonly directory: Directory
  readonly remove: () => Promise<void>
}

/** Resolves with whether anything was changed. */
export async function importActor(
  { mesh, client, directory, remove }: Parts,
  target: Target,
  given: ImportedActor,
  options: ImportOptions,
): Promise<boolean> {
  checkHost(mesh, 'importing an actor')
  checkNames(options, { replace: true }, 'options')
  const mayReplace = options.replace === true
  const sent = given.state === undefined ? undefined : { ...sentOf(given), mayReplace }
  try {
    if (sent === undefined) {
      if (mayReplace) await remove()
      return mayReplace
    }
    // The owner decides that, too. But an admin call would first end the object of a running actor.
    if (!mayReplace && !isForwardedAgain() && (await directory.has(target.key))) return false
    await client.call(target, IMPORT, [sent], { maxRetries: -1 }, 'system')
    return true
  } catch (error) {
    if (
      sent === undefined
        ? error instanceof NotFoundError
        : error instanceof MeshError && error.code === EXISTS
    )
      return false
    throw error
  }
}

/** Throws BadInputError. */
function sentOf({ state, version, args = [], fields = [] }: ImportedActor): SentState {
  if (typeof state !== 'object' || state === null) throw new BadInputError('"state" must be an object')
  if (version === undefined || !Number.isSafeInteger(version) || version < 0)
    throw new BadInputError(
      '"version" must say to which version of its class the state belongs. It is 0 for a class without one',
    )
  if (!Array.isArray(args)) throw new BadInputError('"args" must list the arguments of the constructor')
  if (!Array.isArray(fields) || !fields.every((path) => typeof path === 'string' && path.includes('/')))
    throw new BadInputError('"fields" must be as it was exported. Or leave it out')
  try {
    const init = args.length === 0 ? undefined : encodeUser(args, 'args')
    return { state: encodeUser(state, 'state'), version, fields, init }
  } catch (cause) {
    if (!(cause instanceof UnserialisableValue)) throw cause
    throw new BadInputError(`${cause.message}, which cannot be stored. Give plain data`, { cause })
  }
}
