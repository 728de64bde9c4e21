// Checks the placement options of an actor type.

import type { Placement } from '../../../mesh/placement/occupancy.ts'
import { isAmount, MAX_AMOUNT } from '../../../mesh/resources.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { BadInputError } from '../../api/errors.ts'

/** In the form for the registry; undefined if the type has no such option. Throws BadInputError with class and option. */
export function placementOf(type: string, { resources, owner }: ActorOptions): Placement | undefined {
  if (resources !== undefined) checkResources(resources, `${type}.options.resources`)
  if (owner !== undefined && owner !== 'head')
    throw new BadInputError(`${type}.options.owner is ${JSON.stringify(owner)}: 'head', or left out`)
  const placement: Placement = {
    ...(resources !== undefined && { resources }),
    ...(owner !== undefined && { owner }),
  }
  return Object.keys(placement).length === 0 ? undefined : placement
}

/** Throws BadInputError. `what`: the place of the option, for the error. */
export function checkResources(resources: Readonly<Record<string, number>>, what: string): void {
  if (isRecordOf(resources, isAmount)) return
  throw new BadInputError(
    `${what} is ${JSON.stringify(resources)}: amounts by name, such as { gpu: 1 }, each from 0 to ${MAX_AMOUNT} in steps of 0.001`,
  )
}

/** The same for labels. */
export function checkLabels(labels: Readonly<Record<string, string>>, what: string): void {
  if (isRecordOf(labels, isName)) return
  throw new BadInputError(
    `${what} is ${JSON.stringify(labels)}: labels with their values, such as { disk: 'ssd' }, whole texts all of them`,
  )
}

/** Half of a surrogate pair would become another name on the way to the next peer. */
const isName = (value: unknown): boolean => typeof value === 'string' && value.isWellFormed()

const isRecordOf = (value: unknown, is: (item: unknown) => boolean): boolean =>
  typeof value === 'object' &&
  value !== null &&
  !Array.isArray(value) &&
  Object.entries(value).every(([name, item]) => name !== '__proto__' && isName(name) && is(item))
