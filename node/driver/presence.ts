// Live peers and missing registry replicas, as this peer sees them.

import type { Replica } from '../../mesh/log-types.ts'
import { isLive, isLost } from '../../mesh/membership/facts.ts'
import type { Member } from '../../mesh/membership/types.ts'
import { majority } from '../../mesh/quorum.ts'
import type { MeshHandle } from './mesh-handle.ts'

export const live = (mesh: MeshHandle): readonly Member[] =>
  mesh.members().filter(({ liveness }) => isLive(liveness))

/** A busy one is not absent. */
export function absentRegistryReplicas(mesh: MeshHandle): readonly Replica[] {
  const here = new Set(
    mesh.members().flatMap(({ liveness, description }) => (isLost(liveness) ? [] : description.store)),
  )
  return mesh.pointer?.replicas.filter(({ store }) => !here.has(store)) ?? []
}

/** The absent replicas of the registry, if the others are no majority; else none. */
export function missingRegistryReplicas(mesh: MeshHandle): readonly Replica[] {
  const [all, absent] = [mesh.pointer?.replicas.length ?? 0, absentRegistryReplicas(mesh)]
  return all - absent.length < majority(all) ? absent : []
}
