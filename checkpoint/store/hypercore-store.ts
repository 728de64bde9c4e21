// The LogStore on a real disk: one corestore with the logs that are in use, a file with their newest blocks
// (write-ahead-file.ts), a file for each log that has ended or has large blocks (block-files.ts), one with all lengths
// (lengths-file.ts), and a journal with the hard state. opening.ts compares them.
//
// - [serial-log-operations] An operation that changes a log overlaps no other on that log (turns.ts). Every promise about a
//   log depends on this.
// - [reads-overlap] A read waits neither for other reads, nor for the copying of its log into a file. Each of those takes several
//   rounds of the event loop, so in single file a busy peer would wake only some dozens of actors a second.
// - [blocks-before-hard-state] Hard state is written after the logs are synced, so a seal becomes durable together with the
//   blocks that it counts.
// - [store-fails-for-good] After a failed write or sync, the content of the disk is uncertain and the store answers
//   nothing more. Otherwise it promises what its disk may not have.
// - [only-creator-appends] Only this object can append to a log, and only if it created the log. Otherwise a restarted
//   peer writes a second history.
// - [log-created-lazily] A new log is in no corestore before its first block. If the process ends before it has written
//   hard state for the log, nothing of the log is left.
// - [large-blocks-written-once] A log that gets large blocks grows in a file of its own. In the corestore, each block would be
//   written twice, and once more when the log has ended, and its space would be free only after a compaction.

import { existsSync } from 'node:fs'
import { logKey } from '../../mesh/ids.ts'
import type { HardStatePatch, LogKey, StoreHardState } from '../mesh-types.ts'
import type { BlockFile } from './block-file.ts'
import type { BlockFiles } from './block-files.ts'
import { LEAST_ROOM } from './entry-tables.ts'
import {
  BlockTooLargeError,
  DamagedCopyError,
  InvalidProofError,
  NotHeldError,
  NotWritableError,
  StoreClosedError,
  StoreError,
  StoreFailedError,
  StoreGoneError,
} from './errors.ts'
import { Garbage } from './garbage.ts'
import type { HardStateJournal } from './hard-state-journal.ts'
import {
  type HypercoreLogs,
  isLogKey,
  type NewLog,
  newLog,
  type OpenLog,
  type Unreadable,
} from './hypercore-logs.ts'
import { blockOf, decodeProof, type Proof, type Signer, signerOf, verifyProofs } from './hypercore-proof.ts'
import { importSteps } from './import-steps.ts'
import type { LengthsFile } from './lengths-file.ts'
import { type OpenFiles, type OpeningOptions, openFiles } from './opening.ts'
import { writePlace } from './place.ts'
import {
  type ImportedLog,
  type LogStore,
  MAX_BLOCK_BYTES,
  type MoveOutcome,
  type VerifiedBlock,
} from './port.ts'
import { isNoRoom, untilRoom } from './room.ts'
import { replaceInUse } from './salvage.ts'
import { SharedRun } from './shared-run.ts'
import { Turns } from './turns.ts'
import type { WriteAhead } from './write-ahead.ts'

export interface HypercoreStoreOptions extends OpeningOptions {
  readonly maxOpenLogs?: number
}

/** An open log costs 14 to 18 KB, so this many take 16 MB. Logs created here stay open in addition. */
const MAX_OPEN_LOGS = 1024
/** The size of one part of a large record [large-blocks-written-once]. */
const LARGE_BLOCK_BYTES = 128 * 1024
/** A large block waits for this many steps of its log's move to a file. With more than one, the move catches up with the writer. */
const STEPS_PER_LARGE_BLOCK = 4
/** A seal or a command of the registry waits for all unsynced bytes. These take about 2 ms. */
const MOST_UNSYNCED_BYTES = 512 * 1024

/**
 * Opens the store in a directory, or creates one. Throws a {@link StoreError} with one of the codes DIRECTORY_IN_USE,
 * DIRECTORY_UNREADABLE, NOT_A_STORE, STORE_DAMAGED, STORE_COPIED and STORE_FAILED.
 */
export async function openHypercoreStore(options: HypercoreStoreOptions): Promise<LogStore> {
  return new HypercoreStore(await openFiles(options), options)
}

