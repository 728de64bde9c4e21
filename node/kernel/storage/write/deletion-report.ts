// Tells the registry that this host has written something which needs an erasure [deletion-is-reported]. One report from any
// host is enough until the next erasure. A host that has not yet heard of that erasure writes into a journal that it covers.

import { isFreed, type RecordPart } from '../../../../checkpoint/records/records.ts'
import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import type { Clock } from '../../../ports/ports.ts'
import { NO_LIMIT_MS } from '../../../ports/timing.ts'
import { erasesHistory } from '../../type/reserved.ts'
import { isExpired } from '../read/passive.ts'

export class DeletionReport {
  /** Resolves when the report is applied, or this boot is over. */
  underWay: Promise<void> | undefined
  readonly #mesh: MeshHandle
  readonly #clock: Clock

  constructor({ mesh, clock }: { readonly mesh: MeshHandle; readonly clock: Clock }) {
    this.#mesh = mesh
    this.#clock = clock
  }

  note(parts: readonly RecordPart[]): void {
    if (this.underWay !== undefined || this.#mesh.registry?.erasure.neededAt !== undefined) return
    if (!parts.some((part) => this.#needsErasure(part))) return
    const over = (): void => {
      this.underWay = undefined
    }
    this.underWay = this.#mesh.command({ kind: 'erasable', at: 0 }, NO_LIMIT_MS).then(over, over)
  }

  /** The copy of a tombstone counts, too, as long as its answers or its name have to go later. */
  #needsErasure({ actor, tags }: RecordPart): boolean {
    if (tags?.absence === 'stopped') return !isExpired(tags, this.#clock.wall())
    return isFreed(tags) || (erasesHistory(actor) && tags?.changedAt === undefined) // [copies-are-no-changes]
  }
}
