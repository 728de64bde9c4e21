// Chooses the boot that runs a shard. Pure and deterministic, like replicas.ts. [owner-meets-constraints] says what an
// owner must have.
//
// - [owner-preference-order] Among the possible owners, these decide, in this order: the oldest class that can read the
//   state, a steady link, another process of its last machine, a machine with its journal, the least busy peer, and the hash. The oldest class comes
//   first because a migrated state cannot go back. So while only few peers are upgraded, few states are migrated, and
//   the upgrade can be undone. Before all of that, a peer with a wrong clock gets only what no other can run.
//   For a shard with busy workers, the fewest of those for each core come before the journal [workers-spread].

import { versionAt } from '../capabilities.ts'
import { type ActorKey, type BootId, machineOf, type PeerId } from '../ids.ts'
import { type HostCandidate, type HostedShard, hasRoom, isOpen, suits } from './fit.ts'
import { rendezvousScore } from './hash.ts'
import type { Occupant } from './occupancy.ts'
import { type HostSlot, shardsPerCore, workersPerCore } from './workers.ts'

/**
 * A peer with the oldest class starts a shard without a migration. So it may be busier than the mean, by this factor and
 * a few more shards, so that the rule also works in a nearly empty mesh.
 */
const OLDEST_FACTOR = 1.5
/**
 * The same for a peer with the shard's journal. Callers wait for such shards, and they wait much longer where the journal
 * has to be fetched first. The balancer evens the load out afterwards.
 */
const HOLDER_FACTOR = 2
const EXTRA_SHARDS = 4

/** How near a place is to a shard: on the machine of its last owner, on one with its journal, or on neither. */
const [HOME, WITH_JOURNAL, FAR] = [0, 1, 2]

/** The items with the smallest measure, in their order. */
function smallest<Item>(items: readonly Item[], measure: (item: Item) => number): readonly Item[] {
  const sizes = items.map(measure)
  const least = Math.min(...sizes)
  return sizes.every((size) => size === least) ? items : items.filter((_, at) => sizes[at] === least)
}

/** The least busy place; rendezvous hashing decides among equals, so that equal peers share the shards. */
function leastBusy(key: ActorKey, places: readonly HostSlot[]): HostSlot | undefined {
  const least = smallest(places, ({ occupancy }) => occupancy.plainLoad)
  return least.length < 2
    ? least[0]
    : smallest(least, ({ candidate }) => -rendezvousScore(key, candidate.boot))[0]
}

/** How busy a preferred place may be. */
export function busiestPreferred(places: readonly HostSlot[], factor = OLDEST_FACTOR): number {
  const mean = places.reduce((sum, place) => sum + place.occupancy.load, 0) / Math.max(1, places.length)
  return factor * mean + EXTRA_SHARDS
}

function withOldestClass(type: string, able: readonly HostSlot[]): readonly HostSlot[] {
  const oldest = smallest(able, ({ candidate }) => versionAt(candidate, type))
  if (oldest.length === able.length) return able
  const limit = busiestPreferred(able)
  const free = oldest.filter(({ occupancy }) => occupancy.load <= limit)
  return free.length > 0 ? free : able
}

function nearest(
  key: ActorKey,
  able: readonly HostSlot[],
  nearness: (place: HostSlot) => number,
): HostSlot | undefined {
  const limit = busiestPreferred(able, HOLDER_FACTOR)
  return leastBusy(
    key,
    smallest(able, (place) => (place.occupancy.load <= limit ? nearness(place) : FAR)),
  )
}

/** [workers-spread]. Equal peers have one order for the whole type, so that new workers go round them. */
function forWorkers(
  shard: HostedShard,
  able: readonly HostSlot[],
  nearness: (place: HostSlot) => number,
): HostSlot | undefined {
  const idlest = shard.busyThreads ? smallest(able, (place) => workersPerCore(place, shard, 1)) : able
  const near = smallest(idlest, nearness)
  const emptiest = smallest(near, (place) => shardsPerCore(place, shard, 1))
  return smallest(emptiest, ({ candidate }) => -rendezvousScore(shard.type, candidate.peer))[0]
}

const WHOLE = { load: 1, room: 1 } as const
const GONE = { load: -1, room: -1 } as const

