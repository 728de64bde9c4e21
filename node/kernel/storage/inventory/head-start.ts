// A peer that has sealed the journal of a lost host will probably get some of its actors (placement/hosts.ts). While the
// head commits that, the peer inventories the journal, so that they start sooner. This is only a prefetch.
//
// It does not open a journal of its own yet. If no actor came, the recovery of this peer would need the replicas of that
// empty journal all the same.

import { type LogKey, typeOfActor } from '../../../../mesh/ids.ts'
import { sameClass } from '../../../../mesh/registry/class.ts'
import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import type { ActorTypes } from '../../type/known-types.ts'
import type { Inventories } from './inventories.ts'

export interface HeadStartParts {
  readonly mesh: MeshHandle
  readonly inventories: Inventories
  readonly types: ActorTypes
}

/** Inventories the sealed journal, from its end. */
export async function headStart(parts: HeadStartParts, sealed: LogKey): Promise<void> {
  const { mesh, inventories, types } = parts
  const { registry } = mesh
  const journal = registry?.journals.get(sealed)
  const self = registry?.peers.get(mesh.self)
  if (!registry || !journal || journal.boot === mesh.boot || !self?.canHost || self.leaving) return
  const mayCome = registry.shards
    .values()
    .some(
      ({ key, owner, options }) =>
        owner === journal.boot && sameClass(options.class, journal.class) && types.find(typeOfActor(key)),
    )
  if (mayCome) await inventories.prepare(sealed)
}
