// Opens the files of a store, compares them with what the store has promised, and repairs what it can.
//
// - [record-owed-blocks] A log that is shorter than promised gets `owed` in the hard state before the lengths file is
//   rewritten. Otherwise the store would vote as if it had never had more.
// - [open-despite-one-damage] One damaged file never stops a store from opening. But if the lengths are damaged together
//   with blocks, the loss is unknown, and the store does not open.
// - [start-writes-again] After a failed sync, Linux keeps the lost pages in its cache as if they were written, and the next
//   sync succeeds. So a start never syncs what it finds and goes on from there: like PostgreSQL's recovery, it writes that again.
//   The hard state, the lengths and the write-ahead file get new files. RocksDB turns its WALs into a table, and begins a
//   new manifest, for the indexes too. A block file is copied if it has more than was promised (block-file.ts).

import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { storeId } from '../../mesh/ids.ts'
import type { LogHardState, LogKey, StoreHardState } from '../mesh-types.ts'
import { BlockFiles, filesIn } from './block-files.ts'
import {
  exists,
  forgetPlace,
  isDamage,
  lockDirectory,
  meaningOf,
  prepareDirectory,
  type StoreDirectory,
  syncCorestore,
} from './directory.ts'
import { reasonOf, StoreDamagedError } from './errors.ts'
import { replaceFile } from './files.ts'
import { BLOBS_STAY } from './garbage.ts'
import { type FoundHardState, HardStateJournal, readHardState } from './hard-state-journal.ts'
import { HypercoreLogs, isLogKey, type Unreadable } from './hypercore-logs.ts'
import { LengthsFile, type PromisedLengths, readPromised } from './lengths-file.ts'
import { isMarkerDamaged, judgeCopy, writePlace } from './place.ts'
import { Presence } from './presence.ts'
import { replay } from './replay.ts'
import { memoryOptions } from './rocks-table.ts'
import { endSalvage, removeDamaged, salvage, setAside } from './salvage.ts'
import { WalSync } from './wal-sync.ts'
import { WriteAhead, type WriteAheadOptions } from './write-ahead.ts'
import { type Ahead, readAhead } from './write-ahead-file.ts'

export interface OpeningOptions extends WriteAheadOptions {
  /** Created with mode 0700 if it does not exist. */
  readonly directory: string
  /** 128 random bits in hex. */
  readonly random: () => string
  /** Data that rocksdb holds in memory before it begins a new WAL. */
  readonly writeBufferBytes?: number
  /** The directory was copied, and its original will never run again (place.ts). */
  readonly moved?: boolean
  /** If set, the store fails when its directory is gone (presence.ts), and says so here. */
  readonly onGone?: (error: Error) => void
}

export interface OpenFiles {
  readonly directory: StoreDirectory
  readonly logs: HypercoreLogs
  readonly blockFiles: BlockFiles
  readonly journal: HardStateJournal
  readonly lengths: LengthsFile
  readonly wal: WalSync
  readonly ahead: WriteAhead
  readonly presence: Presence | undefined
  /** Close it last. */
  readonly lock: Closable
  readonly repairs: readonly string[]
  readonly orphans: readonly LogKey[]
  readonly unreadable: Unreadable
}

interface Closable {
  close(): Promise<void>
}

/** A corestore with the blocks of the write-ahead file, and the length of each log that is still needed. */
interface Loaded {
  readonly logs: HypercoreLogs
  readonly held: Map<LogKey, number>
  readonly unreadable?: Unreadable
}

/** Throws only StoreErrors, and then leaves nothing open. */
export async function openFiles(options: OpeningOptions): Promise<OpenFiles> {
  const opened: Closable[] = []
  try {
    return await new StoreOpener(await prepareDirectory(options.directory), options, opened).run()
  } catch (error) {
    for (const each of opened.reverse()) await each.close().catch(() => {})
    throw meaningOf(error, options.directory)
  }
}

class StoreOpener {
  readonly #directory: StoreDirectory
  readonly #options: OpeningOptions
  readonly #opened: Closable[]

  constructor(directory: StoreDirectory, options: OpeningOptions, opened: Closable[]) {
    this.#directory = directory
    this.#options = options
    this.#opened = opened
  }

