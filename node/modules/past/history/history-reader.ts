// Reads the history of an actor, as far as the mesh still has it: the list of its records, and its state as of one of
// them.
//
// Only acknowledged blocks are read. For an open journal, its writer says how many there are; for others, the registry
// does [read-only-committed].
//
// An actor's records are in the journals of its class, at all the owners that it had. The reader begins with the segments of
// its shard and all recent journals. What these lack may be in other cold segments, in retained journals, or in the archive,
// where history-search.ts looks for it.

import { isError } from '../../../../checkpoint/realms.ts'
import { fragmentsOf } from '../../../../checkpoint/records/fragments.ts'
import { headerOf } from '../../../../checkpoint/records/journal-inventory.ts'
import { isOmitted, OmittedBody } from '../../../../checkpoint/records/omitted.ts'
import type { Base } from '../../../../checkpoint/records/records.ts'
import type { MakeRef } from '../../../../checkpoint/records/reference.ts'
import { type ReplayedActor, replaying } from '../../../../checkpoint/records/replay.ts'
import { inSlices } from '../../../../checkpoint/records/slices.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import type { LogStore } from '../../../../checkpoint/store/port.ts'
import { actorOfCaller, type BootId, type CallerId, type LogKey, peerOfBoot } from '../../../../mesh/ids.ts'
import { knownNames } from '../../../../mesh/peer-names.ts'
import { classKey } from '../../../../mesh/registry/class.ts'
import { timeOf } from '../../../../mesh/registry/stamps.ts'
import type { JournalEntry } from '../../../../mesh/registry/types.ts'
import { commandLine } from '../../../api/command-line.ts'
import { MeshError } from '../../../api/errors.ts'
import type { ActorHistory, HistoryKind, HistoryOptions, HistoryRecord } from '../../../api/history.ts'
import { checkNames } from '../../../api/option-names.ts'
import { type MeshHandle, SilentPeer } from '../../../driver/mesh-handle.ts'
import { textOf } from '../../../kernel/messages/remote-error.ts'
import { LENGTH } from '../../../kernel/storage/inventory/journal-requests.ts'
import type { JournalReader } from '../../../kernel/storage/read/journal-reader.ts'
import { newestOf, openSegments } from '../../../kernel/storage/read/restore.ts'
import { splitLabel } from '../../../kernel/transaction/links.ts'
import type { ActorEntry } from '../../../kernel/type/actor-entry.ts'
import type { Clock } from '../../../ports/ports.ts'
import { sleep } from '../../../ports/timing.ts'
import {
  fragmentUpTo,
  type HistoryLine,
  type HistoryRequest,
  type RecordFragment,
  type RecordId,
} from './history-scan.ts'
import { type FoundHistoryLine, HistorySearch, type Lines, linesIn, pageOf } from './history-search.ts'
import type { FoundCopies, JournalCopies, ReadableJournal } from './journal-copies.ts'

/** A page that fits a screen or two. */
const DEFAULT_LIMIT = 50
const MAX_LIMIT = 1000
/** A span that ends at a time is read in growing pages, because a page that cannot be filled searches all old journals. */
const FIRST_LABELS = 2
/** A head answers within milliseconds, unless there is none at the moment. */
const CATCH_UP_MS = 2000
/** The journals of a writer that has ended are usually recovered within this time. */
const RECOVERY = { ms: 3000, pollMs: 50 } as const
/** Higher than any record number: ten thousand records a second for three years. */
const NO_BOUND = 2 ** 40

export interface HistoryReaderInit {
  readonly mesh: MeshHandle
  readonly store: LogStore
  readonly reader: JournalReader
  readonly copies: JournalCopies
  readonly acknowledged: (journal: LogKey) => number | undefined
  readonly clock: Clock
  /** Lets other work run between two slices of a replay. */
  readonly pause: () => Promise<void>
}

export interface RecordedState extends ReplayedActor {
  readonly record: number
  /** Wall-clock milliseconds; 0: unknown. */
  readonly at: number
}

/** The newest records of one incarnation. */
export interface HistorySpan {
  readonly entry: ActorEntry
  /** The number of its last record, if that is known. */
  readonly upTo: number | undefined
  readonly afterRecord?: number | undefined
  /** Wall-clock milliseconds. */
  readonly afterTime: number
}

