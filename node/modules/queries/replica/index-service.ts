// The index replicas of this peer: builds those that it should have, drops the others, and answers queries.
//
// - [query-catches-up] A query is answered only after a pass of the change feed that began after the query had arrived.
// - [index-is-whole] An index does not answer while it lacks the entries of a sound actor, or while its function has never worked
//   for most actors. A few unfit states do not stop the queries for the others.
// - [one-function-per-claim] A unique key is free only if all rows are from the definition that has made the key.
// - [unknown-key-may-be-any] Nor is a key free while a failed actor's keys are unknown: its rows are from another definition, or
//   its unfit state has no rows, or has changed since they were made. Other actors take no values until that actor is repaired.
// - [incomplete-is-said] While any actor has failed, its rows may belong anywhere. So each page says `incomplete`, a plain count
//   is refused, and a transaction can rely on no range. Neither can a transaction while rows are from another definition.
//   The same holds while a migration changes the rows (old-rows.ts), and the answer's `why` then says so.
// - [reordered-cursor-is-refused] A page continues only from one with the same order of rows. A release changes the keys of
//   each replica at another time, so a cursor names that order.
// - [duplicates-are-shown] Actors that share a key of a unique index are named in its status and in the log, and a page that
//   shows them says `incomplete`.
// - [large-pages-take-turns] Queries read only so many bytes of rows at a time, and a waiting watch holds none.

import { hash } from 'node:crypto'
import { encode } from '../../../../checkpoint/records/codec.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import type { SortedTable } from '../../../../checkpoint/store/sorted-table.ts'
import { type Able, capabilityAt } from '../../../../mesh/capabilities.ts'
import { type PeerId, peerOfBoot } from '../../../../mesh/ids.ts'
import { hash53 } from '../../../../mesh/placement/hash.ts'
import { failsBroadly, shardsOfType } from '../../../../mesh/registry/migrations.ts'
import { commandLine } from '../../../api/command-line.ts'
import type { IndexRow, IndexStatus } from '../../../api/indexes.ts'
import type { TypeInfo } from '../../../kernel/type/type-info.ts'
import { Debounce, NO_LIMIT_MS, pollUntil, Signal } from '../../../ports/timing.ts'
import { ByteSemaphore } from '../../../scheduling/byte-semaphore.ts'
import { maySend } from '../feed/unsent-answers.ts'
import { ANSWER_MS, type QueryParts } from '../parts.ts'
import type { Selection } from '../query-requests.ts'
import {
  CLAIM,
  type ClaimRequest,
  MOST_DUPLICATES,
  MOST_ROWS,
  type NamesByKey,
  QUERY,
  type QueryAnswer,
  type QueryRequest,
  type Ruling,
  WATCH_WAIT_MS,
} from '../query-requests.ts'
import { preparedIn, rowsWithKey } from '../rows/held-rows.ts'
import { chosenHosts, definitionAt } from '../rows/index-hosts.ts'
import { isSamePlace } from '../rows/index-keys.ts'
import { type IndexInfo, indexesOf } from '../rows/indexes.ts'
import { coveredBy } from '../rows/selection.ts'
import { Arbiter } from '../unique/arbiter.ts'
import { needsTypeCheck, otherKeyTypeIn } from './bound-types.ts'
import {
  actorsIn,
  doubtfulIn,
  failedIn,
  IndexTable,
  outdatedIn,
  type StoredIndex,
  type StoredPage,
  UNKNOWN,
} from './index-table.ts'
import { Indexer, type IndexerQuery, type IndexReplica } from './indexer.ts'
import { OldRows } from './old-rows.ts'
import { RangeWaiters } from './range-waiters.ts'
import { rowsAtOnce } from './selected-rows.ts'
import { ShownStates } from './shown-states.ts'

/** The pause before the table is opened again after a failure. */
const AGAIN_MS = 1000
/** How often a host that is not chosen looks whether it can drop its replicas. */
const SPARE_MS = 60_000
/** The most watches that wait here. Each takes about 1 kB. */
const MOST_WATCHES = 100_000
/** Deleting a row costs this share of indexing an actor. */
const DELETION = 0.1
/** A status shows this many duplicates, each with this many names. */
const [SHOWN_KEYS, SHOWN_NAMES] = [MOST_DUPLICATES, 10]
const SHOWN_FAILURES = 100
const REPORT_MS = 1000

