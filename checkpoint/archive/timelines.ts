// One address can have the archives of several meshes, one after the other. When a mesh has lost all disks and is restored,
// the new one goes on at the same address, but in a timeline of its own, as in PostgreSQL:
//
//     timelines/1    1/manifests/…    1/logs/…      the first mesh
//     timelines/2    2/manifests/…    2/logs/…      its successor
//
// - [own-timeline-only] A mesh writes only into a timeline that it has begun. It begins one only while it has
//   the lease of the archive. Otherwise a copy for staging would pass for the newest state.
// - [one-key-per-address] The markers are encrypted, too, and every reader and writer begins with them. So a peer that
//   lacks the key, or has another one, writes nothing to the address, not even a new timeline. If a marker
//   is damaged, the manifests of its timeline show the key and the mesh.

import type { OldRelease } from '../../mesh/registry/old-work.ts'
import { FORMAT_OF_0_4, oldReleaseOf } from '../format.ts'
import { object, text } from '../shapes.ts'
import { MemoryAllowance } from './allowance.ts'
import { type CatalogSummary, manifestsIn, newestSummaryIn } from './catalog.ts'
import type { Cipher } from './cipher.ts'
import { inParallel } from './in-parallel.ts'
import type { ObjectStore } from './object-store.ts'
import { BadObject, ObjectOfOtherFormat, PartStore, PlainObjectOf04 } from './parts.ts'
import { storedStamp } from './stored-log.ts'

const READS_AT_ONCE = 32

interface Marker {
  readonly meshId: string
  /** When it began, in wall-clock milliseconds. */
  readonly at: number
}
const marker = object<Marker>({ meshId: text(), at: storedStamp })

export interface Timeline extends Marker {
  readonly number: number
  /** Set if 0.4 or 0.5 has begun it. Its earlier moments are of that release even when a later one has replaced all manifests. */
  readonly oldRelease?: OldRelease
  /** Set if its marker is of no use. Then `meshId` is that of its manifests, or empty, and `at` is that of the next timeline, or infinite. */
  readonly damage?: BadObject
}

/** It differs from that of any timeline at another address, too. */
export const idOf = ({ number, meshId, at }: Timeline): string => `${number} ${meshId.slice(0, 16)} ${at}`

/** The newest that shows its mesh. Anybody can put an object that does not, also without the key. */
export const lastKnownOf = (all: readonly Timeline[]): Timeline | undefined =>
  all.findLast(({ meshId }) => meshId !== '')

/** Whether a mesh may begin the next timeline although the last one is not its own. `succeeds`: as in its registry. */
export function mayFollow(all: readonly Timeline[], succeeds: string | undefined): boolean {
  const last = lastKnownOf(all)
  return last === undefined || [last, all.at(-1)!].some((each) => idOf(each) === succeeds)
}

const markerOf = (number: number): string => `timelines/${number}`

export class Timelines {
  readonly #objects: ObjectStore
  readonly #key: Cipher | undefined
  readonly #markers: PartStore
  /** Expired timelines. Only delete markers are left of them, so they are not listed again [listings-avoid-markers]. */
  readonly #expired = new Set<number>()

  constructor(objects: ObjectStore, key: Cipher | undefined) {
    this.#objects = objects
    this.#key = key
    this.#markers = new PartStore(objects, '', key) // [one-key-per-address]
  }

