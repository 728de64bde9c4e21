// Counts the actors that the shards here had when their type's placement key changed. Until then, the registry has only an
// estimate for each [inherited-segments-are-unsorted]. The inherited segments never change, so calls do not disturb the count.
//
// - [recount-before-compaction] No inherited segment is compacted until its shard is counted. The copies would be taken for
//   actors that were created after the switch, which have their own tallies.

import { isCounted } from '../../../../checkpoint/records/records.ts'
import { type ActorKey, typeOfActor } from '../../../../mesh/ids.ts'
import { must } from '../../../../mesh/invariant.ts'
import type { ShardEntry } from '../../../../mesh/registry/types.ts'
import { registryOf } from '../../../driver/mesh-handle.ts'
import type { Extent } from '../inventory/cold-segment-inventory.ts'
import { newestOf } from '../read/restore.ts'
import { pagesOfNames } from './names.ts'
import type { CompactionParts } from './parts.ts'

export const isUncounted = ({ census }: ShardEntry): boolean => census?.estimate !== undefined

/** Counts these shards, and tells the registry. Rejects if a segment is unreadable, or there is no head. */
export async function recount(
  { mesh, reader }: Pick<CompactionParts, 'mesh' | 'reader'>,
  uncounted: readonly ShardEntry[],
): Promise<void> {
  const types = new Map(registryOf(mesh).shards.types)
  for (const [type, shards] of Map.groupBy(uncounted, ({ key }) => typeOfActor(key))) {
    const firstEpoch = must(types.get(type)?.firstEpoch, 'the first epoch of an uncounted shard')
    const counts = new Map(
      shards.map((shard) => {
        const inherited = shard.segments.filter(({ epoch }) => epoch < firstEpoch)
        return [shard.key, { shard, inherited, count: 0 }]
      }),
    )
    const extents = new Map<number, Extent>()
    for (const segment of counts.values().flatMap(({ inherited }) => inherited))
      if (segment.length > (extents.get(segment.ordinal)?.length ?? 0)) extents.set(segment.ordinal, segment)

    for (const extent of extents.values()) {
      const count = async (name: ActorKey): Promise<void> => {
        const own = counts.get(registryOf(mesh).shards.keyOf(name))
        const newest = own && (await newestOf(reader, name, own.inherited, own.shard))
        if (own && newest?.journal === extent.journal && isCounted(newest)) own.count++
      }
      for await (const names of pagesOfNames(reader, extent, `${type}/`)) {
        await mesh.background.spend('compaction', names.length)
        await Promise.all(names.map(count))
      }
    }
    const counted = Array.from(counts, ([shard, { count }]) => ({ shard, count }))
    await mesh.command({ kind: 'recounted', firstEpoch, shards: counted })
  }
}
