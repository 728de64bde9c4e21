// Makes the writes of rocksdb survive a power failure. rocksdb writes to a log file (WAL) without syncing it, and
// begins a new one at any time, so the bytes of one write can be in any file since the last sync.
//
// - [sync-every-wal] Every WAL is synced, from the highest fully synced one up to the current one, oldest first.
//   Otherwise what was written before a rotation is lost.
// - [sync-wal-directory] The directory is synced when it has a new WAL, because a file without its name is lost.
// - [current-wal-exists] A missing WAL was flushed: rocksdb syncs the tables and its manifest before it deletes one.
//   But the current WAL always exists. If it seems to be missing, we look in the wrong place and must not report a
//   sync.

import { type FileHandle, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { codeOf } from './errors.ts'
import { openToSync, syncDirectory } from './files.ts'
import { untilRoom } from './room.ts'

/** The disk operations of a sync. Tests record them, and discard what was not synced. */
export interface WalDisk {
  list(directory: string): Promise<readonly string[]>
  /** Syncs the data of a file. False if it does not exist. */
  sync(path: string): Promise<boolean>
  syncDirectory(directory: string): Promise<void>
  /** The file needs no more syncs. While it is held open, a deleted file keeps its space. */
  close(path: string): Promise<void>
}

export class WalSync {
  readonly #directory: string
  readonly #currentWal: () => Promise<number>
  readonly #disk: WalDisk
  /** All files with lower numbers are synced, and so is the name of this one. */
  #from = -1

  constructor(directory: string, currentWal: () => Promise<number>, disk: WalDisk = new RealWalDisk()) {
    this.#directory = directory
    this.#currentWal = currentWal
    this.#disk = disk
  }

  async sync(): Promise<void> {
    const current = await this.#currentWal()
    if (current !== this.#from) await this.#syncOlder(current)
    if (!(await this.#disk.sync(this.#path(current))) && (await this.#currentWal()) === current) {
      throw new Error(`rocksdb writes to ${this.#path(current)}, which does not exist`) // [current-wal-exists]
    }
    if (current !== this.#from) {
      await this.#disk.syncDirectory(this.#directory) // [sync-wal-directory]
      if (this.#from >= 0) await this.#disk.close(this.#path(this.#from))
      this.#from = current
    }
  }

  /** Syncs the files before the current one [sync-every-wal]. */
  async #syncOlder(current: number): Promise<void> {
    const numbers = (await this.#disk.list(this.#directory))
      .map(walNumber)
      .filter((number) => number >= Math.max(0, this.#from) && number < current)
      .sort((a, b) => a - b)
    for (const number of numbers) {
      await this.#disk.sync(this.#path(number))
      await this.#disk.close(this.#path(number))
    }
  }

  /** A later sync begins anew, so the directory may have another database by then. */
  async close(): Promise<void> {
    if (this.#from >= 0) await this.#disk.close(this.#path(this.#from))
    this.#from = -1
  }

  #path(number: number): string {
    return join(this.#directory, `${String(number).padStart(6, '0')}.log`)
  }
}

/** -1 for files that are not a WAL. */
function walNumber(name: string): number {
  return /^\d+\.log$/.test(name) ? Number.parseInt(name, 10) : -1
}

/** Keeps the file open between syncs, so that it also reports disk errors from that time. */
export class RealWalDisk implements WalDisk {
  readonly #open = new Map<string, FileHandle>()

  list(directory: string): Promise<readonly string[]> {
    return untilRoom(() => readdir(directory))
  }

  async sync(path: string): Promise<boolean> {
    const handle = this.#open.get(path) ?? (await openOrGone(path))
    if (handle === undefined) return false
    this.#open.set(path, handle)
    await handle.datasync()
    return true
  }

  syncDirectory(directory: string): Promise<void> {
    return syncDirectory(directory)
  }

  async close(path: string): Promise<void> {
    const handle = this.#open.get(path)
    this.#open.delete(path)
    await handle?.close()
  }
}

async function openOrGone(path: string): Promise<FileHandle | undefined> {
  try {
    return await openToSync(path)
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined
    throw error
  }
}
