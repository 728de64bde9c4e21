// Brings a rescued registry up to date with the journals that remain (ADR 0009). After the end of its copy, journals may
// have been opened, and shards created or moved. The epochs in their records say which are the newest.

import { type BootId, type LogKey, typeOfActor } from '../ids.ts'
import { DEFAULT_REPLICAS, type RecordedLife, type Replica } from '../log-types.ts'
import { UNKNOWN_END } from './recover.ts'
import { freshShard } from './shards.ts'
import type { RegistryTable } from './state.ts'
import type { Segment, ShardEntry } from './types.ts'

export interface FoundJournal {
  readonly key: LogKey
  readonly ordinal: number
  readonly copies: readonly (Replica & { readonly length: number })[]
  /** The number of blocks read, and the actors and epochs in them. Empty if the registry knows the journal's end. */
  readonly length: number
  readonly lives: readonly RecordedLife[]
}

type FoundLife = RecordedLife & { readonly journal: FoundJournal }

/** `standIn`, a boot that ends, takes the place of unknown writers and owners. Its recovery reports their shards. */
export function addFoundJournals(
  table: RegistryTable,
  found: readonly FoundJournal[],
  standIn: BootId,
): void {
  const { shards, journals } = table
  const lives = found
    .flatMap((journal) => journal.lives.map((life) => ({ ...life, journal })))
    .filter(({ actor, epoch }) => epoch >= (shards.of(actor)?.epoch ?? table.droppedEpoch + 1))
  addShards(table, lives)
  const outdated = [...Map.groupBy(lives, ({ actor }) => shards.of(actor)!)].filter(([shard, own]) =>
    own.some((life) => isNews(table, shard, life)),
  )
  if (outdated.length > 0) table.boots.set(standIn, { boot: standIn, store: null, status: 'superseded' })
  for (const [shard, own] of outdated) {
    for (const { journal } of own) {
      const { key, ordinal, length } = journal
      if (journals.has(key)) continue
      const status = { kind: 'closed', length } as const
      journals.set(key, { key, ordinal, boot: standIn, class: shard.options.class, replicas: [], status })
    }
    const epoch = own.reduce((newest, life) => Math.max(newest, life.epoch), 0)
    const segments = [...segmentsOf(table, own), ...shard.segments]
    shards.set(shard.key, { ...shard, epoch, owner: shard.owner ?? standIn, segments })
  }
  for (const journal of found) addReplicas(table, journal)
}

/** A recovery of the shard's owner would not find these records, or would use their epoch again. */
function isNews(table: RegistryTable, shard: ShardEntry, { journal, epoch }: FoundLife): boolean {
  return !table.journals.has(journal.key) || shard.owner === null || epoch > shard.epoch
}

/** No record has options, so an unknown type gets the defaults until one of its hosts is admitted. */
function addShards(table: RegistryTable, lives: readonly FoundLife[]): void {
  const { shards } = table
  for (const [type, own] of Map.groupBy(lives, ({ actor }) => typeOfActor(actor))) {
    if (!shards.types.has(type))
      shards.types.set(type, {
        layout: own.some(({ isHashed }) => isHashed) ? 'hashed' : 'dedicated',
        options: { class: { replicas: DEFAULT_REPLICAS }, labels: {} },
      })
    for (const { actor } of own)
      if (!shards.of(actor)) shards.set(shards.keyOf(actor), freshShard(table, actor)!)
  }
}

/** One segment per epoch and journal, newest first, so the first match for an actor has its newest records. */
function segmentsOf({ journals }: RegistryTable, lives: readonly FoundLife[]): readonly Segment[] {
  const segments = new Map<string, Segment>()
  for (const { journal, epoch } of lives) {
    const { key, ordinal, status } = journals.get(journal.key)!
    const length = status.kind === 'open' ? UNKNOWN_END : status.length
    segments.set(`${key} ${epoch}`, { journal: key, ordinal, epoch, length })
  }
  return [...segments.values()].sort((a, b) => b.epoch - a.epoch || b.ordinal - a.ordinal)
}

/** A journal that has ended may have been copied to other stores since. The replicas of an open one never change. */
function addReplicas({ journals }: RegistryTable, { key, copies }: FoundJournal): void {
  const entry = journals.get(key)
  if (entry === undefined || entry.status.kind === 'open') return
  const isReplica = ({ store }: Replica): boolean => entry.replicas.some((replica) => replica.store === store)
  const most = Math.min(entry.status.length, Math.max(...copies.map(({ length }) => length)))
  const more = copies.filter((copy) => copy.length >= most && !isReplica(copy))
  journals.set(key, {
    ...entry,
    replicas: [...entry.replicas, ...more.map(({ peer, store }) => ({ peer, store }))],
  })
}
