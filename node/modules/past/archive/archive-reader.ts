// Reads an archive or a backup file, without a mesh: chooses the timeline, and finds a moment in it.
//
// - [restore-never-guesses] If the newest state may be in a manifest that cannot be read, the reader refuses,
//   and says how to choose.

import { stat } from 'node:fs/promises'
import { checkAddress, isInBucket, openObjects } from '../../../../checkpoint/archive/address.ts'
import { BackupFile, NoBackup } from '../../../../checkpoint/archive/backup-file.ts'
import {
  type ArchiveCut,
  type ArchivedLog,
  Catalog,
  type RestorableSpan,
} from '../../../../checkpoint/archive/catalog.ts'
import type { Cipher } from '../../../../checkpoint/archive/cipher.ts'
import { type ObjectStore, StoreUnavailable } from '../../../../checkpoint/archive/object-store.ts'
import { BadObject, ObjectOfOtherFormat, PartStore } from '../../../../checkpoint/archive/parts.ts'
import { OF_A_RESTORE } from '../../../../checkpoint/archive/repetition.ts'
import { pathOf, StoredLog } from '../../../../checkpoint/archive/stored-log.ts'
import { type Timeline, Timelines } from '../../../../checkpoint/archive/timelines.ts'
import { rethrowUnless, SYSTEM_ERROR } from '../../../../checkpoint/expected-errors.ts'
import { OtherFormat } from '../../../../checkpoint/format.ts'
import { GIVE_OLD_KEYS, whyKeysAreMissing } from '../../../../checkpoint/old-formats/0.4-encryption.ts'
import { neededOldKeys } from '../../../../checkpoint/old-formats/0.4-registry.ts'
import { UnreadableOldBackup } from '../../../../checkpoint/old-formats/backups/0.3-backup-file.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import type { LogKey } from '../../../../mesh/ids.ts'
import { noteOldWork } from '../../../../mesh/registry/old-work.ts'
import { stampAt, timeOf } from '../../../../mesh/registry/stamps.ts'
import type { JournalEntry } from '../../../../mesh/registry/types.ts'
import type { ArchiveAddress, ArchiveGap, ArchiveReach } from '../../../api/archive.ts'
import { epochMillisecondsOf, type Time } from '../../../api/durations.ts'
import { MeshError } from '../../../api/errors.ts'
import { checkNames } from '../../../api/option-names.ts'
import { checkInstalled, S3_CLIENT } from '../../../api/optional-packages.ts'
import { checkNotInSeconds } from '../../../api/times.ts'
import { keyIn } from './archive-key.ts'
import { lengthOf, type Moment, MomentGone, momentAt, type PastLogSource } from './moment.ts'
import { type OpenedSource, openOldBackup } from './old-backup.ts'

/** The range of a Date. */
const MOST_TIME = 8.64e15
/** The only object in a file of `backupPeer`, which later releases lack. */
const PEER_BACKUP_OF_0_4 = 'peer'
/** `retentionDays` and `restore` are allowed so that a node's option `archive` can be given as a source. */
const SOURCE_OPTIONS = { url: true, key: true, credentials: true, retentionDays: true, restore: true }

/** The archive or the backup file does not have what was asked for, or must not be trusted. */
export class Unrestorable extends Error {
  override name = 'Unrestorable'
  readonly advice: string
  /** `why` is a clause, and `advice` a sentence without its full stop. */
  constructor(why: string, advice = 'Use another backup') {
    super(why)
    this.advice = advice
  }
}

/** Turns `cause` into the error for an app: "… can't be `done`". Returns `cause` itself if it is not about the archive. */
export function userErrorOf(address: string, done: string, cause: unknown): unknown {
  const failed = `${address} can't be ${done}: ${reasonOf(cause)}. Nothing was changed`
  if (cause instanceof StoreUnavailable)
    return new MeshError('MESH_UNAVAILABLE', failed, { executed: 'no', cause })
  const advice = adviceFor(cause)
  return advice === undefined ? cause : new MeshError('BAD_INPUT', `${failed}. ${advice}.`, { cause })
}

