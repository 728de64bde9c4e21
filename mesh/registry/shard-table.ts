// The registry's shards, and the resources that they use on each boot. The sums are updated with every change, so that
// a command that gives a shard an owner knows what is left there, however large the mesh is. So is the list of the few
// shards that regular checks have to look at.

import type { KnownType } from '../capabilities.ts'
import { type ActorKey, type BootId, isHashed, type LogKey, shardKey, typeOfActor } from '../ids.ts'
import { hash53 } from '../placement/hash.ts'
import { Occupancy, type Occupant } from '../placement/occupancy.ts'
import { placementKeyOf } from './placement-keys.ts'
import { addCount, difference } from './segment-lists.ts'
import type { AlikeActors, Segment, ShardEntry, Shards } from './types.ts'

/** A broken release can make every actor fail. A few notices per shard are enough. */
export const MAX_NOTICES = 16

export function occupantOf(shard: ShardEntry): Occupant {
  const { key, options, vacancy, census, busyThreads = 0 } = shard
  const { placement, isolated } = options
  const type = typeOfActor(key)
  if (vacancy) return { type } // [vacant-shard-holds-nothing]
  // Reads create no actor, and so no census, but they run in workers too.
  const hasWorkers = isolated && (census === undefined || busyThreads + sizeOf(shard) > 0)
  return { type, ...(placement && { placement }), ...(hasWorkers && { busyThreads }) }
}

export const shardNumberOf = (actor: ActorKey, shards: number, keySeparator?: string): number =>
  hash53(keySeparator === undefined ? actor : placementKeyOf(actor, keySeparator)) % shards

/** The lowest version of the class that can read the shard's states. Without an owner and segments, it has none. */
export const neededVersion = ({ owner, segments, version = 0 }: ShardEntry): number =>
  owner === null && segments.length === 0 ? 0 : version

/** About how many actors the shard has. */
export const sizeOf = ({ key, census, vacancy }: ShardEntry): number =>
  isHashed(key) ? Math.max(0, census?.count ?? 0) : Number(vacancy === undefined)

/** The same for several shards. */
export function livingIn(shards: Iterable<ShardEntry>): number {
  let count = 0
  for (const shard of shards) count += sizeOf(shard)
  return count
}

/** See {@link Shards.unusual}. */
const isUnusual = ({ status, owner, version = 0, notices, poisonChecks }: ShardEntry): boolean =>
  status.kind === 'moving' ||
  owner === null ||
  version > 0 ||
  notices !== undefined ||
  !!poisonChecks?.some(({ lost }) => lost > 0)

/** A shard's part in {@link ShardTable.checksum}. Peers of different releases compare that, so it never changes. */
const checksumOf = ({ key, epoch, owner }: ShardEntry): number => hash53(`${key} ${epoch} ${owner}`) % 2 ** 32

export class ShardTable extends Map<ActorKey, ShardEntry> implements Shards {
  readonly #boots = new Map<BootId, Occupancy>()
  readonly #alike = new Map<BootId, Map<string, AlikeActors>>()
  readonly #unusual = new Map<ActorKey, ShardEntry>()
  /** The keys of each type's hashed shards. Each call looks one up, and a new string would have to be hashed. */
  readonly #keys = new Map<string, ActorKey[]>()
  /** By type, the number of segments in each journal. Made on first use, which a candidate's copy may never see. */
  #listed: Map<string, Map<LogKey, number>> | undefined
  #checksum = 0
  readonly perType: number
  readonly types: Map<string, KnownType>

  constructor(
    perType: number,
    entries: Iterable<ShardEntry> = [],
    types: Iterable<readonly [string, KnownType]> = [],
  ) {
    super()
    this.perType = perType
    this.types = new Map(types)
    for (const entry of entries) this.set(entry.key, entry)
  }

  /** Of the owners and epochs of all shards, in any order. */
  get checksum(): number {
    return this.#checksum >>> 0
  }

  keyOf(actor: ActorKey): ActorKey {
    const type = typeOfActor(actor)
    const known = this.types.get(type)
    if (isHashed(actor) || known?.layout !== 'hashed') return actor
    const keys = this.#keys.get(type) ?? this.#keys.set(type, []).get(type)!
    const number = shardNumberOf(actor, known.shards ?? this.perType, known.keySeparator)
    keys[number] ??= shardKey(type, number)
    return keys[number]
  }

