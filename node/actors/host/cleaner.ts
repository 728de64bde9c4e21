// Decides what becomes of the older journals that the groups here have as sources (ADR 0042). One in which few actors
// sleep is cleaned: what is needed of it is copied, and the groups drop it with `trim`, so that it can be retired. Any
// other stays as an archive, until most of it is history. All this follows from the registry, so it continues after any
// interruption.
//
//  L1 A group drops a source only after each of its names there was copied. A name that fails keeps only its own group
//     from that.
//  L2 The births in a source are counted before it is dropped.

import type { Extent } from '../../../checkpoint/records/archive-index.ts'
import { type ActorKey, isShard, type LogKey } from '../../../mesh/ids.ts'
import { classKey, sameClass } from '../../../mesh/registry/class.ts'
import { isBeforeChange } from '../../../mesh/registry/keys.ts'
import type { ActorEntry, JournalEntry, Source } from '../../../mesh/registry/types.ts'
import { Backoff, Debounce, sleep } from '../../timing.ts'
import type { JournalReader } from '../journal/journal-reader.ts'
import type { Copier } from './copier.ts'
import type { HostParts } from './residents.ts'
import { sleepingBytes } from './sleeping-bytes.ts'

/** Names that are copied at a time: enough to fill a block and share a sync, few enough to leave room for calls. */
const NAMES_AT_A_TIME = 128
/** The same for the states in memory. Those that have to be loaded are no larger than their journal. */
const BYTES_AT_A_TIME = 2 * 1024 * 1024
/** Keeps a command much smaller than a registry block. */
const GROUPS_PER_COMMAND = 500
/** Copying this share of a full journal costs so little that no archive is worth it. */
const FEW = 1 / 64
/**
 * An archive is sparse if less than this share of it is needed, or of a full journal. Small actors that were called once
 * need somewhat under a third of their records, and copying them all again would gain little.
 */
const SPARSE = 1 / 5
/** One archive is weighed again in this time, as long as something may have changed. */
const WEIGH_MS = 1000
const RETRY_FIRST_MS = 100
const RETRY_MOST_MS = 5000

/** A journal, and the groups here that have it as a source. */
export interface Use {
  readonly journal: JournalEntry
  readonly extent: Extent
  readonly groups: ReadonlyMap<ActorKey, ActorEntry>
}

export function usesOf({ mesh, residents }: HostParts): ReadonlyMap<LogKey, Use> {
  const uses = new Map<LogKey, Use & { extent: Source; groups: Map<ActorKey, ActorEntry> }>()
  for (const group of residents.running())
    for (const source of group.sources) {
      const use = uses.get(source.journal) ?? {
        journal: mesh.registry!.journals.get(source.journal)!,
        extent: source,
        groups: new Map(),
      }
      if (source.length > use.extent.length) use.extent = source
      uses.set(source.journal, use)
      use.groups.set(group.key, group)
    }
  return uses
}

export const sourcesIn = ({ sources }: ActorEntry, journal: LogKey): readonly Source[] =>
  sources.filter((source) => source.journal === journal)

interface KnownArchive {
  /** The groups that it was checked for, with their epochs. */
  readonly surveyed: Map<ActorKey, number>
  verdict: Verdict | undefined
  /** {@link Cleaner.#changes} when it was weighed. */
  weighedAt: number
}

type Verdict = 'clean' | 'sparse' | 'keep'

export class Cleaner {
  readonly #init: HostParts
  readonly #copier: Copier
  /** Journals that are being worked on, or wait for a retry. */
  readonly #busy = new Set<LogKey>()
  readonly #pauses = new Map<LogKey, Backoff>()
  readonly #archives = new Map<LogKey, KnownArchive>()
  /** There can be hundreds of archives, so they take turns. */
  #isOnArchive = false
  /** Counts the events after which less of an archive may be needed. */
  #changes = 0
  #mayWeighAt = Number.NEGATIVE_INFINITY
  readonly #later: Debounce
  #stopped = false

  constructor(init: HostParts, copier: Copier) {
    this.#init = init
    this.#copier = copier
    this.#later = new Debounce(init.clock, WEIGH_MS, () => this.look())
  }

  /** Actors have written a journal full, or were deleted. */
  outdated(): void {
    this.#changes++
  }

