// Checks the placement options of an actor type.

import { inspect } from 'node:util'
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

/** A separator is a character or a few. A long text is more likely a misunderstanding of the option. */
const SEPARATOR_MOST = 8

/** The separator of the option `placementKey`. Throws BAD_INPUT. */
export function keySeparatorOf(type: string, options: ActorOptions): string | undefined {
  const { placementKey } = options
  if (placementKey === undefined) return undefined
  const before = placementKey?.before
  if (
    !isName(before) ||
    before === '' ||
    before.length > SEPARATOR_MOST ||
    Object.keys(placementKey).length > 1
  )
    throw new MeshError(
      'BAD_INPUT',
      `${type}.options.placementKey is ${inspect(placementKey)}, but must name the separator that ends the key in a name, of 1 to ${SEPARATOR_MOST} characters. { before: ':' } puts acme:ada beside acme:bob. Peers without the class apply the rule too, so it cannot be a function`,
    )
  const rival = (['resources', 'isolation', 'owner'] as const).find((option) => options[option] !== undefined)
  if (rival !== undefined)
    throw new MeshError(
      'BAD_INPUT',
      `${type} has the options placementKey and ${rival}, which both decide where its actors live. Remove one, or set it to undefined if a base class has it`,
    )
  return before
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
