// When this peer tries to become head: the current one is gone or makes no progress, and peers try in the order of their
// IDs (docs/internals/protocol.md). Safety does not depend on this, only on the replicas' votes.

import { type BootId, compareIds, isAttached, type PeerId, peerOfBoot } from '../ids.ts'
import type { PeerDescription } from '../membership/types.ts'
import type { Force } from '../messages.ts'
import type { MeshParts } from '../parts.ts'
import type { Candidate } from './candidate.ts'
import type { Head } from './head.ts'

export interface ElectionParts extends MeshParts {
  readonly head: Head
  readonly candidate: Candidate
}

/** A peer that only calls may be a script, and can end at any moment. An attached process has no key to sign a term with. */
export const mayLead = (
  peer: PeerId,
  { canHost, canKeep }: Pick<PeerDescription, 'canHost' | 'canKeep'>,
): boolean => (canHost || canKeep) && !isAttached(peer)

export class Election {
  readonly #parts: ElectionParts
  #writerGone: { readonly writer: BootId; readonly since: number } | undefined

  constructor(parts: ElectionParts) {
    this.#parts = parts
  }

  /** Restarts the election timer, after a change of head or a stall of this peer. */
  reset(): void {
    this.#writerGone = undefined
  }

  tick(): void {
    const { env, membership, pointers, follower, head, candidate } = this.#parts
    const pointer = pointers.current
    if (
      !pointer ||
      candidate.active ||
      !mayLead(env.self, membership.self.description) ||
      !env.isHost(env.self)
    )
      return
    if (head.sealed) return candidate.campaign('consent')
    if (head.writing) return
    // A peer that is cut off hears no head, and cannot be one.
    if (membership.verdict(env.self).peer === 'degraded') return this.reset()
    const { gone, force } = this.#absence(pointer.writer)
    if (!gone) this.#writerGone = undefined
    else if (this.#writerGone?.writer !== pointer.writer)
      this.#writerGone = { writer: pointer.writer, since: env.now }
    const since = this.#writerGone?.since ?? follower.progressAt
    // A peer on an overloaded machine waits longer, because the silence may be its own fault.
    const timeoutMs = env.settings.headTimeoutMs * membership.doubt
    const patience = gone ? 0 : timeoutMs + env.transferLags.lagMs(peerOfBoot(pointer.writer)) // [time-outs-add-lag]
    const over = env.now - since - patience
    if (over < 0 || over < this.#rank() * env.settings.candidateStaggerMs) return
    candidate.campaign(force)
  }

  #absence(writer: BootId): { gone: boolean; force: Force } {
    const { env, membership } = this.#parts
    const id = peerOfBoot(writer)
    const { peer, cause, boot } = membership.verdict(id)
    // After its own start, this peer waits for the head's time-out.
    if (cause === 'unknown') return { gone: false, force: 'none' }
    const hasRestarted = id === env.self || (boot !== writer && env.connected.get(id) !== writer)
    if (hasRestarted) return { gone: true, force: 'newer-boot' }
    if (cause === 'exited' && boot === writer) return { gone: true, force: 'refused' }
    if (peer === 'degraded') return { gone: true, force: 'cut-off' }
    return { gone: peer === 'down', force: 'none' }
  }

  /** The number of live peers with a lower ID that may lead. */
  #rank(): number {
    const { env, membership } = this.#parts
    return membership
      .live()
      .filter(
        ({ peer, description }) =>
          mayLead(peer, description) && env.isHost(peer) && compareIds(peer, env.self) < 0,
      ).length
  }
}
