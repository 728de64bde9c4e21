// Caches blocks for restores. One block has records of many actors, and after the loss of a peer, many of them are
// restored one after the other.

import { kept } from '../../../../checkpoint/records/kept.ts'
import type { LogKey } from '../../../../mesh/ids.ts'

/** `offer` remembers this many blocks, which is about as many as the cache takes if actors are small. */
const MOST_OFFERED = 512

export class BlockCache {
  readonly #maxBytes: number
  /** In order of use, oldest first. */
  readonly #blocks = new Map<string, Uint8Array>()
  readonly #offered = new Set<string>()
  #bytes = 0

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  has(journal: LogKey, blockNumber: number): boolean {
    return this.#blocks.has(`${blockNumber} ${journal}`)
  }

  get(journal: LogKey, blockNumber: number): Uint8Array | undefined {
    const key = `${blockNumber} ${journal}`
    const block = this.#blocks.get(key)
    if (block === undefined) return undefined
    this.#blocks.delete(key)
    this.#blocks.set(key, block)
    return block
  }

  /** Returns the block as the cache has it, so that all readers share the same object. */
  set(journal: LogKey, blockNumber: number, block: Uint8Array): Uint8Array {
    const known = this.get(journal, blockNumber)
    if (known !== undefined) return known
    const bytes = kept(block)
    this.#blocks.set(`${blockNumber} ${journal}`, bytes)
    this.#bytes += bytes.length
    this.#shrink()
    return bytes
  }

  /**
   * Like {@link set}, but only for a block that is offered a second time. Most blocks are read for a single actor. They would
   * stay just long enough to leave V8's young generation, and so cause a full garbage collection every few seconds.
   */
  offer(journal: LogKey, blockNumber: number, block: Uint8Array): Uint8Array {
    const key = `${blockNumber} ${journal}`
    if (this.#offered.delete(key)) return this.set(journal, blockNumber, block)
    if (this.#offered.size >= MOST_OFFERED) this.#offered.clear()
    this.#offered.add(key)
    return new Uint8Array(block.buffer, block.byteOffset, block.length) // The decoder treats a Buffer differently.
  }

  #shrink(): void {
    for (const [oldest, bytes] of this.#blocks) {
      if (this.#bytes <= this.#maxBytes || this.#blocks.size === 1) return
      this.#blocks.delete(oldest)
      this.#bytes -= bytes.length
    }
  }
}
