// How many blocks each log must have. The numbers are kept apart from the blocks, so that the store notices when a
// damaged file has lost some: rocksdb and the write-ahead file both take damage for their end.
//
// - [length-before-ack] A length is with the operating system before its blocks are acknowledged. Otherwise a killed
//   peer with a damaged file forgets blocks unnoticed.
// - [length-after-sync] A length is written after a sync has covered that many blocks. This file is synced shortly
//   after, so that no call waits for a second sync.
// - [drop-length-first] A log's length is durably removed before its blocks are. Otherwise a dropped log looks like a
//   lost one.
// - [length-damage-detected] Damage to this file is noticed. Records are changed in place, and none crosses a sector,
//   so a crash tears none. The header counts only records that were synced.
//
// A record has 64 bytes: a log's key (32), a number (6, big endian), zeros, and a CRC-32 (4). The number is the log's
// length. A free record has zeros for both. The first record has no key, and two numbers: that of the records, and the
// version of the hard state.

import { writeSync } from 'node:fs'
import type { FileHandle } from 'node:fs/promises'
import { crc32 } from 'node:zlib'
import type { LogKey } from '../mesh-types.ts'
import { readIfThere, replaceFile } from './files.ts'
import { isNoRoom, untilRoom } from './room.ts'
import { SharedRun } from './shared-run.ts'

const RECORD_BYTES = 64
const NAME_BYTES = 32
const NUMBER_BYTES = 6
const CHECKED_BYTES = RECORD_BYTES - 4
const NO_KEY = Buffer.alloc(NAME_BYTES)
/** Blocks that were synced within this time before a power failure could be damaged unnoticed. */
const SYNC_AFTER_MS = 100

/** What a store must have when it opens. */
export interface PromisedLengths {
  readonly lengths: ReadonlyMap<LogKey, number>
  readonly hardStateVersion: number
  /** False if the file is damaged or missing. Then the store may have promised more. */
  readonly isComplete: boolean
}

interface LengthSlot {
  readonly position: number
  readonly key: Buffer
  written: number
}

export class LengthsFile {
  readonly #file: FileHandle
  readonly #slots: Map<LogKey, LengthSlot>
  readonly #free: number[] = []
  readonly #unsynced = new Set<LengthSlot>()
  /** Records that wait for room, by position [write-awaits-room]. */
  readonly #unwritten = new Map<number, Buffer>()
  readonly #syncing = new SharedRun(() => this.#sync())
  #records: number
  #syncedRecords: number
  #hardStateVersion: number
  #timer: NodeJS.Timeout | undefined
  /** A sync failed. The operating system reports that only once. */
  #failure: unknown

  private constructor(file: FileHandle, slots: Map<LogKey, LengthSlot>, hardStateVersion: number) {
    this.#file = file
    this.#slots = slots
    this.#records = slots.size + 1
    this.#syncedRecords = this.#records
    this.#hardStateVersion = hardStateVersion
  }

  /** Replaces the file. These blocks and this version of the hard state must be synced. */
  static async create(
    path: string,
    lengths: ReadonlyMap<LogKey, number>,
    hardStateVersion: number,
  ): Promise<LengthsFile> {
    const slots = new Map<LogKey, LengthSlot>()
    const records = [record(NO_KEY, lengths.size + 1, hardStateVersion)]
    for (const [log, length] of lengths) {
      const key = Buffer.from(log, 'hex')
      slots.set(log, { position: records.length, key, written: length })
      records.push(record(key, length))
    }
    return new LengthsFile(await replaceFile(path, Buffer.concat(records)), slots, hardStateVersion)
  }

