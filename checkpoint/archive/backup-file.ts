// A backup file is an archive in one piece: the same objects, one after the other, and a table of them.
//
//     magic · mesh version (format.ts) · objects · table (CBOR: name and size of each) · its length (4 bytes, big endian) · its hash (16 bytes)
//
// The hash at the end shows that the file is complete. All else is vouched for by its manifest, as in any archive.

import { type FileHandle, open } from 'node:fs/promises'
import { FIRST_VERSION } from '../../mesh/versions.ts'
import { formatOf, isReadable, OtherFormat, readMark, versionBytesOf } from '../format.ts'
import { decode, encode } from '../records/codec.ts'
import { count, list, text, tryRead, tuple } from '../shapes.ts'
import { MemoryAllowance } from './allowance.ts'
import {
  type ByteRange,
  MOST_READ_BYTES,
  type ObjectStore,
  type StoredObject,
  WHOLE,
} from './object-store.ts'
import { HASH_BYTES, hashOf } from './parts.ts'
import { type ByteSink, writeWhole } from './whole-file.ts'

/** A backup file of any format begins with it. */
export const BACKUP_MARK = 'ACTOR-MESH BACKUP '
const MAGIC_BYTES = `${BACKUP_MARK}0\n`.length
/** Enough for the magic and the mesh version. */
const START_BYTES = 64
const END_BYTES = 4 + HASH_BYTES

type BackupLine = readonly [name: string, bytes: number]
const table = list(tuple<BackupLine>(text(), count))

/** The file is no backup, or its end is missing. The message is a clause, such as "its end is missing". */
export class NoBackup extends Error {
  override name = 'NoBackup'
}

/** Puts the objects, one at a time and each name once. It cannot read them back. */
type FillBackup = (objects: ObjectStore) => Promise<unknown>

/** Gives `write` the bytes of a backup file, from front to back. Resolves with their number. */
export async function packBackup(write: ByteSink, fill: FillBackup, meshVersion: number): Promise<number> {
  const sizes = new Map<string, number>()
  const refuse = (): Promise<never> =>
    Promise.reject(new Error('a backup can only be added to while it is written'))
  const start = Buffer.concat([
    Buffer.from(`${BACKUP_MARK}${formatOf(meshVersion)}\n`),
    versionBytesOf(meshVersion),
  ])
  await write(start)
  await fill({
    address: 'the backup',
    async put(name, bytes) {
      if (sizes.has(name)) return false
      sizes.set(name, bytes.length)
      await write(bytes)
      return true
    },
    get: refuse,
    list: refuse,
    remove: refuse,
    close: async () => {},
  })
  const lines = encode([...sizes] satisfies BackupLine[])
  const end = Buffer.concat([lines, Buffer.alloc(4), hashOf(lines)])
  end.writeUInt32BE(lines.length, lines.length)
  await write(end)
  return sizes.values().reduce((sum, bytes) => sum + bytes, start.length + end.length)
}

export class BackupFile implements ObjectStore {
  readonly address: string
  readonly #handle: FileHandle
  readonly #places = new Map<string, ByteRange>()
  #size = 0

  private constructor(address: string, handle: FileHandle) {
    this.address = address
    this.#handle = handle
  }

  /** Like {@link packBackup}, into a file that gets its name only when it is complete and synced. */
  static write(name: string, fill: FillBackup, meshVersion = FIRST_VERSION): Promise<number> {
    return writeWhole(name, (write) => packBackup(write, fill, meshVersion))
  }

  /** For reading. Rejects with NoBackup, OtherFormat, or with the error of the file system. */
  static async open(file: string, address = file): Promise<BackupFile> {
    const backup = new BackupFile(address, await open(file, 'r'))
    try {
      await backup.#readTable()
      return backup
    } catch (error) {
      await backup.close()
      throw error
    }
  }

  async #readTable(): Promise<void> {
    const { size } = await this.#handle.stat()
    const start = await this.#read(0, START_BYTES)
    const magic = start.toString('latin1', 0, MAGIC_BYTES)
    const format = new RegExp(`^${BACKUP_MARK}(\\d)\n$`).exec(magic)?.[1]
    if (format === undefined) throw new NoBackup('it is not a backup')
    const damaged = new NoBackup('it is damaged, or its end is missing')
    if (size < MAGIC_BYTES + END_BYTES) throw damaged
    const mark = readMark(Number(format), start.subarray(MAGIC_BYTES))
    if (!isReadable(mark)) throw new OtherFormat(mark.format)
    this.#size = start.length - mark.rest.length
    const end = await this.#read(size - END_BYTES, END_BYTES)
    const from = size - END_BYTES - end.readUInt32BE(0)
    if (from < this.#size || end.readUInt32BE(0) > MOST_READ_BYTES) throw damaged
    const lines = await this.#read(from, end.readUInt32BE(0))
    if (!end.subarray(4).equals(hashOf(lines)) || !new MemoryAllowance().spend(lines)) throw damaged
    for (const [name, length] of tryRead(() => table(decode(lines)), lines) ?? []) this.#add(name, length)
    if (this.#size !== from) throw damaged
  }

  async put(): Promise<boolean> {
    throw new Error('nothing can be added to a backup file')
  }

  async get(name: string, [offset, length] = WHOLE): Promise<Uint8Array | undefined> {
    const place = this.#places.get(name)
    return place && this.#read(place[0] + offset, Math.max(0, Math.min(length, place[1] - offset)))
  }

  async list(prefix: string): Promise<readonly StoredObject[]> {
    const names = [...this.#places.keys()].filter((name) => name.startsWith(prefix))
    return names.sort().map((name) => ({ name, bytes: this.#places.get(name)![1] }))
  }

  async remove(): Promise<void> {
    throw new Error('nothing can be removed from a backup file')
  }

  close(): Promise<void> {
    return this.#handle.close()
  }

  #add(name: string, length: number): void {
    this.#places.set(name, [this.#size, length])
    this.#size += length
  }

  async #read(position: number, length: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafe(length)
    for (let done = 0; done < length;) {
      const { bytesRead } = await this.#handle.read(bytes, done, length - done, position + done)
      if (bytesRead === 0) return bytes.subarray(0, done)
      done += bytesRead
    }
    return bytes
  }
}
