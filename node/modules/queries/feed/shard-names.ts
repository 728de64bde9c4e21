// Lists the names of a type by its shards, for a first pass (change-feed.ts). That takes no look at a journal's blocks, so its
// cost follows the type's actors, and not their records or those of other types.
//
// Each owner gives the names that it has in memory, and says which segments have the others [memory-has-own-records]. Together
// that is the walk's *roster*. Segments never change, so the reader can list their names from the inventories a page at a time,
// and still meets no later actor. A page may also have deleted actors. Their owners say so later.
//
// - [list-misses-no-name] An owner takes its names and its segments in one step. A name leaves memory when its journal is in the
//   inventory on disk, and leaves a segment when compaction copies it. Between two steps, it could slip past both.
//   A segment that is retired before it is read is listed from the copy that hosts retain. If no copy is left, the walk goes
//   on with a new roster, which may have later actors.

import { placeOf } from '../../../../checkpoint/store/sorted-table.ts'
import type { ActorKey, LogKey } from '../../../../mesh/ids.ts'
import { shardsOfType } from '../../../../mesh/registry/migrations.ts'
import type { Segment } from '../../../../mesh/registry/types.ts'
import type { Extent, PlacedTrace } from '../../../kernel/storage/inventory/cold-segment-inventory.ts'
import { endsWithin } from '../../../kernel/storage/read/restore.ts'
import { Debounce } from '../../../ports/timing.ts'
import { ANSWER_MS, type QueryParts, type Roster, type WalkNames, type WalkPage } from '../parts.ts'
import { SHARD_NAMES, type ShardNames, type ShardNamesRequest } from '../query-requests.ts'

type ListParts = Pick<QueryParts, 'mesh' | 'clock' | 'requests' | 'reader' | 'pastLogs' | 'pause'>

/** Names in one read of an inventory. Decoding their rows takes a few milliseconds. */
const NAMES_PER_READ = 1000
/** The pages that a peer keeps for walks that may be resumed, and for how long. Each takes a few megabytes. */
const KEPT = { pages: 4, ms: 60_000 }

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

/** Merges sorted lists, without repeats. Each list is in order already, so the sort has little to do. */
const merged = (lists: readonly (readonly ActorKey[])[]): readonly ActorKey[] =>
  lists
    .flat()
    .sort()
    .filter((name, n, all) => name !== all[n - 1])

/** Catch up with the registry first. Rejects if an owner does not answer. */
async function rosterOf(parts: ListParts, type: string, after: string): Promise<Roster> {
  const byOwner = Map.groupBy(shardsOfType(parts.mesh.registry!, type), ({ owner }) => owner)
  const answers = await Promise.all(
    Array.from(byOwner, ([owner, its]): ShardNames | Promise<ShardNames> => {
      if (owner === null) return { names: [], others: its.flatMap(({ segments }) => segments) }
      const shards = its.map(({ key, epoch }) => [key, epoch] as const)
      return parts.requests.ask(owner, SHARD_NAMES, { shards, after }, ANSWER_MS)
    }),
  )
  return {
    type,
    after,
    inMemory: merged(answers.map(({ names }) => names)),
    extents: extentsOf(answers.flatMap(({ others }) => others)),
  }
}

/** What one read of a journal's inventory has brought. */
interface ListedNames {
  /** In order, and only those of the roster. */
  readonly names: readonly ActorKey[]
  /** The journals for which the read has answered. A replica answers for all its cold segments at once. */
  readonly ordinals: readonly number[]
}

async function* liveNames(
  { reader }: ListParts,
  { type, extents }: Roster,
  extent: Extent,
  after: string,
): AsyncGenerator<ListedNames> {
  const lengths = new Map(extents.map(({ ordinal, length }) => [ordinal, length]))
  const isInRoster = (trace: PlacedTrace): boolean => endsWithin(trace, lengths.get(trace.ordinal) ?? 0) // [walk-lists-first]
  for (let last: string | undefined = after; last !== undefined;) {
    const range = { prefix: `${type}/`, after: last, limit: NAMES_PER_READ }
    const { ordinals, rows } = await reader.range(extent, range)
    yield { names: rows.filter(([, traces]) => traces.some(isInRoster)).map(([name]) => name), ordinals }
    last = rows[NAMES_PER_READ - 1]?.[0]
  }
}

