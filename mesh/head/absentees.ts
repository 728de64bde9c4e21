// Forgets peers that are gone for good, as when an autoscaler has ended their machines. The head takes the two steps of a
// planned stop for them, but the second only once others have replaced all their copies. So a replica is never forgotten.
// A peer that returns is admitted like any peer that has left.

import { type BootId, isAttached } from '../ids.ts'
import type { MeshParts } from '../parts.ts'
import { isGone } from '../registry/access.ts'
import { keepsAnything } from '../registry/copies.ts'
import type { Command, RegistryState } from '../registry/types.ts'

export class Absentees {
  readonly #parts: MeshParts
  /** When this peer, as head, first saw that the boot was over and had no successor. */
  #since: ReadonlyMap<BootId, number> = new Map()

  constructor(parts: MeshParts) {
    this.#parts = parts
  }

  *due(state: RegistryState): Iterable<Command & { kind: 'leaving' | 'left' }> {
    const { now, settings } = this.#parts.env
    const absent = [...state.peers.values()].filter(({ boot }) => isGone(state, boot))
    this.#since = new Map(absent.map(({ boot }) => [boot, this.#since.get(boot) ?? now]))
    for (const { peer, boot, store, leaving, removed } of absent) {
      const isFinal = removed || state.boots.get(boot)?.planned || isAttached(peer)
      if (!isFinal && now - this.#since.get(boot)! < settings.membership.forgetAfterMs) continue
      if (!leaving) yield { kind: 'leaving', peer, boot }
      else if (!keepsAnything(state, store)) yield { kind: 'left', peer, boot }
    }
  }
}
