// Lists the names of a type by its shards, for a first pass (change-feed.ts). That takes no look at a journal's blocks, so its
// cost follows the type's actors, and not their records or those of other types.
//
// Each owner gives the names that it has in memory, and says which segments have the others [memory-has-own-records]. The reader
// lists those from the inventories, once for all owners. So the list may also have deleted actors. Their owners say so later.
//
// - [list-misses-no-name] An owner takes its names and its segments in one step. A name leaves memory when its journal is in the
//   inventory on disk, and leaves a segment when compaction copies it. Between two steps, it could slip past both.
//   If a segment is retired before it is read, the list fails.

import type { ActorKey, LogKey } from '../../../../mesh/ids.ts'
import { shardsOfType } from '../../../../mesh/registry/migrations.ts'
import { livingIn } from '../../../../mesh/registry/shard-table.ts'
import type { RegistryState, Segment } from '../../../../mesh/registry/types.ts'
import type { Extent } from '../../../kernel/storage/inventory/cold-segment-inventory.ts'
import { Debounce } from '../../../ports/timing.ts'
import { ANSWER_MS, type QueryParts, type WalkNames } from '../parts.ts'
import { SHARD_NAMES, type ShardNames, type ShardNamesRequest } from '../query-requests.ts'

type ListParts = Pick<QueryParts, 'mesh' | 'clock' | 'requests' | 'reader' | 'pause'>

/** From this mesh version on, each owner answers {@link SHARD_NAMES}. */
const SHARD_NAMES_VERSION = 2
/**
 * A larger type is read in the order of the journals. Its states are in no cache, and in the order of their names, each would
 * cost the read of a whole block. Its names would also take too much of the reader's memory.
 */
const MOST_NAMES = 100_000
/** Names in one read of an inventory. Decoding their rows takes a few milliseconds. */
const NAMES_PER_READ = 1000
/** The lists that a peer keeps for walks that may be resumed, and for how long. Each takes a few megabytes at most. */
const KEPT = { lists: 4, ms: 60_000 }

const mayListNames = (registry: RegistryState, type: string): boolean =>
  registry.version >= SHARD_NAMES_VERSION && livingIn(shardsOfType(registry, type)) <= MOST_NAMES

/** The longest extent of each journal. */
function extentsOf(segments: readonly (Segment | Extent)[]): readonly Extent[] {
  const extents = new Map<LogKey, Extent>()
  for (const { journal, ordinal, length } of segments)
    if (length > (extents.get(journal)?.length ?? 0)) extents.set(journal, { journal, ordinal, length })
  return [...extents.values()]
}

/** The answer to {@link SHARD_NAMES}. It awaits nothing [list-misses-no-name]. */
export function namesAtOwner({ hosting }: QueryParts, asked: ShardNamesRequest): ShardNames {
  const { residents } = hosting().host
  const shards = asked.shards.map(([key, epoch]) => {
    const shard = residents.shardOf(key)
    if (shard?.epoch !== epoch) throw new Error(`does not have ${key} at present`)
    return shard
  })
  return {
    names: shards
      .flatMap((shard) => residents.namesIn(shard))
      .filter((name) => name > asked.after)
      .sort(),
    others: extentsOf(shards.flatMap((shard) => residents.unreadIn(shard))),
  }
}

/**
 * The names of the type that follow `after`, in order. Catch up with the registry first. Undefined if there are too many, as
 * after many deletions. Rejects if an owner does not answer, or a segment cannot be read.
 */
async function listNames(
  parts: ListParts,
  type: string,
  after: string,
): Promise<readonly ActorKey[] | undefined> {
  const byOwner = Map.groupBy(shardsOfType(parts.mesh.registry!, type), ({ owner }) => owner)
  const answers = await Promise.all(
    Array.from(byOwner, ([owner, its]): ShardNames | Promise<ShardNames> => {
      if (owner === null) return { names: [], others: its.flatMap(({ segments }) => segments) }
      const shards = its.map(({ key, epoch }) => [key, epoch] as const)
      return parts.requests.ask(owner, SHARD_NAMES, { shards, after }, ANSWER_MS)
    }),
  )
  const inMemory = answers.flatMap(({ names }) => names)
  const stored = new Set<ActorKey>()
  const isTooLong = (): boolean => Math.max(inMemory.length, stored.size) > 2 * MOST_NAMES
  const listed = new Set<number>()
  for (const extent of extentsOf(answers.flatMap(({ others }) => others))) {
    if (listed.has(extent.ordinal)) continue
    // A replica answers for all its cold segments at once. Those count as listed that were in each of its answers.
    let covered: ReadonlySet<number> | undefined
    for (let last: string | undefined = after; last !== undefined && !isTooLong();) {
      const range = { prefix: `${type}/`, after: last, limit: NAMES_PER_READ }
      const { ordinals, rows } = await parts.reader.range(extent, range)
      for (const [name] of rows) stored.add(name)
      covered = new Set(ordinals.filter((ordinal) => covered?.has(ordinal) ?? true))
      last = rows[NAMES_PER_READ - 1]?.[0]
      if (last !== undefined) await parts.pause() // [scan-is-awaited]
    }
    for (const ordinal of covered ?? []) listed.add(ordinal)
  }
  if (isTooLong()) return undefined
  // Each part is in order already, so the sort only merges them.
  return [...inMemory, ...stored].sort().filter((name, n, all) => name !== all[n - 1])
}

/** A consumer leaves its loop after every few changes, and resumes from its cursor. It must not list all names each time. */
export class NameLists implements WalkNames {
  readonly #parts: ListParts
  /** By the walk's first cursor, the oldest first. Each list was made after the cut of that cursor. */
  readonly #kept = new Map<string, { readonly after: string; readonly names: readonly ActorKey[] }>()
  readonly #expiry: Debounce

  constructor(parts: ListParts) {
    this.#parts = parts
    this.#expiry = new Debounce(parts.clock, KEPT.ms, () => this.#kept.clear())
  }

  /** Like {@link listNames}, but the list may begin earlier. Also undefined if the type cannot be listed by its shards. */
  async of(walk: string, type: string, after: string): Promise<readonly ActorKey[] | undefined> {
    const kept = this.#kept.get(walk)
    if (kept !== undefined && kept.after <= after) return kept.names
    if (!mayListNames(this.#parts.mesh.registry!, type)) return undefined
    const names = await listNames(this.#parts, type, after)
    if (names === undefined) return undefined
    this.#kept.set(walk, { after, names })
    if (this.#kept.size > KEPT.lists) this.drop(this.#kept.keys().next().value!)
    this.#expiry.ask()
    return names
  }

  drop(walk: string): void {
    this.#kept.delete(walk)
  }

  stop(): void {
    this.#expiry.stop()
  }
}
