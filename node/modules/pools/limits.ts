// The limits of a job. Together they bound its state, whatever the number of its inputs.

const MIB = 2 ** 20

/** An encoded input or result. Half of what a call may carry, which leaves room for the rest of its batch. */
export const MAX_VALUE_BYTES = 32 * MIB
/** The unfinished inputs of a job, which are in the memory of its host. */
export const MAX_INPUT_BYTES = 128 * MIB
/** Each is an actor, and the job's state lists the input that it has. */
export const MAX_WORKERS = 1000

/** Inputs and results travel and are stored in chunks. A chunk ends with the value that reaches one of these two. */
export const CHUNK_BYTES = MIB
export const CHUNK_ITEMS = 2000

/** A batch should take this long: enough to make its call cheap, and short enough for a worker that shares its peer's thread. */
export const BATCH_MS = 50
/** Results are stored together after this time at the latest. A crash of the job's host repeats so much work. */
export const REPORT_MS = 500

export interface Amount {
  readonly count: number
  readonly bytes: number
}

export const reaches = (amount: Amount, limit: Amount): boolean =>
  amount.count >= limit.count || amount.bytes >= limit.bytes

export const CHUNK: Amount = { count: CHUNK_ITEMS, bytes: CHUNK_BYTES }
/** With so many unread results, a job gives out no further input. A submitted job may be read long after it has begun. */
export const UNREAD_OF_JOB: Amount = { count: 100_000, bytes: 64 * MIB }
export const UNREAD_OF_MAP: Amount = { count: 10_000, bytes: 16 * MIB }
/** The same for failures, which keep their inputs. So many usually have one cause, which would fail all further inputs too. */
export const FAILURES: Amount = { count: 1000, bytes: 64 * MIB }
/** How far an iterator is read ahead of the workers, at most. */
export const READ_AHEAD: Amount = { count: 20_000, bytes: 16 * MIB }

/** Cuts values into chunks. Always gives one chunk, which may be empty. */
export function inChunks<Item>(items: readonly Item[], bytesOf: (item: Item) => number): Item[][] {
  let chunk: Item[] = []
  let bytes = 0
  const chunks = [chunk]
  for (const item of items) {
    if (reaches({ count: chunk.length, bytes }, CHUNK)) {
      chunk = []
      bytes = 0
      chunks.push(chunk)
    }
    chunk.push(item)
    bytes += bytesOf(item)
  }
  return chunks
}