  /** The registry has changed. */
  look(uses = usesOf(this.#init)): void {
    if (this.#stopped) return
    for (const known of [this.#archives, this.#pauses])
      for (const key of known.keys()) if (!uses.has(key)) known.delete(key)
    const free = [...uses.values()].filter(({ journal }) => !this.#busy.has(journal.key))
    // At once: the actors in a recent journal may wait to be started.
    for (const use of free) if (use.journal.archive === undefined) void this.#work(use, this.#settle(use))
    if (!this.#isOnArchive) this.#tend(free.filter(({ journal }) => journal.archive !== undefined))
  }

  stop(): void {
    this.#stopped = true
    this.#later.stop()
  }

  async #work({ journal: { key, archive } }: Use, work: Promise<void>): Promise<void> {
    this.#busy.add(key)
    if (archive) this.#isOnArchive = true
    // A source could not be read, an actor has left, or there was no head. The registry still says what has to be done.
    const hasFailed = await work.then(
      () => false,
      () => true,
    )
    if (archive) this.#isOnArchive = false
    if (hasFailed && !this.#stopped) {
      const pause = this.#pauses.get(key) ?? new Backoff(RETRY_FIRST_MS, RETRY_MOST_MS)
      this.#pauses.set(key, pause)
      this.#later.ask()
      await sleep(this.#init.clock, pause.next())
    }
    this.#busy.delete(key)
    this.look()
  }

  async #settle(use: Use): Promise<void> {
    const { mesh, reader } = this.#init
    const { key: journal, status } = use.journal
    // Without a copy here, its size is unknown. An unreadable one may need no reading: its actors may all be in memory.
    const bytes = status.kind === 'open' || this.#hasToGo(use) ? 0 : await reader.sizeHere(use.extent)
    const verdict = await this.#weigh(use, bytes).catch(() => 'clean')
    if (verdict === 'clean') await this.#clean(use)
    else await mesh.command({ kind: 'archive', journal, bytes })
  }

  #tend(archives: readonly Use[]): void {
    // One sparse archive is left alone. Its actors would only make the next journal a sparse one, again and again.
    const sparse = archives.filter((use) => this.#known(use).verdict === 'sparse')
    for (const alike of Map.groupBy(sparse, ({ journal }) => classKey(journal.class)).values())
      if (alike.length > 1) for (const use of alike) this.#known(use).verdict = 'clean'

    const fresh = archives.find((use) => this.#unsurveyed(use).length > 0)
    if (fresh) return void this.#work(fresh, this.#survey(fresh))
    // The oldest first, because that makes tombstones in the others unnecessary.
    const [due] = archives
      .filter((use) => this.#known(use).verdict === 'clean' || this.#hasToGo(use))
      .sort((a, b) => a.journal.order - b.journal.order)
    if (due) return void this.#work(due, this.#clean(due))
    const [oldest] = archives.toSorted((a, b) => this.#known(a).weighedAt - this.#known(b).weighedAt)
    if (oldest === undefined || this.#known(oldest).weighedAt === this.#changes) return
    if (this.#init.clock.now() < this.#mayWeighAt) this.#later.ask()
    else void this.#work(oldest, this.#weighAgain(oldest))
  }

  #known({ journal: { key } }: Use): KnownArchive {
    const known = this.#archives.get(key) ?? { surveyed: new Map(), verdict: undefined, weighedAt: -1 }
    this.#archives.set(key, known)
    return known
  }

  /** Detached actors come and go all the time, and soon drop all their sources anyway. */
  #unsurveyed(use: Use): readonly ActorEntry[] {
    const { surveyed } = this.#known(use)
    return [...use.groups.values()].filter(
      ({ key, epoch, detached }) => !detached && surveyed.get(key) !== epoch,
    )
  }

  /** It has the old key (keys Y3), or keepers that a class does not ask for any more. */
  #hasToGo({ journal, groups }: Use): boolean {
    return (
      isBeforeChange(this.#init.mesh.registry!, journal) ||
      groups.values().some(({ options }) => !sameClass(options.class, journal.class))
    )
  }

  async #weighAgain(use: Use): Promise<void> {
    const weighedAt = this.#changes
    this.#mayWeighAt = this.#init.clock.now() + WEIGH_MS
    const verdict = await this.#weigh(use, use.journal.archive!.bytes)
    Object.assign(this.#known(use), { verdict, weighedAt })
    if (verdict === 'clean') this.#changes++ // for the tombstones in the others
  }

  async #weigh({ extent }: Use, bytes: number): Promise<Verdict> {
    if (bytes === 0) return 'clean'
    const { journalMaxBytes, journalMaxBlocks } = this.#init.mesh.settings
    const full = Math.max(bytes, Math.min(journalMaxBytes, (bytes * journalMaxBlocks) / extent.length))
    const needed = bytes < FEW * full ? 0 : await sleepingBytes(this.#init, this.#copier, extent)
    return needed >= SPARSE * full ? 'keep' : needed >= FEW * full ? 'sparse' : 'clean'
  }

  /** Every group of a host gets each of its journals as a source. Those that have nothing in an archive drop it. */
  async #survey(use: Use): Promise<void> {
    const groups = this.#unsurveyed(use)
    const shards = await this.#count(use, groups)
    const isIn = await Promise.all(
      groups.map(async (group) =>
        group.census
          ? shards.has(group.key)
          : (await this.#init.reader.placesOf(use.extent, { actor: group.key })).length > 0,
      ),
    )
    await this.#trim(
      use,
      groups.filter((_, n) => !isIn[n]),
    )
    const { surveyed } = this.#known(use)
    surveyed.clear()
    for (const { key, epoch } of use.groups.values()) surveyed.set(key, epoch)
  }

  /** L2. Resolves with the shards that have records in the journal. */
  async #count({ extent }: Use, groups: readonly ActorEntry[]): Promise<ReadonlySet<ActorKey>> {
    const { mesh, reader } = this.#init
    const shards = groups.filter(({ census }) => census !== undefined)
    const summary = new Map(shards.length === 0 ? [] : await reader.summary(extent))
    const actors = shards.flatMap((shard) => {
      const told = new Map(shard.census!.births)
      const epochs = sourcesIn(shard, extent.journal).map(({ epoch }) => epoch)
      const untold = summary
        .get(shard.key)
        ?.filter(([epoch, n]) => epochs.includes(epoch) && n > (told.get(epoch) ?? 0))
      return untold?.map((births) => ({ actor: shard.key, births, known: [] })) ?? []
    })
    if (actors.length > 0) await mesh.command({ kind: 'counted', actors })
    return new Set(summary.keys())
  }

  async #clean(use: Use): Promise<void> {
    const { residents } = this.#init
    const { key: journal } = use.journal
    const left = new Map(use.groups)
    const groupOf = (name: ActorKey): ActorEntry | undefined => left.get(residents.groupOf(name)?.key ?? name)
    const unread = [...left.values()].filter(
      (group) =>
        group.census &&
        sourcesIn(group, journal).some((source) => source.length > 0 && !residents.isInMemory(source, group)),
    )
    for (const { options } of unread) this.#init.journals.prepare(options.class) // it opens while the names are read
    // Those that are known without reading come first, because the journal may be out of reach.
    const inMemory = [...residents.awake.keys(), ...residents.passive.keys()].filter((name) => {
      const group = groupOf(name)
      return group?.census !== undefined && !unread.includes(group)
    })
    const known = [...left.keys().filter((key) => !isShard(key)), ...inMemory]
    const failed = new Set<ActorEntry | undefined>()
    const copy = async (names: readonly ActorKey[]): Promise<void> => {
      const own = names.filter((name) => groupOf(name) !== undefined)
      for (const alike of Map.groupBy(own, (name) => classKey(groupOf(name)!.options.class)).values()) {
        const wanted = alike.map(groupOf).find(Boolean)?.options.class
        for (const name of wanted ? (await this.#copier.copy(wanted, alike, journal)).failed : [])
          failed.add(groupOf(name)) // L1
      }
    }
    for (const names of this.#portionsOf(known)) await copy(names)
    const done = [...left.values()].filter((group) => !unread.includes(group))
    await this.#trim(
      use,
      done.filter((group) => !failed.has(group)),
    )
    for (const { key } of done) left.delete(key)

    if (unread.length > 0)
      for await (const names of pagesOfNames(this.#init.reader, use.extent)) await copy(names)
    await this.#count(use, unread)
    await this.#trim(
      use,
      unread.filter((group) => !failed.has(group)),
    )
    if (failed.size > 0) throw new Error(`some actors could not be copied out of ${journal}`)
  }

  *#portionsOf(names: readonly ActorKey[]): Iterable<readonly ActorKey[]> {
    let [from, bytes] = [0, 0]
    for (const [n, name] of names.entries()) {
      bytes += this.#init.residents.awake.get(name)?.log.now?.bytes ?? 0
      if (n + 1 - from < NAMES_AT_A_TIME && bytes < BYTES_AT_A_TIME && n + 1 < names.length) continue
      yield names.slice(from, n + 1)
      from = n + 1
      bytes = 0
    }
  }

  async #trim({ journal: { key: journal } }: Use, groups: readonly ActorEntry[]): Promise<void> {
    const { mesh, boot } = this.#init
    for (let from = 0; from < groups.length && !this.#stopped; from += GROUPS_PER_COMMAND) {
      const actors = groups.slice(from, from + GROUPS_PER_COMMAND).map((group) => ({
        actor: group.key,
        epoch: group.epoch,
        upTo: Math.max(...sourcesIn(group, journal).map(({ epoch }) => epoch)),
      }))
      await mesh.command({ kind: 'trim', journal, boot, actors })
    }
  }
}

/** The names with any record in a journal, a few at a time. */
export async function* pagesOfNames(
  reader: JournalReader,
  extent: Extent,
  prefix = '',
): AsyncGenerator<readonly ActorKey[]> {
  for (let after = ''; ; ) {
    const names = await reader.names(extent, { prefix, after, limit: NAMES_AT_A_TIME })
    yield names
    if (names.length < NAMES_AT_A_TIME) return
    after = names.at(-1)!
  }
}
