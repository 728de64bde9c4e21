// Moves shards to the head and to less busy peers, a few at a time. This is the head's least urgent work. rebalance.ts chooses
// the shards; this file decides when they move.
//
// - [recover-before-balancing] Nothing moves while a lost boot has to be recovered: its shards come first, and their
//   new owners change the balance.
// - [copies-before-load] Nothing moves to even out the load while a new replica fetches cold segments. It would get most of
//   the shards, read their actors from other peers, and inventory each segment at once, all at the cost of the missing copies.
// - [moves-are-suggestions] No caller waits for the sake of an even load. The head only suggests a move, and the host
//   carries it out when no long call is running in the shard, or at a worker's next checkpoint. Only shards that must follow
//   the head are moved at once.

import { type ActorKey, type BootId, type PeerId, peerOfBoot } from '../ids.ts'
import type { MeshParts } from '../parts.ts'
import type { Places } from '../placement/hosts.ts'
import { chooseMoves } from '../placement/rebalance.ts'
import { RecentLoad } from '../placement/recent-load.ts'
import { groupOf } from '../registry/placement-keys.ts'
import type { JournalEntry, MoveCommand, RegistryState, ShardEntry } from '../registry/types.ts'
import type { Head } from './head.ts'
import { hostedShardOf } from './owner-plan.ts'
import type { RollOut } from './roll-out.ts'

export interface BalancerParts extends MeshParts {
  readonly head: Head
  readonly rollOut: RollOut
}

/** If a host does not move a shard, the head suggests others first, and this one again after so long. */
const SUGGEST_AGAIN_MS = 10_000

interface Suggestion {
  readonly epoch: number
  readonly to: BootId
  readonly at: number
}

/** The shard's type must run on the head. */
export const hasToFollow = ({ placement }: ShardEntry['options']): boolean => placement?.owner === 'head'

export class Balancer {
  readonly #parts: BalancerParts
  #lookedAt = Number.NEGATIVE_INFINITY
  readonly #suggested = new Map<ActorKey, Suggestion>()
  readonly #recentLoad = new RecentLoad()

  constructor(parts: BalancerParts) {
    this.#parts = parts
  }

  /** Moves to begin now, or to suggest. */
  moves(state: RegistryState): readonly MoveCommand[] {
    const { env, head, plan, rollOut } = this.#parts
    const { rebalanceMoves, rebalanceEveryMs } = env.settings
    if (env.now - Math.max(this.#lookedAt, head.startedAt) < rebalanceEveryMs) return []
    if ([...state.boots.values()].some((boot) => this.#isToRecover(boot.boot, state))) return [] // [recover-before-balancing]
    this.#lookedAt = env.now
    // A busy worker may take minutes to reach its next checkpoint, and must not hold up other moves meanwhile.
    const moving = state.shards
      .unusual()
      .filter(({ status, busyThreads }) => status.kind === 'moving' && !busyThreads).length
    const { places } = plan.owners(state)
    this.#recentLoad.note(places.open, env.now)
    // Shards that must follow the head or their group move even if rebalancing is off, one at a time.
    const most = Math.max(1, rebalanceMoves) - moving - this.#countSuggested(state, places)
    if (most <= 0) return []
    const isUnsettled = ({ key, status }: ShardEntry): boolean =>
      status.kind === 'moving' || this.#suggested.has(key)
    const unsettledGroups = new Set(
      state.shards
        .values()
        .filter(isUnsettled)
        .map(({ key }) => groupOf(state.shards, key)),
    )
    const shards = [...state.shards.values()].flatMap((entry) => {
      const group = groupOf(state.shards, entry.key)
      const isConsidered =
        group === undefined
          ? (rebalanceMoves > 0 || hasToFollow(entry.options)) && !isUnsettled(entry)
          : !unsettledGroups.has(group)
      return isConsidered && entry.owner !== null
        ? { shard: hostedShardOf(entry), owner: entry.owner, group }
        : []
    })
    const moves = chooseMoves({
      places,
      shards,
      steady: this.#steady(state),
      swings: this.#recentLoad.swings(),
      most,
      pinnedOnly: rebalanceMoves === 0 || rollOut.isUnderWay || this.#isCopying(state), // [balancer-rests-in-roll-out]
    })
    return moves.map(({ shard, to }) => {
      const { epoch, options } = state.shards.get(shard)!
      if (!hasToFollow(options)) this.#suggested.set(shard, { epoch, to, at: env.now })
      return { kind: 'move', shard, epoch, to: peerOfBoot(to) }
    })
  }

  /** Suggested moves may begin at any moment, so they count as if they had. */
  #countSuggested(state: RegistryState, places: Places): number {
    const { now, settings } = this.#parts.env
    let count = 0
    for (const [shard, { epoch, to, at }] of this.#suggested) {
      const entry = state.shards.get(shard)
      const isOpen = entry?.epoch === epoch && entry.status.kind === 'running' && entry.owner !== null
      if (!isOpen || now - at >= SUGGEST_AGAIN_MS) this.#suggested.delete(shard)
      else if (now - at < settings.headTimeoutMs) {
        places.send(hostedShardOf(entry), entry.owner, to)
        count++
      }
    }
    return count
  }

  /** [copies-before-load]. A store becomes a replica of a cold segment when it has all of it. */
  #isCopying({ journals }: RegistryState): boolean {
    const isPresent = (peer: PeerId): boolean => this.#parts.membership.verdict(peer).isStable
    const isFetched = ({ coldSegment, replicas }: JournalEntry): boolean =>
      coldSegment!.wanted.some(
        ({ peer, store }) => isPresent(peer) && !replicas.some((each) => each.store === store),
      )
    return journals.coldGroups().some(({ first }) => isFetched(first))
  }

  #isToRecover(boot: BootId, state: RegistryState): boolean {
    const status = state.boots.get(boot)?.status
    if (status === 'superseded') return true
    if (status !== 'live' || boot === this.#parts.env.boot) return false
    const verdict = this.#parts.membership.verdict(peerOfBoot(boot))
    return verdict.boot !== boot || verdict.peer === 'down'
  }

  /** The boots that rebalancing may move shards to. */
  #steady(state: RegistryState): ReadonlySet<BootId> {
    const boots = [...state.peers.values()].filter(({ peer, boot }) => {
      const verdict = this.#parts.membership.verdict(peer)
      return verdict.boot === boot && verdict.isStable && verdict.link === 'good'
    })
    return new Set(boots.map(({ boot }) => boot))
  }
}
