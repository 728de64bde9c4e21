// A sorted table in a RocksDB of its own. It is opened at its first use, so a small mesh never pays for it.
//
// RocksDB's checksums find damage within what it reads. But it takes a short manifest or write-ahead log for the remains
// of a crash, and opens without the writes that were there, even if it has later ones. So the writes form a chain: each
// adds a random token, and deletes the token of the write before it. After a gap, or with files of another table, a second
// token remains, or the mark of the first write is missing. Checking that takes a few reads, however large the table is.

import { randomBytes } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import RocksDB from 'rocksdb-native'
import { StoreClosedError } from './errors.ts'
import { spaceOf } from './room.ts'
import type { SortedTable, TableChange, TableRow } from './sorted-table.ts'

/** Two of these can be in memory. The default would take as much as ten thousand active actors. */
const WRITE_BUFFER_BYTES = 8 * 1024 * 1024
/** Rows that one trip to RocksDB's threads brings. */
const ROWS_PER_TRIP = 256

/** The binding's block cache always takes 32 MiB. Without it, the kernel's page cache has the blocks, and can give them up. */
export const memoryOptions = (writeBufferSize = WRITE_BUFFER_BYTES) => ({
  writeBufferSize,
  blockCache: false,
  tableCacheIndexAndFilterBlocks: false,
})

/** An ordinary compaction spares the last level and most blob files, with the deleted values in them. */
export const REWRITE_ALL = {
  bottommostLevelCompaction: RocksDB.constants.bottommostLevelCompaction.FORCE,
  blobGarbageCollectionPolicy: RocksDB.constants.garbageCollectionPolicy.FORCE,
  blobGarbageCollectionAgeCutoff: 1,
}

/** The size of a database's files of one kind. */
export async function bytesIn(directory: string, extension: string): Promise<number> {
  const names = (await readdir(directory)).filter((name) => name.endsWith(extension))
  const files = await Promise.all(names.map((name) => stat(join(directory, name)).catch(() => undefined)))
  return files.reduce((sum, file) => sum + (file?.size ?? 0), 0)
}

/**
 * Ask before a manual compaction. Once any compaction has had no room, RocksDB refuses those that may not fit, with a status
 * that has no message. rocksdb-native 3.18 crashes the process on that. A database that was just opened refuses none.
 */
export async function needsReopening(directory: string): Promise<boolean> {
  const { freeBytes } = await spaceOf(directory)
  return freeBytes < 2 * (await bytesIn(directory, '.sst')) + WRITE_BUFFER_BYTES
}

// The first byte of each key says what it is.
const FIRST_WRITE = Buffer.of(1)
const LAST_TOKEN = Buffer.of(2)
const TOKENS = Buffer.of(3)
const ROWS = Buffer.of(4)
const TOKEN_BYTES = 16
const PRESENT = Buffer.of(1)

// RocksDB compares bytes. In big-endian UTF-16, that is the order of JavaScript's texts.
const bytesOf = (key: string): Buffer => Buffer.concat([ROWS, Buffer.from(key, 'utf16le').swap16()])
const keyOf = (bytes: Buffer): string => Buffer.from(bytes.subarray(ROWS.length)).swap16().toString('utf16le')

interface Opened {
  readonly db: RocksDB
  /** The token of the last write, once it is done. Rejects for good if the chain is broken, or a write has failed. */
  token: Promise<Buffer | undefined>
  readonly checked: Promise<unknown>
}

export class RocksTable implements SortedTable {
  readonly #directory: string
  readonly #writeBufferBytes: number | undefined
  #opened: Opened | undefined
  /** Resolves when no former database is being closed or deleted. */
  #isFree: Promise<unknown> = Promise.resolve()
  readonly #running = new Set<Promise<unknown>>()
  #isClosed = false

  constructor(directory: string, writeBufferBytes?: number) {
    this.#writeBufferBytes = writeBufferBytes
    this.#directory = directory
  }

