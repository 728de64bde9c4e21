// Whether an operator may give up the missing data of a lost boot: only if waiting may not be enough.

import type { Env } from '../env.ts'
import { type BootId, peerOfBoot } from '../ids.ts'
import type { Replica } from '../log-types.ts'
import type { MembershipRole } from '../membership/membership.ts'
import { majority } from '../quorum.ts'
import { journalsOf } from '../registry/recover.ts'
import type { JournalEntry, RegistryState } from '../registry/types.ts'
import type { Recovery } from './recovery.ts'

export interface LossParts {
  readonly env: Env
  readonly membership: MembershipRole
  readonly recovery: Recovery | undefined
}

/**
 * Why loss cannot be accepted for this boot, in words; null if it can. The registry itself refuses unknown boots.
 * Undefined while that is still unknown: the replicas, or the peer itself, may be about to answer a new head.
 */
export function lossRefusal(state: RegistryState, boot: BootId, parts: LossParts): string | null | undefined {
  const entry = state.boots.get(boot)
  if (!entry) return null
  const { env, membership, recovery } = parts
  if (recovery) {
    if (recovery.lacksReplicas) return null
    if (!recovery.isSealed) return undefined
    return 'it is being recovered without loss at this moment. Run "mesh reports" in a few seconds'
  }
  if (entry.status !== 'dead') {
    const verdict = membership.verdict(peerOfBoot(boot))
    const isHere = verdict.boot === boot && (verdict.peer !== 'down' || verdict.cause === 'silent')
    return isHere ? 'it is not lost. Its peer is here, and needs no recovery' : undefined
  }
  const journals = journalsOf(state, boot)
  // A majority has all of each journal [end-covers-acked]. If a majority is here, one of them has everything, so it
  // is enough to wait for its answer. If fewer are here, the journal ends with the longest copy among them.
  const isWhole = ({ replicas }: JournalEntry): boolean =>
    replicas.filter((replica) => isHere(replica, parts)).length >= majority(replicas.length)
  if (!journals.every(isWhole)) return null
  return journals.length === 0
    ? 'it was recovered, and its journals are not needed any more'
    : `it was recovered, and each of its ${journals.length} journals that are still needed has a majority of its replicas connected to ${env.self}`
}

function isHere({ peer, store }: Replica, { env, membership }: LossParts): boolean {
  const description = membership.get(peer)?.description
  return env.reaches(peer) && description?.store === store && description.damaged !== true
}
