// The registry logs from which a log descends (ADR 0009). Terms alone cannot tell a successor from a fork: old copies of
// data directories begin terms of their own, and may begin more of them than the mesh.

import { type LogKey, type PeerId, peerOfBoot } from './ids.ts'
import type { Ancestor, Lineage, Pointer, Successor } from './log-types.ts'

/** A pointer is sent often, so it names only enough ancestors for a few deployments. ancestor-fetches.ts gets the others. */
export const NAMED_ANCESTORS = 32
/** 16 KB in one message, and a few milliseconds for their digest. */
export const ANCESTORS_PER_PAGE = 1024
/** Only the last writers matter: an honest peer that continues a false history names the one before it. */
export const MAX_AUTHORS = 16

/** Keys are random, so 48 bits distinguish two histories' logs at the same depth. */
export const markOf = (key: LogKey): string => key.slice(0, 12)

/** The lineage of a mesh's first log. */
export const NO_ANCESTORS: Lineage = { depth: 0, earlier: '', ancestors: [], authors: [] }

/** The depth of the oldest ancestor that it names. */
export const firstNamed = ({ depth, ancestors }: Lineage): number => depth - ancestors.length

/** The lineage as its writer has signed it, without fetched ancestors. */
export const asSigned = (lineage: Lineage): Lineage => ({
  ...lineage,
  ancestors: lineage.ancestors.slice(-NAMED_ANCESTORS),
})

interface Hasher {
  digest(before: string, next: string): string
}

/** Continues a chain of hashes. */
export const digestWith = (hasher: Hasher, digest: string, ancestors: readonly Ancestor[]): string =>
  ancestors.reduce((before, ancestor) => hasher.digest(before, JSON.stringify(ancestor)), digest)

/** The lineage of a log that continues the first `length` blocks of this one. */
export function lineageAfter(
  hasher: Hasher,
  { lineage, key, term, writer }: Successor,
  length: number,
): Lineage {
  const peer = peerOfBoot(writer)
  const ancestors = [...lineage.ancestors, [markOf(key), length] as const]
  return {
    depth: lineage.depth + 1,
    earlier: digestWith(hasher, lineage.earlier, ancestors.slice(0, -NAMED_ANCESTORS)),
    ancestors: ancestors.slice(-NAMED_ANCESTORS),
    authors: [[peer, term] as const, ...lineage.authors.filter(([each]) => each !== peer)].slice(
      0,
      MAX_AUTHORS,
    ),
  }
}

/**
 * How many blocks of the log with the lower term the other one continues. `forked`: it does not descend from that log.
 * `too-far`: its lineage does not reach back so far, and has to be completed first.
 */
export function continued(a: Pointer, b: Pointer): number | 'forked' | 'too-far' {
  const [older, newer] = a.term < b.term ? [a, b] : [b, a]
  if (a.meshId !== b.meshId || older.rescues.some((key, index) => newer.rescues[index] !== key))
    return 'forked'
  if (a.term === b.term) return a.key === b.key ? Number.POSITIVE_INFINITY : 'forked'
  const index = older.lineage.depth - firstNamed(newer.lineage)
  if (index < 0) return 'too-far'
  const ancestor = newer.lineage.ancestors[index]
  return ancestor?.[0] === markOf(older.key) ? ancestor[1] : 'forked'
}

/** The writer of that log, and those of its ancestors after that term. */
export const authorsSince = ({ lineage, writer }: Successor, term: number): readonly PeerId[] => [
  peerOfBoot(writer),
  ...lineage.authors.flatMap(([peer, last]) => (last > term ? peer : [])),
]