/** What a query costs beside its reads of the table. */
const COST_MS = { query: 0.05, byte: 0.00002 }

/** The status of a replica on this peer. A replica that is neither ready nor building needs new code, or an operator. */
export interface ReplicaStatus extends Pick<IndexStatus, 'ready' | 'progress' | 'rows' | 'why'> {
  readonly type: string
  readonly title: string
  readonly isBuilding: boolean
  /** The actors in the index, those whose rows cannot be made, and those whose rows are from another definition. */
  readonly actors: number
  readonly failed: number
  readonly outdated: number
  /** The first actor that has failed, with the reason. Empty if there is none. */
  readonly failure: string
  /** So many fail that the release is to blame, and not the states. */
  readonly failsBroadly: boolean
  /** The rows are being compared with their states (verifier.ts). The replica serves meanwhile. */
  readonly isVerifying: boolean
}

const UNOPENED = {
  ready: false,
  why: 'its table is being opened',
  failure: '',
  isBuilding: true,
  progress: 0,
  rows: 0,
  actors: 0,
  failed: 0,
  outdated: 0,
  failsBroadly: false,
  isVerifying: false,
}

/** Whether no actor's rows are unknown, and at most half of the actors have never had rows [index-is-whole]. */
const isWhole = (stored: StoredIndex): boolean =>
  stored.makers[UNKNOWN] === undefined && stored.lacking <= actorsIn(stored) / 2

/** Empty if the replica is ready. */
function whyNotReady({ indexer, stored }: IndexReplica): string {
  const { isServing, progress, problem } = indexer!
  const unknown = stored.makers[UNKNOWN]
  if (unknown !== undefined) return `${unknown} states have yet to be converted by a host that has this index`
  if (!isWhole(stored)) return `it lacks ${stored.lacking} of ${actorsIn(stored)} actors`
  if (isServing) return ''
  const doing =
    progress < 1 ? `it is being built, and has read ${Math.floor(100 * progress)} %` : 'it is catching up'
  return problem === '' ? doing : `${doing}. It waits, because ${problem}`
}

const hasOtherVersion = (actors: number): string =>
  `its version has changed, and ${actors} actors have yet to get their new rows`

const whyInDoubt = ({ failure }: IndexReplica, actors: number): string =>
  `any value may belong to ${actors === 1 ? 'an actor' : `one of ${actors} actors`} whose rows cannot be made. The status of the index lists them: deploy a class that can read their states, or repair or delete them${failure ? `. The first is ${JSON.stringify(failure[0])}: ${failure[1]}` : ''}`

const whyOtherMeaning = (type: string): string =>
  `a migration of ${type} changes its rows, so some are not in the version of this peer's class. Try again when all peers have the new class, and "${commandLine('mesh actors migrate', [type])}" has ended. allowPartial gives the rows anyway`

/** Empty if a transaction may rely on the rows [incomplete-is-said]. */
function whyKeysAreUncertain(replica: IndexReplica, definition: string): string {
  const outdated = outdatedIn(replica.stored, definition)
  const failed = failedIn(replica.stored)
  if (outdated > 0) return hasOtherVersion(outdated)
  return failed > 0 ? whyInDoubt(replica, failed) : ''
}

/** Empty unless the result is a number that may be wrong, and has no place to say so [incomplete-is-said]. */
function whyNoCount(replica: IndexReplica, { kind }: Selection): string {
  const failed = kind === 'count' ? failedIn(replica.stored) : 0
  return failed > 0
    ? `a count could be wrong (allowPartial gives one anyway), because ${whyInDoubt(replica, failed)}`
    : ''
}

export const digestOfResult = (result: Uint8Array): string => hash('sha256', result, 'base64url')

