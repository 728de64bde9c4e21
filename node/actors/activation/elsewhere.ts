// During an upgrade, another peer may have a method that the class here lacks. Then the actor moves there, and the
// caller tries again. If each of two peers has a method that the other lacks, the callers of both take turns.

import type { ActorKey } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import { groupAt } from '../../../mesh/registry/shards.ts'
import type { ActorEntry } from '../../../mesh/registry/types.ts'
import type { MeshHandle } from '../../driver/mesh-handle.ts'
import type { Clock } from '../../ports.ts'
import { sleep } from '../../timing.ts'
import { SYSTEM_CALLS } from '../type/reserved.ts'
import type { TypeInfo } from '../type/type-info.ts'

/**
 * An actor that returns within this time stays for the rest of it, because a move costs its callers a pause, and the
 * mesh a copy of the state.
 */
const AGAIN_MS = 1000

export class Elsewhere {
  readonly #mesh: MeshHandle
  readonly #clock: Clock
  /** Actors with a move requested a moment ago. */
  readonly #asked = new Set<ActorKey>()

  constructor({ mesh, clock }: { readonly mesh: MeshHandle; readonly clock: Clock }) {
    this.#mesh = mesh
    this.#clock = clock
  }

  /**
   * Why the method has to wait for another home of the group; undefined if it runs here, or no other peer has it
   * either.
   */
  moveFor(entry: ActorEntry, info: TypeInfo, method: string): string | undefined {
    if (info.allMethods.has(method) || SYSTEM_CALLS.has(method)) return undefined
    const { key: actor, epoch } = groupAt(this.#mesh.registry, entry) ?? entry
    const to = this.#mesh.homeWith(actor, method)
    if (to === undefined) return undefined
    if (!this.#asked.has(actor)) {
      this.#asked.add(actor)
      this.#mesh.command({ kind: 'move', actor, epoch, to }).catch(() => {}) // a later call asks again
      void sleep(this.#clock, AGAIN_MS).then(() => this.#asked.delete(actor))
    }
    return `${info.name} has no method ${method} on this peer: the actor moves to ${knownNames(this.#mesh)(to)}, whose class has it`
  }
}
