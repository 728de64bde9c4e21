// The resources and neighbours of the shards on one boot, as sums that are updated when shards come and go.
//
// There are two halves: load (the number of shards, and of each kind that is spread) and room (the resources that they
// use, and the types that they keep away). A moving shard counts differently: it burdens only its next owner, but needs
// room at both.

import { fromThousandths, type Resources, thousandths } from '../resources.ts'

/** The demands of a shard's type on its owner, except for required labels. */
export interface Placement {
  /** Amounts that it needs. All shards of an owner together never need more than it offers. */
  readonly resources?: Resources
  /** Prefers peers with more of these labels. */
  readonly preferLabels?: Readonly<Record<string, string>>
  /** A label over whose values shards of this type are spread evenly; `peer`: over the peers. */
  readonly spread?: string
  /** Types that never share a peer with this one, in both directions. */
  readonly apartFrom?: readonly string[]
  /** Lives on the head. */
  readonly owner?: 'head'
}

export interface Occupant {
  readonly type: string
  readonly placement?: Placement
  /** The shard has no actor, so `apartFrom` ignores it. */
  readonly isVacant?: true
}

type Counts = Map<string, number>

function count(counts: Counts, key: string, by: number): void {
  const now = (counts.get(key) ?? 0) + by
  if (now === 0) counts.delete(key)
  else counts.set(key, now)
}

/** Shards of one type that are spread over the same label count together. */
const groupOf = ({ type, placement }: Occupant): string | undefined =>
  placement?.spread === undefined ? undefined : `${type} ${placement.spread}`

export class Occupancy {
  #load = 0
  readonly #groups: Counts = new Map()
  /** In thousandths. */
  readonly #used: Counts = new Map()
  readonly #types: Counts = new Map()
  readonly #shunned: Counts = new Map()

  /** Number of shards here. */
  get load(): number {
    return this.#load
  }
  /** Number of shards here that are spread together with this one. */
  alike(occupant: Occupant): number {
    const group = groupOf(occupant)
    return group === undefined ? 0 : (this.#groups.get(group) ?? 0)
  }
  /** Amount of the resource that is in use, in thousandths. */
  used(name: string): number {
    return this.#used.get(name) ?? 0
  }
  hosts(type: string): boolean {
    return this.#types.has(type)
  }
  /** A shard here must stay apart from the type. */
  shuns(type: string): boolean {
    return this.#shunned.has(type)
  }
  get resources(): Resources {
    return Object.fromEntries([...this.#used].map(([name, amount]) => [name, fromThousandths(amount)]))
  }

  /** For `load` and `room` separately: 1 adds the shard, -1 removes it, 0 changes nothing. */
  count(occupant: Occupant, { load, room }: { readonly load: number; readonly room: number }): void {
    const { type, placement } = occupant
    this.#load += load
    const group = groupOf(occupant)
    if (group !== undefined) count(this.#groups, group, load)
    if (!occupant.isVacant) count(this.#types, type, room)
    if (placement?.resources !== undefined)
      for (const [name, amount] of Object.entries(placement.resources))
        count(this.#used, name, room * thousandths(amount))
    for (const other of placement?.apartFrom ?? []) count(this.#shunned, other, room)
  }

  copy(): Occupancy {
    const copy = new Occupancy()
    copy.#load = this.#load
    for (const [from, to] of [
      [this.#groups, copy.#groups],
      [this.#used, copy.#used],
      [this.#types, copy.#types],
      [this.#shunned, copy.#shunned],
    ] as const)
      for (const [key, value] of from) to.set(key, value)
    return copy
  }
}
