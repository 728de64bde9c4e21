// Which release of the app a peer runs, and whether the peers differ in that.

import { createHash } from 'node:crypto'
import { type Fact, MAX_RELEASE_LENGTH } from '../../../mesh/membership/types.ts'
import { isReserved } from '../../actors/type/reserved.ts'
import { namesOf } from '../../actors/type/type-names.ts'
import { Actor, type ActorClasses } from '../../api/actor.ts'
import { BadInputError } from '../../api/errors.ts'

/** Begins a release that nobody has named. */
const DIGEST = '#'

/** The given name, or else a digest of the classes' source texts. Undefined without either. Throws BadInputError. */
export function releaseOf(given: string | undefined, classes: ActorClasses): string | undefined {
  if (given && (given.length > MAX_RELEASE_LENGTH || /\p{C}/u.test(given)))
    throw new BadInputError(
      `the release (the option, or MESH_RELEASE) must be one line of at most ${MAX_RELEASE_LENGTH} characters, such as a version or a commit`,
    )
  if (given) return given
  const sources: string[] = []
  for (const [type] of namesOf(classes))
    for (let at: unknown = type; typeof at === 'function' && at !== Actor; at = Object.getPrototypeOf(at))
      sources.push(Function.prototype.toString.call(at))
  if (sources.length === 0) return undefined
  return DIGEST + createHash('sha256').update(sources.sort().join('\n')).digest('hex').slice(0, 7)
}

type Peer = Pick<Fact, 'startedAt'> & { readonly description: Pick<Fact['description'], 'release' | 'types'> }

/** Such as `1 of 3 on v2, 2 on v1`, with the release that came last first. Undefined if the peers agree. */
export function rollOutOf(live: readonly Peer[]): string | undefined {
  const peers = live.flatMap(({ startedAt, description: { release, types } }) =>
    release === undefined
      ? []
      : { startedAt, release, types: types.filter((type) => !isReserved(type)).sort() },
  )
  const kinds = [...new Map(peers.map((peer) => [`${peer.release} ${peer.types}`, peer])).values()]
  const differing = peers.filter((a) => kinds.some((b) => a.release !== b.release && areComparable(a, b)))
  if (differing.length === 0) return undefined
  const oldestFirst = differing.sort((a, b) => a.startedAt - b.startedAt)
  return [...Map.groupBy(oldestFirst, ({ release }) => release)]
    .reverse()
    .map(([release, { length }], n) => `${length}${n === 0 ? ` of ${differing.length}` : ''} on ${release}`)
    .join(', ')
}

type Running = { readonly release: string; readonly types: readonly string[] }

/** Peers with other classes may be another app of the mesh, or another part of it, whose digest always differs. */
const areComparable = (a: Running, b: Running): boolean =>
  a.release.startsWith(DIGEST) && b.release.startsWith(DIGEST)
    ? a.types.join() === b.types.join()
    : a.types.some((type) => b.types.includes(type))