  /** All logs that have blocks. */
  get logs(): readonly LogKey[] {
    return [...this.#slots].filter(([, { written }]) => written > 0).map(([log]) => log)
  }

  /** The operating system has that many blocks of the log. The next sync covers them. */
  written(log: LogKey, length: number): void {
    const slot = this.#slots.get(log) ?? this.#newSlot(log)
    slot.written = length
    this.#unsynced.add(slot)
  }

  /**
   * Runs a sync of the blocks, and then records what it has covered [length-before-ack], [length-after-sync]. One call
   * at a time.
   */
  async covering(sync: () => Promise<void>): Promise<void> {
    const covered = Array.from(this.#unsynced, (slot) => ({ slot, length: slot.written }))
    await sync()
    for (const { slot, length } of covered) {
      if (!this.#unsynced.has(slot)) continue // It was removed meanwhile.
      if (slot.written === length) this.#unsynced.delete(slot)
      this.#write(slot.position, record(slot.key, length))
      this.#syncSoon()
    }
    if (this.#unwritten.size > 0) await untilRoom(() => this.#flush())
  }

  /** This version of the hard state is synced. */
  hardStateSynced(version: number): void {
    this.#hardStateVersion = version
    this.#writeHeader()
    this.#syncSoon()
  }

  /** Resolves when the blocks of the log may be deleted [drop-length-first]. */
  async remove(log: LogKey): Promise<void> {
    const slot = this.#slots.get(log)
    if (slot === undefined) return
    this.#slots.delete(log)
    this.#unsynced.delete(slot)
    this.#write(slot.position, record(NO_KEY, 0))
    this.#free.push(slot.position)
    await this.#syncing.request() // [drop-length-first]
  }

  async close(): Promise<void> {
    clearTimeout(this.#timer)
    await this.#syncing.request().catch(() => {}) // Lower numbers are true as well.
    await this.#file.close()
  }

  #newSlot(log: LogKey): LengthSlot {
    const position = this.#free.pop() ?? this.#records++
    const slot = { position, key: Buffer.from(log, 'hex'), written: 0 }
    this.#slots.set(log, slot)
    this.#write(position, record(slot.key, 0)) // [length-damage-detected]: the header counts it after the next sync of this file
    return slot
  }

  #syncSoon(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      this.#syncing.request().catch(() => {}) // The next write reports it.
    }, SYNC_AFTER_MS)
  }

  async #sync(): Promise<void> {
    const records = this.#records
    if (this.#unwritten.size > 0) await untilRoom(() => this.#flush())
    await this.#file.datasync().catch((error: unknown) => {
      this.#failure ??= error
    })
    if (this.#failure !== undefined) throw this.#failure
    if (records === this.#syncedRecords) return
    this.#syncedRecords = records // [length-damage-detected]
    this.#writeHeader()
  }

  #writeHeader(): void {
    this.#write(0, record(NO_KEY, this.#syncedRecords, this.#hardStateVersion))
  }

  #write(position: number, bytes: Buffer): void {
    if (this.#failure !== undefined) throw this.#failure
    this.#unwritten.set(position, bytes)
    try {
      this.#flush()
    } catch (error) {
      if (!isNoRoom(error)) throw error
    }
  }

  #flush(): void {
    for (const [position, bytes] of this.#unwritten) {
      const written = writeSync(this.#file.fd, bytes, 0, RECORD_BYTES, position * RECORD_BYTES)
      if (written !== RECORD_BYTES) throw new Error(`the file system took only ${written} bytes of a length`)
      this.#unwritten.delete(position)
    }
  }
}

/** Takes all sound records of the file, whatever its content. */
export async function readPromised(path: string): Promise<PromisedLengths> {
  const bytes = (await readIfThere(path)) ?? Buffer.alloc(0)
  const header = recordAt(bytes, 0)
  const [records, hardStateVersion] = header?.numbers ?? [1, 0]
  const lengths = new Map<LogKey, number>()
  let isComplete = header !== undefined && bytes.byteLength >= records * RECORD_BYTES // [length-damage-detected]
  for (let position = 1; position * RECORD_BYTES < bytes.byteLength; position++) {
    const found = recordAt(bytes, position)
    if (found === undefined) isComplete &&= position >= records
    else if (!found.name.equals(NO_KEY)) lengths.set(found.name.toString('hex') as LogKey, found.numbers[0])
  }
  return { lengths, hardStateVersion, isComplete }
}

function record(name: Buffer, first: number, second = 0): Buffer {
  const bytes = Buffer.allocUnsafe(RECORD_BYTES).fill(0)
  name.copy(bytes)
  bytes.writeUIntBE(first, NAME_BYTES, NUMBER_BYTES)
  bytes.writeUIntBE(second, NAME_BYTES + NUMBER_BYTES, NUMBER_BYTES)
  bytes.writeUInt32BE(crc32(bytes.subarray(0, CHECKED_BYTES)), CHECKED_BYTES)
  return bytes
}

/** Undefined if the record is cut off, or its checksum is wrong. */
function recordAt(file: Buffer, position: number): { name: Buffer; numbers: [number, number] } | undefined {
  const bytes = file.subarray(position * RECORD_BYTES, (position + 1) * RECORD_BYTES)
  if (bytes.byteLength < RECORD_BYTES) return undefined
  if (bytes.readUInt32BE(CHECKED_BYTES) !== crc32(bytes.subarray(0, CHECKED_BYTES))) return undefined
  const numberAt = (offset: number) => bytes.readUIntBE(offset, NUMBER_BYTES)
  return {
    name: bytes.subarray(0, NAME_BYTES),
    numbers: [numberAt(NAME_BYTES), numberAt(NAME_BYTES + NUMBER_BYTES)],
  }
}
