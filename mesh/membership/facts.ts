// The order of facts about one peer, and what a peer does about a fact on itself.
//
// - [facts-totally-ordered] Facts about one peer are totally ordered by (startedAt, boot, left, incarnation, liveness);
//   a view keeps the greatest it has seen. So views that saw the same facts in any order, any number of times, are
//   equal.
// - [only-self-refutes] Only the peer itself makes facts with a new boot, a higher incarnation or `left`. Others can only
//   lower its liveness within an incarnation. So only the peer itself can come back to life. For an expelled peer, the
//   other peers make the `left`.
// - [left-is-final] Within one boot `left` is final. Otherwise a late fact brings back a peer that has gone.

import { type BootId, compareIds, isAttached, type PeerId, peerOfBoot } from '../ids.ts'
import type { Fact, Liveness, PeerDescription } from './types.ts'

/** More than any real peer reaches, but low enough that adding one stays exact. */
export const MAX_INCARNATION = 2 ** 48
export const MAX_STARTED_AT = 2 ** 52

const RANK: Readonly<Record<Liveness, number>> = { alive: 0, suspect: 1, busy: 2, dead: 3, left: 4 }

/** A peer's first fact about itself. */
export const initialFact = (
  peer: PeerId,
  boot: BootId,
  startedAt: number,
  description: PeerDescription,
): Fact => ({ peer, boot, startedAt, incarnation: 0, liveness: 'alive', by: peer, description, load: 0 })

/** Positive when `a` supersedes `b` [facts-totally-ordered]. Both are about the same peer. */
export const compareFacts = (a: Fact, b: Fact): number =>
  a.startedAt - b.startedAt ||
  compareIds(a.boot, b.boot) ||
  Number(a.liveness === 'left') - Number(b.liveness === 'left') ||
  a.incarnation - b.incarnation ||
  RANK[a.liveness] - RANK[b.liveness]

/** Its boot is over, as far as is known. A busy peer is neither live nor lost. */
export const isLost = (liveness: Liveness): boolean => liveness === 'dead' || liveness === 'left'

export const isLive = (liveness: Liveness): boolean => liveness === 'alive' || liveness === 'suspect'

/** Whether a peer could have made the fact. Others are dropped: nothing could ever replace them, or they say nothing. */
export const isSane = (fact: Fact): boolean =>
  peerOfBoot(fact.boot) === fact.peer &&
  !isAttached(fact.peer) &&
  Number.isSafeInteger(fact.incarnation) &&
  fact.incarnation >= 0 &&
  fact.incarnation <= MAX_INCARNATION &&
  fact.startedAt >= 0 &&
  fact.startedAt <= MAX_STARTED_AT &&
  fact.load >= 0 &&
  Number.isFinite(fact.load) &&
  (fact.liveness !== 'left' || fact.by === fact.peer) // [only-self-refutes]

/**
 * The fact with which this peer refutes `rival`; undefined if `rival` does not supersede its own. A higher incarnation
 * refutes a suspicion. That is not enough against another boot of this peer that looks newer (because this machine's
 * clock went back between two starts), or against a `left` that it never said. Then it claims a later start: `startedAt`
 * only orders boots, and need not be the real time.
 */
export function outrank(own: Fact, rival: Fact): Fact | undefined {
  if (compareFacts(rival, own) <= 0) return undefined
  if (rival.boot === own.boot && rival.liveness !== 'left' && rival.incarnation < MAX_INCARNATION) {
    return { ...own, startedAt: rival.startedAt, incarnation: rival.incarnation + 1 }
  }
  if (rival.startedAt >= MAX_STARTED_AT) return undefined // A member that lies this much is beyond a refutation.
  return { ...own, startedAt: Math.floor(rival.startedAt) + 1, incarnation: 0 }
}

/** The next version of this peer's own fact, with a new description. */
export const renew = (own: Fact): Fact =>
  own.incarnation < MAX_INCARNATION
    ? { ...own, incarnation: own.incarnation + 1 }
    : { ...own, startedAt: own.startedAt + 1, incarnation: 0 }

export const hasFullDisk = ({ description: { disk } }: Fact): boolean =>
  disk !== undefined && disk.level !== 'low'

/** Equal whatever the order of labels. */
export const sameDescription = (a: PeerDescription, b: PeerDescription): boolean =>
  a === b || canonical(a) === canonical(b)

const canonical = (d: PeerDescription): string =>
  JSON.stringify([
    d.name,
    d.store,
    d.addresses,
    Object.entries(d.labels).sort(([x], [y]) => compareIds(x, y)),
    d.types,
    d.release ?? '',
    d.canHost,
    d.canKeep,
    d.visitor === true,
    d.canArchive === true,
    d.hasArchiveKey === true,
    d.damaged === true,
    d.torn === true,
    d.clockAheadMs ?? 0,
    [d.disk?.level, d.disk?.since],
    Object.entries(d.resources ?? {}).sort(([x], [y]) => compareIds(x, y)),
  ])
