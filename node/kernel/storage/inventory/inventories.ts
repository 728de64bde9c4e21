// Inventories the journals in this peer's store by actor. Recent journals have an inventory in memory. Cold segments get one on
// disk, in the background, as soon as this store has all their blocks.
//
// Each answer is undefined if this store lacks blocks that it would depend on.
//
// - [replicas-inventory-ahead] A replica inventories the open journals of hosts with many actors while they grow. So it
//   can take over their shards at once. Such journals become cold segments, and would be inventoried then anyway. It reads
//   ahead in all open journals once the mesh has so much data that its journals have grown.
// - [awaited-inventory-does-not-rest] Inventorying is background work, except while a call or an alarm may be waiting for it.
//   Memory waits for it, too, if a cold segment has very many names: they leave memory only when they are on disk.

import type { NameBlocks } from '../../../../checkpoint/archive/stored-log.ts'
import { JournalInventory, type KeepBlock } from '../../../../checkpoint/records/journal-inventory.ts'
import { UnreadableBlock } from '../../../../checkpoint/records/records.ts'
import type { Throttle } from '../../../../checkpoint/records/slices.ts'
import type { LogStore } from '../../../../checkpoint/store/port.ts'
import { placeOf, type SortedTable } from '../../../../checkpoint/store/sorted-table.ts'
import { type ActorKey, type BootId, compareIds, type LogKey, typeOfActor } from '../../../../mesh/ids.ts'
import { invariant, must } from '../../../../mesh/invariant.ts'
import { journalBytesFor } from '../../../../mesh/logs/journal-size.ts'
import { sameClass } from '../../../../mesh/registry/class.ts'
import { sizeOf } from '../../../../mesh/registry/shard-table.ts'
import type { JournalEntry, ShardEntry, ShardTally } from '../../../../mesh/registry/types.ts'
import { type MeshHandle, registryOf } from '../../../driver/mesh-handle.ts'
import type { Clock } from '../../../ports/ports.ts'
import { Debounce, Signal } from '../../../ports/timing.ts'
import type { ActorTypes } from '../../type/known-types.ts'
import {
  ColdSegmentInventory,
  type DueActor,
  type Extent,
  type NameContents,
  type NamePage,
  type NameRange,
  type NameRow,
  type SegmentSummary,
  startOf,
  timesOf,
} from './cold-segment-inventory.ts'
import type { TraceRows } from './journal-requests.ts'

const RETRY_MS = 5000
const AHEAD_EVERY_MS = 1000
/** Replicas read ahead for a host with this many actors. With fewer, a take-over needs only the end of the journal. */
const MANY_ACTORS = 2000
/** An inventory of this many names goes to disk without rests. It takes megabytes at each replica, and twice that at the host. */
const MANY_NAMES = 30_000
/** Awaited inventorying still yields to the event loop after this many records, which take some milliseconds. */
const RECORDS_PER_SLICE = 2048

export interface InventoriesInit {
  readonly mesh: MeshHandle
  readonly store: LogStore
  readonly table: SortedTable
  readonly clock: Clock
  readonly pause: () => Promise<void>
  readonly keep: KeepBlock
  /** Called when another cold segment is in the inventory on disk. */
  readonly added: () => void
  readonly failed: (error: unknown) => void
}

/** The inventory on disk has failed, and is made again. */
export class InventoryFailed extends Error {}

export class Inventories {
  readonly #init: InventoriesInit
  readonly #disk: ColdSegmentInventory
  readonly #recent = new Map<LogKey, JournalInventory>()
  /** The cold segments that are complete on disk. Each change makes a new map, so that `#read` can tell that there was one. */
  #onDisk: ReadonlyMap<LogKey, Extent> = new Map()
  #ordinals: { readonly of: object; readonly all: readonly number[] } | undefined
  #isLoaded = false
  /** The last `revision` of the registry's journals with which the inventory on disk agreed. */
  #followed: object | undefined
  readonly #adding = new Map<LogKey, Promise<boolean>>()
  /** Serialises changes of the inventory on disk. */
  #turn: Promise<unknown> = Promise.resolve()
  readonly #retry: Debounce
  readonly #ahead: Debounce
  #isReadingAhead = false
  /** The last list of due times that was made of each recent journal. */
  readonly #dueLists = new WeakMap<
    JournalInventory,
    { length: number; lines: Promise<readonly DueActor[]> }
  >()
  /** The number of requests that wait for inventorying [awaited-inventory-does-not-rest]. */
  #awaited = 0
  /** The inventory that is on its way to the disk. */
  #writing: JournalInventory | undefined
  readonly #hurry: Signal
  #recordsInSlice = 0
  #stopped = false

