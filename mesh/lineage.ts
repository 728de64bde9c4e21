// The registry logs from which a log descends (ADR 0048). Terms alone cannot tell a successor from a fork: old copies of
// data directories begin terms of their own, and may begin more of them than the mesh.

import { type LogKey, type PeerId, peerOfBoot } from './ids.ts'
import type { Lineage, Pointer, Successor } from './log-types.ts'

/** The pointer is sent on each new link, and 500 ancestors take 8 KB. At ten terms a day, they cover 50 days. */
export const MAX_ANCESTORS = 500
/** Only the last writers matter: an honest peer that continues a false history names the one before it. */
export const MAX_AUTHORS = 16

/** Keys are random, so 48 bits distinguish two histories' logs at the same depth. */
const markOf = (key: LogKey): string => key.slice(0, 12)

/** The lineage of a mesh's first log. */
export const NO_ANCESTORS: Lineage = { depth: 0, ancestors: [], authors: [] }

/** The lineage of a log that continues the first `length` blocks of this one. */
export function lineageAfter({ lineage, key, term, writer }: Successor, length: number): Lineage {
  const peer = peerOfBoot(writer)
  return {
    depth: lineage.depth + 1,
    ancestors: [[markOf(key), length] as const, ...lineage.ancestors].slice(0, MAX_ANCESTORS),
    authors: [[peer, term] as const, ...lineage.authors.filter(([each]) => each !== peer)].slice(
      0,
      MAX_AUTHORS,
    ),
  }
}

/**
 * How many blocks of the log with the lower term the other one continues. `forked`: it does not descend from that log.
 * `too-far`: its lineage does not reach back so far.
 */
export function continued(a: Pointer, b: Pointer): number | 'forked' | 'too-far' {
  const [older, newer] = a.term < b.term ? [a, b] : [b, a]
  if (a.meshId !== b.meshId || older.rescues.some((key, index) => newer.rescues[index] !== key))
    return 'forked'
  if (a.term === b.term) return a.key === b.key ? Number.POSITIVE_INFINITY : 'forked'
  const distance = newer.lineage.depth - older.lineage.depth
  if (distance > MAX_ANCESTORS) return 'too-far'
  const ancestor = newer.lineage.ancestors[distance - 1]
  return ancestor?.[0] === markOf(older.key) ? ancestor[1] : 'forked'
}

/** The writer of that log, and those of its ancestors after that term. */
export const authorsSince = ({ lineage, writer }: Successor, term: number): readonly PeerId[] => [
  peerOfBoot(writer),
  ...lineage.authors.flatMap(([peer, last]) => (last > term ? peer : [])),
]
