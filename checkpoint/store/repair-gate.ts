// rocksdb refuses all writes once a compaction has met a damaged file. The operation that learns of it has the corestore
// replaced, and runs again. All others wait meanwhile.

import { isDamage } from './directory.ts'

export class RepairGate {
  /** Without it, damage is an error like any other. */
  repair: (() => Promise<void>) | undefined
  readonly #running = new Set<Promise<unknown>>()
  /** Stays after a failed repair, so that nothing passes any more. */
  #repairing: Promise<void> | undefined

  /** `work` must be repeatable, and must not pass the gate itself. */
  async pass<Result>(work: () => Promise<Result>): Promise<Result> {
    try {
      return await this.#run(work)
    } catch (error) {
      if (this.repair === undefined || !isDamage(error)) throw error
      this.#repairing ??= this.#repairAlone(this.repair)
      return this.#run(work)
    }
  }

  /** Resolves when no repair runs, and none will begin. */
  async close(): Promise<void> {
    this.repair = undefined
    await this.#repairing?.catch(() => {})
  }

  async #run<Result>(work: () => Promise<Result>): Promise<Result> {
    while (this.#repairing !== undefined) await this.#repairing
    const running = work()
    this.#running.add(running)
    try {
      return await running
    } finally {
      this.#running.delete(running)
    }
  }

  async #repairAlone(repair: () => Promise<void>): Promise<void> {
    await Promise.allSettled(this.#running)
    await repair()
    this.#repairing = undefined
  }
}