/** The candidates with all planned moves. Each placed shard counts before the next one is placed. */
export class Places {
  readonly #places: readonly HostSlot[]
  readonly #byBoot: ReadonlyMap<BootId, HostSlot>
  readonly #suitable = new Map<string, readonly HostSlot[]>()

  constructor(candidates: readonly HostCandidate[]) {
    this.#places = candidates.map((candidate) => ({ candidate, occupancy: candidate.occupancy.copy() }))
    this.#byBoot = new Map(this.#places.map((place) => [place.candidate.boot, place]))
  }

  /** Places that take shards. */
  get open(): readonly HostSlot[] {
    return this.#places.filter(({ candidate }) => isOpen(candidate))
  }
  at(boot: BootId): HostSlot | undefined {
    return this.#byBoot.get(boot)
  }

  /** Plans a move: the shard counts as load only at the target, but needs room at both boots. */
  send(shard: Occupant, owner: BootId, to: BootId): void {
    this.#byBoot.get(owner)?.occupancy.count(shard, { load: -1, room: 0 })
    this.#byBoot.get(to)?.occupancy.count(shard, WHOLE)
  }
  /** Undoes {@link send}. */
  callBack(shard: Occupant, owner: BootId, to: BootId): void {
    this.#byBoot.get(owner)?.occupancy.count(shard, { load: 1, room: 0 })
    this.#byBoot.get(to)?.occupancy.count(shard, GONE)
  }
  /** The shard has left that owner. */
  withdraw(shard: Occupant, owner: BootId): void {
    this.#byBoot.get(owner)?.occupancy.count(shard, GONE)
  }
  settle(shard: Occupant, owner: BootId): void {
    this.#byBoot.get(owner)?.occupancy.count(shard, WHOLE)
  }

  /** Whether the boot fulfils the shard's demands [owner-meets-constraints], present or not. */
  allows(shard: HostedShard, boot: BootId): boolean {
    const place = this.#byBoot.get(boot)
    return place !== undefined && suits(place.candidate, shard) && this.#hasRoom(place, shard)
  }

  /**
   * The best owner for a shard [owner-preference-order], [owner-meets-constraints]. The shard must not be counted at
   * any place that `may` be chosen. `prefer` has the machines with its journal, and `home` is that of its last owner.
   * `companions` will follow the shard, so their demands count too, as far as any place meets them.
   */
  choose(
    shard: HostedShard,
    prefer: readonly PeerId[] = [],
    may: (place: HostSlot) => boolean = () => true,
    home?: PeerId,
    companions: readonly HostedShard[] = [],
  ): HostSlot | undefined {
    const able = this.#suitableFor(shard).filter((place) => may(place) && this.#hasRoom(place, shard))
    const onTime = smallest(able, ({ candidate }) => (candidate.hasWrongClock ? 1 : 0))
    const forAll = smallest(
      onTime,
      ({ candidate }) => companions.filter((each) => !suits(candidate, each)).length,
    )
    const oldest = [shard, ...companions].reduce((left, { type }) => withOldestClass(type, left), forAll)
    const steady = smallest(oldest, ({ candidate }) => (candidate.shaky ? 1 : 0))
    const nearness = ({ candidate }: HostSlot): number => {
      const machine = machineOf(candidate.peer)
      return machine === home ? HOME : prefer.includes(machine) ? WITH_JOURNAL : FAR
    }
    if (shard.busyThreads !== undefined) return forWorkers(shard, steady, nearness)
    return nearest(shard.key, steady, nearness)
  }

  #hasRoom({ candidate, occupancy }: HostSlot, shard: HostedShard): boolean {
    return hasRoom(shard, candidate.resources, occupancy)
  }

  #suitableFor(shard: HostedShard): readonly HostSlot[] {
    const { type, labels, version } = shard
    const needs = JSON.stringify([type, Object.entries(labels), version, shard.placement?.owner])
    let suitable = this.#suitable.get(needs)
    if (suitable === undefined) {
      suitable = this.open.filter(({ candidate }) => suits(candidate, shard))
      this.#suitable.set(needs, suitable)
    }
    return suitable
  }
}
