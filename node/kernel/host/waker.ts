// Wakes the actors that are due in segments: for an alarm, or because they had work at a former owner. The inventory of each
// segment lists them by time, and memory has only a cursor into each list.
//
// - [newest-record-sets-due] An entry counts only if that segment has the actor's newest record. Otherwise the newer one
//   says when it is due.
// - [wake-progress-is-durable] The registry stores up to where a list's entries are all obsolete, so that the next owner
//   begins there, and reads nothing before that time. Only an acknowledged record makes an entry obsolete. An accepted data
//   loss resets that mark.

import { NEVER } from '../../../checkpoint/records/records.ts'
import { type ActorKey, type LogKey, parseActorKey } from '../../../mesh/ids.ts'
import { must } from '../../../mesh/invariant.ts'
import { Backoff, sleep, within } from '../../ports/timing.ts'
import type { JournalListing, Uses } from '../storage/compaction/uses.ts'
import { type DueActor, dueOf, type Extent } from '../storage/inventory/cold-segment-inventory.ts'
import { WakeUps } from '../task-queue/alarm-clock.ts'
import type { HostParts, Resident } from './residents.ts'
import type { ReadDue } from './revisits.ts'
import type { WakeQueue } from './wake-queue.ts'

/** Actors that are started at a time: enough to overlap their round trips, few enough to leave room for calls. */
const AT_A_TIME = 64
/** A slow start holds up other starts for at most this long. */
const PATIENCE_MS = 1000
const RETRY_FIRST_MS = 100
const RETRY_MOST_MS = 5000

/** One pass through the list of a segment, for the shards that were here when it began. */
interface WakePass {
  readonly extent: Extent
  /** {@link JournalListing.arrivals} when the pass began. If it rises, a new pass is needed. */
  readonly arrivals: number
  /** The last entry that was processed. */
  after: DueActor
  /** All entries up to this one are obsolete [wake-progress-is-durable]. */
  settled: DueActor
  isWaking: boolean
}

export class Waker {
  readonly #init: HostParts
  readonly #inherited: (read: ReadDue) => void
  readonly #uses: Uses
  readonly #queue: WakeQueue
  readonly #cursors = new Map<LogKey, WakePass>()
  readonly #times: WakeUps<LogKey>
  /** Segments take turns, page by page. */
  #turn: Promise<unknown> = Promise.resolve()
  #isSettling = false
  #stopped = false

