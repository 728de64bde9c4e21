// rocksdb refuses all writes once a compaction has met a damaged file. The operation that learns of it has the corestore
// replaced, and runs again. All others wait meanwhile. It also refuses them once the disk had no room. Then it is enough
// to open it again [write-awaits-room].

import { isDamage } from './directory.ts'
import { isNoRoom } from './room.ts'

export class RepairGate {
  /** Without it, damage is an error like any other. */
  repair: (() => Promise<void>) | undefined
  /** Without it, a lack of room is an error like any other. */
  reopen: (() => Promise<void>) | undefined
  readonly #running = new Set<Promise<unknown>>()
  /** Stays after a failed repair, so that nothing passes any more. */
  #repairing: Promise<void> | undefined

  /** `work` must be repeatable, and must not pass the gate itself. */
  async pass<Result>(work: () => Promise<Result>): Promise<Result> {
    for (let isRepaired = false; ;) {
      while (this.#repairing !== undefined) await this.#repairing
      try {
        return await this.#run(work)
      } catch (error) {
        const remedy = isNoRoom(error) ? this.reopen : !isRepaired && isDamage(error) && this.repair
        if (!remedy) throw error
        isRepaired ||= isDamage(error)
        this.#repairing ??= this.#repairAlone(remedy)
      }
    }
  }

  /** Has the corestore opened again, although no operation has failed. */
  async reopenNow(): Promise<void> {
    if (this.reopen !== undefined) this.#repairing ??= this.#repairAlone(this.reopen)
    await this.#repairing
  }

  /** Resolves when no repair runs, and none will begin. */
  async close(): Promise<void> {
    this.repair = undefined
    this.reopen = undefined
    await this.#repairing?.catch(() => {})
  }

  async #run<Result>(work: () => Promise<Result>): Promise<Result> {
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