  /** Oldest first. Rejects with BadObject for a wrong key, or with OtherFormat before anybody can begin a timeline among those of another release. */
  async all(): Promise<readonly Timeline[]> {
    const numbers = await this.numbers()
    const allowance = new MemoryAllowance()
    const read = (number: number) =>
      this.#readMarker(number, allowance).then(
        (value) => ({ ...value, number }),
        (error: unknown) => this.#withoutMarker(number, error),
      )
    // Otherwise the loss of a marker would hide its timeline.
    const next = Math.max(0, ...numbers) + 1
    for (const number of new Set([next, ...numbers.map((each) => each - 1)])) {
      if (number === 0 || numbers.includes(number) || this.#expired.has(number)) continue
      if ((await this.#newestOf({ number })) > 0) numbers.push(number)
      else if (number < next) this.#expired.add(number)
    }
    const all: Timeline[] = await inParallel(
      numbers.sort((a, b) => a - b),
      READS_AT_ONCE,
      read,
    )
    for (let n = all.length - 2; n >= 0; n--) if (all[n]!.damage) all[n] = { ...all[n]!, at: all[n + 1]!.at }
    return all
  }

  /** Rejects with BadObject. */
  async #readMarker(number: number, allowance?: MemoryAllowance): Promise<Omit<Timeline, 'number'>> {
    try {
      const { value, format } = await this.#markers.getValue(markerOf(number), marker, allowance)
      if (format === FORMAT_OF_0_4) await this.#summaryWithKey(number)
      const oldRelease = oldReleaseOf(format)
      return { ...value, ...(oldRelease && { oldRelease }) }
    } catch (error) {
      if (!(error instanceof PlainObjectOf04)) throw error
      const summary = await this.#summaryWithKey(number)
      const plain = new PartStore(this.#objects, '', undefined)
      const read = summary && (await plain.getValue(markerOf(number), marker, allowance))
      if (read && read.value.meshId === summary.meshId) return { ...read.value, oldRelease: '0.4' }
      throw plain.bad(markerOf(number), 'is not encrypted, and no manifest confirms it')
    }
  }

  /** Rejects if the manifests have another key. 0.4 never encrypted a marker, so only they show it [one-key-per-address]. */
  async #summaryWithKey(number: number): Promise<CatalogSummary | undefined> {
    const summary = await newestSummaryIn(this.storeOf({ number }))
    if (summary instanceof BadObject && summary.mismatch) throw summary
    return summary instanceof BadObject ? undefined : summary
  }

  async #withoutMarker(number: number, damage: unknown): Promise<Timeline> {
    if (damage instanceof ObjectOfOtherFormat) throw damage.other
    if (!(damage instanceof BadObject) || damage.mismatch) throw damage
    const summary = await newestSummaryIn(this.storeOf({ number }))
    if (summary instanceof ObjectOfOtherFormat) throw summary.other
    if (summary instanceof BadObject && summary.mismatch) throw summary // [one-key-per-address]
    const meshId = summary instanceof BadObject ? '' : (summary?.meshId ?? '')
    return { number, meshId, at: Number.POSITIVE_INFINITY, damage }
  }

  /** Those that have a marker. A rule of the bucket that deletes old objects takes it first, and so does emptying the bucket. */
  async numbers(): Promise<number[]> {
    const found = await this.#objects.list('timelines/')
    return found.flatMap(({ name }) => /^timelines\/([1-9]\d{0,14})$/.exec(name)?.slice(1).map(Number) ?? [])
  }

  /** Whether the store may have been exchanged since the last request, and asking costs nothing. */
  get isMounted(): boolean {
    return this.#objects.isMounted === true
  }

  /** Whether the marker of that timeline is as it was. */
  async has(timeline: Timeline): Promise<boolean> {
    try {
      const value = await this.#readMarker(timeline.number)
      return idOf({ ...timeline, ...value }) === idOf(timeline)
    } catch (error) {
      if (error instanceof BadObject) return timeline.damage !== undefined
      throw error
    }
  }

  storeOf({ number }: Pick<Timeline, 'number'>): PartStore {
    return new PartStore(this.#objects, `${number}/`, this.#key)
  }

  /** Begins the timeline after these, which are all. Undefined if another peer or mesh was faster. */
  async begin(all: readonly Timeline[], value: Marker, meshVersion?: number): Promise<Timeline | undefined> {
    const number = (all.at(-1)?.number ?? 0) + 1
    return (await this.#markers.putValue(markerOf(number), value, meshVersion)) && { ...value, number }
  }

  /** Its manifests go first, so that what is left is never taken for an archive. Its marker goes last, so that this is repeated. */
  async remove(timeline: Timeline): Promise<void> {
    await this.storeOf(timeline).removeAll('manifests/')
    await this.storeOf(timeline).removeAll('logs/')
    await this.#objects.remove([markerOf(timeline.number)])
  }

  async #newestOf(timeline: Pick<Timeline, 'number'>): Promise<number> {
    return (await manifestsIn(this.storeOf(timeline))).at(-1) ?? 0
  }
}
