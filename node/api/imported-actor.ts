// What an imported actor has to look like, whatever its class. `mesh import` checks this for all lines before it imports one.

import { MeshError } from './errors.ts'
import type { ImportedActor } from './inspection.ts'

/** For an actor with a state. Throws BAD_INPUT. */
export function checkImported(
  actor: ImportedActor,
): asserts actor is ImportedActor & { readonly version: number } {
  const { state, version, args = [] } = actor
  if (typeof state !== 'object' || state === null)
    throw new MeshError('BAD_INPUT', '"state" must be an object')
  if (version === undefined || !Number.isSafeInteger(version) || version < 0)
    throw new MeshError(
      'BAD_INPUT',
      '"version" must say to which version of its class the state belongs. It is 0 for a class without one',
    )
  if (!Array.isArray(args))
    throw new MeshError('BAD_INPUT', '"args" must list the arguments of the constructor')
}
