// The errors of a store, as classes with stable codes. Every message says what to do next.

import type { LogKey } from '../mesh-types.ts'
import { isError } from '../realms.ts'

export type StoreErrorCode =
  | 'STORE_CLOSED'
  | 'STORE_FAILED'
  | 'STORE_DAMAGED'
  | 'STORE_COPIED'
  | 'COPY_DAMAGED'
  | 'NOT_A_STORE'
  | 'DIRECTORY_IN_USE'
  | 'DIRECTORY_UNREADABLE'
  | 'INVALID_PROOF'
  | 'NOT_WRITABLE'
  | 'NOT_HELD'
  | 'BLOCK_TOO_LARGE'

export class StoreError extends Error {
  readonly code: StoreErrorCode

  constructor(code: StoreErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.name = new.target.name
    this.code = code
  }
}

export class StoreClosedError extends StoreError {
  constructor() {
    super('STORE_CLOSED', 'The store is closed. Open it again to use it.')
  }
}

/** The process is out of file descriptors or memory. That says nothing about the disk, and may hit all peers at once. */
export const SHORTAGE = /too many open files|file table overflow|cannot allocate|not enough memory/i

const READ_ONLY = /read-only file system/i

/** Advice for a refused write. No change of owner or mode helps on a read-only file system, so it never gets `otherwise`. */
export const remedyFor = (cause: unknown, otherwise: string): string =>
  READ_ONLY.test(reasonOf(cause))
    ? 'Its file system is read-only. If an I/O error has made it so ("dmesg" tells), unmount it, check the disk, and mount it again. Otherwise mount it for writing, or use a directory on a writable volume'
    : otherwise

/** A write or a sync failed. The content of the disk is now uncertain, so the store refuses all further operations. */
export class StoreFailedError extends StoreError {
  constructor(what: string, cause: unknown) {
    const reason = reasonOf(cause)
    const remedy = SHORTAGE.test(reason) ? 'Raise that limit' : 'Free disk space or repair the disk'
    super('STORE_FAILED', `${what}: ${reason}. ${remedyFor(cause, remedy)}, then start again.`, cause)
  }
}

/** The disk does not answer (node/driver/disk-watch.ts). That counts as a failure. */
export class StoreHungError extends StoreError {
  constructor(directory: string, what: string, ms: number) {
    super(
      'STORE_FAILED',
      `The disk of ${directory} hangs: ${what} has not ended in ${ms / 1000} s. Repair or replace the disk, then start again.`,
    )
  }
}

/** The directory of an open store is no longer at its path (presence.ts). That counts as a failure. */
export class StoreGoneError extends StoreError {
  constructor(directory: string, fate: string) {
    super(
      'STORE_FAILED',
      `${directory} was ${fate} while it was in use, so further writes would be lost. End this process. Only then put the data directory back, or copy the backup anew, and start again. ` +
        'If it is lost, start with an invite from another peer, or use "mesh restore". Keep the directory where no deployment cleans up.',
    )
  }
}

/** Acknowledged data is missing. Such a store must not vote, and starts again as a new one. */
export class StoreDamagedError extends StoreError {
  /** The message without its advice. */
  readonly what: string

  constructor(what: string, cause?: unknown) {
    super(
      'STORE_DAMAGED',
      `${what}. If other peers have replicas, move the store away and start this peer with an invite. ` +
        'Otherwise keep it, and use "mesh restore" of a backup with an empty data directory.',
      cause,
    )
    this.what = what
  }
}

/** One copy of one log has a block that cannot be read. The store and its other blocks still work. */
export class DamagedCopyError extends StoreError {
  readonly log: LogKey
  /** The first block that is known to be unreadable, or without a proof; 0 if the store cannot tell which. */
  readonly blockNumber: number

  constructor(log: LogKey, blockNumber: number, cause?: unknown) {
    super(
      'COPY_DAMAGED',
      `Block ${blockNumber} of log ${log.slice(0, 8)} is damaged on this disk. "mesh status" says whether another peer has it.`,
      cause,
    )
    this.log = log
    this.blockNumber = blockNumber
  }
}

/**
 * The directory is a copy, and its original still exists. Both would continue from the same promises, so the copy is
 * refused.
 */
export class StoreCopiedError extends StoreError {
  constructor(directory: string, original: string) {
    super(
      'STORE_COPIED',
      `${directory} is a copy of ${original}, which is still there. Two peers can't continue from one state. Start the original, or move it ` +
        'somewhere else first. If it will never run again, say so: moved: true in createNode, or --moved.',
    )
  }
}

export class NotAStoreError extends StoreError {
  constructor(directory: string, why: string, cause?: unknown) {
    super('NOT_A_STORE', `${directory} is not a store: ${why}. Choose an empty or a new directory.`, cause)
  }
}

export class DirectoryInUseError extends StoreError {
  constructor(directory: string, cause?: unknown) {
    super(
      'DIRECTORY_IN_USE',
      `${directory} is in use by another process, or by another node of this one. Stop that, or choose another directory.`,
      cause,
    )
  }
}

export class DirectoryUnreadableError extends StoreError {
  constructor(directory: string, cause: unknown) {
    super(
      'DIRECTORY_UNREADABLE',
      `Can't use ${directory}: ${reasonOf(cause)}. ${remedyFor(cause, 'Make it readable and writable for this user')}.`,
      cause,
    )
  }
}

export class InvalidProofError extends StoreError {
  constructor(why: string) {
    super(
      'INVALID_PROOF',
      `A block came with a proof that does not verify: ${why}. Nothing was stored; ask another peer.`,
    )
  }
}

export class NotWritableError extends StoreError {
  constructor(log: string) {
    super(
      'NOT_WRITABLE',
      `Log ${log} was not created by this start of the store. Create a new log to append to.`,
    )
  }
}

export class NotHeldError extends StoreError {
  constructor(log: string, wanted: number, held: number) {
    super(
      'NOT_HELD',
      `Log ${log} has ${held} blocks here, but ${wanted} were requested. Fetch the rest first.`,
    )
  }
}

export class BlockTooLargeError extends StoreError {
  constructor(bytes: number, limit: number) {
    super(
      'BLOCK_TOO_LARGE',
      `A block of ${bytes} bytes is over the limit of ${limit}. Split it into several blocks.`,
    )
  }
}

export function reasonOf(error: unknown): string {
  if (!isError(error)) return String(error)
  return error.cause === undefined ? error.message : `${error.message}: ${reasonOf(error.cause)}`
}

/** The `code` of a system error, or the empty string. */
export function codeOf(error: unknown): string {
  return isError(error) && 'code' in error && typeof error.code === 'string' ? error.code : ''
}
