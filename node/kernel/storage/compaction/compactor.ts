// Decides what becomes of the older journals that the shards here have as segments (ADR 0042). A journal only grows, so its
// space comes back only when all of it is deleted. Before that, the records that are still needed have to be copied out.
// Copying costs writes, so the question is always whether enough of a journal is garbage.
//
// Suppose that a host has filled journal 7, and goes on in journal 8.
//
// - If ten busy counters have filled it, only their last states matter. The journal is *compacted* at once: the host copies
//   those states into journal 8, and its shards drop the segment with the command `trim`. When no shard has it any more, the
//   head retires it, and the replicas delete it.
// - If an import of 50,000 users has filled it, nearly all of it is needed, and a copy would free nothing. So it stays:
//
//       at once   `#settle`      weighs it, which is to estimate how much is needed, and marks it as a *cold segment*
//       then      `#survey`      tells the registry how many actors were created there, and when the first is due
//       later     `#weighAgain`  10,000 users have been deleted, so 80% is needed. The verdict is `keep`
//       later     `#weighAgain`  30,000 are gone, so 40% is needed. That is less than half, and the verdict is `sparse`
//       at last   `#tend`        finds a second sparse segment, and has both compacted, the older one first
//
// The compactor stores no plan. `look` finds the next piece of work in the registry, so after a crash or a move the next
// owner simply goes on. A disk that is short of space makes it compact sooner, and an erasure regardless of the weight.
//
// - [copy-before-drop] A shard drops a segment only after each of its names there was copied. That includes those
//   whose newer records build on it. A name that fails keeps only its own shard from that.
// - [count-before-drop] The creations and deletions in a segment are counted before it is dropped, or marked as
//   surveyed. So no later owner has to read it.
// - [compaction-spares-reserve] A copy takes space before it frees any. On an exhausted disk, only journals with next to
//   nothing in them are compacted.
// - [move-rewrites-nothing] A shard that has moved leaves its records in the open journal of its former owner, unless that is
//   tiny, or the shard keeps returning to it. When the journal has ended, it is judged like any other.

import { NEVER } from '../../../../checkpoint/records/records.ts'
import { type ActorKey, isHashed, type LogKey, peerOfBoot, typeOfActor } from '../../../../mesh/ids.ts'
import { invariant, must } from '../../../../mesh/invariant.ts'
import { journalBytesFor } from '../../../../mesh/logs/journal-size.ts'
import { hash53 } from '../../../../mesh/placement/hash.ts'
import { classKey } from '../../../../mesh/registry/class.ts'
import { isDoomed } from '../../../../mesh/registry/erasure.ts'
import { isOfFormerKey, typesLeaving } from '../../../../mesh/registry/rekeying.ts'
import type { JournalEntry, ShardEntry, ShardTally } from '../../../../mesh/registry/types.ts'
import { registryOf } from '../../../driver/mesh-handle.ts'
import { Backoff, Debounce, sleep } from '../../../ports/timing.ts'
import { type Extent, FIRST_DUE } from '../inventory/cold-segment-inventory.ts'
import { EXPIRY_LOOK_MS } from '../read/passive.ts'
import type { CompactionWriter } from './compaction-writer.ts'
import { estimateLiveBytes } from './live-bytes.ts'
import { NAMES_AT_A_TIME, pagesOfNames } from './names.ts'
import type { CompactionParts } from './parts.ts'
import { isUncounted, recount } from './recount.ts'
import { RollOutRest } from './roll-out-rest.ts'
import { type JournalListing, type JournalUse, segmentsIn, type Uses, useOf } from './uses.ts'

/** Limits a batch of names by the size of their states in memory. States on disk are bounded by the size of their journal. */
const BYTES_AT_A_TIME = 2 * 1024 * 1024
/** Keeps a command much smaller than a registry block. */
export const SHARDS_PER_COMMAND = 500
/** A journal with less live data than this share of a full one is compacted, because that is cheap. */
const FEW = 1 / 64
/**
 * A cold segment is sparse if less than this share of it is needed, as in Kafka's log cleaner. So cold segments take at most
 * twice their live data, and compaction writes at most one byte for each that it frees.
 */
