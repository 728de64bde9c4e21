// Brings a rescued registry up to date with the journals that remain (ADR 0049). After the end of its copy, journals may
// have been opened, and actors created or moved. The epochs in their records say which are the newest.

import { isDaemon } from '../abilities.ts'
import { type ActorKey, type BootId, type LogKey, nameOfActor, peerId, typeOfActor } from '../ids.ts'
import { DEFAULT_KEEPERS, type Keeper, type RecordedLife } from '../log-types.ts'
import { isReplaced, nextEpoch, raiseNext } from './life-numbers.ts'
import { UNKNOWN_END } from './recover.ts'
import { withMore } from './shards.ts'
import type { RegistryTable } from './state.ts'
import type { ActorEntry, GroupOptions, Source } from './types.ts'

export interface FoundJournal {
  readonly key: LogKey
  readonly order: number
  readonly copies: readonly (Keeper & { readonly length: number })[]
  /** The blocks that were read, and whose records they have. None if the registry knows all about the journal. */
  readonly length: number
  readonly lives: readonly RecordedLife[]
}

type FoundLife = RecordedLife & { readonly journal: FoundJournal }

/** `standIn`, a boot that ends, takes the place of unknown writers and homes. Its recovery reports their actors. */
export function addFoundJournals(
  table: RegistryTable,
  found: readonly FoundJournal[],
  standIn: BootId,
): void {
  const { actors, journals } = table
  const lives = found
    .flatMap((journal) => journal.lives.map((life) => ({ ...life, journal })))
    .filter(
      ({ actor, incarnation, epoch }) =>
        !isReplaced(table, actor, incarnation) && epoch >= (actors.groupOf(actor)?.epoch ?? 0),
    )
  addGroups(table, lives)
  const outdated = [...Map.groupBy(lives, ({ actor }) => actors.groupOf(actor)!)].filter(([group, own]) =>
    own.some((life) => isNews(table, group, life)),
  )
  if (outdated.length > 0) table.boots.set(standIn, { boot: standIn, store: null, status: 'superseded' })
  for (const [group, own] of outdated) {
    for (const { journal } of own) {
      const { key, order, length } = journal
      if (journals.has(key)) continue
      const status = { kind: 'closed', length } as const
      journals.set(key, { key, order, boot: standIn, class: group.options.class, keepers: [], status })
    }
    const next = { ...withLives(group, own), home: group.home ?? standIn }
    actors.set(group.key, { ...next, sources: [...sourcesOf(table, own), ...group.sources] })
    if (group.census) for (const life of own) raiseNext(table, life)
  }
  for (const journal of found) addKeepers(table, journal)
}

/** A recovery of the group's home would not find that life, or would use its epoch again. */
function isNews(table: RegistryTable, group: ActorEntry, { journal, epoch }: FoundLife): boolean {
  return !table.journals.has(journal.key) || group.home === null || epoch >= nextEpoch(table, group)
}

/** Gives each name a group. No record has options, so they are those of another group of its type, or the defaults. */
function addGroups(table: RegistryTable, lives: readonly FoundLife[]): void {
  const { actors, peers, keyId } = table
  const groups = Map.groupBy(actors.values(), ({ key }) => typeOfActor(key))
  for (const [type, own] of Map.groupBy(lives, ({ actor }) => typeOfActor(actor))) {
    const alike = groups.get(type) ?? []
    const shard = alike.find(({ census }) => census)
    const isSharded = shard !== undefined || own.some(({ isBornInShard }) => isBornInShard)
    const areDaemons = !isSharded && peers.values().some((peer) => isDaemon(peer, type))
    const options: GroupOptions = {
      ...((shard ?? alike[0])?.options ?? {
        maxRestarts: -1,
        class: { keepers: DEFAULT_KEEPERS },
        labels: {},
      }),
      ...(keyId !== undefined && { keyId }),
    }
    for (const { actor } of own) {
      if (actors.groupOf(actor)) continue
      const key = isSharded ? actors.shardOf(actor) : actor
      actors.set(key, {
        ...emptyGroup(key, areDaemons ? pinned(options, actor) : options),
        ...(isSharded && { census: { count: 0, known: [], births: [] } }),
      })
    }
  }
}

const pinned = (options: GroupOptions, daemon: ActorKey): GroupOptions => ({
  ...options,
  placement: { ...options.placement, peer: peerId(nameOfActor(daemon)) },
})

const emptyGroup = (key: ActorKey, options: GroupOptions): ActorEntry => ({
  key,
  options,
  incarnation: 1,
  epoch: 1,
  init: new Uint8Array(),
  home: null,
  sources: [],
  restarts: 0,
  status: { kind: 'running' },
})

function withLives(group: ActorEntry, lives: readonly FoundLife[]): ActorEntry {
  const { incarnation, epoch } = lives.reduce((newest, life) => (life.epoch > newest.epoch ? life : newest))
  if (group.census) {
    const deleted = new Set(lives.flatMap(({ actor, isTombstone }) => (isTombstone ? actor : [])))
    const names = lives.flatMap(({ actor }) => (deleted.has(actor) ? [] : actor))
    return { ...group, epoch, census: withMore(group.census, 0, names) }
  }
  if (incarnation === group.incarnation) return { ...group, epoch }
  return { ...emptyGroup(group.key, group.options), incarnation, epoch }
}

/** One for each epoch in each journal. Then the first source that has a name has its newest life. */
function sourcesOf({ journals }: RegistryTable, lives: readonly FoundLife[]): readonly Source[] {
  const sources = new Map<string, Source>()
  for (const { journal, epoch } of lives) {
    const { key, order, status } = journals.get(journal.key)!
    const length = status.kind === 'open' ? UNKNOWN_END : status.length
    sources.set(`${key} ${epoch}`, { journal: key, order, epoch, length })
  }
  return [...sources.values()].sort((a, b) => b.epoch - a.epoch || b.order - a.order)
}

/** A journal that has ended may have been copied to other stores since. The keepers of an open one never change. */
function addKeepers({ journals }: RegistryTable, { key, copies }: FoundJournal): void {
  const entry = journals.get(key)
  if (entry === undefined || entry.status.kind === 'open') return
  const isKeeper = ({ store }: Keeper): boolean => entry.keepers.some((keeper) => keeper.store === store)
  const most = Math.min(entry.status.length, Math.max(...copies.map(({ length }) => length)))
  const more = copies.filter((copy) => copy.length >= most && !isKeeper(copy))
  journals.set(key, {
    ...entry,
    keepers: [...entry.keepers, ...more.map(({ peer, store }) => ({ peer, store }))],
  })
}
