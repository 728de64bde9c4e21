// The log of one actor name across incarnations: an actor, its tombstone, the next actor. Each inherits the stored answers
// of the previous one ([repeat-outlives-actor]).
//
// - [no-segment-skipped] A name is absent only if all segments of its shard say so. An unreadable one blocks the load.

import { isError } from '../../../checkpoint/realms.ts'
import { ActorLog, type ActorLogOptions, type LogContents } from '../../../checkpoint/records/actor-log.ts'
import { CallTable } from '../../../checkpoint/records/call-table.ts'
import { eraseAnswers } from '../../../checkpoint/records/erased.ts'
import { type Link, linksOf } from '../../../checkpoint/records/links.ts'
import { BEGINNING, isKept, isTombstone, NEVER, type Place } from '../../../checkpoint/records/records.ts'
import type { Stored } from '../../../checkpoint/records/replay.ts'
import { TaskQueue } from '../../../checkpoint/records/task-queue.ts'
import { invariant } from '../../../mesh/invariant.ts'
import { Backoff, sleep, within } from '../../ports/timing.ts'
import { SegmentUnreachable } from '../storage/read/journal-reader.ts'
import { isExpired, type Passive } from '../storage/read/passive.ts'
import { deltasAfter, type Newest, type RestoredFrom, restore } from '../storage/read/restore.ts'
import type { JournalSide } from '../storage/write/journal-writer.ts'
import { DEAD_LETTERS } from '../task-queue/failed-work.ts'
import type { ActorEntry } from '../type/actor-entry.ts'
import { DELETE } from '../type/reserved.ts'
import type { PendingCalls } from './pending-calls.ts'
import type { HostServices } from './services.ts'
import { optionsOfAdminCall } from './system-calls.ts'

/** Pauses between attempts to read a segment: a missing peer returns in seconds, or not for a long time. */
const RETRY_FIRST_MS = 50
const RETRY_MOST_MS = 5000
/** After this long, a forced deletion goes ahead without the log, so that an unreadable actor can be deleted. */
const LAST_READ_MS = 10_000

export interface ActivationLogInit extends Required<Pick<ActorLogOptions, 'staysAwake' | 'owner'>> {
  readonly services: HostServices
  /** Looks for the name's newest records. Rejects if a segment cannot be read. */
  readonly find: () => Promise<Passive | Newest | undefined>
  readonly pending: Pick<PendingCalls, 'report' | 'waiting'>
}

/** Whether a read that has failed for so long is no longer worth waiting for. Only an absent peer can return. */
const isLasting = (error: unknown, forMs: number): boolean =>
  !(error instanceof SegmentUnreachable) || forMs >= LAST_READ_MS

/** How far an actor's records are acknowledged. */
export interface Saved {
  readonly durable: number
  /** Records beyond that. */
  readonly unsaved: number
}

export class ActivationLog {
  /** Its incarnation is that of the log. */
  entry: ActorEntry
  isLoaded = false
  /** Where it was found, if that was a segment. */
  found: Newest | undefined
  /** When an actor of the name last ended here, on the monotonic clock. */
  endedAt = Number.NEGATIVE_INFINITY
  readonly #init: ActivationLogInit
  #loading: Promise<void> | undefined
  /** Why the load may never end. */
  #unreadable: unknown
  #log: ActorLog | undefined
  /** The log's sequence number when it was loaded. */
  #loadedAt: number | undefined
  #recovered: Pick<RestoredFrom, 'sequence' | 'segment' | 'endsWithCall' | 'kind' | 'wakeAt'> | undefined
  #failure: { readonly error: unknown } | undefined

  constructor(entry: ActorEntry, init: ActivationLogInit) {
    this.entry = entry
    this.#init = init
  }