const SPARSE = 1 / 2
/** `SPARSE` for a disk that is nearly full, and for a full one. Space is then worth more than writes. */
const SPARSE_IF_LOW = 3 / 4
const SPARSE_IF_FULL = 7 / 8
/** `NAMES_AT_A_TIME` for a full disk, so that few copies are under way when the reserve runs out. */
const NAMES_IF_FULL = 16
/** `WEIGH_MS` for a full disk, where the app's writes wait until garbage is found. */
const WEIGH_IF_FULL_MS = 100
/** A cold segment with less live data than this share of a full journal is sparse, too, so that small ones are merged. */
const SMALL = 1 / 5
/** `SMALL` as a share of the larger journals of a grown mesh. It is lower, so that early segments are merged only once. */
const SMALL_OF_GROWN = 1 / 12
/** The limit on a shard's segments in one open journal. Each move adds one, and in an upgrade a shard may move every second. */
const MOST_SEGMENTS = 4
/** The least time between two estimates of live data ("weighings") in cold segments. */
const WEIGH_MS = 1000
/**
 * A roll makes at most about one journal of garbage, and pays for this many weighings that find none. So the search costs the
 * same for any amount of data, and unnoticed garbage stays below a quarter of the data. Unpaid weighings run once a minute.
 */
const WEIGHINGS_PER_ROLL = 4
/** Deletions start a search at most once in this time per cold segment. A weighing costs as much as hundreds of calls. */
const REST_AFTER_DELETIONS_MS = 20_000
/** Tombstones expire without an event, so all cold segments are weighed again in each such period of the wall clock. */
const PERIOD_MS = 6 * 3600_000
const RETRY_FIRST_MS = 100
const RETRY_MOST_MS = 5000

/** A journal that shards here have as a segment. */
interface ListedJournal {
  readonly journal: JournalEntry
  readonly listing: JournalListing
}

interface KnownColdSegment {
  verdict: CompactionVerdict | undefined
  /** `Compactor.#changes` at the last weighing. It starts negative and arbitrary, so that boots weigh in different orders. */
  weighedAt: number
}

type CompactionVerdict = 'compact' | 'sparse' | 'keep'

const coldBytesOf = ({ coldSegment }: JournalEntry): number => must(coldSegment, 'the cold segment').bytes

export class Compactor {
  readonly #init: CompactionParts
  readonly #compactionWriter: CompactionWriter
  readonly #uses: Uses
  readonly #rest: RollOutRest
  /** Journals that are being worked on, or wait for a retry. */
  readonly #busy = new Set<LogKey>()
  /** By open journal: the {@link JournalListing.arrivals} up to which shards leave their records in it [move-rewrites-nothing]. */
  readonly #staying = new Map<LogKey, number>()
  /** The bytes of the journals that are not cold segments yet, for the backlog. */
  readonly #sizes = new Map<LogKey, number>()
  readonly #backoffs = new Map<LogKey, Backoff>()
  readonly #coldSegments = new Map<LogKey, KnownColdSegment>()
  /** There can be hundreds of cold segments, so they take turns. */
  #isOnColdSegment = false
  #isRecounting = false
  /** Counts the events after which less of a cold segment may be needed. */
  #changes = 0
  #lastWeighedAt = Number.NEGATIVE_INFINITY
  #paidWeighings = 0
  #mayHeedDeletionsAt = Number.NEGATIVE_INFINITY
  #period = 0
  readonly #later: Debounce
  readonly #expiry: Debounce
  readonly #deletions: Debounce
  readonly #sweep: Debounce
  #stopped = false

