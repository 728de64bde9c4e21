// Plans owners for the shards of one registry. Each placed shard counts before the next one is placed.

import { type ActorKey, type BootId, machineOf, type PeerId, peerOfBoot } from '../ids.ts'
import { staysEven } from '../placement/affinity.ts'
import { suits } from '../placement/fit.ts'
import { type HostCandidate, type HostedShard, Places } from '../placement/replicas.ts'
import { companionsOf } from '../registry/placement-keys.ts'
import { awaitsSwitch } from '../registry/rekeying.ts'
import { neededVersion, occupantOf } from '../registry/shard-table.ts'
import { asPlacedNext, freshShard } from '../registry/shards.ts'
import type { RegistryState, ShardEntry } from '../registry/types.ts'

export const hostedShardOf = (shard: ShardEntry): HostedShard => ({
  ...occupantOf(shard),
  key: shard.key,
  labels: shard.options.labels,
  version: neededVersion(shard),
})

export class OwnerPlan {
  readonly #state: RegistryState
  readonly #candidates: () => readonly HostCandidate[]
  readonly #holders: (shard: ShardEntry) => readonly PeerId[]
  #made: Places | undefined
  /** The owners that this plan has chosen. */
  readonly #chosen = new Map<ActorKey, BootId>()

  constructor(
    state: RegistryState,
    candidates: () => readonly HostCandidate[],
    holders: (shard: ShardEntry) => readonly PeerId[],
  ) {
    this.#state = state
    this.#candidates = candidates
    this.#holders = holders
  }

  /** The hosts' occupancy once all running moves have ended. */
  get places(): Places {
    if (this.#made) return this.#made
    const places = new Places(this.#candidates())
    for (const shard of this.#state.shards.unusual()) {
      const to = this.#target(shard)
      if (shard.owner !== null && to) places.send(occupantOf(shard), shard.owner, to)
    }
    this.#made = places
    return places
  }

  /** New owners, also for shards that are about to lose theirs. Shards that no host can run are missing. */
  place(shards: readonly ShardEntry[]): ReadonlyMap<ActorKey, BootId> {
    const owners = new Map<ActorKey, BootId>()
    for (const shard of shards) {
      const owner = this.#placeOne(shard)
      if (owner !== undefined) owners.set(shard.key, owner)
    }
    return owners
  }

  /** The first owner of a shard. `near` has the sockets of its actor, and counts like a machine with its journal. */
  placeFresh(shard: ShardEntry, near: PeerId | undefined): BootId | undefined {
    const asked = hostedShardOf(shard)
    const able = near === undefined ? [] : this.places.open.filter(({ candidate }) => suits(candidate, asked))
    const wanted = able.find(({ candidate }) => candidate.peer === near)
    const hosts = able.map(({ occupancy }) => occupancy)
    const mayPrefer = wanted && !shard.options.isolated && staysEven(asked.type, hosts, wanted.occupancy)
    return this.#placeOne(shard, mayPrefer ? [machineOf(wanted.candidate.peer)] : [])
  }

  /** A better owner than the current one, which has everything that the shard needs. */
  betterFor(shard: ShardEntry, may = (_candidate: HostCandidate): boolean => true): PeerId | undefined {
    const { places } = this
    const found = places.choose(
      hostedShardOf(shard),
      this.#holders(shard),
      ({ candidate }) => candidate.boot !== shard.owner && may(candidate),
    )
    if (found && shard.owner !== null) places.send(occupantOf(shard), shard.owner, found.candidate.boot)
    return found?.candidate.peer
  }

  #placeOne(shard: ShardEntry, prefer?: readonly PeerId[]): BootId | undefined {
    const { places } = this
    const asked = hostedShardOf(asPlacedNext(this.#state, shard))
    const to = this.#target(shard)
    if (shard.owner !== null && to) places.callBack(occupantOf(shard), shard.owner, to)
    if (shard.owner !== null) places.withdraw(occupantOf(shard), shard.owner)
    if (awaitsSwitch(this.#state, shard)) return undefined
    // The target of its move, unless the shard cannot live there.
    const owner = to && places.allows(asked, to) ? to : this.#choose(shard, asked, prefer)
    if (owner === undefined) return undefined
    places.settle(asked, owner)
    this.#chosen.set(shard.key, owner)
    return owner
  }

  /** The host of the shard's group. The first shard of a group chooses for all the others [group-moves-together]. */
  #choose(shard: ShardEntry, asked: HostedShard, prefer = this.#holders(shard)): BootId | undefined {
    const { places } = this
    const state = this.#state
    const companions = companionsOf(state.shards, shard.key).map(
      (key) => state.shards.get(key) ?? freshShard(state, key)!,
    )
    const hosts = new Set(companions.map((each) => this.#nextHostOf(each, shard.owner)))
    const joined = places.open.find(
      ({ candidate: { boot } }) => hosts.has(boot) && places.allows(asked, boot),
    )
    const others = companions.map((each) => hostedShardOf(asPlacedNext(state, each)))
    const place = joined ?? places.choose(asked, prefer, undefined, this.#homeOf(shard), others)
    return place?.candidate.boot
  }

  /** Where the shard is about to be, unless that is still open, or it stays at `former`, which may be lost. */
  #nextHostOf(shard: ShardEntry, former: BootId | null): BootId | null | undefined {
    const stays = shard.status.kind === 'running' && shard.owner !== former
    return this.#chosen.get(shard.key) ?? (stays ? shard.owner : this.#target(shard))
  }

  /** The machine of the shard's owner, if that has several processes. A machine with one gets no preference when it returns. */
  #homeOf({ owner }: ShardEntry): PeerId | undefined {
    const machine = owner === null ? undefined : machineOf(peerOfBoot(owner))
    const hasProcesses = this.#state.peers
      .keys()
      .some((peer) => peer !== machine && machineOf(peer) === machine)
    return hasProcesses ? machine : undefined
  }

  #target({ status }: ShardEntry): BootId | undefined {
    return status.kind === 'moving' && status.to ? this.#state.peers.get(status.to)?.boot : undefined
  }
}
