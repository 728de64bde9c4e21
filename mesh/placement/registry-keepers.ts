// Chooses the stores that keep the registry: 1, 3 from three peers on, 5 from five on. Never 2 or 4, because one keeper
// more than 1 or 3 does not survive another failure, and can fail itself. Of two peers, the one that had it keeps it,
// whoever is head: a second peer must not take the mesh along when it goes (docs/adr/0046).
// The other peer follows the log like everybody, so `mesh rescue` can use its copy.

import type { PeerId } from '../ids.ts'
import type { Keeper } from '../log-types.ts'
import { tolerance } from '../quorum.ts'
import { asKeeper, byScore, canKeepNow, type KeeperCandidate, takeSpread } from './candidates.ts'

const sizeFor = (able: number): 0 | 1 | 3 | 5 => (able >= 5 ? 5 : able >= 3 ? 3 : able >= 1 ? 1 : 0)

const isOf = (candidate: KeeperCandidate, keepers: readonly Keeper[]): boolean =>
  keepers.some(({ peer, store }) => peer === candidate.peer && store === candidate.store)

/** One candidate for each peer that can keep now. If a peer has several stores, one that is already a keeper comes first. */
function ableOf(candidates: readonly KeeperCandidate[], current: readonly Keeper[]): KeeperCandidate[] {
  const byPeer = new Map<PeerId, KeeperCandidate>()
  for (const candidate of candidates) {
    if (!canKeepNow(candidate)) continue
    if (!byPeer.has(candidate.peer) || isOf(candidate, current)) byPeer.set(candidate.peer, candidate)
  }
  const able = [...byPeer.values()]
  // With a single keeper that cannot be head, the loss of either peer would stop the mesh.
  const hosts = able.filter(({ onlyKeeps }) => !onlyKeeps)
  return able.length === 2 && hosts.length === 1 ? hosts : able
}

/**
 * The head's store first, where it may keep (it writes the log), then current keepers (their disks have it already),
 * then others; within each, spread over zones. A single keeper is a current one if possible. Empty only when nobody may keep.
 */
export function chooseRegistryKeepers(
  candidates: readonly KeeperCandidate[],
  current: readonly Keeper[],
  head: PeerId | undefined,
): Keeper[] {
  const able = byScore('registry', ableOf(candidates, current))
  const size = sizeFor(able.length)
  const keeping = able.filter((candidate) => isOf(candidate, current))
  const own = (size === 1 && keeping.length > 0 ? keeping : able).filter(({ peer }) => peer === head)
  const kept = takeSpread(own, keeping, size)
  return takeSpread(kept, able, size).slice(0, size).map(asKeeper)
}

/**
 * Why the registry should begin a new term with other keepers, or false. It should if a keeper is gone for good, or if
 * a new set would survive more failures than the rest of this one. So the set does not shrink just because a keeper is
 * away, but only when that helps (five with two away are worse than three). It grows as soon as there are more peers.
 */
export function registryKeepersNeedChange(
  candidates: readonly KeeperCandidate[],
  current: readonly Keeper[],
): false | string {
  const able = ableOf(candidates, current)
  if (able.length === 0) return false
  let present = 0
  for (const keeper of current) {
    const candidate = candidates.find(({ peer, store }) => peer === keeper.peer && store === keeper.store)
    if (candidate === undefined) return `the store of registry keeper ${keeper.peer} is gone`
    if (candidate.leaving) return `registry keeper ${keeper.peer} is leaving`
    if (!candidate.canKeep) return `registry keeper ${keeper.peer} declines to keep`
    if (current.length === 1 && candidate.onlyKeeps && able.some(({ onlyKeeps }) => !onlyKeeps))
      return `the only registry keeper ${keeper.peer} cannot be head`
    if (candidate.live) present += 1
  }
  if (tolerance(sizeFor(able.length)) <= tolerance(current.length, present)) return false
  return `${present} of ${current.length} registry keepers are present, ${sizeFor(able.length)} could be`
}
