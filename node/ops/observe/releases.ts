// Which release of the app a peer runs, and whether the peers differ in that.

import { MAX_RELEASE_LENGTH } from '../../../mesh/membership/types.ts'
import { MeshError } from '../../api/errors.ts'
import { isReserved } from '../../kernel/type/reserved.ts'

/** Undefined for an empty name. Throws BAD_INPUT. */
export function releaseOf(given: string | undefined): string | undefined {
  if (given && (given.length > MAX_RELEASE_LENGTH || /\p{C}/u.test(given)))
    throw new MeshError(
      'BAD_INPUT',
      `the release (the option, or MESH_RELEASE) must be one line of at most ${MAX_RELEASE_LENGTH} characters, such as a version or a commit`,
    )
  return given || undefined
}

type ProcessRelease = { readonly release: string | undefined; readonly types: readonly string[] }

/** Such as `1 of 3 on v2, 2 on v1`, with the release that came last first. Undefined if the processes agree. */
export function rollOutOf(oldestFirst: readonly ProcessRelease[]): string | undefined {
  const peers = oldestFirst.flatMap(({ release, types }) =>
    release === undefined ? [] : { release, types: types.filter((type) => !isReserved(type)).sort() },
  )
  const kinds = [...new Map(peers.map((peer) => [`${peer.release} ${peer.types}`, peer])).values()]
  const differing = peers.filter((a) => kinds.some((b) => a.release !== b.release && areComparable(a, b)))
  if (differing.length === 0) return undefined
  return [...Map.groupBy(differing, ({ release }) => release)]
    .reverse()
    .map(([release, { length }], n) => `${length}${n === 0 ? ` of ${differing.length}` : ''} on ${release}`)
    .join(', ')
}

type RunningRelease = { readonly release: string; readonly types: readonly string[] }

/** Peers with other classes may be another app of the mesh. */
const areComparable = (a: RunningRelease, b: RunningRelease): boolean =>
  a.types.some((type) => b.types.includes(type))
