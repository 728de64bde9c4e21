// Which shards should move although nothing happened to their owners: a peer joined, the head changed, or an owner fits
// better now. Pure; the head asks (head/balancer.ts) and moves them one by one.
//
// - [move-needs-reason] A move is proposed only for one of these reasons, tried in this order, and never against one
//   before it:
//   1. the shard is pinned to the head and lives elsewhere;
//   2. it would get more of the labels it prefers;
//   3. its type would be spread more evenly: its label value has at least two more such shards than the target's;
//   4. its owner is busier than the target by more than the margin; also far above the mean, if states would migrate.
// - [moves-converge] With a fixed set of peers, rebalancing terminates. The potential is the tuple (pinned shards off the
//   head, missed labels, sum of squared counts per type and label value, sum of squared loads). A move for reason n
//   lowers the n-th number and raises none before it: a² + b² shrinks when a shard goes from a to b ≤ a - 2. Tuples of
//   natural numbers cannot fall for ever in lexicographic order. Placement also follows 2 and 3, so it starts no cycle.
// - [moves-keep-constraints] No move breaks a rule of placement [owner-meets-constraints]: resources and neighbours are
//   counted at both owners while one is under way. Otherwise two moves overload one host.

import { versionAt } from '../capabilities.ts'
import type { ActorKey, BootId } from '../ids.ts'
import { type HostedShard, spreadValue, unmet } from './fit.ts'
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
  /** Nothing moves for reason 4. */
  readonly ignoresLoad?: boolean
}

export function chooseMoves(request: RebalanceRequest): Move[] {
  const { places, most, pinnedOnly, ignoresLoad } = request
  const moves: Move[] = []
  const moved = new Set<ActorKey>()
  while (moves.length < most) {
    const shards = request.shards.filter(({ shard, owner }) => !moved.has(shard.key) && places.at(owner))
    const found =
      misplaced({ ...request, shards }) ??
      (pinnedOnly || ignoresLoad ? undefined : overload({ ...request, shards }))
    if (!found) break
    const { shard, owner, to } = found
    places.send(shard, owner, to)
    moved.add(shard.key)
    moves.push({ shard: shard.key, to })
  }
  return moves
}

type Found = (Settled & { readonly to: BootId }) | undefined

/** Reasons 1 to 3. */
function misplaced({ places, shards, steady, pinnedOnly }: RebalanceRequest): Found {
  for (const { shard, owner } of shards) {
    const { placement } = shard
    const pinned = placement?.owner === 'head'
    if (pinnedOnly ? !pinned : !pinned && !placement?.preferLabels && !placement?.spread) continue
    const from = places.at(owner)!
    if (pinned && from.candidate.head) continue
    const to = places.choose(shard, [], (place) => place !== from && steady.has(place.candidate.boot))
    if (to && isBetter(shard, from, to, places)) return { shard, owner, to: to.candidate.boot }
  }
  return undefined
}

function isBetter(shard: HostedShard, from: Place, to: Place, places: Places): boolean {
  if (shard.placement?.owner === 'head') return to.candidate.head
  if (to.candidate.hasWrongClock) return false
  const fewer = unmet(shard, from.candidate) - unmet(shard, to.candidate)
  return fewer > 0 || (fewer === 0 && crowding(shard, from, to, places) >= 2)
}

/** How many more shards of this type have the label value of `from` than that of `to`. */
function crowding(shard: HostedShard, from: Place, to: Place, places: Places): number {
  const [here, there] = [spreadValue(shard, from.candidate), spreadValue(shard, to.candidate)]
  return here === there ? 0 : places.alike(shard, here) - places.alike(shard, there)
}

/** Reason 4: from the busiest to the least busy, where anything can be moved between the two. */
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
            mayGo(shard, from, to, places) &&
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

/** The move is allowed, and makes none of reasons 1 to 3 worse. */
function mayGo(shard: HostedShard, from: Place, to: Place, places: Places): boolean {
  if (shard.placement?.owner === 'head' || !places.allows(shard, to.candidate.boot)) return false
  if (unmet(shard, to.candidate) > unmet(shard, from.candidate)) return false
  const isSame = spreadValue(shard, from.candidate) === spreadValue(shard, to.candidate)
  return isSame || crowding(shard, from, to, places) >= 1
}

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
