// Finds out whether a migration that is under way changes the rows of one index replica.
//
// Say that a release turns euros into cents. Until the last invoice is converted, an index of amounts has rows of both units,
// and any sum of them is wrong. But most migrations leave most indexes alone, and those must go on answering. So the replica
// converts old states in memory, and compares their rows. It stores nothing of that, because only an owner's conversion counts
// [converted-once].
//
// - [page-has-no-old-row] A row of an old state is on a whole page only if the converted state has that row, too.
// - [changed-rows-hold-index] Once a conversion is known to change some actor's rows, any range may have too many or too few.
//   So no answer is whole until the migration has ended, and none ever again for a reader with an older class.
//
// The search for such an actor begins with the first query. Queries wait until it has passed `AWAITED_ACTORS`, and it goes
// through the others in the background. Waiting for all would stop each index of a large type for most of its migration.

import { decodeUser, encode } from '../../../../checkpoint/records/codec.ts'
import type { StateAndInit } from '../../../../checkpoint/records/replay.ts'
import { SharedRun } from '../../../../checkpoint/store/shared-run.ts'
import { actorKey } from '../../../../mesh/ids.ts'
import { hasEnded } from '../../../../mesh/registry/migrations.ts'
import type { IndexRow } from '../../../api/indexes.ts'
import { UnfitState } from '../../../kernel/execute/migration.ts'
import type { TypeInfo } from '../../../kernel/type/type-info.ts'
import { ChangeFeed } from '../feed/change-feed.ts'
import { decodeState } from '../feed/feed-service.ts'
import type { QueryParts } from '../parts.ts'
import { NAMES_PER_BATCH } from '../query-requests.ts'
import { shapeOf, storedEntries } from '../rows/index-entries.ts'
import type { IndexInfo } from '../rows/indexes.ts'
import { actorsIn, type IndexTable, type OlderActors, type StoredIndex } from './index-table.ts'
import type { RangeWaiters } from './range-waiters.ts'

/** A query waits for the comparison of this many actors, which takes about as long as a full page with states. */
const AWAITED_ACTORS = 1000

/** What the comparison needs of an `IndexReplica`. */
interface ComparedReplica {
  readonly info: IndexInfo
  readonly stored: StoredIndex
  readonly waiters: RangeWaiters
  readonly indexer?: { readonly isServing: boolean; catchUp(): Promise<void> }
}

/** A state as its owner has stored it. `record` changes with the state. */
interface StoredState extends StateAndInit {
  readonly name: string
  readonly record: string
}

/** An actor's keys with their values, in a form that can be compared. */
type RowTexts = ReadonlySet<string>

const textsOf = (entries: Iterable<readonly unknown[]>): RowTexts =>
  new Set(Array.from(entries, (entry) => Buffer.from(encode(entry)).toString('latin1')))

const areEqual = (a: RowTexts | undefined, b: RowTexts): boolean => a?.size === b.size && a.isSubsetOf(b)

export class OldRows {
  readonly #parts: QueryParts
  readonly #table: IndexTable
  readonly #type: TypeInfo
  readonly #replica: ComparedReplica
  readonly #searches = new SharedRun(() => this.#searchAwaited())
  /** Actors with old states that the next query has to compare, wherever the search is. */
  readonly #suspects = new Set<string>()
  /** `changing`: a conversion changes rows. `changed`: the migration has ended since, and the table has all its rows. */
  #finding: 'none' | 'changing' | 'changed' = 'none'
  /** The last name that the search has passed, and the number of those. Undefined after the last actor. */
  #searched: { readonly name: string; readonly actors: number } | undefined = { name: '', actors: 0 }
  #isSearchingOn = false

  constructor(parts: QueryParts, table: IndexTable, type: TypeInfo, replica: ComparedReplica) {
    this.#parts = parts
    this.#table = table
    this.#type = type
    this.#replica = replica
  }

