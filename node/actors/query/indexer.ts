// Keeps some index replicas of one type current, from one change feed. New ones have an indexer of their own, so that the
// others serve meanwhile. When it has caught up, the one that serves adopts them.
//
// - [rows-follow-code] After each start, the rows are compared with what this release makes of the states: a helper or a
//   migration may have changed. If a sample differs, the index is built anew before it serves. The rest is scrubbed slowly.
//   If owners have made some rows, or could not, the scrub is repeated whenever a host of the type has come or gone.

import { reasonOf } from '../../../checkpoint/store/errors.ts'
import { SharedRun } from '../../../checkpoint/store/shared-run.ts'
import { capabilityAt } from '../../../mesh/capabilities.ts'
import { type ActorKey, actorKey, nameOfActor } from '../../../mesh/ids.ts'
import { CursorExpiredError } from '../../api/errors.ts'
import { Backoff, Signal, sleep } from '../../ports/timing.ts'
import { NAMES_PER_BATCH, type RowsWanted } from '../messages/query-requests.ts'
import type { IndexInfo } from '../type/indexes.ts'
import type { TypeInfo } from '../type/type-info.ts'
import { ChangeFeed } from './change-feed.ts'
import { decodeState, type Latest } from './feed-service.ts'
import { isLive } from './index-hosts.ts'
import type { ActorUpdate, IndexTable, StoredIndex } from './index-table.ts'
import { ANSWER_MS, type QueryParts, RETRY_MS } from './parts.ts'
import type { PresentClasses } from './present-classes.ts'
import type { RangeWaiters } from './range-waiters.ts'

/** The least time between two passes that no query asks for, with and without watches. Longer batches cost less. */
const WATCHED_PACE_MS = 50
const PACE_MS = 500
/** How often a cursor is written without rows. */
const SAVE_MS = 10_000
/** Some percent of a processor, and 400,000 actors in an hour. */
const SCRUB_NAMES = 32
const SCRUB_PAUSE_MS = 250
/** Passes that a new indexer makes at most to get close to the end, where it holds up the one that adopts it. */
const APPROACHES = 5
/** Failures without progress for this long are no failover. */
const STUCK_MS = 60_000

export interface IndexReplica {
  readonly info: IndexInfo
  readonly stored: StoredIndex
  readonly waiters: RangeWaiters
  indexer?: Indexer
  /** The log has been told of this many duplicates. */
  reported?: number
}

export interface IndexerInit extends QueryParts {
  readonly table: IndexTable
  readonly classes: PresentClasses
  readonly type: TypeInfo
  /** The indexer of the type that serves, if there is one. */
  readonly serving: () => Indexer | undefined
  /** A unique index has, or had, keys with several rows. */
  readonly doubled: () => void
  /** These replicas are wrong, and nothing writes to them any more. */
  readonly rebuild: (replicas: readonly IndexReplica[], why: string) => void
}

export class Indexer {
  isServing = false
  /** It waits for the next change. */
  isIdle = false
  /** Why the last attempt has failed; empty if it has not. */
  problem = ''
  readonly #init: IndexerInit
  readonly #feed: ChangeFeed
  readonly #catchUps = new SharedRun(() => this.#inTurn(() => this.#pass()))
  readonly #hurry: Signal
  #replicas: readonly IndexReplica[] = []
  /** The actors whose rows were not those of their states at the start. The next pass clears those that have just changed. */
  readonly #suspects = new Map<IndexReplica, Set<string>>()
  #turn: Promise<unknown> = Promise.resolve()
  #mustFlush = false
  #savedAt: number
  /** Counts the scrubs. Each ends the one before it. */
  #scrubs = 0
  /** Whether an owner's code has decided some rows, or might make those that are missing. */
  #dependsOnOwners = false
  #stopped = false

  /** The replicas have the same cursor. */
  constructor(init: IndexerInit, replicas: readonly IndexReplica[]) {
    this.#init = init
    this.#savedAt = init.clock.now()
    this.#feed = new ChangeFeed(init, init.type.name, replicas[0]!.stored.cursor)
    this.#hurry = new Signal(init.clock)
    this.#take(replicas)
    void this.#run()
  }

  /** 1 if it only has to catch up. */
  get progress(): number {
    return this.#feed.hasAllStates ? 1 : Math.min(this.#feed.progress, 0.99)
  }

  get isStuck(): boolean {
    return this.problem !== '' && this.#init.clock.now() - this.#savedAt > STUCK_MS
  }

  /** Resolves when the rows have every call that was answered before. Rejects if that cannot be known at present. */
  async catchUp(): Promise<void> {
    this.#mustFlush = true
    await this.#catchUps.request()
  }

