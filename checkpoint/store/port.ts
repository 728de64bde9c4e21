// The port between the protocol and a disk. One LogStore is one replica's disk: its replicated logs and its hard state.
//
// The contract, which the acceptance suite (conformance.ts) checks for each implementation:
//  - Operations on one log take effect in the order of their calls. Reads, and operations on different logs, may overlap.
//  - `append` and `ingest` resolve when the operating system has the bytes; they do not sync. `persist` always syncs.
//  - `sync` resolves when everything written before its call will survive a power failure. Of later writes, each log
//    keeps a part from its beginning, independently of other logs. Calls made while a sync runs share the next one. A
//    failed sync is fatal: the store rejects it and every later operation (StoreFailed). After the next opening, a sync covers
//    all that can be read.
//  - A proof carries one block, its Merkle proof and, if it extends the log, the writer's signature. `ingest` accepts a
//    run of proofs that extends the contiguous blocks of this store, and skips blocks that it already has. For a gap,
//    it changes nothing and resolves with the current length. For a wrong proof, it changes nothing and rejects with
//    InvalidProof.
//  - Writer keys exist in memory only. After `close` or a crash, a log can only grow by `ingest`.
//  - A new log is not on the disk before its first block. Meanwhile its user stores hard state for it, so the disk never
//    has a log without hard state, whenever the process ends. Only an imported log comes before its hard state.
//  - A log that has fewer blocks at the opening than were synced has `owed` in its hard state.
//  - `read`, `prove`, `hash` and `repair` reject with DamagedCopy if they meet a block that cannot be read. The store goes on, and
//    deletes nothing: it may have the only copy. `repair` makes the blocks readable again.
//  - The proof of a block may need the next block. If only that is damaged, `prove` names the block itself.
//  - Moving to a file changes no answer about a log, except that nobody can append to it any more.
//  - The store keeps no view of a block that it was given or has returned, nor of a proof of 32 KiB or more. So its caller owns
//    them when the operation has resolved, and may free them [only-owner-frees].
//  - No bytes from a peer can make a method throw synchronously.

import type { HardStatePatch, LogKey, StoreHardState } from '../mesh-types.ts'

export interface VerifiedBlock {
  readonly blockNumber: number
  readonly block: Uint8Array
}

export interface ImportedLog {
  readonly key: LogKey
  readonly hash: string
}

export type MoveOutcome = 'done' | 'more' | 'no room'

export interface LogStore {
  /** The hard state at the opening. The user keeps its own copy up to date with what it persists. */
  readonly hardState: StoreHardState
  /** Damage that the opening has found and dealt with, as sentences for a person. */
  readonly repairs?: readonly string[]
  /** The logs that it had at its opening, but of which the hard state knows nothing. An interrupted restore leaves such logs. */
  readonly orphans?: readonly LogKey[]

  /** Creates a log with a new key pair, writable until `close`. It is only in memory until its first `append`. */
  createLog(): Promise<LogKey>
  /** Appends one block (at most {@link MAX_BLOCK_BYTES}); resolves with the new length and the block's proof. */
  append(log: LogKey, block: Uint8Array): Promise<{ readonly length: number; readonly proof: Uint8Array }>
  /**
   * Makes a log with a new key that has ended with these `length` blocks, straight as a file of its own. Resolves with its
   * key and its tree hash when it is synced. Several imports may run at once.
   *
   * Batches should be large, and are not used any more once the next is asked for. Rejects with what `blocks` throws, with
   * BlockTooLarge, or with a RangeError if `length` is 0 or wrong. Then nothing of the log is left, and the store goes on.
   */
  importLog(length: number, blocks: AsyncIterable<readonly Uint8Array[]>): Promise<ImportedLog>
  /**
   * Verifies and stores proofs. Resolves with the number of contiguous blocks. Creates the log if necessary: as a
   * file of its own, if it is known to have ended with `end` blocks.
   */
  ingest(log: LogKey, proofs: readonly Uint8Array[], end?: number): Promise<number>
  /**
   * Like `ingest`, but the blocks that the store has are written anew, and synced. All others stay as they are, also in
   * a crash. A copy is sound once all its blocks have been repaired in their order, whatever its damage was.
   */
  repair(log: LogKey, proofs: readonly Uint8Array[], end?: number): Promise<number>
  /** Number of contiguous blocks from 0; 0 for an unknown log. */
  length(log: LogKey): Promise<number>
  /** Bytes that those blocks take in the store. */
  size(log: LogKey): Promise<number>
  /** Tree hash (hex) of the first `length` blocks, all of which must be here. The empty string for length 0. */
  hash(log: LogKey, length: number): Promise<string>
  /** The stored blocks `from` ≤ i < `to`, in order. Stops after the block with which they reach `maxBytes`. */
  read(log: LogKey, from: number, to: number, maxBytes?: number): Promise<readonly Uint8Array[]>
  /**
   * The same blocks as proofs, for the `ingest` of a store that has exactly `from` blocks. Only a single proof may exceed
   * `maxBytes`.
   */
  prove(log: LogKey, from: number, to: number, maxBytes?: number): Promise<readonly Uint8Array[]>
  /** Verifies proofs of any blocks with the log's key, all or none. Stores nothing. */
  verify(log: LogKey, proofs: readonly Uint8Array[]): Promise<readonly VerifiedBlock[]>

  sync(): Promise<void>
  /** Changes the hard state atomically and syncs. */
  persist(patch: HardStatePatch): Promise<void>
  /**
   * Moves a log that has ended with `end` blocks to a file, where it causes no more writes. Each call is one step of about
   * {@link MOVE_STEP_BYTES}. After `no room` or DamagedCopy, the log is as it was before the first step.
   * Later operations on the log may overtake a step.
   */
  moveToFile(log: LogKey, end: number): Promise<MoveOutcome>
  /** Deletes all blocks of a log here, for good. */
  drop(log: LogKey): Promise<void>
  /** Resolves when no file has bytes of the logs that were dropped before. It rewrites those that have no file of their own. */
  purge(): Promise<void>
  /** Sets the one listener that hears of every DamagedCopy error, and of damage that the store meets by itself. */
  onDamage(listener: (log: LogKey, blockNumber: number) => void): void
  close(): Promise<void>
}

/** Hypercore takes blocks of up to 15 MB, including the frame around the batch. */
export const MAX_BLOCK_BYTES = 14 * 1024 * 1024
export const MOVE_STEP_BYTES = 1024 * 1024
