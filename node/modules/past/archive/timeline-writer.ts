// Brings the timeline of a mesh up to a watermark, again and again. One round, after a roll and a quiet moment:
//
//     replays the registry from where the catalog ends    open B, close A at 912 blocks, retire A
//     uploads what the catalog lacks                       A from block 880, with its inventory; B up to 35; the commands
//     writes a manifest                                    "any stamp up to the watermark can be restored"
//
// A round after an outage of hours is the same, only longer, and finds the retired logs among the retained logs. The first round
// of a new archiver is no different either, because the catalog has all that a writer needs to know.
//
// - [span-needs-all-logs] A span of restorable moments grows only after each log is uploaded that the registry has had
//   since. If one is gone, the span ends, and the next one begins where that log is not needed any more.
//   An accepted loss ends it, too: the journal has become shorter than earlier moments need it.
//   A journal that is only out of reach does not. Its entry says up to where it is whole [moment-names-lacks], until the rest
//   is uploaded. Then the moments in between are whole, too.
// - [position-follows-uploads] The catalog's position passes the retirement of a journal only when the journal is uploaded,
//   or known to be gone. Otherwise the next archiver would never hear of that journal.
// - [timeline-follows-lineage] A mesh that lacks something which its timeline has comes from an old copy of its disks. It
//   writes nothing, because that would mix two histories. A rescued mesh begins a new timeline, because its origin may still run.
// - [damage-ends-timeline] A timeline whose marker is damaged, or which cannot grow without an object that is, is followed by a
//   new one with all that the mesh has. Nothing is written over the damage, because a person may still mend it.
// - [writer-ends-with-boot] Other peers have archived while this one was taken for dead. They may have removed the manifest
//   with its next number as too old, so the conditional put would not tell. A boot whose recovery has waited may go on, so
//   the writer also looks for later manifests, if it has not done so for a minute.
// - [strays-expire] An upload that was cut short leaves objects without a manifest. Usually the next replay comes across
//   their log. If the registry of that time is gone, they are listed as retired logs, or they would keep erased data for ever.
// - [sharing-ends-at-erasure] The small tails of open journals go up as one object, in a shared folder. A folder serves one set
//   of journals, and is retired when none of them has frames there. No journal from before an erasure shares with one from
//   after it, which would keep the erased data. A manifest lists the folder before it has objects, so they are never strays.
// - [horizon-before-removal] A log is removed only after a manifest has given up the moments that need it.
// - [cleaning-stops-no-upload] No round waits for a removal. A bucket may refuse them for months, or let them hang.
// - [retention-belongs-to-archive] Each manifest has the retention, and a new timeline inherits it. The option of a peer can
//   only lengthen it. Otherwise one host that starts without its settings would delete weeks of history.

import {
  type ArchivedLog,
  Catalog,
  type CatalogSummary,
  manifestsIn,
  newestSummaryIn,
  type RegistryPosition,
  type RestorableSpan,
} from '../../../../checkpoint/archive/catalog.ts'
import { inParallel } from '../../../../checkpoint/archive/in-parallel.ts'
import { BadObject } from '../../../../checkpoint/archive/parts.ts'
import {
  CHUNK_BYTES,
  emptyLog,
  type LogEntry,
  LogUpload,
  logsIn,
  pathOf,
  StoredLog,
  sharedKey,
} from '../../../../checkpoint/archive/stored-log.ts'
import {
  lastKnownOf,
  mayFollow,
  type Timeline,
  type Timelines,
} from '../../../../checkpoint/archive/timelines.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import type { BootId, LogKey } from '../../../../mesh/ids.ts'
import { isBeforeErasure } from '../../../../mesh/registry/erasure.ts'
import { stampAt } from '../../../../mesh/registry/stamps.ts'
import type { JournalEntry } from '../../../../mesh/registry/types.ts'
import { type Lack, RETENTION_DAYS, retentionMsOf } from '../../../api/archive.ts'
import { MeshError } from '../../../api/errors.ts'
import { SegmentUnreachable } from '../../../kernel/storage/read/journal-reader.ts'
import type { PastParts } from '../parts.ts'
import { isShort } from './archive-reader.ts'
import { endedWithLoss, lacksIn, type Short } from './moment.ts'
import {
  type BlockStream,
  presentTerms,
  RegistryReplay,
  type RegistryTerm,
  type Terms,
  wholeBlocksOf,
} from './terms.ts'
import { liveReplicasOf, type MeshWatermark } from './watermark.ts'

