// How a type that has actors gets, changes or loses its placement key (placement-keys.ts). Every name then belongs to another shard, and
// its records lie in the segments of its former one. So each new shard *inherits* the segments of all former shards. The head
// takes these steps, which all follow from the registry:
//
//     begin     Notes the next ordinal. The hosts roll their journals, and copy the type's actors out of all older ones.
//     pause     Nothing older is listed. All shards are drained, are handed over, and get no owner. Calls wait.
//     switch    No shard has an owner. The key is in force, and the shards begin one common epoch above all former ones.
//     resume    The pause takes too long, or its reason is gone. The shards get owners again, and are unchanged.
//     cancel    The classes have the old key again, or are gone.
//
// The union of the segments still gives each name its newest record: its epochs rise, whatever its shard is, and a lookup takes
// the highest. The danger is a name that has ended. Suppose that shard 1 has dropped the tombstone of Ada, after it has left
// journal 7 with her last state. Shard 2 still lists journal 7. In the union, Ada would be alive again.
//
// Segments that name their former shard would save the copy, but every reader of segments would have to know all former keys.
//
// - [rekeying-keeps-tombstones] From `begin` on, no tombstone of the type is dropped. A host that has not heard of `begin` has
//   no segment in a later journal.
// - [switch-needs-new-journals] At the switch, all segments are in journals that were opened after `begin`. So each name that
//   has a record in any of them has its newest one in a listed segment. A loss of records voids that, so `begin` is repeated.
// - [switch-needs-no-owner] At the switch, no shard of the type has an owner. Otherwise a name would have two.
// - [switch-needs-able-hosts] Each new shard needs the newest class version of all former ones. So the key waits while a host has
//   an older class. Otherwise all actors would depend on the first host of a deployment, or have no host if that one is down.
// - [inherited-segments-are-unsorted] What was found out about an inherited segment by shard is void: its due times, its
//   tallies, and which shards have actors in it. So a new shard's count is an estimate, until its owner has counted the names.

import { capabilityAt, type KnownType, versionAt } from '../capabilities.ts'
import { type ActorKey, shardKey, typeOfActor } from '../ids.ts'
import { sameClass } from './class.ts'
import { liveHostsOf, possibleHostsOf, shardsOfType } from './migrations.ts'
import { livingIn, MAX_NOTICES, neededVersion } from './shard-table.ts'
import type { RegistryTable } from './state.ts'
import type { CommandOf, CommandResult, JournalEntry, RegistryState, Segment, ShardEntry } from './types.ts'

/** The first mesh version with placement keys. */
export const KEYS_SINCE = 2

export type RekeyStep = CommandOf<'rekey'>['step']

const done: CommandResult = { ok: true }

/** The separator on which the classes of the live hosts agree, which is undefined for no key. Null if they do not agree. */
export function wantedSeparator(state: RegistryState, type: string): string | undefined | null {
  if (state.shards.types.get(type)?.layout !== 'hashed') return undefined
  const wanted = new Set(liveHostsOf(state, type).map((host) => capabilityAt(host, type)?.keySeparator))
  return wanted.size === 1 ? [...wanted][0] : null
}

/** Whether a live host could not own one of the type's shards, because its class is too old [switch-needs-able-hosts]. */
export function hasOlderHost(state: RegistryState, type: string): boolean {
  const needed = shardsOfType(state, type).reduce((most, shard) => Math.max(most, neededVersion(shard)), 0)
  return liveHostsOf(state, type).some((host) => versionAt(host, type) < needed)
}

/** Whether the calls of the type wait, because its key is about to change. */
export const isPausedForKey = ({ shards }: RegistryState, key: ActorKey): boolean =>
  shards.types.get(typeOfActor(key))?.rekeying?.isPaused === true

/** Whether the shard gets no next owner. An unused one still does, because a running call may need it. It then moves at once. */
export const awaitsSwitch = (state: RegistryState, { key, owner, segments }: ShardEntry): boolean =>
  isPausedForKey(state, key) && (owner !== null || segments.length > 0)