interface LiveHistoryLines extends Lines {
  /** The ordinals of the journals that could be read. */
  readonly ordinals: readonly number[]
}

/** How often a read is repeated because the journals have changed under it. A busy mesh may never stop changing them. */
const MOST_READS = 3

export class HistoryReader {
  readonly #init: HistoryReaderInit

  constructor(init: HistoryReaderInit) {
    this.#init = init
  }

  async list(entry: ActorEntry, options: HistoryOptions = {}): Promise<ActorHistory> {
    checkNames(options, { limit: true, before: true }, 'options')
    const limit = wholeNumber('limit', options.limit ?? DEFAULT_LIMIT, MAX_LIMIT)
    const before = wholeNumber('before', options.before ?? NO_BOUND, NO_BOUND)
    const behind = await this.#catchUp()
    const { found, unreadable, search } = await this.#read(entry, before, limit + 1)
    const page = found.slice(0, limit)
    const restorable = await this.#restorable(entry, page, search)
    const records = page.flatMap((line) =>
      recordsOf({ ...line, at: this.#timeOf(line.at) }, restorable.get(line.sequence)!),
    )
    return {
      records,
      missing: missingIn(records, options.before, found.length <= limit),
      unreadable: [...behind, ...unreadable],
    }
  }

  /**
   * Gives `take` the labels and callers of the changes in the span, and `visit` its records. Resolves with `gone` if some of its records are gone or out of reach, and with
   * `life` if the actor was created within it.
   */
  async labels(
    span: HistorySpan,
    take: (label: string, caller: CallerId | null) => void,
    visit?: (line: HistoryLine) => void,
  ): Promise<'whole' | 'life' | 'gone'> {
    const { entry, upTo, afterRecord, afterTime } = span
    const first = (afterRecord ?? 0) + 1
    let before = upTo === undefined ? NO_BOUND : upTo + 1
    let limit = afterRecord === undefined || upTo === undefined ? FIRST_LABELS : MAX_LIMIT
    for (; before > first; limit = Math.min(4 * limit, MAX_LIMIT)) {
      const { found } = await this.#read(entry, before, Math.min(limit, before - first))
      if (found.length === 0) return 'gone'
      for (const line of found) {
        const { sequence, at, method, caller, folded } = line
        if (before <= first) break
        if (before !== NO_BOUND && sequence !== before - 1) return 'gone'
        if (this.#timeOf(at) <= afterTime) return 'whole'
        visit?.(line)
        for (const [each, label, by] of folded.length > 0 ? folded : [[sequence, method, caller] as const])
          if (each >= first) take(label, by)
        before = Math.min(sequence, folded[0]?.[0] ?? sequence)
      }
    }
    return first === 1 ? 'life' : 'whole'
  }

  /** The state as of one record. Throws BAD_INPUT if the record is gone, and MESH_UNAVAILABLE if it cannot be read now. */
  async stateAt(entry: ActorEntry, record: number, makeRef: MakeRef): Promise<RecordedState> {
    wholeNumber('record', record, NO_BOUND)
    const stateIn = ([line]: readonly FoundHistoryLine[], search?: HistorySearch) =>
      line?.sequence === record ? this.#stateOf(entry, line, makeRef, search) : undefined
    const known = await stateIn((await this.#readLive(entry, record + 1, 1)).found)
    if (known !== undefined) return known
    const behind = await this.#catchUp()
    const { found, unreadable, search } = await this.#read(entry, record + 1, 1)
    const state = await stateIn(found, search)
    if (state !== undefined) return state
    const reasons = [...behind, ...unreadable]
    if (reasons.length > 0)
      throw new MeshError(
        'MESH_UNAVAILABLE',
        `record ${record} of ${entry.key} was not found, and not all could be read: ${reasons.join('; ')}. Try again later`,
        { executed: 'no' },
      )
    throw new MeshError(
      'BAD_INPUT',
      `record ${record} of ${entry.key} is not kept, or has no state of its own. "${commandLine('mesh actors history', [entry.key])}" or history() says which records are restorable`,
    )
  }

  /**
   * The newest state that can be read, only for people to look at. If the writer of a journal does not answer, this peer's
   * replica is read, which may have uncommitted changes. `doubts` then has the reason.
   */
  async newestState(
    entry: ActorEntry,
    makeRef: MakeRef,
  ): Promise<RecordedState & { readonly doubts: readonly string[] }> {
    const behind = await this.#catchUp()
    // If a segment cannot be read, `#readLive` may still find an older state in the other segments, and reports why.
    const lookedUp = await this.#lookUp(entry, makeRef).catch(() => undefined)
    if (lookedUp !== undefined) return { ...lookedUp, doubts: [...behind, ...lookedUp.doubts] }
    const { found, unreadable } = await this.#readLive(entry, NO_BOUND, 1, true)
    const doubts = [...behind, ...unreadable]
    const state = found[0] && (await this.#stateOf(entry, found[0], makeRef))
    if (state !== undefined) return { ...state, doubts }
    if (doubts.length === 0)
      throw new MeshError(
        'BAD_INPUT',
        `${entry.key} has no state in any log: it has never answered a call, or has ended`,
      )
    throw new MeshError(
      'MESH_UNAVAILABLE',
      `no state of ${entry.key} can be read now: ${doubts.join('; ')}`,
      {
        executed: 'no',
      },
    )
  }

  /**
   * Finds the newest state by the inventories, as a new owner would. Undefined if the newest record is not of
   * `entry.incarnation`.
   */
  async #lookUp(
    entry: ActorEntry,
    makeRef: MakeRef,
  ): Promise<(RecordedState & { readonly doubts: readonly string[] }) | undefined> {
    const { mesh, reader, pause } = this.#init
    const { key: actor, incarnation } = entry
    const shard = mesh.registry!.shards.of(actor)
    if (shard === undefined) return undefined
    const doubts: string[] = []
    const open = openSegments(mesh.registry!, shard).map(async (segment) => ({
      ...segment,
      length: await this.#looseLengthOf(mesh.registry!.journals.get(segment.journal)!, doubts),
    }))
    const newest = await newestOf(reader, actor, [...(await Promise.all(open)), ...shard.segments], shard)
    // If the shard's segments have changed meanwhile, a journal has ended, and may be inventoried at another length.
    const isCurrent = mesh.registry!.shards.of(actor)?.segments === shard.segments
    if (newest?.incarnation !== incarnation || !isCurrent) return undefined
    const blocks = await reader.read(fragmentsOf(newest))
    const work = replaying({ actor, incarnation, epoch: newest.epoch }, blocks, makeRef)
    const replayed = (await inSlices(work, pause))!
    const { at } = headerOf(blocks.at(-1)!).get(actor)![0]!
    return { ...replayed, record: replayed.sequence, at: this.#timeOf(at), doubts }
  }

  async #stateOf(
    entry: ActorEntry,
    line: FoundHistoryLine,
    makeRef: MakeRef,
    search = this.#search(entry),
  ): Promise<RecordedState | undefined> {
    const { epoch, sequence: record, at } = line
    const life = { actor: entry.key, incarnation: entry.incarnation, epoch }
    try {
      const blocks = (await this.#chainUpTo(entry, line, search)) ?? []
      const restored = await inSlices(replaying(life, blocks, makeRef, record), this.#init.pause)
      if (restored?.sequence !== record) return undefined
      return { ...restored, record, at: this.#timeOf(at) }
    } catch (cause) {
      if (cause instanceof OmittedBody)
        throw new MeshError('BAD_INPUT', `record ${record} of ${entry.key} cannot be read: ${cause.message}`)
      throw new MeshError(
        'MESH_UNAVAILABLE',
        `record ${record} of ${entry.key} cannot be read now: ${reasonOf(cause)}. Try again later, or choose another record`,
        { executed: 'no', cause },
      )
    }
  }

  /** For each record number of `page`: whether its state can be rebuilt. A delta can outlast the journal with its snapshot. */
  async #restorable(
    entry: ActorEntry,
    page: readonly FoundHistoryLine[],
    search: HistorySearch,
  ): Promise<ReadonlyMap<number, boolean>> {
    const known = new Map<number, boolean>()
    // A record whose journals are only out of reach counts as restorable.
    const isKept = async (line: FoundHistoryLine): Promise<boolean> =>
      (await this.#isInPresentChain(entry, line).catch(() => false)) ||
      this.#chainUpTo(entry, line, search).then(Boolean, (error) => !(error instanceof OmittedBody))
    for (const line of page.toReversed()) {
      const { kind, sequence, base } = line
      if (kind === 'delta') known.set(sequence, known.get(base?.[2] ?? sequence - 1) ?? (await isKept(line)))
      else known.set(sequence, !line.isOmitted)
    }
    return known
  }

  /**
   * Whether the inventories show the record in the actor's last chain of a live journal. That saves reading all records since its
   * snapshot, which may be as large as the state. False if only those records can tell.
   */
  async #isInPresentChain({ key, incarnation }: ActorEntry, line: FoundHistoryLine): Promise<boolean> {
    const { mesh, reader } = this.#init
    const { ordinal, length } = line.copy
    const journal = mesh.registry?.journals.values().find((each) => each.ordinal === ordinal)
    const shard = mesh.registry?.shards.of(key)
    if (journal === undefined || shard === undefined) return false
    const own = { journal: journal.key, ordinal, length, epoch: line.epoch }
    const earlier = shard.segments.filter(
      (each) => each.epoch < own.epoch || (each.epoch === own.epoch && each.ordinal < ordinal),
    )
    const newest = await newestOf(reader, key, [own, ...earlier], {})
    const isOfLine =
      newest?.segment === own && newest.incarnation === incarnation && newest.epoch === line.epoch
    // Another chain may end in the block in which this one begins.
    return isOfLine && newest.blocks[0]! < line.blockNumber && line.sequence <= newest.sequence
  }

  /**
   * The blocks with the state as of a record, oldest first. Undefined if some are gone. Throws OmittedBody, or another error if a
   * source cannot be asked.
   */
  async #chainUpTo(
    { key: actor, incarnation }: ActorEntry,
    line: FoundHistoryLine,
    search: HistorySearch,
  ): Promise<readonly Uint8Array[] | undefined> {
    const fragments: RecordFragment[] = []
    for (let next: Base | undefined = [line.copy.ordinal, line.epoch, line.sequence]; next !== undefined;) {
      const [ordinal, epoch, sequence]: Base = next
      const record = { actor, incarnation, epoch, sequence }
      const fragment: RecordFragment | undefined = await this.#fragmentIn(
        ordinal,
        record,
        search,
        fragments.length === 0 ? line.copy : undefined,
      )
      next = fragment?.first.tags?.base
      if (fragment === undefined || (next?.[2] ?? 0) >= sequence) return undefined
      if (isOmitted(fragment.first)) throw new OmittedBody(fragment.first)
      fragments.push(fragment)
    }
    return fragments.reverse().flatMap(({ blocks }) => blocks)
  }

  /** `known`: the copy in which the record was found. Using it saves asking the writer for the journal's length again. */
  async #fragmentIn(
    ordinal: number,
    record: RecordId,
    search: HistorySearch,
    known: ReadableJournal | undefined,
  ): Promise<RecordFragment | undefined> {
    const live = () =>
      this.#init.mesh.registry?.journals.values().find((journal) => journal.ordinal === ordinal)
    const journal = live()
    if (journal === undefined) return search.fragmentIn(ordinal, record)
    try {
      return await fragmentUpTo(known ?? this.#copyOf(journal, await this.#lengthOf(journal)), record)
    } catch (error) {
      if (live() !== undefined) throw error
      return search.fragmentIn(ordinal, record) // The journal was retired during the read.
    }
  }

  /** This peer's registry may lack a new journal. Resolves with a warning if the head cannot confirm that it is up to date. */
  async #catchUp(): Promise<readonly string[]> {
    try {
      await this.#init.mesh.catchUp(CATCH_UP_MS)
      return []
    } catch (error) {
      return [`the newest records may be missing, because this peer could not ask the head: ${textOf(error)}`]
    }
  }

  #timeOf(stamp: number): number {
    return timeOf(this.#init.mesh.registry!.clockSteps, stamp)
  }

  /** Up to `limit` records below the number `before`, from live, retained and archived journals. */
  async #read(
    entry: ActorEntry,
    before: number,
    limit: number,
  ): Promise<Lines & { readonly search: HistorySearch }> {
    for (let tries = 1; ; tries++) {
      const { found, unreadable, ordinals } = await this.#readLive(entry, before, limit)
      const others = this.#journalsOf(entry).others
      const search = this.#search(entry)
      // The newest record is always in a live journal. A record with a higher number elsewhere was lost with its host.
      const below = before === NO_BOUND && found.length > 0 ? found[0]!.sequence + 1 : before
      const past = await search.complete(found, ordinals, requestOf(entry, below, limit))
      const wasRetired = others.some(({ key }) => !this.#init.mesh.registry!.journals.has(key))
      if (!wasRetired || past.unreadable.length === 0 || tries === MOST_READS)
        return { found: past.found, unreadable: [...unreadable, ...past.unreadable], search }
    }
  }

  /** The cold segments of other shards are searched together with this peer's retained journals, because both are of any age. */
  #search(entry: ActorEntry): HistorySearch {
    const [here, ...further] = this.#init.copies.retired()
    const others = this.#journalsOf(entry).others
    const nearest = async (): Promise<FoundCopies> => {
      const { copies, unreadable } = await here()
      const cold = others.flatMap((each) =>
        each.status.kind === 'open' ? [] : this.#copyOf(each, each.status.length),
      )
      return { copies: [...cold, ...copies], unreadable }
    }
    return new HistorySearch([nearest, ...further])
  }

  /** `isLoose`: if a journal's writer does not answer, reads this peer's whole replica, with blocks that may be uncommitted. */
  async #readLive(
    entry: ActorEntry,
    before: number,
    limit: number,
    isLoose = false,
  ): Promise<LiveHistoryLines> {
    for (let tries = 1; ; tries++) {
      const journals = this.#journalsOf(entry).own
      const lines = await this.#readIn(journals, requestOf(entry, before, limit), isLoose)
      if ((lines.found.length > 0 && lines.unreadable.length === 0) || tries === MOST_READS) return lines
      // Read again if the journals have changed: a move, a roll or a recovery may have taken the records elsewhere.
      const now = this.#journalsOf(entry).own
      const isSame = ({ key, status }: JournalEntry, n: number): boolean =>
        key === journals[n]!.key && status.kind === journals[n]!.status.kind
      if (now.length === journals.length && now.every(isSame)) return lines
    }
  }

  /** The live journals that may have records of the actor. `others` are the cold segments that its shard does not need. */
  #journalsOf({ key, options }: ActorEntry): Readonly<Record<'own' | 'others', readonly JournalEntry[]>> {
    const wanted = classKey(options.class)
    const { registry } = this.#init.mesh
    const segments = new Set(registry?.shards.of(key)?.segments.map(({ journal }) => journal))
    const { own = [], others = [] } = Object.groupBy(
      [...(registry?.journals.values() ?? [])].filter(
        (journal) => segments.has(journal.key) || classKey(journal.class) === wanted,
      ),
      (journal) => (segments.has(journal.key) || !journal.coldSegment ? 'own' : 'others'),
    )
    return { own, others }
  }

  async #readIn(
    journals: readonly JournalEntry[],
    request: HistoryRequest,
    isLoose: boolean,
  ): Promise<LiveHistoryLines> {
    const unreadable: string[] = []
    const ordinals: number[] = []
    const found = await Promise.all(
      journals.map(async (journal): Promise<readonly FoundHistoryLine[]> => {
        try {
          const length = await (isLoose ? this.#looseLengthOf(journal, unreadable) : this.#lengthOf(journal))
          const lines = await linesIn(this.#copyOf(journal, length), request)
          ordinals.push(journal.ordinal)
          return lines
        } catch (error) {
          const { cause } = Object(error)
          if (cause instanceof SilentPeer && !cause.isConnected) await this.#recovered(journal)
          unreadable.push(messageOf(error))
          return []
        }
      }),
    )
    return { found: pageOf(found.flat(), request.limit), unreadable, ordinals }
  }

  #copyOf({ key: journal, ordinal }: JournalEntry, length: number): ReadableJournal {
    return this.#init.copies.live({ journal, ordinal, length })
  }

  /** Waits until the journal is recovered, so that it can be read without its writer, but for `RECOVERY.ms` at most. */
  async #recovered({ key }: JournalEntry): Promise<void> {
    const { mesh, clock } = this.#init
    const until = clock.now() + RECOVERY.ms
    while (mesh.registry?.journals.get(key)?.status.kind === 'open' && clock.now() < until)
      await sleep(clock, RECOVERY.pollMs)
  }

