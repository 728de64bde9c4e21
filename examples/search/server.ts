// The actors: workers that have the model, and a library that has their vectors.

import { Actor, PoolWorker } from 'actor-mesh'
import { embed } from './model.ts'
import type { Passage } from './passages.ts'

/** The library is one actor, which has all vectors in memory, and compares each with a question. */
export const MAX_PASSAGES = 20_000

export class Embedder extends PoolWorker {
  /** A process of its own, because the model computes in native code. */
  static readonly options = { isolation: 'worker' }

  work(text: string): Promise<Float32Array> {
    return embed(text)
  }
}

export type Entry = Passage & { vector: Float32Array }
export type Match = Entry & { score: number }

export class Library extends Actor {
  static readonly options = { methods: { digest: { read: true }, search: { read: true } } }
  override state = { digest: '', entries: new Map<number, Entry>() }

  /** The hash of the passages that the library is for. */
  digest(): string {
    return this.state.digest
  }

  reset(digest: string): void {
    this.state = { digest, entries: new Map() }
  }

  /** A reader that was interrupted gets its last results again, so a repeated `put` must do no harm. */
  put(digest: string, index: number, entry: Entry): void {
    if (digest !== this.state.digest) throw new Error('another run has begun to embed other texts')
    this.state.entries.set(index, entry)
  }

  /** The best matches first. All vectors have the length 1, so their product is the cosine of their angle. */
  search(question: Float32Array, count: number): Match[] {
    const matches = Array.from(this.state.entries.values(), (entry) => ({
      ...entry,
      score: entry.vector.reduce((sum, value, i) => sum + value * question[i]!, 0),
    }))
    return matches.sort((a, b) => b.score - a.score).slice(0, count)
  }
}
