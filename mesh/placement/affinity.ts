// Whether a shard may go to a peer only because that peer has the sockets of its actors. Pure. The head asks for a shard's first
// owner (head/owner-plan.ts), and a host before it gives a shard away (node/modules/connections/following.ts).
//
// - [affinity-keeps-balance] The shard goes to a less busy host, or the hosts differ afterwards by no more than the balancer
//   tolerates. So the balancer has nothing to undo. And the peer has hardly more than its share of the type's shards. Otherwise a single
//   gateway, or a visitor who chooses names, would gather all rooms, as long as the shards of other types make up for them.

import type { Occupancy } from './occupancy.ts'
import { marginOf } from './rebalance.ts'

/** A peer may have this many times the mean of a type's shards, and a few more. A proxy's hash is about so uneven. */
const SHARE_FACTOR = 1.2
const EXTRA_SHARDS = 2

/**
 * [affinity-keeps-balance] for a shard of `type` without workers. `hosts` are all that could run the shard, among them `to`, and
 * `from` if the shard has an owner.
 */
export function staysEven(
  type: string,
  hosts: readonly Occupancy[],
  to: Occupancy,
  from?: Occupancy,
): boolean {
  const change = (host: Occupancy): number => Number(host === to) - Number(host === from)
  const loads = hosts.map((host) => host.plainLoad + change(host))
  const ofType = hosts.map((host) => host.shardsOf(type) + change(host))
  const isLessBusy = from !== undefined && to.plainLoad < from.plainLoad
  return (
    (isLessBusy || Math.max(...loads) - Math.min(...loads) <= marginOf(meanOf(loads))) &&
    to.shardsOf(type) + 1 <= SHARE_FACTOR * meanOf(ofType) + EXTRA_SHARDS
  )
}

const meanOf = (counts: readonly number[]): number =>
  counts.reduce((sum, count) => sum + count, 0) / counts.length
