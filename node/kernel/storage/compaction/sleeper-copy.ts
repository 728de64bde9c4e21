// Takes the deltas of a sleeping actor out of an old journal, without reading its snapshot (checkpoint/records/links.ts).
// One journal can have a short message for each of thousands of large actors, and loading them would read gigabytes.

import { NO_PATCH } from '../../../../checkpoint/records/codec.ts'
import type { Link } from '../../../../checkpoint/records/links.ts'
import { type EncodedRecord, encodeDelta, upkeepNote } from '../../../../checkpoint/records/records.ts'
import { deltasAfter } from '../read/restore.ts'
import type { CompactionParts, Rewritten, StoredName } from './parts.ts'

/**
 * Restates what follows `kept` in the name's chain. Resolves with undefined if no record of it counts, because the journal
 * was rolled, or the actor has to be loaded. Nothing else may write the name meanwhile.
 */
export async function restateSleeper(
  parts: CompactionParts,
  { key: actor, shard, last, written }: StoredName,
  kept: Link,
): Promise<Rewritten | undefined> {
  const { journals, mesh } = parts
  const { incarnation } = last!
  const side = journals.side(shard.options.class)
  if (side.baseOf(actor, kept) === undefined) return undefined
  const place = [journals.ordinalOf(written!.journal)!, written!.blocks.at(-1)!] as const
  const read = await deltasAfter(parts, { actor, incarnation }, written!, kept)
  if (!read?.tags?.wakeAt) return undefined // At 0 it may have sends [pause-splits-no-work].
  const { tally: _, changedAt = place, ...tags } = read.tags
  const life = { incarnation, epoch: shard.epoch, sequence: written!.sequence + 1 }
  const head = { actor, ...life, kind: 'delta' } as const
  const body = encodeDelta({ patches: NO_PATCH, calls: [], taskQueue: [], restated: read.deltas })
  void mesh.background.spend('compaction', 0, body.length) // The next names wait for it.

  const link = await side.writeOnce((): EncodedRecord | undefined => {
    const base = side.baseOf(actor, kept)
    return base && { head, body, note: upkeepNote('snapshot'), tags: { ...tags, changedAt, base } }
  })
  const { wakeAt, absence, endedAt, isHalted, hasWaitingWork } = read.tags
  return link && { ...life, ...link, before: kept, wakeAt, absence, endedAt, isHalted, hasWaitingWork }
}