  async run(): Promise<OpenFiles> {
    const directory = this.#directory
    const { moved = false, walDisk } = this.#options
    const lock = this.#keep(await lockDirectory(directory))
    if (!(await Promise.all(directory.hardState.map(exists))).includes(true)) await this.#create()

    await rm(directory.scratch, { recursive: true, force: true })

    const promised = await readPromised(directory.lengths)
    const found = await readHardState(directory.hardState, promised.hardStateVersion)
    const { blocks, flaw } = await readAhead(directory.ahead)
    const damaged = [...found.damaged]
    // A power failure may leave a bad end. Only the lengths tell whether synced blocks were in it.
    if (flaw === 'missing' || (flaw === 'bad' && !promised.isComplete)) {
      this.#assertKnown(promised, directory.ahead)
      damaged.push(directory.ahead)
    }
    if (!promised.isComplete) damaged.push(directory.lengths)
    const repairs = damaged.map((path) => `${path} was damaged or missing, and was written anew.`)

    const journal = this.#keep(await HardStateJournal.create(directory.hardState, await this.#located(found)))
    if (moved && journal.table.copied) await journal.append([{ copied: null }])
    const needed = neededLogs(found.hardState, promised)
    const blockFiles = await BlockFiles.open(directory.blockFiles, promised.lengths)
    for (const { log, length, path } of blockFiles.all)
      if (length < (needed.get(log) ?? 0))
        repairs.push(`${path} was damaged. Some of its blocks must come from other peers.`)
    const inCorestore = new Map([...needed].filter(([log]) => blockFiles.get(log) === undefined))
    // A crash may have come before a log with a file has left the corestore [finished-file-is-only-copy].
    const unfinished = blockFiles.all.filter(({ stage }) => stage !== 'finished')
    const replayed = [...blocks, ...unfinished.map(({ log }) => ({ log }))]
    const usable = await this.#loadIfSound(inCorestore, replayed)
    if (typeof usable === 'string') this.#assertKnown(promised, directory.logs)
    const {
      logs,
      held,
      unreadable = new Map(),
    } = typeof usable === 'string' ? await this.#rebuild(inCorestore, replayed) : usable
    for (const { log, length } of blockFiles.all) held.set(log, length)

    const wal = this.#keep(new WalSync(logs.walDirectory, () => logs.currentWal(), walDisk))
    await wal.sync() // [truncate-after-sync]: the file begins anew only when hypercore has synced its blocks
    const owing = debts(found.hardState, needed, held)
    const newlyOwing = owing.filter(({ key, owed }) => owed !== found.hardState.logs[key]?.owed)
    if (newlyOwing.length > 0)
      await journal.append([{ logs: Object.fromEntries(newlyOwing.map((log) => [log.key, log])) }]) // [record-owed-blocks]
    const lengths = this.#keep(await LengthsFile.create(directory.lengths, held, journal.version))
    if (typeof usable === 'string') {
      const kept = await endSalvage(directory)
      const lacking = new Set([...owing.map(({ key }) => key), ...unreadable.keys()]).size
      const where =
        owing.length > 0 ? ` The damaged files are kept in ${kept} until a start finds no log short.` : ''
      const outcome =
        lacking === 0
          ? 'Nothing is missing.'
          : `Blocks of ${lacking} of them must come from other peers.${where}`
      repairs.push(`The logs in ${directory.logs} were damaged (${usable}), and were copied anew. ${outcome}`)
    }
    if (owing.length === 0) await removeDamaged(directory) // [keep-damaged-corestore]: until then, it may have the only copy of a block
    await writePlace(directory.path, { store: found.hardState.storeId, stopped: false, marker: logs.marker })
    const ahead = await WriteAhead.begin(
      directory.ahead,
      () => logs.gate.pass(() => wal.sync()),
      this.#options,
    )
    this.#keep(ahead)
    const orphans = [...held.keys()].filter((log) => found.hardState.logs[log] === undefined)
    const presence = this.#options.onGone && (await Presence.create(directory.path))
    return {
      directory,
      logs,
      blockFiles,
      journal,
      lengths,
      wal,
      ahead,
      presence,
      lock,
      repairs,
      orphans,
      unreadable,
    }
  }

