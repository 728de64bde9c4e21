// A store reads neighbouring blocks in one trip to its disk. Each trip waits for turns of the event loop, which are long
// while a peer takes over many actors.

/** Indexes of blocks, from `from` up to but not including `to`. */
export type Run = [from: number, to: number]

/** The fewest runs that contain exactly these indexes, ascending. */
export function runsOf(indexes: readonly number[]): readonly Run[] {
  const runs: Run[] = []
  for (const index of indexes.toSorted((a, b) => a - b)) {
    const last = runs.at(-1)
    if (last !== undefined && index <= last[1]) last[1] = index + 1
    else runs.push([index, index + 1])
  }
  return runs
}