  /** Like `#lengthOf`. If the writer does not answer, it is the length of this peer's replica, and `doubts` gets the reason. */
  #looseLengthOf(journal: JournalEntry, doubts: string[]): Promise<number> {
    return this.#lengthOf(journal).catch((error: unknown) => {
      doubts.push(textOf(error))
      return this.#init.store.length(journal.key)
    })
  }

  /** The committed length. Only its writer knows that of an open journal [read-only-committed]. */
  async #lengthOf({ key, boot, status }: JournalEntry): Promise<number> {
    if (status.kind !== 'open') return status.length
    const { mesh, reader, acknowledged } = this.#init
    if (boot === mesh.boot) return acknowledged(key) ?? 0
    const writer = peerOfBoot(boot)
    try {
      return await reader.ask(writer, LENGTH, key)
    } catch (error) {
      throw new Error(
        `journal ${key.slice(0, 8)} is open at ${knownNames(mesh)(writer)}, which ${messageOf(error)}`,
        {
          cause: error,
        },
      )
    }
  }
}

const messageOf = (error: unknown): string => (isError(error) ? error.message : String(error))

const requestOf = (
  { key: actor, incarnation }: ActorEntry,
  before: number,
  limit: number,
): HistoryRequest => ({
  actor,
  incarnation,
  before,
  limit,
})

