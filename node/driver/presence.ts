// Live peers and missing registry replicas, as this peer sees them.

import type { BootId } from '../../mesh/ids.ts'
import type { Replica } from '../../mesh/log-types.ts'
import { processesOf } from '../../mesh/membership/attached.ts'
import { hasFullDisk, isLive, isLost } from '../../mesh/membership/facts.ts'
import type { Member } from '../../mesh/membership/types.ts'
import { majority } from '../../mesh/quorum.ts'
import type { MeshHandle } from './mesh-handle.ts'

export const live = (mesh: MeshHandle): readonly Member[] =>
  mesh.members().filter(({ liveness }) => isLive(liveness))

/** The boots of these machines, and of the processes that are attached to them. */
export const bootsOn = (machines: readonly Member[]): readonly BootId[] =>
  machines.flatMap((machine) => [machine.boot, ...processesOf(machine).flatMap(({ boot }) => boot ?? [])])

/** Whether most replicas of the registry are here, and their disks are not full. */
export function majorityHasRoom(mesh: MeshHandle): boolean {
  const replicas = mesh.pointer?.replicas ?? []
  const able = live(mesh).filter(
    (member) => !hasFullDisk(member) && replicas.some(({ peer }) => peer === member.peer),
  )
  return able.length >= majority(replicas.length)
}

/** A busy one is not absent. */
export function absentRegistryReplicas(mesh: Pick<MeshHandle, 'pointer' | 'members'>): readonly Replica[] {
  const here = new Set(
    mesh.members().flatMap(({ liveness, description }) => (isLost(liveness) ? [] : description.store)),
  )
  return mesh.pointer?.replicas.filter(({ store }) => !here.has(store)) ?? []
}

/** The absent replicas of the registry, if the others are no majority; else none. */
export function missingRegistryReplicas(mesh: Pick<MeshHandle, 'pointer' | 'members'>): readonly Replica[] {
  const [all, absent] = [mesh.pointer?.replicas.length ?? 0, absentRegistryReplicas(mesh)]
  return all - absent.length < majority(all) ? absent : []
}
