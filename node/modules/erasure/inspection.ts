// Finds out whether a journal has data that an erasure must remove. It compares what the journal's inventory has of each name
// with the name's newest record, wherever that is. So it needs neither the class, nor the key, nor a list of deletions.
//
// - [inspect-every-name] A journal is spared only if each name in it has just its living incarnation there. That includes
//   the names of shards that have dropped the journal.

import type { NameInJournal } from '../../../checkpoint/records/journal-inventory.ts'
import { isTombstone, readHeader } from '../../../checkpoint/records/records.ts'
import { type ActorKey, type LogKey, peerOfBoot } from '../../../mesh/ids.ts'
import { timeOf } from '../../../mesh/registry/stamps.ts'
import type { CompactionParts } from '../../kernel/storage/compaction/parts.ts'
import type { Extent } from '../../kernel/storage/inventory/cold-segment-inventory.ts'
import { LENGTH } from '../../kernel/storage/inventory/journal-requests.ts'
import { isExpired } from '../../kernel/storage/read/passive.ts'
import { type NewestRecords, newestOf, openSegments } from '../../kernel/storage/read/restore.ts'
import { erasesHistory } from '../../kernel/type/reserved.ts'

/** The names of one page are looked up together, so that they share their requests. */
const NAMES_AT_A_TIME = 256

export type InspectionParts = Pick<CompactionParts, 'boot' | 'mesh' | 'reader' | 'journals'>

/** Rejects if some journal cannot be read at present. */
export async function hasErasedData(parts: InspectionParts, extent: Extent): Promise<boolean> {
  for (let after = ''; ;) {
    const page = await parts.reader.names(extent, { prefix: '', after, limit: NAMES_AT_A_TIME })
    await parts.mesh.background.spend('compaction', page.length)
    const lengths = new Map<LogKey, Promise<number>>()
    const verdicts = page.map(async ([actor, contents]) =>
      isErased(parts, extent, actor, contents, await newestAnywhere(parts, actor, lengths)),
    )
    if ((await Promise.all(verdicts)).includes(true)) return true
    if (page.length < NAMES_AT_A_TIME) return false
    after = page.at(-1)![0]
  }
}

async function isErased(
  { mesh, reader }: InspectionParts,
  { journal }: Extent,
  actor: ActorKey,
  [incarnation, onlySnapshot, hasQuotes]: NameInJournal,
  newest: NewestRecords | undefined,
): Promise<boolean> {
  // The journal has records of an incarnation that was deleted [inspect-every-name].
  if (newest?.incarnation !== incarnation) return true
  if (hasQuotes) return true // A trail or a table of this actor may have an answer of a deleted one.
  const hasOnlyNewest = newest.segment.journal === journal && newest.sequence === onlySnapshot
  if (!isTombstone(newest)) return erasesHistory(actor) && !hasOnlyNewest
  if (!hasOnlyNewest || newest.absence !== 'stopped') return true
  // A tombstone that keeps its name stays for ever. It is clean only if it had expired when it was written, and so has no
  // answers.
  const [block] = await reader.blocksAt(journal, newest.blocks.slice(0, 1))
  return !isExpired(newest, timeOf(mesh.registry!.clockSteps, readHeader(block!)[0]!.at))
}

/** The actor's newest record, also in open journals, because compaction may have moved a tombstone there. */
async function newestAnywhere(
  parts: InspectionParts,
  actor: ActorKey,
  lengths: Map<LogKey, Promise<number>>,
): Promise<NewestRecords | undefined> {
  const { mesh, reader } = parts
  const shard = mesh.registry!.shards.of(actor)
  if (shard === undefined) return undefined
  const open = openSegments(mesh.registry!, shard).map(async (segment) => {
    const { journal } = segment
    if (!lengths.has(journal)) lengths.set(journal, acknowledgedIn(parts, journal))
    return { ...segment, length: await lengths.get(journal)! }
  })
  const newest = await newestOf(reader, actor, [...(await Promise.all(open)), ...shard.segments], shard)
  // If the shard's segments have changed meanwhile, a journal has ended, and may be inventoried at another length.
  const isCurrent = mesh.registry!.shards.of(actor)?.segments === shard.segments
  return isCurrent ? newest : newestAnywhere(parts, actor, new Map())
}

async function acknowledgedIn(
  { boot, mesh, reader, journals }: InspectionParts,
  journal: LogKey,
): Promise<number> {
  const writer = mesh.registry!.journals.get(journal)!.boot
  return writer === boot
    ? (journals.acknowledged(journal) ?? 0)
    : reader.ask(peerOfBoot(writer), LENGTH, journal)
}
