// One part of the key-value store: an ordinary actor, whose class every peer has.
//
// - [key-versions-never-repeat] The revision grows by one with every change, and becomes the version of the changed
//   key. So a key never has the same version twice, even after it was deleted.
// - [changes-since-revision] A watcher asks again from the last revision that it got, and learns of every key that has
//   changed since. Deletions are remembered for a while. A watcher that asks from an earlier revision gets the names of
//   all keys, and finds by itself which are gone.

import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { MeshError } from '../../api/errors.ts'
import { BUILT_IN, KV_TYPE } from '../../kernel/type/reserved.ts'
import { checkKey, KV_SHARD_BYTES, KV_SHARD_KEYS, KV_VALUE_BYTES, sizeOf } from './limits.ts'
import { SortedKeys } from './sorted-keys.ts'

/** The deletions that a shard remembers, at some 500 bytes each. Fewer happen between two requests of a watcher. */
const MAX_GONE = 1024
/** Size of the encoded values in one answer to a watcher, which asks again for the others. */
const ANSWER_BYTES = 1024 * 1024

/** `value` is the app's encoded value in base64, so that drafts and snapshots need not look into it. */
export interface KvShardEntry {
  readonly value: string
  readonly version: number
}

interface ShardState {
  /** The version of the last change of any key [key-versions-never-repeat]. */
  revision: number
  /** Size of all keys and values. */
  bytes: number
  entries: Map<string, KvShardEntry>
  /** Deleted keys, oldest first, with their last versions. */
  gone: Map<string, number>
  /** Deletions up to this revision may be forgotten. */
  forgotten: number
}

export type ShardPut =
  | { readonly version: number }
  /** The key does not have the expected version, so nothing was changed. */
  | { readonly current: KvShardEntry | undefined }
  | { readonly full: string }

/** One key, or all with a prefix. */
export type ShardQuery = { readonly key: string } | { readonly prefix: string }

export interface ShardChanges {
  /** The revision from which to ask next time. */
  readonly after: number
  readonly entries: readonly (KvShardEntry & { readonly key: string })[]
  readonly gone: readonly (readonly [key: string, version: number])[]
  /** All keys of the query, if deletions that the watcher lacks are forgotten [changes-since-revision]. */
  readonly keys: readonly string[] | undefined
  /** The deletions that `keys` reveals happened at or before this revision. */
  readonly revision: number
}

export class KvShard extends Actor<ShardState> {
  static readonly actorName = KV_TYPE
  static readonly [BUILT_IN] = true
  static readonly options: ActorOptions = {
    methods: { get: { read: true }, keys: { read: true }, changes: { read: true } },
  }
  override state: ShardState = {
    revision: 0,
    bytes: 0,
    entries: new Map(),
    gone: new Map(),
    forgotten: 0,
  }
  readonly #sorted = new SortedKeys()

  get(key: string): KvShardEntry | undefined {
    return this.state.entries.get(key)
  }

  /** `expected`: undefined for any version, null if there must be no such key. */
  put(key: string, value: string, expected?: number | null): ShardPut {
    checkKey(key)
    if (typeof value !== 'string' || sizeOf('', value) > KV_VALUE_BYTES)
      throw new MeshError('TOO_LARGE', `a value is at most ${KV_VALUE_BYTES} bytes`)
    const { state } = this
    const before = state.entries.get(key)
    if (expected !== undefined && before?.version !== (expected ?? undefined))
      return { current: copyOf(before) }
    const bytes = state.bytes + sizeOf(key, value) - (before ? sizeOf(key, before.value) : 0)
    const isNew = before === undefined
    if (bytes > KV_SHARD_BYTES && bytes > state.bytes)
      return { full: `it would have ${bytes} bytes, and its limit is ${KV_SHARD_BYTES}` }
    if (isNew && state.entries.size >= KV_SHARD_KEYS)
      return { full: `it has ${KV_SHARD_KEYS} keys, which is its limit` }
    const version = ++state.revision // [key-versions-never-repeat]
    state.bytes = bytes
    state.entries.set(key, { value, version })
    state.gone.delete(key)
    this.#sorted.follow(version, key, true)
    return { version }
  }

