// Moves actors to peers that fit better, a few at a time. This is the head's least urgent work. rebalance.ts chooses
// the actors; this file decides when they move.
//
// B4 Nothing moves while a lost boot has to be recovered: its actors come first, and their new homes change the
//    balance.
// B5 No caller waits for the sake of a better fit. The head only suggests a move, and the host carries it out when no
//    long call of the actor is running and nobody reads its items. Only actors that must follow the head are moved at
//    once.

import { type ActorKey, type BootId, peerOfBoot } from '../ids.ts'
import type { Parts } from '../parts.ts'
import type { Places } from '../placement/hosts.ts'
import { chooseMoves } from '../placement/rebalance.ts'
import type { ActorEntry, MoveCommand, RegistryState } from '../registry/types.ts'
import type { Head } from './head.ts'
import { hostActorOf } from './home-plan.ts'

export interface BalancerParts extends Parts {
  readonly head: Head
}

/** If a host does not move an actor, the head suggests others first, and this one again after so long. */
const SUGGEST_AGAIN_MS = 10_000

interface Suggestion {
  readonly epoch: number
  readonly to: BootId
  readonly at: number
}

/** It is pinned to its peer. */
const isBound = ({ options }: ActorEntry): boolean => options.placement?.peer !== undefined

/** Its type requires it to live on the head. */
export const hasToFollow = ({ placement }: ActorEntry['options']): boolean => placement?.home === 'head'

export class Balancer {
  readonly #parts: BalancerParts
  #lookedAt = Number.NEGATIVE_INFINITY
  readonly #suggested = new Map<ActorKey, Suggestion>()

  constructor(parts: BalancerParts) {
    this.#parts = parts
  }

  /** Moves to begin now, or to suggest. */
  moves(state: RegistryState): readonly MoveCommand[] {
    const { env, head, plan } = this.#parts
    const { rebalanceMoves, rebalanceEveryMs } = env.settings
    if (env.now - Math.max(this.#lookedAt, head.startedAt) < rebalanceEveryMs) return []
    if ([...state.boots.values()].some((boot) => this.#isToRecover(boot.boot, state))) return [] // B4
    this.#lookedAt = env.now
    const moving = state.actors.unusual().filter(({ status }) => status.kind === 'moving').length
    // Actors that must follow the head do so in any case, one by one.
    const { places } = plan.homes(state)
    const most = Math.max(1, rebalanceMoves) - moving - this.#countSuggested(state, places)
    if (most <= 0) return []
    const actors = [...state.actors.values()].flatMap((entry) =>
      (rebalanceMoves > 0 || hasToFollow(entry.options)) &&
      entry.home !== null &&
      entry.status.kind === 'running' &&
      !isBound(entry) &&
      !this.#suggested.has(entry.key)
        ? { actor: hostActorOf(entry), home: entry.home }
        : [],
    )
    const moves = chooseMoves({
      places,
      actors,
      steady: this.#steady(state),
      most,
      pinnedOnly: rebalanceMoves === 0,
    })
    return moves.map(({ actor, to }) => {
      const { epoch, options } = state.actors.get(actor)!
      if (!hasToFollow(options)) this.#suggested.set(actor, { epoch, to, at: env.now })
      return { kind: 'move', actor, epoch, to: peerOfBoot(to) }
    })
  }

  /** Suggested moves may begin at any moment, so they count as if they had. */
  #countSuggested(state: RegistryState, places: Places): number {
    const { now, settings } = this.#parts.env
    let count = 0
    for (const [actor, { epoch, to, at }] of this.#suggested) {
      const entry = state.actors.get(actor)
      const isOpen = entry?.epoch === epoch && entry.status.kind === 'running' && entry.home !== null
      if (!isOpen || now - at >= SUGGEST_AGAIN_MS) this.#suggested.delete(actor)
      else if (now - at < settings.headTimeoutMs) {
        places.send(hostActorOf(entry), entry.home, to)
        count++
      }
    }
    return count
  }

  #isToRecover(boot: BootId, state: RegistryState): boolean {
    const status = state.boots.get(boot)?.status
    if (status === 'superseded') return true
    if (status !== 'live' || boot === this.#parts.env.boot) return false
    const verdict = this.#parts.membership.verdict(peerOfBoot(boot))
    return verdict.boot !== boot || verdict.peer === 'down'
  }

  /** The boots that rebalancing may move actors to. */
  #steady(state: RegistryState): ReadonlySet<BootId> {
    const boots = [...state.peers.values()].filter(({ peer, boot }) => {
      const verdict = this.#parts.membership.verdict(peer)
      return verdict.boot === boot && verdict.isStable && verdict.link === 'good'
    })
    return new Set(boots.map(({ boot }) => boot))
  }
}