  /** The first watch has come. */
  hurry(): void {
    this.#hurry.raise()
  }

  /** Resolves when it writes no more. */
  stop(): Promise<unknown> {
    this.#stopped = true
    this.isServing = false
    this.#wakeAll()
    this.hurry()
    return this.#turn
  }

  async #run(): Promise<void> {
    let hosts = this.#hosts()
    let isVerified = this.#feed.cursor === undefined
    if (!isVerified)
      await this.#retry(async () => {
        isVerified = await this.#compareSample()
      })
    for (let n = 0, left = Number.POSITIVE_INFINITY; n < APPROACHES && left > NAMES_PER_BATCH; n++)
      left = (await this.#retry(() => this.#catchUps.request())) ?? 0
    const stale = this.#replicas.filter((replica) => this.#suspects.get(replica)?.size)
    this.#suspects.clear()
    this.#giveUp(stale, 'this release makes other rows of the same states')
    await this.#retry(() => this.#serve(isVerified))
    while (!this.#stopped) {
      const isWatched = this.#replicas.some(({ waiters }) => !waiters.isEmpty)
      await this.#hurry.wait(isWatched ? WATCHED_PACE_MS : PACE_MS)
      this.isIdle = true
      if (!this.#stopped) await this.#feed.changed()
      this.isIdle = false
      await this.#retry(() => this.#catchUps.request())
      const before = hosts
      hosts = this.#hosts()
      if (this.#dependsOnOwners && hosts !== before) void this.#scrub() // [rows-follow-code]
    }
  }

  /** The live boots that have a class of the type. */
  #hosts(): string {
    const {
      mesh: { registry },
      type,
    } = this.#init
    const peers = [...(registry?.peers.values() ?? [])]
    return peers
      .flatMap((peer) =>
        peer.canHost && capabilityAt(peer, type.name) && isLive(registry!, peer) ? peer.boot : [],
      )
      .join()
  }

  async #serve(isVerified: boolean): Promise<void> {
    const serving = this.#init.serving() ?? this
    if (serving === this) this.isServing = true
    else
      await serving.#inTurn(async () => {
        // After a later pass than any of the other's, these rows are right for its cursor, too.
        await this.#inTurn(() => this.#pass())
        if (serving.#stopped) throw new Error('is building its other indexes anew')
        serving.#take(this.#replicas)
        void this.stop()
      })
    serving.#dependsOnOwners ||= this.#dependsOnOwners
    // The one that adopts may have seen a change of hosts before it had these rows.
    if (!isVerified || (serving !== this && this.#dependsOnOwners)) void serving.#scrub()
  }

  #take(replicas: readonly IndexReplica[]): void {
    for (const replica of replicas) replica.indexer = this
    this.#replicas = [...this.#replicas, ...replicas]
  }

  #giveUp(wrong: readonly IndexReplica[], why: string): void {
    if (wrong.length === 0 || this.#stopped) return
    if (wrong.length === this.#replicas.length) void this.stop()
    this.#replicas = this.#replicas.filter((replica) => !wrong.includes(replica))
    this.#init.rebuild(wrong, why)
  }

  /** Undefined if the indexer was stopped first. */
  async #retry<Result>(work: () => Promise<Result>): Promise<Result | undefined> {
    for (const pause = new Backoff(...RETRY_MS); !this.#stopped; await sleep(this.#init.clock, pause.next()))
      try {
        const result = await work()
        this.problem = ''
        return result
      } catch (error) {
        // Watches learn of a lasting failure, and go to another replica.
        if (this.problem !== '') this.#wakeAll()
        this.problem = reasonOf(error)
      }
    return undefined
  }

  #wakeAll(): void {
    for (const { waiters } of this.#replicas) waiters.wakeAll()
  }

  /** An older state must not overtake a newer one on its way into the table. */
  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const done = this.#turn.then(() => {
      this.#check()
      return work()
    })
    this.#turn = done.catch(() => {})
    return done
  }

  #check(): void {
    if (this.#stopped) throw new Error('does not keep that index any more')
  }

  get #wanted(): RowsWanted {
    return {
      version: this.#init.type.version,
      definitions: this.#replicas.map(({ info }) => info.definition),
    }
  }

  /** Resolves with the number of changes. */
  async #pass(): Promise<number> {
    const { mesh, clock } = this.#init
    const [flush, isFilling] = [this.#mustFlush, !this.#feed.hasAllStates]
    let changes = 0
    this.#mustFlush = false
    try {
      for await (const { items, cursor } of this.#feed.pass({ rows: this.#wanted, flush })) {
        if (isFilling) await mesh.background.spend('backfill', items.length)
        await this.#apply(await this.#updatesOf(items), cursor)
        changes += items.length
      }
    } catch (error) {
      this.#mustFlush ||= flush // The query that has asked for it may be waiting for the next pass.
      if (error instanceof CursorExpiredError)
        this.#giveUp(this.#replicas, 'it may have missed deletions, or have records that were lost')
      throw error
    }
    if (isFilling || clock.now() - this.#savedAt >= SAVE_MS) await this.#apply([])
    return changes
  }

  async #updatesOf(items: readonly { actor: ActorKey; latest: Latest }[]): Promise<readonly ActorUpdate[]> {
    const { classes, type } = this.#init
    const indexes = this.#replicas.map(({ info }) => info)
    const updates: ActorUpdate[] = []
    for (const {
      actor,
      latest: [, , state, rows],
    } of items) {
      const own =
        state && (await classes.rowsOf(type, indexes, actor, () => decodeState(this.#init, actor, state)))
      if (rows || own?.some((its) => typeof its === 'string')) this.#dependsOnOwners = true
      updates.push([nameOfActor(actor), own ?? rows])
    }
    return updates
  }

  async #apply(updates: readonly ActorUpdate[], cursor = this.#feed.cursor!): Promise<void> {
    const { table, clock, logger } = this.#init
    const stored = this.#replicas.map((replica) => replica.stored)
    const failed = stored.map((index) => index.failed)
    this.#check()
    const applied = await table.apply(stored, updates, cursor)
    this.#savedAt = clock.now()
    if (this.#replicas.some((each) => each.stored.doubled || each.reported)) this.#init.doubled()
    for (const suspects of this.#suspects.values()) for (const [name] of updates) suspects.delete(name)
    for (const [i, { waiters, info }] of this.#replicas.entries()) {
      waiters.changed(applied[i]!)
      if (failed[i]! > 0 || stored[i]!.failed === 0) continue
      waiters.wakeAll()
      const why = updates.map(([, rows]) => rows?.[i]).find((rows) => typeof rows === 'string')
      logger.warn(
        {},
        `${info.title} cannot answer on this peer until that actor or its class changes: ${why}`,
      )
    }
  }

  /** The present rows of these actors. */
  async #look(names: readonly string[]): Promise<readonly ActorUpdate[]> {
    const actors = names.map((name) => actorKey(this.#init.type.name, name))
    const updates: ActorUpdate[] = []
    for await (const found of this.#feed.latest(actors, { rows: this.#wanted, isBackground: false })) {
      const items = found.map((latest, n) => ({ actor: actors[updates.length + n]!, latest: latest! }))
      updates.push(...(await this.#updatesOf(items)))
    }
    return updates
  }

  /** [rows-follow-code]. Resolves with whether the sample had all actors. */
  async #compareSample(): Promise<boolean> {
    const { table, mesh } = this.#init
    const stored = this.#replicas.map((replica) => replica.stored)
    await mesh.catchUp(ANSWER_MS)
    const first = await table.names(stored[0]!, '', NAMES_PER_BATCH)
    const last = await table.names(stored[0]!, first.at(-1) ?? '', NAMES_PER_BATCH, true)
    const failures = await Promise.all(stored.map((index) => table.failures(index, NAMES_PER_BATCH)))
    for (const replica of this.#replicas) this.#suspects.set(replica, new Set())
    for (const names of [first, last, ...failures.map((some) => some.map(([name]) => name))])
      for (const [i, different] of (await table.differences(stored, await this.#look(names))).entries())
        for (const name of different) this.#suspects.get(this.#replicas[i]!)!.add(name)
    return last.length < NAMES_PER_BATCH
  }

  /** [rows-follow-code]. Goes once through all actors, from where the last scrub has left off. */
  async #scrub(): Promise<void> {
    const { table, mesh, clock } = this.#init
    if (this.#stopped) return
    const { stored } = this.#replicas[0]!
    const start = stored.scrubbed
    const own = ++this.#scrubs
    const isOn = (): boolean => !this.#stopped && own === this.#scrubs
    for (let turns = 0; isOn() && (turns === 0 || (turns === 1 && stored.scrubbed < start)); ) {
      await sleep(clock, SCRUB_PAUSE_MS)
      await mesh.background.spend('backfill', SCRUB_NAMES)
      await this.#inTurn(async () => {
        const names = await table.names(stored, stored.scrubbed, SCRUB_NAMES)
        await this.#apply(await this.#look(names))
        if (!isOn()) return
        stored.scrubbed = names.at(-1) ?? ''
        if (names.length === 0) turns++
      }).catch(() => {}) // The same names are tried again.
    }
  }
}
