// The newest blocks of all logs of a store, in one file, until hypercore has them. After a crash they are put into
// hypercore before anything is read (replay.ts).
//
// A1 a block is acknowledged when it is in the file. Large blocks go directly to hypercore, and are acknowledged there.
// A2 the file begins anew only when hypercore has all its blocks and has synced them.
// A3 an unreadable entry is the end of the file if a kill or a power failure can explain it: the entry is cut off, or
//    it was written under an earlier start of the operating system and not synced. Anything else is damage, because
//    ignoring it would silently forget acknowledged blocks.
// A4 when a log is dropped, the file says so, and is synced, before the blocks are deleted. Otherwise the next start
//    would bring them back.

import { writevSync } from 'node:fs'
import { type FileHandle, readFile } from 'node:fs/promises'
import type { LogKey } from '../mesh-types.ts'
import { type Entry, entriesBehind, entryAt, entryHeader } from './entries.ts'
import { codeOf, StoreDamagedError } from './errors.ts'
import { replaceFile } from './files.ts'
import { systemBoot } from './system-boot.ts'
import type { WalDisk } from './wal-sync.ts'

const KIND = Buffer.from('AMW1')
const KEY_BYTES = 32

/** A block with its proof. Without a proof, the log was dropped. */
export interface Ahead {
  readonly log: LogKey
  readonly proof?: Buffer
}

export class WriteAheadFile {
  readonly #path: string
  readonly #disk: WalDisk
  #file: FileHandle
  #size: number
  /** Length of the synced part. */
  #synced: number
  /** A write failed, and may have left a part of its entry at the end. */
  #isTorn = false

  private constructor(path: string, disk: WalDisk, file: FileHandle, size: number) {
    this.#path = path
    this.#disk = disk
    this.#file = file
    this.#size = size
    this.#synced = size
  }

  /** Replaces the file by an empty one (A2). */
  static async create(path: string, disk: WalDisk): Promise<WriteAheadFile> {
    const bytes = beginning([])
    return new WriteAheadFile(path, disk, await replaceFile(path, bytes), bytes.byteLength)
  }

  /** In bytes. */
  get size(): number {
    return this.#size
  }

  /** Writes blocks of a log, or, without any, that the log is dropped. The operating system has them when this returns. */
  write(log: LogKey, proofs: readonly Uint8Array[]): void {
    const key = Buffer.from(log, 'hex')
    const entries: Uint8Array[] = []
    for (const payload of proofs.length === 0 ? [[key]] : proofs.map((proof) => [key, proof]))
      entries.push(entryHeader(KIND, this.#synced, payload), ...payload)
    const bytes = entries.reduce((sum, { byteLength }) => sum + byteLength, 0)
    // A shorter entry in its place would leave a rest of the torn one, which the next start would see as damage (A3).
    if (this.#isTorn) throw new Error('the file system did not take what was written before')
    this.#isTorn = true
    const written = writevSync(this.#file.fd, entries, this.#size)
    if (written !== bytes) throw new Error(`the file system took only ${written} of ${bytes} bytes`)
    this.#isTorn = false
    this.#size += bytes
  }

  /** Resolves when all earlier writes survive a power failure. One call at a time, and none during `beginAnew`. */
  async sync(): Promise<void> {
    const size = this.#size
    if (size === this.#synced) return
    if (!(await this.#disk.sync(this.#path))) throw new Error(`${this.#path} is gone`)
    this.#synced = size
  }

  /**
   * The caller has ensured A2. Starts a new file, which only lists the logs that are being dropped. A power failure
   * leaves either the new file or the old one. A file that is truncated and written again could come back as a mixture
   * of both.
   */
  async beginAnew(dropping: Iterable<LogKey>): Promise<void> {
    const bytes = beginning(dropping)
    const old = this.#file
    this.#file = await replaceFile(this.#path, bytes)
    await old.close()
    await this.#disk.release(this.#path)
    await this.#disk.sync(this.#path) // From here on, this file reports errors of the disk.
    this.#size = bytes.byteLength
    this.#synced = bytes.byteLength
  }

  async close(): Promise<void> {
    await this.#disk.release(this.#path)
    await this.#file.close()
  }
}

/** The first entry, which names the present start of the operating system. */
function beginning(dropping: Iterable<LogKey>): Buffer {
  const payloads = [Buffer.from(systemBoot()), ...Array.from(dropping, (log) => Buffer.from(log, 'hex'))]
  return Buffer.concat(payloads.flatMap((payload) => [entryHeader(KIND, 0, [payload]), payload]))
}

/** The content of the file, oldest first. Empty if there is no file. */
export async function readAhead(path: string): Promise<readonly Ahead[]> {
  const bytes = await readFile(path).catch((error: unknown) => {
    if (codeOf(error) === 'ENOENT') return Buffer.alloc(0)
    throw error
  })
  const entries: Entry[] = []
  for (let offset = 0; offset < bytes.byteLength; offset = entries.at(-1)!.end) {
    const entry = entryAt(bytes, KIND, offset)
    if (typeof entry === 'object') {
      entries.push(entry)
      continue
    }
    const isSameBoot = entries[0]?.payload.toString() === systemBoot()
    if (entry === 'bad' && (isSameBoot || wasSynced(bytes, offset)))
      throw new StoreDamagedError(`The newest blocks in ${path} are damaged at byte ${offset}`) // A3
    break
  }
  return entries.slice(1).map(({ payload }) => {
    const log = payload.toString('hex', 0, KEY_BYTES) as LogKey
    return payload.byteLength === KEY_BYTES ? { log } : { log, proof: payload.subarray(KEY_BYTES) }
  })
}

/** The first entry is always synced. For other entries, a later one shows it. */
function wasSynced(bytes: Buffer, offset: number): boolean {
  if (offset === 0) return true
  for (const { number } of entriesBehind(bytes, KIND, offset)) if (number > offset) return true
  return false
}