  delete(key: string, ifVersion?: number): boolean {
    const { state } = this
    const before = state.entries.get(key)
    if (before === undefined || (ifVersion !== undefined && before.version !== ifVersion)) return false
    const version = ++state.revision // [key-versions-never-repeat]
    state.bytes -= sizeOf(key, before.value)
    state.entries.delete(key)
    state.gone.set(key, version)
    this.#sorted.follow(version, key, false)
    if (state.gone.size > MAX_GONE) {
      const [oldest] = state.gone
      state.forgotten = oldest![1]
      state.gone.delete(oldest![0])
    }
    return true
  }

  /** An erasure forgets the deleted keys, because a key may be a person's address. Watchers cope [changes-since-revision]. */
  erase(): void {
    const { state } = this
    state.forgotten = Math.max(state.forgotten, ...state.gone.values())
    state.gone.clear()
  }

  keys(prefix: string): readonly string[] {
    return this.#sorted.startingWith(prefix, this.state)
  }

  /** For watches: the changes since the revision `after`, or undefined while there are none. */
  changes(query: ShardQuery, after: number): ShardChanges | undefined {
    return changesIn(this.state, this.#sorted, query, after)
  }
}

function changesIn(
  state: ShardState,
  sorted: SortedKeys,
  query: ShardQuery,
  asked: number,
): ShardChanges | undefined {
  const { revision, forgotten } = state
  // After an accepted data loss, the watcher's revision may not exist any more, so it starts over.
  const after = asked > revision ? 0 : asked
  const knowsAll = asked <= revision && after >= forgotten // [changes-since-revision]
  if (knowsAll && after === revision) return undefined
  const keys = 'key' in query ? keysIn(state.entries, query) : sorted.startingWith(query.prefix, state)
  const changed = entriesOf(state.entries, keys).filter(([, { version }]) => version > after)
  const goneKeys = knowsAll ? keysIn(state.gone, query) : []
  const gone = entriesOf(state.gone, goneKeys).filter(([, version]) => version > after)
  if (knowsAll && changed.length === 0 && gone.length === 0) return undefined
  const { entries, isAll } = page(changed)
  return {
    after: isAll ? revision : entries.at(-1)!.version,
    entries,
    gone,
    keys: knowsAll ? undefined : keys,
    revision,
  }
}

/** Reads no values: each would cost a view, which takes several times as long as its key. */
function keysIn(table: ReadonlyMap<string, unknown>, query: ShardQuery): string[] {
  if ('key' in query) return table.has(query.key) ? [query.key] : []
  const keys: string[] = []
  for (const key of table.keys()) if (key.startsWith(query.prefix)) keys.push(key)
  return keys
}

const entriesOf = <Value>(
  table: ReadonlyMap<string, Value>,
  keys: readonly string[],
): (readonly [string, Value])[] => keys.map((key) => [key, table.get(key)!])

/** The oldest changes, as many as fit into one answer. */
function page(changed: readonly (readonly [string, KvShardEntry])[]) {
  const sorted = changed.toSorted(([, a], [, b]) => a.version - b.version)
  const entries: (KvShardEntry & { key: string })[] = []
  let bytes = 0
  for (const [key, { value, version }] of sorted) {
    if (entries.length > 0 && bytes + sizeOf(key, value) > ANSWER_BYTES) break
    bytes += sizeOf(key, value)
    entries.push({ key, value, version })
  }
  return { entries, isAll: entries.length === sorted.length }
}

const copyOf = (entry: KvShardEntry | undefined): KvShardEntry | undefined =>
  entry && { value: entry.value, version: entry.version }
