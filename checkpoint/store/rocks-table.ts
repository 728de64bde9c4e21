// A sorted table in a RocksDB of its own. It is opened at its first use, so a small mesh never pays for it.

import { rm } from 'node:fs/promises'
import RocksDB from 'rocksdb-native'
import { StoreClosedError } from './errors.ts'
import type { Change, Row, SortedTable } from './sorted-table.ts'

/** Two of these can be in memory. The default would take as much as ten thousand actors that are awake. */
const WRITE_BUFFER_BYTES = 8 * 1024 * 1024
/** Rows that one trip to RocksDB's threads brings. */
const ROWS_PER_TRIP = 256

// RocksDB compares bytes. In big-endian UTF-16, that is the order of JavaScript's texts.
const bytesOf = (key: string): Buffer => Buffer.from(key, 'utf16le').swap16()
const keyOf = (bytes: Buffer): string => Buffer.from(bytes).swap16().toString('utf16le')

export class RocksTable implements SortedTable {
  readonly #directory: string
  #db: RocksDB | undefined
  /** Resolves when no former database is being closed or deleted. */
  #isFree: Promise<unknown> = Promise.resolve()
  #isClosed = false

  constructor(directory: string) {
    this.#directory = directory
  }

  async get(keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]> {
    const batch = (await this.#open()).read({ autoDestroy: true })
    const values = Promise.all(keys.map((key) => batch.get(bytesOf(key))))
    batch.tryFlush()
    return (await values).map((value) => value ?? undefined)
  }

  async range(from: string, to: string, limit: number): Promise<readonly Row[]> {
    if (limit === 0) return [] // RocksDB's iterator would never end
    const rows: Row[] = []
    const range = { gte: bytesOf(from), lt: bytesOf(to), limit, capacity: Math.min(limit, ROWS_PER_TRIP) }
    for await (const { key, value } of (await this.#open()).iterator(range)) rows.push([keyOf(key), value])
    return rows
  }

  async write(changes: readonly Change[]): Promise<void> {
    const batch = (await this.#open()).write({ autoDestroy: true })
    for (const [key, value] of changes) {
      if (value === undefined) batch.tryDelete(bytesOf(key))
      else batch.tryPut(bytesOf(key), value)
    }
    await batch.flush()
  }

  async clear(): Promise<void> {
    if (this.#isClosed) throw new StoreClosedError()
    const cleared = this.#shut().then(() => rm(this.#directory, { recursive: true, force: true }))
    this.#isFree = cleared.catch(() => {})
    await cleared
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#shut()
  }

  #shut(): Promise<unknown> {
    const db = this.#db
    this.#db = undefined
    return Promise.allSettled([this.#isFree, db?.close()])
  }

  async #open(): Promise<RocksDB> {
    const isFree = this.#isFree
    await isFree
    if (isFree !== this.#isFree) return this.#open() // it is being cleared by now
    if (this.#isClosed) throw new StoreClosedError()
    this.#db ??= new RocksDB(this.#directory, { writeBufferSize: WRITE_BUFFER_BYTES })
    const db = this.#db
    await db.ready()
    return db
  }
}
