// Keeps deleted actors out of a backup, without a write to the mesh. A first pass over the journals finds the
// newest incarnation of each name. The second pass rewrites each block, which keeps its number even if nothing is left in it.
//
// - [backup-omits-deleted] A backup has no record of an incarnation that has ended, apart from a tombstone without results.
//   It has that only if the name stays taken, or a repeat or an earlier send could reach the restored mesh.

import { encode } from '../../../../checkpoint/records/codec.ts'
import { eraseAnswers } from '../../../../checkpoint/records/erased.ts'
import {
  type BlockEntry,
  encodeBlock,
  encodeSnapshot,
  isCounted,
  isFreed,
  isTombstone,
  type RecordPart,
  readHeader,
  UnreadableBlock,
} from '../../../../checkpoint/records/records.ts'
import { replay } from '../../../../checkpoint/records/replay.ts'
import { TaskQueue } from '../../../../checkpoint/records/task-queue.ts'
import { tryRead } from '../../../../checkpoint/shapes.ts'
import { type ActorKey, isBoot, typeOfActor } from '../../../../mesh/ids.ts'
import { forgetUpTo } from '../../../../mesh/registry/forgotten.ts'
import { counted } from '../../../../mesh/registry/shards.ts'
import type { RegistryTable } from '../../../../mesh/registry/state.ts'
import { isUncounted } from '../../../kernel/storage/compaction/recount.ts'
import { isExpired } from '../../../kernel/storage/read/passive.ts'
import { DEAD_LETTERS } from '../../../kernel/task-queue/failed-work.ts'
import { isAppOutbox } from '../../../kernel/type/reserved.ts'
import type { PlacedBlock } from './backed-up-actors.ts'

type RecordVersion = Pick<BlockEntry, 'incarnation' | 'epoch' | 'sequence'>

const compare = (a: RecordVersion, b: RecordVersion): number =>
  a.incarnation - b.incarnation || a.epoch - b.epoch || a.sequence - b.sequence

/**
 * Adds the tallies in a block to the counts of their shards, because the owners may not have reported them yet. Returns the
 * records that count, apart from deltas without a tally.
 */
export function countActors(
  table: RegistryTable,
  { log, blockNumber, block }: PlacedBlock,
): readonly BlockEntry[] {
  return entriesOf(block).filter(({ actor, epoch, kind, part, parts, tags }) => {
    if (part < parts - 1 || (kind === 'delta' && !tags?.tally)) return false
    const shard = table.shards.of(actor)
    if (
      !shard?.segments.some(
        (each) => each.journal === log && blockNumber < each.length && epoch >= each.epoch,
      )
    )
      return false
    if (tags?.tally) counted(table, { kind: 'counted', shards: [{ shard: shard.key, tally: tags.tally }] })
    return true
  })
}

export class BackupFilter {
  readonly #table: RegistryTable
  readonly #wall: number
  readonly #incarnations = new Map<ActorKey, number>()
  /** By actor, the snapshot before which nothing is kept: a tombstone, or the newest one of the dead letters or an outbox. */
  readonly #firsts = new Map<ActorKey, RecordVersion>()
  /** By actor of an uncounted shard, its newest record that says whether it counts. */
  readonly #newest = new Map<ActorKey, RecordVersion & { readonly isCounted: boolean }>()
  /** The parts of tombstones whose last part is still to come. */
  readonly #begun = new Map<ActorKey, readonly RecordPart[]>()

  /** `table`: no shard has an owner, so its segments have all its records. Its counts are completed in place. */
  constructor(table: RegistryTable, wall: number) {
    this.#table = table
    this.#wall = wall
  }

