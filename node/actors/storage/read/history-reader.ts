// Reads the history of an actor, as far as the mesh still has it: the list of its records, and its state as of one of
// them.
//
// Only acknowledged blocks are read. For an open journal, its writer says how many there are; for others, the registry
// does [read-only-committed].
//
// An actor's records are in the journals of its class, at all the owners that it had. A journal exists as long as
// any shard needs it, so older records may be gone. The reader reads its segments and all recent journals, and sorts the
// records by number.

import { isError } from '../../../../checkpoint/realms.ts'
import { headerOf } from '../../../../checkpoint/records/journal-index.ts'
import type { Keyring } from '../../../../checkpoint/records/keyring.ts'
import { type Link, linksOf } from '../../../../checkpoint/records/links.ts'
import { type Base, beginsLink } from '../../../../checkpoint/records/records.ts'
import type { MakeRef } from '../../../../checkpoint/records/reference.ts'
import { replaying, type StoredState } from '../../../../checkpoint/records/replay.ts'
import { inSlices } from '../../../../checkpoint/records/slices.ts'
import type { TaskQueue } from '../../../../checkpoint/records/task-queue.ts'
import { reasonOf } from '../../../../checkpoint/store/errors.ts'
import type { LogStore } from '../../../../checkpoint/store/port.ts'
import { actorOfCaller, type BootId, type CallerId, type LogKey, peerOfBoot } from '../../../../mesh/ids.ts'
import { knownNames } from '../../../../mesh/peer-names.ts'
import { classKey } from '../../../../mesh/registry/class.ts'
import type { JournalEntry, Segment } from '../../../../mesh/registry/types.ts'
import { BadInputError, MeshUnavailableError } from '../../../api/errors.ts'
import type { ActorHistory, HistoryKind, HistoryOptions, HistoryRecord } from '../../../api/history.ts'
import { type MeshHandle, SilentPeer } from '../../../driver/mesh-handle.ts'
import type { Clock } from '../../../ports/ports.ts'
import { sleep } from '../../../ports/timing.ts'
import { cipherFor } from '../../messages/encryption.ts'
import { textOf } from '../../messages/remote-error.ts'
import type { ActorEntry } from '../../type/actor-entry.ts'
import type { HistoryLine } from '../index/history-scan.ts'
import { LENGTH } from '../index/journal-requests.ts'
import type { JournalReader } from './journal-reader.ts'
import { newestOf, openSegments } from './restore.ts'

/** A page that fits a screen or two. */
const DEFAULT_LIMIT = 50
const MAX_LIMIT = 1000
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
  readonly acknowledged: (journal: LogKey) => number | undefined
  readonly cipher: Keyring | undefined
  readonly clock: Clock
  /** Lets other work run between two slices of a replay. */
  readonly pause: () => Promise<void>
}

export interface RecordedState extends StoredState {
  readonly record: number
  /** Wall-clock milliseconds; 0: unknown. */
  readonly at: number
  readonly taskQueue: TaskQueue
  readonly init: Uint8Array | undefined
}

interface Found extends HistoryLine {
  readonly segment: Segment
}

interface Lines {
  readonly found: readonly Found[]
  readonly unreadable: readonly string[]
}

/** A busy mesh may change its journals all the time, and the reader needs an answer in the end. */
const MOST_READS = 3

export class HistoryReader {
  readonly #init: HistoryReaderInit

  constructor(init: HistoryReaderInit) {
    this.#init = init
  }

  async list(entry: ActorEntry, options: HistoryOptions = {}): Promise<ActorHistory> {
    const limit = wholeNumber('limit', options.limit ?? DEFAULT_LIMIT, MAX_LIMIT)
    const before = wholeNumber('before', options.before ?? NO_BOUND, NO_BOUND)
    const behind = await this.#catchUp()
    const { found, unreadable } = await this.#read(entry, before, limit + 1)
    const isHidden = entry.options.keyId !== undefined
    const page = found.slice(0, limit)
    const restorable = await this.#restorable(entry, page)
    const records = page.flatMap((line) => recordsOf(line, isHidden, restorable.get(line.sequence)!))
    return {
      records,
      missing: missingIn(records, options.before, found.length <= limit),
      unreadable: [...behind, ...unreadable],
    }
  }

