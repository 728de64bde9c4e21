// What the registry knows of migrations: for each type, how far the pass over its states has come, and whether
// an operator has asked for an older version. node/modules/queries/migration/migrator.ts makes the pass.
//
// - [downgrade-is-final] Once the pass of a downgrade has ended, the newer class starts no actor of the type. Each shard is
//   handed over with the older version, and from then on an older host can take it, also after a crash.
// - [older-owner-voids-pass] A pass counts only while no shard goes to a host with an older class. Such a host may have run
//   without a shard all along, and now creates actors in the old version.
// - [crash-is-no-roll-forward] A newer host that crashes during a rollback, and is started again as it was, still converts
//   nothing. A newer class on any other peer is a new deployment.

import { type Migration, versionAt } from '../capabilities.ts'
import { type ActorKey, peerOfBoot, typeOfActor } from '../ids.ts'
import { hash53 } from '../placement/hash.ts'
import { livingIn } from './shard-table.ts'
import type { RegistryTable } from './state.ts'
import type { Command, CommandResult, PeerEntry, RegistryState, ShardEntry } from './types.ts'

const done: CommandResult = { ok: true }
const unknown: CommandResult = { ok: false, why: 'unknown-type', detail: 'no host has had its class' }

export function passed(
  table: RegistryTable,
  { type, migration }: Command & { kind: 'passed' },
): CommandResult {
  const known = table.shards.types.get(type)
  if (known === undefined) return unknown
  table.shards.types.set(type, { ...known, migration })
  for (const owner of ownersOf(table, type)) followOwner(table, type, owner) // It may have got its shard a moment ago.
  return done
}

/** [older-owner-voids-pass] */
export function followOwner({ shards }: RegistryTable, type: string, owner: PeerEntry): void {
  const known = shards.types.get(type)
  if (known?.migration === undefined || known.downgradeTo !== undefined) return
  const { migration, ...rest } = known
  if (versionAt(owner, type) < migration.version) shards.types.set(type, rest)
}

export function downgrade(
  table: RegistryTable,
  { type, to }: Command & { kind: 'downgrade' },
): CommandResult {
  const known = table.shards.types.get(type)
  if (known === undefined) return unknown
  const { suspended: _, ...kept } = known
  const { migration: __, downgradeTo, ...rest } = kept
  table.shards.types.set(
    type,
    downgradeTo === to ? kept : { ...rest, ...(to !== undefined && { downgradeTo: to }) },
  )
  endDowngrades(table)
  return done
}

/** With the last newer host, a downgrade is over. */
export function endDowngrades(table: RegistryTable): void {
  for (const [type, { migration: _, downgradeTo: to, ...rest }] of table.shards.types) {
    if (to === undefined || !isDowngraded(table, type, to) || !isRolledBack(table, type, to)) continue
    const peers = possibleHostsOf(table, type).flatMap((host) =>
      versionAt(host, type) > to ? host.peer : [],
    )
    table.shards.types.set(type, peers.length === 0 ? rest : { ...rest, suspended: { to, peers } })
  }
}

/** [crash-is-no-roll-forward]. For a peer that was just admitted. */
export function resumeDowngrades({ shards }: RegistryTable, host: Omit<PeerEntry, 'leaving'>): void {
  for (const [type, { suspended, ...known }] of shards.types) {
    if (suspended === undefined || !host.canHost) continue
    const { migration: _, ...rest } = known
    const { to } = suspended
    const peers = suspended.peers.filter((peer) => peer !== host.peer)
    const hasCrashed = peers.length < suspended.peers.length
    if (versionAt(host, type) > to) shards.types.set(type, hasCrashed ? { ...rest, downgradeTo: to } : known)
    else if (hasCrashed)
      shards.types.set(type, peers.length === 0 ? known : { ...known, suspended: { to, peers } })
  }
}

function isRolledBack(state: RegistryState, type: string, to: number): boolean {
  const hosts = liveHostsOf(state, type)
  return hosts.length > 0 && hosts.every((host) => versionAt(host, type) <= to)
}

export const shardsOfType = ({ shards }: RegistryState, type: string): readonly ShardEntry[] =>
  [...shards.values()].filter(({ key }) => typeOfActor(key) === type)

export const liveHostsOf = ({ peers, boots }: RegistryState, type: string): readonly PeerEntry[] =>
  [...peers.values()].filter(
    ({ canHost, types, boot }) => canHost && types.includes(type) && boots.get(boot)?.status === 'live',
  )

/** The live ones, and those that have crashed, because a process manager starts them again as they were. */
export const possibleHostsOf = ({ peers, boots }: RegistryState, type: string): readonly PeerEntry[] =>
  [...peers.values()].filter(
    ({ canHost, types, boot, leaving }) =>
      canHost && types.includes(type) && (!leaving || boots.get(boot)?.status === 'live'),
  )

/** The hosts with shards of the type, in the order of their IDs. */
export function ownersOf(state: RegistryState, type: string): readonly PeerEntry[] {
  const peers = new Set(shardsOfType(state, type).flatMap(({ owner }) => (owner ? peerOfBoot(owner) : [])))
  return [...peers].sort().flatMap((peer) => state.peers.get(peer) ?? [])
}