function adviceFor(error: unknown): string | undefined {
  if (error instanceof Unrestorable || error instanceof OtherFormat || error instanceof UnreadableOldBackup)
    return error.advice
  if (error instanceof NoBackup) return 'Use another backup'
  if (!(error instanceof BadObject || error instanceof MomentGone)) return undefined
  if (error instanceof BadObject && error.mismatch === 'needs') return 'Give that key (key, --key-file)'
  if (error instanceof BadObject && error.mismatch === 'plain')
    return 'If it should be encrypted, do not trust it. If not, restore it into a new directory, without a key (key, --key-file, MESH_ARCHIVE_KEY_FILE)'
  return '"mesh archive verify" names all such objects. Put them back, or use another time or backup'
}

/** Opens a backup file, a directory or a bucket. Rejects with an error for {@link userErrorOf}, or with BAD_INPUT. */
async function openSource(source: string | ArchiveAddress, key: Cipher | undefined): Promise<OpenedSource> {
  const address = typeof source === 'string' ? { url: source } : { ...source }
  const place = checkedAddress(address)
  if (!(await stat(place).catch(() => undefined))?.isFile())
    return { objects: await openObjects(address, OF_A_RESTORE), warnings: [] }
  try {
    return (await openOldBackup(place, key)) ?? { objects: await BackupFile.open(place), warnings: [] }
  } catch (error) {
    rethrowUnless(error, SYSTEM_ERROR)
    throw new NoBackup(reasonOf(error))
  }
}

/** The address in its normal form. Throws BAD_INPUT, also for a bucket if the AWS SDK is not installed. */
export function checkedAddress(address: ArchiveAddress): string {
  try {
    const url = checkAddress(address)
    if (isInBucket(url)) checkInstalled(S3_CLIENT, 'an archive in a bucket')
    return url
  } catch (cause) {
    rethrowUnless(cause, RangeError, MeshError)
    throw new MeshError('BAD_INPUT', reasonOf(cause))
  }
}

/** Opens a backup file, a directory or a bucket for `read`, and closes it afterwards. Errors go through {@link userErrorOf}. */
export async function readSource<Result>(
  source: string | ArchiveAddress,
  done: string,
  read: (objects: ObjectStore, key: Cipher | undefined, warnings: readonly string[]) => Promise<Result>,
): Promise<Result> {
  const given = typeof source === 'string' ? { url: source } : { ...source }
  const address = checkedAddress(given)
  checkNames(given, SOURCE_OPTIONS, 'source')
  const key = keyIn(given, 'source')
  try {
    const { objects, warnings } = await openSource(source, key)
    return await read(objects, key, warnings).finally(() => objects.close())
  } catch (error) {
    throw userErrorOf(address, done, error)
  }
}

/** The option `at`, in wall-clock milliseconds. Throws BAD_INPUT. */
export function timeOption(at: Time | undefined, now: number): number | undefined {
  const time = epochMillisecondsOf(at)
  if (time === undefined) return undefined
  if (typeof time !== 'number' || !(Math.abs(time) <= MOST_TIME))
    throw new MeshError(
      'BAD_INPUT',
      `at is ${String(at)}: give a Date, an Instant, or milliseconds like those of Date.now()`,
    )
  checkNotInSeconds('at', time, now)
  return time
}

export const NOTHING_THERE = [
  'there is no such file, and no archive at that address',
  'Check the address',
] as const

export interface FoundMoment extends Moment {
  /** The gap of the archive that contains the wanted time, if there is one. */
  readonly gap: ArchiveGap | undefined
}

/** Its methods reject with an error for {@link userErrorOf}. */
export class ArchiveReader {
  readonly catalog: Catalog
  /** Undefined for a backup file. */
  readonly timeline: Timeline | undefined
  readonly #logs = new Map<LogKey, StoredLog>()
  readonly #claimed = new Set<string>()

  constructor(catalog: Catalog, timeline?: Timeline) {
    this.catalog = catalog
    this.timeline = timeline
  }

  static async of(store: PartStore, timeline?: Timeline): Promise<ArchiveReader> {
    const catalog = await Catalog.read(store)
    const { summary, problems } = catalog
    if (summary === undefined && problems.length > 0) throw problems[0]
    if (summary && timeline && summary.meshId !== timeline.meshId)
      throw new BadObject(`timelines/${timeline.number}`, 'names another mesh than its manifests')
    return new ArchiveReader(catalog, timeline)
  }

