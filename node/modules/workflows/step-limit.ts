// Checks the option `limit` of a step.

import { inspect } from 'node:util'
import { BadInputError } from '../../api/errors.ts'
import { checkNames } from '../../api/option-names.ts'
import type { StepLimit } from '../../api/workflow-types.ts'

const MAX_NAME_LENGTH = 256

/** Returns a copy. Throws BadInputError. */
export function limitOf(step: string, limit: StepLimit | undefined): StepLimit | undefined {
  if (limit === undefined) return undefined
  const wrong = (wanted: string): Error =>
    new BadInputError(
      `the limit of "${step}" is ${inspect(limit)}: give ${wanted}, as in { name: 'mail', concurrency: 10, perSecond: 50 }`,
    )
  if (typeof limit !== 'object' || limit === null) throw wrong('an object')
  checkNames(limit, { name: true, concurrency: true, perSecond: true }, 'options.limit')
  const { name, concurrency, perSecond } = limit
  if (typeof name !== 'string' || name === '' || name.length > MAX_NAME_LENGTH || !name.isWellFormed())
    throw wrong(`a name of 1 to ${MAX_NAME_LENGTH} characters`)
  if (concurrency === undefined && perSecond === undefined) throw wrong('concurrency, perSecond or both')
  if (concurrency !== undefined && !(Number.isInteger(concurrency) && concurrency > 0))
    throw wrong('a whole number above 0 for concurrency')
  if (perSecond !== undefined && !(Number.isFinite(perSecond) && perSecond > 0))
    throw wrong('a number above 0 for perSecond')
  return { name, concurrency, perSecond }
}