  /** The state as of one record. Throws BAD_INPUT if the record is gone, and MESH_UNAVAILABLE if it cannot be read now. */
  async stateAt(entry: ActorEntry, record: number, makeRef: MakeRef): Promise<RecordedState> {
    wholeNumber('record', record, NO_BOUND)
    const known = await this.#stateIn(entry, record, makeRef)
    if (known.state !== undefined) return known.state
    const behind = await this.#catchUp()
    const { state, unreadable } = await this.#stateIn(entry, record, makeRef)
    if (state !== undefined) return state
    const reasons = [...behind, ...unreadable]
    if (reasons.length > 0)
      throw new MeshUnavailableError(
        `record ${record} of ${entry.key} was not found, and not all could be read: ${reasons.join('; ')}. Try again later`,
        { executed: 'no' },
      )
    throw new BadInputError(
      `record ${record} of ${entry.key} is not kept, or has no state of its own. history() says which records are restorable`,
    )
  }

  /**
   * The newest state that can be read, only for people to look at. If the writer of a journal does not answer, this
   * peer's replica may have uncommitted changes. `doubts` says so.
   */
  async newestState(
    entry: ActorEntry,
    makeRef: MakeRef,
  ): Promise<RecordedState & { readonly doubts: readonly string[] }> {
    this.#cipherOf(entry) // before anything is read in vain
    const behind = await this.#catchUp()
    // If a segment cannot be read, a search of the others may still find an older state. It also reports why.
    const indexed = await this.#lookUp(entry, makeRef).catch(() => undefined)
    if (indexed !== undefined) return { ...indexed, doubts: [...behind, ...indexed.doubts] }
    const { found, unreadable } = await this.#read(entry, NO_BOUND, 1, true)
    const doubts = [...behind, ...unreadable]
    const state = found[0] && (await this.#stateOf(entry, found[0], makeRef))
    if (state !== undefined) return { ...state, doubts }
    if (doubts.length === 0)
      throw new BadInputError(
        `${entry.key} has no state in any log: it has never answered a call, or has ended`,
      )
    throw new MeshUnavailableError(`no state of ${entry.key} can be read now: ${doubts.join('; ')}`, {
      executed: 'no',
    })
  }

  /** Finds the newest state by the indexes, as a new owner would. Undefined if the name has another incarnation, or none. */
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
    // A journal that has ended meanwhile may be indexed at another length.
    const isCurrent = mesh.registry!.shards.of(actor)?.segments === shard.segments
    if (newest?.incarnation !== incarnation || !isCurrent) return undefined
    const blocks = await reader.read(linksOf(newest))
    const work = replaying(
      { actor, incarnation, epoch: newest.epoch },
      blocks,
      makeRef,
      this.#cipherOf(entry),
    )
    const { state, version, fields, taskQueue, init, sequence: record } = (await inSlices(work, pause))!
    const { at } = headerOf(blocks.at(-1)!).get(actor)![0]!
    return { state, version, fields, taskQueue, init, record, at, doubts }
  }