/** Undefined while the classes of the owners have different versions, or there is no owner. */
export function agreedVersion(owners: readonly PeerEntry[], type: string): number | undefined {
  const versions = new Set(owners.map((owner) => versionAt(owner, type)))
  return versions.size === 1 ? [...versions][0] : undefined
}

/** Whether a class of that version can own every shard of the type. */
export const isDowngraded = (state: RegistryState, type: string, to: number): boolean =>
  shardsOfType(state, type).every(({ version = 0 }) => version <= to)

export const hasEnded = (migration: Migration | undefined): migration is Migration =>
  migration !== undefined && migration.cursor === undefined

/** The version to which a host with that class has to convert the states; undefined if the type follows its class. */
export function downgradeTarget(
  { shards }: RegistryState,
  type: string,
  version: number,
): number | undefined {
  const to = shards.types.get(type)?.downgradeTo
  return to !== undefined && to < version ? to : undefined
}

/** A newer host that was lost may have left newer states behind, so each change of those hosts needs another pass. */
export function downgradeGoal(state: RegistryState, type: string, to: number): string {
  const newer = liveHostsOf(state, type).filter((host) => versionAt(host, type) > to)
  return `down ${to} ${hash53(`${state.lostOrdinals.length} ${newer.map(({ boot }) => boot).sort()}`)}`
}

/** [downgrade-is-final]: whether no actor of the shard may start at a host with that class. */
export function awaitsOlderClass(state: RegistryState, shard: ShardEntry, version: number): boolean {
  const type = typeOfActor(shard.key)
  const to = downgradeTarget(state, type, version)
  if (to === undefined) return false
  const { migration } = state.shards.types.get(type)!
  return (
    (shard.version ?? 0) <= to || (hasEnded(migration) && migration.goal === downgradeGoal(state, type, to))
  )
}

/** A few odd states are no reason to stop a roll-out, but more than a tenth is. */
export const failsBroadly = (failed: number, tried: number): boolean => failed >= 2 && failed > tried / 10

/** The actors whose states could not be converted, as far as their shards have room to name them. */
export const unfitActors = (
  state: RegistryState,
  type: string,
): readonly { actor: ActorKey; why: string }[] =>
  state.shards
    .unusual()
    .flatMap(({ key, notices = [] }) => (typeOfActor(key) === type ? notices : []))
    .flatMap(({ actor, status, text }) => (status === 'unfit' ? { actor, why: text } : []))

/** How far the states of a type have been brought to the shape of its class. */
export interface MigrationStatus {
  readonly type: string
  /** The version that the states are to have. */
  readonly version: number
  /** True if that is an older one, which `mesh actors migrate --to` has asked for. */
  readonly isDowngrade: boolean
  /**
   * `waiting`: hosts with an older class still have actors of the type. `done`: every state has that version and all fields.
   * `failed`: all have been tried, and some could not be converted.
   */
  readonly phase: 'waiting' | 'running' | 'done' | 'failed'
  /** About how much of the logs was read, from 0 to 1. */
  readonly progress: number
  /** About how many states the pass has looked at, those that it has changed, and those that it could not. */
  readonly read: number
  readonly converted: number
  readonly failed: number
  /** So many have failed that the release is to blame, and not the states. */
  readonly failsBroadly: boolean
  /** Those that have failed, with their reasons: up to 16 of each shard. */
  readonly unfit: readonly { readonly actor: string; readonly why: string }[]
}

/** Undefined for a type without a running host. A release that only adds fields shows once its pass has begun. */
export function migrationOf(state: RegistryState, type: string): MigrationStatus | undefined {
  const { migration: last, downgradeTo } = state.shards.types.get(type) ?? {}
  const shards = shardsOfType(state, type)
  const owners = shards.length > 0 ? ownersOf(state, type) : liveHostsOf(state, type)
  if (owners.length === 0) return undefined
  const isDowngrade = downgradeTo !== undefined
  const version = downgradeTo ?? Math.max(...owners.map((owner) => versionAt(owner, type)))
  const migration = last?.version === version ? last : undefined
  const { progress = 0, read = 0, converted = 0, failed: counted = 0, listed = 0 } = migration ?? {}
  const unfit = unfitActors(state, type)
  const failed = hasEnded(migration) ? counted - listed + unfit.length : Math.max(counted, unfit.length)
  const living = livingIn(shards)
  const isOver = isDowngrade ? isDowngraded(state, type, version) : hasEnded(migration) || living === 0
  let phase: MigrationStatus['phase'] = 'running'
  if (!isDowngrade && shards.length > 0 && agreedVersion(owners, type) === undefined) phase = 'waiting'
  else if (isOver) phase = failed > 0 ? 'failed' : 'done'
  return {
    type,
    version,
    isDowngrade,
    phase,
    progress: isOver ? 1 : progress,
    read,
    converted,
    failed,
    // Calls find unfit states, too, and the pass may not have read any yet.
    failsBroadly: failsBroadly(Math.min(failed, counted), read) || failsBroadly(failed, living),
    unfit,
  }
}

/** For the app's types. The names of the mesh's own begin with `mesh:`. */
export const migrationsIn = (state: RegistryState): readonly MigrationStatus[] =>
  [...state.shards.types.keys()].flatMap((type) =>
    type.startsWith('mesh:') ? [] : (migrationOf(state, type) ?? []),
  )
