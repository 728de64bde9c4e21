// Follows keys of the key-value store, by watching what its shards have after the last revision that it got.
//
// - [key-watch-catches-up] The last reported value of a key is always the shard's newest. The watch asks each shard
//   again from the last reported revision, and retries failed requests until one works or the watch ends.
// - [key-changes-coalesce] For each key, only the newest unread change is kept. So the number of keys limits the
//   memory, and a slow reader always gets the newest values.

import { setMaxListeners } from 'node:events'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import type { WritingMesh } from '../../../checkpoint/records/writing-mesh.ts'
import type { CallOptions } from '../../api/call-options.ts'
import { CodedError, MeshError } from '../../api/errors.ts'
import type { KvChange, KvEntry, KvWatchOptions } from '../../api/kv.ts'
import type { Clock } from '../../ports/ports.ts'
import { Backoff, Signal, sleep } from '../../ports/timing.ts'
import type { KvShardEntry, ShardChanges, ShardQuery } from './shard.ts'

const PAUSE_FIRST_MS = 20
const PAUSE_MOST_MS = 1000
/** With this many unread keys, no further changes are fetched. */
const MAX_PENDING = 1024
/** `Signal.wait` needs a time limit. After it, the loop simply waits again. */
const LONG_MS = 60_000

/** Errors after which another attempt would also fail. */
const FINAL: ReadonlySet<string> = new Set([
  'ACTOR_DIED',
  'UNKNOWN_TYPE',
  'UNKNOWN_METHOD',
  'BAD_INPUT',
  'OVERLOADED',
  'ROLE_TOO_LOW',
])

interface Parts extends KeyValueParts {
  readonly decode: (key: string, entry: KvShardEntry) => KvEntry
}

interface Watched {
  readonly query: ShardQuery
  readonly shards: readonly string[]
  readonly options: KvWatchOptions
}

/** Each iteration is a watch of its own. Ending it also ends a waiting `next`. */
export function watchShards(parts: Parts, watched: Watched): AsyncIterable<KvChange> {
  const over = { done: true, value: undefined } as const
  return {
    [Symbol.asyncIterator]: () => {
      const watch = new KvWatch(parts, watched)
      return {
        next: async () => {
          const value = await watch.next()
          return value === undefined ? over : { done: false, value }
        },
        return: async () => {
          watch.end()
          return over
        },
      }
    },
  }
}

type PendingKvChange =
  | { readonly kind: 'put'; readonly entry: KvShardEntry }
  | { readonly kind: 'delete'; readonly version: number }

class KvWatch {
  readonly #parts: Parts
  readonly #query: ShardQuery
  readonly #given: AbortSignal | undefined
  readonly #over = new AbortController()
  readonly #arrived: Signal
  readonly #taken: Signal
  readonly #pending = new Map<string, PendingKvChange>()
  #failure: { readonly error: unknown } | undefined

  constructor(parts: Parts, { query, shards, options }: Watched) {
    this.#parts = parts
    this.#query = query
    this.#given = options.signal
    this.#arrived = new Signal(parts.clock)
    this.#taken = new Signal(parts.clock)
    this.#given?.addEventListener('abort', this.#abort, { once: true })
    if (this.#given?.aborted) this.#abort()
    setMaxListeners(shards.length, this.#over.signal)
    for (const shard of shards) void this.#follow(shard, options.after ?? 0)
  }

  /** Resolves with undefined once the watch has ended. Rejects if it was cancelled, the node was closed, or a shard is dead. */
  async next(): Promise<KvChange | undefined> {
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure.error
      if (this.#over.signal.aborted) return undefined
      const [next] = this.#pending
      if (next !== undefined) {
        const [key, pending] = next
        this.#pending.delete(key)
        this.#taken.raise()
        if (pending.kind === 'delete') return { kind: 'delete', key, version: pending.version }
        return { kind: 'put', ...this.#parts.decode(key, pending.entry) }
      }
      await this.#arrived.wait(LONG_MS)
    }
  }

  end(): void {
    this.#given?.removeEventListener('abort', this.#abort)
    this.#over.abort()
    this.#arrived.raise()
    this.#taken.raise()
  }

  readonly #abort = (): void =>
    this.#fail(new MeshError('CALL_CANCELLED', 'the watch was cancelled by its signal', { executed: 'no' }))

  #fail(error: unknown): void {
    this.#failure ??= { error }
    this.end()
  }

  async #follow(shard: string, from: number): Promise<void> {
    /** The versions of the keys in this shard that were reported to the app, or that the app has named by `after`. */
    const known = new Map<string, number>()
    if (from > 0 && 'key' in this.#query) known.set(this.#query.key, from)
    const pause = new Backoff(PAUSE_FIRST_MS, PAUSE_MOST_MS)
    let after = from
    while (!this.#over.signal.aborted) {
      try {
        const changes = await this.#ask(shard, after)
        pause.reset()
        if (changes === undefined) return
        after = changes.after
        this.#take(known, changes)
      } catch (error) {
        if (this.#over.signal.aborted) return
        if (this.#parts.closed())
          return this.#fail(new MeshError('MESH_UNAVAILABLE', 'this node is closed: watch at another one'))
        if (!(error instanceof CodedError) || FINAL.has(error.code)) return this.#fail(error)
        await sleep(this.#parts.clock, pause.next()) // [key-watch-catches-up]
      }
      while (this.#pending.size > MAX_PENDING && !this.#over.signal.aborted) await this.#taken.wait(LONG_MS)
    }
  }

  /** Waits until there are changes. Undefined if the watch was closed. */
  async #ask(shard: string, after: number): Promise<ShardChanges | undefined> {
    const options = { signal: this.#over.signal }
    for await (const changes of this.#parts.watch(shard, 'changes', [this.#query, after], options))
      if (changes !== undefined) return changes as ShardChanges
    return undefined
  }

  #take(known: Map<string, number>, { entries, gone, keys, revision }: ShardChanges): void {
    for (const { key, value, version } of entries) {
      if (known.get(key) === version) continue
      known.set(key, version)
      this.#put(key, { kind: 'put', entry: { value, version } })
    }
    for (const [key, version] of gone) this.#delete(known, key, version)
    if (keys === undefined) return
    const there = new Set(keys)
    for (const key of [...known.keys()]) if (!there.has(key)) this.#delete(known, key, revision)
  }

  #delete(known: Map<string, number>, key: string, version: number): void {
    if (known.delete(key)) this.#put(key, { kind: 'delete', version }) // Report a deletion only for a key that the app knows.
  }

  #put(key: string, pending: PendingKvChange): void {
    this.#pending.delete(key)
    this.#pending.set(key, pending) // [key-changes-coalesce]
    this.#arrived.raise()
  }
}

export interface KeyValueParts {
  /** Left out where only methods use the store, which know their mesh. */
  readonly mesh?: WritingMesh
  /** Calls a shard by its name. */
  readonly call: (
    shard: string,
    method: string,
    args: readonly unknown[],
    options: CallOptions,
  ) => Promise<unknown>
  readonly watch: (...watched: Parameters<KeyValueParts['call']>) => AsyncIterable<unknown>
  readonly makeRef: MakeRef
  readonly clock: Clock
  readonly closed: () => boolean
}