  async #stateIn(
    entry: ActorEntry,
    record: number,
    makeRef: MakeRef,
  ): Promise<{ readonly state: RecordedState | undefined; readonly unreadable: readonly string[] }> {
    const { found, unreadable } = await this.#read(entry, record + 1, 1)
    const line = found.find(({ sequence }) => sequence === record)
    return { state: line && (await this.#stateOf(entry, line, makeRef)), unreadable }
  }

  async #stateOf(entry: ActorEntry, line: Found, makeRef: MakeRef): Promise<RecordedState | undefined> {
    const { epoch, sequence: record, at } = line
    const life = { actor: entry.key, incarnation: entry.incarnation, epoch }
    const cipher = this.#cipherOf(entry)
    try {
      const links = (await this.#linksUpTo(entry, line)) ?? []
      const blocks = await this.#init.reader.read(links)
      const work = replaying(life, blocks, makeRef, cipher, record)
      const restored = await inSlices(work, this.#init.pause)
      if (restored?.sequence !== record) return undefined
      const { state, version, fields, taskQueue, init } = restored
      return { state, version, fields, taskQueue, init, record, at }
    } catch (cause) {
      throw new MeshUnavailableError(
        `record ${record} of ${entry.key} cannot be read now: ${reasonOf(cause)}. Try again later, or choose another record`,
        { executed: 'no', cause },
      )
    }
  }

  /** By record of a page: whether its chain is still there. A delta can outlast the journal with its snapshot. */
  async #restorable(entry: ActorEntry, page: readonly Found[]): Promise<ReadonlyMap<number, boolean>> {
    const known = new Map<number, boolean>()
    // What is out of reach for the moment is not gone.
    const isKept = (line: Found): Promise<boolean> => this.#linksUpTo(entry, line).then(Boolean, () => true)
    for (const line of page.toReversed()) {
      const { kind, sequence, base } = line
      known.set(sequence, kind !== 'delta' || (known.get(base?.[2] ?? sequence - 1) ?? (await isKept(line))))
    }
    return known
  }

  /** The blocks with the state as of a record, oldest first. Undefined if some are gone. Throws if that is not known. */
  async #linksUpTo(
    entry: ActorEntry,
    { segment, epoch, sequence }: Pick<Found, 'segment' | 'epoch' | 'sequence'>,
  ): Promise<readonly Pick<Link, 'journal' | 'blocks'>[] | undefined> {
    const { reader } = this.#init
    const { key: actor, incarnation } = entry
    const { journal } = segment
    const blocks = await reader.placesOf(segment, { actor, incarnation, epoch, sequence })
    const first = (await reader.blocksAt(journal, blocks.slice(0, 1)))
      .flatMap((block) => headerOf(block).get(actor) ?? [])
      .findLast(
        (each) =>
          each.incarnation === incarnation &&
          each.epoch === epoch &&
          each.sequence <= sequence &&
          beginsLink(each),
      )
    const base = first?.tags?.base
    if (base === undefined) return first && [{ journal, blocks }]
    const line = base[2] < sequence ? await this.#lineAt(entry, base) : undefined
    const before = line && (await this.#linksUpTo(entry, line))
    return before && [...before, { journal, blocks }]
  }

  /** Undefined if the record is gone. Throws if that is not known. */
  async #lineAt(entry: ActorEntry, [order, epoch, sequence]: Base): Promise<Found | undefined> {
    const journals = this.#journalsOf(entry).filter((journal) => journal.order === order)
    const { found, unreadable } = await this.#readIn(journals, entry, sequence + 1, 1, false)
    if (unreadable.length > 0) throw new Error(unreadable.join('; '))
    return found.find((line) => line.epoch === epoch && line.sequence === sequence)
  }

  /** This copy of the registry may lack a new journal. Resolves with the reason if the head cannot confirm that it is complete. */
  async #catchUp(): Promise<readonly string[]> {
    try {
      await this.#init.mesh.catchUp(CATCH_UP_MS)
      return []
    } catch (error) {
      return [`the newest records may be missing, because this peer could not ask the head: ${textOf(error)}`]
    }
  }

  #cipherOf(entry: ActorEntry): Keyring | undefined {
    try {
      return cipherFor(entry, this.#init.cipher)
    } catch (error) {
      throw new BadInputError(textOf(error))
    }
  }

  /** Newest first. `isLoose`: if a writer does not answer, reads all that this peer has of its journal. */
  async #read(entry: ActorEntry, before: number, limit: number, isLoose = false): Promise<Lines> {
    for (let tries = 1; ; tries++) {
      const journals = this.#journalsOf(entry)
      const lines = await this.#readIn(journals, entry, before, limit, isLoose)
      if ((lines.found.length > 0 && lines.unreadable.length === 0) || tries === MOST_READS) return lines
      // A move, a roll or a recovery takes the records to other journals while they are read.
      const now = this.#journalsOf(entry)
      const isSame = ({ key, status }: JournalEntry, n: number): boolean =>
        key === journals[n]!.key && status.kind === journals[n]!.status.kind
      if (now.length === journals.length && now.every(isSame)) return lines
    }
  }

  #journalsOf({ key, options }: ActorEntry): readonly JournalEntry[] {
    const wanted = classKey(options.class)
    const all = [...(this.#init.mesh.registry?.journals.values() ?? [])]
    const segments = new Set(this.#init.mesh.registry?.shards.of(key)?.segments.map(({ journal }) => journal))
    return all.filter(
      (journal) => segments.has(journal.key) || (!journal.coldSegment && classKey(journal.class) === wanted),
    )
  }

  async #readIn(
    journals: readonly JournalEntry[],
    entry: ActorEntry,
    before: number,
    limit: number,
    isLoose: boolean,
  ): Promise<Lines> {
    const unreadable: string[] = []
    const found = await Promise.all(
      journals.map(async (journal): Promise<readonly Found[]> => {
        try {
          const length = await (isLoose ? this.#looseLengthOf(journal, unreadable) : this.#lengthOf(journal))
          const segment = { ...journal, journal: journal.key, length, epoch: 0 }
          const lines = await this.#linesOf(segment, entry, before, limit)
          return lines.map((line) => ({ ...line, segment }))
        } catch (error) {
          const { cause } = Object(error)
          if (cause instanceof SilentPeer && !cause.isConnected) await this.#recovered(journal)
          unreadable.push(isError(error) ? error.message : String(error))
          return []
        }
      }),
    )
    // A record that did not count, such as an uncommitted one of a loose read, shares its number with the one that did.
    const byNumber = new Map(found.flat().map((line) => [line.sequence, line]))
    return { found: [...byNumber.values()].sort((a, b) => b.sequence - a.sequence), unreadable }
  }

  /** Resolves when the journal is no longer open, so that it can be read again, or when that takes too long. */
  async #recovered({ key }: JournalEntry): Promise<void> {
    const { mesh, clock } = this.#init
    const until = clock.now() + RECOVERY.ms
    while (mesh.registry?.journals.get(key)?.status.kind === 'open' && clock.now() < until)
      await sleep(clock, RECOVERY.pollMs)
  }

  /** If the writer does not answer, it is the length of this peer's replica, and `doubts` gets the reason. */
  #looseLengthOf(journal: JournalEntry, doubts: string[]): Promise<number> {
    return this.#lengthOf(journal).catch((error: unknown) => {
      doubts.push(textOf(error))
      return this.#init.store.length(journal.key)
    })
  }

  /** [read-only-committed] */
  async #lengthOf({ key, boot, status }: JournalEntry): Promise<number> {
    if (status.kind !== 'open') return status.length
    const { mesh, reader, acknowledged } = this.#init
    if (boot === mesh.boot) return acknowledged(key) ?? 0
    const writer = peerOfBoot(boot)
    try {
      return await reader.ask(writer, LENGTH, key)
    } catch (error) {
      const why = isError(error) ? error.message : String(error)
      throw new Error(`journal ${key.slice(0, 8)} is open at ${knownNames(mesh)(writer)}, which ${why}`, {
        cause: error,
      })
    }
  }

  async #linesOf(
    { journal, order, length }: Segment,
    { key: actor, incarnation }: ActorEntry,
    before: number,
    limit: number,
  ): Promise<readonly HistoryLine[]> {
    if (length === 0) return []
    return this.#init.reader.history({ journal, order, length, actor, incarnation, before, limit })
  }
}

