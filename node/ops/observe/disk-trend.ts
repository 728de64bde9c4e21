// A disk that will be full, or nearly is. A peer whose disk is full stops.

import { roughly, type Warning } from './lasting-warnings.ts'

/** With less, a burst of changes can fill it. */
const LITTLE_BYTES = 256 * 1024 * 1024
/** Long enough to do something about it. */
const FULL_WITHIN_MS = 12 * 3600_000
/** The trend of the free space is measured over at least this time, so that a backup or a download does not count… */
const LEAST_MS = 10 * 60_000
/** …and at most this one. */
const MOST_MS = 3600_000

export class DiskTrend {
  #samples: { readonly at: number; readonly free: number }[] = []

  /** `free`: bytes that the file system has left. */
  measured(free: number, now: number): void {
    this.#samples = [...this.#samples.filter(({ at }) => now - at <= MOST_MS), { at: now, free }]
  }

  look(): readonly Warning[] {
    const [first, last] = [this.#samples[0], this.#samples.at(-1)]
    if (first === undefined || last === undefined) return []
    const free = `${Math.round(last.free / 1e6)} MB`
    const lostPerMs = last.at - first.at < LEAST_MS ? 0 : (first.free - last.free) / (last.at - first.at)
    const leftMs = lostPerMs > 0 ? last.free / lostPerMs : Number.POSITIVE_INFINITY
    if (last.free >= LITTLE_BYTES && leftMs > FULL_WITHIN_MS) return []
    const when = leftMs > FULL_WITHIN_MS ? '' : `, and it will be full in about ${roughly(leftMs)}`
    return [
      {
        key: 'disk',
        code: 'DISK_FILLS',
        text: `the disk of this peer has ${free} left${when}. The peer stops when it is full, and the others recover its actors. Free some space, or move the data directory to a larger disk`,
        over: 'the disk of this peer has enough space',
      },
    ]
  }
}
