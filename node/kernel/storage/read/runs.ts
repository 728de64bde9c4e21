// A store reads neighbouring blocks in one trip to its disk. Each trip waits for turns of the event loop, which are long
// while a peer takes over many actors.

/** Numbers of blocks, from `from` up to but not including `to`. */
export type BlockRun = [from: number, to: number]

/** The fewest runs that contain exactly these blocks, ascending. */
export function runsOf(blockNumbers: readonly number[]): BlockRun[] {
  const runs: BlockRun[] = []
  for (const blockNumber of blockNumbers.toSorted((a, b) => a - b)) {
    const last = runs.at(-1)
    if (last !== undefined && blockNumber <= last[1]) last[1] = blockNumber + 1
    else runs.push([blockNumber, blockNumber + 1])
  }
  return runs
}

/** The limit on blocks in one request if they are scattered, because each run takes its own trips to the disk. */
export const MOST_SCATTERED = 64
/** The limit on blocks in one request if they lie close together. */
export const MOST_DENSE = 512
/** Blocks count as close together if their span is at most this many times their number. */
const DENSE_SPAN = 8

/**
 * The blocks to ask for next. If many are wanted and lie close together, the missing ones between them are added. Other
 * actors will need them, and one long run is much cheaper to prove and to verify than many short ones.
 */
export function nextBlocks(
  wanted: readonly number[],
  isMissing: (blockNumber: number) => boolean,
): readonly number[] {
  const from = Math.min(...wanted)
  const length = Math.max(...wanted) + 1 - from
  if (wanted.length <= MOST_SCATTERED || length > DENSE_SPAN * wanted.length)
    return wanted.slice(0, MOST_SCATTERED)
  const needed = new Set(wanted)
  return Array.from({ length }, (_, n) => from + n)
    .filter((blockNumber) => needed.has(blockNumber) || isMissing(blockNumber))
    .slice(0, MOST_DENSE)
}
