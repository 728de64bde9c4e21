// Where the shards of workers belong. A worker is an actor with `isolation`. One that computes takes a whole core, so the
// number of shards on a peer says nothing about how busy that peer is. hosts.ts and rebalance.ts use the measures here.
//
// - [workers-spread] Busy workers of all types are spread in proportion to the peers' cores. After that, so are the
//   shards of each type of workers, busy or not, because the workers of a type tend to begin together.
//
// A shard is weighed at half of its own weight, as in the Sainte-Laguë method. So the place that is chosen for a shard is
// never one from which the shard would be moved, and no core gets a second worker while another core has none.

import { CPU } from '../resources.ts'
import type { HostCandidate } from './fit.ts'
import type { Occupancy, Occupant } from './occupancy.ts'

/** A candidate, and its shards after all planned moves. */
export interface HostSlot {
  readonly candidate: HostCandidate
  readonly occupancy: Occupancy
}

/** For a peer that offers `cpu: 0`. It gets the workers that no other peer can run. */
const FEWEST_CORES = 1e-6

const coresOf = ({ resources }: HostCandidate): number => Math.max(FEWEST_CORES, resources?.[CPU] ?? 1)

/** Whether the shard is about to come to the place (1), or is counted there and about to go (-1). */
type Direction = 1 | -1

/** The busy workers for each core, halfway through the shard's move, if the place had `more` of them. */
export const workersPerCore = (
  place: HostSlot,
  { busyThreads = 0 }: Occupant,
  direction: Direction,
  more = 0,
): number => (place.occupancy.busyThreads + more + (direction * busyThreads) / 2) / coresOf(place.candidate)

/** The same for the shards that have workers of the shard's type. */
export const shardsPerCore = (place: HostSlot, { type }: Occupant, direction: Direction): number =>
  (place.occupancy.workerShards(type) + direction / 2) / coresOf(place.candidate)
