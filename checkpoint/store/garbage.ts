// Frees the space of logs that have left the corestore.
//
// rocksdb keeps blocks of 4 kB and more in blob files, and by default moves a quarter of them in each compaction. But
// every journal soon leaves the corestore, so nearly all blob files become garbage as a whole, and can just be deleted.
// So that collection is off. Blobs are moved only if a few slow logs keep many files alive, or for a purge.
//
// - [rewriting-follows-garbage] A rewrite frees several times as much as it writes.

import type { HypercoreLogs } from './hypercore-logs.ts'
import { bytesIn, REWRITE_ALL } from './rocks-table.ts'
import { SharedRun } from './shared-run.ts'

/** The option of a corestore, and that of one compaction. They differ in one letter. */
export const BLOBS_STAY = { blobGarbageCollectionAgeCutOff: 0 }
const TABLES_ONLY = { blobGarbageCollectionAgeCutoff: 0 }

/** Less is not worth a flush and a compaction. */
const LEAST_BYTES = 8 * 1024 * 1024
/** [rewriting-follows-garbage] */
const FREED_PER_WRITTEN = 3

export class Garbage {
  readonly #logs: HypercoreLogs
  readonly #collecting = new SharedRun(() => this.#collect())
  /** Since the last compaction. */
  #removedBytes = 0
  #last: Promise<unknown> = Promise.resolve()

  constructor(logs: HypercoreLogs) {
    this.#logs = logs
  }

  removed(bytes: number): void {
    this.#removedBytes += bytes
    if (this.#removedBytes >= LEAST_BYTES) void this.#track(this.#collecting.request())
  }

  /** Resolves when no file of the corestore has bytes of the logs that were removed before. */
  purge(): Promise<void> {
    return this.#track(this.#last.then(() => this.#logs.compact(REWRITE_ALL)))
  }

  async idle(): Promise<void> {
    await this.#last
  }

  /** No block is at stake. The next write reports a disk that fails here. */
  #track(work: Promise<void>): Promise<void> {
    this.#last = Promise.allSettled([this.#last, work]).then(() => {})
    return work
  }

  async #collect(): Promise<void> {
    const logs = this.#logs
    // A compaction rewrites the live part of the tables, which have the small blocks.
    if (!pays(this.#removedBytes, Math.min(logs.openBytes, await bytesIn(logs.walDirectory, '.sst')))) return
    this.#removedBytes = 0
    await logs.compact(TABLES_ONLY)
    const blobBytes = await bytesIn(logs.walDirectory, '.blob')
    // Logs that were removed meanwhile need only the next compaction.
    if (pays(blobBytes - logs.openBytes - this.#removedBytes, logs.openBytes)) await logs.compact(REWRITE_ALL)
  }
}

const pays = (freedBytes: number, writtenBytes: number): boolean =>
  freedBytes >= Math.max(LEAST_BYTES, FREED_PER_WRITTEN * writtenBytes)