class HypercoreStore implements LogStore {
  readonly hardState: StoreHardState
  readonly repairs: readonly string[]
  readonly orphans: readonly LogKey[]
  readonly #files: OpenFiles
  readonly #logs: HypercoreLogs
  readonly #journal: HardStateJournal
  readonly #ahead: WriteAhead
  readonly #lengths: LengthsFile
  readonly #maxOpenLogs: number
  readonly #blockFiles: BlockFiles
  readonly #garbage: Garbage
  readonly #turns = new Turns<LogKey>()
  /** Keeps two calls of `moveToFile` from writing the same draft. */
  readonly #moves = new Turns<LogKey>()
  /** Least recently used first. */
  readonly #open = new Map<LogKey, OpenLog>()
  /** New logs without a block [log-created-lazily]. */
  readonly #new = new Map<LogKey, NewLog>()
  /** For the logs in files to which this object may append [only-creator-appends]. */
  readonly #signers = new Map<LogKey, Signer>()
  readonly #syncing = new SharedRun(() =>
    this.#guard('A sync failed', () => this.#lengths.covering(() => this.#syncBlocks())),
  )
  readonly #persisting = new SharedRun(() =>
    this.#guard('Writing hard state failed', () => this.#persistPending()),
  )
  #pending: HardStatePatch[] = []
  /** Of the blocks that have come since the last sync began. */
  #unsyncedBytes = 0
  #damaged: (log: LogKey, blockNumber: number) => void = () => {}
  #failure: StoreError | undefined
  #closing: Promise<void> | undefined

  constructor(files: OpenFiles, options: HypercoreStoreOptions) {
    this.repairs = files.repairs
    this.orphans = files.orphans
    this.#logs = files.logs
    this.#journal = files.journal
    this.#ahead = files.ahead
    this.#lengths = files.lengths
    this.#files = files
    this.#maxOpenLogs = options.maxOpenLogs ?? MAX_OPEN_LOGS
    this.#blockFiles = files.blockFiles
    this.#garbage = new Garbage(files.logs)
    this.hardState = files.journal.table.snapshot()
    this.#logs.gate.repair = () => this.#replaceCorestore()
    this.#logs.gate.reopen = () => this.#logs.reopen()
    files.presence?.watch((error) => {
      this.#failure = error
      options.onGone?.(error)
    })
  }

  async createLog(): Promise<LogKey> {
    this.#assertOpen()
    const created = newLog()
    const name = logKey(created.key.toString('hex'))
    this.#new.set(name, created) // [log-created-lazily]
    return name
  }

  append(log: LogKey, block: Uint8Array): Promise<{ length: number; proof: Uint8Array }> {
    return this.#inTurn(log, async () => {
      if (block.byteLength > MAX_BLOCK_BYTES) throw new BlockTooLargeError(block.byteLength, MAX_BLOCK_BYTES)
      if (block.byteLength >= LARGE_BLOCK_BYTES) await this.#continueInFile(log)
      const signer = this.#signers.get(log)
      if (signer !== undefined) return this.#appendToFile(this.#blockFiles.get(log)!, signer, block)
      const open = this.#open.get(log) ?? (await this.#begin(log))
      if (!open?.writable) throw new NotWritableError(log) // [only-creator-appends]
      while (this.#ahead.isFull) await this.#syncing.request()
      const proof = open.append(block)
      await this.#write(log, open, [proof])
      return { length: open.length, proof }
    })
  }

  /** Works towards a file for a log to which this object appends [large-blocks-written-once]. */
  async #continueInFile(log: LogKey): Promise<void> {
    const created = this.#new.get(log)
    const signer = created ? signerOf(created.keyPair) : this.#open.get(log)?.signer
    if (signer === undefined) return
    if (created) await untilRoom(() => this.#blockFiles.create(log, LEAST_ROOM))
    else await this.#moveWhileInUse(log)
    this.#new.delete(log)
    if (this.#blockFiles.get(log)) this.#signers.set(log, signer)
  }

  /** Takes a few steps only, because the next block waits. A log that is damaged, or finds no room, stays in the corestore. */
  async #moveWhileInUse(log: LogKey): Promise<void> {
    try {
      let outcome: MoveOutcome | 'copied' = 'more'
      for (let step = 0; step < STEPS_PER_LARGE_BLOCK && outcome === 'more'; step++)
        outcome = await this.#copyStep(log, LEAST_ROOM)
      if (outcome === 'copied') await this.#switchToFile(log)
    } catch (error) {
      this.#reportIfDamage(error)
    }
  }

  async #appendToFile(file: BlockFile, signer: Signer, block: Uint8Array) {
    const proof = await untilRoom(() => file.append(block, signer)).catch((error: unknown) => {
      // The writer can neither skip a block nor wait for a repair [store-fails-for-good].
      throw error instanceof DamagedCopyError ? new Error(`${file.path} was cut or deleted`) : error
    })
    this.#blockFiles.written(file)
    this.#written(file.log, file.length, block.byteLength)
    return { length: file.length, proof }
  }

  async importLog(length: number, blocks: AsyncIterable<readonly Uint8Array[]>): Promise<ImportedLog> {
    this.#assertOpen()
    const { key, keyPair } = newLog()
    const [log, signer] = [logKey(key.toString('hex')), signerOf(keyPair)]
    try {
      // It waits for its blocks outside a turn, so their errors are no failure of the disk, and `close` need not wait.
      for await (const step of importSteps(length, blocks))
        await this.#inTurn(log, () => this.#blockFiles.importStep(log, length, signer, step))
      return await this.#inTurn(log, async () => {
        const file = await this.#blockFiles.finishImport(log)
        this.#lengths.written(log, length)
        return { key: log, hash: await file.hash(length) }
      })
    } catch (error) {
      await this.drop(log).catch(() => {}) // If the store has ended, its next start deletes the draft.
      throw error
    }
  }

  ingest(log: LogKey, proofs: readonly Uint8Array[], end?: number): Promise<number> {
    return this.#inTurn(log, () => this.#ingest(log, proofs, end))
  }

  repair(log: LogKey, proofs: readonly Uint8Array[], end?: number): Promise<number> {
    return this.#inTurn(log, async () => {
      const file = this.#blockFiles.get(log)
      const open = file === undefined ? await this.#settled(log) : undefined
      const held = decodeAll(proofs).filter(({ blockNumber }) => blockNumber < ((file ?? open)?.length ?? 0))
      if (file !== undefined) await untilRoom(() => file.overwrite(held))
      else if (open !== undefined && held.length > 0) {
        await open.overwrite(held)
        this.#ahead.bypassed()
        await this.#syncing.request()
      }
      return this.#ingest(log, proofs, end)
    })
  }

  async #ingest(log: LogKey, proofs: readonly Uint8Array[], end: number | undefined): Promise<number> {
    const decoded = decodeAll(proofs)
    const file = this.#blockFiles.get(log)
    const found = file === undefined ? await this.#find(log) : undefined
    const held = (file ?? found)?.length ?? 0
    const run = decoded.filter((proof) => proof.blockNumber >= held)
    const last = run.at(-1)
    if (last === undefined || run.some((proof, i) => proof.blockNumber !== held + i)) return held
    const isLarge = run.some(
      ({ blockNumber, stored }) => blockOf(blockNumber, stored).length >= LARGE_BLOCK_BYTES,
    )
    if (found !== undefined && isLarge) await this.#moveWhileInUse(log) // [large-blocks-written-once]
    if (this.#blockFiles.get(log) || (found === undefined && (isLarge || end !== undefined)))
      return untilRoom(() => this.#ingestIntoFile(log, run, end))
    const open = found ?? (await this.#remember(log, await this.#logs.adopt(keyOf(log), last)))
    while (this.#ahead.isFull) await this.#syncing.request()
    open.ingest(run)
    await this.#write(
      log,
      open,
      proofs.filter((_, i) => decoded[i]!.blockNumber >= held),
    )
    return open.length
  }

  async #ingestIntoFile(log: LogKey, run: readonly Proof[], end: number | undefined): Promise<number> {
    let file = this.#blockFiles.get(log)
    if (file === undefined) {
      verifyProofs(keyOf(log), run.slice(-1)) // Or a peer could have files written for blocks that do not exist.
      file = await this.#blockFiles.create(log, Math.max(end ?? LEAST_ROOM, run.length))
    }
    const { byteLength } = file
    try {
      await file.ingest(run)
      if (end === undefined) this.#blockFiles.written(file)
      else await file.close() // [copy-synced-when-written]
      this.#written(log, file.length, end === undefined ? file.byteLength - byteLength : 0)
      if (end !== undefined && file.length >= end) await file.finish()
    } catch (error) {
      this.#reportIfDamage(error)
    }
    return file.length
  }

  length(log: LogKey): Promise<number> {
    return this.#besideReads(
      log,
      async () => (this.#blockFiles.get(log) ?? (await this.#find(log)))?.length ?? 0,
    )
  }

  size(log: LogKey): Promise<number> {
    return this.#besideReads(log, async () => (await this.#readable(log))?.byteLength ?? 0)
  }

  hash(log: LogKey, length: number): Promise<string> {
    return this.#besideReads(log, async () => {
      const open = await this.#readable(log)
      const held = open?.length ?? 0
      if (!Number.isSafeInteger(length) || length < 0 || length > held)
        throw new NotHeldError(log, length, held)
      return open === undefined ? '' : open.hash(length)
    })
  }

  read(
    log: LogKey,
    from: number,
    to: number,
    maxBytes = Number.POSITIVE_INFINITY,
  ): Promise<readonly Uint8Array[]> {
    return this.#besideReads(log, async () =>
      isRange(from, to) ? ((await (await this.#readable(log, to))?.read(from, to, maxBytes)) ?? []) : [],
    )
  }

  prove(
    log: LogKey,
    from: number,
    to: number,
    maxBytes = Number.POSITIVE_INFINITY,
  ): Promise<readonly Uint8Array[]> {
    return this.#besideReads(log, async () =>
      isRange(from, to) ? ((await (await this.#readable(log))?.prove(from, to, maxBytes)) ?? []) : [],
    )
  }

  async verify(log: LogKey, proofs: readonly Uint8Array[]): Promise<readonly VerifiedBlock[]> {
    this.#assertOpen()
    return verifiedBlocks(log, proofs)
  }

  async sync(): Promise<void> {
    this.#assertOpen()
    await this.#syncing.request()
  }

  async persist(patch: HardStatePatch): Promise<void> {
    this.#assertOpen()
    this.#pending.push(patch)
    await this.#persisting.request()
  }

  moveToFile(log: LogKey, end: number): Promise<MoveOutcome> {
    return this.#moves.take(log, async () => {
      let outcome = await this.#besideReads(log, () => this.#copyStep(log, end))
      if (outcome === 'copied') outcome = await this.#inTurn(log, () => this.#switchToFile(log))
      if (outcome === 'done') await this.#inTurn(log, () => this.#finishFile(log, end))
      return outcome
    })
  }

  async #finishFile(log: LogKey, end: number): Promise<void> {
    this.#signers.delete(log)
    const file = this.#blockFiles.get(log)
    if (file !== undefined && file.length >= end) await file.finish() // [finished-file-is-only-copy]
  }

  /** Writes only the draft, which no read sees [reads-overlap]. */
  async #copyStep(log: LogKey, end: number): Promise<MoveOutcome | 'copied'> {
    this.#new.delete(log)
    const open = this.#blockFiles.get(log) ? undefined : await this.#settled(log)
    if (open === undefined) return 'done'
    if (!(await this.#blockFiles.hasRoomFor(log, open))) {
      await this.#blockFiles.discardDraft(log)
      return 'no room'
    }
    const copying = this.#blockFiles.copyStep(log, open, Math.max(1, end))
    return copying.then((isWhole) => (isWhole ? 'copied' : 'more'), onlyNoRoom)
  }

  async #switchToFile(log: LogKey): Promise<MoveOutcome> {
    const open = await this.#find(log)
    // Since `#copyStep`, the log may have been dropped, or have got blocks that the draft lacks.
    if (open === undefined || this.#blockFiles.draftLength(log) !== open.length) return 'more'
    const file = await this.#blockFiles.commitDraft(log).catch(onlyNoRoom)
    if (file === 'no room') return file
    await this.#leaveCorestore(log, open)
    return 'done'
  }

  drop(log: LogKey): Promise<void> {
    return this.#inTurn(log, async () => {
      this.#new.delete(log)
      this.#signers.delete(log)
      await this.#lengths.remove(log)
      await this.#blockFiles.remove(log)
      const open = await this.#settled(log)
      if (open !== undefined) await this.#leaveCorestore(log, open)
    })
  }

  async #leaveCorestore(log: LogKey, open: OpenLog): Promise<void> {
    const { byteLength } = open
    while (this.#ahead.isFull) await this.#syncing.request()
    this.#ahead.drop(log, open)
    await this.#syncing.request() // [log-drop-before-delete]: or the next start would bring the blocks back
    this.#open.delete(log)
    await this.#logs.remove(open)
    this.#ahead.dropped(log)
    this.#garbage.removed(byteLength)
  }

  async purge(): Promise<void> {
    this.#assertOpen()
    await this.#ahead.renew()
    await this.sync()
    this.#assertOpen()
    await this.#garbage.purge()
  }

  onDamage(listener: (log: LogKey, blockNumber: number) => void): void {
    this.#damaged = listener
    queueMicrotask(() => this.#report(this.#files.unreadable))
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    this.#files.presence?.check(0) // Otherwise the last writes could go into another store's directory.
    await this.#turns.idle()
    await this.#persisting.request().catch(() => {})
    await this.#syncing.request().catch(() => {})
    await this.#guard('Closing failed', () => this.#ahead.finish()).catch(() => {})
    await this.#garbage.idle()
    try {
      await this.#blockFiles.close()
      await this.#ahead.close()
      await this.#lengths.close()
      await this.#journal.close()
      // When rocksdb closes, it deletes and rewrites files by their paths. That would ruin a backup that has taken their place.
      const isReplaced = this.#failure instanceof StoreGoneError && existsSync(this.#logs.walDirectory)
      if (!isReplaced) await this.#logs.close()
      await this.#files.wal.close()
      if (!this.#failure) await this.#writePlace(true)
    } finally {
      await this.#files.presence?.close()
      await this.#files.lock.close()
    }
  }

  async #write(log: LogKey, open: OpenLog, proofs: readonly Uint8Array[]): Promise<void> {
    await this.#ahead.write(log, open, proofs)
    const bytes = proofs.reduce((sum, { byteLength }) => sum + byteLength, 0)
    this.#written(log, open.length, bytes)
  }

  #written(log: LogKey, length: number, unsyncedBytes: number): void {
    this.#lengths.written(log, length)
    this.#files.presence?.changed()
    this.#unsyncedBytes += unsyncedBytes
    if (this.#unsyncedBytes >= MOST_UNSYNCED_BYTES) this.#syncing.request().catch(() => {}) // the next operation reports it [store-fails-for-good]
  }

  #syncBlocks(): Promise<void> {
    this.#unsyncedBytes = 0
    const ahead = this.#ahead.sync()
    const files = this.#blockFiles.sync()
    return files === undefined ? ahead : Promise.all([ahead, files]).then(() => {})
  }

  async #persistPending(): Promise<void> {
    const patches = this.#pending
    this.#pending = []
    if (patches.length === 0) return
    await this.#syncing.request() // [blocks-before-hard-state]
    await this.#journal.append(patches)
    this.#files.presence?.changed()
    this.#lengths.hardStateSynced(this.#journal.version)
  }

  async #replaceCorestore(): Promise<void> {
    const { directory, wal } = this.#files
    const wanted = this.#lengths.logs.filter((log) => this.#blockFiles.get(log) === undefined)
    this.#report(await replaceInUse(directory, this.#logs, wal, wanted))
    // So that damage is not taken for a copy later [damage-is-no-copy].
    await this.#writePlace(false)
  }

  #writePlace(stopped: boolean): Promise<void> {
    const store = this.#journal.table.storeId
    return writePlace(this.#files.directory.path, { store, stopped, marker: this.#logs.marker })
  }

  #reportIfDamage(error: unknown): void {
    if (!(error instanceof DamagedCopyError)) throw error
    this.#damaged(error.log, error.blockNumber)
  }

  #report(unreadable: Unreadable): void {
    for (const [log, blockNumber] of unreadable) this.#damaged(log, blockNumber)
  }

  /** [serial-log-operations], [store-fails-for-good]. */
  async #inTurn<Result>(log: LogKey, work: () => Promise<Result>): Promise<Result> {
    this.#assertOpen()
    return this.#turns.take(log, () => this.#guard('The disk failed', work))
  }

  /** [reads-overlap]. A log that is not open yet needs a turn of its own, or `#find` would open it twice. */
  async #besideReads<Result>(log: LogKey, work: () => Promise<Result>): Promise<Result> {
    if (!this.#open.has(log) && !this.#blockFiles.get(log)) return this.#inTurn(log, work)
    this.#assertOpen()
    return this.#turns.share(log, () => this.#guard('The disk failed', work))
  }

  /** [store-fails-for-good]: refusals go to the caller. Any other error means that the disk failed. */
  async #guard<Result>(what: string, work: () => Promise<Result>): Promise<Result> {
    this.#assertSound()
    try {
      const result = await work()
      this.#assertSound()
      return result
    } catch (error) {
      // A file that has gone with its directory is neither damaged nor a failure of the disk.
      this.#assertSound(0)
      if (error instanceof DamagedCopyError) this.#damaged(error.log, error.blockNumber)
      if (error instanceof StoreError) throw error
      this.#failure ??= new StoreFailedError(what, error)
      throw this.#failure
    }
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw new StoreClosedError()
    if (this.#failure !== undefined) throw this.#failure
  }

  #assertSound(freshMs?: number): void {
    this.#files.presence?.check(freshMs) // [gone-store-answers-nothing]
    if (this.#failure !== undefined) throw this.#failure
  }

  async #find(log: LogKey): Promise<OpenLog | undefined> {
    const open = this.#open.get(log)
    if (open !== undefined) {
      this.#open.delete(log)
      this.#open.set(log, open)
      return open
    }
    if (!isLogKey(log)) return undefined
    const found = await this.#logs.find(keyOf(log))
    if (found === undefined) return undefined
    return this.#remember(log, found)
  }

  async #readable(log: LogKey, length?: number): Promise<BlockFile | OpenLog | undefined> {
    return this.#blockFiles.get(log) ?? this.#settled(log, length)
  }

  /** The log, once hypercore has all its blocks below `length`. */
  async #settled(log: LogKey, length = Number.POSITIVE_INFINITY): Promise<OpenLog | undefined> {
    const open = await this.#find(log)
    if (open !== undefined && open.settledLength < length) await open.settle()
    return open
  }

  /** Puts a log that was created here into the corestore, before its first block. */
  async #begin(log: LogKey): Promise<OpenLog | undefined> {
    const created = this.#new.get(log)
    if (created === undefined) return undefined
    const open = await this.#logs.create(created)
    this.#new.delete(log)
    this.#open.set(log, open)
    return open
  }

  async #remember(log: LogKey, opened: OpenLog): Promise<OpenLog> {
    this.#open.set(log, opened)
    if (this.#open.size > this.#maxOpenLogs) {
      for (const [name, open] of this.#open) {
        if (open.writable || !open.isSettled || this.#turns.busy(name)) continue
        this.#open.delete(name)
        await open.close()
        break
      }
    }
    return opened
  }
}

function onlyNoRoom(error: unknown): 'no room' {
  if (!isNoRoom(error)) throw error
  return 'no room'
}

/** `LogStore.verify`, which needs no store. Throws InvalidProofError. */
export function verifiedBlocks(log: LogKey, proofs: readonly Uint8Array[]): readonly VerifiedBlock[] {
  const decoded = decodeAll(proofs)
  verifyProofs(keyOf(log), decoded)
  return decoded.map(({ blockNumber, stored }) => ({ blockNumber, block: blockOf(blockNumber, stored) }))
}

function decodeAll(proofs: readonly Uint8Array[]): Proof[] {
  if (!Array.isArray(proofs)) throw new InvalidProofError('there is no list of proofs')
  return proofs.map((proof) => decodeProof(proof))
}

function keyOf(log: LogKey): Buffer {
  if (!isLogKey(log)) throw new InvalidProofError('there is no such log key')
  return Buffer.from(log, 'hex')
}

function isRange(from: number, to: number): boolean {
  return Number.isSafeInteger(from) && from >= 0 && to > from
}
