// The inputs of a job that no worker has, in the memory of its dispatcher. Chunks are decoded only when their turn comes.

import { decode } from '../../../checkpoint/records/codec.ts'
import { must } from '../../../mesh/invariant.ts'
import type { JobState } from './job-state.ts'
import { CHUNK_BYTES, CHUNK_ITEMS } from './limits.ts'
import { overlaps } from './ranges.ts'

/** A lost batch is cut into so many. Three losses then single out one input of the largest batch. */
const PARTS_AFTER_LOSS = 16

export interface Item {
  readonly index: number
  readonly input: Uint8Array
  /** The size of the largest batch in which the input may travel. 0: the input is a suspect, and needs an assignment. */
  readonly maxBatch: number
}

export class Backlog {
  readonly #state: () => JobState
  #items: Item[] = []
  /** The inputs from this index on have not been loaded. */
  #loadedUpTo = 0
  /** The inputs that were loaded out of order, and have no stored outcome yet: retried ones, and those of stored assignments. */
  readonly #loadedApart = new Set<number>()

  constructor(state: () => JobState) {
    this.#state = state
  }

  get isEmpty(): boolean {
    this.#load(1)
    return this.#items.length === 0
  }

  /** The input of an assignment that an earlier dispatcher has stored. Call it before any other method. */
  takeAssigned(index: number): Item {
    const { retried, inputs } = this.#state()
    const inChunk = (): Uint8Array => {
      const found = inputs.entries().find(([first, { end }]) => first <= index && index < end)
      const [first, { encoded }] = must(found, 'the chunk of an assigned input')
      return (decode(encoded) as Uint8Array[])[index - first]!
    }
    this.#loadedApart.add(index)
    return { index, input: retried.get(index) ?? inChunk(), maxBatch: 0 }
  }

  /** Up to `size` inputs. Batches shrink when few inputs are left, so that all `workers` end together. */
  take(size: number, workers: number): Item[] {
    this.#load(size)
    const left = this.#items.length + this.#state().added.count - this.#loadedUpTo
    let most = Math.min(size, Math.ceil(left / workers))
    let count = 0
    let bytes = 0
    for (const { input, maxBatch } of this.#items) {
      most = Math.min(most, maxBatch)
      if (count > 0 && (count >= most || bytes + input.length > CHUNK_BYTES)) break
      count++
      bytes += input.length
    }
    return this.#items.splice(0, count)
  }

  /** For inputs that no worker has begun. */
  giveBack(items: readonly Item[]): void {
    this.#items = [...items, ...this.#items]
  }

  /** For a batch that has ended without outcomes. Any of its inputs may be the cause [lost-batch-is-split]. */
  giveBackLost(items: readonly Item[]): void {
    const maxBatch = items.length === 1 ? 0 : Math.ceil(items.length / PARTS_AFTER_LOSS)
    this.giveBack(items.map((item) => ({ ...item, maxBatch })))
  }

  /** The outcomes of these inputs are stored, so a retry may bring them back. */
  stored(indexes: readonly number[]): void {
    if (this.#loadedApart.size > 0) for (const index of indexes) this.#loadedApart.delete(index)
  }

  #load(wanted: number): void {
    if (this.#items.length >= wanted) return
    const { retried, inputs, open, added } = this.#state()
    for (const [index, input] of retried) {
      if (this.#loadedApart.has(index)) continue
      this.#loadedApart.add(index)
      this.#items.push({ index, input, maxBatch: CHUNK_ITEMS })
    }
    for (const [first, { end, encoded }] of inputs) {
      if (this.#items.length >= wanted) return
      if (end <= this.#loadedUpTo) continue
      for (const [at, input] of (decode(encoded) as Uint8Array[]).entries()) {
        const index = first + at
        if (overlaps(open, index, index + 1) && !this.#loadedApart.has(index))
          this.#items.push({ index, input, maxBatch: CHUNK_ITEMS })
      }
      this.#loadedUpTo = end
    }
    this.#loadedUpTo = added.count
  }
}
