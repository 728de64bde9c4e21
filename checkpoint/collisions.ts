// Finds keys that were chosen to collide in a Map or Set. V8 hashes numbers and BigInts without a seed, and long texts by
// their length. So anybody can pick keys that share a bucket, and filling a table with them takes quadratic time.
// This file computes the same hashes. Its test fails if the engine changes them.

/** The longest chain that a decoder accepts. By chance, a bucket has about two keys. */
export const MAX_CHAIN = 128
/** V8 hashes the characters of a text up to this length. */
export const MAX_HASHED_LENGTH = 16_383

/** What is wrong, and what to do. */
export const COLLIDING = "too many keys that collide in the engine's hash table (use short strings as keys)"

/** Whether a Map or Set with these keys would be slow to fill. A repeated key counts each time. Takes linear time. */
export function collide(keys: readonly unknown[]): boolean {
  if (keys.length <= MAX_CHAIN || !keys.some(isPredictable)) return false
  const chains = new Chains(keys.length)
  return keys.some((key) => chains.add(key) > MAX_CHAIN)
}

/** Whether somebody outside the process can know the hash of this key. */
export const isPredictable = (key: unknown): key is number | bigint | string =>
  typeof key === 'string'
    ? key.length > MAX_HASHED_LENGTH
    : typeof key === 'number' || typeof key === 'bigint'

/** Counts the keys in each bucket of a table for `size` keys. That also bounds the work in the smaller tables before it. */
export class Chains {
  #lengths: Uint8ClampedArray

  constructor(size: number) {
    this.#lengths = new Uint8ClampedArray(2 ** (31 - Math.clz32(size | 1)))
  }

  copy(): Chains {
    const copy = new Chains(0)
    copy.#lengths = this.#lengths.slice()
    return copy
  }

  /** Returns the length of the key's chain, or 0 if its hash has a seed. */
  add(key: unknown): number {
    return isPredictable(key) ? ++this.#lengths[engineHash(key) & (this.#lengths.length - 1)]! : 0
  }
}

const bits = new DataView(new ArrayBuffer(8))

/** `Object::GetSimpleHash` of V8. Only the lower 30 bits count. */
export function engineHash(key: number | bigint | string): number {
  if (typeof key === 'string') return key.length
  if (typeof key === 'bigint') bits.setBigUint64(0, key < 0n ? -key : key)
  else if ((key | 0) === key) return hash32(key)
  else bits.setFloat64(0, key)
  return hash64(bits.getBigUint64(0))
}

function hash32(key: number): number {
  let hash = ~key + (key << 15)
  hash = Math.imul(hash ^ (hash >>> 12), 5)
  hash = Math.imul(hash ^ (hash >>> 4), 2057)
  return hash ^ (hash >>> 16)
}

function hash64(key: bigint): number {
  let hash = BigInt.asUintN(64, key * 0x3ffffn - 1n)
  hash = BigInt.asUintN(64, (hash ^ (hash >> 31n)) * 21n)
  hash = BigInt.asUintN(64, (hash ^ (hash >> 11n)) * 65n)
  return Number(BigInt.asUintN(30, hash ^ (hash >> 22n)))
}

type HashTable = ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>

/** Lower than `MAX_CHAIN`, so that a part of a state can be an argument. Keys that collide by chance never reach this limit. */
const MAX_STORED_CHAIN = MAX_CHAIN / 4

/** `chains` may count keys that were removed, or never stored. So after `untilRecount` more keys, all are counted anew. */
const counted = new WeakMap<HashTable, { readonly chains: Chains; untilRecount: number }>()

/** Spares {@link wouldCrowd} counting all keys of `heir`, which has the same keys as `table`. */
export function inheritChains(table: HashTable, heir: HashTable): void {
  const known = counted.get(table)
  if (known !== undefined) counted.set(heir, { ...known, chains: known.chains.copy() })
}

/**
 * Whether adding `keys` to a Map or Set of a state would overfill a bucket. Colliding keys may come one in each call, and a
 * stored state is never refused, so ask this before a change is recorded. Takes amortized constant time for each key.
 */
export function wouldCrowd(stored: HashTable, keys: readonly unknown[]): boolean {
  if (stored.size + keys.length <= MAX_CHAIN) return false
  const added = keys.filter((key) => isPredictable(key) && !stored.has(key))
  if (added.length === 0) return false
  const fits = (chains: Chains): boolean => added.every((key) => chains.add(key) <= MAX_STORED_CHAIN)
  const known = counted.get(stored)
  if (known !== undefined) {
    known.untilRecount -= added.length
    if (known.untilRecount >= 0 && fits(known.chains)) return false
  }
  const chains = new Chains(stored.size + added.length)
  for (const key of stored.keys()) chains.add(key)
  counted.set(stored, { chains, untilRecount: stored.size / 2 })
  return !fits(chains)
}
