// The facts on disk: one file of entries with checksums. The first entry is a snapshot, later ones are patches. At
// every open, and when the file has grown past a limit, a new file with one snapshot replaces it.
//
// F1 an entry is synced before it is acknowledged and before the next one is written, so only the last one can be torn.
// F2 a bad entry with a good one after it is damage, never a torn end. Ignoring it would silently forget promises.
// F3 a new file replaces the old one only after it was synced.

import { type FileHandle, readFile } from 'node:fs/promises'
import type { FactsPatch, StoreFacts } from '../mesh-types.ts'
import { entriesBehind, entryAt, entryHeader } from './entries.ts'
import { reasonOf, StoreDamagedError } from './errors.ts'
import { decodeFactsEntry, encodeFactsEntry, type FactsEntry, FactsTable } from './facts.ts'
import { replaceFile, writeAll } from './files.ts'

/** The digit is the format of the whole store, including the blocks in its logs. */
const MAGIC = Buffer.from('AMF2')
const OLDER_MAGIC = Buffer.from('AMF1')
/** A rewrite costs as much as its snapshot. With this factor, rewrites cost a quarter as much as the patches. */
const REWRITE_FACTOR = 4
const REWRITE_MIN_BYTES = 4 * 1024 * 1024

export class FactsJournal {
  readonly #path: string
  readonly #table: FactsTable
  readonly #rewriteMinBytes: number
  #file: FileHandle
  #size: number
  #snapshotSize: number
  #sequence = 1

  private constructor(
    path: string,
    table: FactsTable,
    file: FileHandle,
    size: number,
    rewriteMinBytes: number,
  ) {
    this.#path = path
    this.#table = table
    this.#file = file
    this.#size = size
    this.#snapshotSize = size
    this.#rewriteMinBytes = rewriteMinBytes
  }

  static async create(
    path: string,
    facts: StoreFacts,
    rewriteMinBytes = REWRITE_MIN_BYTES,
  ): Promise<FactsJournal> {
    const bytes = frame(0, { kind: 'snapshot', facts })
    return new FactsJournal(
      path,
      new FactsTable(facts),
      await replaceFile(path, bytes),
      bytes.byteLength,
      rewriteMinBytes,
    )
  }

  static async open(path: string, rewriteMinBytes = REWRITE_MIN_BYTES): Promise<FactsJournal> {
    return FactsJournal.create(path, await FactsJournal.read(path), rewriteMinBytes)
  }

  static async read(path: string): Promise<StoreFacts> {
    return readFacts(await readFile(path), path)
  }

  get table(): FactsTable {
    return this.#table
  }

  /** Resolves when all these patches are durable. */
  async append(patches: readonly FactsPatch[]): Promise<void> {
    for (const patch of patches) this.#table.apply(patch)
    if (this.#size > Math.max(this.#rewriteMinBytes, REWRITE_FACTOR * this.#snapshotSize))
      return this.#rewrite()
    const bytes = frame(this.#sequence, { kind: 'patches', patches })
    await writeAll(this.#file, bytes, this.#size)
    await this.#file.datasync()
    this.#size += bytes.byteLength
    this.#sequence += 1
  }

  async close(): Promise<void> {
    await this.#file.close()
  }

  async #rewrite(): Promise<void> {
    const bytes = frame(0, { kind: 'snapshot', facts: this.#table.snapshot() })
    const old = this.#file
    this.#file = await replaceFile(this.#path, bytes)
    this.#size = bytes.byteLength
    this.#snapshotSize = bytes.byteLength
    this.#sequence = 1
    await old.close()
  }
}

/** False for a file that is missing or damaged. */
export async function hasOlderFormat(path: string): Promise<boolean> {
  const bytes = await readFile(path).catch(() => Buffer.alloc(0))
  return typeof entryAt(bytes, OLDER_MAGIC, 0) !== 'string'
}

function frame(sequence: number, entry: FactsEntry): Buffer {
  const payload = encodeFactsEntry(entry)
  return Buffer.concat([entryHeader(MAGIC, sequence, [payload]), payload])
}

/** The entry at `offset` and its end; undefined if it is cut off or a checksum is wrong. */
function factsAt(
  bytes: Buffer,
  offset: number,
): { sequence: number; entry: FactsEntry; end: number } | undefined {
  const found = entryAt(bytes, MAGIC, offset)
  if (typeof found === 'string') return undefined
  const entry = decodeFactsEntry(found.payload)
  return entry === undefined ? undefined : { sequence: found.number, entry, end: found.end }
}

function readFacts(bytes: Buffer, path: string): StoreFacts {
  const first = factsAt(bytes, 0)
  if (first === undefined || first.entry.kind !== 'snapshot') {
    throw new StoreDamagedError(`The facts in ${path} don't begin with a readable snapshot`)
  }
  const table = new FactsTable(first.entry.facts)
  let offset = first.end
  for (let sequence = 1; offset < bytes.byteLength; sequence += 1) {
    const next = factsAt(bytes, offset)
    if (next === undefined || next.sequence !== sequence || next.entry.kind !== 'patches') {
      refuseDamage(bytes, offset, path)
      break
    }
    applyAll(table, next.entry.patches, path)
    offset = next.end
  }
  return table.snapshot()
}

function applyAll(table: FactsTable, patches: readonly FactsPatch[], path: string): void {
  try {
    for (const patch of patches) table.apply(patch)
  } catch (error) {
    throw new StoreDamagedError(`An entry of ${path} is not a change of facts (${reasonOf(error)})`, error)
  }
}

/** Throws unless the unreadable bytes at `offset` are the torn end of the file (F2). */
function refuseDamage(bytes: Buffer, offset: number, path: string): void {
  for (const { payload } of entriesBehind(bytes, MAGIC, offset)) {
    if (decodeFactsEntry(payload) !== undefined) {
      throw new StoreDamagedError(
        `The facts in ${path} are damaged at byte ${offset}, with readable entries behind it`,
      )
    }
  }
}
