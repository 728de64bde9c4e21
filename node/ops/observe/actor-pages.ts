// The answer of `actors()`: one page of the mesh's actors.

import { inspect } from 'node:util'
import { actorKey } from '../../../mesh/ids.ts'
import { type ActorPage, type ActorQuery, DEFAULT_PAGE, LARGEST_PAGE } from '../../api/actor-list.ts'
import { MeshError } from '../../api/errors.ts'
import { checkDefined, checkNames } from '../../api/option-names.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import type { Runtime } from '../../runtime.ts'
import { actorStatus } from './node-status.ts'
import { placedAsFound } from './placed-actor.ts'

const OPTIONS: Readonly<Record<keyof ActorQuery, true>> = {
  type: true,
  prefix: true,
  after: true,
  limit: true,
  allowPartial: true,
}

/** Rejects with BAD_INPUT or MESH_UNAVAILABLE. */
export async function actorPage(driver: MeshDriver, runtime: Runtime, query: ActorQuery): Promise<ActorPage> {
  if (typeof query !== 'object' || query === null)
    throw new MeshError(
      'BAD_INPUT',
      `actors() got ${inspect(query)}. Give options, as in actors({ type: 'Cart' })`,
    )
  checkNames(query, OPTIONS, 'options')
  checkDefined(query, ['prefix'], 'options', 'to list all names')
  const { prefix = '', after, limit = DEFAULT_PAGE } = query
  const type = query.type === undefined ? undefined : runtime.typeName(query.type)
  if (!Number.isInteger(limit) || limit < 1 || limit > LARGEST_PAGE)
    throw new MeshError(
      'BAD_INPUT',
      `limit is ${inspect(limit)}: give a whole number from 1 to ${LARGEST_PAGE}, and ask for further pages with after`,
    )
  if (typeof prefix !== 'string')
    throw new MeshError('BAD_INPUT', `prefix is ${inspect(prefix)}: give a string`)
  if (prefix !== '' && type === undefined)
    throw new MeshError('BAD_INPUT', 'prefix is the beginning of names within one type: give type, too')
  const start = type === undefined ? '' : actorKey(type, prefix)
  if (after !== undefined && !(typeof after === 'string' && after.includes('/') && after.startsWith(start)))
    throw new MeshError(
      'BAD_INPUT',
      `after is ${inspect(after)}: give the "next" of a page with the same type and prefix, or leave it out`,
    )
  const { directory } = runtime
  const range = { prefix: start, after: after ?? '', limit: limit + 1 }
  const { actors: found, unreadable } = await (query.allowPartial
    ? directory.list(range)
    : directory.listComplete(
        range,
        'Try again later, or give allowPartial: true to get those that are in reach',
      ))
  return {
    actors: found.slice(0, limit).map((entry) => actorStatus(placedAsFound(entry), driver, runtime)),
    next: found.length > limit ? found[limit - 1]?.key : undefined,
    ...(unreadable.length > 0 && { unreadable }),
  }
}
