// The app's side of the key-value store: chooses the shard of a key, and encodes and decodes values.

import { decodeUser } from '../../../checkpoint/records/codec.ts'
import { writingFor } from '../../../checkpoint/records/writing-mesh.ts'
import type { CallOptions } from '../../api/call-options.ts'
import { hasCode, MeshError } from '../../api/errors.ts'
import type {
  KeyValueStore,
  KvChange,
  KvDeleteOptions,
  KvEntry,
  KvSwap,
  KvWatchOptions,
} from '../../api/kv.ts'
import { checkDefined, checkNames, checkOptions, millisecondsOf, SIGNAL } from '../../api/option-names.ts'
import { DEFAULT_TIMEOUT_MS } from '../../kernel/call/long-calls.ts'
import { CALL_OPTIONS, checkedOptions } from '../../kernel/call/ref.ts'
import { checkKey, checkPrefix, checkVersion, encodeValue, shardNames, shardOf } from './limits.ts'
import type { KvShardEntry, ShardPut } from './shard.ts'
import type { KeyValueParts } from './watch.ts'
import { watchShards } from './watch.ts'

export class KeyValue implements KeyValueStore {
  readonly #parts: KeyValueParts

  constructor(parts: KeyValueParts) {
    // Refuse unknown options. Otherwise `put(key, value, { ifVersion })` would silently overwrite any version.
    this.#parts = {
      ...parts,
      call: (shard, method, args, options) => parts.call(shard, method, args, checkedOptions(options)),
    }
  }

  async get<Value>(key: string, options: CallOptions = {}): Promise<KvEntry<Value> | undefined> {
    checkKey(key)
    const entry = await this.#read(shardOf(key), 'get', [key], options)
    return this.#entryOf(key, entry as KvShardEntry | undefined) as KvEntry<Value> | undefined
  }

  async put(key: string, value: unknown, options: CallOptions = {}): Promise<number> {
    checkKey(key)
    const args = [key, this.#encoded(key, value)]
    return versionOf(key, (await this.#parts.call(shardOf(key), 'put', args, options)) as ShardPut)
  }

  async compareAndSet<Value>(
    key: string,
    expectedVersion: number | undefined,
    value: Value,
    options: CallOptions = {},
  ): Promise<KvSwap<Value>> {
    checkKey(key)
    checkVersion(expectedVersion, 'expectedVersion')
    const args = [key, this.#encoded(key, value), expectedVersion ?? null]
    const done = (await this.#parts.call(shardOf(key), 'put', args, options)) as ShardPut
    if (!('current' in done)) return { ok: true, version: versionOf(key, done) }
    return { ok: false, current: this.#entryOf(key, done.current) as KvEntry<Value> | undefined }
  }

  async delete(key: string, options: KvDeleteOptions = {}): Promise<boolean> {
    checkKey(key)
    checkNames(options, { ...CALL_OPTIONS, ifVersion: true }, 'options')
    checkDefined(options, ['ifVersion'], 'options', 'to delete the key whatever its version')
    const { ifVersion, ...how } = options
    checkVersion(ifVersion, 'ifVersion')
    return (await this.#parts.call(shardOf(key), 'delete', [key, ifVersion], how)) as boolean
  }

  async keys(prefix = '', options: CallOptions = {}): Promise<string[]> {
    checkPrefix(prefix)
    const parts = shardNames.map((shard) => this.#read(shard, 'keys', [prefix], options))
    return ((await Promise.all(parts)) as string[][]).flat().sort()
  }

  watch<Value>(
    what: string | { readonly prefix: string },
    options: KvWatchOptions = {},
  ): AsyncIterable<KvChange<Value>> {
    checkOptions(options, { after: true, signal: SIGNAL }, 'options')
    const { after } = options
    checkVersion(after, 'after')
    if (typeof what !== 'string') {
      checkPrefix(what.prefix)
      if (after !== undefined)
        throw new MeshError(
          'BAD_INPUT',
          'watch: "after" is the version of one key, so leave it out with a prefix',
        )
    } else checkKey(what)
    const query = typeof what === 'string' ? { key: what } : { prefix: what.prefix }
    const shards = typeof what === 'string' ? [shardOf(what)] : shardNames
    const decode = (key: string, entry: KvShardEntry) => this.#entryOf(key, entry)!
    const parts = { ...this.#parts, decode }
    return watchShards(parts, { query, shards, options }) as AsyncIterable<KvChange<Value>>
  }

  /** Reads of a shard change nothing and call nobody, so they can be repeated even if they may have been executed. */
  async #read(
    shard: string,
    method: string,
    args: readonly unknown[],
    options: CallOptions,
  ): Promise<unknown> {
    const { call, clock } = this.#parts
    const deadline = clock.now() + millisecondsOf(options.timeoutMs ?? DEFAULT_TIMEOUT_MS, 'timeoutMs')
    try {
      return await call(shard, method, args, options)
    } catch (error) {
      const leftMs = deadline - clock.now()
      if (!hasCode(error, 'CALL_EXPIRED') || leftMs <= 0) throw error
      return call(shard, method, args, { ...options, timeoutMs: leftMs })
    }
  }

  #encoded(key: string, value: unknown): string {
    return writingFor(this.#parts.mesh, () => encodeValue(key, value))
  }

  #entryOf(key: string, entry: KvShardEntry | undefined): KvEntry | undefined {
    if (entry === undefined) return undefined
    const value = decodeUser(Buffer.from(entry.value, 'base64'), this.#parts.makeRef)
    return { key, value, version: entry.version }
  }
}

function versionOf(key: string, done: ShardPut): number {
  if ('version' in done) return done.version
  const why = 'full' in done ? done.full : 'it refused'
  throw new MeshError(
    'KV_FULL',
    `${JSON.stringify(key)} can't be put, because its part of the key-value store (${shardOf(key)}) is full: ${why}. Delete keys, or keep large values in actors`,
  )
}