class RosterOutdated extends Error {}

/** Throws RosterOutdated if no host has retained the journal. */
async function* retiredNames(
  { pastLogs }: ListParts,
  { type }: Roster,
  { journal, ordinal, length }: Extent,
  after: string,
): AsyncGenerator<ListedNames> {
  const copy = await pastLogs.open(journal, length)
  if (copy === undefined) throw new RosterOutdated('a journal was retired, and no host has retained it')
  for await (const rows of copy.names({ from: `${after}\0`, to: `${type}0` })) {
    const names = rows.filter(([, [first = length]]) => first < length).map(([name]) => name)
    yield { names, ordinals: [ordinal] }
  }
}

/** The roster's first `size` names that follow `after`. Rejects if a segment cannot be read. */
async function pageOf(parts: ListParts, roster: Roster, after: string, size: number): Promise<WalkPage> {
  const from = placeOf(roster.inMemory, `${after}\0`)
  let names: readonly ActorKey[] = roster.inMemory.slice(from, from + size)
  const listed = new Set<number>()
  for (const extent of roster.extents) {
    if (listed.has(extent.ordinal)) continue
    const namesIn = parts.mesh.registry!.journals.has(extent.journal) ? liveNames : retiredNames
    const lastOfPage = names[size - 1]
    const found: ActorKey[] = []
    /** The journals that were in each answer. */
    let covered: ReadonlySet<number> | undefined
    for await (const read of namesIn(parts, roster, extent, after)) {
      for (const name of read.names) found.push(name)
      covered = new Set(read.ordinals.filter((ordinal) => covered?.has(ordinal) ?? true))
      if (found.length >= size || (lastOfPage !== undefined && (found.at(-1) ?? '') >= lastOfPage)) break
      await parts.pause() // [scan-is-awaited]
    }
    for (const ordinal of covered ?? []) listed.add(ordinal)
    if (found.length > 0) names = merged([names, found]).slice(0, size)
  }
  return { roster, after, names, isLast: names.length < size }
}

const hasNext = ({ after: from, names, isLast }: WalkPage, after: string): boolean =>
  from <= after && (isLast || after < names.at(-1)!)

/** A consumer leaves its loop after every few changes, and resumes from its cursor. It must not list a page each time. */
export class NameLists implements WalkNames {
  readonly #parts: ListParts
  /** By the walk's first cursor, the oldest first. Each roster was made after the cut of that cursor. */
  readonly #kept = new Map<string, WalkPage>()
  readonly #expiry: Debounce

  constructor(parts: ListParts) {
    this.#parts = parts
    this.#expiry = new Debounce(parts.clock, KEPT.ms, () => this.#kept.clear())
  }

  /** The names in a page. Most types have fewer, so their walks depend on no segment once they have begun. */
  get pageSize(): number {
    return 100_000
  }

  async of(walk: string, type: string, after: string, last = this.#kept.get(walk)): Promise<WalkPage> {
    if (last !== undefined && hasNext(last, after)) return last
    const page =
      (last && (await this.#nextPage(last.roster, after))) ??
      (await pageOf(this.#parts, await rosterOf(this.#parts, type, after), after, this.pageSize))
    this.#kept.set(walk, page)
    if (this.#kept.size > KEPT.pages) this.drop(this.#kept.keys().next().value!)
    this.#expiry.ask()
    return page
  }

  /** Undefined if the roster cannot give that page. */
  async #nextPage(roster: Roster, after: string): Promise<WalkPage | undefined> {
    try {
      return roster.after <= after ? await pageOf(this.#parts, roster, after, this.pageSize) : undefined
    } catch (error) {
      if (!(error instanceof RosterOutdated)) throw error
      return undefined
    }
  }

  drop(walk: string): void {
    this.#kept.delete(walk)
  }

  stop(): void {
    this.#expiry.stop()
  }
}
