// Collects the tombstones that are not copied. The command that lets their records go says where the deletions were, so
// that the feed can refuse a cursor from before them [cursor-expires].

import type { Link } from '../../../../checkpoint/records/links.ts'
import { readHeader } from '../../../../checkpoint/records/records.ts'
import { type ActorKey, type LogKey, typeOfActor } from '../../../../mesh/ids.ts'
import type { Deletion } from '../../../../mesh/registry/types.ts'
import type { CompactionParts } from './parts.ts'

type Parts = Pick<CompactionParts, 'mesh' | 'reader'>

interface Block {
  readonly journal: LogKey
  readonly blockNumber: number
  /** The sequence of each one's tombstone. */
  readonly names: Map<ActorKey, number>
}

export class Forgetting {
  readonly #parts: Parts
  /** Many tombstones share a block, which is read once for all of them. */
  readonly #unread = new Map<string, Block>()
  /** The last one of each type in each journal. */
  readonly #last = new Map<string, Deletion>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  add(actor: ActorKey, { journal, blocks, sequence }: Link): void {
    const blockNumber = blocks.at(-1)!
    const key = `${journal} ${blockNumber}`
    if (!this.#unread.has(key)) this.#unread.set(key, { journal, blockNumber, names: new Map() })
    this.#unread.get(key)!.names.set(actor, sequence)
  }

  /** Those that were not reported yet. Rejects if a block cannot be read. */
  async deletions(): Promise<readonly Deletion[]> {
    const { mesh, reader } = this.#parts
    for (const [key, { journal, blockNumber, names }] of this.#unread) {
      const ordinal = mesh.registry!.journals.get(journal)?.ordinal
      // Without the journal, another owner has let the tombstones go, and has reported them.
      const [block] = ordinal === undefined ? [] : await reader.blocksAt(journal, [blockNumber])
      // A tombstone may have been copied many times, but its header says where the deletion was.
      for (const { actor, sequence, part, parts, tags } of block ? readHeader(block) : [])
        if (names.get(actor) === sequence && part + 1 === parts)
          this.#note([typeOfActor(actor), ...(tags?.changedAt ?? ([ordinal!, blockNumber] as const))])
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
