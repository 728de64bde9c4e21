// Quorum arithmetic. Knows nothing of logs or peers.

/** The smallest number for which any two sets of that many members, out of `size`, share a member. */
export function majority(size: number): number {
  return Math.floor(size / 2) + 1
}

/** The smallest number of members, out of `size`, that share a member with every majority: one of two, two of three. */
export const meetsEveryMajority = (size: number): number => size - majority(size) + 1

/**
 * Whether these answers, out of `size`, are enough: a majority that are not from copied stores, or all
 * [copied-store-needs-all].
 */
export function decides(answers: readonly { readonly copied?: true }[], size: number): boolean {
  return answers.length === size || answers.filter(({ copied }) => !copied).length >= majority(size)
}

/** The replies of damaged replicas that once had more blocks than any reply has [seal-counts-owed-blocks]. */
export function owing<Answer extends ReplicaLength>(answers: readonly Answer[]): readonly Answer[] {
  const longest = Math.max(0, ...answers.map(({ length }) => length))
  return answers.filter(({ owed = 0 }) => owed > longest)
}

/**
 * Whether the longest of these sealed copies, out of `size`, has all that a majority acknowledged. A later block can have
 * been acknowledged only by replicas that are silent or have lost it, so these must be no majority.
 */
export function coversAcknowledged(answers: readonly ReplicaLength[], size: number): boolean {
  return size - answers.length + owing(answers).length < majority(size)
}

interface ReplicaLength {
  readonly length: number
  readonly owed?: number
}

/** The largest length that a majority of the replicas has, by the length that each of them acknowledged. */
export function majorityLength(lengths: readonly number[]): number {
  if (lengths.length === 0) return 0
  const descending = [...lengths].sort((a, b) => b - a)
  return descending[majority(lengths.length) - 1]!
}

/** How many of `present` members, out of `size`, may still be lost before the majority is gone. Negative if it is gone already. */
export function tolerance(size: number, present = size): number {
  return present - majority(size)
}

/**
 * The replication factor for this many peers. Never 2 or 4: one more than 1 or 3 does not survive another failure, and
 * can fail itself.
 */
export const copiesFor = (peers: number): number => (peers >= 5 ? 5 : peers >= 3 ? 3 : 1)
