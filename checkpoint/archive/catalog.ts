// The catalog says which logs an archive has, and which moments can be restored from them. It is the sum of its manifests:
//
//     manifests/0000000512    a base: the whole catalog
//     manifests/0000000513    what has changed, and the hash of manifest 512
//     manifests/0000000514    …
//
// - [manifest-commits] An object counts only once a manifest leads to it. So whenever an upload is cut short, the archive is
//   whole as of its last manifest.
// - [one-manifest-per-number] A manifest is written only if its number is free. Of two peers that both take themselves for the
//   archiver, one therefore fails, and has to read what the other has written.

import type { OldRelease } from '../../mesh/registry/old-work.ts'
import type { ClockStep } from '../../mesh/registry/types.ts'
import { FIRST_VERSION } from '../../mesh/versions.ts'
import { oldReleaseOf } from '../format.ts'
import type { LogKey } from '../mesh-types.ts'
import { bytes, count, flag, list, object, oneOf, optional, text, tuple } from '../shapes.ts'
import { MemoryAllowance } from './allowance.ts'
import { inParallel } from './in-parallel.ts'
import { highestNumbers, MOST_NUMBERS } from './object-store.ts'
import { BadObject, type PartStore } from './parts.ts'
import { LOG_ENTRY, type LogEntry, storedStamp } from './stored-log.ts'

/** A new archiver reads up to this many manifests, and a restore too. */
const BASE_EVERY = 256
const READS_AT_ONCE = 32

export interface ArchivedLog extends LogEntry {
  readonly class: 'journal' | 'registry'
  /** A journal's ordinal. The logs of the registry are numbered as they come. */
  readonly ordinal: number
  /** Of a registry log: the stamp of its snapshot. */
  readonly begunAt?: number | undefined
  /** No moment from this stamp on needs it. */
  readonly retiredAt?: number | undefined
  /** Set if the rest of the journal was out of reach: only moments up to this stamp have all that they need of it. */
  readonly wholeUpTo?: number | undefined
  /** Its last blocks have come from its replicas while its writer was silent, so it may end before them. */
  readonly mayEndSooner?: boolean | undefined
}

/** All blocks up to `stamp`, and the commands up to it in the first `blocks` of the registry log with that ordinal. */
export interface ArchiveCut {
  readonly stamp: number
  readonly ordinal: number
  readonly blocks: number
}

/** Any stamp from `from` up to `to` can be restored. Without `to`, the upload has not got so far yet. */
export interface RestorableSpan {
  readonly from: number
  readonly to?: ArchiveCut | undefined
  /** Why the time between the span before and this one is missing. */
  readonly gap?: string | undefined
}

/** How far the registry is archived, with all that it has retired. `depth` and `generation` are those of its pointer. */
export interface RegistryPosition {
  readonly mark: string
  readonly depth: number
  readonly generation: number
  readonly blocks: number
}

export interface CatalogSummary {
  readonly meshId: string
  /** Oldest first. */
  readonly spans: readonly RestorableSpan[]
  readonly clockSteps: readonly ClockStep[]
  readonly position: RegistryPosition
  /** How far back the archive keeps its moments. A backup file has none. */
  readonly retentionMs?: number | undefined
  /** Of a backup file, whose registry is cut already: the types that its moment lacks. */
  readonly lacks?: readonly string[] | undefined
}

/** The first `kept` frames are those that the catalog has already. */
type ArchivedLogChange = ArchivedLog & { readonly kept: number }

interface ArchiveManifest extends CatalogSummary {
  readonly base: number
  readonly previous: Uint8Array
  readonly logs: readonly ArchivedLogChange[]
  readonly removed: readonly LogKey[]
}

const manifest = object<ArchiveManifest>({
  meshId: text(64),
  spans: list(
    object<RestorableSpan>({
      from: storedStamp,
      to: optional(object<ArchiveCut>({ stamp: storedStamp, ordinal: count, blocks: count })),
      gap: optional(text()),
    }),
  ),
  clockSteps: list(tuple(storedStamp, storedStamp)),
  position: object<RegistryPosition>({ mark: text(), depth: count, generation: count, blocks: count }),
  retentionMs: optional(count),
  lacks: optional(list(text())),
  base: count,
  previous: bytes,
  logs: list(
    object<ArchivedLogChange>({
      ...LOG_ENTRY,
      class: oneOf('journal', 'registry'),
      ordinal: count,
      begunAt: optional(count),
      retiredAt: optional(count),
      wholeUpTo: optional(storedStamp),
      mayEndSooner: optional(flag),
      kept: count,
    }),
  ),
  removed: list(text()),
})