  /** Makes the files of a new store, or finishes that. The hard state comes last: without it, nothing was ever promised. */
  async #create(): Promise<void> {
    const directory = this.#directory
    const { lengths, hardStateVersion } = await readPromised(directory.lengths)
    const gone = new StoreDamagedError(`The hard state of the store in ${directory.path} is gone`)
    if (lengths.size > 0 || hardStateVersion > 0) throw gone
    if ((await filesIn(directory.blockFiles)).length > 0) throw gone
    await forgetPlace(directory)
    const logs = await this.#openLogs(true)
    if (!(await logs.isEmpty().finally(() => logs.close()))) throw gone
    await syncCorestore(directory)
    await (await LengthsFile.create(directory.lengths, lengths, 0)).close()
    await (await replaceFile(directory.ahead, Buffer.alloc(0))).close()
    const hardState = { storeId: storeId(this.#options.random()), boots: [], logs: {}, peers: {} }
    await (await HardStateJournal.create(directory.hardState, { hardState, version: 0 })).close()
  }

  /** The corestore, or the reason why it must be replaced. */
  async #loadIfSound(
    needed: ReadonlyMap<LogKey, number>,
    blocks: readonly Ahead[],
  ): Promise<Loaded | string> {
    const directory = this.#directory
    // An interrupted salvage starts over [salvage-restarts].
    if (await exists(directory.salvage)) return 'an earlier start has found that'
    if (await exists(join(directory.logs, 'db', 'RECOVERING')))
      return 'hypercore has deleted their last writes'
    let logs: HypercoreLogs | undefined
    try {
      logs = this.#keep(await this.#openLogs(false))
      const held = await load(logs, needed, blocks)
      if ([...needed].every(([log, length]) => (held.get(log) ?? 0) >= length)) return { logs, held }
      await logs.close()
      return `they had fewer blocks than were acknowledged, or a file in ${directory.blockFiles} is gone`
    } catch (error) {
      if (!isDamage(error)) throw error
      await logs?.close()
      return reasonOf(error)
    }
  }

  async #rebuild(needed: ReadonlyMap<LogKey, number>, blocks: readonly Ahead[]): Promise<Loaded> {
    await setAside(this.#directory)
    const logs = this.#keep(await this.#openLogs(true))
    await syncCorestore(this.#directory)
    const unreadable = await salvage(this.#directory, needed.keys(), logs)
    return { logs, unreadable, held: await load(logs, needed, blocks) }
  }

  /** Adopts a copied directory, after marking it as a copy in the hard state, or throws {@link StoreCopiedError}. */
  async #located(found: FoundHardState): Promise<FoundHardState> {
    const directory = this.#directory
    if (await HypercoreLogs.isInPlace(directory.logs)) return found
    if (!this.#options.moved && !(await isMarkerDamaged(directory.path))) {
      const copied = await judgeCopy(directory.path, found.hardState)
      const journal = await HardStateJournal.create(directory.hardState, found)
      await journal.append([{ copied: copied ?? null }]).finally(() => journal.close())
    }
    await forgetPlace(directory)
    return readHardState(directory.hardState, found.version)
  }

  /** rocksdb would take a database whose file `CURRENT` is lost for a new one, and delete its data. */
  #openLogs(createIfMissing: boolean): Promise<HypercoreLogs> {
    return HypercoreLogs.open(this.#directory.logs, {
      ...memoryOptions(this.#options.writeBufferBytes),
      ...BLOBS_STAY,
      createIfMissing,
    })
  }

  /** [open-despite-one-damage]. */
  #assertKnown({ isComplete }: PromisedLengths, damaged: string): void {
    if (!isComplete) throw new StoreDamagedError(`Both ${this.#directory.lengths} and ${damaged} are damaged`)
  }

  #keep<Open extends Closable>(open: Open): Open {
    this.#opened.push(open)
    return open
  }
}

/** The logs that are not retired, each with the length that was recorded for it. */
function neededLogs({ logs }: StoreHardState, { lengths }: PromisedLengths): Map<LogKey, number> {
  const keys = [...Object.keys(logs).filter(isLogKey), ...lengths.keys()]
  return new Map(keys.filter((log) => !logs[log]?.retired).map((log) => [log, lengths.get(log) ?? 0]))
}

async function load(
  logs: HypercoreLogs,
  needed: ReadonlyMap<LogKey, number>,
  blocks: readonly Ahead[],
): Promise<Map<LogKey, number>> {
  await replay(logs, blocks)
  const held = new Map<LogKey, number>()
  for (const log of new Set([...needed.keys(), ...blocks.map(({ log }) => log)])) {
    const found = await logs.find(Buffer.from(log, 'hex'))
    if (found === undefined) continue
    held.set(log, found.length)
    await found.close()
  }
  return held
}

/** The hard state of all logs that are shorter than they once were, with `owed`. */
function debts(
  { logs }: StoreHardState,
  needed: ReadonlyMap<LogKey, number>,
  held: ReadonlyMap<LogKey, number>,
): LogHardState[] {
  return [...needed].flatMap(([log, length]) => {
    const hardState = logs[log]
    if (hardState === undefined) return []
    const owed = Math.max(length, hardState.seal?.length ?? 0, hardState.owed ?? 0)
    return (held.get(log) ?? 0) < owed ? [{ ...hardState, owed }] : []
  })
}
