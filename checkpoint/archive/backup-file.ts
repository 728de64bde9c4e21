// A backup file is an archive in one piece: the same objects, one after the other, and a table of them.
//
//     magic · mesh version (format.ts) · objects · table (CBOR: name and size of each) · its length (4 bytes, big endian) · its hash (16 bytes)
//
// The hash at the end shows that the file is complete. All else is vouched for by its manifest, as in any archive.

import { randomBytes } from 'node:crypto'
import { type FileHandle, open, realpath, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { FIRST_VERSION } from '../../mesh/versions.ts'
import { formatOf, isReadable, OtherFormat, readMark, versionBytesOf } from '../format.ts'
import { decode, encode } from '../records/codec.ts'
import { count, list, text, tryRead, tuple } from '../shapes.ts'
import { openFile, renameWhenFree, syncDirectory } from '../store/files.ts'
import { MemoryAllowance } from './allowance.ts'
import {
  type ByteRange,
  MOST_READ_BYTES,
  type ObjectStore,
  type StoredObject,
  WHOLE,
} from './object-store.ts'
import { HASH_BYTES, hashOf } from './parts.ts'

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

export class BackupFile implements ObjectStore {
  readonly address: string
  readonly #handle: FileHandle
  readonly #places = new Map<string, ByteRange>()
  #size = 0

  private constructor(address: string, handle: FileHandle) {
    this.address = address
    this.#handle = handle
  }

  /**
   * Has `fill` put the objects, one at a time. The file gets its name only when it is complete and synced. Resolves with its
   * size in bytes. If several backups are written to the same name at the same time, the last complete one stays.
   */
  static async write(
    name: string,
    fill: (objects: ObjectStore) => Promise<unknown>,
    meshVersion = FIRST_VERSION,
  ): Promise<number> {
    const file = await replaceable(name)
    const begun = `${file}.${randomBytes(4).toString('hex')}.part`
    const handle = await openFile(begun, 'wx+', 0o600)
    try {
      const backup = new BackupFile(name, handle)
      const magic = Buffer.from(`${BACKUP_MARK}${formatOf(meshVersion)}\n`)
      const start = Buffer.concat([magic, versionBytesOf(meshVersion)])
      backup.#size = start.length
      await handle.writeFile(start)
      await fill(backup)
      const lines = encode([...backup.#places].map(([each, [, length]]): BackupLine => [each, length]))
      const end = Buffer.concat([lines, Buffer.alloc(4), hashOf(lines)])
      end.writeUInt32BE(lines.length, lines.length)
      await handle.writeFile(end)
      await handle.sync()
      await handle.close()
      await renameWhenFree(begun, file)
      await syncDirectory(dirname(file))
      return backup.#size + end.length
    } catch (error) {
      await handle.close().catch(() => {})
      await rm(begun, { force: true })
      throw error
    }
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

  async put(name: string, bytes: Uint8Array): Promise<boolean> {
    if (this.#places.has(name)) return false
    this.#add(name, bytes.length)
    await this.#handle.writeFile(bytes)
    return true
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

/** Follows symbolic links to the file, so that they stay. Throws for a device or a directory, which a backup would replace. */
async function replaceable(name: string): Promise<string> {
  const there = await stat(name).catch(() => undefined)
  if (there === undefined) return name
  if (!there.isFile()) throw new Error('it is not a file. Give the name of a new one')
  return realpath(name)
}