const nameOf = (n: number): string => `manifests/${String(n).padStart(10, '0')}`

/** The numbers of the manifests that exist, ascending. Those below `from` may be left out [listings-avoid-markers]. */
export const manifestsIn = ({ objects, path }: PartStore, from = 0): Promise<readonly number[]> =>
  highestNumbers(objects, `${path}manifests/`, /^\d{10}$/, from > 0 ? { after: path + nameOf(from - 1) } : {})

/** That of the newest manifest that can be read by itself. If none can, the problem of one: a wrong key before any other. */
export async function newestSummaryIn(store: PartStore): Promise<CatalogSummary | BadObject | undefined> {
  let problem: BadObject | undefined
  for (const n of (await manifestsIn(store)).slice(-BASE_EVERY).reverse())
    try {
      return (await store.getValue(nameOf(n), manifest)).value
    } catch (error) {
      if (!(error instanceof BadObject)) throw error
      if (!problem?.mismatch) problem = error
    }
  return problem
}

export class Catalog {
  readonly store: PartStore
  readonly logs = new Map<LogKey, ArchivedLog>()
  /** Undefined if no manifest was read or written. */
  summary: CatalogSummary | undefined
  /** The manifests that kept it from being the newest state. */
  readonly problems: BadObject[] = []
  /** The highest number in use. */
  newest = 0
  /** The highest mark among the manifests that were read. A writer raises it for the next ones. */
  meshVersion = FIRST_VERSION
  /** Set if 0.4 or 0.5 has written one of those manifests. */
  oldRelease: OldRelease | undefined
  /** Undefined if the next manifest has to be one. */
  #base: number | undefined
  #hash: Uint8Array = new Uint8Array()
  /** The manifests below this number are known to be removed. */
  #oldest = 0

  constructor(store: PartStore) {
    this.store = store
  }

  /** Reads as far as the manifests are sound. */
  static async read(store: PartStore): Promise<Catalog> {
    const catalog = new Catalog(store)
    const numbers = await manifestsIn(store)
    catalog.newest = numbers.at(-1) ?? 0
    if (numbers.length < MOST_NUMBERS) catalog.#oldest = numbers[0] ?? 0
    let below = Number.POSITIVE_INFINITY
    // The last manifest of a chain is read twice, and may be its base.
    const [forEnds, forChains] = [new MemoryAllowance(), new MemoryAllowance()]
    for (const n of numbers.toReversed()) {
      if (n >= below || catalog.summary !== undefined || catalog.problems.length > 2 * BASE_EVERY) continue
      const last = await catalog.#fetch(n, forEnds)
      if (last instanceof BadObject) catalog.problems.push(last)
      else {
        below = Math.min(n, last.value.base)
        await catalog.#readFrom(below, n, forChains)
      }
    }
    if (catalog.problems.length > 0) catalog.#base = undefined
    return catalog
  }

  async #readFrom(base: number, last: number, allowance: MemoryAllowance): Promise<void> {
    // Without a key, a forger chooses the numbers.
    if (last - base >= BASE_EVERY) return void this.problems.push(this.store.bad(nameOf(last), 'is forged'))
    const numbers = Array.from({ length: last - base + 1 }, (_, n) => base + n)
    const all = await inParallel(numbers, READS_AT_ONCE, (n) => this.#fetch(n, allowance))
    for (const [at, read] of all.entries()) {
      if (read instanceof BadObject) return void this.problems.push(read)
      const next = all[at + 1]
      const isDisowned =
        next && !(next instanceof BadObject) && Buffer.compare(next.value.previous, read.hash) !== 0
      if (isDisowned || read.value.base !== base) {
        const why = `does not fit ${nameOf(isDisowned ? base + at + 1 : last)}: one of them is forged, or from elsewhere`
        return void this.problems.push(this.store.bad(nameOf(base + at), why))
      }
      this.#apply(read.value, read.hash)
      this.meshVersion = Math.max(this.meshVersion, read.meshVersion)
      this.oldRelease ??= oldReleaseOf(read.format)
    }
  }