  /** The first pass. */
  survey(placed: PlacedBlock): void {
    // Count the actors in this pass, because the second pass may drop the records with the tallies.
    for (const { actor, incarnation, epoch, sequence, kind, tags } of countActors(this.#table, placed)) {
      const version = { incarnation, epoch, sequence }
      if (
        isUncounted(this.#table.shards.of(actor)!) &&
        compare(version, this.#newest.get(actor) ?? version) >= 0
      )
        this.#newest.set(actor, { ...version, isCounted: isCounted(tags ?? {}) })
      if (kind === 'delta') continue
      if (isFreed(tags) && isExpired(tags!, this.#wall)) forgetUpTo(this.#table, typeOfActor(actor))
      this.#incarnations.set(actor, Math.max(incarnation, this.#incarnations.get(actor) ?? 0))
      if (!isTombstone(tags) && actor !== DEAD_LETTERS && !isAppOutbox(actor)) continue
      if (compare(version, this.#firsts.get(actor) ?? version) >= 0) this.#firsts.set(actor, version)
    }
  }

  /**
   * Ends the first pass. Counts the shards whose placement key has just changed. The restored mesh could not: it would miss an
   * inherited actor that was deleted since, and subtract its deletion all the same.
   */
  endSurvey(): void {
    const { shards } = this.#table
    const counted = this.#newest.keys().filter((actor) => this.#newest.get(actor)!.isCounted)
    const byShard = Map.groupBy(counted, (actor) => shards.keyOf(actor))
    for (const shard of [...shards.values()].filter(isUncounted)) {
      const census = { count: byShard.get(shard.key)?.length ?? 0, tallies: shard.census!.tallies }
      shards.set(shard.key, { ...shard, census })
    }
  }

  /** The second pass. It takes the blocks of each journal in order. */
  filter(block: Uint8Array): Uint8Array {
    const entries = entriesOf(block)
    const kept = entries.filter((entry) => this.#isKept(entry))
    if (kept.length === entries.length && !kept.some(({ tags }) => isTombstone(tags))) return block
    const parts = kept.flatMap((entry) => {
      const part = { ...entry, bytes: block.subarray(entry.offset, entry.offset + entry.length) }
      return isTombstone(part.tags) ? this.#withoutResults(part) : part
    })
    return encodeBlock(parts, entries[0]!.at)
  }

  /** Whether the record stays in the backup [backup-omits-deleted]. */
  #isKept(entry: BlockEntry): boolean {
    const first = this.#firsts.get(entry.actor)
    if (entry.incarnation !== this.#incarnations.get(entry.actor)) return false
    return first?.incarnation !== entry.incarnation || compare(entry, first) >= 0
  }

  #withoutResults(part: RecordPart): readonly RecordPart[] {
    const { actor, incarnation, epoch, sequence, tags } = part
    const parts = [...(part.part === 0 ? [] : (this.#begun.get(actor) ?? [])), part]
    this.#begun.set(actor, parts)
    if (parts.length < part.parts) return []
    this.#begun.delete(actor)

    const read = tryRead(() => replay(part, [encodeBlock(parts)]), parts)
    if (read === undefined) return parts // One unreadable record must not prevent all backups.
    const { calls, keys } = read
    calls.forget(isBoot) // No boot outlives a restore.
    keys?.forget(this.#wall)
    eraseAnswers({ calls, keys }, sequence)
    const tables = { calls: calls.toData(), keys: keys?.toData() }
    const taskQueue = TaskQueue.after(read.taskQueue.deletionStamp).toData() // [deleted-stays-deleted]
    const isNeeded = calls.callers > 0 || (tables.keys ?? taskQueue) !== undefined
    if (isFreed(tags) && (!isNeeded || isExpired(tags!, this.#wall))) return []

    const head = { actor, incarnation, epoch, sequence, kind: 'snapshot' } as const
    const text = encodeSnapshot({
      state: encode({}),
      ...tables,
      taskQueue,
      unrecorded: undefined,
      version: 0,
    })
    return [{ ...head, tags, part: 0, parts: 1, bytes: text }]
  }
}

/** An unreadable block is copied as it is, so that the actors that may depend on it fail in the restored mesh, too. */
function entriesOf(block: Uint8Array): readonly BlockEntry[] {
  try {
    return readHeader(block)
  } catch (error) {
    if (error instanceof UnreadableBlock) return []
    throw error
  }
}