  get(keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#use(async ({ db }) => {
      const batch = db.read({ autoDestroy: true })
      const values = Promise.all(keys.map((key) => batch.get(bytesOf(key))))
      batch.tryFlush()
      return (await values).map((value) => value ?? undefined)
    })
  }

  async range(from: string, to: string, limit: number, reverse = false): Promise<readonly TableRow[]> {
    if (limit === 0) return [] // RocksDB's iterator would never end
    const rows: TableRow[] = []
    const range = {
      gte: bytesOf(from),
      lt: bytesOf(to),
      limit,
      reverse,
      capacity: Math.min(limit, ROWS_PER_TRIP),
    }
    await this.#use(async ({ db }) => {
      for await (const { key, value } of db.iterator(range)) rows.push([keyOf(key), value])
    })
    return rows
  }

  async count(from: string, to: string, enough = Number.POSITIVE_INFINITY): Promise<number> {
    const range = {
      gte: bytesOf(from),
      lt: bytesOf(to),
      limit: enough,
      capacity: Math.min(enough, ROWS_PER_TRIP),
      values: false,
    }
    let count = 0
    await this.#use(async ({ db }) => {
      for await (const _ of db.iterator(range)) count++
    })
    return count
  }

  async write(changes: readonly TableChange[]): Promise<void> {
    await this.#use((opened) => {
      opened.token = opened.token.then((before) => writeAfter(opened.db, before, changes))
      return opened.token
    })
  }

  /** RocksDB's manifest has the first and last key of each former file, until the database is opened again. */
  async purge(): Promise<void> {
    if (await this.#use(() => needsReopening(this.#directory))) await this.#closeUntilNextUse()
    await this.#use(async ({ db }) => {
      await db.flush()
      await db.compactRange(REWRITE_ALL)
    })
    await this.#closeUntilNextUse()
    await this.#use(({ checked }) => checked)
    // Its diagnostic log names the keys at which a large compaction has paused.
    for (const name of await readdir(this.#directory))
      if (name.startsWith('LOG.old')) await rm(join(this.#directory, name), { force: true })
  }

  async #closeUntilNextUse(): Promise<void> {
    const closed = Promise.allSettled([this.#isFree, ...this.#running]).then(async () => {
      await this.#opened?.token // No write may follow one that has failed.
      await this.#closeDatabase()
    })
    this.#isFree = closed.catch(() => {})
    await closed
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
    return Promise.allSettled([this.#isFree, this.#closeDatabase()])
  }

  async #closeDatabase(): Promise<void> {
    const db = this.#opened?.db
    this.#opened = undefined
    await db?.close()
  }

  async #use<Result>(work: (opened: Opened) => Promise<Result>): Promise<Result> {
    const isFree = this.#isFree
    await isFree
    if (isFree !== this.#isFree) return this.#use(work) // it is being cleared or opened again by now
    if (this.#isClosed) throw new StoreClosedError()
    this.#opened ??= open(this.#directory, this.#writeBufferBytes)
    const opened = this.#opened
    const running = opened.checked.then(() => work(opened))
    this.#running.add(running)
    return running.finally(() => this.#running.delete(running))
  }
}

function open(directory: string, writeBufferBytes: number | undefined): Opened {
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 }) // RocksDB would let other users read it.
  } catch {} // RocksDB fails for the same reason, and reports it.
  const db = new RocksDB(directory, memoryOptions(writeBufferBytes))
  const token = lastToken(db)
  return { db, token, checked: token }
}

/** Undefined if the table is empty. Rejects if the chain is broken. */
async function lastToken(db: RocksDB): Promise<Buffer | undefined> {
  await db.ready()
  const last = await db.get(LAST_TOKEN)
  const expected = last === null ? [] : [FIRST_WRITE, LAST_TOKEN, last]
  const limit = expected.length + 1
  const found: Buffer[] = []
  for await (const { key } of db.iterator({ ...(last && { lt: ROWS }), limit, capacity: limit }))
    found.push(key)
  if (found.length !== expected.length || found.some((key, n) => !key.equals(expected[n]!)))
    throw new Error('some of its files are cut short, missing, or from another time or peer')
  return last ?? undefined
}

/** Resolves with the new token. */
async function writeAfter(
  db: RocksDB,
  before: Buffer | undefined,
  changes: readonly TableChange[],
): Promise<Buffer> {
  const batch = db.write({ autoDestroy: true })
  for (const [key, value] of changes) {
    if (value === undefined) batch.tryDelete(bytesOf(key))
    else batch.tryPut(bytesOf(key), value)
  }
  const token = Buffer.concat([TOKENS, randomBytes(TOKEN_BYTES)])
  if (before === undefined) batch.tryPut(FIRST_WRITE, PRESENT)
  else batch.tryDelete(before)
  batch.tryPut(token, PRESENT)
  batch.tryPut(LAST_TOKEN, token)
  await batch.flush()
  return token
}
