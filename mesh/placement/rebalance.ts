// Which shards should move although nothing happened to their owners: a peer joined, or the head changed. Pure; the head
// asks (head/balancer.ts) and moves them one by one.
//
// - [move-needs-reason] A move is proposed only for one of these reasons, tried in this order:
//   1. the shard is pinned to the head and lives elsewhere;
//   2. its group is split, and a host can take all of it without a migration [group-moves-together];
//   3. it has busy workers, and the move evens those out [workers-spread], [imbalance-must-last];
//   4. it has only idle workers, and its owner has more shards of their type for each core, by more than the margin;
//   5. it has no workers, and its owner has more such shards than the target, by more than the margin.
//   Reasons 3 to 5 move no pinned shard. If states would migrate, the owner also has to be far busier than the mean.
// - [moves-converge] With a fixed set of peers, rebalancing terminates. The potential has a number for each reason: the
//   pinned shards off the head, the shards apart from their groups, and three sums of squared loads, of which those of workers are divided by the cores. A move
//   lowers the number of its reason, and leaves the earlier ones alone: a² + b² shrinks when n shards go from a to
//   b < a - n. The numbers have finitely many values, so they cannot fall for ever in lexicographic order.
// - [moves-keep-constraints] No move breaks a rule of placement [owner-meets-constraints]: resources are counted at both
//   owners while one is under way. Otherwise two moves overload one host.

import { versionAt } from '../capabilities.ts'
import type { ActorKey, BootId } from '../ids.ts'
import type { HostedShard } from './fit.ts'
import { rendezvousScore } from './hash.ts'
import { busiestPreferred, type Places } from './hosts.ts'
import type { Swing } from './recent-load.ts'
import { type HostSlot, shardsPerCore, workersPerCore } from './workers.ts'

/**
 * The tolerated difference in shards between two owners. A move pauses callers, and placement causes such differences
 * anyway, because it prefers a journal's replicas.
 */
const MARGIN_SHARDS = 4
/** The same for a full mesh, as a share of the mean. */
const MARGIN_SHARE = 0.2

export const marginOf = (meanShards: number): number => Math.max(MARGIN_SHARDS, MARGIN_SHARE * meanShards)

/** A shard that runs, and is not about to move or to end. */
export interface Settled {
  readonly shard: HostedShard
  readonly owner: BootId
  /** Set if its type has a placement key. The shards of a group at one owner move as one. */
  readonly group?: number | undefined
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
  /** A boot without an entry has always had its present number of busy workers. */
  readonly swings: ReadonlyMap<BootId, Swing>
  readonly most: number
  /** Moves only for the reasons 1 and 2. */
  readonly pinnedOnly: boolean
}

export function chooseMoves(request: RebalanceRequest): Move[] {
  const { places, most, pinnedOnly } = request
  const moves: Move[] = []
  const moved = new Set<ActorKey>()
  while (moves.length < most) {
    const shards = request.shards.filter(({ shard, owner }) => !moved.has(shard.key) && places.at(owner))
    const rest = { ...request, shards }
    const found =
      offTheHead(rest) ??
      apartFromGroup(rest) ??
      (pinnedOnly
        ? undefined
        : (bestMove(rest, gainInWorkers(rest)) ?? bestMove(rest, gainInShards) ?? overload(rest)))
    if (!found) break
    const { shard, owner, group, to } = found
    const members = group === undefined ? [found] : shards.filter((each) => each.group === group)
    for (const each of members) {
      if (each.owner === owner) places.send(each.shard, owner, to)
      moved.add(each.shard.key)
    }
    moves.push({ shard: shard.key, to })
  }
  return moves
}

type FoundMove = (Settled & { readonly to: BootId }) | undefined

const isPinned = ({ placement }: HostedShard): boolean => placement?.owner === 'head'

/** Reason 1. */
function offTheHead({ places, shards, steady }: RebalanceRequest): FoundMove {
  for (const { shard, owner } of shards) {
    if (!isPinned(shard) || places.at(owner)!.candidate.head) continue
    const head = places.choose(shard, [], ({ candidate }) => steady.has(candidate.boot))
    if (head) return { shard, owner, to: head.candidate.boot }
  }
  return undefined
}

const groupsIn = (shards: readonly Settled[]): ReadonlyMap<number | undefined, readonly Settled[]> =>
  Map.groupBy(
    shards.filter(({ group }) => group !== undefined),
    ({ group }) => group,
  )

