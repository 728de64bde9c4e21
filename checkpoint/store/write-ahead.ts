// The path of new blocks: first into the write-ahead file, and soon after into hypercore, in runs. write-ahead-file.ts
// has the rules.

import type { LogKey } from '../mesh-types.ts'
import type { OpenLog } from './hypercore-logs.ts'
import { RealWalDisk, type WalDisk } from './wal-sync.ts'
import { WriteAheadFile } from './write-ahead-file.ts'

export interface WriteAheadOptions {
  /** Length of the file at which new blocks wait. At half of it, preparations for a new file begin. */
  readonly maxAheadBytes?: number
  readonly walDisk?: WalDisk
}

/** The most that a start after a crash reads again, in a tenth of a second. It also adds to the disk space of a store. */
const MAX_AHEAD_BYTES = 16 * 1024 * 1024
/**
 * A run of this size goes directly into hypercore, and not into the file. That is a little slower, but saves one of four
 * writes for the data that fills disks. Batches of small calls stay below it.
 */
const LARGE_BYTES = 32 * 1024
/** Blocks that arrive within this time go into hypercore together. A run costs as much as dozens of its blocks. */
const SETTLE_AFTER_MS = 1000
/** A run ends earlier at either size, so that hypercore blocks the event loop for only a few milliseconds. */
const RUN_BLOCKS = 128
const RUN_BYTES = 512 * 1024

export class WriteAhead {
  readonly #file: WriteAheadFile
  readonly #syncLogs: () => Promise<void>
  /** Logs with blocks that hypercore does not have yet. */
  readonly #unsettled = new Set<OpenLog>()
  /** Logs that are being removed from hypercore. */
  readonly #dropping = new Set<LogKey>()
  /** Logs that are dropped according to the file. The next start removes what hypercore has of them. */
  #droppedInFile = new Set<LogKey>()
  readonly #maxBytes: number
  /** What was written since the timer was set. */
  #run = { blocks: 0, bytes: 0 }
  #timer: NodeJS.Timeout | undefined
  /** Runs while hypercore syncs most of the file, so that new blocks later wait only for the rest. */
  #preparing: Promise<void> | undefined
  #isPrepared = false
  /** hypercore has unsynced blocks that are not in the file. */
  #isWalBehind = false
  #lastWalSync: Promise<void> = Promise.resolve()

  private constructor(file: WriteAheadFile, syncLogs: () => Promise<void>, maxBytes: number) {
    this.#file = file
    this.#syncLogs = syncLogs
    this.#maxBytes = maxBytes
  }

  /** Call it when hypercore has everything from the file (replay.ts), and has synced it. */
  static async begin(
    path: string,
    syncLogs: () => Promise<void>,
    { walDisk = new RealWalDisk(), maxAheadBytes = MAX_AHEAD_BYTES }: WriteAheadOptions,
  ): Promise<WriteAhead> {
    return new WriteAhead(await WriteAheadFile.create(path, walDisk), syncLogs, maxAheadBytes)
  }

  /** True if nothing may be written before a sync. Callers check it in the turn in which they write. */
  get isFull(): boolean {
    return this.#isPrepared || this.#file.size >= this.#maxBytes
  }

  /** Resolves when the blocks that the log has just taken may be acknowledged [ack-from-write-ahead]. */
  async write(log: LogKey, open: OpenLog, proofs: readonly Uint8Array[]): Promise<void> {
    const bytes = proofs.reduce((sum, { byteLength }) => sum + byteLength, 0)
    if (bytes >= LARGE_BYTES && !this.#droppedInFile.has(log)) {
      await open.settle()
      return this.bypassed()
    }
    const waiting = this.#write(log, proofs)
    this.#unsettled.add(open)
    if (this.#file.size >= this.#maxBytes / 2) this.#preparing ??= this.#prepare()
    this.#run.blocks += proofs.length
    this.#run.bytes += bytes
    if (this.#run.blocks >= RUN_BLOCKS || this.#run.bytes >= RUN_BYTES) this.#endRun()
    else this.#timer ??= setTimeout(() => this.#endRun(), SETTLE_AFTER_MS)
    if (waiting) await waiting
    if (bytes >= LARGE_BYTES) await open.settle() // The caller may free large proofs.
  }

  /** hypercore has blocks that are not in the file, so the next sync must cover its own. */
  bypassed(): void {
    this.#isWalBehind = true
  }

  #endRun(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#run = { blocks: 0, bytes: 0 }
    // Blocks stay here if this fails. Operations that need them in hypercore get the error.
    this.#settle().catch(() => {})
  }

  /** Records that the log is about to be removed. Durable after a sync [log-drop-before-delete]. */
  drop(log: LogKey, open: OpenLog): void {
    void this.#write(log, [])
    this.#dropping.add(log)
    this.#droppedInFile.add(log)
    this.#unsettled.delete(open)
  }

  /** The log was removed. */
  dropped(log: LogKey): void {
    this.#dropping.delete(log)
  }

  /** Resolves when all earlier writes survive a power failure. One call at a time. */
  async sync(): Promise<void> {
    if (this.isFull) return this.#beginAnew()
    if (this.#isWalBehind) {
      this.#isWalBehind = false
      await this.#syncWal()
    }
    await this.#file.sync()
  }

  /** After this and a sync, the file has no block from before. */
  async renew(): Promise<void> {
    this.#preparing ??= this.#prepare()
    const preparing = this.#preparing
    await preparing
    // Set even after a failed preparation, so that the sync reports the error.
    if (this.#preparing === preparing) this.#isPrepared = true
  }

  /** Leaves an empty file, so that the next start has nothing to replay. */
  async finish(): Promise<void> {
    await this.#beginAnew()
  }

  /** Leaves the content of the file as it is. */
  async close(): Promise<void> {
    clearTimeout(this.#timer)
    await this.#file.close()
  }

  /** All writes to the file go through here [truncate-after-sync]. */
  #write(log: LogKey, proofs: readonly Uint8Array[]): Promise<void> | undefined {
    if (this.isFull) throw new Error('a block was written while the write-ahead file begins anew')
    return this.#file.write(log, proofs)
  }

  async #prepare(): Promise<void> {
    try {
      await this.#settle()
      await this.#syncWal()
      this.#isPrepared = true
    } catch {
      // Callers that need the room get the error.
    }
  }

  /** Nothing writes to the file meanwhile, because it is full or the store closes [truncate-after-sync]. */
  async #beginAnew(): Promise<void> {
    await this.#preparing
    await this.#settle()
    const dropping = new Set(this.#dropping) // The sync may miss logs that are removed while it runs.
    await this.#syncWal()
    await this.#file.beginAnew(dropping)
    this.#droppedInFile = dropping
    this.#preparing = undefined
    this.#isPrepared = false
  }

  /**
   * One sync at a time, and none after a failed one: the operating system reports lost bytes only once, so the next
   * sync would succeed without them.
   */
  #syncWal(): Promise<void> {
    this.#lastWalSync = this.#lastWalSync.then(this.#syncLogs)
    return this.#lastWalSync
  }

  async #settle(): Promise<void> {
    await Promise.all(
      [...this.#unsettled].map(async (open) => {
        await open.settle()
        if (open.isSettled) this.#unsettled.delete(open)
      }),
    )
  }
}