  constructor(init: CompactionParts, compactionWriter: CompactionWriter, uses: Uses) {
    this.#uses = uses
    this.#init = init
    this.#compactionWriter = compactionWriter
    this.#rest = new RollOutRest(init.mesh, init.clock)
    this.#later = new Debounce(init.clock, WEIGH_MS, () => this.look())
    this.#expiry = new Debounce(init.clock, EXPIRY_LOOK_MS, () => this.look())
    this.#sweep = new Debounce(init.clock, WEIGH_MS, () => this.#searchAll())
    this.#deletions = new Debounce(init.clock, WEIGH_MS, () => {
      this.#mayHeedDeletionsAt = init.clock.now() + REST_AFTER_DELETIONS_MS * this.#coldSegments.size
      this.#mayHaveGarbage(this.#coldSegments.size)
      this.look()
    })
  }

  /** A journal was rolled. Its records have probably made garbage of records in older journals. */
  rolled(): void {
    this.#mayHaveGarbage(WEIGHINGS_PER_ROLL)
  }

  #mayHaveGarbage(weighings: number): void {
    this.#changes++
    this.#paidWeighings = Math.min(this.#paidWeighings, this.#coldSegments.size) + weighings
  }

  /** An actor was deleted. A short tombstone can make much garbage, so the search does not wait for a roll. */
  deleted(): void {
    if (!this.#stopped)
      this.#deletions.ask(Math.max(WEIGH_MS, this.#mayHeedDeletionsAt - this.#init.clock.now()))
  }

  /** A disk is full, or has room again. That changes what is worth compacting. */
  quotaChanged(): void {
    this.#mayHaveGarbage(this.#coldSegments.size)
    this.#coldSegments.clear()
    this.look()
  }

  /** Repeated while a disk is full. Garbage also comes from states that shrink, and from hosts that leave a shared segment. */
  #searchAll(): void {
    const { mesh, journals } = this.#init
    if (!mesh.quota.isFull) return
    journals.rollLargerThan(SMALL * mesh.settings.journalMaxBytes) // Without new data, they would never fill.
    this.#mayHaveGarbage(this.#coldSegments.size)
    this.look()
  }

  /** The registry has changed. */
  look(): void {
    if (this.#stopped) return
    if (!this.#isRecounting) void this.#recount()
    this.#rest.look()
    const listings = this.#uses.listings()
    for (const known of [this.#coldSegments, this.#backoffs, this.#staying, this.#sizes])
      for (const key of known.keys()) if (!listings.has(key)) known.delete(key)
    const all = Array.from(listings, ([key, listing]) => ({
      journal: must(registryOf(this.#init.mesh).journals.get(key), 'the journal of a segment'),
      listing,
    }))
    const free = all.filter(({ journal }) => !this.#busy.has(journal.key))
    // Recent journals are settled at once, because their inventories take memory, and nobody replaces their lost replicas.
    for (const each of free)
      if (each.journal.coldSegment === undefined && this.#isUnsettled(each))
        void this.#work(each, (use) => this.#settle(use, each))
    if (!this.#isOnColdSegment) this.#tend(free.filter(({ journal }) => journal.coldSegment !== undefined))
    this.#noteBacklog(all)
    if (this.#init.mesh.quota.isFull) this.#sweep.ask(WEIGH_MS * (1 + this.#coldSegments.size / 4))
  }

  async #recount(): Promise<void> {
    const uncounted = this.#init.residents.running().filter(isUncounted)
    if (uncounted.length === 0) return
    this.#isRecounting = true
    await recount(this.#init, uncounted).catch(() => {}) // The next `look` finds the shards again.
    this.#isRecounting = false
    if (!this.#stopped) this.#later.ask()
  }

  /** Reports the bytes that await compaction [background-keeps-up]. Erasures are left out, because calls do not add to them. */
  #noteBacklog(all: readonly ListedJournal[]): void {
    let bytes = 0
    for (const { journal } of all)
      if (this.#coldSegments.get(journal.key)?.verdict === 'compact') bytes += coldBytesOf(journal)
      else if (journal.coldSegment === undefined && journal.status.kind !== 'open')
        bytes += this.#sizes.get(journal.key) ?? 0
    this.#init.mesh.background.backlog.compaction = bytes
  }

  stop(): void {
    this.#stopped = true
    this.#compactionWriter.stop()
    this.#later.stop()
    this.#expiry.stop()
    this.#deletions.stop()
    this.#sweep.stop()
  }

  async #work(
    { journal: { key, coldSegment } }: ListedJournal,
    work: (use: JournalUse) => Promise<void>,
  ): Promise<void> {
    invariant(!this.#busy.has(key), 'a journal has one piece of work at a time', this.#init.mesh)
    invariant(!coldSegment || !this.#isOnColdSegment, 'cold segments take turns', this.#init.mesh)
    this.#busy.add(key)
    if (coldSegment) this.#isOnColdSegment = true
    // Work fails if a segment is unreadable, an actor has left, or there is no head. `look` finds it in the registry again.
    const hasFailed = await work(must(this.#uses.of(key), 'a listed journal')).then(
      () => false,
      () => true,
    )
    if (coldSegment) this.#isOnColdSegment = false
    if (hasFailed && !this.#stopped) {
      const pause = this.#backoffs.get(key) ?? new Backoff(RETRY_FIRST_MS, RETRY_MOST_MS)
      this.#backoffs.set(key, pause)
      this.#later.ask()
      await sleep(this.#init.clock, pause.next())
    }
    this.#busy.delete(key)
    this.look()
  }

  async #settle(use: JournalUse, listed: ListedJournal): Promise<void> {
    const { arrivals } = listed.listing
    const { mesh, reader } = this.#init
    const { key: journal, status } = use.journal
    // The size is 0 without a local replica. Such a journal is compacted, which needs no reading if its actors are all in memory.
    const bytes = this.#mustCompact(listed) ? 0 : await reader.sizeHere(use.extent)
    this.#sizes.set(journal, bytes)
    if (status.kind === 'open') {
      const isTiny = bytes < FEW * mesh.settings.journalMaxBytes
      const pilesUp = use.shards
        .values()
        .some((shard) => segmentsIn(shard, use.journal).length > MOST_SEGMENTS)
      return isTiny || pilesUp ? this.#compact(use, isTiny && bytes > 0) : this.#surveyOpen(use, arrivals)
    }
    const verdict = await this.#weigh(use, bytes).catch(() => 'compact')
    if (verdict === 'compact') await this.#compact(use, bytes > 0)
    else await mesh.command({ kind: 'markCold', journal, bytes })
  }

  #isUnsettled(listed: ListedJournal): boolean {
    const { key, status, boot } = listed.journal
    if (status.kind !== 'open' || this.#mustCompact(listed)) return true
    // The journal of a leaving peer ends in a moment, and is judged then.
    if (registryOf(this.#init.mesh).peers.get(peerOfBoot(boot))?.leaving) return false
    return this.#staying.get(key) !== listed.listing.arrivals
  }

  async #surveyOpen(use: JournalUse, arrivals: number): Promise<void> {
    await this.#countAndTrim(use, [...use.shards.values()])
    this.#staying.set(use.journal.key, arrivals)
  }

  #tend(coldSegments: readonly ListedJournal[]): void {
    const { isFull, isExhausted } = this.#init.mesh.quota
    const period = Math.floor(this.#init.clock.wall() / PERIOD_MS)
    if (period !== this.#period) this.#mayHaveGarbage(WEIGHINGS_PER_ROLL)
    this.#period = period
    if (coldSegments.length > 0) this.#expiry.ask()

    // A single sparse segment is left alone. Its actors would only make the next journal sparse, again and again.
    const sparse = coldSegments.filter((use) => this.#weighingOf(use).verdict === 'sparse')
    for (const alike of Map.groupBy(sparse, ({ journal }) => classKey(journal.class)).values())
      if (alike.length > 1 && !isFull) for (const use of alike) this.#weighingOf(use).verdict = 'compact'

    const fresh = coldSegments.find(({ listing }) => listing.unsurveyed > 0)
    if (fresh) return void this.#work(fresh, (use) => this.#survey(use))
    const isAwaited = (): boolean =>
      coldSegments.some((each) => this.#mustCompact(each)) || this.#leaving(coldSegments) !== undefined
    if (this.#rest.isOn && !isAwaited()) return this.#later.ask() // [compaction-rests-in-roll-out]
    const isDue = (each: ListedJournal): boolean =>
      this.#mustCompact(each) || (isFull && sparse.includes(each))
    // Compact the oldest first, because the tombstones in newer segments can go once the older records are gone.
    const [due] = coldSegments
      .filter((use) => this.#weighingOf(use).verdict === 'compact' || (!isExhausted && isDue(use)))
      .sort((a, b) => a.journal.ordinal - b.journal.ordinal)
    if (due) return void this.#work(due, (use) => this.#compact(use, isExhausted))
    const leaving = isExhausted ? undefined : this.#leaving(coldSegments)
    if (leaving) return void this.#work(leaving.listed, () => this.#compact(leaving.use, false))
    const stale = coldSegments.filter((each) => this.#weighingOf(each).weighedAt < this.#changes)
    if (stale.length === 0) return
    const restMs = this.#init.clock.now() - this.#lastWeighedAt
    if (this.#paidWeighings === 0 && restMs < EXPIRY_LOOK_MS) return
    const pauseMs = isFull ? WEIGH_IF_FULL_MS : WEIGH_MS
    if (restMs < pauseMs) return this.#later.ask(pauseMs)
    const oldest = stale.reduce((a, b) =>
      this.#weighingOf(b).weighedAt < this.#weighingOf(a).weighedAt ? b : a,
    )
    void this.#work(oldest, (use) => this.#weighAgain(use))
  }

  /** The oldest cold segment with actors here whose placement key changes, and only their shards [switch-needs-new-journals]. */
  #leaving(coldSegments: readonly ListedJournal[]): { listed: ListedJournal; use: JournalUse } | undefined {
    const { registry } = this.#init.mesh
    if (!registry?.shards.types.values().some(({ rekeying }) => rekeying)) return undefined
    const running = this.#init.residents.running()
    for (const listed of coldSegments.toSorted((a, b) => a.journal.ordinal - b.journal.ordinal)) {
      const types = typesLeaving(registry, listed.journal)
      const use = useOf(
        listed.journal,
        running.filter(({ key }) => types.includes(typeOfActor(key))),
      )
      if (use !== undefined) return { listed, use }
    }
    return undefined
  }

  #weighingOf({ journal: { key, ordinal } }: ListedJournal | JournalUse): KnownColdSegment {
    // A shared segment is freed only when all its hosts have left it. So on a full disk, all hosts weigh in the same order.
    const rank = () =>
      this.#init.mesh.quota.isFull ? Number.MAX_SAFE_INTEGER - 1 - ordinal : hash53(this.#init.boot + key)
    const known = this.#coldSegments.get(key) ?? { verdict: undefined, weighedAt: -1 - rank() }
    this.#coldSegments.set(key, known)
    return known
  }

  /** Whether the journal must be compacted: for an erasure, or because a shard's journal class has changed. */
  #mustCompact({ journal, listing: { classes } }: ListedJournal): boolean {
    const registry = registryOf(this.#init.mesh)
    // A cold segment waits for its turn [one-segment-at-a-time].
    const isErased = journal.coldSegment
      ? registry.erasure.condemned.includes(journal.key)
      : isDoomed(registry, journal)
    return isErased || classes.size > 1 || !classes.has(classKey(journal.class))
  }

  async #weighAgain(use: JournalUse): Promise<void> {
    const weighedAt = this.#changes
    this.#lastWeighedAt = this.#init.clock.now()
    const verdict = await this.#weigh(use, coldBytesOf(use.journal))
    Object.assign(this.#weighingOf(use), { verdict, weighedAt })
    if (verdict === 'keep') this.#paidWeighings = Math.max(0, this.#paidWeighings - 1)
    else this.#paidWeighings++ // Where one segment has garbage, others probably have some.
    if (verdict !== 'compact') return
    this.#changes++ // Tombstones in other segments may be unnecessary after this compaction.
    this.#lastWeighedAt -= WEIGH_MS // No rest before the next weighing, or a fast host would fill journals faster.
  }

  async #weigh({ extent }: JournalUse, bytes: number): Promise<CompactionVerdict> {
    if (bytes === 0) return 'compact'
    const { settings, quota } = this.#init.mesh
    const fullAt = (limit: number): number =>
      Math.max(bytes, Math.min(limit, (bytes * settings.journalMaxBlocks) / extent.length))
    const full = fullAt(settings.journalMaxBytes)
    const grown = fullAt(journalBytesFor(registryOf(this.#init.mesh).journals.coldBytes, settings))
    if (bytes < FEW * full) return 'compact'
    const { needed, share } = await estimateLiveBytes(this.#init, this.#compactionWriter, extent, bytes)
    // A huge journal with nothing to copy, such as an old checkpoint, is no more work than a full one [background-keeps-up].
    if (this.#sizes.has(extent.journal))
      this.#sizes.set(extent.journal, Math.min(bytes, Math.max(needed, settings.journalMaxBytes)))
    if (needed < FEW * full) return 'compact'
    if (quota.isFull) return share < SPARSE_IF_FULL ? 'sparse' : 'keep' // Merging small segments frees nothing.
    if (quota.isShort && share < SPARSE_IF_LOW) return 'sparse'
    return needed < Math.max(SPARSE * bytes, SMALL * full, SMALL_OF_GROWN * grown) ? 'sparse' : 'keep'
  }

  /** Counts the journal's actors, and trims the shards that have none in it. Each shard lists all journals of its host. */
  async #countAndTrim(use: JournalUse, shards: readonly ShardEntry[]): Promise<void> {
    const present = await countActors(this.#init, use.extent, shards)
    const isInherited = (shard: ShardEntry): boolean =>
      segmentsIn(shard, use.journal).some(({ epoch }) =>
        isOfFormerKey(registryOf(this.#init.mesh), shard.key, epoch),
      )
    const absent = shards.filter((shard) => !present.has(shard.key) && !isInherited(shard)) // [inherited-segments-are-unsorted]
    await this.#trim(use, absent)
  }

  /** Stores a cold segment's counts and first due time in the registry, so that later owners need not read it for them. */
  async #survey(use: JournalUse): Promise<void> {
    const { mesh, reader } = this.#init
    const { journal, extent } = use
    const shards = [...use.shards.values()].filter((shard) =>
      segmentsIn(shard, journal).some(({ survey }) => !survey),
    )
    await this.#countAndTrim(use, shards) // [count-before-drop]
    const [first] = await reader.due(extent, FIRST_DUE, 1)
    const waiting = await reader.due(extent, [NEVER, FIRST_DUE[1]], 1)
    for (let from = 0; from < shards.length && !this.#stopped; from += SHARDS_PER_COMMAND)
      await mesh.command({
        kind: 'surveyed',
        journal: journal.key,
        dueFrom: first?.[0] ?? NEVER,
        survey: waiting.length > 0 ? 'waiting' : 'plain',
        shards: shards
          .slice(from, from + SHARDS_PER_COMMAND)
          .map(({ key: shard, epoch, losses = 0 }) => ({ shard, epoch, losses })),
      })
  }

  async #compact(use: JournalUse, isCheap: boolean): Promise<void> {
    const { residents, mesh } = this.#init
    const { key: journal } = use.journal
    if (use.shards.values().some(isUncounted)) throw new Error('its actors are being counted') // [recount-before-compaction]
    const left = new Map(use.shards)
    const shardOf = (name: ActorKey): ShardEntry | undefined => left.get(residents.shardOf(name)?.key ?? name)
    const unread = [...left.values()].filter(
      (shard) =>
        isHashed(shard.key) &&
        segmentsIn(shard, use.journal).some(
          (segment) => segment.length > 0 && !residents.isInMemory(segment, shard),
        ),
    )
    for (const { options } of unread) this.#init.journals.prepare(options.class) // The new journal opens meanwhile.
    // Names that are known without reading come first, because the journal may be out of reach.
    const known = [...left.values()].flatMap((shard) =>
      isHashed(shard.key) ? (unread.includes(shard) ? [] : residents.namesIn(shard)) : shard.key,
    )
    const failed = new Set<ShardEntry | undefined>()
    const isCopied = (shard: ShardEntry): boolean => !failed.has(shard)
    const copy = async (names: readonly ActorKey[]): Promise<void> => {
      if (mesh.quota.isExhausted && !isCheap) throw mesh.quota.error() // [compaction-spares-reserve]
      const own = names.filter((name) => shardOf(name) !== undefined)
      const classOf = (name: ActorKey) => classKey(must(shardOf(name), 'the shard of a name').options.class)
      for (const alike of Map.groupBy(own, classOf).values()) {
        const wanted = alike.map(shardOf).find(Boolean)?.options.class
        for (const name of wanted ? await this.#compactionWriter.copy(wanted, alike, journal) : [])
          failed.add(shardOf(name)) // [copy-before-drop]
      }
    }
    for (const names of this.#portionsOf(known)) await copy(names)
    const done = [...left.values()].filter((shard) => !unread.includes(shard))
    await this.#trim(use, done.filter(isCopied))
    for (const { key } of done) left.delete(key)

    if (unread.length > 0)
      for await (const page of pagesOfNames(this.#init.reader, use.extent))
        for (const names of mesh.quota.isFull ? this.#portionsOf(page) : [page]) await copy(names)
    await countActors(this.#init, use.extent, unread)
    await this.#trim(use, unread.filter(isCopied))
    if (failed.size > 0) throw new Error(`some actors could not be copied out of ${journal}`)
  }

  *#portionsOf(names: readonly ActorKey[]): Iterable<readonly ActorKey[]> {
    let [from, bytes] = [0, 0]
    for (const [n, name] of names.entries()) {
      bytes += this.#init.residents.awake.get(name)?.log.now?.bytes ?? 0
      const most = this.#init.mesh.quota.isFull ? NAMES_IF_FULL : NAMES_AT_A_TIME
      if (n + 1 - from < most && bytes < BYTES_AT_A_TIME && n + 1 < names.length) continue
      yield names.slice(from, n + 1)
      from = n + 1
      bytes = 0
    }
  }

  async #trim(
    { journal: { key: journal }, extent }: JournalUse,
    shards: readonly ShardEntry[],
  ): Promise<void> {
    const { mesh, boot } = this.#init
    for (let from = 0; from < shards.length && !this.#stopped; from += SHARDS_PER_COMMAND) {
      const some = shards.slice(from, from + SHARDS_PER_COMMAND).map((shard) => ({
        shard: shard.key,
        epoch: shard.epoch,
        upTo: Math.max(...segmentsIn(shard, extent).map(({ epoch }) => epoch)),
      }))
      const forgotten = await this.#compactionWriter.forgetting.deletions()
      const { ok } = await mesh.command({
        kind: 'trim',
        journal,
        boot,
        shards: some,
        ...(forgotten.length > 0 && { forgotten }),
      })
      if (ok) this.#compactionWriter.forgetting.reported(forgotten)
    }
  }
}

/** Reports the journal's creations and deletions [count-before-drop]. Resolves with the shards that have records in it. */
export async function countActors(
  { mesh, reader }: Pick<CompactionParts, 'mesh' | 'reader'>,
  extent: Extent,
  shards: readonly ShardEntry[],
): Promise<ReadonlySet<ActorKey>> {
  const summary = new Map(shards.length === 0 ? [] : await reader.summary(extent))
  const untold = shards.flatMap((shard) => {
    const epochs = segmentsIn(shard, extent).flatMap(({ epoch, survey }) => (survey ? [] : epoch))
    const isTold = ([epoch, created, deleted]: ShardTally): boolean =>
      shard.census?.tallies.some((told) => told[0] === epoch && told[1] >= created && told[2] >= deleted) ===
      true
    const tallies = summary.get(shard.key)?.filter((tally) => epochs.includes(tally[0]) && !isTold(tally))
    return tallies?.map((tally) => ({ shard: shard.key, tally })) ?? []
  })
  if (untold.length > 0) await mesh.command({ kind: 'counted', shards: untold })
  return new Set(summary.keys())
}
