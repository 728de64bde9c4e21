// Measures the space on a peer's disk, and keeps a reserve of it. A log frees space only by writing:
// a tombstone, copies of the neighbours, commands of the registry. So a disk counts as full while that still fits.
//
// On a disk of 1,000 MB, the reserve is 100 MB. With less space than…
//
//     250 MB   low         a warning
//     100 MB   full        growth is refused, until there are 112 MB again
//      25 MB   exhausted   compaction waits, too
//
// Other programs know nothing of this. So a file of random bytes, the ballast, occupies a part of the reserve, as in
// CockroachDB. It counts as space, and is given up when the disk is full.
//
// - [past-goes-first] Retained logs are given up before the disk counts as short, the oldest first.
// - [ballast-outwaits-writer] The ballast is given up only once the free space has stopped falling. Otherwise the program
//   that is filling the disk would get it.

import { randomFill } from 'node:crypto'
import { appendFile, stat, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { spaceOf } from '../../../checkpoint/store/room.ts'
import type { DiskLevel } from '../../../mesh/membership/types.ts'
import { BALLAST_FILE } from '../../ops/observe/disk-use.ts'

const MIB = 2 ** 20
/** Three hosts compact a segment each, beside the store's own logs. */
const LEAST_BYTES = 64 * MIB
/** The same with the largest segments. */
const MOST_BYTES = 2048 * MIB
const MOST_BALLAST_BYTES = 192 * MIB
/** A disk with more space gets no ballast yet. There are seconds left to write it, however fast another program writes. */
const BALLAST_BELOW_BYTES = 4096 * MIB
/** Multiples of the reserve. */
const LOW = 2.5
const ROOM_AGAIN = 1.125
/** The next look comes before a mesh that writes this fast could reach the reserve. */
const FASTEST_BYTES_PER_MS = MIB
const LOOK_LEAST_MS = 50
const LOOK_MOST_MS = 1000
/** [ballast-outwaits-writer]: it has fallen by less than a MiB in this time. */
const STEADY_MS = 300

export interface Space {
  /** What the file system has left, with the ballast. */
  readonly freeBytes: number
  /** The size of the file system. 0 if it tells none. */
  readonly diskBytes: number
  readonly reserveBytes: number
  /** Undefined if there is enough. */
  readonly level: DiskLevel | undefined
}

/** The default: a tenth of the disk, within limits. */
export const reserveFor = (diskBytes: number): number =>
  Math.floor(Math.min(Math.max(diskBytes / 10, LEAST_BYTES), MOST_BYTES, diskBytes / 2))

/** What retained logs may take by default: a tenth of the disk, or 1 GiB if its size is unknown. */
export const retainedFor = ({ diskBytes }: Space): number => Math.floor(diskBytes / 10) || 1024 * MIB

const ballastFor = (reserveBytes: number): number =>
  Math.floor(Math.min(0.75 * reserveBytes, MOST_BALLAST_BYTES))

const isFull = (level: DiskLevel | undefined): boolean => level === 'full' || level === 'exhausted'

export function levelOf(freeBytes: number, reserveBytes: number, before?: DiskLevel): DiskLevel | undefined {
  if (freeBytes < ballastFor(reserveBytes) / 3) return 'exhausted'
  if (freeBytes < reserveBytes * (isFull(before) ? ROOM_AGAIN : 1)) return 'full'
  return freeBytes < LOW * reserveBytes * (before ? ROOM_AGAIN : 1) ? 'low' : undefined
}

export class Reserve {
  readonly #directory: string
  readonly #ballast: string
  readonly #wantedBytes: number | undefined
  #space: Space = { freeBytes: Number.MAX_SAFE_INTEGER, diskBytes: 0, reserveBytes: 0, level: undefined }
  /** Without the ballast, since that time. Before the first look, it counts as steady: a start needs the space at once. */
  #steady: { readonly bytes: number; readonly since: number } | undefined
  /** Removes retained logs of that size, if there are any. */
  #free: ((bytes: number) => Promise<void>) | undefined
  #changed: ((level: DiskLevel | undefined) => void) | undefined
  #timer: NodeJS.Timeout | undefined
  #looking: Promise<void> = Promise.resolve()
  #stopped = false

  /** `wantedBytes`: the option `diskReserveBytes`. */
  constructor(directory: string, wantedBytes: number | undefined) {
    this.#directory = directory
    this.#ballast = join(directory, BALLAST_FILE)
    this.#wantedBytes = wantedBytes
  }

  get space(): Space {
    return this.#space
  }

  /** Measures now and from now on. Call it before the store is opened, which may need the space of the ballast. */
  look(): Promise<void> {
    this.#looking = this.#looking.then(async () => {
      clearTimeout(this.#timer)
      if (this.#stopped) return
      // The directory is not there yet, or the ballast does not fit. The store reports a disk that fails.
      await this.#measure().catch(() => {})
      const ms = (this.#space.freeBytes - this.#space.reserveBytes) / FASTEST_BYTES_PER_MS
      this.#timer = setTimeout(() => this.look(), Math.min(Math.max(ms, LOOK_LEAST_MS), LOOK_MOST_MS))
    })
    return this.#looking
  }

  /** Call it once this process has locked the directory. Reports the level, and each change of it. */
  async keep(
    changed: (level: DiskLevel | undefined) => void,
    free: (bytes: number) => Promise<void>,
  ): Promise<void> {
    this.#free = free
    if (this.#space.level !== undefined) await this.look()
    this.#changed = changed
    if (this.#space.level !== undefined) changed(this.#space.level)
    await this.look()
  }

  stop(): Promise<void> {
    this.#stopped = true
    return this.look()
  }

  async #measure(hasFreed = false): Promise<void> {
    const { freeBytes: unused, diskBytes } = await spaceOf(this.#directory)
    if (diskBytes === 0) return // Some network file systems tell no size.
    const held = await stat(this.#ballast).then(
      ({ size }) => size,
      () => 0,
    )
    const freeBytes = unused + held
    const reserveBytes = this.#wantedBytes ?? reserveFor(diskBytes)
    const before = this.#space.level
    const level = levelOf(freeBytes, reserveBytes, before)
    if (level !== undefined && this.#free && !hasFreed) {
      await this.#free(LOW * ROOM_AGAIN * reserveBytes - freeBytes) // [past-goes-first]
      return this.#measure(true)
    }
    this.#space = { freeBytes, diskBytes, reserveBytes, level }
    if (level !== before) this.#changed?.(level)

    const whole = ballastFor(reserveBytes)
    // A last piece stays for as long as possible, because another program may come when the disk is full already.
    const piece = Math.floor(whole / 6)
    const wanted = !isFull(level) ? whole : held > piece || unused > piece / 2 ? piece : 0
    if (this.#isSteady(unused) && held > wanted)
      await truncate(this.#ballast, wanted) // [ballast-outwaits-writer]
    else if (this.#changed && !isFull(level) && freeBytes < BALLAST_BELOW_BYTES)
      await this.#add(wanted - held)
  }

  #isSteady(bytes: number): boolean {
    const now = performance.now()
    this.#steady ??= { bytes, since: Number.NEGATIVE_INFINITY }
    if (Math.abs(bytes - this.#steady.bytes) >= MIB) this.#steady = { bytes, since: now }
    return now - this.#steady.since >= STEADY_MS
  }

  /** Random, because some file systems compress. */
  async #add(bytes: number): Promise<void> {
    for (let left = bytes; left > 0 && !this.#stopped; left -= 4 * MIB) {
      const chunk = Buffer.allocUnsafe(Math.min(left, 4 * MIB))
      await promisify(randomFill)(chunk)
      await appendFile(this.#ballast, chunk, { mode: 0o600 })
    }
  }
}
