// Reads all of an archive or a backup file, as a restore of any moment would, and names every object that is of no use.

import { BackupFile } from '../../../../checkpoint/archive/backup-file.ts'
import { Catalog } from '../../../../checkpoint/archive/catalog.ts'
import type { Cipher } from '../../../../checkpoint/archive/cipher.ts'
import { inParallel } from '../../../../checkpoint/archive/in-parallel.ts'
import type { ObjectStore } from '../../../../checkpoint/archive/object-store.ts'
import { type ArchivePart, BadObject, PartStore } from '../../../../checkpoint/archive/parts.ts'
import { type LogEntry, pathOf } from '../../../../checkpoint/archive/stored-log.ts'
import { type Timeline, Timelines } from '../../../../checkpoint/archive/timelines.ts'
import { anything } from '../../../../checkpoint/shapes.ts'
import type { LogKey } from '../../../../mesh/ids.ts'
import type { ArchiveVerified, Progress, VerifiedTimeline } from '../../../api/archive.ts'
import { ArchiveReader, NOTHING_THERE, reachOf, Unrestorable } from './archive-reader.ts'
import { type Moment, MomentGone } from './moment.ts'

const LOGS_AT_ONCE = 4
const OBJECTS_AT_ONCE = 8

export interface VerificationOptions {
  readonly onProgress?: ((progress: Progress) => void) | undefined
  /** Given by a running mesh, with its newest manifest. Without them, the deletion of the last manifests would go unnoticed. */
  readonly timeline?: number | undefined
  readonly manifest?: number | undefined
}

/** `spoiled`: the logs with the problems. Rejects with an error for `userErrorOf`, if it cannot even begin. */
export async function verifyObjects(
  objects: ObjectStore,
  key: Cipher | undefined,
  wanted: VerificationOptions = {},
): Promise<ArchiveVerified & { readonly spoiled: readonly LogKey[] }> {
  const verification = new Verification(wanted)
  const timelines = new Timelines(objects, key)
  const unlessKeyIsNeeded = (error: unknown) =>
    error instanceof BadObject && error.mismatch === 'needs'
      ? Promise.reject(error)
      : verification.noting(Promise.reject(error))
  const all = objects instanceof BackupFile ? [undefined] : await timelines.all().catch(unlessKeyIsNeeded)
  if (all?.length === 0) throw new Unrestorable(...NOTHING_THERE)
  const verified: VerifiedTimeline[] = []
  for (const each of all ?? [])
    verified.push(
      await verification.timeline(each ? timelines.storeOf(each) : new PartStore(objects, '', key), each),
    )
  return {
    address: objects.address,
    timelines: verified,
    problems: [...verification.problems].map(([object, why]) => ({ object, why })),
    spoiled: [...verification.spoiled],
  }
}

class Verification {
  readonly problems = new Map<string, string>()
  readonly spoiled = new Set<LogKey>()
  readonly #options: VerificationOptions
  #progress: Progress = { doneBytes: 0, totalBytes: 0 }

  constructor(options: VerificationOptions) {
    this.#options = options
  }

  async timeline(store: PartStore, timeline: Timeline | undefined): Promise<VerifiedTimeline> {
    const catalog = await Catalog.read(store)
    const { summary } = catalog
    // Only for a backup file. The markers of an archive have shown already that the key is right.
    if (timeline === undefined && catalog.problems[0]?.mismatch === 'needs') throw catalog.problems[0]
    const known = timeline?.number === this.#options.timeline ? this.#options.manifest : 0
    const manifests = await catalog.verifyManifests(Math.max(known ?? 0, timeline ? 0 : 1))
    for (const { object, why } of [...catalog.problems, ...manifests.problems]) this.problems.set(object, why)
    if (timeline?.damage) this.problems.set(timeline.damage.object, timeline.damage.why)
    if (summary && timeline && summary.meshId !== timeline.meshId)
      this.problems.set(`timelines/${timeline.number}`, 'names another mesh than its manifests')

    const reader = new ArchiveReader(catalog, timeline)
    const logs = [...catalog.logs.values()].filter((log) => !catalog.isExpired(log))
    const reach = reachOf(catalog)
    this.#advance(0, reach.bytes)
    const objects = await inParallel(logs, LOGS_AT_ONCE, async ({ key }) => {
      const parts = await this.noting(reader.log(key).parts(), key)
      const byObject = Map.groupBy(parts ?? [], ([object]) => object)
      await inParallel([...byObject.values()], OBJECTS_AT_ONCE, (some) => this.#readObject(store, some, key))
      return [...byObject.keys()]
    })
    this.#advance(this.#progress.totalBytes - this.#progress.doneBytes) // Nothing leads to the rest any more.
    let newest: Moment | undefined
    for (const span of summary?.spans ?? [])
      if (span.to)
        newest = await this.noting(reader.momentIn(span, span.to.stamp)).catch((error: unknown) => {
          if (!(error instanceof Unrestorable || error instanceof MomentGone)) throw error
          this.problems.set(`${store.path}manifests/`, `has an unusable restore point: ${error.message}`)
          return undefined
        })
    // Read the catalog again: a log that the mesh has let expire meanwhile is no problem.
    if (this.spoiled.size > 0) this.#forgetExpired(await Catalog.read(store), logs)
    return {
      ...reach,
      timeline: timeline?.number ?? 0,
      meshId: summary?.meshId ?? timeline?.meshId ?? '',
      objects: new Set(objects.flat()).size + manifests.count,
      ...(newest?.lacks.length && { lacks: newest.lacks }),
    }
  }

  async #readObject(store: PartStore, parts: readonly ArchivePart[], log: LogKey): Promise<void> {
    const readAll = async (): Promise<void> => {
      for await (const _ of store.values(parts, anything));
    }
    await this.noting(readAll(), log)
    this.#advance(parts.reduce((sum, [, , length]) => sum + length, 0))
  }

  #forgetExpired(now: Catalog, logs: readonly LogEntry[]): void {
    for (const { key, shared = [] } of now.problems.length > 0 ? [] : logs) {
      const log = now.logs.get(key)
      if ((log && !now.isExpired(log)) || !this.spoiled.delete(key)) continue
      for (const object of this.problems.keys())
        if ([key, ...shared].some((each) => object.includes(pathOf(each)))) this.problems.delete(object)
    }
  }

  /** Notes a `BadObject` from `work` as a problem, and then resolves with undefined. */
  noting<Result>(work: Promise<Result>, log?: LogKey): Promise<Result | undefined> {
    return work.catch((error: unknown) => {
      if (!(error instanceof BadObject)) throw error
      this.problems.set(error.object, error.why)
      if (log !== undefined) this.spoiled.add(log)
      return undefined
    })
  }

  #advance(done: number, total = 0): void {
    const { doneBytes, totalBytes } = this.#progress
    this.#progress = { doneBytes: doneBytes + done, totalBytes: totalBytes + total }
    this.#options.onProgress?.(this.#progress)
  }
}