/** [rekeying-keeps-tombstones] */
export const keepsTombstones = ({ shards }: RegistryState, key: ActorKey): boolean =>
  shards.types.get(typeOfActor(key))?.rekeying !== undefined

/** Whether the epoch is from before the type's key last changed. */
export const isOfFormerKey = ({ shards }: RegistryState, key: ActorKey, epoch: number): boolean =>
  epoch < (shards.types.get(typeOfActor(key))?.firstEpoch ?? 0)

/** Rises with each change of a key in the mesh. A peer with a lower number sorts names into other shards. */
export const lastSwitchIn = ({ shards }: RegistryState): number =>
  shards.types.values().reduce((last, { firstEpoch = 0 }) => Math.max(last, firstEpoch), 0)

/** The types whose actors have to leave the journal [switch-needs-new-journals]. */
export const typesLeaving = ({ shards }: RegistryState, { key, ordinal }: JournalEntry): readonly string[] =>
  [...shards.types].flatMap(([type, { rekeying }]) =>
    rekeying && ordinal < rekeying.below && shards.isListed(key, type) ? type : [],
  )

const mayGetRecords = ({ options, rekeying }: KnownType, journal: JournalEntry): boolean =>
  rekeying !== undefined &&
  journal.status.kind === 'open' &&
  journal.ordinal < rekeying.below &&
  sameClass(journal.class, options.class)

/** Whether the journal has to be rolled, because it is too old for a type that changes its key. */
export const isBeforeRekeying = ({ shards }: RegistryState, journal: JournalEntry): boolean =>
  shards.types.values().some((known) => mayGetRecords(known, journal))

const lossesOf = ({ resets = 0 }: KnownType, shards: readonly ShardEntry[]): number =>
  shards.reduce((sum, { losses = 0 }) => sum + losses, resets)

/** The step that is due for the type; undefined while it waits, or has the key of its classes. */
export function dueStep(state: RegistryState, type: string): RekeyStep | undefined {
  const known = state.shards.types.get(type)
  if (state.version < KEYS_SINCE || known === undefined) return undefined
  const { rekeying } = known
  const wanted = wantedSeparator(state, type)
  if (wanted === known.keySeparator || possibleHostsOf(state, type).length === 0) return rekeying && 'cancel'
  // A downgrade goes shard by shard, and the switch would mix their versions.
  if (wanted === null || known.downgradeTo !== undefined) return rekeying?.isPaused && 'resume'
  if (hasOlderHost(state, type)) return rekeying?.isPaused && 'resume' // [switch-needs-able-hosts]
  const shards = shardsOfType(state, type)
  if (shards.length === 0) return 'switch'
  if (rekeying?.losses !== lossesOf(known, shards)) return 'begin'
  const isOld = ({ ordinal }: Segment): boolean => ordinal < rekeying.below
  if (shards.some(({ segments }) => segments.some(isOld))) return rekeying.isPaused && 'resume' // [switch-needs-new-journals]
  if (rekeying.isPaused) return shards.every(({ owner }) => owner === null) ? 'switch' : undefined // [switch-needs-no-owner]
  return state.journals.recent().some((journal) => mayGetRecords(known, journal)) ? undefined : 'pause'
}

export function rekey(table: RegistryTable, { type, step }: CommandOf<'rekey'>): CommandResult {
  const { types } = table.shards
  const known = types.get(type)
  if (known === undefined || (step !== 'resume' && step !== dueStep(table, type))) return done
  const { rekeying, ...rest } = known
  const shards = shardsOfType(table, type)
  if (step === 'switch') switchKey(table, type)
  else if (step === 'begin')
    types.set(type, { ...rest, rekeying: { below: table.nextOrdinal, losses: lossesOf(known, shards) } })
  else if (step === 'cancel' || rekeying === undefined) types.set(type, rest)
  else {
    const { isPaused: _, ...going } = rekeying
    types.set(type, { ...rest, rekeying: step === 'pause' ? { ...going, isPaused: true } : going })
  }
  for (const shard of step === 'pause' ? shards : [])
    if (shard.owner !== null) table.shards.set(shard.key, { ...shard, status: { kind: 'moving' } })
  return done
}

