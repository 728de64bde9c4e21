// The results and failures that a dispatcher has got, and has not stored yet.

import { encode } from '../../../checkpoint/records/codec.ts'
import type { Item } from './backlog.ts'
import type { Report } from './job.ts'
import type { ResultChunk, StoredFailure } from './job-state.ts'
import { inChunks } from './limits.ts'

interface Result {
  readonly index: number
  readonly value: Uint8Array
  readonly version: number
}

export class Outcomes {
  readonly results = { count: 0, bytes: 0 }
  readonly failures = { count: 0, bytes: 0 }
  readonly #results: Result[] = []
  readonly #failures: [number, StoredFailure][] = []

  get isEmpty(): boolean {
    return this.results.count + this.failures.count === 0
  }

  addResult({ index }: Item, value: Uint8Array, version: number): void {
    this.#results.push({ index, value, version })
    this.results.count++
    this.results.bytes += value.length
  }

  addFailure({ index, input }: Item, failure: Omit<StoredFailure, 'input' | 'bytes'>): void {
    this.#failures.push([index, { ...failure, input, bytes: input.length }])
    this.failures.count++
    this.failures.bytes += input.length
  }

  toReport(): Pick<Report, 'indexes' | 'results' | 'failures'> {
    const byVersion = Map.groupBy(this.#results, ({ version }) => version)
    const results = [...byVersion].flatMap(([version, all]) =>
      inChunks(all, ({ value }) => value.length).map((part) => {
        const indexes = part.map(({ index }) => index)
        const chunk: ResultChunk = { version, indexes, values: part.map(({ value }) => value) }
        return { count: part.length, encoded: encode(chunk) }
      }),
    )
    const indexes = [...this.#results.map(({ index }) => index), ...this.#failures.map(([index]) => index)]
    return { indexes, results, failures: this.#failures }
  }
}