  constructor(init: HostParts, uses: Uses, queue: WakeQueue, inherited: (read: ReadDue) => void) {
    this.#queue = queue
    this.#uses = uses
    this.#inherited = inherited
    this.#init = init
    this.#times = new WakeUps(
      init.clock,
      (journal, isSetBack) =>
        void this.#wake(must(this.#cursors.get(journal), 'the cursor of a due segment'), isSetBack),
      () => init.mesh.quota.isFull,
    )
  }

  /** No actor in a segment is due before this time of the wall clock. */
  get next(): number {
    return this.#cursors.values().some(({ isWaking }) => isWaking)
      ? this.#init.clock.wall()
      : this.#times.next
  }

  /** The registry has changed. */
  look(): void {
    if (this.#stopped) return
    const listings = this.#uses.listings()
    for (const journal of this.#cursors.keys())
      if (!listings.has(journal) && this.#cursors.delete(journal)) this.#times.set(journal, undefined)
    for (const [journal, listing] of listings)
      if (this.#cursors.get(journal)?.arrivals !== listing.arrivals && !this.#isInMemory(journal, listing))
        this.#begin(journal, listing)
  }

  #begin(journal: LogKey, listing: JournalListing): void {
    const segments = [...listing.segments.keys()]
    const extent = segments.reduce((longest, each) => (each.length > longest.length ? each : longest))
    const at = segments.reduce((least, { dueFrom = 0 }) => Math.min(least, dueFrom), NEVER)
    const first: DueActor = [at, parseActorKey('')]
    const cursor = { extent, arrivals: listing.arrivals, after: first, settled: first, isWaking: false }
    this.#cursors.set(journal, cursor)
    if (at <= this.#init.clock.wall()) void this.#wake(cursor, false)
    else this.#times.set(journal, at === NEVER ? undefined : at)
    if (listing.inherited > 0 && segments.some(({ survey }) => survey !== 'plain'))
      this.#inherited(async (...page) =>
        this.#isCurrent(cursor) ? this.#init.reader.due(extent, ...page) : [],
      )
  }

  /** Stores how far each list is obsolete [wake-progress-is-durable]. After a roll, many actors have newer records. */
  async settle(): Promise<void> {
    if (this.#isSettling) return
    this.#isSettling = true
    for (const cursor of this.#cursors.values()) await this.#settle(cursor).catch(() => {}) // Only an optimisation.
    this.#isSettling = false
  }

  /** A pause of the mesh is over. The cursors have passed the actors that had to wait, so the next `look` makes new cursors. */
  startOver(): void {
    for (const journal of this.#cursors.keys()) this.#times.set(journal, undefined)
    this.#cursors.clear()
  }

  resume(): void {
    this.#times.resume()
  }

  stop(): void {
    this.#stopped = true
    this.#cursors.clear()
    this.#times.stop()
  }

  /** Whether the journal needs no cursor: it is empty, or memory has its actors, so that `wakeUps` has their alarms. */
  #isInMemory(journal: LogKey, { segments, inherited }: JournalListing): boolean {
    return (
      (inherited === 0 && this.#init.residents.hasNamesOf(journal)) ||
      segments.keys().every(({ length }) => length === 0)
    )
  }

  #isCurrent(cursor: WakePass): boolean {
    return this.#cursors.get(cursor.extent.journal) === cursor
  }

  /** With `isSetBack`, first wakes all actors of the list, because the wall clock was set back [alarms-follow-mesh-time]. */
  async #wake(cursor: WakePass, isSetBack: boolean): Promise<void> {
    if (cursor.isWaking) return
    cursor.isWaking = true
    const pause = new Backoff(RETRY_FIRST_MS, RETRY_MOST_MS)
    for (const wakesAll of isSetBack ? [true, false] : [false])
      while (this.#isCurrent(cursor) && !(await this.#pass(cursor, wakesAll).catch(() => false)))
        await sleep(this.#init.clock, pause.next()) // No replica has answered.
    cursor.isWaking = false
  }

  /** False if a lookup has failed. The cursor then stays before that name, but the actors of other shards are still woken. */
  async #pass(cursor: WakePass, wakesAll: boolean): Promise<boolean> {
    const { clock, residents } = this.#init
    const { extent } = cursor
    const failed = new Set<ActorKey | undefined>()
    const wake = (entry: DueActor): unknown => {
      const shard = residents.shardOf(entry[1])?.key
      return failed.has(shard) || this.#wakeOne(extent.journal, entry).catch(() => failed.add(shard))
    }
    for (let { after } = cursor; this.#isCurrent(cursor);) {
      const entries = await this.#entriesAfter(cursor, after)
      const due = entries.filter(([at]) => wakesAll || at <= clock.wall())
      const last = due.at(-1)
      if (last === undefined) {
        if (this.#isCurrent(cursor)) this.#times.set(extent.journal, entries[0]?.[0])
        break
      }
      await this.#inTurn(() => Promise.all(due.map(wake)))
      after = last
      if (!wakesAll && failed.size === 0) cursor.after = after
    }
    return failed.size === 0
  }

  /** Omits entries that are never due, which are listed only for `Revisits`. */
  async #entriesAfter({ extent }: WakePass, after: DueActor): Promise<readonly DueActor[]> {
    return (await this.#init.reader.due(extent, after, AT_A_TIME)).filter(([at]) => at !== NEVER)
  }

  #inTurn(work: () => Promise<unknown>): Promise<unknown> {
    const done = this.#turn.then(work)
    this.#turn = within(this.#init.clock, done, PATIENCE_MS, undefined).catch(() => {})
    return done
  }

  #wakeOne(journal: LogKey, entry: DueActor): Promise<void> {
    if (this.#init.residents.shardOf(entry[1]) === undefined) return Promise.resolve()
    return new Promise((resolve, reject) =>
      this.#queue.add(entry[1], () => this.#start(journal, entry).then(resolve, reject)),
    )
  }

  async #start(journal: LogKey, [at, key]: DueActor): Promise<void> {
    const { residents, clock } = this.#init
    if (residents.shardOf(key) === undefined) return
    await residents.with(key, (resident) => {
      // An entry is outdated if the actor has a newer record [newest-record-sets-due].
      const isNewest =
        !isSuperseded(resident, journal) && (resident.newest === undefined || dueOf(resident.newest) === at)
      return isNewest && !this.#stopped
        ? within(clock, residents.wake(resident), PATIENCE_MS, undefined)
        : undefined
    })
  }

  async #settle(cursor: WakePass): Promise<void> {
    const { mesh, residents } = this.#init
    const { extent } = cursor
    if (mesh.registry?.journals.get(extent.journal)?.coldSegment === undefined) return
    if (cursor.after[1] === '') return // Nothing was due yet.
    const before = cursor.settled[0]
    const isOutdated = (key: ActorKey): boolean | Promise<boolean> =>
      residents.shardOf(key) === undefined ||
      residents.with(key, (resident) => isSuperseded(resident, extent.journal))
    while (cursor.settled[0] <= cursor.after[0] && this.#isCurrent(cursor)) {
      const entries = await this.#entriesAfter(cursor, cursor.settled)
      await mesh.background.spend('compaction', entries.length)
      const stop = (await Promise.all(entries.map(([, key]) => isOutdated(key)))).indexOf(false)
      const last = stop < 0 ? entries.at(-1) : undefined
      cursor.settled = last ?? [entries[stop]?.[0] ?? NEVER, parseActorKey('')]
      if (last === undefined) break
    }
    if (cursor.settled[0] === before || !this.#isCurrent(cursor)) return
    // If a shard has arrived meanwhile, the loop has wrongly taken its entries for obsolete.
    if (this.#uses.listings().get(extent.journal)?.arrivals !== cursor.arrivals) return
    const shards = Array.from(
      must(this.#uses.of(extent.journal), 'a listed journal').shards.values(),
      ({ key: shard, epoch, losses = 0 }) => ({ shard, epoch, losses }),
    )
    await mesh.command({ kind: 'surveyed', journal: extent.journal, dueFrom: cursor.settled[0], shards })
  }
}

/** Whether the actor has no record any more, or has its newest one in another journal. */
const isSuperseded = ({ last, journal: at }: Resident, journal: LogKey): boolean =>
  last === undefined || (at !== undefined && at !== journal)
