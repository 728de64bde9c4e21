// Batches fetches from one peer: each key is fetched once, however many restores wait for it. Only one request is on its
// way at a time. What is wanted meanwhile goes into the next one together. The first request waits for a moment, because
// the restores of a lost host begin together.

import { SilentPeer } from '../../../driver/mesh-handle.ts'

/** Resolves with what the peer has, perhaps not all that was requested. Rejects with the reason why there is nothing. */
export type FetchBatch<Key, Value> = (keys: readonly Key[]) => Promise<ReadonlyMap<Key, Value>>

export class CombinedFetch<Key, Value> {
  readonly #ask: FetchBatch<Key, Value>
  readonly #atATime: number
  readonly #moment: () => Promise<void>
  readonly #wanted = new Map<Key, PromiseWithResolvers<Value>>()
  #asking = false

  constructor(ask: FetchBatch<Key, Value>, atATime: number, moment: () => Promise<void>) {
    this.#ask = ask
    this.#atATime = atATime
    this.#moment = moment
  }

  /** No fetch is pending. */
  get idle(): boolean {
    return !this.#asking
  }

  /** Resolves with the values in the order of their keys. Rejects if the peer does not answer, or sends none of them. */
  async get(keys: readonly Key[]): Promise<readonly Value[]> {
    const values = Promise.all(keys.map((key) => this.#want(key)))
    if (!this.#asking) void this.#work()
    return values
  }

  #want(key: Key): Promise<Value> {
    const wanted = this.#wanted.get(key) ?? Promise.withResolvers<Value>()
    this.#wanted.set(key, wanted)
    return wanted.promise
  }

  async #work(): Promise<void> {
    this.#asking = true
    await this.#moment()
    while (this.#wanted.size > 0) {
      const asked = [...this.#wanted.keys()].slice(0, this.#atATime)
      try {
        const received = await this.#ask(asked)
        if (!asked.some((key) => received.has(key))) throw new Error('sent nothing of what it was asked for')
        for (const [key, value] of received) this.#take(key)?.resolve(value)
      } catch (error) {
        const failed = error instanceof SilentPeer ? [...this.#wanted.keys()] : asked
        for (const key of failed) this.#take(key)?.reject(error)
      }
    }
    this.#asking = false
  }

  #take(key: Key): PromiseWithResolvers<Value> | undefined {
    const wanted = this.#wanted.get(key)
    this.#wanted.delete(key)
    return wanted
  }
}

/** The running fetches, by a key that names their peer and journal. */
export type Fetches<Key, Value> = Map<string, CombinedFetch<Key, Value>>

/** Returns the fetch under `name`, or makes one. Also drops idle fetches, so that the map does not grow. */
export function fetchOf<Key, Value>(
  fetches: Fetches<Key, Value>,
  name: string,
  make: () => CombinedFetch<Key, Value>,
): CombinedFetch<Key, Value> {
  for (const [other, { idle }] of fetches) if (idle && other !== name) fetches.delete(other)
  const fetch = fetches.get(name) ?? make()
  fetches.set(name, fetch)
  return fetch
}
