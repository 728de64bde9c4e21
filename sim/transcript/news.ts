// Describes a committed change of the registry in words, as the difference between two states.

import { type ActorKey, nameOfActor, peerOfBoot } from '../../mesh/ids.ts'
import { JournalTable } from '../../mesh/registry/journal-table.ts'
import type { RegistryState, ShardEntry } from '../../mesh/registry/types.ts'
import type { Names } from './names.ts'
import { peersOf } from './wording.ts'

/** An earlier state. The registry's tables change later, but their entries do not. */
export interface Remembered extends Pick<RegistryState, 'boots' | 'journals'> {
  readonly shards: ReadonlyMap<ActorKey, ShardEntry>
}
export const remember = ({ boots, journals, shards }: RegistryState): Remembered => ({
  boots: new Map(boots),
  journals: new JournalTable(journals.values()),
  shards: new Map(shards),
})

export function registryNews(before: Remembered | undefined, after: RegistryState, names: Names): string[] {
  names.learnJournals(after)
  return [
    ...bootNews(before, after, names),
    ...journalNews(before, after, names),
    ...shardNews(before, after, names),
  ]
}

function bootNews(before: Remembered | undefined, after: RegistryState, names: Names): string[] {
  const news: string[] = []
  for (const { boot, status } of after.boots.values()) {
    const old = before?.boots.get(boot)?.status
    if (old === status) continue
    if (status === 'live') news.push(`${names.boot(boot)} is admitted`)
    else news.push(`${names.boot(boot)} is ${status}`)
  }
  return news
}

function journalNews(before: Remembered | undefined, after: RegistryState, names: Names): string[] {
  const news: string[] = []
  for (const { key, boot, status, replicas } of after.journals.values()) {
    const old = before?.journals.get(key)
    if (!old) news.push(`${names.log(key)} is opened by ${names.boot(boot)}, kept by ${peersOf(replicas)}`)
    if (status.kind !== 'open' && old?.status.kind !== status.kind)
      news.push(`${names.log(key)} is ${status.kind} at ${status.length}`)
  }
  for (const key of before?.journals.keys() ?? [])
    if (!after.journals.has(key)) news.push(`${names.log(key)} is retired`)
  return news
}

function shardNews(before: Remembered | undefined, after: RegistryState, names: Names): string[] {
  const news: string[] = []
  for (const shard of after.shards.values()) {
    const old = before?.shards.get(shard.key)
    const name = names.shard(shard.key, after)
    if (old?.epoch !== shard.epoch)
      news.push(`${name} has epoch ${shard.epoch} and ${ownerOf(shard)}${segmentsOf(shard, names)}`)
    else if (old.owner !== shard.owner) news.push(`${name} has ${ownerOf(shard)}`)
    if (shard.status.kind !== (old?.status.kind ?? 'running')) news.push(`${name} is ${statusOf(shard)}`)
    for (const { actor, status } of shard.notices ?? [])
      if (old?.notices?.find((each) => each.actor === actor)?.status !== status)
        news.push(`${nameOfActor(actor)} is ${status}`)
  }
  return news
}

const ownerOf = ({ owner }: ShardEntry): string =>
  owner === null ? 'no owner' : `owner ${peerOfBoot(owner)}`

const segmentsOf = ({ segments }: ShardEntry, names: Names): string =>
  segments.length === 0
    ? ''
    : `, its state in ${segments.map(({ journal, length }) => `${names.log(journal)} below ${length}`).join(', ')}`

const statusOf = ({ status }: ShardEntry): string =>
  status.kind === 'moving' && status.to ? `moving to ${status.to}` : status.kind