/** Enough for the journals of a usual mesh, and to fill a link with a long round trip. Each upload holds a chunk in memory. */
const UPLOADS_AT_ONCE = 4
/** A shared tail is uploaded again when its journal ends. Up to this size, a week of storage costs less than a request. */
const SHARED_BYTES = 512 * 1024
/** A long round writes a manifest after this many bytes, so that a restart does not repeat the whole upload. */
const COMMIT_BYTES = 64 * 1024 * 1024
/** How often an active writer checks that nobody has emptied or exchanged the store, or begun a later timeline. */
const CHECK_MS = 60_000
/** The longest time between two runs of `#expire`, which removes expired logs in batches. */
const EXPIRY_MS = 10 * 60_000

const NOT_RETAINED = 'logs were retired before they could be uploaded, and no host had retained them'
const LOSS_ACCEPTED =
  'changes were lost with their disks before they could be uploaded, and the loss was accepted'

/** The address has the archive of another mesh, or of another history of this one. The message says what to do. */
export class ForeignArchive extends Error {
  override name = 'ForeignArchive'
  constructor(whose: string) {
    super(
      `it has the archive of ${whose}, so this mesh writes nothing there. To get that data back, stop this mesh and run "mesh restore". If this is a copy, give it another address or none. If this one is to replace the other for good, run "mesh archive take-over"`,
    )
  }
}
const ANOTHER_HISTORY = 'a newer state of this mesh than its disks have'

/** Another peer has written the next manifest, so this writer is out of date. */
export class Overtaken extends Error {
  override name = 'Overtaken'
}

/** What a round wants the archive to have of one log. */
interface WantedLog extends Pick<ArchivedLog, 'key' | 'class' | 'ordinal' | 'begunAt'> {
  readonly length: number
  readonly hasEnded: boolean
  blocks(from: number, to: number): BlockStream
  /** The stamp at which the registry retired the journal. Later moments do not need it. */
  readonly unneededAt?: number | undefined
  /** The journal's entry in the registry, or its last entry if it is retired. Undefined for a log of the registry. */
  readonly journal?: JournalEntry
}

/** The end of an open journal's upload, which waits for those of the other journals. */
interface UnflushedTail {
  readonly upload: LogUpload
  keep(flushed: LogEntry): void
}

export interface TimelineWriterInit extends PastParts {
  readonly timelines: Timelines
  /** The retention to use if no manifest states one. */
  readonly retentionMs: number | undefined
  /** The number of a timeline in which an earlier writer has met a `BadObject`. */
  readonly damaged: number | undefined
  /** Called for each piece that is uploaded. Throws `Overtaken` if this peer is not the archiver any more. */
  readonly onProgress: () => void
  /** Resolves with whether this mesh has the lease of the archive. */
  readonly renewLease: () => Promise<boolean>
}

export class TimelineWriter {
  readonly timeline: Timeline
  readonly catalog: Catalog
  /** The spans as of the last complete round. While the mesh is idle, they grow without a new manifest. */
  restorable: readonly RestorableSpan[]
  /** The number of a timeline that another mesh has begun since. If set, only a person can salvage what this writer adds. */
  readonly later: number | undefined
  /** The retention for the next manifest [retention-belongs-to-archive]. */
  retentionMs: number
  /** Why the last `#clean` could not remove everything. */
  uncleaned: string | undefined
  /** The types whose changes the newest restorable moment may lack. */
  lacks: readonly Lack[] = []
  readonly #init: TimelineWriterInit
  readonly #boot: BootId
  /** The spans for the next manifest. */
  #spans: readonly RestorableSpan[]
  #position: RegistryPosition
  #replay = new RegistryReplay()
  #depth: number
  /** Set if the registry's past has a gap: the next span begins at the next complete snapshot, or where the replay ends. */
  #gapUpTo: 'snapshot' | 'end' | undefined
  #mayHaveStrays = false
  /** The retired journals and the terms that the replay has met since `#position`. They must be uploaded before it advances. */
  readonly #replayedLogs = new Map<LogKey, WantedLog>()
  /** Uploaded, but in no manifest yet. */
  readonly #uncommitted = new Map<LogKey, ArchivedLog>()
  readonly #uploads = new Map<LogKey, LogUpload>()
  /** The journals that may share chunks, and their folder once a manifest lists it [sharing-ends-at-erasure]. */
  #sharing: { readonly journals: readonly LogKey[]; folder?: LogKey } = { journals: [] }
  /** Logs whose objects are damaged. They are uploaded again if the mesh still uses them. */
  readonly #damagedLogs = new Set<LogKey>()
  /** The next manifest repeats the whole catalog, because earlier manifests may be damaged. */
  #isRepairing = false
  /** The logs of the last round, for `progress`. */
  #wanted: readonly WantedLog[] = []
  #uncommittedBytes = 0
  #committing: Promise<unknown> = Promise.resolve()
  #checkedAt: number
  #expiredAt = Number.NEGATIVE_INFINITY
  #isCleaning = false
  /** The manifests below this number wait for their removal. */
  #firstNeeded: number | undefined
  /** Logs whose objects are gone, and which the next manifest drops. */
  readonly #removed = new Set<LogKey>()
  /** The timelines at this address, except those that this writer has removed. */
  #timelines: readonly Timeline[]