  /** Opens the timeline with the number `timeline`, or else the one that covers the time `at`, or else the newest. */
  static async open(
    objects: ObjectStore,
    key: Cipher | undefined,
    {
      at = Number.POSITIVE_INFINITY,
      timeline,
    }: { readonly at?: number | undefined; readonly timeline?: number | undefined } = {},
  ): Promise<ArchiveReader> {
    if (objects instanceof BackupFile && (await objects.list(PEER_BACKUP_OF_0_4)).length > 0)
      throw new Unrestorable(
        'it is what 0.4 has saved of one peer: its identity, and no actors',
        'Join the mesh with an invite and a new data directory',
      )
    if (objects instanceof BackupFile) return ArchiveReader.of(new PartStore(objects, '', key))
    const timelines = new Timelines(objects, key)
    if (timeline !== undefined) {
      const all = await timelines
        .all()
        .catch((error: unknown) => (error instanceof OtherFormat ? Promise.reject(error) : undefined))
      const found = all?.find(({ number }) => number === timeline)
      const reader = await ArchiveReader.of(timelines.storeOf({ number: timeline }), found)
      if (all === undefined || found || reader.catalog.summary) return reader
      if (all.length === 0) throw new Unrestorable(...NOTHING_THERE)
      throw new Unrestorable(`it has no timeline ${timeline}`, await choiceOf(timelines, all))
    }
    const all = await timelines.all()
    if (all.length === 0) throw new Unrestorable(...NOTHING_THERE)
    return ArchiveReader.#choose(timelines, all, at)
  }

  static async #choose(timelines: Timelines, all: readonly Timeline[], at: number): Promise<ArchiveReader> {
    let oldest: ArchiveReader | undefined
    for (const each of all.toReversed()) {
      if (each.damage)
        throw new Unrestorable(
          each.damage.message,
          'Put it back, or choose a timeline by its number (--timeline)',
        )
      const reader = await ArchiveReader.of(timelines.storeOf(each), each)
      const since = reachOf(reader.catalog).oldest
      if (since !== undefined && since <= at) return reader
      // Do not fall back to an older timeline: the moment may be in this one's unreadable manifests [restore-never-guesses].
      if (since === undefined && reader.catalog.problems.length > 0 && each.at <= at) return reader
      if (since !== undefined || oldest === undefined) oldest = reader
    }
    return oldest!
  }

  /** The newest moment up to `at`, in wall-clock milliseconds. The catalog lists all its journals, but they are not read yet. */
  async moment(at = Number.POSITIVE_INFINITY): Promise<FoundMoment> {
    const { summary, problems } = this.catalog
    const { oldest, newest, gaps } = reachOf(this.catalog)
    if (problems[0] instanceof ObjectOfOtherFormat && at > (newest ?? 0)) throw problems[0].other
    if (summary === undefined || oldest === undefined || newest === undefined)
      throw problems[0] ?? new Unrestorable('it has no restore point: its first upload never finished')
    if (problems.length > 0 && at > newest)
      throw new Unrestorable(
        problems[0]!.message,
        `Put it back, or use the last restore point before it (--at ${iso(newest)})`,
      ) // [restore-never-guesses]
    const stamp = stampAt(summary.clockSteps, Math.floor(at))
    const span = summary.spans.findLast(({ from, to }) => to !== undefined && from <= stamp)
    if (span === undefined)
      throw new Unrestorable(
        `it has no restore point up to ${iso(at)}`,
        `Choose one from ${iso(oldest)} to ${iso(newest)}`,
      )
    const moment = await this.momentIn(span, Math.min(stamp, span.to!.stamp))
    const why = whyKeysAreMissing(neededOldKeys(moment.registry))
    if (why !== undefined)
      throw new Unrestorable(`actor-mesh 0.4 has encrypted its records, and ${why}`, GIVE_OLD_KEYS)
    return { ...moment, gap: gaps.find(({ from, to }) => from < at && at < to) }
  }

  async momentIn({ from, to }: RestorableSpan, stamp: number): Promise<Moment> {
    const moment = await momentAt(this.#pastUpTo(to!), stamp)
    if (moment.stamp < from)
      throw new Unrestorable('it has no consistent cut at that time', 'Choose a later one')
    for (const journal of moment.registry.journals.values()) this.log(journal.key, lengthOf(journal))
    const oldRelease = this.catalog.oldRelease ?? this.timeline?.oldRelease
    if (oldRelease) noteOldWork(moment.registry, oldRelease) // [old-work-noted-first]
    return {
      ...moment,
      markedVersion: this.catalog.meshVersion,
      lacks: this.catalog.summary!.lacks?.map((type) => ({ type })) ?? moment.lacks,
    }
  }

  /** Throws BadObject unless the archive has at least `length` blocks of the log. */
  log(key: LogKey, length = 0): StoredLog {
    const entry = this.catalog.logs.get(key)
    if (entry === undefined || entry.length < length)
      throw this.catalog.store.bad(pathOf(key), `has ${entry?.length ?? 0} of its ${length} blocks`)
    if (!this.#logs.has(key)) this.#logs.set(key, new StoredLog(this.catalog.store, entry, this.#claimed))
    return this.#logs.get(key)!
  }

  journals(): readonly { readonly ordinal: number; readonly log: StoredLog }[] {
    return [...this.catalog.logs.values()]
      .filter((log) => log.class === 'journal' && log.length > 0 && !this.catalog.isExpired(log))
      .map(({ key, ordinal }) => ({ ordinal, log: this.log(key) }))
  }

  #pastUpTo(cut: ArchiveCut): PastLogSource {
    return {
      terms: (stamp) =>
        [...this.catalog.logs.values()]
          .filter((log) => log.class === 'registry' && log.ordinal <= cut.ordinal && log.begunAt! <= stamp)
          .sort((a, b) => b.ordinal - a.ordinal)
          .slice(0, 1)
          .map((log) => {
            const length = log.ordinal === cut.ordinal ? cut.blocks : log.length
            return { mark: log.key, length, blocks: (from) => this.log(log.key, length).scan(from, length) }
          }),
      lengthAt: async (journal, stamp) =>
        lengthOf(journal) === 0 && !this.catalog.logs.has(journal.key)
          ? 0
          : this.log(journal.key, lengthOf(journal)).lengthAt(stamp),
      shortAt: async (journal, stamp) => {
        const entry = this.catalog.logs.get(journal.key)
        if (!isShort(entry, journal, stamp)) return undefined
        return { length: await this.log(journal.key).lengthAt(stamp), wholeUpTo: entry.wholeUpTo }
      },
      since: this.catalog.summary!.spans[0]!.from,
    }
  }
}

