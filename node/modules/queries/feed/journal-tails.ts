// What the headers of an open journal's last blocks say about the records of one type. Its writer keeps that for the readers of
// the change feed, which would otherwise read these blocks back from their stores a moment after they were written.

import { endsRecord, type RecordPart } from '../../../../checkpoint/records/records.ts'
import { type LogKey, typeOfActor } from '../../../../mesh/ids.ts'
import type { HostModule } from '../../../kernel/host/host-module.ts'
import type { HostParts } from '../../../kernel/host/residents.ts'
import { Signal } from '../../../ports/timing.ts'
import type { JournalTail, Mention } from '../query-requests.ts'

/** The mentions that a tail keeps at least, about 200 kB. Enough for an idle index, which reads twice a second. */
const LEAST_MENTIONS = 2048

type TailEntry = Pick<RecordPart, 'actor' | 'epoch' | 'incarnation' | 'sequence' | 'part' | 'parts' | 'tags'>

/** The records of that type that end among the entries of one block. */
export function mentionsIn(type: string, block: number, entries: readonly TailEntry[]): readonly Mention[] {
  const prefix = `${type}/`
  const mentions: Mention[] = []
  for (const [entry, { actor, epoch, incarnation, sequence, part, parts, tags }] of entries.entries()) {
    if (part + 1 < parts || !actor.startsWith(prefix)) continue
    const mention = [actor, epoch, incarnation, sequence, block, entry] as const
    mentions.push(tags?.changedAt ? [...mention, tags.changedAt] : mention)
  }
  return mentions
}

/** Keeps only the last mention of each actor. */
export function lastOfEach(mentions: readonly Mention[]): readonly Mention[] {
  const last = new Map(mentions.map((mention) => [mention[0], mention]))
  return mentions.filter((mention) => last.get(mention[0]) === mention)
}

class RecentRecords {
  readonly #type: string
  /** Oldest first. */
  #mentions: Mention[] = []
  /** `#mentions` is complete from this block on. */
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

  /** The last record of each actor from `block` on. Undefined if some of those mentions were dropped. */
  since(block: number): readonly Mention[] | undefined {
    if (block < this.#from) return undefined
    return lastOfEach(this.#mentions.slice(this.#mentions.findLastIndex((mention) => mention[4] < block) + 1))
  }
}

interface TypeTail {
  /** The journal's acknowledged length up to the last record of the type. */
  length: number
  /** Made once a reader has asked for changes. */
  recent?: RecentRecords
}

/** Where each type has records in the open journals of one boot. */
export class JournalTails implements HostModule {
  readonly #parts: HostParts
  readonly #byJournal = new Map<LogKey, Map<string, TypeTail>>()
  /** By type, for the readers that wait for its next record. */
  readonly #recorded = new Map<string, Signal>()

  constructor(parts: HostParts) {
    this.#parts = parts
    parts.journals.onBlock((journal, records) => (block) => {
      for (const type of new Set(records.filter(endsRecord).map(({ actor }) => typeOfActor(actor)))) {
        const tail = this.#tailOf(journal, type)
        tail.length = Math.max(tail.length, block + 1)
        tail.recent?.add(block, records)
        this.#recorded.get(type)?.raise()
      }
    })
  }

  /** Undefined if this boot does not write the journal. */
  tail(journal: LogKey, type: string): JournalTail | undefined {
    const length = this.#parts.journals.acknowledged(journal)
    if (length === undefined) return undefined
    return { length, ofType: this.#byJournal.get(journal)?.get(type)?.length ?? 0 }
  }

  /** The last acknowledged record of each actor of the type, from that block on. Undefined if only the journal can tell. */
  recent(journal: LogKey, type: string, from: number): readonly Mention[] | undefined {
    const tail = this.#tailOf(journal, type)
    tail.recent ??= new RecentRecords(type, tail.length)
    return tail.recent.since(from)
  }

  /** Resolves when the next record of the type is acknowledged, or after `ms`. */
  nextRecord(type: string, ms: number): Promise<void> {
    const recorded = this.#recorded.get(type) ?? new Signal(this.#parts.clock)
    this.#recorded.set(type, recorded)
    return recorded.wait(ms)
  }

  stop(): void {
    for (const recorded of this.#recorded.values()) recorded.raise()
  }

  #tailOf(journal: LogKey, type: string): TypeTail {
    let types = this.#byJournal.get(journal)
    if (types === undefined) {
      // Forget only journals that `tail` refuses. Otherwise a reader would be told that one has no records of the type.
      for (const key of this.#byJournal.keys())
        if (this.#parts.journals.acknowledged(key) === undefined) this.#byJournal.delete(key)
      types = new Map()
      this.#byJournal.set(journal, types)
    }
    const tail = types.get(type) ?? { length: 0 }
    types.set(type, tail)
    return tail
  }
}
