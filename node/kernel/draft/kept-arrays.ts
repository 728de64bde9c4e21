// Notices a typed array that an actor has kept from its state, and changes in a later call:
//
//     this.#model ??= new Model(this.state.weights)
//     this.#model.learn() // from the second call on, changes a copy that nothing stores
//
// A kept view throws when it is used. A typed array cannot: it has no traps, it cannot be frozen, and once it is detached, the
// engine ignores writes to it. So each array that was part of a state gets a checksum when its call ends, until it is collected.
//
// - [kept-array-is-loud] A write fails if such an array has changed, unless the write has put that array into the state again.
// - [replaced-array-is-free] An array that a write has replaced by a new one belongs to the actor, and is no longer watched.
// - [first-try-is-checked] The first write of each method after an array's call compares that array, whatever its size.
// - [repeats-have-a-budget] Nobody can tell a kept array from garbage, and a write must not pay for garbage again and again.
//   So further comparisons have a budget. While the budget is used up, writes skip them, and a later write finds the change.

import { crc32 } from 'node:zlib'
import type { Binary } from '../../../checkpoint/records/patches.ts'
import { MeshError } from '../../api/errors.ts'
import type { ChangedLeaves } from './tree.ts'

/** The budget is counted in bytes. This much takes some 15 ms, and lets a test check every write. */
const FIRST_BUDGET_BYTES = 64 * 2 ** 20
/** Takes some 4 µs, a small part of the time of an ordinary write. */
const BUDGET_BYTES_PER_WRITE = 16 * 2 ** 10
/** Checking an array of any size takes at least as long as the checksum of this many bytes. */
const LEAST_COST_BYTES = 2048

interface WatchedArray {
  /** Counts the arrays that were watched before this one. */
  readonly number: number
  /** The buffer, because the actor may have kept only a `subarray`. Undefined once the array is no longer watched. */
  buffer: WeakRef<ArrayBufferLike> | undefined
  readonly byteOffset: number
  readonly byteLength: number
  readonly path: string
  checksum: number
}

const byActor = new WeakMap<object, KeptArrays>()

export class KeptArrays {
  /** In the order of their numbers. */
  #watched: WatchedArray[] = []
  readonly #byArray = new WeakMap<Binary, WatchedArray>()
  #byPath = new Map<string, WatchedArray[]>()
  #nextNumber = 0
  /** For each method, the number of the first array that none of its writes has compared. */
  readonly #firstUnchecked = new Map<string | undefined, number>()
  #budgetBytes = FIRST_BUDGET_BYTES
  /** Reads check nothing, so `watch` drops the collected arrays whenever `#watched` has doubled. */
  #pruneAt = 0

  /** Undefined while no call of the object `actor` has had a typed array, so that most actors pay nothing. */
  static of(actor: object): KeptArrays | undefined {
    return byActor.get(actor)
  }

  /** Call it for an array of the state when its call has ended. From now on, the array must stay as it is. */
  static watch(actor: object, array: Binary, path: string): void {
    const kept = byActor.get(actor) ?? new KeptArrays()
    byActor.set(actor, kept)
    kept.#watch(array, path)
  }

  has(array: Binary): boolean {
    return this.#byArray.get(array)?.buffer !== undefined
  }

  #watch(array: Binary, path: string): void {
    this.#forget(array)
    const { byteOffset, byteLength } = array
    if (byteLength === 0) return
    if (this.#watched.length >= this.#pruneAt) this.#prune()
    const buffer = new WeakRef(array.buffer)
    const watched = {
      number: this.#nextNumber++,
      buffer,
      byteOffset,
      byteLength,
      path,
      checksum: crc32(array),
    }
    this.#watched.push(watched)
    this.#byArray.set(array, watched)
    if (!this.#byPath.has(path)) this.#byPath.set(path, [])
    this.#byPath.get(path)?.push(watched)
  }

  #forget(array: Binary): void {
    const watched = this.#byArray.get(array)
    if (watched !== undefined) watched.buffer = undefined
  }

  /** [replaced-array-is-free] */
  #forgetAt(path: string): void {
    for (const watched of this.#byPath.get(path) ?? []) watched.buffer = undefined
    this.#byPath.delete(path)
  }

  #prune(): void {
    this.#watched = this.#watched.filter(({ buffer }) => buffer?.deref() !== undefined)
    this.#byPath = Map.groupBy(this.#watched, ({ path }) => path)
    this.#pruneAt = 2 * this.#watched.length
  }

  /** Call it at the end of a write, with the arrays that the write stores. Throws BAD_STATE_CHANGE [kept-array-is-loud]. */
  check(method: string | undefined, { arrays, replaced }: Pick<ChangedLeaves, 'arrays' | 'replaced'>): void {
    if (this.#watched.length === 0) return
    for (const array of arrays?.keys() ?? []) this.#forget(array)
    for (const path of replaced ?? []) this.#forgetAt(path)
    // Updates every checksum before it throws, so that one mistake fails one write.
    const [changed] = this.#takeDue(method).filter(updateChecksum)
    if (changed === undefined) return
    // The actor will probably repeat its mistake, and no repeat may pass.
    this.#firstUnchecked.clear()
    this.#budgetBytes = FIRST_BUDGET_BYTES
    throw new MeshError(
      'BAD_STATE_CHANGE',
      `the array of ${changed.path} was changed after its call had ended, where nothing stores it. Take it from this.state in each call, for example with a getter of the class. If you mean a copy, keep or store snapshot(value) from actor-mesh`,
    )
  }

  /** The arrays that this write of `method` has to compare. */
  #takeDue(method: string | undefined): readonly WatchedArray[] {
    const firstUnchecked = this.#firstUnchecked.get(method) ?? 0
    this.#firstUnchecked.set(method, this.#nextNumber)
    this.#budgetBytes += BUDGET_BYTES_PER_WRITE
    if (this.#budgetBytes <= 0) {
      const lastChecked = this.#watched.findLastIndex(({ number }) => number < firstUnchecked)
      return this.#watched.slice(lastChecked + 1) // [first-try-is-checked]
    }
    this.#prune()
    for (const { byteLength } of this.#watched) this.#budgetBytes -= Math.max(byteLength, LEAST_COST_BYTES) // [repeats-have-a-budget]
    return this.#watched
  }
}

/** Returns whether the checksum has changed. */
function updateChecksum(watched: WatchedArray): boolean {
  const { byteOffset, byteLength, checksum } = watched
  const buffer = watched.buffer?.deref()
  // A buffer is empty once it was transferred to another thread.
  if (buffer === undefined || buffer.byteLength < byteOffset + byteLength) return false
  watched.checksum = crc32(new Uint8Array(buffer, byteOffset, byteLength))
  return watched.checksum !== checksum
}
