// The registry's actors, and the resources that they use on each boot. The sums are updated with every change, so that
// a command that gives an actor a home knows what is left there, however large the mesh is. So is the list of the few
// actors that regular checks have to look at, and the order of all keys.

import { type ActorKey, type BootId, typeOfActor } from '../ids.ts'
import { Occupancy, type Occupant } from '../placement/occupancy.ts'
import type { ActorEntry, Actors, AlikeActors } from './types.ts'

export const occupantOf = ({ key, options }: ActorEntry): Occupant => ({
  type: typeOfActor(key),
  ...(options.placement ? { placement: options.placement } : {}),
})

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

/** How many of the sorted keys come before the text. */
function placeOf(sorted: readonly string[], text: string): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (sorted[middle]! < text) low = middle + 1
    else high = middle
  }
  return low
}

export class ActorTable extends Map<ActorKey, ActorEntry> implements Actors {
  readonly #boots = new Map<BootId, Occupancy>()
  readonly #alike = new Map<BootId, Map<string, AlikeActors>>()
  readonly #unusual = new Map<ActorKey, ActorEntry>()
  /** Sorted when somebody first asks for the order, and kept so from then on. */
  #sorted: ActorKey[] | undefined

  static of(entries: Iterable<ActorEntry>): ActorTable {
    const table = new ActorTable()
    for (const entry of entries) table.set(entry.key, entry)
    return table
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

  inOrder(prefix: string, after: string | undefined, limit: number): readonly ActorEntry[] {
    this.#sorted ??= [...this.keys()].sort()
    const first = placeOf(this.#sorted, after === undefined || after < prefix ? prefix : `${after}\0`)
    const keys = this.#sorted.slice(first, first + limit).filter((key) => key.startsWith(prefix))
    return keys.map((key) => this.get(key)!)
  }

  override set(key: ActorKey, entry: ActorEntry): this {
    const before = this.get(key)
    if (
      !before ||
      before.home !== entry.home ||
      before.options !== entry.options ||
      before.version !== entry.version
    ) {
      if (before) this.#count(before, -1)
      this.#count(entry, 1)
    }
    if (!before) this.#sorted?.splice(placeOf(this.#sorted, key), 0, key)
    if (isUnusual(entry)) this.#unusual.set(key, entry)
    else this.#unusual.delete(key)
    return super.set(key, entry)
  }

  override delete(key: ActorKey): boolean {
    const before = this.get(key)
    if (before) {
      this.#count(before, -1)
      this.#sorted?.splice(placeOf(this.#sorted, key), 1)
    }
    this.#unusual.delete(key)
    return super.delete(key)
  }

  override clear(): void {
    this.#boots.clear()
    this.#alike.clear()
    this.#unusual.clear()
    this.#sorted = undefined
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

  #countAlike(boot: BootId, type: string, { options, version = 0 }: ActorEntry, by: 1 | -1): void {
    const groups = this.#alike.get(boot) ?? new Map<string, AlikeActors>()
    const key = `${type} ${version} ${JSON.stringify(options)}`
    const count = (groups.get(key)?.count ?? 0) + by
    if (count > 0) groups.set(key, { type, options, version, count })
    else groups.delete(key)
    if (groups.size > 0) this.#alike.set(boot, groups)
    else this.#alike.delete(boot)
  }
}
