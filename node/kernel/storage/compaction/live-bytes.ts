// Estimates the live data in a journal, which compaction would have to copy. It looks at a sample of the
// records, so the cost does not depend on the journal. Actors in use do not count if they soon write their whole state
// into the next journal, because it is small, or they keep overwriting it.

import { fragmentsOf } from '../../../../checkpoint/records/fragments.ts'
import { type BlockEntry, isTombstone, readHeader } from '../../../../checkpoint/records/records.ts'
import { must } from '../../../../mesh/invariant.ts'
import type { Extent } from '../inventory/cold-segment-inventory.ts'
import type { CompactionWriter } from './compaction-writer.ts'
import type { CompactionParts, StoredName } from './parts.ts'

const IN_USE_MS = 2000
/** The blocks of a sample. Where blocks are large, fewer are read, so that the sample has about `SAMPLE_BYTES`. */
const BLOCKS = { least: 6, most: 32 }
const SAMPLE_BYTES = 8 * 1024 * 1024
const RECORDS_PER_BLOCK = 8

/** The live data in bytes, and as a share. Other hosts' shards count like those here. Rejects if the journal is unreadable. */
export async function estimateLiveBytes(
  parts: CompactionParts,
  compactionWriter: CompactionWriter,
  { journal, length }: Extent,
  journalBytes: number,
): Promise<{ readonly needed: number; readonly share: number }> {
  const { mesh, reader, residents, clock, boot, limits } = parts

  const isNeeded = (resident: StoredName, record: BlockEntry, block: number): boolean | Promise<boolean> => {
    const { last, activation, newest, written } = resident
    if (last?.incarnation !== record.incarnation) return false
    // A computation is one call that began long ago, so `usedAt` alone would keep each of its checkpoints as a cold segment.
    const { size = 0, usedAt = Number.NEGATIVE_INFINITY } = activation?.pending ?? {}
    const isInUse = size > 0 || clock.now() - usedAt < IN_USE_MS
    const isInChain = fragmentsOf(written).some(
      (fragment) => fragment.journal === journal && fragment.blocks.includes(block),
    )
    const rewritesSoon =
      activation?.log.now?.rewritesSoon ??
      (written?.before === undefined && record.length <= limits.smallBytes)
    const isThere = isInChain && !(rewritesSoon && isInUse)
    if (isTombstone(last))
      return (
        isThere && record.sequence === last.sequence && compactionWriter.needsTombstone(resident, journal)
      )
    return isThere && (!rewritesSoon || newest === undefined || newest.wakeAt !== undefined)
  }

  const affordable = Math.max(BLOCKS.least, Math.floor((SAMPLE_BYTES * length) / journalBytes))
  const blocks = Math.min(BLOCKS.most, affordable, length)
  const bytes = { all: 0, named: 0, here: 0, needed: 0 }
  for (let n = 0; n < blocks; n++) {
    const blockNumber = Math.floor(((n + 0.5) * length) / blocks)
    const block = must((await reader.blocksAt(journal, [blockNumber]))[0], 'the block that was read')
    await mesh.background.spend('compaction', RECORDS_PER_BLOCK, block.length)
    const share = (block.length * length) / blocks / RECORDS_PER_BLOCK
    const looks = sampleOf(block).map(async (record) => {
      bytes.all += share
      const shard = mesh.registry?.shards.of(record.actor)
      if (!shard?.segments.some((segment) => segment.journal === journal)) return
      bytes.named += share
      if (shard.owner !== boot) return
      bytes.here += share
      if (await residents.with(record.actor, (resident) => isNeeded(resident, record, blockNumber)))
        bytes.needed += share
    })
    await Promise.all(looks)
  }
  // Without a sample from here, a cold segment counts as needed. Or the first shards that arrive would be copied out of them all.
  const ifNoneHere = mesh.registry?.journals.get(journal)?.coldSegment ? 1 : 0
  const needed = (bytes.here > 0 ? bytes.needed / bytes.here : ifNoneHere) * bytes.named
  // A sample can miss the few blocks of a large snapshot among thousands of small ones, and a copy of that would cost the most.
  let large = 0
  for (const { log } of residents.awake.values()) large += log.now?.largeSnapshotIn(journal) ?? 0
  return { needed: Math.max(needed, large), share: Math.max(needed / bytes.all, large / journalBytes) }
}

/** Picks records at equal distances in bytes, so a large record can be picked several times. */
function sampleOf(block: Uint8Array): readonly BlockEntry[] {
  const entries = readHeader(block)
  const lineBytes = (entries[0]?.offset ?? 0) / entries.length
  const sample: BlockEntry[] = []
  let end = 0
  for (const entry of entries) {
    end += lineBytes + entry.length
    while (((sample.length + 0.5) * block.length) / RECORDS_PER_BLOCK < end) sample.push(entry)
  }
  return sample
}