  of(actor: ActorKey): ShardEntry | undefined {
    return this.get(this.keyOf(actor))
  }

  servedBy(boot: BootId, actor: ActorKey, epoch: number): ShardEntry | undefined {
    const shard = this.of(actor)
    return shard?.owner === boot && shard.epoch === epoch ? shard : undefined
  }

  /** Takes over the counts of the table that it replaces, which is cheaper than counting if most lists are the same. */
  succeed(former: ShardTable | undefined): this {
    if (former === undefined || former.#listed === undefined) return this
    this.#listed = former.#listed
    former.#listed = undefined
    for (const key of new Set([...former.keys(), ...this.keys()]))
      this.#list(key, former.get(key)?.segments ?? [], this.get(key)?.segments ?? [])
    return this
  }

  isListed(journal: LogKey, type?: string): boolean {
    if (type !== undefined) return this.#listings().get(type)?.has(journal) === true
    for (const counts of this.#listings().values()) if (counts.has(journal)) return true
    return false
  }

  typesIn(journals: readonly LogKey[]): readonly string[] {
    return [...this.types.keys()].filter((type) => journals.some((journal) => this.isListed(journal, type)))
  }

  at(boot: BootId): Occupancy {
    return this.#boots.get(boot) ?? new Occupancy()
  }

  alikeAt(boot: BootId): readonly AlikeActors[] {
    return [...(this.#alike.get(boot)?.values() ?? [])]
  }

  unusual(): readonly ShardEntry[] {
    return [...this.#unusual.values()]
  }

  /** Records of the shard are lost, or dropped without tombstones. */
  reset(shard: ActorKey): void {
    const known = this.types.get(typeOfActor(shard))
    if (known) this.types.set(typeOfActor(shard), { ...known, resets: (known.resets ?? 0) + 1 })
  }

  override set(key: ActorKey, entry: ShardEntry): this {
    const before = this.get(key)
    if (
      !before ||
      before.owner !== entry.owner ||
      before.options !== entry.options ||
      before.version !== entry.version ||
      before.vacancy !== entry.vacancy ||
      before.census !== entry.census ||
      before.busyThreads !== entry.busyThreads
    ) {
      if (before) this.#count(before, -1)
      this.#count(entry, 1)
    }
    if (before?.owner !== entry.owner || before.epoch !== entry.epoch)
      this.#checksum ^= (before ? checksumOf(before) : 0) ^ checksumOf(entry)
    this.#list(key, before?.segments ?? [], entry.segments)
    if (isUnusual(entry)) this.#unusual.set(key, entry)
    else this.#unusual.delete(key)
    return super.set(key, entry)
  }

  override delete(key: ActorKey): boolean {
    const before = this.get(key)
    if (before) this.#count(before, -1)
    if (before) this.#checksum ^= checksumOf(before)
    this.#list(key, before?.segments ?? [], [])
    this.#unusual.delete(key)
    return super.delete(key)
  }

  override clear(): void {
    this.#boots.clear()
    this.#alike.clear()
    this.#unusual.clear()
    this.#listed = undefined
    this.#checksum = 0
    super.clear()
  }

  #listings(): ReadonlyMap<string, ReadonlyMap<LogKey, number>> {
    if (this.#listed !== undefined) return this.#listed
    this.#listed = new Map()
    for (const { key, segments } of this.values()) this.#list(key, [], segments)
    return this.#listed
  }

  #list(shard: ActorKey, before: readonly Segment[], after: readonly Segment[]): void {
    if (this.#listed === undefined || before === after) return
    const type = typeOfActor(shard)
    const counts = this.#listed.get(type) ?? this.#listed.set(type, new Map()).get(type)!
    const { added, removed } = difference(before, after)
    for (const { journal } of added) addCount(counts, journal, 1)
    for (const { journal } of removed) addCount(counts, journal, -1)
  }

  #count(entry: ShardEntry, by: 1 | -1): void {
    const boot = entry.owner
    if (boot === null) return
    const occupancy = this.at(boot)
    const occupant = occupantOf(entry)
    occupancy.count(occupant, { load: by, room: by })
    if (occupancy.load > 0) this.#boots.set(boot, occupancy)
    else this.#boots.delete(boot)
    this.#countAlike(boot, occupant.type, entry, by)
  }

  #countAlike(boot: BootId, type: string, entry: ShardEntry, by: 1 | -1): void {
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