function wholeNumber(name: string, value: number, most: number): number {
  if (Number.isSafeInteger(value) && value >= 1 && value <= most) return value
  throw new BadInputError(
    `${name} is ${value}: a whole number from 1${most === NO_BOUND ? '' : ` to ${most}`}`,
  )
}

/** The record, after the changes that it contains and that have no record of their own. */
function recordsOf(line: HistoryLine, isHidden: boolean, restorable: boolean): readonly HistoryRecord[] {
  const { sequence, epoch, kind, at, bytes, folded } = line
  const common = { epoch, at: at === 0 ? undefined : at }
  const own = {
    ...common,
    ...originOf(line.method, line.caller, kind === 'delta' ? (isHidden ? 'encrypted' : 'taskQueue') : kind),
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

/** Decodes `#<kind> <detail>`, which cannot be the name of a method. */
function originOf(
  did: string,
  caller: CallerId | null,
  otherwise: HistoryKind,
): Pick<HistoryRecord, 'kind' | 'method' | 'caller'> {
  const [, special, detail] = /^#(\w+) (.*)$/.exec(did) ?? []
  const kind = special === undefined ? (did === '' ? otherwise : 'call') : (special as HistoryKind)
  const method = detail ?? did
  const by = caller === null ? undefined : (actorOfCaller(caller)?.actor ?? peerOfBoot(caller as BootId))
  return { kind, method: method === '' ? undefined : method, caller: by }
}

/** Numbers without a record: they were removed, or are part of a snapshot that does not list them. */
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