  /** Rejects with ForeignArchive [own-timeline-only], Overtaken, OtherFormat, BadObject or StoreUnavailable. */
  static async open(init: TimelineWriterInit): Promise<TimelineWriter> {
    const { mesh, clock, timelines } = init
    const { meshId, succeeds } = mesh.registry!
    const all = await timelines.all()
    // Not before it is needed: a mesh that is refused comes back each minute [listings-avoid-markers].
    const withRetention = async (): Promise<TimelineWriterInit> => ({
      ...init,
      retentionMs: (await retentionIn(timelines, all)) ?? init.retentionMs,
    })
    const last = lastKnownOf(all)
    const begin = async (): Promise<TimelineWriter> => {
      // Only the holder of the lease may begin a timeline [own-timeline-only].
      if (!(await init.renewLease())) throw new ForeignArchive('another mesh')
      const inherited = await withRetention()
      const begun = await timelines.begin(
        all,
        { meshId, at: Math.round(clock.wall()) },
        // The mesh of the former timeline may be of an older release, and must see that it is superseded. The manifests have the mark.
        all.length === 0 ? init.mesh.markedVersion : undefined,
      )
      if (begun === undefined) throw new Overtaken()
      return new TimelineWriter(
        inherited,
        await presentTerms(init),
        [...all, begun],
        begun,
        new Catalog(timelines.storeOf(begun)),
      )
    }
    if (mayFollow(all, succeeds)) return begin()
    const own = all.filter((each) => each.meshId === meshId)
    for (const timeline of own.toReversed()) {
      const catalog = await Catalog.read(timelines.storeOf(timeline))
      // Read after the catalog, or the former archiver's last manifest could be ahead of `terms` and look like another history.
      const terms = await presentTerms(init)
      const position = catalog.summary?.position
      const isUnreadable = catalog.summary === undefined && catalog.problems.length > 0
      const isDamaged = isUnreadable || all.at(-1)!.damage !== undefined || timeline.number === init.damaged
      // A damaged timeline is never continued, but followed by a new one [damage-ends-timeline].
      if (continues(terms, position))
        return isDamaged && timeline === last
          ? begin()
          : new TimelineWriter(await withRetention(), terms, all, timeline, catalog)
      if (timeline === last && position!.generation < terms.generation) return begin()
    }
    throw new ForeignArchive(own.length > 0 ? ANOTHER_HISTORY : `the mesh ${last!.meshId.slice(0, 8)}`)
  }

  private constructor(
    init: TimelineWriterInit,
    terms: Terms,
    all: readonly Timeline[],
    timeline: Timeline,
    catalog: Catalog,
  ) {
    this.#init = init
    this.#boot = init.mesh.boot
    this.#timelines = all
    this.timeline = timeline
    this.later = all.find(({ number }) => number > timeline.number)?.number
    this.catalog = catalog
    this.#checkedAt = init.clock.now()
    const { position, spans = [] } = catalog.summary ?? {}
    this.restorable = this.#spans = spans
    this.retentionMs = init.retentionMs ?? retentionMsOf(RETENTION_DAYS)
    this.#position = position ?? positionOf(terms)
    this.#depth = this.#position.depth
    if (position === undefined) this.#gapUpTo = 'end'
    init.mesh.stamps.witness((newestCut(spans)?.stamp ?? 0) + 1)
  }

