// What the headers of an open journal's last blocks say about the records of one type. Its writer keeps that for the readers of
// the change feed, which would otherwise read these blocks back from their stores a moment after they were written.

import type { RecordPart } from '../../../../checkpoint/records/records.ts'
import type { ActorKey } from '../../../../mesh/ids.ts'
import type { Mention } from '../../messages/query-requests.ts'

/** An index without queries reads twice a second. This many take about 200 kB. */
const MOST_MENTIONS = 2048

type Entry = Pick<RecordPart, 'actor' | 'epoch' | 'incarnation' | 'sequence' | 'part' | 'parts' | 'tags'>

/** Notes the last record of each actor of the type, in the order of these records. `entries` are those of one block. */
export function addMentions(
  last: Map<ActorKey, Mention>,
  type: string,
  block: number,
  entries: readonly Entry[],
): void {
  const prefix = `${type}/`
  for (const [entry, { actor, epoch, incarnation, sequence, part, parts, tags }] of entries.entries()) {
    if (part + 1 < parts || !actor.startsWith(prefix)) continue
    const mention = [actor, epoch, incarnation, sequence, block, entry] as const
    last.delete(actor)
    last.set(actor, tags?.changedAt ? [...mention, tags.changedAt] : mention)
  }
}

export class RecentRecords {
  readonly #type: string
  readonly #last = new Map<ActorKey, Mention>()
  /** It knows all blocks from this one on. */
  #from: number

  constructor(type: string, from: number) {
    this.#type = type
    this.#from = from
  }

  /** For each acknowledged block, in their order. */
  add(block: number, parts: readonly RecordPart[]): void {
    addMentions(
      this.#last,
      this.#type,
      block,
      parts.filter(({ kind }) => kind !== 'carried'),
    )
    if (this.#last.size <= MOST_MENTIONS) return
    for (const [actor, [, , , , oldest]] of this.#last) {
      if (this.#last.size <= MOST_MENTIONS / 2) return
      this.#last.delete(actor)
      this.#from = Math.max(this.#from, oldest + 1)
    }
  }

  /** The last record of each actor from that block on. Undefined if that is too long ago. */
  since(block: number): readonly Mention[] | undefined {
    return block < this.#from ? undefined : [...this.#last.values().filter((mention) => mention[4] >= block)]
  }
}
