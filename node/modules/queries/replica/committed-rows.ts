// Which transactions the rows of an indexer may have, as the owners have said with each actor (watches/recent-commits.ts).

import type { ActorKey } from '../../../../mesh/ids.ts'
import type { FeedItem } from '../feed/change-feed.ts'

/** How long an actor stays in `#actors`. A cut is read for only a few seconds. */
const KEEP_MS = 10_000
const MOST_ACTORS = 10_000

export class CommittedRows {
  /** Like the `committed` of one actor, this number rises with each transaction in the rows [committed-always-rises]. */
  committed = 0
  /** Set while the rows of a transaction are being written. A concurrent read may see only some of them. */
  writing: Promise<unknown> | undefined
  /** Oldest first. */
  readonly #actors = new Map<ActorKey, readonly [committed: number, notedAt: number]>()
  /** No lower than the `committed` of any actor that is not in `#actors`. */
  #forgotten = 0
  /** The last write has failed, so the next one may bring rows of transactions that are counted already. */
  #isHalfWritten = false

  /** Runs `write`, which stores the rows of `items`, and counts their transactions. `now` is on the monotonic clock. */
  async write(items: readonly FeedItem[], now: number, write: () => Promise<void>): Promise<void> {
    for (const [actor, [committed, notedAt]] of this.#actors) {
      if (notedAt + KEEP_MS > now && this.#actors.size < MOST_ACTORS) break
      this.#forgotten = Math.max(this.#forgotten, committed)
      this.#actors.delete(actor)
    }
    let highest = this.#isHalfWritten ? 0 : undefined
    for (const { actor, latest } of items) {
      const [, , , committed = 0] = latest
      const [known] = this.#actors.get(actor) ?? []
      if (known === undefined ? committed <= this.#forgotten : committed === known) continue
      this.#actors.delete(actor)
      this.#actors.set(actor, [committed, now])
      highest = Math.max(highest ?? 0, committed)
    }
    if (highest === undefined) return write()
    this.committed = Math.max(this.committed + 1, highest)
    const { promise, resolve } = Promise.withResolvers<void>()
    this.writing = promise
    this.#isHalfWritten = true
    try {
      await write()
      this.#isHalfWritten = false
    } finally {
      this.writing = undefined
      resolve()
    }
  }

  /** The rows may have any transaction up to that stamp, because another indexer or process has written them. */
  forgetUpTo(stamp: number): void {
    this.#forgotten = Math.max(this.#forgotten, stamp)
    this.committed = Math.max(this.committed + 1, stamp)
  }

  /** The actors that may have a transaction which `cut` lacks. Undefined if some of them are forgotten. */
  after(cut: number): readonly ActorKey[] | undefined {
    if (cut <= this.#forgotten) return undefined
    return [...this.#actors].flatMap(([actor, [committed]]) => (committed >= cut ? actor : []))
  }
}
