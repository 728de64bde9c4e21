// The registry's actors, and the resources that they use on each boot. The sums are updated with every change, so that
// a command that gives an actor a home knows what is left there, however large the mesh is. So is the list of the few
// actors that regular checks have to look at.

import { type ActorKey, type BootId, isShard, shardKey, typeOfActor } from '../ids.ts'
import { hash53 } from '../placement/hash.ts'
import { Occupancy, type Occupant } from '../placement/occupancy.ts'
import type { ActorEntry, Actors, AlikeActors } from './types.ts'

export const occupantOf = ({ key, options }: ActorEntry): Occupant => ({
  type: typeOfActor(key),
  ...(options.placement ? { placement: options.placement } : {}),
})

export const shardIndexOf = (actor: ActorKey, shards: number): number => hash53(actor) % shards

/** About how many actors the group has. */
export const sizeOf = ({ census }: ActorEntry): number =>
  census === undefined ? 1 : Math.max(census.count, census.known.length)

/** The same for several groups, without the actors that have ended. */
export function livingIn(groups: Iterable<ActorEntry>): number {
  let count = 0
  for (const group of groups) if (!isOver(group)) count += sizeOf(group)
  return count
}

export const isOver = ({ status }: Pick<ActorEntry, 'status'>): boolean =>
  status.kind === 'stopped' || status.kind === 'dead'

/** For people: the actors of a group that the registry can name, and then the shard itself if it has more. */
export const namesIn = ({ key, census }: ActorEntry): readonly ActorKey[] =>
  census === undefined ? [key] : census.count > census.known.length ? [...census.known, key] : census.known

/** See {@link Actors.unusual}. */
function isUnusual({ status, home, version = 0, unfit, failures, trials, options }: ActorEntry): boolean {
  if (status.kind === 'stopping') return home === null
  if (status.kind !== 'running') return status.kind === 'moving'
  return (
    home === null ||
    version > 0 ||
    unfit !== undefined ||
    !!failures?.cause ||
    (failures !== undefined && options.maxRestarts >= 0) ||
    !!trials?.some(({ lost }) => lost > 0)
  )
}

export class ActorTable extends Map<ActorKey, ActorEntry> implements Actors {
  readonly #boots = new Map<BootId, Occupancy>()
  readonly #alike = new Map<BootId, Map<string, AlikeActors>>()
  readonly #unusual = new Map<ActorKey, ActorEntry>()
  readonly shards: number

  constructor(shards: number, entries: Iterable<ActorEntry> = []) {
    super()
    this.shards = shards
    for (const entry of entries) this.set(entry.key, entry)
  }

  shardOf(actor: ActorKey): ActorKey {
    return shardKey(typeOfActor(actor), shardIndexOf(actor, this.shards))
  }

  groupOf(actor: ActorKey): ActorEntry | undefined {
    return this.get(actor) ?? (isShard(actor) ? undefined : this.get(this.shardOf(actor)))
  }

  servedBy(boot: BootId, actor: ActorKey, epoch: number): ActorEntry | undefined {
    const group = this.groupOf(actor)
    if (group?.home !== boot) return undefined
    return (group.key === actor ? group.epoch === epoch : group.epoch <= epoch) ? group : undefined
  }

  at(boot: BootId): Occupancy {
    return this.#boots.get(boot) ?? new Occupancy()
  }

  alikeAt(boot: BootId): readonly AlikeActors[] {
    return [...(this.#alike.get(boot)?.values() ?? [])]
  }

  unusual(): readonly ActorEntry[] {
    return [...this.#unusual.values()]
  }

  override set(key: ActorKey, entry: ActorEntry): this {
    const before = this.get(key)
    if (
      !before ||
      before.home !== entry.home ||
      before.options !== entry.options ||
      before.version !== entry.version ||
      before.census !== entry.census
    ) {
      if (before) this.#count(before, -1)
      this.#count(entry, 1)
    }
    if (isUnusual(entry)) this.#unusual.set(key, entry)
    else this.#unusual.delete(key)
    return super.set(key, entry)
  }

  override delete(key: ActorKey): boolean {
    const before = this.get(key)
    if (before) this.#count(before, -1)
    this.#unusual.delete(key)
    return super.delete(key)
  }

  override clear(): void {
    this.#boots.clear()
    this.#alike.clear()
    this.#unusual.clear()
    super.clear()
  }

  #count(entry: ActorEntry, by: 1 | -1): void {
    const boot = entry.home
    if (boot === null) return
    const occupancy = this.at(boot)
    const occupant = occupantOf(entry)
    occupancy.count(occupant, { load: by, room: by })
    if (occupancy.load > 0) this.#boots.set(boot, occupancy)
    else this.#boots.delete(boot)
    this.#countAlike(boot, occupant.type, entry, by)
  }

  #countAlike(boot: BootId, type: string, entry: ActorEntry, by: 1 | -1): void {
    const { options, version = 0 } = entry
    const groups = this.#alike.get(boot) ?? new Map<string, AlikeActors>()
    const key = `${type} ${version} ${JSON.stringify(options)}`
    const count = (groups.get(key)?.count ?? 0) + by * sizeOf(entry)
    if (count > 0) groups.set(key, { type, options, version, count })
    else groups.delete(key)
    if (groups.size > 0) this.#alike.set(boot, groups)
    else this.#alike.delete(boot)
  }
}