function wholeNumber(name: string, value: number, most: number): number {
  if (Number.isSafeInteger(value) && value >= 1 && value <= most) return value
  throw new MeshError(
    'BAD_INPUT',
    `${name} is ${value}: a whole number from 1${most === NO_BOUND ? '' : ` to ${most}`}`,
  )
}

/** The history's entries for one record, newest first: the record itself, and the changes that were folded into it. */
function recordsOf(line: HistoryLine, restorable: boolean): readonly HistoryRecord[] {
  const { sequence, epoch, kind, at, bytes, folded } = line
  const common = { epoch, at: at === 0 ? undefined : at }
  const own = {
    ...common,
    ...originOf(line.method, line.caller, kind === 'delta' ? 'taskQueue' : kind),
    record: sequence,
    bytes,
    whole: kind !== 'delta',
    restorable,
    foldedInto: undefined,
  }
  const others = folded
    .filter(([record]) => record !== sequence)
    .map(([record, method, caller]) => ({
      ...common,
      ...originOf(method, caller, 'taskQueue'),
      record,
      bytes: 0,
      whole: false,
      restorable: false,
      foldedInto: sequence,
    }))
  return [own, ...others.toReversed()]
}

/** `label` is the name of a method, or `#<kind> <detail>` for a change that no call has made. */
function originOf(
  linked: string,
  caller: CallerId | null,
  otherwise: HistoryKind,
): Pick<HistoryRecord, 'kind' | 'method' | 'caller'> {
  const { label } = splitLabel(linked)
  const [, special, detail] = /^#(\w+) (.*)$/.exec(label) ?? []
  const kind = special === undefined ? (label === '' ? otherwise : 'call') : (special as HistoryKind)
  const method = detail ?? label
  const by = caller === null ? undefined : (actorOfCaller(caller)?.actor ?? peerOfBoot(caller as BootId))
  return { kind, method: method === '' ? undefined : method, caller: by }
}

/** The ranges of numbers that `records` skips: those records were removed, or are part of a snapshot that does not list them. */
function missingIn(
  records: readonly HistoryRecord[],
  before: number | undefined,
  isLast: boolean,
): readonly { readonly from: number; readonly to: number }[] {
  const missing: { from: number; to: number }[] = []
  let above = before ?? (records[0]?.record ?? 0) + 1
  for (const { record } of records) {
    if (record < above - 1) missing.push({ from: record + 1, to: above - 1 })
    above = record
  }
  if (isLast && above > 1) missing.push({ from: 1, to: above - 1 })
  return missing
}
