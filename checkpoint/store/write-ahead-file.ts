// The newest blocks of all logs of a store, in one file, until hypercore has them. After a crash they are put into
// hypercore before anything is read (replay.ts).
//
// - [ack-from-write-ahead] A block is acknowledged when it is in the file. Large blocks go directly to hypercore, and
//   are acknowledged there.
// - [truncate-after-sync] The file begins anew only when hypercore has all its blocks and has synced them. Otherwise a
//   power failure loses synced blocks.
// - [read-past-bad-entry] All readable entries count, also those behind an unreadable one. The file alone cannot tell a
//   torn end from a damaged one: lengths-file.ts knows whether acknowledged blocks are missing.
// - [log-drop-before-delete] When a log is dropped, the file says so, and is synced, before the blocks are deleted.
//   Otherwise the next start would bring them back.

import { writevSync } from 'node:fs'
import type { FileHandle } from 'node:fs/promises'
import type { LogKey } from '../mesh-types.ts'
import { assertNotFreed } from '../owned-bytes.ts'
import { entriesBehind, entryAt, entryHeader, HEADER_BYTES } from './entries.ts'
import { readIfThere, replaceFile, writeAll } from './files.ts'
import { isNoRoom, untilRoom } from './room.ts'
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
  /** The last of the writes that wait for room [write-awaits-room]. It stays if one has failed. */
  #waiting: Promise<void> | undefined

  private constructor(path: string, disk: WalDisk, file: FileHandle, size: number) {
    this.#path = path
    this.#disk = disk
    this.#file = file
    this.#size = size
    this.#synced = size
  }

  /** Replaces the file by an empty one [truncate-after-sync]. */
  static async create(path: string, disk: WalDisk): Promise<WriteAheadFile> {
    const bytes = beginning([])
    return new WriteAheadFile(path, disk, await replaceFile(path, bytes), bytes.byteLength)
  }

  /** In bytes. */
  get size(): number {
    return this.#size
  }

  /** Writes blocks of a log, or, without any, that the log is dropped. Undefined if the operating system has them already. */
  write(log: LogKey, proofs: readonly Uint8Array[]): Promise<void> | undefined {
    for (const proof of proofs) assertNotFreed(proof)
    const key = Buffer.from(log, 'hex')
    const entries: Uint8Array[] = []
    for (const payload of proofs.length === 0 ? [[key]] : proofs.map((proof) => [key, proof]))
      entries.push(entryHeader(KIND, 0, payload), ...payload)
    const bytes = entries.reduce((sum, { byteLength }) => sum + byteLength, 0)
    const position = this.#size
    // Behind a torn entry, the next start would report this one as damage.
    const written = this.#waiting === undefined ? this.#writeNow(entries) : 0
    this.#size += bytes
    if (written === bytes) return undefined
    const rest = Buffer.concat(entries).subarray(written)
    const waiting = Promise.resolve(this.#waiting).then(async () => {
      await untilRoom(() => writeAll(this.#file, rest, position + written))
      if (this.#waiting === waiting) this.#waiting = undefined
    })
    waiting.catch(() => {}) // The next sync reports it, too.
    this.#waiting = waiting
    return waiting
  }

  #writeNow(entries: readonly Uint8Array[]): number {
    try {
      return writevSync(this.#file.fd, entries, this.#size)
    } catch (error) {
      if (!isNoRoom(error)) throw error
      return 0
    }
  }

  /** Resolves when all earlier writes survive a power failure. One call at a time, and none during `beginAnew`. */
  async sync(): Promise<void> {
    const size = this.#size
    if (size === this.#synced) return
    if (this.#waiting) await this.#waiting
    if (!(await this.#disk.sync(this.#path))) throw new Error(`${this.#path} is gone`)
    this.#synced = size
  }

  /**
   * The caller has ensured [truncate-after-sync]. Starts a new file, which only lists the logs that are being dropped.
   * A power failure leaves either the new file or the old one. A file that is truncated and written again could come
   * back as a mixture of both.
   */
  async beginAnew(dropping: Iterable<LogKey>): Promise<void> {
    const bytes = beginning(dropping)
    await this.#waiting
    await this.close()
    this.#file = await replaceFile(this.#path, bytes)
    await this.#disk.sync(this.#path) // From here on, this file reports errors of the disk.
    this.#size = bytes.byteLength
    this.#synced = bytes.byteLength
  }

  async close(): Promise<void> {
    await this.#disk.close(this.#path)
    await this.#file.close()
  }
}

function beginning(dropping: Iterable<LogKey>): Buffer {
  const keys = Array.from(dropping, (log) => Buffer.from(log, 'hex'))
  return Buffer.concat(keys.flatMap((key) => [entryHeader(KIND, 0, [key]), key]))
}

export interface AheadContent {
  /** Oldest first. */
  readonly blocks: readonly Ahead[]
  /** What is wrong with the file, if anything. A kill can leave it `cut`, a power failure also `bad`. */
  readonly flaw: 'missing' | 'cut' | 'bad' | undefined
}

export async function readAhead(path: string): Promise<AheadContent> {
  const bytes = await readIfThere(path)
  if (bytes === undefined) return { blocks: [], flaw: 'missing' }
  const blocks: Ahead[] = []
  /** The end of the entries that have no gap between them. */
  let sound = 0
  for (const { payload, end } of entriesBehind(bytes, KIND, 0)) {
    if (end === sound + HEADER_BYTES + payload.byteLength) sound = end
    if (payload.byteLength < KEY_BYTES) continue
    const log = payload.toString('hex', 0, KEY_BYTES) as LogKey
    blocks.push(payload.byteLength === KEY_BYTES ? { log } : { log, proof: payload.subarray(KEY_BYTES) })
  }
  if (sound === bytes.byteLength) return { blocks, flaw: undefined }
  return { blocks, flaw: entryAt(bytes, KIND, sound) === 'cut' ? 'cut' : 'bad' }
}
