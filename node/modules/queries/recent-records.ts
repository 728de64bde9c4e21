// What the headers of an open journal's last blocks say about the records of one type. Its writer keeps that for the readers of
// the change feed, which would otherwise read these blocks back from their stores a moment after they were written.

import type { RecordPart } from '../../../checkpoint/records/records.ts'
import type { Mention } from './query-requests.ts'

/** An index without queries reads twice a second. This many take about 200 kB. */
const LEAST_MENTIONS = 2048

type Entry = Pick<RecordPart, 'actor' | 'epoch' | 'incarnation' | 'sequence' | 'part' | 'parts' | 'tags'>

/** The records of that type that end among the entries of one block. */
export function mentionsIn(type: string, block: number, entries: readonly Entry[]): readonly Mention[] {
  const prefix = `${type}/`
  const mentions: Mention[] = []
  for (const [entry, { actor, epoch, incarnation, sequence, part, parts, tags }] of entries.entries()) {
    if (part + 1 < parts || !actor.startsWith(prefix)) continue
    const mention = [actor, epoch, incarnation, sequence, block, entry] as const
    mentions.push(tags?.changedAt ? [...mention, tags.changedAt] : mention)
  }
  return mentions
}

/** Leaves out those that a later one of the same actor follows. */
export function lastOfEach(mentions: readonly Mention[]): readonly Mention[] {
  const last = new Map(mentions.map((mention) => [mention[0], mention]))
  return mentions.filter((mention) => last.get(mention[0]) === mention)
}

export class RecentRecords {
  readonly #type: string
  /** Oldest first. */
  #mentions: Mention[] = []
  /** It knows all blocks from this one on. */
  #from: number

  constructor(type: string, from: number) {
    this.#type = type
    this.#from = from
  }

  /** For each acknowledged block, in their order. */
  add(block: number, parts: readonly RecordPart[]): void {
    for (const mention of lastOfEach(mentionsIn(this.#type, block, parts))) this.#mentions.push(mention)
    if (this.#mentions.length <= 2 * LEAST_MENTIONS) return
    this.#from = this.#mentions.at(-LEAST_MENTIONS - 1)![4] + 1
    this.#mentions = this.#mentions.slice(-LEAST_MENTIONS)
  }

  /** The last record of each actor from that block on. Undefined if that is too long ago. */
  since(block: number): readonly Mention[] | undefined {
    if (block < this.#from) return undefined
    return lastOfEach(this.#mentions.slice(this.#mentions.findLastIndex((mention) => mention[4] < block) + 1))
  }
}