export class IndexService {
  readonly shown: ShownStates
  readonly #parts: QueryParts
  readonly #sorted: SortedTable
  readonly #types: readonly TypeInfo[]
  /** By type, and by name. A host has all indexes of a type, or none. */
  readonly #replicas = new Map<string, Map<string, IndexReplica>>()
  readonly #dropping = new Set<Promise<unknown>>()
  /** By the ID of a watch: ends the request that `#longPoll` is holding for it. */
  readonly #longPolls = new Map<string, () => void>()
  readonly #reload: Debounce
  readonly #spare: Debounce
  readonly #report: Debounce
  /** Limits the bytes of rows that queries read at a time [large-pages-take-turns]. */
  readonly #reads: ByteSemaphore
  #table: IndexTable | undefined
  /** Counts the IDs for orders of rows (`StoredIndex.orders`) that this boot has made. */
  #orders = 0
  #isLoaded = false
  #wasStopped = false

  constructor(parts: QueryParts, sorted: SortedTable) {
    this.#parts = parts
    this.#sorted = sorted
    this.shown = new ShownStates(parts.mesh, parts.limits.cacheBytes)
    this.#reads = new ByteSemaphore(parts.limits.readBytes)
    this.#types = parts.types.all.filter((info) => indexesOf(info).length > 0)
    this.#reload = new Debounce(parts.clock, AGAIN_MS, () => void this.#load())
    this.#spare = new Debounce(parts.clock, SPARE_MS, () => void this.#dropSpare())
    this.#report = new Debounce(parts.clock, REPORT_MS, () => void this.#reportDuplicates())
    parts.mesh.answer(QUERY, (asked, from) => this.#answer(asked, from))
    parts.mesh.answer(CLAIM, (asked) => this.#rule(asked))
  }

  get statuses(): readonly ReplicaStatus[] {
    // Until the table is open, any index may be in it.
    if (!this.#isLoaded && !this.#wasStopped)
      return this.#types.flatMap((info) =>
        indexesOf(info).map(({ title }) => ({ ...UNOPENED, type: info.name, title })),
      )
    return [...this.#replicas].flatMap(([type, its]) =>
      Array.from(its.values(), (replica) => {
        const { info, stored, indexer, failure } = replica
        const { isServing, isStuck, progress, isVerifying } = indexer!
        const [actors, failed] = [actorsIn(stored), failedIn(stored)]
        return {
          type,
          title: info.title,
          ready: isWhole(stored) && isServing,
          why: whyNotReady(replica),
          failure: failure ? `${type}/${failure[0]}: ${failure[1]}` : '',
          isBuilding: isWhole(stored) && !isServing && !isStuck,
          progress,
          rows: stored.rows,
          actors,
          failed,
          outdated: outdatedIn(stored, info.definition),
          failsBroadly: failsBroadly(failed, actors),
          isVerifying,
        }
      }),
    )
  }

  /** Whether a watch waits at a replica that may lack a change. */
  get isBehind(): boolean {
    return this.#all.some(({ waiters, indexer }) => !waiters.isEmpty && !indexer!.isIdle)
  }

  /** Whether rows are being built or verified, and that waits for no peer. */
  get isBusy(): boolean {
    return this.#all.some(
      ({ indexer }) => indexer!.isVerifying || (!indexer!.isServing && indexer!.problem === ''),
    )
  }

  /** Some actors of the type whose rows cannot be made. */
  async failedNames(type: string): Promise<readonly string[]> {
    const replicas = [...(this.#replicas.get(type)?.values() ?? [])]
    const failures = await Promise.all(
      replicas.map(({ stored }) => this.#table!.stuck(stored, '', SHOWN_FAILURES)),
    )
    return failures.flat().map(([name]) => name)
  }

  /** Resolves when each serving replica has the changes of all answered calls, or has failed to get them. */
  async catchUp(): Promise<void> {
    const serving = this.#all.map(({ indexer }) => indexer!).filter(({ isServing }) => isServing)
    await Promise.allSettled([...new Set(serving)].map((indexer) => indexer.catchUp()))
  }

  get #all(): readonly IndexReplica[] {
    return [...this.#replicas.values()].flatMap((its) => [...its.values()])
  }

  registryChanged(): void {
    if (!this.#parts.mesh.admitted) return
    if (this.#table === undefined) void this.#load()
    if (!this.#isLoaded) return
    for (const type of this.#types) {
      const isChosen = this.#isChosen(type)
      if (isChosen && !this.#replicas.has(type.name)) this.#begin(type, indexesOf(type))
      if (!isChosen && this.#replicas.has(type.name)) this.#spare.ask()
    }
    for (const indexer of new Set(this.#all.map((each) => each.indexer!))) indexer.registryChanged()
    for (const { oldRows, waiters } of this.#all)
      if (oldRows?.areChanging && oldRows.pendingVersion === undefined) waiters.wakeAll()
  }

  /** Resolves when the files have no rows of actors that were deleted before. */
  async purge(): Promise<void> {
    const { clock, closed } = this.#parts
    const indexers = () => this.#all.map(({ indexer }) => indexer!)
    await pollUntil(
      clock,
      () => this.#isLoaded && indexers().every(({ isServing }) => isServing),
      NO_LIMIT_MS,
      closed,
    )
    await Promise.all(indexers().map((indexer) => indexer.catchUp()))
    await Promise.all(this.#dropping)
    if (this.#types.length > 0) await this.#table!.purge()
  }

  stop(): void {
    this.#wasStopped = true
    this.#isLoaded = false
    this.#table?.end()
    this.#reload.stop()
    this.#spare.stop()
    this.#report.stop()
    for (const { indexer } of this.#all) void indexer!.stop()
    this.#replicas.clear()
  }

  // Which replicas are here

  async #load(): Promise<void> {
    const { makeRef, logger, closed, mesh } = this.#parts
    const failed = (err: unknown): void => {
      if (closed()) return
      logger.warn({ err }, 'the table of index rows has failed. It is made again from the logs')
      this.stop()
      this.#reload.ask()
    }
    // Clear a table that has failed. Also clear it if no class has indexes: no erasure would reach a former release's rows.
    const isUseless = this.#table !== undefined || this.#types.length === 0
    const table = new IndexTable(this.#sorted, makeRef, failed, () =>
      hash53(`${mesh.boot} ${this.#orders++}`),
    )
    this.#table = table
    try {
      if (isUseless) await this.#sorted.clear()
    } catch (error) {
      return failed(error)
    }
    const found = isUseless ? [] : await table.load().catch(() => undefined)
    if (found === undefined || closed()) return
    // If two replicas have the same title, the older was about to be dropped.
    const newest = new Map(found.toSorted((a, b) => a.n - b.n).map((stored) => [stored.title, stored]))
    const kept = this.#types.flatMap((info) => indexesOf(info).map(({ title }) => newest.get(title)))
    for (const stored of found) if (!kept.includes(stored)) this.#drop(stored)
    for (const type of this.#types)
      if (indexesOf(type).some(({ title }) => newest.has(title))) this.#begin(type, indexesOf(type), newest)
    this.#isLoaded = true
    this.registryChanged()
  }

  #begin(type: TypeInfo, indexes: readonly IndexInfo[], found?: ReadonlyMap<string, StoredIndex>): void {
    const table = this.#table!
    const all = this.#replicas.get(type.name) ?? new Map<string, IndexReplica>()
    const added = indexes.map((info): IndexReplica => {
      const stored = found?.get(info.title) ?? table.create(info, found !== undefined)
      return { info, stored, waiters: new RangeWaiters() }
    })
    this.#replicas.set(type.name, all)
    for (const replica of added) all.set(replica.info.name, replica)
    const serving = () => all.values().find(({ indexer }) => indexer?.isServing)?.indexer
    const doubled = (): void => this.#report.ask()
    const rebuild = (wrong: readonly IndexReplica[], why: string): void => {
      for (const { info, stored } of wrong) {
        this.#parts.logger.info({}, `${info.title} is built anew, because ${why}`)
        this.#drop(stored)
      }
      this.#begin(
        type,
        wrong.map(({ info }) => info),
      )
    }
    for (const alike of Map.groupBy(added, ({ stored }) => JSON.stringify(stored.cursor)).values())
      new Indexer({ ...this.#parts, shown: this.shown, table, type, serving, doubled, rebuild }, alike)
  }

  #drop(stored: StoredIndex, after?: Promise<unknown>): void {
    const table = this.#table!
    const rest = (rows: number) => this.#parts.mesh.background.spend('backfill', rows * DELETION)
    const dropping: Promise<unknown> = Promise.resolve(after)
      .then(() => table.drop(stored, rest))
      .catch(() => {}) // After a failure, the whole table is cleared, or the next start finishes the drop.
      .then(() => this.#dropping.delete(dropping))
    this.#dropping.add(dropping)
  }

  #isChosen(info: TypeInfo): boolean {
    const { registry, self } = this.#parts.mesh
    return indexesOf(info).some((index) =>
      chosenHosts(registry!, info.name, index).some(({ peer }) => peer === self),
    )
  }

  /** Drops the replicas for which this host is no longer chosen, but only when those at all chosen hosts are ready. */
  async #dropSpare(): Promise<void> {
    const { mesh, requests } = this.#parts
    for (const type of this.#types) {
      if (!this.#replicas.has(type.name) || this.#isChosen(type)) continue
      const asked = indexesOf(type).flatMap((index) =>
        chosenHosts(mesh.registry!, type.name, index).map(({ boot }) =>
          requests.ask(boot, QUERY, { type: type.name, index: index.name }, ANSWER_MS).catch(() => undefined),
        ),
      )
      const areReady = (await Promise.all(asked)).every((answer) => answer?.ready)
      if (!areReady || !mesh.admitted || this.#isChosen(type)) continue
      for (const { indexer, stored } of this.#replicas.get(type.name)?.values() ?? [])
        this.#drop(stored, indexer!.stop())
      this.#replicas.delete(type.name)
    }
    this.registryChanged()
  }

  // Queries

  #replicaOf(type: string, index: string): IndexReplica {
    const replica = this.#replicas.get(type)?.get(index)
    if (replica === undefined) throw new Error('has no replica of it')
    return replica
  }

  async #answer(
    { type, index, kept, selection, transaction, watch, cut }: QueryRequest,
    from: PeerId,
  ): Promise<QueryAnswer> {
    const replica = this.#replicaOf(type, index)
    if (kept !== undefined) {
      const rows = await this.#table!.entries(replica.stored, kept)
      return { ...(await this.#statusOf(replica)), kept: rows }
    }
    if (selection === undefined) return this.#fullStatusOf(replica)
    if (replica.stored.makers[UNKNOWN] !== undefined) this.#fetchShards(type, index)
    if (selection.limit > MOST_ROWS) throw new Error(`answers with ${MOST_ROWS} rows at most`)
    return watch === undefined || cut !== undefined
      ? this.#read(replica, { selection, transaction, cut }, from)
      : this.#longPoll(replica, selection, from, watch)
  }

  /** Moves the type's shards to hosts that have the index, because only their class can convert the states and make the rows. */
  #fetchShards(type: string, index: string): void {
    const { mesh, elsewhere } = this.#parts
    const registry = mesh.registry!
    const hasIndex = (host: Able | undefined): boolean =>
      !!host && definitionAt(host, type, index) !== undefined
    if (registry.shards.types.get(type)?.downgradeTo !== undefined) return
    for (const shard of shardsOfType(registry, type))
      if (
        shard.owner &&
        shard.status.kind === 'running' &&
        !hasIndex(registry.peers.get(peerOfBoot(shard.owner)))
      )
        elsewhere.move(shard, hasIndex)
  }

  async #statusOf(replica: IndexReplica): Promise<IndexStatus> {
    const { indexer, stored } = replica
    const why = whyNotReady(replica)
    const status = { ready: why === '', progress: indexer!.progress, rows: stored.rows, why }
    if (isWhole(stored) || stored.makers[UNKNOWN] !== undefined) return status
    const [[, first] = []] = await this.#table!.stuck(stored, '', 1)
    return { ...status, why: `${why}. Change the class, or else change or delete them: ${first}` }
  }

  /** The status of a replica that does not serve. Throws if it has all rows, as after a restart, so that its askers retry. */
  async #notServing(replica: IndexReplica): Promise<IndexStatus> {
    const status = { ...(await this.#statusOf(replica)), ready: false }
    if (status.progress === 1 && isWhole(replica.stored))
      throw new Error(`has all rows, but ${status.why || 'has just caught up'}`)
    return status
  }

  async #fullStatusOf(replica: IndexReplica): Promise<IndexStatus> {
    const { stored, info, indexer } = replica
    if (indexer!.isServing && failedIn(stored) > 0) await indexer!.catchUp() // The failed actors may have been repaired.
    const duplicates = await this.#duplicatesIn(replica)
    const stuck = await this.#table!.stuck(stored, '', SHOWN_FAILURES)
    const failures = stuck.map(([name, why]) => ({ name, why }))
    const [failed, outdated] = [failedIn(stored), outdatedIn(stored, info.definition)]
    return {
      ...(await this.#statusOf(replica)),
      ...(duplicates.length > 0 && { duplicates }),
      ...(failed > 0 && { failed, failures }),
      ...(outdated > 0 && { outdated }),
    }
  }

  /** Answers a selection. `isFresh`: a pass has just ended, so the first try needs no other. */
  async #read(
    replica: IndexReplica,
    asked: IndexerQuery,
    from: PeerId,
    { isFresh = false, flush = true } = {},
  ): Promise<QueryAnswer> {
    const { stored, info } = replica
    const { selection, transaction } = asked
    const definition = transaction && (transaction.definition ?? info.definition)
    const whyUncertain = (): string =>
      definition === undefined ? whyNoCount(replica, selection) : whyKeysAreUncertain(replica, definition)
    const indexer = replica.indexer!
    const { type } = indexer
    replica.oldRows ??= new OldRows(this.#parts, this.#table!, type, replica)
    const { oldRows } = replica
    for (let before: StoredPage | number | undefined, tries = 0; ; tries++) {
      if (!indexer.isServing) return this.#notServing(replica)
      const version = oldRows.pendingVersion
      const wereChanging = oldRows.areChanging
      if (!isFresh || tries > 0 || indexer.problem !== '' || wereChanging)
        await indexer
          .catchUp({ flush, asksAllWriters: transaction !== undefined })
          .catch((error) => Promise.reject(new Error(`cannot catch up: ${reasonOf(error)}`))) // [query-catches-up]
      if (version !== undefined) await oldRows.search()
      else if (wereChanging) oldRows.migrationEnded()
      const wasMisleading = oldRows.mislead(this.#classVersionAt(from, type.name))
      const [wasWhole, wasUncertain, hadFailed] = [isWhole(stored), whyUncertain(), failedIn(stored)]
      const { orders: earlier, held } = stored
      const bytes = Math.min(stored.rows, rowsAtOnce(selection)) * (stored.largestRow ?? 0)
      const { found, following, costMs, committed, older } = await this.#reads.run(bytes, () => {
        if (selection.kind !== 'page' || maySend(this.#parts, from, bytes))
          return indexer.select(replica, { ...asked, version })
        throw new Error('is sending too many large pages. Read fewer at a time')
      })
      const orders = earlier.filter((order) => stored.orders.includes(order))
      const hasOldRow =
        !wasMisleading && !!older?.size && !(await oldRows.keep((found as StoredPage<IndexRow>).rows, older))
      // The actor may just have changed, or have been converted. The next try has its rows, or finds out why they differ.
      if (hasOldRow && tries < 3) continue
      const whyOld = wasMisleading || hasOldRow || oldRows.areChanging ? whyOtherMeaning(type.name) : ''
      const status = await this.#statusOf(replica)
      if (!status.ready) return status
      const why = wasUncertain || whyUncertain() || (transaction || selection.kind === 'count' ? whyOld : '')
      if (why !== '') return { ...status, ready: false, why }
      // Refuse a cursor from a page that was read in another order of rows [reordered-cursor-is-refused].
      if (selection.orders?.some((order) => orders.includes(order)) === false)
        return { ...status, isReordered: true }
      const [prepared] = preparedIn(held, info, coveredBy(selection, following)) // [prepared-keys-hold-index]
      if (prepared !== undefined)
        throw new Error(
          `waits for the outcome of a transaction that moves the rows of ${JSON.stringify(prepared)}`,
        )
      // A unique value that changed hands during the pass may show twice, with its old holder's stale row. Read again.
      const isDoubled = info.isUnique && hasDoubles(found)
      const isTorn = isDoubled && Buffer.compare(encode(found), encode(before)) !== 0 && tries < 3
      const isIncomplete = isDoubled || whyOld !== '' || hadFailed + failedIn(stored) > 0 // [incomplete-is-said]
      const result = isIncomplete && typeof found === 'object' ? { ...found, incomplete: true } : found
      if (wasWhole && !isTorn) {
        const answer = { ...status, why: whyOld, ...resultOf(result, costMs), orders, following, committed }
        if (isIncomplete || transaction?.own.length || !needsTypeCheck(selection, found)) return answer
        const otherKeyType = await otherKeyTypeIn(selection, (probe) => this.#table!.select(stored, probe))
        return otherKeyType === undefined ? answer : { ...answer, otherKeyType }
      }
      before = found
    }
  }

  /** Undefined if the peer has no class of the type. */
  #classVersionAt(peer: PeerId, type: string): number | undefined {
    const capability = capabilityAt(this.#parts.mesh.registry?.peers.get(peer) ?? {}, type)
    return capability && (capability.version ?? 0)
  }

  async #rule(claim: ClaimRequest): Promise<Ruling> {
    const { type, index } = claim
    // An error would make a conversion wait, because it may come from a replica that has all rows.
    if (claim.isConversion && this.#isLoaded && !this.#replicas.get(type)?.has(index))
      return { why: 'this host has no replica of it', holders: [], rivals: [] }
    const replica = this.#replicaOf(type, index)
    if (replica.stored.makers[UNKNOWN] !== undefined) this.#fetchShards(type, index)
    if (!(claim.isConversion ? replica.indexer!.progress === 1 : replica.indexer!.isServing))
      return { why: (await this.#notServing(replica)).why, holders: [], rivals: [] }
    replica.arbiter ??= new Arbiter(this.#parts, type, index, {
      catchUp: () => replica.indexer!.catchUp(),
      prepared: (key) => preparedIn(replica.stored.held, replica.info, rowsWithKey(key)),
      allPrepared: () => replica.stored.held?.map(([name]) => name) ?? [],
      doubtOf: (asked) => replica.indexer!.doubtOf(replica, asked),
      holders: (asked) => this.#holders(replica, asked),
    })
    return replica.arbiter.rule(claim)
  }

  async #holders(
    replica: IndexReplica,
    { keys, definition, name, isRepair, isConversion }: ClaimRequest,
  ): Promise<NamesByKey | string> {
    if (isConversion) {
      // New rows follow only from conversions, so none can wait for them. An actor keeps a key that it has shared before.
      const found = await this.#table!.holders(replica.stored, keys, MOST_ROWS)
      const others = found.map((holders) => (holders.includes(name) ? [] : holders.slice(0, 2)))
      return keys.flatMap((key, n) => (others[n]!.length > 0 ? [[key, others[n]!]] : []))
    }
    const before = outdatedIn(replica.stored, definition)
    const doubtful = doubtfulIn(replica.stored, definition)
    const isDoubtful = doubtful > 0 && (await this.#table!.isDoubtful(replica.stored, name, definition))
    const found = await this.#table!.holders(replica.stored, keys, 2)
    if (!replica.indexer!.isServing) throw new Error('has just changed its replica')
    const outdated = Math.max(before, outdatedIn(replica.stored, definition)) // [one-function-per-claim]
    // A doubtful actor may hold any key [unknown-key-may-be-any]. Still allow a repair of one, or a repair that keeps its keys.
    const others = Math.max(doubtful, doubtfulIn(replica.stored, definition)) - Number(isDoubtful)
    const mayRepair = isRepair && (isDoubtful || found.every((holders) => holders.includes(name)))
    if (outdated === 0 && others > 0 && !mayRepair) return whyInDoubt(replica, others)
    // Answer even if most actors have failed, because their repairs have to claim values, too.
    if (outdated === 0) return keys.flatMap((key, n) => (found[n]!.length > 0 ? [[key, found[n]!]] : []))
    const { why } = await this.#statusOf(replica)
    return why || hasOtherVersion(outdated)
  }

  /** The actors that share a key [duplicates-are-shown]. Reads twice: a value that just changes hands also has two rows. */
  async #duplicatesIn({ stored, indexer, info }: IndexReplica): Promise<readonly (readonly string[])[]> {
    if (!info.isUnique || !stored.doubled || !indexer!.isServing) return []
    const table = this.#table!
    const keys = await table.doubled(stored, SHOWN_KEYS)
    const read = () => table.holders(stored, keys, SHOWN_NAMES)
    const before = await read()
    await indexer!.catchUp()
    const lasting = (await read()).map((names, n) => names.filter((name) => before[n]!.includes(name)))
    return lasting.filter((names) => names.length > 1)
  }

  async #reportDuplicates(): Promise<void> {
    for (const replica of this.#all) {
      const { doubled = 0 } = replica.stored
      replica.reported = Math.min(replica.reported ?? 0, doubled)
      if (replica.reported === doubled) continue
      const [first] = await this.#duplicatesIn(replica).catch(() => []) // The next write of rows asks again.
      if (first === undefined) continue
      replica.reported = doubled
      this.#parts.logger.warn(
        { values: doubled },
        `${replica.info.title} is not unique: the actors ${JSON.stringify(first)} share a value. Change or delete all but one. The status of the index lists all duplicates`,
      )
    }
  }

  async #longPoll(
    replica: IndexReplica,
    selection: Selection,
    from: PeerId,
    { id, seen }: NonNullable<QueryRequest['watch']>,
  ): Promise<QueryAnswer> {
    const { clock } = this.#parts
    if (this.#longPolls.size >= MOST_WATCHES)
      throw new Error(`has ${MOST_WATCHES} watches, which is its limit`)
    const woken = new Signal(clock)
    let [isChanged, isReplaced] = [false, false]
    const wake = (): void => {
      isChanged = true
      woken.raise()
    }
    const replace = (): void => {
      isReplaced = true
      woken.raise()
    }
    this.#longPolls.get(id)?.()
    this.#longPolls.set(id, replace)
    if (replica.waiters.isEmpty) replica.indexer!.hurry()
    const remove = replica.waiters.add({ selection, wake })
    try {
      // Only a first value and `fresh()` have deferred changes written. Otherwise each new value would cause the next write.
      const flush = seen === ''
      const answer = withoutSeen(await this.#read(replica, { selection }, from, { flush }), seen)
      if (!answer.isSeen) return answer
      if (!isChanged && !isReplaced) await woken.wait(WATCH_WAIT_MS)
      return isChanged ? await this.#read(replica, { selection }, from, { isFresh: true, flush }) : answer
    } finally {
      remove()
      if (!isReplaced) this.#longPolls.delete(id)
    }
  }
}

function withoutSeen(answer: QueryAnswer, seen: string): QueryAnswer {
  const { result, ...rest } = answer
  return result !== undefined && digestOfResult(result) === seen ? { ...rest, isSeen: true } : answer
}

function resultOf(found: StoredPage | number, readMs: number): Pick<QueryAnswer, 'result' | 'costMs'> {
  const result = encode(found)
  return { result, costMs: COST_MS.query + readMs + result.length * COST_MS.byte }
}

function hasDoubles(found: StoredPage | number): boolean {
  const keys = typeof found === 'number' ? [] : found.rows.flatMap((row) => ('key' in row ? [row.key] : []))
  return keys.some((key, n) => n > 0 && isSamePlace(key, keys[n - 1]))
}
