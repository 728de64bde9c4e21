// What a status says about the index replicas of this peer: nothing, unless one of them is not as it should be.

import type { IndexNotice, PeerRef } from '../../api/status.ts'
import { clipped } from '../../kernel/activation/shared/health.ts'
import type { ReplicaStatus } from '../../modules/queries/replica/index-service.ts'
import { count } from './explain.ts'

export function indexNotices(
  replicas: readonly ReplicaStatus[],
  peer: PeerRef,
): { readonly indexes?: readonly IndexNotice[] } {
  const indexes = replicas.flatMap(({ title, ready, why, progress, failed, failure, outdated }) => {
    const text = [
      !ready && `not ready, because ${why}`,
      outdated > 0 && `${count(outdated, 'actor has', 'actors have')} the rows of another version`,
      failed > 0 && `it fails for ${count(failed, 'actor')}${failure && `, first ${failure}`}`,
    ]
      .filter(Boolean)
      .join('; ')
    return text === '' ? [] : { title, peer, ready, progress, failed, outdated, text: clipped(text) }
  })
  return indexes.length > 0 ? { indexes } : {}
}