/** Reason 2: to the host that has the most of the group already. */
function apartFromGroup({ places, shards, steady }: RebalanceRequest): FoundMove {
  const targets = places.open.filter(
    ({ candidate }) => steady.has(candidate.boot) && !candidate.hasWrongClock,
  )
  for (const members of groupsIn(shards).values()) {
    if (members.every(({ owner }) => owner === members[0]!.owner)) continue
    const strays = (to: HostSlot) => members.filter(({ owner }) => owner !== to.candidate.boot)
    const [to] = targets
      .filter((to) =>
        strays(to).every(({ shard, owner }) => mayGo(places, shard, places.at(owner)!, to, Infinity)),
      )
      .sort((a, b) => strays(a).length - strays(b).length)
    if (to) return { ...strays(to)[0]!, to: to.candidate.boot }
  }
  return undefined
}

/** By how much a move of the shard would even out the load; 0 or less if it is no reason for one. */
type Gain = (shard: HostedShard, from: HostSlot, to: HostSlot) => number

/** Reason 3. Compares the owner at its idlest with the target at its busiest [imbalance-must-last]. */
const gainInWorkers =
  ({ swings }: RebalanceRequest): Gain =>
  (shard, from, to) => {
    if (!shard.busyThreads) return 0
    const below = swings.get(from.candidate.boot)?.below ?? 0
    const above = swings.get(to.candidate.boot)?.above ?? 0
    return workersPerCore(from, shard, -1, -below) - workersPerCore(to, shard, 1, above)
  }

/** Reason 4. */
const gainInShards: Gain = (shard, from, to) =>
  shard.busyThreads ? 0 : (1 - MARGIN_SHARE) * shardsPerCore(from, shard, -1) - shardsPerCore(to, shard, 1)

/** The move of a shard of workers with the highest gain. */
function bestMove({ places, shards, steady }: RebalanceRequest, gainOf: Gain): FoundMove {
  const open = places.open.filter(({ candidate }) => !candidate.hasWrongClock)
  const targets = open.filter(({ candidate }) => steady.has(candidate.boot))
  const busiest = busiestPreferred(open)
  let best: FoundMove
  let bestGain = 0
  for (const { shard, owner } of shards) {
    if (shard.busyThreads === undefined) continue
    const from = places.at(owner)!
    for (const to of targets) {
      const gain = gainOf(shard, from, to)
      if (gain <= bestGain || !mayGo(places, shard, from, to, busiest)) continue
      best = { shard, owner, to: to.candidate.boot }
      bestGain = gain
    }
  }
  return best
}

const mayGo = (places: Places, shard: HostedShard, from: HostSlot, to: HostSlot, busiest: number): boolean =>
  !isPinned(shard) &&
  places.allows(shard, to.candidate.boot) &&
  (from.occupancy.load > busiest || !isMigrated(shard, from, to))

/** Reason 5: from the busiest to the least busy, where anything can be moved between the two. */
function overload({ places, shards, steady }: RebalanceRequest): FoundMove {
  const open = places.open.filter(({ candidate }) => !candidate.hasWrongClock)
  const total = open.reduce((sum, { occupancy }) => sum + occupancy.plainLoad, 0)
  const margin = marginOf(total / Math.max(1, open.length))
  const busiest = busiestPreferred(open)
  const byLoad = open.toSorted((a, b) => a.occupancy.plainLoad - b.occupancy.plainLoad)
  for (const from of byLoad.toReversed())
    for (const to of byLoad) {
      const gap = from.occupancy.plainLoad - to.occupancy.plainLoad
      if (gap <= margin) break
      if (!steady.has(to.candidate.boot)) continue
      const here = shards.filter(
        ({ shard, owner }) => owner === from.candidate.boot && shard.busyThreads === undefined,
      )
      const groups = groupsIn(here)
      const isMovable = (settled: Settled): boolean => {
        const together = groups.get(settled.group) ?? [settled]
        return together.length < gap && together.every(({ shard }) => mayGo(places, shard, from, to, busiest))
      }
      const found = nearest(here.filter(isMovable), to)
      if (found) return { ...found, to: to.candidate.boot }
    }
  return undefined
}

/** The target has a newer class, so the shard could not move back [owner-preference-order]. */
const isMigrated = ({ type }: HostedShard, from: HostSlot, to: HostSlot): boolean =>
  versionAt(to.candidate, type) > versionAt(from.candidate, type)

/** Any shard would do. Rendezvous hashing is deterministic, and picks different shards for each target. */
function nearest(shards: readonly Settled[], { candidate }: HostSlot): Settled | undefined {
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
