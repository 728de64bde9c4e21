// The limits of the key-value store, and the checks before anything leaves this peer. The shards check again, because
// another peer may have another version.

import { encodeUserWithin, OversizedValue, UnserialisableValue } from '../../../checkpoint/records/codec.ts'
import { hash53 } from '../../../mesh/placement/hash.ts'
import { MeshError } from '../../api/errors.ts'
import { unfitValue } from '../../api/unfit-values.ts'

/**
 * Never changes: with another number, stored keys would be looked for in the wrong shards. Enough to spread over the
 * peers of a mesh.
 */
const KV_SHARDS = 16
/** In bytes of UTF-8. Small, because every request and every list of keys contains the keys. */
export const KV_KEY_BYTES = 512
/** The encoded size of a value. Limited, because each change is one record, and a shard's snapshot has all values. */
export const KV_VALUE_BYTES = 1024 * 1024
/** The keys and encoded values of one shard. Its actor can write that much again within a second when it moves. */
export const KV_SHARD_BYTES = 16 * 1024 * 1024
/** Keys of one shard. After each change, every watcher of a prefix checks all of them, in about a millisecond. */
export const KV_SHARD_KEYS = 10_000

const bytesOf = (key: string): number => Buffer.byteLength(key)

/** Names of the shards' actors. */
export const shardNames: readonly string[] = Array.from({ length: KV_SHARDS }, (_, shard) =>
  String(shard).padStart(2, '0'),
)

export const shardOf = (key: string): string => shardNames[hash53(key) % KV_SHARDS]!

/** Throws BAD_INPUT or TOO_LARGE. */
export function checkKey(key: unknown): asserts key is string {
  if (typeof key !== 'string' || key === '')
    throw new MeshError(
      'BAD_INPUT',
      `a key of the key-value store must be a non-empty string, not ${describe(key)}`,
    )
  if (!key.isWellFormed())
    throw new MeshError('BAD_INPUT', 'a key of the key-value store has half of a surrogate pair')
  const bytes = bytesOf(key)
  if (bytes > KV_KEY_BYTES)
    throw new MeshError(
      'TOO_LARGE',
      `a key of ${bytes} bytes is over the limit of ${KV_KEY_BYTES}. Shorten it, and keep the rest in the value`,
    )
}

export function checkPrefix(prefix: unknown): asserts prefix is string {
  if (typeof prefix !== 'string')
    throw new MeshError(
      'BAD_INPUT',
      `a prefix of keys must be a string, which may be empty, not ${describe(prefix)}`,
    )
}

export function checkVersion(version: unknown, what: string): void {
  if (version === undefined || (Number.isSafeInteger(version) && (version as number) >= 0)) return
  throw new MeshError(
    'BAD_INPUT',
    `${what} is ${describe(version)}, but must be a version from get, put or watch, or undefined`,
  )
}

/** Base64 of the encoded value. Throws TOO_LARGE or UNSERIALISABLE_STATE. */
export function encodeValue(key: string, value: unknown): string {
  try {
    const { buffer, byteOffset, length } = encodeUserWithin(value, 'value', KV_VALUE_BYTES)
    return Buffer.from(buffer, byteOffset, length).toString('base64')
  } catch (error) {
    const what = `the value of ${JSON.stringify(key)}`
    if (error instanceof OversizedValue)
      throw new MeshError(
        'TOO_LARGE',
        `${what} takes ${error.bytes} bytes, over the limit of ${KV_VALUE_BYTES}. Keep it in the state of an actor, and here a reference to that`,
      )
    if (!(error instanceof UnserialisableValue)) throw error
    throw unfitValue(error, `${what}: `, ", which can't be stored: put plain data")
  }
}

/** Bytes of a key with its value in base64. */
export const sizeOf = (key: string, value: string): number =>
  bytesOf(key) + Math.floor((value.length * 3) / 4)

const describe = (value: unknown): string =>
  typeof value === 'string' ? JSON.stringify(value) : value === null ? 'null' : typeof value
