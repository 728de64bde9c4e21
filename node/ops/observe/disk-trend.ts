// Warns of a disk that will be full soon, however much it has left. mesh-warnings.ts has those that are short already.

import { roughly, type Warning } from './lasting-warnings.ts'

/** Long enough to do something about it. */
const FULL_WITHIN_MS = 12 * 3600_000
/** The trend of the free space is measured over at least this time, so that a backup or a download does not count… */
const LEAST_MS = 10 * 60_000
/** …and at most this one. */
const MOST_MS = 3600_000

export class DiskTrend {
  #samples: { readonly at: number; readonly free: number }[] = []

  /** `free`: bytes that the file system has left above the reserve. */
  measured(free: number, now: number): void {
    this.#samples = [...this.#samples.filter(({ at }) => now - at <= MOST_MS), { at: now, free }]
  }

  look(): readonly Warning[] {
    const [first, last] = [this.#samples[0], this.#samples.at(-1)]
    if (first === undefined || last === undefined) return []
    const free = `${Math.round(last.free / 1e6)} MB`
    const lostPerMs = last.at - first.at < LEAST_MS ? 0 : (first.free - last.free) / (last.at - first.at)
    const leftMs = lostPerMs > 0 ? last.free / lostPerMs : Number.POSITIVE_INFINITY
    if (last.free <= 0 || leftMs > FULL_WITHIN_MS) return []
    return [
      {
        key: 'disk',
        code: 'DISK_FILLS',
        text: `the disk of this peer has ${free} left, and it will be full in about ${roughly(leftMs)}. Then new data is refused. Delete actors, free space or enlarge the disk`,
        over: 'the disk of this peer has stopped filling up',
      },
    ]
  }
}
