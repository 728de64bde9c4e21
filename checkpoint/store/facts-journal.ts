// The facts on disk: two equal files of entries with checksums. The first entry is a snapshot, later ones are patches,
// and each has the next version. At every open, and when the files have grown past a limit, new files with one snapshot
// replace them.
//
// F1 an entry is synced in both files before it is acknowledged and before the next one is written, so only the last
//    one can be torn, and either file is enough.
// F2 the newer file counts. If anything shows that there was a still newer version, the store is damaged. Going on
//    would silently forget promises.
// F3 a new file replaces the old one only after it was synced.

import { type FileHandle, readFile } from 'node:fs/promises'
import type { FactsPatch, StoreFacts } from '../mesh-types.ts'
import { entriesBehind, entryAt, entryHeader } from './entries.ts'
import { StoreDamagedError } from './errors.ts'
import { decodeFactsEntry, encodeFactsEntry, type FactsEntry, FactsTable } from './facts.ts'
import { readIfThere, replaceFile, writeAll } from './files.ts'

/** The digit is the format of the whole store, including the blocks in its logs. */
const MAGIC = Buffer.from('AMF2')
const OLDER_MAGIC = Buffer.from('AMF1')
/** A rewrite costs as much as its snapshot. With this factor, rewrites cost a quarter as much as the patches. */
const REWRITE_FACTOR = 4
const REWRITE_MIN_BYTES = 4 * 1024 * 1024

export interface VersionedFacts {
  readonly facts: StoreFacts
  readonly version: number
}

export interface FoundFacts extends VersionedFacts {
  /** Files that lack more than a crash can explain. */
  readonly damaged: readonly string[]
}

export class FactsJournal {
  readonly table: FactsTable
  readonly #paths: readonly string[]
  #files: readonly FileHandle[] = []
  #size = 0
  #snapshotSize = 0
  #version: number

  private constructor(paths: readonly string[], { facts, version }: VersionedFacts) {
    this.#paths = paths
    this.table = new FactsTable(facts)
    this.#version = version
  }

  /** Replaces the files. */
  static async create(paths: readonly string[], content: VersionedFacts): Promise<FactsJournal> {
    const journal = new FactsJournal(paths, content)
    await journal.#rewrite()
    return journal
  }

  /** Counts the entries of patches since the store was made. */
  get version(): number {
    return this.#version
  }

  /** Resolves when all these patches are durable. */
  async append(patches: readonly FactsPatch[]): Promise<void> {
    for (const patch of patches) this.table.apply(patch)
    this.#version += 1
    if (this.#size > Math.max(REWRITE_MIN_BYTES, REWRITE_FACTOR * this.#snapshotSize)) return this.#rewrite()
    const bytes = frame(this.#version, { kind: 'patches', patches })
    await Promise.all(
      this.#files.map(async (file) => {
        await writeAll(file, bytes, this.#size)
        await file.datasync()
      }),
    )
    this.#size += bytes.byteLength
  }

  async close(): Promise<void> {
    for (const file of this.#files) await file.close()
  }

  async #rewrite(): Promise<void> {
    const bytes = frame(this.#version, { kind: 'snapshot', facts: this.table.snapshot() })
    const results = await Promise.allSettled(this.#paths.map((path) => replaceFile(path, bytes)))
    await this.close()
    this.#files = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
    for (const result of results) {
      if (result.status === 'fulfilled') continue
      await this.close()
      throw result.reason
    }
    this.#size = bytes.byteLength
    this.#snapshotSize = bytes.byteLength
  }
}

/**
 * The newest facts in these files. `acknowledged` is a version that all of them are known to have had. Throws
 * {@link StoreDamagedError} (F2).
 */
export async function readFacts(paths: readonly string[], acknowledged: number): Promise<FoundFacts> {
  const files = await Promise.all(
    paths.map(async (path) => ({ path, ...readOne((await readIfThere(path)) ?? Buffer.alloc(0)) })),
  )
  const { facts, version } = files.reduce((one, other) => (other.version > one.version ? other : one))
  if (facts === undefined || version < Math.max(acknowledged, ...files.map(({ seen }) => seen)))
    throw new StoreDamagedError(`The facts in ${paths.join(' and in ')} are damaged`)
  const least = Math.max(acknowledged, version - 1) // A crash can come between the writes to the two files.
  return { facts, version, damaged: files.filter((file) => file.version < least).map(({ path }) => path) }
}

/** False for a file that is missing or damaged. */
export async function hasOlderFormat(path: string): Promise<boolean> {
  const bytes = await readFile(path).catch(() => Buffer.alloc(0))
  return typeof entryAt(bytes, OLDER_MAGIC, 0) !== 'string'
}

function frame(version: number, entry: FactsEntry): Buffer {
  const payload = encodeFactsEntry(entry)
  return Buffer.concat([entryHeader(MAGIC, version, [payload]), payload])
}

/** The facts up to the first bad entry, with version -1 if there are none. `seen` is the highest version behind it. */
function readOne(bytes: Buffer): { facts: StoreFacts | undefined; version: number; seen: number } {
  let table: FactsTable | undefined
  let version = -1
  let offset = 0
  for (;;) {
    const found = entryAt(bytes, MAGIC, offset)
    if (typeof found === 'string') break
    const entry = decodeFactsEntry(found.payload)
    if (table === undefined && entry?.kind === 'snapshot') table = new FactsTable(entry.facts)
    else if (table === undefined || entry?.kind !== 'patches' || found.number !== version + 1) break
    else if (!applyAll(table, entry.patches)) return { facts: undefined, version: -1, seen: found.number }
    version = found.number
    offset = found.end
  }
  let seen = version
  for (const { number } of entriesBehind(bytes, MAGIC, offset)) seen = Math.max(seen, number)
  return { facts: table?.snapshot(), version, seen }
}

/** False if one of them is no change of facts. */
function applyAll(table: FactsTable, patches: readonly FactsPatch[]): boolean {
  try {
    for (const patch of patches) table.apply(patch)
    return true
  } catch {
    return false
  }
}
