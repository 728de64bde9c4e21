// The journals that the shards of one host have as segments. There can be thousands, each listed by hundreds of shards, so
// this follows the changes of the lists, and looks for a journal's shards only when there is work on it.

import type { ActorKey, LogKey } from '../../../../mesh/ids.ts'
import { invariant, must } from '../../../../mesh/invariant.ts'
import { classKey } from '../../../../mesh/registry/class.ts'
import { addCount, difference } from '../../../../mesh/registry/segment-lists.ts'
import type { JournalEntry, RegistryState, Segment, ShardEntry } from '../../../../mesh/registry/types.ts'
import type { Extent } from '../inventory/cold-segment-inventory.ts'

export const segmentsIn = (
  { segments }: ShardEntry,
  { ordinal }: { readonly ordinal: number },
): readonly Segment[] => segments.filter((segment) => segment.ordinal === ordinal)

/** How the shards list one journal now. */
export interface JournalListing {
  /** The shards' segments in the journal, with reference counts. */
  readonly segments: Map<Segment, number>
  /** The keys of the journal classes that the shards ask for, with reference counts. */
  readonly classes: Map<string, number>
  /** How many of the segments have no survey. */
  unsurveyed: number
  /** How many of the segments have records of a former owner. */
  inherited: number
  /** Rises when a shard gets a segment in the journal, comes here with one, or has lost records. */
  arrivals: number
}

/** A journal, and the shards that had it as a segment at one moment. */
export interface JournalUse {
  readonly journal: JournalEntry
  readonly extent: Extent
  readonly shards: ReadonlyMap<ActorKey, ShardEntry>
}

export function useOf(journal: JournalEntry, among: readonly ShardEntry[]): JournalUse | undefined {
  const shards = new Map<ActorKey, ShardEntry>()
  let extent: Extent | undefined
  for (const shard of among)
    for (const segment of segmentsIn(shard, journal)) {
      shards.set(shard.key, shard)
      if (segment.length > (extent?.length ?? -1)) extent = segment
    }
  return extent && { journal, extent, shards }
}

export class Uses {
  readonly #mesh: { readonly registry: RegistryState | undefined }
  readonly #shardsNow: () => readonly ShardEntry[]
  readonly #listings = new Map<LogKey, JournalListing>()
  #shards: ReadonlyMap<ActorKey, ShardEntry> = new Map()
  #updates = 0

  constructor(mesh: { readonly registry: RegistryState | undefined }, shards: () => readonly ShardEntry[]) {
    this.#mesh = mesh
    this.#shardsNow = shards
  }

  /** The listing of each journal. The result is updated in place, so it holds only until the next `await`. */
  listings(): ReadonlyMap<LogKey, JournalListing> {
    const before = this.#shards
    this.#shards = new Map(this.#shardsNow().map((shard) => [shard.key, shard]))
    this.#updates++
    for (const [key, shard] of this.#shards) this.#follow(before.get(key), shard)
    for (const [key, shard] of before) if (!this.#shards.has(key)) this.#count(shard, shard.segments, -1)
    return this.#listings
  }

  /** The journal with the shards that list it now. Undefined if none does. */
  of(key: LogKey): JournalUse | undefined {
    const journal = this.#mesh.registry?.journals.get(key)
    return journal && useOf(journal, this.#shardsNow())
  }

  #follow(before: ShardEntry | undefined, shard: ShardEntry): void {
    if (before === shard) return
    const hasStayed = before?.epoch === shard.epoch && before.losses === shard.losses
    const { added, removed } = hasStayed
      ? difference(before.segments, shard.segments)
      : { added: shard.segments, removed: before?.segments ?? [] }
    this.#count(shard, added, 1)
    if (before) this.#count(before, removed, -1)
    const known = new Set(hasStayed ? removed.map(({ ordinal, epoch }) => `${ordinal} ${epoch}`) : [])
    for (const { journal, ordinal, epoch } of added)
      if (!hasStayed || !known.has(`${ordinal} ${epoch}`))
        must(this.#listings.get(journal), 'the listing of a segment').arrivals = this.#updates
  }

  #count({ options, epoch }: ShardEntry, segments: readonly Segment[], by: 1 | -1): void {
    const wanted = classKey(options.class)
    for (const segment of segments) {
      const listing = this.#listings.get(segment.journal) ?? this.#add(segment.journal)
      addCount(listing.segments, segment, by)
      if (!segment.survey) listing.unsurveyed += by
      if (segment.epoch < epoch && segment.length > 0) listing.inherited += by
      invariant(listing.unsurveyed >= 0 && listing.inherited >= 0, 'only a counted segment is subtracted')
      addCount(listing.classes, wanted, by)
      if (listing.segments.size === 0) this.#listings.delete(segment.journal)
    }
  }

  #add(journal: LogKey): JournalListing {
    const listing = { segments: new Map(), classes: new Map(), unsurveyed: 0, inherited: 0, arrivals: 0 }
    this.#listings.set(journal, listing)
    return listing
  }
}