export function drained(table: RegistryTable, { boot, shards }: CommandOf<'drained'>): CommandResult {
  for (const { shard: key, epoch } of shards) {
    const shard = table.shards.servedBy(boot, key, epoch)
    if (shard?.status.kind === 'moving')
      table.shards.set(shard.key, { ...shard, status: { ...shard.status, isDrained: true } })
  }
  return done
}

/** Puts the key of the type's classes in force. That step has to be due. */
export function switchKey(table: RegistryTable, type: string): void {
  const { shards } = table
  const separator = wantedSeparator(table, type) ?? undefined
  const { rekeying: _, keySeparator: __, shards: ___, ...known } = shards.types.get(type)!
  const former = shardsOfType(table, type)
  const highest = (of: (shard: ShardEntry) => number | undefined): number =>
    former.reduce((most, shard) => Math.max(most, of(shard) ?? 0), 0)
  const epoch =
    Math.max(
      table.droppedEpoch,
      highest(({ epoch }) => epoch),
    ) + 1
  table.droppedEpoch = epoch // [epoch-never-repeats]
  shards.types.set(type, {
    ...known,
    ...(separator !== undefined && { keySeparator: separator }),
    firstEpoch: epoch,
  })
  for (const { key } of former) shards.delete(key)
  const segments = unionOf(former)
  if (segments.length === 0) return

  const living = livingIn(former)
  // Readers compare these counts with earlier ones, so none may fall for any name.
  const counts = (['recoveries', 'crashes', 'losses'] as const)
    .map((name) => [name, highest((shard) => shard[name])] as const)
    .filter(([, count]) => count > 0)
  const version = highest(neededVersion)
  const byShard = <Item extends { readonly actor: ActorKey }>(items: readonly Item[]) =>
    Map.groupBy(items, ({ actor }) => shards.keyOf(actor))
  const notices = byShard(former.flatMap((shard) => shard.notices ?? []))
  const poisonChecks = byShard(former.flatMap((shard) => shard.poisonChecks ?? []))
  for (let number = 0; number < shards.perType; number++) {
    const key = shardKey(type, number)
    const estimate = Math.floor((living + number) / shards.perType) // These add up to `living`.
    shards.set(key, {
      key,
      options: known.options,
      epoch,
      owner: null,
      segments,
      census: { count: estimate, tallies: [], estimate }, // [inherited-segments-are-unsorted]
      restarts: highest(({ restarts }) => restarts),
      ...Object.fromEntries(counts),
      ...(version > 0 && { version }),
      ...(notices.has(key) && { notices: notices.get(key)!.slice(-MAX_NOTICES) }),
      ...(poisonChecks.has(key) && { poisonChecks: poisonChecks.get(key) }),
      status: { kind: 'running' },
    })
  }
}

/** One segment for each journal and epoch, newest first. A shorter one would show an actor in an older state. */
function unionOf(shards: readonly ShardEntry[]): readonly Segment[] {
  const longest = new Map<string, Segment>()
  for (const { journal, length, epoch, ordinal } of shards.flatMap(({ segments }) => segments)) {
    const place = `${ordinal} ${epoch}`
    if (length > (longest.get(place)?.length ?? 0)) longest.set(place, { journal, length, epoch, ordinal })
  }
  return [...longest.values()].sort((a, b) => b.epoch - a.epoch || b.ordinal - a.ordinal)
}

/** Replaces the estimates. The creations and deletions that were counted since the switch stay. */
export function recounted(
  table: RegistryTable,
  { firstEpoch, shards }: CommandOf<'recounted'>,
): CommandResult {
  for (const { shard: key, count } of shards) {
    const shard = table.shards.get(key)
    const isCurrent = table.shards.types.get(typeOfActor(key))?.firstEpoch === firstEpoch
    if (!isCurrent || shard?.census?.estimate === undefined) continue
    const { estimate, ...census } = shard.census
    table.shards.set(key, { ...shard, census: { ...census, count: census.count - estimate + count } })
  }
  return done
}