  /** The version of the class, while some states may still have a lower one and are to get it. Otherwise undefined. */
  get pendingVersion(): number | undefined {
    const { name, version } = this.#type
    if (version === 0 || actorsIn(this.#replica.stored) === 0) return undefined
    const { migration, downgradeTo } = this.#parts.mesh.registry?.shards.types.get(name) ?? {}
    const reached = migration && migration.version - Number(!hasEnded(migration))
    return downgradeTo === undefined && (reached ?? 0) < version ? version : undefined
  }

  /** Whether the table is known to have rows that a conversion will change. */
  get areChanging(): boolean {
    return this.#finding === 'changing'
  }

  /** Whether a reader whose class has `version` is known to misread the rows [changed-rows-hold-index]. */
  mislead(version = this.#type.version): boolean {
    const { downgradeTo } = this.#parts.mesh.registry?.shards.types.get(this.#type.name) ?? {}
    const isBehind = version < this.#type.version && downgradeTo === undefined
    return this.areChanging || (this.#finding === 'changed' && isBehind)
  }

  /** Call it after a pass of the feed that began while rows were changing, and without a `pendingVersion`. */
  migrationEnded(): void {
    this.#finding = 'changed'
    this.#suspects.clear()
  }

  /** Notes an actor whose old state is new to the search, as when a host of the former release has just changed it. */
  suspect(name: string): void {
    if (this.#suspects.size < AWAITED_ACTORS) this.#suspects.add(name)
  }

  /** Resolves when the suspects and the first actors are compared. Rejects if an owner does not answer. */
  async search(): Promise<void> {
    if (!this.areChanging) await this.#searches.request()
  }

  /** Whether the states of `older`, once converted, still have their `rows` [page-has-no-old-row]. The others become suspects. */
  async keep(rows: readonly IndexRow[], older: OlderActors): Promise<boolean> {
    const byName = Map.groupBy(rows, ({ name }) => name)
    let areKept = true
    for await (const stored of this.#states([...older.keys()], false)) {
      const isOld = stored.version < this.#type.version
      if (!isOld && older.get(stored.name) === shapeOf(stored)) continue // A release that noted no version has made the rows.
      const converted = await this.#convertedRows(stored)
      const shown = textsOf(byName.get(stored.name)!.map(({ key, value }) => [key, value]))
      if (converted && (shown.isSubsetOf(converted) || (isOld && areEqual(this.#rowsOf(stored), converted))))
        continue
      areKept = false
      this.suspect(stored.name)
    }
    return areKept
  }

  async #searchAwaited(): Promise<void> {
    const suspects = [...this.#suspects]
    this.#suspects.clear()
    try {
      await this.#compare(suspects, false)
    } catch (error) {
      for (const name of suspects) this.suspect(name)
      throw error
    }
    while (this.#hasMore && this.#searched!.actors < AWAITED_ACTORS) await this.#step(false)
    if (!this.#isSearchingOn) void this.#searchOn()
  }

  get #hasMore(): boolean {
    return this.#searched !== undefined && !this.areChanging
  }

  async #searchOn(): Promise<void> {
    this.#isSearchingOn = true
    try {
      while (this.#hasMore && this.pendingVersion !== undefined && this.#replica.indexer!.isServing)
        await this.#step(true)
    } catch {
      // An owner has not answered. The next query resumes the search.
    }
    this.#isSearchingOn = false
  }

  async #step(isBackground: boolean): Promise<void> {
    const { stored } = this.#replica
    const { name, actors } = this.#searched!
    const names = (await this.#table.makers(stored, name, NAMES_PER_BATCH)).map(([each]) => each)
    if (isBackground) await this.#parts.mesh.background.spend('backfill', names.length)
    const older = await this.#table.older(stored, names, this.#type.version)
    await this.#compare([...older.keys()], isBackground)
    this.#searched =
      names.length < NAMES_PER_BATCH ? undefined : { name: names.at(-1)!, actors: actors + names.length }
  }

  /**
   * Looks among `names` for an actor whose rows its conversion changes. It does not if the present function makes the same rows
   * of both states, or if the table has the converted rows already, as after a field was renamed.
   */
  async #compare(names: readonly string[], isBackground: boolean): Promise<void> {
    for await (const stored of this.#states(names, isBackground)) {
      if (this.areChanging) return
      if (stored.version >= this.#type.version) continue
      const converted = await this.#convertedRows(stored)
      if (converted === undefined || areEqual(this.#rowsOf(stored), converted)) continue
      if (await this.#tableHas(stored.name, converted)) continue
      // The table's rows count only if they are those of `stored`, so the actor must not change around a pass.
      await this.#replica.indexer!.catchUp()
      if (await this.#tableHas(stored.name, converted)) continue
      const [again] = await Array.fromAsync(this.#states([stored.name], isBackground))
      if (again?.record === stored.record) {
        this.#finding = 'changing'
        this.#replica.waiters.wakeAll()
      } else this.suspect(stored.name)
    }
  }

  /** True also if the table has no entries of the actor, because it then has no old row. */
  async #tableHas(name: string, rows: RowTexts): Promise<boolean> {
    const [kept] = await this.#table.entries(this.#replica.stored, [name])
    return !kept || areEqual(textsOf(decodeUser(kept[1], this.#parts.makeRef) as unknown[][]), rows)
  }

  /** Leaves out the actors that do not exist, and the states that this class cannot get or read. */
  async *#states(names: readonly string[], isBackground: boolean): AsyncGenerator<StoredState> {
    const { name: type, version } = this.#type
    const actors = names.map((name) => actorKey(type, name))
    const feed = new ChangeFeed(this.#parts, type, undefined)
    let at = 0
    for await (const found of feed.latest(actors, { want: { kind: 'stored' }, isBackground }))
      for (const latest of found) {
        const [name, actor] = [names[at]!, actors[at++]!]
        const [incarnation, sequence, content] = latest!
        if (content?.state?.[0].length && content.version <= version)
          yield { ...decodeState(this.#parts, actor, content), name, record: `${incarnation} ${sequence}` }
      }
  }

  /** Undefined if the migration or the index function fails. */
  async #convertedRows(stored: StoredState): Promise<RowTexts | undefined> {
    const actor = actorKey(this.#type.name, stored.name)
    try {
      const { state } = await this.#parts.shapes.preview(this.#type, actor, stored)
      return this.#rowsOf({ name: stored.name, state })
    } catch (error) {
      if (error instanceof UnfitState) return undefined
      throw error
    }
  }

  #rowsOf({ name, state }: Pick<StoredState, 'name' | 'state'>): RowTexts | undefined {
    const actor = actorKey(this.#type.name, name)
    const entries = storedEntries(this.#parts.shapes, this.#replica.info, actor, state)
    return entries instanceof Error ? undefined : textsOf(entries.values())
  }
}