  constructor(init: InventoriesInit) {
    this.#init = init
    this.#disk = new ColdSegmentInventory(init.table, this.#throttle)
    this.#hurry = new Signal(init.clock)
    this.#ahead = new Debounce(init.clock, AHEAD_EVERY_MS, () => void this.#readAhead())
    this.#retry = new Debounce(init.clock, RETRY_MS, () => {
      this.#followed = undefined
      this.registryChanged()
    })
  }

  isOnDisk(journal: LogKey): boolean {
    return this.#onDisk.has(journal)
  }

  registryChanged(): void {
    const { registry, self, admitted } = this.#init.mesh
    if (registry === undefined || !admitted) return // Before admission, the registry may be an old one.
    for (const journal of this.#recent.keys())
      if (!registry.journals.has(journal)) this.#recent.delete(journal)
    if (!this.#isReadingAhead && !this.#stopped) this.#ahead.ask()
    if (registry.journals.revision === this.#followed) return
    this.#followed = registry.journals.revision
    for (const extent of this.#onDisk.values()) if (!this.#isWanted(extent)) this.#remove(extent)
    const { store } = must(registry.peers.get(self), 'the entry of an admitted peer')
    for (const { key, coldSegment, boot } of registry.journals.values()) {
      const isHeld =
        coldSegment?.whole.includes(store) ||
        (coldSegment && (boot === this.#init.mesh.boot || this.#recent.has(key)))
      if (!isHeld || this.#onDisk.has(key)) continue
      this.#followed = undefined
      this.#add(key).catch(() => this.#stopped || this.#retry.ask())
    }
  }

  /** Inventories the new blocks of other hosts' open journals, so that a take-over need not [replicas-inventory-ahead]. */
  async #readAhead(): Promise<void> {
    const { mesh, store } = this.#init
    const actors = new Map<BootId | null, number>()
    for (const shard of mesh.registry?.shards.values() ?? [])
      actors.set(shard.owner, (actors.get(shard.owner) ?? 0) + sizeOf(shard))
    const haveGrown =
      journalBytesFor(mesh.registry?.journals.coldBytes ?? 0, mesh.settings) > mesh.settings.journalMaxBytes
    const isWanted = ({ boot, status, replicas }: JournalEntry): boolean =>
      status.kind === 'open' &&
      boot !== mesh.boot &&
      (haveGrown || (actors.get(boot) ?? 0) >= MANY_ACTORS) &&
      replicas.some(({ peer }) => peer === mesh.self)
    const wanted = (mesh.registry?.journals.recent() ?? []).filter(isWanted)
    this.#isReadingAhead = true
    // Errors are ignored here, because a request that depends on an unreadable block reports it.
    await Promise.allSettled(wanted.map(async ({ key }) => this.#recentOf(key).read(await store.length(key))))
    this.#isReadingAhead = false
    if (wanted.length > 0 && !this.#stopped) this.#ahead.ask()
  }

  /**
   * A peer that has sealed the journal of a lost host will probably get some of its actors (placement/hosts.ts). While the head
   * commits that, the peer inventories the journal, so that they start sooner. The peer opens no journal of its own yet: if no
   * actor came, its own recovery would still need the replicas of that empty journal.
   */
  async headStart(sealed: LogKey, types: ActorTypes): Promise<void> {
    const { mesh, store } = this.#init
    const { registry } = mesh
    const journal = registry?.journals.get(sealed)
    const self = registry?.peers.get(mesh.self)
    if (!registry || !journal || journal.boot === mesh.boot || !self?.canHost || self.leaving) return
    const mayCome = ({ key, owner, options }: ShardEntry) =>
      owner === journal.boot && sameClass(options.class, journal.class) && types.find(typeOfActor(key))
    if (registry.shards.values().some(mayCome))
      await this.#awaiting(this.#recentOf(sealed).read(await store.length(sealed)))
  }

  readonly #throttle: Throttle = (records, bytes) => {
    const { mesh, pause } = this.#init
    if (this.#awaited === 0 && (this.#writing?.size ?? 0) < MANY_NAMES) {
      const turn = mesh.background.spend('inventory', records, bytes)
      return turn && this.#hurry.unless(turn)
    }
    this.#recordsInSlice += records
    if (this.#recordsInSlice < RECORDS_PER_SLICE) return undefined
    this.#recordsInSlice = 0
    return pause()
  }

  /** Lifts the throttle until `work` has settled, because a request waits for it [awaited-inventory-does-not-rest]. */
  #awaiting<Result>(work: Promise<Result>): Promise<Result> {
    this.#awaited++
    this.#hurry.raise()
    return work.finally(() => this.#awaited--)
  }

  /** Resolves when the files of the inventory have nothing of retired journals. */
  async purge(): Promise<void> {
    await this.#inTurn(() => this.#load())
    await this.#inTurn(() => this.#discardOnFailure(this.#init.table.purge()))
  }

  stop(): void {
    this.#stopped = true
    this.#retry.stop()
    this.#ahead.stop()
  }

  /**
   * The traces (positions of the newest records) of these names in that journal, and in any others that are read at no
   * extra cost. Names that may depend on an unreadable block are left out. Throws if none remains.
   */
  async find(extent: Extent, actors: readonly ActorKey[]): Promise<TraceRows | undefined> {
    try {
      return await this.#findAll(extent, actors)
    } catch (error) {
      if (!(error instanceof UnreadableBlock)) throw error
      const alone = await Promise.allSettled(actors.map((actor) => this.#findAll(extent, [actor])))
      const readable = actors.filter((_, n) => alone[n]?.status === 'fulfilled')
      if (readable.length === 0) throw error
      return this.#findAll(extent, readable)
    }
  }

  #findAll(extent: Extent, actors: readonly ActorKey[]): Promise<TraceRows | undefined> {
    return this.#answer(
      extent,
      (disk, ordinals) => disk.find(actors).then((rows) => ({ ordinals, rows })),
      (inventory) => rowsOf(inventory, extent, actors),
      actors,
    )
  }

  /**
   * Like {@link find}, for a range of names. The length 0 stands for all that this store has. The journal's writer passes the
   * `acknowledged` length instead, because a creation or deletion beyond it may still be lost [read-only-committed].
   */
  async range(asked: Extent, range: NameRange, acknowledged?: number): Promise<TraceRows | undefined> {
    const length = asked.length || (acknowledged ?? (await this.#init.store.length(asked.journal)))
    const extent = { ...asked, length }
    // A retired journal would look empty, so give no answer.
    const { registry } = this.#init.mesh
    if (registry && asked.ordinal < registry.nextOrdinal && !registry.journals.has(asked.journal))
      return undefined
    return this.#answer(
      extent,
      (disk, ordinals) => disk.range(range).then((rows) => ({ ordinals, rows })),
      (inventory) => rowsOf(inventory, extent, namesOf(inventory, range)),
    )
  }

  /** The names with any record in this one journal. Unlike {@link range}, the answer covers no other journals. */
  names(extent: Extent, range: NameRange): Promise<readonly NameContents[] | undefined> {
    return this.#answer(
      extent,
      (disk) => disk.namesIn(extent.ordinal, range),
      (inventory) =>
        namesOf(inventory, range).map((actor) => [actor, inventory.contents(actor, extent.length)] as const),
    )
  }

  /** The first names of a span that have records in this one journal, each with the numbers of its blocks. */
  places(extent: Extent, page: NamePage): Promise<readonly NameBlocks[] | undefined> {
    const { ordinal, length } = extent
    return this.#answer(
      extent,
      // Blocks beyond the segment's length do not count [read-only-committed].
      async (disk) =>
        (await disk.places(ordinal, page)).map(
          ([actor, blocks]) => [actor, blocks.filter((at) => at < length)] as const,
        ),
      (inventory) => {
        const first = placeOf(inventory.names, page.from)
        const names = inventory.names.slice(first, first + page.limit).filter((name) => name < page.to)
        return names.map((actor) => [actor, inventory.blocks(actor, length)] as const)
      },
    )
  }

  /** The journal's shards and their tallies. `isUrgent` lifts the throttle for a peer's request, which would time out. */
  async summary(extent: Extent, isUrgent = false): Promise<SegmentSummary | undefined> {
    // Only compaction asks, which can wait for the background.
    if (!this.#onDisk.has(extent.journal) && this.#coldExtent(extent.journal)) await this.#add(extent.journal)
    return this.#answer(
      extent,
      (disk) => disk.summary(extent.ordinal),
      (inventory) => {
        const summary = this.#summaryOf(inventory, extent.length)
        return isUrgent ? this.#awaiting(summary) : summary
      },
    )
  }

  /** The next `limit` entries of the journal's list of due times, after the entry `after`. */
  due(extent: Extent, after: DueActor, limit: number): Promise<readonly DueActor[] | undefined> {
    return this.#answer(
      extent,
      (disk) => disk.due(extent.ordinal, after, limit),
      async (inventory) => {
        const { length } = extent
        let list = this.#dueLists.get(inventory)
        if (list?.length !== length) list = { length, lines: this.#awaiting(this.#dueIn(inventory, length)) }
        this.#dueLists.set(inventory, list)
        const lines = await list.lines
        const first = lines.findIndex((line) => compareDue(line, after) > 0)
        return first < 0 ? [] : lines.slice(first, first + limit)
      },
    )
  }

  async #dueIn(inventory: JournalInventory, length: number): Promise<readonly DueActor[]> {
    const lines: DueActor[] = []
    for (const actor of inventory.mayBeDue()) {
      await this.#throttle(1)
      for (const at of new Set(inventory.traces(actor, length).flatMap(timesOf))) lines.push([at, actor])
    }
    return lines.sort(compareDue)
  }

  /** Answers from disk or memory, and inventories first if necessary. With `actors`, reads only up to their newest traces. */
  async #answer<Answer>(
    { journal, length }: Extent,
    onDisk: (disk: ColdSegmentInventory, ordinals: readonly number[]) => Promise<Answer>,
    inMemory: (inventory: JournalInventory) => Answer | Promise<Answer>,
    actors: readonly (ActorKey | undefined)[] = [undefined],
  ): Promise<Answer | undefined> {
    if (this.#onDisk.has(journal)) return this.#read(journal, onDisk)
    // A cold segment is answered only from the disk, because there may be more of them than fit into memory.
    if (!this.#recent.has(journal) && this.#coldExtent(journal) !== undefined)
      return (await this.#awaiting(this.#add(journal))) ? this.#read(journal, onDisk) : undefined
    const inventory = this.#recentOf(journal)
    for (const actor of actors)
      if (!inventory.knows(length, actor) && !(await this.#awaiting(inventory.read(length, actor))))
        return undefined
    return inMemory(inventory)
  }

  #recentOf(journal: LogKey): JournalInventory {
    const { mesh, store, keep } = this.#init
    const witness = (stamp: number): void => mesh.stamps.witness(stamp) // [stamps-follow-causes]
    const inventory =
      this.#recent.get(journal) ?? new JournalInventory(journal, store, this.#throttle, keep, witness)
    this.#recent.set(journal, inventory)
    return inventory
  }

  /** Reads again if `#onDisk` has changed meanwhile, because rows may have been half removed [only-complete-inventory]. */
  async #read<Answer>(
    journal: LogKey,
    read: (disk: ColdSegmentInventory, ordinals: readonly number[]) => Promise<Answer>,
  ): Promise<Answer | undefined> {
    for (let before = this.#onDisk; before.has(journal); before = this.#onDisk) {
      if (this.#ordinals?.of !== before)
        this.#ordinals = { of: before, all: Array.from(before.values(), ({ ordinal }) => ordinal) }
      const answer = read(this.#disk, this.#ordinals.all)
      await answer.catch(() => {}) // If rows were removed meanwhile, a failure is no damage.
      if (before === this.#onDisk) return this.#discardOnFailure(answer)
    }
    return undefined
  }

  /** Adds the journal to the inventory on disk. False if it is no cold segment, or this store lacks a part of it. */
  #add(journal: LogKey): Promise<boolean> {
    const adding =
      this.#adding.get(journal) ?? this.#addIfHeld(journal).finally(() => this.#adding.delete(journal))
    this.#adding.set(journal, adding)
    return adding
  }

  async #addIfHeld(journal: LogKey): Promise<boolean> {
    const extent = this.#coldExtent(journal)
    if (extent === undefined) return false
    if (!this.#isLoaded) await this.#inTurn(() => this.#load())
    if (this.#onDisk.has(journal)) return true // Checked first, so that a start opens no inventoried log.
    if ((await this.#init.store.length(journal)) < extent.length) return false
    const { registry, background } = this.#init.mesh
    const bytes = registry?.journals.get(journal)?.coldSegment?.bytes ?? 0
    background.backlog.inventory += bytes
    try {
      await this.#inTurn(() => this.#write(extent))
    } finally {
      background.backlog.inventory -= bytes
    }
    return this.#onDisk.has(journal)
  }

  async #write(extent: Extent): Promise<void> {
    const { journal, length } = extent
    if (!this.#isWanted(extent) || this.#stopped) return
    const inventory = this.#recentOf(journal)
    invariant(this.#writing === undefined, 'one inventory is written to disk at a time', this.#init.mesh)
    this.#writing = inventory
    try {
      if (!(await inventory.read(length))) return
      await this.#discardOnFailure(
        this.#disk.add(extent, inventory, await this.#summaryOf(inventory, length)),
      )
    } finally {
      this.#writing = undefined
    }
    this.#onDisk = new Map(this.#onDisk).set(journal, extent)
    this.#recent.delete(journal)
    if (!this.#isWanted(extent)) this.#remove(extent)
    this.#init.added()
  }

  async #load(): Promise<void> {
    if (this.#isLoaded) return
    const found = await this.#discardOnFailure(this.#disk.list())
    this.#isLoaded = true
    this.#onDisk = new Map(found.map((extent) => [extent.journal, extent]))
    for (const extent of found) if (!extent.isComplete || !this.#isWanted(extent)) this.#remove(extent)
  }

  #remove(extent: Extent): void {
    this.#onDisk = new Map([...this.#onDisk].filter(([journal]) => journal !== extent.journal))
    this.#inTurn(() => this.#discardOnFailure(this.#disk.remove(extent))).catch(() => {}) // A failure has discarded everything.
  }

  async #discardOnFailure<Result>(work: Promise<Result>): Promise<Result> {
    try {
      return await work
    } catch (cause) {
      if (!this.#stopped) this.#discard(cause)
      throw new InventoryFailed('its inventory of sleeping actors has failed, and is being made again', {
        cause,
      })
    }
  }

  #discard(cause: unknown): void {
    this.#init.failed(cause)
    this.#onDisk = new Map()
    this.#retry.ask()
    this.#inTurn(() => {
      this.#onDisk = new Map()
      this.#isLoaded = false
      return this.#init.table.clear()
    }).catch(this.#init.failed)
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#turn.then(work)
    this.#turn = done.catch(() => {})
    return done
  }

  /** Whether the registry still has the cold segment with this length. An accepted data loss can shorten it. */
  #isWanted({ journal, length }: Extent): boolean {
    return this.#coldExtent(journal)?.length === length
  }

  #coldExtent(journal: LogKey): Extent | undefined {
    const { mesh } = this.#init
    const entry = mesh.registry?.journals.get(journal)
    if (entry?.coldSegment === undefined || entry.status.kind === 'open') return undefined
    return { journal, ordinal: entry.ordinal, length: entry.status.length }
  }

  async #summaryOf(inventory: JournalInventory, length: number): Promise<SegmentSummary> {
    const { shards } = registryOf(this.#init.mesh)
    const found = new Map<ActorKey, Map<number, ShardTally>>()
    for (const actor of inventory.actors()) {
      await this.#throttle(1)
      const shard = shards.keyOf(actor)
      const newest = found.get(shard) ?? new Map<number, ShardTally>()
      found.set(shard, newest)
      for (const [epoch, created, deleted] of inventory.tallies(actor, length)) {
        const before = newest.get(epoch) ?? [epoch, 0, 0]
        newest.set(epoch, [epoch, Math.max(created, before[1]), Math.max(deleted, before[2])])
      }
    }
    return [...found].map(([shard, newest]) => [shard, [...newest.values()]])
  }
}

const compareDue = (a: DueActor, b: DueActor): number => a[0] - b[0] || compareIds(a[1], b[1])

function rowsOf(
  inventory: JournalInventory,
  { ordinal, length }: Extent,
  actors: readonly ActorKey[],
): TraceRows {
  const rowOf = (actor: ActorKey): NameRow => [
    actor,
    inventory.traces(actor, length).map((trace) => ({ ...trace, ordinal })),
  ]
  return { ordinals: [ordinal], rows: actors.map(rowOf) }
}

function namesOf({ names }: JournalInventory, range: NameRange): readonly ActorKey[] {
  const first = placeOf(names, startOf(range))
  return names.slice(first, first + range.limit).filter((name) => name.startsWith(range.prefix))
}
