// Peers that are gone for good, as when an autoscaler has ended their machines. The head takes the two steps of a leave for
// them: `leaving` has their copies replaced, and `left` removes their entries. So a peer that has the last copy of
// something is never forgotten. One that returns after all is admitted like any peer that has left.

import type { BootId } from '../ids.ts'
import type { Parts } from '../parts.ts'
import { isGone } from '../registry/access.ts'
import type { Command, PeerEntry, RegistryState } from '../registry/types.ts'

export class Absentees {
  readonly #parts: Parts
  /** When this peer, as head, first saw that the boot was recovered and had no successor. */
  #since: ReadonlyMap<BootId, number> = new Map()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  *due(state: RegistryState): Iterable<Command & { kind: 'leaving' | 'left' }> {
    const { now, settings } = this.#parts.env
    const absent = [...state.peers.values()].filter(({ boot }) => isGone(state, boot))
    this.#since = new Map(absent.map(({ boot }) => [boot, this.#since.get(boot) ?? now]))
    for (const entry of absent) {
      const { peer, boot, leaving } = entry
      if (now - this.#since.get(boot)! < settings.membership.forgetAfterMs) continue
      if (!leaving) yield { kind: 'leaving', peer, boot }
      else if (!this.#isKeeper(state, entry)) yield { kind: 'left', peer, boot }
    }
  }

  #isKeeper({ journals }: RegistryState, { store }: PeerEntry): boolean {
    return [this.#parts.pointers.current!, ...journals.values()].some(({ keepers }) =>
      keepers.some((keeper) => keeper.store === store),
    )
  }
}
