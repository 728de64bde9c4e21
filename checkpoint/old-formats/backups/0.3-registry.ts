// The registry in a backup of 0.1, 0.2 or 0.3. It says which actors exist, and which of their records count.
//
// All three placed *groups* of actors. In 0.1, each actor was a group. 0.2 hashed most names over shards, but an actor could
// leave its shard for an entry of its own. In 0.3, the type decides between the two, as it does today. A group lists its
// *sources*: journals, each with the length at which it was cut, and the epoch under which the group wrote there.

import type { ClassOptions } from '../../../mesh/capabilities.ts'
import {
  type ActorKey,
  type BootId,
  isHashed,
  type LogKey,
  shardKey,
  typeOfActor,
} from '../../../mesh/ids.ts'
import { shardNumberOf } from '../../../mesh/registry/shard-table.ts'
import {
  anything,
  bytes,
  count,
  flag,
  integer,
  list,
  nullable,
  object,
  optional,
  record,
  text,
  tuple,
} from '../../shapes.ts'
import type { OldHead } from './0.3-backup-file.ts'

export type OldRelease = '0.1' | '0.2' | '0.3'

const labels = record(text(), text())
const source = object({ journal: text<LogKey>(), length: count, epoch: count, order: count })
const group = object({
  key: text<ActorKey>(),
  epoch: count,
  options: object({
    class: object({
      replicas: optional(count),
      keepers: optional(count),
      labels: optional(labels),
      peers: optional(list(text())),
    }),
    labels,
    placement: optional(object({ resources: optional(anything), peer: optional(text()) })),
    keyId: optional(text()),
  }),
  /** Up to 0.2. */
  sources: optional(list(source)),
  home: optional(nullable(text<BootId>())),
  incarnation: optional(count),
  init: optional(bytes),
  status: object({ kind: text(), deleted: optional(flag) }),
  /** 0.1: no journal of `home` that was opened before this one is needed. */
  base: optional(count),
  /** 0.3, whose backups have no owners. */
  segments: optional(list(source)),
})
const life = object({ incarnation: count })
const common = object({
  meshId: text<LogKey>(),
  keyId: optional(text()),
  keyChange: optional(object({ from: text() })),
  boots: list(object({ boot: text<BootId>() })),
  journals: list(
    object({ key: text<LogKey>(), boot: text<BootId>(), order: count, status: object({ kind: text() }) }),
  ),
  nextOrder: count,
  lostOrders: list(count),
})
const of02 = object({
  actors: list(group),
  /** The number of shards of a type. 0.1 has the same magic, and lacks this field. */
  shards: optional(integer(1)),
  forgotten: optional(
    object({ names: list(tuple<[ActorKey, { incarnation: number }]>(text(), life)), floor: life }),
  ),
})
const of03 = object({
  shards: list(group),
  shardsPerType: integer(1),
  types: list(tuple<[string, { layout: string }]>(text(), object({ layout: text() }))),
  droppedEpoch: count,
  endedSenders: object({ digests: list(text()), dropped: count }),
})

export type OldGroup = ReturnType<typeof group>
export type OldSource = ReturnType<typeof source>

export const optionsOf = ({ options }: OldGroup): ClassOptions => {
  const { keepers, replicas = keepers ?? 1, labels, peers } = options.class
  return { class: { replicas, ...(labels && { labels }), ...(peers && { peers }) }, labels: options.labels }
}

/** The constructor throws if the registry has a wrong shape. */
export class OldRegistry {
  readonly release: OldRelease
  readonly table: ReturnType<typeof common>
  readonly groups: ReadonlyMap<ActorKey, OldGroup>
  /** Only of 0.3. */
  readonly of03: ReturnType<typeof of03> | undefined
  readonly #shardsPerType: number | undefined
  readonly #lastDeleted: ReadonlyMap<ActorKey, { readonly incarnation: number }>
  /** The highest incarnation of all deleted actors that `#lastDeleted` no longer names. */
  readonly #floor: number
  readonly #lengths: ReadonlyMap<LogKey, number>
  readonly #journals: ReadonlyMap<LogKey, OldRegistry['table']['journals'][number]>
  readonly #sources = new Map<OldGroup, ReadonlyMap<LogKey, readonly OldSource[]>>()

  constructor({ registry, lengths, hasProofs }: OldHead) {
    this.table = common(registry)
    const early = hasProofs ? of02(registry) : undefined
    this.of03 = hasProofs ? undefined : of03(registry)
    this.#shardsPerType = this.of03?.shardsPerType ?? early?.shards
    this.release = this.of03 ? '0.3' : this.#shardsPerType ? '0.2' : '0.1'
    this.groups = new Map((this.of03?.shards ?? early?.actors)?.map((each) => [each.key, each]))
    this.#lastDeleted = new Map(early?.forgotten?.names)
    this.#floor = early?.forgotten?.floor.incarnation ?? 0
    this.#lengths = lengths
    this.#journals = new Map(this.table.journals.map((each) => [each.key, each]))
    for (const { key, sources, segments = sources } of this.groups.values())
      if (segments?.some(({ journal, length }) => length > (lengths.get(journal) ?? 0)))
        throw new Error(`a journal with records of ${key} is missing`)
  }

  /** The actor's own entry, or else its shard, which does not say that the actor exists. */
  groupOf(actor: ActorKey): OldGroup | undefined {
    const own = this.groups.get(actor)
    if (own !== undefined || this.#shardsPerType === undefined) return own
    return this.groups.get(shardKey(typeOfActor(actor), shardNumberOf(actor, this.#shardsPerType)))
  }

  /**
   * The newest source that covers a record in that block. Undefined if the record does not count: it lies beyond the cut, or its
   * owner had been replaced.
   */
  sourceOf(group: OldGroup, journal: LogKey, blockNumber: number, epoch: number): OldSource | undefined {
    let newest: OldSource | undefined
    for (const each of [...(this.#listed(group).get(journal) ?? []), ...this.#ofHome(group, journal)])
      if (blockNumber < each.length && epoch >= each.epoch && each.epoch >= (newest?.epoch ?? 0))
        newest = each
    return newest
  }

  /** Up to 0.2: whether that incarnation was deleted, or a later one has its name. 0.3 has only its tombstones to say so. */
  hasEnded(actor: ActorKey, incarnation: number): boolean {
    if (this.of03) return false
    const group = this.groupOf(actor)
    if (group !== undefined && !isHashed(group.key)) return (group.incarnation ?? 0) > incarnation
    return (this.#lastDeleted.get(actor)?.incarnation ?? (group ? 0 : this.#floor)) >= incarnation
  }

  #listed(group: OldGroup): ReadonlyMap<LogKey, readonly OldSource[]> {
    const listed =
      this.#sources.get(group) ?? Map.groupBy(group.segments ?? group.sources ?? [], ({ journal }) => journal)
    this.#sources.set(group, listed)
    return listed
  }

  /** Up to 0.2, a backup has the registry of the running mesh, which does not list the journals that a home still writes. */
  #ofHome({ home, epoch, base = 0 }: OldGroup, key: LogKey): readonly OldSource[] {
    const journal = this.#journals.get(key)
    if (journal === undefined || journal.boot !== home) return []
    const { order, status } = journal
    const counts = this.release === '0.1' ? order >= base : status.kind === 'open'
    return counts ? [{ journal: key, length: this.#lengths.get(key) ?? 0, epoch, order }] : []
  }
}
