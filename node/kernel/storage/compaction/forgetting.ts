// Collects the tombstones that compaction does not copy. The command that drops their segment says where those deletions were, so
// that a reader of changes, such as the feed, can refuse a cursor from before them [cursor-expires].

import type { ChainFragment } from '../../../../checkpoint/records/fragments.ts'
import { readHeader } from '../../../../checkpoint/records/records.ts'
import { type ActorKey, type LogKey, typeOfActor } from '../../../../mesh/ids.ts'
import type { Deletion } from '../../../../mesh/registry/types.ts'
import { registryOf } from '../../../driver/mesh-handle.ts'
import { lastBlockOf } from '../inventory/cold-segment-inventory.ts'
import type { CompactionParts } from './parts.ts'

type Parts = Pick<CompactionParts, 'mesh' | 'reader'>

interface BlockNames {
  readonly journal: LogKey
  readonly blockNumber: number
  /** By name, the sequence number of its tombstone. */
  readonly names: Map<ActorKey, number>
}

export class Forgetting {
  readonly #parts: Parts
  /** Many tombstones share a block, which is read once for all of them. */
  readonly #unread = new Map<string, BlockNames>()
  /** The last deletion of each type in each journal. */
  readonly #last = new Map<string, Deletion>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  add(actor: ActorKey, tombstone: ChainFragment): void {
    const { journal, sequence } = tombstone
    const blockNumber = lastBlockOf(tombstone)
    const key = `${journal} ${blockNumber}`
    const names = this.#unread.get(key)?.names ?? new Map<ActorKey, number>()
    if (names.size === 0) this.#unread.set(key, { journal, blockNumber, names })
    names.set(actor, sequence)
  }

  /** The deletions that were not reported yet. Rejects if a block cannot be read. */
  async deletions(): Promise<readonly Deletion[]> {
    const { mesh, reader } = this.#parts
    for (const [key, { journal, blockNumber, names }] of this.#unread) {
      const ordinal = registryOf(mesh).journals.get(journal)?.ordinal
      // If the journal is retired, another owner has dropped the tombstones, and has reported them.
      const [block] = ordinal === undefined ? [] : await reader.blocksAt(journal, [blockNumber])
      // A tombstone may have been copied many times, but its header says where the deletion was.
      for (const { actor, sequence, part, parts, tags } of block ? readHeader(block) : [])
        if (ordinal !== undefined && names.get(actor) === sequence && part + 1 === parts)
          this.#note([typeOfActor(actor), ...(tags?.changedAt ?? ([ordinal, blockNumber] as const))])
      this.#unread.delete(key)
    }
    return [...this.#last.values()]
  }

  reported(deletions: readonly Deletion[]): void {
    const done = new Set(deletions)
    for (const [key, each] of this.#last) if (done.has(each)) this.#last.delete(key)
  }

  #note(deletion: Deletion): void {
    const [type, ordinal, block] = deletion
    const key = `${type} ${ordinal}`
    if (block > (this.#last.get(key)?.[2] ?? -1)) this.#last.set(key, deletion)
  }
}