  /** Undefined until it is loaded, and if the name has no record. */
  get now(): ActorLog | undefined {
    return this.#log
  }
  /** Like {@link now}, but undefined for a tombstone. */
  get living(): ActorLog | undefined {
    return isTombstone(this.#log) ? undefined : this.#log
  }
  get saved(): Saved | undefined {
    const log = this.living
    return log && { durable: log.durable, unsaved: log.sequence - log.durable }
  }
  /** Whether a record was added since the load. */
  get hasWritten(): boolean {
    return this.#log?.sequence !== this.#loadedAt
  }
  /** Its records have everything, say when it has to wake, and are worth reading again. */
  get isSaved(): boolean {
    const log = this.#log
    return log === undefined || (log.isSaved && !(this.hasWritten && log.isScattered))
  }
  /** The last record at the former owner was a call. False once the actor has served here. */
  get endedWithCall(): boolean {
    return this.#recovered?.endsWithCall === true
  }
  /** Its last record at a former owner shows that it was not passivated. False once it has served here. */
  get wasAwake(): boolean {
    return this.#recovered !== undefined && this.#recovered.wakeAt === undefined
  }
  /** The same, and that owner did not hand it over. */
  get wasLost(): boolean {
    return this.wasAwake && this.#recovered!.kind !== 'handOver'
  }
  get side(): JournalSide {
    return this.#init.services.journals.side(this.entry.options.class)
  }

  /** Rejects only after {@link fail}. */
  load(): Promise<void> {
    this.#loading ??= this.#load()
    return this.#loading
  }

  /** Like {@link load}, but also rejects if the log stays unreadable. */
  async loadIfReadable(): Promise<void> {
    while (!this.isLoaded) {
      if (this.#unreadable !== undefined) throw this.#unreadable
      await within(this.#init.services.clock, this.load(), RETRY_FIRST_MS, undefined)
    }
  }

  /** Resolves with the reason if its records are there, but make no sense. Otherwise with undefined, once it is loaded. */
  unreadable(): Promise<unknown> {
    return this.loadIfReadable().then(
      () => undefined,
      (error: unknown) => (error instanceof SegmentUnreachable || this.#failure ? undefined : error),
    )
  }

  /** Resolves when all records are acknowledged, deferred ones too. Rejects after {@link fail}. */
  async written(): Promise<void> {
    const log = this.#log
    while (log !== undefined && log.durable < log.sequence) await log.whenDurable(log.sequence)
  }

  /** Resolves when the records so far are acknowledged, and a quorum has confirmed that this peer is still the owner. */
  async confirmed(): Promise<void> {
    // Confirmation fails only if this boot is over. The eviction then answers the waiting calls.
    const round = this.side.confirm().catch(() => new Promise<never>(() => {}))
    await Promise.all([this.#log?.whenDurable(this.#log.sequence), round])
  }

  fail(error: unknown): void {
    this.#failure = { error }
    this.#log?.fail(error)
  }

  /** The entry for the next incarnation. */
  nextEntry(): ActorEntry {
    return { ...this.entry, incarnation: this.#init.services.reports.nextIncarnation(this.entry) }
  }

  /** Makes the log of a provisional actor. `bytes` estimates its state. Nothing is written before {@link begin}. */
  fresh({ incarnation }: ActorEntry, first: Stored, bytes: number): ActorLog {
    const { calls, keys, unrecorded } = this.#log ?? {}
    return this.#make(incarnation, {
      ...first,
      init: first.init?.length ? first.init : undefined,
      calls: calls?.inherited() ?? new CallTable(),
      keys: keys?.inherited(),
      ...(unrecorded && { unrecorded: unrecorded.inherited() }),
      sequence: 0,
      bytes,
      absence: 'provisional',
      endedAt: isKept(this.#log) ? this.#log!.endedAt : undefined,
      changedAt: this.#log ? this.#log.changedAt : BEGINNING,
    })
  }

  /** Writes the first record, unless the log has begun. */
  begin(log: ActorLog): ActorLog {
    if (log === this.#log) return log
    const { owner } = this.#init
    invariant(this.isLoaded && this.living === undefined, '[no-segment-skipped]', owner)
    invariant(this.#log?.durable === this.#log?.sequence, '[tombstone-before-next-life]', owner)
    this.#replace(log)
    log.writeSnapshot().catch(() => {})
    return log
  }

  /** Replaces a deleted actor by its tombstone. Resolves when that is acknowledged. */
  async writeTombstone(signal: AbortSignal): Promise<void> {
    const { clock } = this.#init.services
    const log = this.#log!
    while (log.durable < log.sequence) await this.written() // Compaction may add a snapshot meanwhile.
    signal.throwIfAborted()
    const { calls, keys, unrecorded, sequence, absence, incarnation } = log
    this.#replace(
      this.#make(incarnation, {
        state: {},
        calls,
        keys,
        ...(unrecorded && { unrecorded }),
        sequence,
        absence: isKept(log) ? 'stopped' : absence === 'discarding' ? 'discarded' : 'deleted',
        endedAt: Math.max(0, Math.ceil(clock.wall())),
        wakeAt: NEVER,
        changedAt: log.changedAt,
      }),
    )
    this.endedAt = clock.now()
    await this.#log!.writeSnapshot()
    await this.written()
  }

  /** Before a copy: drops expired keys, and the answers that an erasure is to remove. Returns whether there were such answers. */
  eraseAnswers(): boolean {
    const [log, { mesh, clock }] = [this.#log, this.#init.services]
    log?.keys?.forget(clock.wall()) // Otherwise an actor that gets no more calls would keep their results for ever.
    if (log === undefined || !mesh.registry!.erasure.answers) return false
    return eraseAnswers(log, isTombstone(log) ? log.sequence : 0)
  }

  /** See {@link ActorLog.vacate}. */
  async vacate(goes: (link: Link) => boolean, check: () => void): Promise<void> {
    const { services } = this.#init
    const { key: actor, incarnation } = this.entry
    const read = async (last: Link, kept: Link) => {
      if (linksOf(last).some(services.journals.isLost)) throw new Error('some deltas are lost')
      const found = await deltasAfter(services, { actor, incarnation }, last, kept)
      if (found === undefined) throw new Error('the deltas are too large to restate')
      return found.deltas
    }
    await this.#log?.vacate(goes, read, check)
  }

  /** Where the state was restored from. Returned once; undefined if it was here all the time. */
  takeRecovered(): Pick<RestoredFrom, 'sequence' | 'segment'> | undefined {
    const recovered = this.#recovered
    this.#recovered = undefined
    return recovered
  }

  #replace(log: ActorLog): void {
    this.#log?.fail(new Error(`${this.entry.key} has another log by now`))
    this.#log = log
    this.#loadedAt = undefined
    this.found = undefined
    this.#recovered = undefined
    this.entry = { ...this.entry, incarnation: log.incarnation }
  }

  #make(incarnation: number, contents: LogContents): ActorLog {
    const { services } = this.#init
    const { entry } = this
    const { isGone, makeRef } = services
    contents.calls.forget(isGone)
    contents.unrecorded?.forget(isGone)
    // A backup leaves out all that came before their last snapshot [backup-omits-deleted].
    const isAlwaysWhole = isTombstone(contents) || entry.key === DEAD_LETTERS
    const taskQueue = contents.taskQueue ?? new TaskQueue(services.sections)
    const options: ActorLogOptions = {
      life: { actor: entry.key, incarnation, epoch: entry.epoch },
      owner: this.#init.owner,
      slicing: services.slicing,
      isGone,
      makeRef,
      mark: this.side.mark,
      smallBytes: isAlwaysWhole ? undefined : services.limits.smallBytes,
      baseOf: this.side.baseOf.bind(undefined, entry.key),
      ordinalOf: services.journals.ordinalOf,
      count: (change, log) => services.reports.count(entry, change, log),
      staysAwake: this.#init.staysAwake,
      onChange: services.onChange,
      observe: (log) => services.ranges?.observe(entry.key, log),
    }
    return new ActorLog({ ...contents, taskQueue }, options)
  }

  async #load(): Promise<void> {
    const { services, pending } = this.#init
    const backoff = new Backoff(RETRY_FIRST_MS, RETRY_MOST_MS)
    const since = services.clock.now()
    services.journals.prepare(this.entry.options.class)
    for (let last = ''; !this.isLoaded; )
      try {
        await this.#read()
        pending.report('')
      } catch (error) {
        if (this.#failure !== undefined) throw this.#failure.error
        const problem = isError(error) ? error.message : String(error)
        pending.report(problem) // [no-segment-skipped]
        // Logged even if nobody waits: an absent peer can return, but an unreadable record does not repair itself.
        if (!(error instanceof SegmentUnreachable) && problem !== last)
          services.warn(this.entry, 'reading back an actor failed; it waits', error)
        last = problem
        if (isLasting(error, services.clock.now() - since)) this.#unreadable = error
        if (this.#isAbandoned) return this.#giveUp(error)
        await sleep(services.clock, backoff.next())
      }
  }

  async #read(): Promise<void> {
    const { services, find } = this.#init
    const { key } = this.entry
    const found = await find()
    const read = found && (await restore(services, key, found))
    read?.taskQueue.sections.readAll(services.sections)
    if (this.#failure !== undefined) throw this.#failure.error
    this.isLoaded = true
    if (found === undefined || read === undefined) return
    const segment = 'segment' in found ? found.segment : undefined
    const { endsWithCall, kind, ...contents } = read
    const { sequence, wakeAt } = read
    const forgotten = isTombstone(read) &&
      isExpired(read, services.clock.wall()) && {
        calls: new CallTable(),
        unrecorded: new CallTable(),
        keys: undefined,
      }
    this.#replace(
      this.#make(found.incarnation, {
        ...contents,
        ...forgotten,
        changedAt: read.changedAt ?? this.#placeOf(found),
        written: found,
      }),
    )
    this.#loadedAt = sequence
    if ('segment' in found) this.found = found
    if (segment === undefined || segment.epoch >= this.entry.epoch) return
    if (wakeAt === undefined || (endsWithCall && segment.epoch === this.entry.epoch - 1))
      this.#recovered = { sequence, segment, endsWithCall, kind, wakeAt }
  }

  /** That of the last record. */
  #placeOf(found: Link): Place | undefined {
    const ordinal = this.#init.services.journals.ordinalOf(found.journal)
    return ordinal === undefined ? undefined : [ordinal, found.blocks.at(-1)!]
  }

  get #isAbandoned(): boolean {
    const { services, pending } = this.#init
    const now = services.clock.now()
    return [...pending.waiting].some(
      ({ frame, arrivedAt, deadline }) =>
        frame.system &&
        frame.method === DELETE &&
        optionsOfAdminCall(frame).force &&
        now - arrivedAt >= LAST_READ_MS &&
        now < deadline,
    )
  }

  #giveUp(error: unknown): void {
    this.#init.services.warn(
      this.entry,
      'an actor ends unread. If it had undelivered sends, they are lost',
      error,
    )
    this.#init.services.ranges?.replaced(this.entry.key)
    const contents = { state: {}, calls: new CallTable(), sequence: 0, absence: 'deleting' } as const
    this.#replace(this.#make(this.nextEntry().incarnation, contents))
    this.isLoaded = true
  }
}
