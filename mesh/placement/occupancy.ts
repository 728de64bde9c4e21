// The shards on one boot and the resources that they use, as sums that are updated when shards come and go.
//
// There are two halves: load (the shards and their busy workers) and room (the resources that they use). A moving shard
// counts differently: it burdens only its next owner, but needs room at both.

import { fromThousandths, type Resources, thousandths } from '../resources.ts'

/** The demands of a shard's type on its owner, except for required labels. */
export interface PlacementDemands {
  /** Amounts that it needs. All shards of an owner together never need more than it offers. */
  readonly resources?: Resources
  /** Lives on the head. */
  readonly owner?: 'head'
}

export interface Occupant {
  readonly type: string
  readonly placement?: PlacementDemands
  /** Set if the shard has workers: how many of them compute [workers-spread]. */
  readonly busyThreads?: number
}

export class Occupancy {
  #load = 0
  #plainLoad = 0
  #busyThreads = 0
  /** Both by type. */
  readonly #shards = new Map<string, number>()
  readonly #workerShards = new Map<string, number>()
  /** In thousandths. */
  readonly #used = new Map<string, number>()

  /** Number of shards here. */
  get load(): number {
    return this.#load
  }
  /** Number of those without workers. */
  get plainLoad(): number {
    return this.#plainLoad
  }
  get busyThreads(): number {
    return this.#busyThreads
  }
  shardsOf(type: string): number {
    return this.#shards.get(type) ?? 0
  }
  /** Number of shards with workers of that type. */
  workerShards(type: string): number {
    return this.#workerShards.get(type) ?? 0
  }
  /** Amount of the resource that is in use, in thousandths. */
  used(name: string): number {
    return this.#used.get(name) ?? 0
  }
  get resources(): Resources {
    return Object.fromEntries([...this.#used].map(([name, amount]) => [name, fromThousandths(amount)]))
  }

  /** For `load` and `room` separately: 1 adds the shard, -1 removes it, 0 changes nothing. */
  count(
    { type, placement, busyThreads }: Occupant,
    { load, room }: { readonly load: number; readonly room: number },
  ): void {
    this.#load += load
    this.#shards.set(type, this.shardsOf(type) + load)
    if (busyThreads === undefined) this.#plainLoad += load
    else {
      this.#busyThreads += load * busyThreads
      this.#workerShards.set(type, this.workerShards(type) + load)
    }
    if (placement?.resources === undefined) return
    for (const [name, amount] of Object.entries(placement.resources)) {
      const used = this.used(name) + room * thousandths(amount)
      if (used === 0) this.#used.delete(name)
      else this.#used.set(name, used)
    }
  }

  copy(): Occupancy {
    const copy = new Occupancy()
    copy.#load = this.#load
    copy.#plainLoad = this.#plainLoad
    copy.#busyThreads = this.#busyThreads
    for (const [type, shards] of this.#shards) copy.#shards.set(type, shards)
    for (const [type, shards] of this.#workerShards) copy.#workerShards.set(type, shards)
    for (const [name, used] of this.#used) copy.#used.set(name, used)
    return copy
  }
}
