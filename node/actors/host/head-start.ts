// A peer that has sealed the journal of a lost host will probably get some of its actors (placement/hosts.ts). While the
// head commits that, the peer reads what their starts would wait for. Nothing depends on this work.
//
// It does not open a journal of its own yet. If no actor came, the recovery of this peer would need the keepers of that
// empty journal all the same.

import type { JournalIndexes } from '../../../checkpoint/records/journal-index.ts'
import type { LogStore } from '../../../checkpoint/store/port.ts'
import { type LogKey, typeOfActor } from '../../../mesh/ids.ts'
import { sameClass } from '../../../mesh/registry/class.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import type { ActorTypes } from '../type/known-types.ts'

export interface HeadStartParts {
  readonly mesh: MeshHandle
  readonly store: LogStore
  readonly indexes: JournalIndexes
  readonly types: ActorTypes
}

/** Reads the sealed journal back as far as its actors need it. */
export async function headStart(parts: HeadStartParts, sealed: LogKey): Promise<void> {
  const { mesh, store, indexes, types } = parts
  const { registry } = mesh
  const journal = registry?.journals.get(sealed)
  const self = registry?.peers.get(mesh.self)
  if (!registry || !journal || journal.boot === mesh.boot || !self?.canHost || self.leaving) return
  const actors = [...registry.actors.values()].filter(
    ({ key, home, options }) =>
      home === journal.boot && sameClass(options.class, journal.class) && types.find(typeOfActor(key)),
  )
  const length = await store.length(sealed)
  for (const { key: actor, incarnation, epoch } of actors) {
    // The recovery may end the journal at another length, and the index serves one at a time.
    if (mesh.registry?.journals.get(sealed)?.status.kind !== 'open') return
    await indexes.of(sealed).find({ actor, incarnation, epoch }, length)
  }
}
