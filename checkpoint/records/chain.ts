// The deltas since an actor's last snapshot, and when they are worth another one: when they weigh about as much as it
// does. A change then pays for a share of a snapshot that does not depend on the size of the state, and a restore takes
// a few times as long as reading the snapshot, at most.
//
// A chain weighs its own bytes. But a restore reads whole blocks, with the records of other actors in them, so their
// number and their size have limits, too. Each limit has a part that is free, and grows with the snapshot.
//
// What the deltas have added to the state counts as a part of the snapshot. So a state that only grows is written once,
// and not again each time that it has doubled. The same goes for large trails, and a snapshot follows when those have ended.

import { KEYS, type Patch, PIECES, VALUE } from './patches.ts'

/** About the size of a record's entry in the header of its block. */
const LINE_BYTES = 64
/** With fewer bytes of deltas, another snapshot saves nothing. */
const FREE_BYTES = 1536
/** Reading this many blocks takes some tens of milliseconds. */
const FREE_BLOCKS = 1024
/** Each block beyond `FREE_BLOCKS` pays for this many bytes of the next snapshot. */
const BYTES_PER_BLOCK = 1024
/** Reading blocks of this total size takes about as long as reading `FREE_BLOCKS` small blocks. */
const FREE_BLOCK_BYTES = 4 * 1024 * 1024
/** Skipping this many bytes of other actors costs about as much as encoding one byte, and storing it at three replicas. */
const SKIPPED_PER_BYTE = 32
/** An inventory rewrites its list of an actor's fragments for each new one, so n fragments cost about n² times this many bytes. */
const FRAGMENT_BYTES = 16
const FREE_FRAGMENTS = 16
/** Only patches from this size on count as growth. For a smaller patch, a restore should not have to read a block. */
const LEAST_GROWING_BYTES = 512
/** A large patch with this share of the state's size is written as a snapshot. That costs little more, and frees the old chain. */
const REWRITTEN_SHARE = 3 / 4

export class Chain {
  readonly snapshotBytes: number
  #records = 0
  #bytes = 0
  #blocks = 0
  #blockBytes = 0
  /** The state is at least this many bytes larger than its snapshot. */
  #stateGrown = 0
  readonly #snapshotTrailBytes: number
  /** The present `TaskQueue.largeTrailBytes`. */
  trailBytes: number

  /** `trailBytes`: the part of the snapshot that large trails take. */
  constructor(snapshotBytes: number, trailBytes = 0) {
    this.snapshotBytes = snapshotBytes
    this.#snapshotTrailBytes = trailBytes
    this.trailBytes = trailBytes
  }

  /** The next snapshot is at least this many bytes larger than the last. Negative if a trail of the last one has ended. */
  get #grown(): number {
    return this.#stateGrown + this.trailBytes - this.#snapshotTrailBytes
  }

  get hasDeltas(): boolean {
    return this.#records > 0
  }

  /** The bytes of the deltas that did not make the state larger amount to half of the next snapshot. */
  get isHalfSpent(): boolean {
    return 2 * (this.#bytes - this.#grown) >= this.snapshotBytes + this.#grown
  }

  /** Counts further deltas, whose bodies have `bytes` together. */
  add(records: number, bytes: number): void {
    this.#records += records
    this.#bytes += bytes
  }

  /** Counts the growth of `state`. Call this before `patch`, whose encoded size is `bytes`, is applied. */
  willPatch(state: object, patch: Patch, bytes: number): void {
    const counts = bytes >= LEAST_GROWING_BYTES
    if (!counts && this.#stateGrown === 0) return
    const growth = leastGrowthOf(state, patch, bytes)
    this.#stateGrown = Math.max(0, this.#stateGrown + (counts ? growth : Math.min(0, growth)))
  }

  /** Counts a block of the size `bytes` that has records of this chain. */
  addBlock(bytes: number): void {
    this.#blocks++
    this.#blockBytes += bytes
  }

  /** Whether a snapshot is cheaper than a chain of `fragments` fragments (fragments.ts). */
  isTooScatteredWith(fragments: number): boolean {
    return fragments > FREE_FRAGMENTS + Math.sqrt((this.snapshotBytes + this.#grown) / FRAGMENT_BYTES)
  }

  /** Whether a patch of `bytes`, which {@link willPatch} has counted, replaces most of the state. */
  isRewrittenBy(bytes: number): boolean {
    return bytes >= REWRITTEN_SHARE * (this.snapshotBytes - this.#snapshotTrailBytes + this.#stateGrown)
  }

  /** Whether a snapshot is cheaper than `records` further deltas with `bytes` together. */
  isTooLongWith(records: number, bytes: number): boolean {
    const live = this.snapshotBytes + this.#grown
    return (
      this.#bytes + bytes - this.#grown + LINE_BYTES * (this.#records + records) > FREE_BYTES + live ||
      this.#blocks > FREE_BLOCKS + live / BYTES_PER_BLOCK ||
      this.#blockBytes > FREE_BLOCK_BYTES + live * SKIPPED_PER_BYTE
    )
  }
}

/** An upper bound for the size of a number, a date, or the frame of one step in a patch. */
const FIXED_BYTES = 16
const UNKNOWN = Number.POSITIVE_INFINITY

/**
 * A lower bound on how much `patch`, of the size `bytes`, makes `state` larger; minus infinity if it removes something of unknown
 * size. growth.ts is exact, but encodes all that a patch removes, which would stall a call that clears a large list.
 */
const leastGrowthOf = (state: unknown, patch: Patch, bytes: number): number => bytes - wasteOf(state, patch)

/** The bytes of `patch` that add nothing to the state: the paths to its changes, and as many as the replaced values had. */
function wasteOf(value: unknown, patch: Patch): number {
  if (!Array.isArray(patch)) return UNKNOWN
  if (patch[0] === VALUE) return sizeOf(value)
  if (!Array.isArray(patch[1]) || value === undefined || value === null) return UNKNOWN
  const keepsAll =
    patch[0] === KEYS
      ? patch[1].length === 0
      : patch[0] === PIECES && keptBy(patch[1]) === (value as string).length
  if (!keepsAll) return UNKNOWN
  let waste = FIXED_BYTES * (1 + patch[1].length)
  for (let at = 2; at < patch.length; at += 2) {
    const key = patch[at] as string
    const member = value instanceof Map ? value.get(key) : (value as Record<string, unknown>)[key]
    waste += sizeOf(key) + wasteOf(member, patch[at + 1] as Patch)
  }
  return waste
}

function sizeOf(value: unknown): number {
  if (typeof value === 'string') return FIXED_BYTES + Buffer.byteLength(value)
  const isFixed =
    value === null || value instanceof Date || (typeof value !== 'object' && typeof value !== 'bigint')
  return isFixed ? FIXED_BYTES : UNKNOWN
}

/** How many items of the old value the ranges among `pieces` keep. */
function keptBy(pieces: readonly unknown[]): number {
  const ends = pieces.filter((piece) => typeof piece === 'number')
  return ends.reduce((sum, end, n) => (n % 2 === 0 ? sum - end : sum + end), 0)
}
