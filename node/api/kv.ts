// The public types of the key-value store.

import type { CallOptions } from './call-options.ts'

/** A key's value. */
export interface KvEntry<Value = unknown> {
  readonly key: string
  readonly value: Value
  /** Grows with every change of the key, even after it was deleted, but not by one. Only compare versions of the same key. */
  readonly version: number
}

/** A change that `watch` reports. */
export type KvChange<Value = unknown> =
  | ({ readonly kind: 'put' } & KvEntry<Value>)
  /** `version`: at least that of the deletion, and lower than that of the next value. */
  | { readonly kind: 'delete'; readonly key: string; readonly version: number }

export type KvSwap<Value = unknown> =
  | { readonly ok: true; readonly version: number }
  /** Nothing was changed. `current` is the current entry, or undefined if there is none. */
  | { readonly ok: false; readonly current: KvEntry<Value> | undefined }

export interface KvDeleteOptions extends CallOptions {
  /** Delete only if the key has this version. */
  readonly ifVersion?: number
}

export interface KvWatchOptions {
  /** For one key: report only what is newer than this version. Default: the current value comes first. */
  readonly after?: number
  /** Aborting it ends the iteration with `CALL_CANCELLED`. */
  readonly signal?: AbortSignal
}

/**
 * A small replicated key-value store that all peers share. Keys are strings of 1 to 512 bytes. Values can be anything
 * that a state can contain, up to 1 MiB encoded. The store consists of 16 actors, each with a part of the keys: up to
 * 16 MiB and 10,000 keys. Operations on one key are linearizable, durable on a majority of three replicas, and take
 * effect once. Methods reject with BAD_INPUT, TOO_LARGE, UNSERIALISABLE_STATE or KV_FULL, or like calls of actors.
 */
export interface KeyValueStore {
  /** Resolves with undefined if there is no such key. Sees everything that was answered before it began. */
  get<Value = unknown>(key: string, options?: CallOptions): Promise<KvEntry<Value> | undefined>
  /** Sets the value, whatever was there. Resolves with the new version. */
  put(key: string, value: unknown, options?: CallOptions): Promise<number>
  /** Sets the value only if the key has that version; `undefined`: only if there is no such key. */
  compareAndSet<Value = unknown>(
    key: string,
    expectedVersion: number | undefined,
    value: Value,
    options?: CallOptions,
  ): Promise<KvSwap<Value>>
  /** Resolves with whether there was such a key. */
  delete(key: string, options?: KvDeleteOptions): Promise<boolean>
  /** The keys that begin with `prefix`, sorted; all by default. Each of the 16 parts shows a slightly different moment. */
  keys(prefix?: string, options?: CallOptions): Promise<string[]>
  /**
   * Returns the current value of a key, or of all keys with a prefix, and then every change, without end, whatever
   * fails meanwhile. Versions of one key only grow. If values change faster than you take them, some are left out, but
   * never the newest. With a prefix, the changes of each key are in order, those of different keys are not.
   */
  watch<Value = unknown>(
    what: string | { readonly prefix: string },
    options?: KvWatchOptions,
  ): AsyncIterable<KvChange<Value>>
}
