// Which shards should move although nothing happened to their owners: a peer joined, or the head changed. Pure; the head
// asks (head/balancer.ts) and moves them one by one.
//
// - [move-needs-reason] A move is proposed only for one of these reasons, tried in this order:
//   1. the shard is pinned to the head and lives elsewhere;
//   2. it is not pinned, and its owner is busier than the target by more than the margin; also far above the mean, if
//      states would migrate.
// - [moves-converge] With a fixed set of peers, rebalancing terminates. The potential is the pair (pinned shards off the
//   head, sum of squared loads). A move for reason 1 lowers the first number. A move for reason 2 leaves the first number
//   alone and lowers the second: a² + b² shrinks when a shard goes from a to b ≤ a - 2. Pairs of natural numbers cannot
//   fall for ever in lexicographic order.
// - [moves-keep-constraints] No move breaks a rule of placement [owner-meets-constraints]: resources are counted at both
//   owners while one is under way. Otherwise two moves overload one host.

import { versionAt } from '../capabilities.ts'
import type { ActorKey, BootId } from '../ids.ts'
import type { HostedShard } from './fit.ts'
import { rendezvousScore } from './hash.ts'
import { busiestPreferred, type Place, type Places } from './hosts.ts'

/**
 * The tolerated difference in shards between two owners. A move pauses callers, and placement causes such differences
 * anyway, because it prefers a journal's replicas.
 */
const MARGIN_SHARDS = 4
/** The same for a full mesh, as a share of the mean. */
const MARGIN_SHARE = 0.2

/** A shard that runs, and is not about to move or to end. */
export interface Settled {
  readonly shard: HostedShard
  readonly owner: BootId
}

export interface Move {
  readonly shard: ActorKey
  readonly to: BootId
}

export interface RebalanceRequest {
  /** Mutated: each proposed move is counted in it. */
  readonly places: Places
  readonly shards: readonly Settled[]
  /** The boots that have been stable for long enough to get shards. */
  readonly steady: ReadonlySet<BootId>
  readonly most: number
  /** Moves only shards that are pinned to the head. */
  readonly pinnedOnly: boolean
}

export function chooseMoves(request: RebalanceRequest): Move[] {
  const { places, most, pinnedOnly } = request
  const moves: Move[] = []
  const moved = new Set<ActorKey>()
  while (moves.length < most) {
    const shards = request.shards.filter(({ shard, owner }) => !moved.has(shard.key) && places.at(owner))
    const found =
      offTheHead({ ...request, shards }) ?? (pinnedOnly ? undefined : overload({ ...request, shards }))
    if (!found) break
    const { shard, owner, to } = found
    places.send(shard, owner, to)
    moved.add(shard.key)
    moves.push({ shard: shard.key, to })
  }
  return moves
}

type Found = (Settled & { readonly to: BootId }) | undefined

const isPinned = ({ placement }: HostedShard): boolean => placement?.owner === 'head'

/** Reason 1. */
function offTheHead({ places, shards, steady }: RebalanceRequest): Found {
  for (const { shard, owner } of shards) {
    if (!isPinned(shard) || places.at(owner)!.candidate.head) continue
    const head = places.choose(shard, [], ({ candidate }) => steady.has(candidate.boot))
    if (head) return { shard, owner, to: head.candidate.boot }
  }
  return undefined
}

/** Reason 2: from the busiest to the least busy, where anything can be moved between the two. */
function overload({ places, shards, steady }: RebalanceRequest): Found {
  const open = places.open.filter(({ candidate }) => !candidate.hasWrongClock)
  const total = open.reduce((sum, { occupancy }) => sum + occupancy.load, 0)
  const margin = Math.max(MARGIN_SHARDS, (MARGIN_SHARE * total) / Math.max(1, open.length))
  const busiest = busiestPreferred(open)
  const byLoad = open.toSorted((a, b) => a.occupancy.load - b.occupancy.load)
  for (const from of byLoad.toReversed())
    for (const to of byLoad) {
      if (from.occupancy.load - to.occupancy.load <= margin) break
      if (!steady.has(to.candidate.boot)) continue
      const { boot } = from.candidate
      const found = nearest(
        shards.filter(
          ({ shard, owner }) =>
            owner === boot &&
            !isPinned(shard) &&
            places.allows(shard, to.candidate.boot) &&
            (from.occupancy.load > busiest || !isMigrated(shard, from, to)),
        ),
        to,
      )
      if (found) return { ...found, to: to.candidate.boot }
    }
  return undefined
}

/** The target has a newer class, so the shard could not move back [owner-preference-order]. */
const isMigrated = ({ type }: HostedShard, from: Place, to: Place): boolean =>
  versionAt(to.candidate, type) > versionAt(from.candidate, type)

/** Any shard would do. Rendezvous hashing is deterministic, and picks different shards for each target. */
function nearest(shards: readonly Settled[], { candidate }: Place): Settled | undefined {
  let best: Settled | undefined
  let bestScore = 0
  for (const settled of shards) {
    const score = rendezvousScore(settled.shard.key, candidate.boot)
    if (score <= bestScore) continue
    best = settled
    bestScore = score
  }
  return best
}