/** Whether the moment at `stamp` may need more blocks of the journal than the archive's `entry` has. */
export const isShort = (
  entry: ArchivedLog | undefined,
  { status }: JournalEntry,
  stamp: number,
): entry is ArchivedLog & { readonly wholeUpTo: number } =>
  entry?.wholeUpTo !== undefined &&
  (status.kind === 'open' ? stamp > entry.wholeUpTo : entry.length < status.length)

export const iso = (time: number): string => new Date(time).toISOString()

async function choiceOf(timelines: Timelines, all: readonly Timeline[]): Promise<string> {
  const listed = all.map(async (each) => {
    const { newest } = await Catalog.read(timelines.storeOf(each)).then(reachOf, () => ({
      newest: undefined,
    }))
    return `${each.number} (mesh ${each.meshId.slice(0, 8)}, ${each.damage ? 'damaged,' : `from ${iso(each.at)}`}${newest === undefined ? '' : ` to ${iso(newest)}`})`
  })
  return `Choose one with "mesh restore --timeline": ${(await Promise.all(listed)).join(', ')}`
}

export function reachOf(
  { summary, logs }: Catalog,
  spans: readonly RestorableSpan[] = summary?.spans ?? [],
): ArchiveReach {
  const time = (stamp: number): number => timeOf(summary!.clockSteps, stamp)
  const whole = spans.flatMap(({ from, to, gap = '' }) =>
    to ? { from: time(from), to: time(to.stamp), gap } : [],
  )
  return {
    oldest: whole[0]?.from,
    newest: whole.at(-1)?.to,
    gaps: whole.slice(1).map(({ from, gap }, n) => ({ from: whole[n]!.to, to: from, why: gap })),
    bytes: logs.values().reduce((sum, { bytes }) => sum + bytes, 0),
  }
}