  #fetch(n: number, allowance?: MemoryAllowance) {
    return this.store.getValue(nameOf(n), manifest, allowance).catch((error: unknown) => {
      if (error instanceof BadObject) return error
      throw error
    })
  }

  #apply({ base, previous: _, logs, removed, ...summary }: ArchiveManifest, hash: Uint8Array): void {
    // Each key once, or a forger could have the frames of one log copied a million times.
    for (const { kept, ...log } of new Map(logs.map((each) => [each.key, each])).values()) {
      const before = this.logs.get(log.key)?.frames.slice(0, kept) ?? []
      this.logs.set(log.key, { ...log, frames: before.concat(log.frames) })
    }
    for (const key of removed) this.logs.delete(key)
    this.summary = summary
    this.#base = base
    this.#hash = hash
  }

  /** Whether the next manifest is a base. */
  get isBaseDue(): boolean {
    return this.isBaseWanted || this.newest + 1 - this.#base! >= BASE_EVERY
  }

  /** The manifests on which the next one builds. */
  get chain(): readonly number[] {
    const base = this.#base ?? this.newest + 1
    return Array.from({ length: this.newest + 1 - base }, (_, n) => base + n)
  }

  /** Whether a base is needed even if nothing has changed. */
  get isBaseWanted(): boolean {
    return this.#base === undefined
  }

  /** Has the next manifest be a base, because an earlier one is damaged. */
  beginAnew(): void {
    this.#base = undefined
  }

  /** Writes the next manifest [manifest-commits]. False if somebody else has [one-manifest-per-number]. */
  async commit(
    summary: CatalogSummary,
    changed: readonly ArchivedLog[],
    removed: readonly LogKey[] = [],
  ): Promise<boolean> {
    const n = this.newest + 1
    const isBase = this.isBaseDue
    const all = new Map([...(isBase ? this.logs : []), ...changed.map((log) => [log.key, log] as const)])
    const logs = [...all.values()].map((log): ArchivedLogChange => {
      const { frames: known = [] } = (!isBase && this.logs.get(log.key)) || {}
      const kept = log.frames[known.length - 1] === known.at(-1) ? known.length : 0
      return { ...log, frames: log.frames.slice(kept), kept }
    })
    const value: ArchiveManifest = {
      ...summary,
      base: isBase ? n : this.#base!,
      previous: this.#hash,
      logs,
      removed,
    }
    const hash = await this.store.putValue(nameOf(n), value, this.meshVersion)
    if (hash === undefined) return false
    this.#apply(value, hash)
    this.newest = n
    return true
  }

  async removeManifestsBelow(first: number): Promise<void> {
    const numbers = await manifestsIn(this.store, this.#oldest)
    const old = numbers.filter((n) => n < first)
    if (old.length > 0) await this.store.objects.remove(old.map((n) => this.store.path + nameOf(n)))
    if (numbers.length < MOST_NUMBERS) this.#oldest = first
  }

  /** Reads each manifest, also those before the base. `known`: the number of one that was certainly written. */
  async verifyManifests(
    known: number,
  ): Promise<{ readonly count: number; readonly problems: readonly BadObject[] }> {
    const numbers = await manifestsIn(this.store)
    const holes = numbers.flatMap((n, at) => (at > 0 && numbers[at - 1] !== n - 1 ? n - 1 : []))
    const wanted = [...numbers, ...holes, ...(known > (numbers.at(-1) ?? 0) ? [known] : [])]
    const read = await inParallel(wanted, READS_AT_ONCE, (n) =>
      this.#fetch(n).then((each) => each instanceof BadObject && each),
    )
    // The archiver may have removed the oldest ones meanwhile.
    const [oldest = 0] = await manifestsIn(this.store)
    const problems = read.filter(
      (each, at): each is BadObject => each instanceof BadObject && wanted[at]! >= oldest,
    )
    return { count: numbers.length, problems }
  }

  /** Whether the log is only waiting for its removal. */
  isExpired({ retiredAt }: ArchivedLog): boolean {
    return retiredAt !== undefined && retiredAt <= (this.summary?.spans[0]?.from ?? 0)
  }
}
