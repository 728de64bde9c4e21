// The hard state on disk: two equal files of entries with checksums. The first entry is a snapshot, later ones are patches,
// and each has the next version. At every open, and when the files have grown past a limit, new files with one snapshot
// replace them.
//
// - [sync-both-files] An entry is synced in both files before it is acknowledged and before the next one is written, so
//   only the last one can be torn, and either file is enough.
// - [newer-file-wins] The newer file counts. If anything shows that there was a still newer version, the store is
//   damaged. Going on would silently forget promises.
// - [sync-before-replace] A new file replaces the old one only after it was synced. Otherwise a crash leaves neither.
// - [mark-in-first-entry] A new mesh version replaces the files, because other releases look for it only in the first entry.

import type { FileHandle } from 'node:fs/promises'
import { FIRST_VERSION } from '../../mesh/versions.ts'
import { FORMAT_OF_0_6, FORMAT_WITH_VERSION, formatOf } from '../format.ts'
import type { HardStatePatch, StoreHardState } from '../mesh-types.ts'
import { entriesBehind, entryAt, entryHeader } from './entries.ts'
import { StoreDamagedError } from './errors.ts'
import { readIfThere, replaceFile, writeAll } from './files.ts'
import { hardStateMagicOf } from './format.ts'
import {
  decodeHardStateEntry,
  encodeHardStateEntry,
  type HardStateEntry,
  HardStateTable,
} from './hard-state.ts'
import { untilRoom } from './room.ts'

/** A rewrite costs as much as its snapshot. With this factor, rewrites cost a quarter as much as the patches. */
const REWRITE_FACTOR = 4
const REWRITE_MIN_BYTES = 4 * 1024 * 1024

export interface VersionedHardState {
  readonly hardState: StoreHardState
  readonly version: number
}

export interface FoundHardState extends VersionedHardState {
  /** Files that lack more than a crash can explain. */
  readonly damaged: readonly string[]
}

export class HardStateJournal {
  readonly table: HardStateTable
  readonly #paths: readonly string[]
  #files: readonly FileHandle[] = []
  #size = 0
  #snapshotSize = 0
  #version: number

  private constructor(paths: readonly string[], { hardState, version }: VersionedHardState) {
    this.#paths = paths
    this.table = new HardStateTable(hardState)
    this.#version = version
  }

  /** Replaces the files. */
  static async create(paths: readonly string[], content: VersionedHardState): Promise<HardStateJournal> {
    const journal = new HardStateJournal(paths, content)
    await journal.#rewrite()
    return journal
  }

  /** Counts the entries of patches since the store was made. */
  get version(): number {
    return this.#version
  }

  /** Resolves when all these patches are durable. */
  async append(patches: readonly HardStatePatch[]): Promise<void> {
    for (const patch of patches) this.table.apply(patch)
    this.#version += 1
    if (patches.some(({ meshVersion }) => meshVersion !== undefined)) return this.#rewrite() // [mark-in-first-entry]
    if (this.#size > Math.max(REWRITE_MIN_BYTES, REWRITE_FACTOR * this.#snapshotSize)) return this.#rewrite()
    const bytes = frame(formatOf(this.table.meshVersion), this.#version, { kind: 'patches', patches })
    await Promise.all(
      this.#files.map(async (file) => {
        await untilRoom(() => writeAll(file, bytes, this.#size))
        await file.datasync()
      }),
    )
    this.#size += bytes.byteLength
  }

  async close(): Promise<void> {
    for (const file of this.#files) await file.close()
  }

  async #rewrite(): Promise<void> {
    const bytes = snapshotFileOf({ hardState: this.table.snapshot(), version: this.#version })
    await this.close()
    const results = await Promise.allSettled(this.#paths.map((path) => replaceFile(path, bytes)))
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
 * The newest hard state in these files. `acknowledged` is a version that all of them are known to have had. Throws
 * {@link StoreDamagedError} [newer-file-wins].
 */
export async function readHardState(
  paths: readonly string[],
  acknowledged: number,
  formats: readonly number[] = [FORMAT_OF_0_6, FORMAT_WITH_VERSION],
): Promise<FoundHardState> {
  const magics = formats.map(hardStateMagicOf)
  const files = await Promise.all(
    paths.map(async (path) => ({ path, ...readOne((await readIfThere(path)) ?? Buffer.alloc(0), magics) })),
  )
  const { hardState, version } = files.reduce((one, other) => (other.version > one.version ? other : one))
  if (hardState === undefined || version < Math.max(acknowledged, ...files.map(({ seen }) => seen)))
    throw new StoreDamagedError(`The hard state in ${paths.join(' and in ')} is damaged`)
  // A crash can come between the writes to the two files, also between those that create them.
  const least = version === 0 ? -1 : Math.max(acknowledged, version - 1)
  return { hardState, version, damaged: files.filter((file) => file.version < least).map(({ path }) => path) }
}

/** A file that has nothing but the snapshot. */
export const snapshotFileOf = (
  { hardState, version }: VersionedHardState,
  format = formatOf(hardState.meshVersion ?? FIRST_VERSION),
): Buffer => frame(format, version, { kind: 'snapshot', hardState })

function frame(format: number, version: number, entry: HardStateEntry): Buffer {
  const payload = encodeHardStateEntry(entry)
  return Buffer.concat([entryHeader(hardStateMagicOf(format), version, [payload]), payload])
}

/** The hard state up to the first bad entry, with version -1 if there is none. `seen` is the highest version behind it. */
function readOne(
  bytes: Buffer,
  magics: readonly Buffer[],
): { hardState: StoreHardState | undefined; version: number; seen: number } {
  let table: HardStateTable | undefined
  let version = -1
  let offset = 0
  const magic = magics.find((each) => each.equals(bytes.subarray(0, each.length)))
  while (magic !== undefined) {
    const found = entryAt(bytes, magic, offset)
    if (typeof found === 'string') break
    const entry = decodeHardStateEntry(found.payload)
    if (table === undefined && entry?.kind === 'snapshot') table = new HardStateTable(entry.hardState)
    else if (table === undefined || entry?.kind !== 'patches' || found.number !== version + 1) break
    else if (!applyAll(table, entry.patches)) return { hardState: undefined, version: -1, seen: found.number }
    version = found.number
    offset = found.end
  }
  let seen = version
  for (const each of magics)
    for (const { number } of entriesBehind(bytes, each, offset)) seen = Math.max(seen, number)
  return { hardState: table?.snapshot(), version, seen }
}

/** False if one of them is no change of hard state. */
function applyAll(table: HardStateTable, patches: readonly HardStatePatch[]): boolean {
  try {
    for (const patch of patches) table.apply(patch)
    return true
  } catch {
    return false
  }
}