  /** The share of the last round's blocks that is in the store, from 0 to 1. */
  get progress(): number {
    let [done, all] = [0, 0]
    for (const { key, length } of this.#wanted) {
      done += Math.min(length, this.#entryOf(key)?.length ?? 0)
      all += length
    }
    return done / Math.max(1, all)
  }

  /** Makes the next round upload `logs` again, and write a manifest that repeats the whole catalog. */
  repair(logs: readonly LogKey[]): void {
    for (const key of logs) this.#damagedLogs.add(key)
    this.catalog.beginAnew()
    this.#isRepairing = true
    this.#checkedAt = Number.NEGATIVE_INFINITY
  }

  /**
   * One round, up to a watermark that was taken after {@link open}. With `maySkip`, it skips the journals that it cannot read,
   * and resolves with whether it has skipped any. After ForeignArchive or Overtaken, this writer must be dropped. After other
   * errors, the next round continues where this one has stopped.
   */
  async advance(watermark: MeshWatermark, maySkip: boolean): Promise<boolean> {
    const { stamp, lengths, terms, unanswered } = watermark
    if (terms.generation !== this.#position.generation) throw new Overtaken()
    this.#checkBoot()
    await this.#replayAll(terms)
    const table = this.#replay.table!
    const journals = [...table.journals.values()].map((journal) =>
      this.#wantedOf(journal, lengths.get(journal.key)),
    )
    const wanted = [...this.#replayedLogs.values(), ...journals]
    this.#wanted = wanted
    // Store the position first, or a successor would not know from where to replay the registry [position-follows-uploads].
    if (this.catalog.summary === undefined) await this.#commit()
    const due = wanted.filter((log) => this.#isDue(log))
    await this.#checkStore(due.length > 0 || this.#isRepairing)
    const sharing = journals.flatMap((log) => (log.hasEnded || isBeforeErasure(table, log) ? [] : log.key))
    if (sharing.join() !== this.#sharing.journals.join()) this.#sharing = { journals: sharing }
    const tails: UnflushedTail[] = []
    const unread = new Set<LogKey>()
    await inParallel(due, UPLOADS_AT_ONCE, async (log) => {
      const { key, journal, unneededAt } = log
      const isSkippable = maySkip && journal !== undefined && unneededAt === undefined
      if (isSkippable && liveReplicasOf(this.#init.mesh, journal).length === 0) return void unread.add(key)
      await this.#upload(log, unanswered.has(key), tails).catch((error: unknown) =>
        isSkippable && error instanceof SegmentUnreachable ? unread.add(key) : Promise.reject(error),
      )
    })
    await this.#flush(tails)
    for (const log of wanted) this.#markWhole(log, watermark)

    if (this.#mayHaveStrays) await this.#adoptStrays()
    const folders = journals.flatMap(({ key }) => this.#entryOf(key)?.shared ?? [])
    this.#retireAllBut(
      new Set([terms.at(terms.depth)!.mark, ...table.journals.keys(), ...folders, this.#sharing.folder]),
    )
    this.#replayedLogs.clear()
    this.#damagedLogs.clear()
    this.#position = positionOf(terms) // [position-follows-uploads]
    const newest = this.#extendSpan(stamp, terms)
    const committed = this.catalog.summary!
    const [before, cut] = [newestCut(committed.spans), newestCut(this.#spans)]
    // Compare the cut's place in the registry's log too: a peer with a slow clock may stamp a new command below the cut.
    const isBehind =
      (before?.stamp ?? -1) < Math.min(newest, cut?.stamp ?? -1) ||
      before?.ordinal !== cut?.ordinal ||
      before?.blocks !== cut?.blocks
    const isNewSpan = committed.spans.at(-1)?.to === undefined && this.#spans.at(-1)?.to !== undefined
    const hasChanged =
      this.#uncommitted.size + this.#removed.size > 0 || committed.retentionMs !== this.retentionMs
    if (hasChanged || isBehind || isNewSpan || this.catalog.isBaseWanted) await this.#commit()
    this.restorable = this.#spans
    const short = new Map<LogKey, Short>()
    for (const journal of table.journals.values()) {
      const entry = this.#entryOf(journal.key)
      if (isShort(entry, journal, cut?.stamp ?? 0)) short.set(journal.key, entry)
    }
    this.lacks = lacksIn(table, short, this.#spans[0]!.from)
    await this.#expire()
    return unread.size > 0
  }

  /**
   * Marks a journal whose upload is incomplete with `wholeUpTo`, or clears that mark. Precedes `#extendSpan`
   * [span-needs-all-logs].
   */
  #markWhole(
    { key, ordinal, length, hasEnded, journal, unneededAt }: WantedLog,
    { stamp = 0, lacking }: MeshWatermark,
  ): void {
    if (journal === undefined) return
    const entry = this.#entryOf(key) ?? { ...emptyLog(key), class: 'journal', ordinal }
    const cut = newestCut(this.#spans)?.stamp ?? 0
    const hasAll = entry.length >= length && (hasEnded || !lacking.has(key))
    if (entry.wholeUpTo === undefined) {
      if (!hasAll && unneededAt === undefined) this.#uncommitted.set(key, { ...entry, wholeUpTo: cut })
    } else if (hasAll && (hasEnded ? !endedWithLoss(journal) : stamp >= cut))
      this.#uncommitted.set(key, { ...entry, wholeUpTo: undefined })
  }

  async #replayAll(terms: Terms): Promise<void> {
    for (;;) {
      const term = terms.at(this.#depth)!
      const replay = this.#replay
      const known = this.#depth === this.#position.depth ? this.#position.blocks : 0
      for await (const blocks of this.#blocksOfTerm(term, replay.length))
        for (const block of blocks) {
          const { retired, hasLoss } = replay.add(block)
          if (replay.length <= known) continue
          for (const journal of retired)
            this.#replayedLogs.set(journal.key, {
              ...this.#wantedOf(journal),
              unneededAt: replay.table!.stamp,
            })
          if (hasLoss) this.#beginSpan(replay.table!.stamp, LOSS_ACCEPTED) // [span-needs-all-logs]
        }
      const isNewest = this.#depth === terms.depth
      if (replay.table) this.#addTerm(term, replay, isNewest)
      if (replay.length < term.length) {
        this.#gapUpTo = 'snapshot'
        this.#mayHaveStrays = true
      }
      if (isNewest && !replay.table) throw new MeshError('MESH_UNAVAILABLE', 'the mesh is changing its head')
      if (isNewest) return
      this.#depth++
      this.#replay = new RegistryReplay()
    }
  }

  #addTerm(
    { mark: key, blocks }: RegistryTerm,
    { table, begunAt, length }: RegistryReplay,
    isNewest: boolean,
  ): void {
    if (this.#gapUpTo) this.#beginSpan(this.#gapUpTo === 'end' ? table!.stamp : begunAt)
    this.#gapUpTo = undefined
    const known = this.#entryOf(key) ?? this.#replayedLogs.get(key)
    const ordinals = (): number[] =>
      [...this.catalog.logs.values(), ...this.#uncommitted.values(), ...this.#replayedLogs.values()].flatMap(
        (log) => (log.class === 'registry' ? log.ordinal : []),
      )
    const ordinal = known?.class === 'registry' ? known.ordinal : Math.max(0, ...ordinals()) + 1
    this.#replayedLogs.set(key, {
      key,
      class: 'registry',
      ordinal,
      begunAt,
      length,
      hasEnded: !isNewest,
      blocks,
    })
  }

  /** The blocks of a term from the mesh, and then from the archive if the mesh no longer has them all. */
  async *#blocksOfTerm(term: RegistryTerm, from: number): BlockStream {
    let next = from
    for await (const blocks of term.blocks(from)) {
      next += blocks.length
      yield blocks
    }
    const entry = this.#entryOf(term.mark)
    if (entry) yield* new StoredLog(this.catalog.store, entry).scan(next, Math.min(entry.length, term.length))
  }

  #wantedOf(journal: JournalEntry, acknowledged = 0): WantedLog {
    const { key, ordinal, status } = journal
    const isOpen = status.kind === 'open'
    const mayBeShorter = isOpen || endedWithLoss(journal) || this.#entryOf(key)?.mayEndSooner
    // The archive has more of this journal than the mesh has ever committed [timeline-follows-lineage].
    if (!mayBeShorter && (this.#entryOf(key)?.length ?? 0) > status.length)
      throw new ForeignArchive(ANOTHER_HISTORY)
    return {
      key,
      class: 'journal',
      ordinal,
      length: isOpen ? acknowledged : status.length,
      hasEnded: !isOpen,
      journal,
      blocks: (from, to) => wholeBlocksOf(this.#init, key, from, to),
    }
  }

  #entryOf(key: LogKey): ArchivedLog | undefined {
    return this.#uncommitted.get(key) ?? this.catalog.logs.get(key)
  }

  #isDue({ key, length, hasEnded }: WantedLog): boolean {
    const entry = this.#entryOf(key)
    if (entry === undefined) return length > 0
    // A log that is marked as retired may be in use: `#adoptStrays` can take another archiver's new log for a stray.
    return (
      entry.length < length ||
      (hasEnded && !entry.inventory) ||
      this.#damagedLogs.has(key) ||
      entry.retiredAt !== undefined
    )
  }

  async #upload(log: WantedLog, isFromReplicas: boolean, tails: UnflushedTail[]): Promise<void> {
    const { key, ordinal, begunAt, length, hasEnded } = log
    const { mesh, onProgress } = this.#init
    const known = this.#entryOf(key)
    const isInUse = log.class === 'journal' ? log.unneededAt === undefined : !hasEnded
    // Start over if the archive has a finished log that is too short: an accepted loss cuts a journal, and a rescue may undo
    // that.
    const startsOver =
      !known ||
      (isInUse && (this.#damagedLogs.has(key) || (known.inventory !== undefined && known.length < length)))
    const entry = startsOver ? emptyLog(key) : known
    const marks = {
      retiredAt: undefined,
      // While a journal is uploaded again from its start, even earlier moments lack its blocks.
      wholeUpTo: known && startsOver && log.journal ? 0 : known?.wholeUpTo,
      mayEndSooner: isFromReplicas || known?.mayEndSooner,
    }
    const keep = (uploaded: LogEntry): void =>
      void this.#uncommitted.set(key, { ...uploaded, class: log.class, ordinal, begunAt, ...marks })
    if (entry.inventory && entry.length < length) this.#endSpanFor(log)
    if (entry.inventory) return keep(entry)
    const upload =
      (!startsOver && this.#uploads.get(key)) ||
      new LogUpload(this.catalog.store, entry, log.class === 'journal')
    this.#uploads.delete(key) // Put back below, so that a failed upload is never continued.
    this.#damagedLogs.delete(key)
    keep(entry)
    let unflushed = 0
    for await (const blocks of log.blocks(upload.length, length)) {
      onProgress()
      const bytes = blocks.reduce((sum, block) => sum + block.length, 0)
      // Throttle only the first upload of cold segments. New data comes at the pace of the calls, and its upload must keep up.
      if (log.journal?.coldSegment && newestCut(this.#spans) === undefined)
        await mesh.background.spend('backup', blocks.length, bytes)
      await upload.add(blocks)
      this.#uncommittedBytes += bytes
      unflushed += bytes
      if (unflushed < CHUNK_BYTES / 2) continue
      unflushed = 0
      keep(await upload.flush())
      if (this.#uncommittedBytes >= COMMIT_BYTES) await this.#commit()
    }
    if (upload.length < length) this.#endSpanFor(log)
    const keepFlushed = (flushed: LogEntry): void => {
      keep(flushed)
      if (!hasEnded) this.#uploads.set(key, upload)
    }
    if (unflushed > 0 && unflushed <= SHARED_BYTES && this.#sharing.journals.includes(key))
      return void tails.push({ upload, keep: keepFlushed })
    keepFlushed(await upload.flush())
    if (hasEnded) keep(await upload.finish(log.blocks))
  }

  /** Writes all `tails` as one object. A single tail gets a chunk of its own, and so is never uploaded again. */
  async #flush(tails: readonly UnflushedTail[]): Promise<void> {
    if (tails.length <= 1) return tails[0]?.keep(await tails[0].upload.flush())
    const folder = this.#sharing.folder ?? sharedKey(this.catalog.newest + 1)
    if (this.#sharing.folder === undefined) {
      this.#uncommitted.set(folder, { ...emptyLog(folder), class: 'journal', ordinal: 0 })
      await this.#commit()
      this.#sharing.folder = folder
    }
    const uploads = tails.map(({ upload }) => upload)
    const { entries, bytes } = await LogUpload.flushTogether(this.catalog.store, folder, uploads)
    for (const [n, { keep }] of tails.entries()) keep(entries[n]!)
    const listed = this.#entryOf(folder)!
    this.#uncommitted.set(folder, { ...listed, bytes: listed.bytes + bytes })
  }

  /** Part of the log is gone, so the next span begins where no moment needs that log [span-needs-all-logs]. */
  #endSpanFor({ key, unneededAt }: WantedLog): void {
    // The stamp of the retirement is not known yet. The next round's replay finds it.
    if (unneededAt === undefined && !this.#replayedLogs.has(key))
      throw new MeshError('MESH_UNAVAILABLE', `journal ${key.slice(0, 8)} was retired meanwhile`)
    this.#beginSpan(unneededAt ?? this.#replay.table!.stamp)
  }

  #beginSpan(from: number, why = NOT_RETAINED): void {
    const ended = this.#spans.filter(({ to }) => to !== undefined)
    const { from: pending = 0, gap = why } = this.#spans.find(({ to }) => to === undefined) ?? {}
    const after = (newestCut(ended)?.stamp ?? -1) + 1
    this.#spans = [...ended, { from: Math.max(from, pending, after), ...(ended.length > 0 && { gap }) }]
  }

  /**
   * Lists the logs that no manifest has [strays-expire]. Removing them must wait for a manifest, which proves that this peer is
   * still the archiver.
   */
  async #adoptStrays(): Promise<void> {
    for (const key of await logsIn(this.catalog.store))
      if (!this.#entryOf(key)) this.#uncommitted.set(key, { ...emptyLog(key), class: 'journal', ordinal: 0 })
    this.#mayHaveStrays = false
  }

  #retireAllBut(inUse: ReadonlySet<LogKey | undefined>): void {
    // This stamp is beyond each watermark so far, so `retiredAt` lets no log expire that an existing cut needs.
    const retiredAt = this.#init.mesh.stamps.read()
    for (const log of [...this.catalog.logs.values(), ...this.#uncommitted.values()]) {
      if (log.retiredAt !== undefined || inUse.has(log.key)) continue
      this.#uncommitted.set(log.key, { ...this.#entryOf(log.key)!, retiredAt })
      this.#uploads.delete(log.key)
    }
  }

  /** Extends the last span up to `stamp`, if that is a consistent cut. Returns the highest stamp in the archive. */
  #extendSpan(stamp: number | undefined, terms: Terms): number {
    const table = this.#replay.table!
    let [newest, sealed] = [table.stamp, 0]
    for (const { key, status } of table.journals.values()) {
      const last = this.#entryOf(key)?.stamp ?? 0
      newest = Math.max(newest, last)
      if (status.kind === 'sealed') sealed = Math.max(sealed, last) // [moment-has-sealed-ends]
    }
    this.#init.mesh.stamps.witness(newest)
    const span = this.#spans.at(-1)!
    if (stamp === undefined || stamp < Math.max(span.from, span.to?.stamp ?? 0, sealed)) return newest
    const { mark, length: blocks } = terms.at(terms.depth)!
    this.#spans = this.#spans.with(-1, {
      ...span,
      to: { stamp, ordinal: this.#entryOf(mark)!.ordinal, blocks },
    })
    return newest
  }

  #commit(): Promise<void> {
    const commit = async (): Promise<void> => {
      await this.#checkStore(true)
      const { catalog, retentionMs } = this
      const removed = [...this.#removed]
      const { meshId, clockSteps } = this.#replay.table!
      const summary: CatalogSummary = {
        meshId,
        clockSteps,
        spans: this.#spans,
        position: this.#position,
        retentionMs,
      }
      const [changed, isBase, [formerBase]] = [
        [...this.#uncommitted.values()],
        catalog.isBaseDue,
        catalog.chain,
      ]
      this.#uncommittedBytes = 0
      this.#checkBoot()
      catalog.meshVersion = Math.max(catalog.meshVersion, this.#init.mesh.markedVersion)
      if (!(await catalog.commit(summary, changed, removed))) throw new Overtaken()
      for (const log of changed) if (this.#uncommitted.get(log.key) === log) this.#uncommitted.delete(log.key)
      for (const key of removed) this.#removed.delete(key)
      if (!isBase) return
      // Keep the manifests from the former base on, in case the new base gets damaged.
      this.#firstNeeded = formerBase ?? (this.#isRepairing ? catalog.newest : this.#firstNeeded)
      this.#expiredAt = Number.NEGATIVE_INFINITY
      this.#isRepairing = false
    }
    const done = this.#committing.then(commit)
    this.#committing = done.catch(() => {})
    return done
  }

  #checkBoot(): void {
    if (this.#init.mesh.boot !== this.#boot) throw new Overtaken() // [writer-ends-with-boot]
  }

  /**
   * Throws `Overtaken` if the store has changed under this writer. Without the check, it would build on objects that a person or
   * a rule of the bucket has deleted, and report that all is well.
   */
  async #checkStore(isWriting: boolean): Promise<void> {
    const { clock, timelines } = this.#init
    const isDue = isWriting && clock.now() - this.#checkedAt >= CHECK_MS
    if ((isDue || timelines.isMounted) && !(await timelines.has(this.timeline))) throw new Overtaken()
    if (!isDue) return
    const present = new Set(
      await manifestsIn(this.catalog.store, this.catalog.chain[0] ?? this.catalog.newest),
    )
    if (present.values().some((n) => n > this.catalog.newest)) throw new Overtaken() // [writer-ends-with-boot]
    if (!this.catalog.chain.every((n) => present.has(n))) this.catalog.beginAnew()
    const numbers = await timelines.numbers()
    if (this.later === undefined && numbers.some((number) => number > this.timeline.number))
      throw new Overtaken()
    this.#checkedAt = clock.now()
  }

  /** Gives up the moments beyond the retention, and begins to remove what nothing needs any more. */
  async #expire(): Promise<void> {
    const { clock, timelines } = this.#init
    const { catalog, retentionMs } = this
    const [now, newest] = [clock.wall(), newestCut(this.#spans)]
    const isDue = Math.abs(now - this.#expiredAt) >= Math.min(EXPIRY_MS, retentionMs / 10)
    if (newest === undefined || !isDue || this.#isCleaning) return
    const horizon = Math.min(
      newest.stamp,
      stampAt(this.#replay.table!.clockSteps, Math.floor(now - retentionMs)),
    )
    const expired = [...catalog.logs.values()].flatMap(({ key, retiredAt = Infinity }) =>
      retiredAt <= horizon ? key : [],
    )
    if (expired.length > 0) {
      this.#spans = spansFrom(this.#spans, horizon)
      await this.#commit() // [horizon-before-removal]
    }
    const old = this.#timelines.filter(
      ({ number, at }) => number <= this.timeline.number && at <= now - retentionMs,
    )
    const removeLog = (key: LogKey) => async () => {
      await catalog.store.removeAll(pathOf(key))
      this.#removed.add(key)
    }
    const removeTimeline = (former: Timeline) => async () => {
      await timelines.remove(former)
      this.#timelines = this.#timelines.filter((each) => each !== former)
    }
    const first = this.#firstNeeded
    const removeManifests = async () => {
      if (first !== undefined) await catalog.removeManifestsBelow(first)
      if (this.#firstNeeded === first) this.#firstNeeded = undefined
    }
    this.#expiredAt = now
    void this.#clean([removeManifests, ...expired.map(removeLog), ...old.slice(0, -1).map(removeTimeline)])
  }

  /** Runs in the background [cleaning-stops-no-upload], and never rejects. The next `#expire` repeats what has failed. */
  async #clean(removals: readonly (() => Promise<void>)[]): Promise<void> {
    this.#isCleaning = true
    const failures = await inParallel(removals, UPLOADS_AT_ONCE, (remove) =>
      remove().then(() => undefined, reasonOf),
    )
    this.uncleaned = failures.find((why) => why !== undefined)
    this.#isCleaning = false
  }
}

/** The retention of the newest timeline that has a readable manifest [retention-belongs-to-archive]. */
async function retentionIn(timelines: Timelines, all: readonly Timeline[]): Promise<number | undefined> {
  for (const timeline of all.toReversed()) {
    const summary = await newestSummaryIn(timelines.storeOf(timeline))
    if (!(summary instanceof BadObject) && summary) return summary.retentionMs
  }
  return undefined
}

const newestCut = (spans: readonly RestorableSpan[]) => spans.findLast(({ to }) => to !== undefined)?.to

function spansFrom(spans: readonly RestorableSpan[], horizon: number): readonly RestorableSpan[] {
  const [first, ...later] = spans.filter(({ to }) => to === undefined || to.stamp >= horizon)
  return [{ from: Math.max(first!.from, horizon), to: first!.to }, ...later]
}

function positionOf(terms: Terms): RegistryPosition {
  const { depth, generation } = terms
  const { mark, length: blocks } = terms.at(depth)!
  return { mark, depth, generation, blocks }
}

/** Whether the registry's past contains `position`, so that this mesh may continue the timeline [timeline-follows-lineage]. */
function continues(terms: Terms, position: RegistryPosition | undefined): boolean {
  if (position === undefined) return true
  if (position.generation !== terms.generation) return false
  const term = terms.at(position.depth)
  return term?.mark === position.mark && term.length >= position.blocks
}
