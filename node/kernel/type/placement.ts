// Checks the placement options of an actor type.

import type { PlacementDemands } from '../../../mesh/placement/occupancy.ts'
import { isAmount, MAX_AMOUNT } from '../../../mesh/resources.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { MeshError } from '../../api/errors.ts'

/** The options `resources` and `owner` as the registry stores them; undefined if the type has neither. Throws BAD_INPUT. */
export function placementOf(type: string, { resources, owner }: ActorOptions): PlacementDemands | undefined {
  if (resources !== undefined) checkResources(resources, `${type}.options.resources`)
  if (owner !== undefined && owner !== 'head')
    throw new MeshError('BAD_INPUT', `${type}.options.owner is ${JSON.stringify(owner)}: 'head', or left out`)
  const placement: PlacementDemands = {
    ...(resources !== undefined && { resources }),
    ...(owner === 'head' && { owner: 'head' }),
  }
  return Object.keys(placement).length === 0 ? undefined : placement
}

/** Throws BAD_INPUT. `what` names the option in the message. */
export function checkResources(resources: Readonly<Record<string, number>>, what: string): void {
  if (isRecordOf(resources, isAmount)) return
  throw new MeshError(
    'BAD_INPUT',
    `${what} is ${JSON.stringify(resources)}: amounts by name, such as { gpu: 1 }, each from 0 to ${MAX_AMOUNT} in steps of 0.001`,
  )
}

/** Like {@link checkResources}, for labels. */
export function checkLabels(labels: Readonly<Record<string, string>>, what: string): void {
  if (isRecordOf(labels, isName)) return
  throw new MeshError(
    'BAD_INPUT',
    `${what} is ${JSON.stringify(labels)}: labels with their values, such as { disk: 'ssd' }, all of them well-formed strings`,
  )
}

/** A lone surrogate does not survive UTF-8, so the next peer would get a different name. */
const isName = (value: unknown): boolean => typeof value === 'string' && value.isWellFormed()

const isRecordOf = (value: unknown, is: (item: unknown) => boolean): boolean =>
  typeof value === 'object' &&
  value !== null &&
  !Array.isArray(value) &&
  Object.entries(value).every(([name, item]) => name !== '__proto__' && isName(name) && is(item))
