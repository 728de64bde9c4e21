// Chooses the stores that keep the registry: as many as the mesh has copies, and more once enough peers are present
// (docs/adr/0047). With two peers, the sole replica stays the same even if the head changes, so that losing the second
// peer cannot stop the mesh (docs/adr/0047). The other peer follows the log too, so `mesh rescue` can use its copy.

import type { PeerId } from '../ids.ts'
import type { Replica } from '../log-types.ts'
import { copiesFor, majority } from '../quorum.ts'
import {
  asReplica,
  byScore,
  canKeepNow,
  canSpread,
  isAmong,
  type ReplicaCandidate,
  takePreferring,
  withAbsent,
} from './candidates.ts'

export interface RegistryRequest {
  readonly candidates: readonly ReplicaCandidate[]
  readonly current: readonly Replica[]
  /** The stored number of copies: there are never fewer replicas. */
  readonly copies: number
  /** The number up to which it may grow. */
  readonly most: number
  /** The writer of the next term. Without one, the answer differs from `current` only if that needs a change. */
  readonly head?: PeerId
}

/**
 * The head's store first, if eligible (it writes the log), then current replicas (their disks have it already), then
 * others, and last those that are absent; within each, spread over zones. A single replica is a current one if possible,
 * and there is none if no peer is eligible.
 */
export function chooseRegistryReplicas(request: RegistryRequest): readonly Replica[] {
  const { candidates, current, copies, most, head } = request
  const able = byScore('registry', candidates.filter(canKeepNow))
  // The registry never shrinks by itself, so it must not grow to five while a zone is away [no-zone-has-majority].
  const known = candidates.filter(({ canKeep, leaving }) => canKeep && !leaving)
  const size = Math.max(copies, copiesFor(Math.min(most, able.length, canSpread(able, 5, known) ? 5 : 3)))
  // A replica that may be restarting holds its place.
  const keeping = byScore('registry', candidates).filter(
    (each) => isAmong(each, current) && canKeepNow({ ...each, away: false }),
  )
  const own = able.filter(({ peer }) => peer === head)
  if (size === 1) {
    const order = [...own.filter((each) => keeping.includes(each)), ...keeping, ...own, ...able]
    // With a single replica that cannot be head, the loss of either peer would stop the mesh.
    const one = order.find(({ onlyKeeps }) => !onlyKeeps) ?? order[0]
    return one ? [asReplica(one)] : []
  }
  const chosen = withAbsent(takePreferring(own, keeping, able, size), candidates, current, size)
  const answering = candidates.filter((each) => isAmong(each, chosen) && (each.live || each.stopping))
  // Fall back to the current replicas: the majority that ends this term can also begin the next.
  return chosen.length === size && answering.length >= majority(size) ? chosen : current
}
