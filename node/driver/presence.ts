// Live peers and missing registry replicas, as this peer sees them.

import type { Replica } from '../../mesh/log-types.ts'
import { isLive, isLost } from '../../mesh/membership/facts.ts'
import type { Member } from '../../mesh/membership/types.ts'
import { majority } from '../../mesh/quorum.ts'
import type { MeshHandle } from './mesh-handle.ts'

export const live = (mesh: MeshHandle): readonly Member[] =>
  mesh.members().filter(({ liveness }) => isLive(liveness))

/** The missing replicas of the registry, if the others are no majority; else none. A busy one is not missing. */
export function missingRegistryReplicas(mesh: MeshHandle): readonly Replica[] {
  const { pointer } = mesh
  if (!pointer) return []
  const here = new Set(
    mesh.members().flatMap(({ liveness, description }) => (isLost(liveness) ? [] : description.store)),
  )
  const missing = pointer.replicas.filter(({ store }) => !here.has(store))
  return pointer.replicas.length - missing.length < majority(pointer.replicas.length) ? missing : []
}
