// Which boots can own a shard.

import { versionAt } from '../capabilities.ts'
import { type BootId, typeOfActor } from '../ids.ts'
import { hasLabels } from '../placement/candidates.ts'
import { hasRoom } from '../placement/fit.ts'
import { Occupancy } from '../placement/occupancy.ts'
import { followOwner } from './migrations.ts'
import { awaitsSwitch, isPausedForKey } from './rekeying.ts'
import { neededVersion, occupantOf } from './shard-table.ts'
import type { RegistryTable } from './state.ts'
import type { PeerEntry, RegistryState, ShardEntry } from './types.ts'

/** The peer of that boot, if it is admitted, neither recovered nor replaced nor leaving, and runs actors. */
function ablePeer(state: RegistryState, boot: BootId): PeerEntry | undefined {
  if (state.boots.get(boot)?.status !== 'live') return undefined
  for (const peer of state.peers.values())
    if (peer.boot === boot) return !peer.leaving && peer.canHost ? peer : undefined
  return undefined
}

/**
 * Whether the shard, which holds no resources there yet, may live on that boot [registry-checks-placement],
 * [owner-can-read-state].
 */
export function canMoveIn(state: RegistryState, boot: BootId, shard: ShardEntry): boolean {
  if (!hasClassFor(state, boot, shard) || awaitsSwitch(state, shard)) return false
  const peer = ablePeer(state, boot)!
  if (state.oldRules?.mayOwn(state, peer, shard) === false) return false
  return hasRoom(occupantOf(shard), peer.resources, state.shards.at(boot))
}

function hasClassFor(state: RegistryState, boot: BootId, shard: ShardEntry): boolean {
  const peer = ablePeer(state, boot)
  const type = typeOfActor(shard.key)
  if (peer === undefined || !peer.types.includes(type)) return false
  return versionAt(peer, type) >= neededVersion(shard)
}

/** Whether the shard has no owner only because other actors hold the resources that it needs. */
export function awaitsRoom(state: RegistryState, shard: ShardEntry): boolean {
  const occupant = occupantOf(shard)
  if (shard.owner !== null || occupant.placement?.resources === undefined) return false
  const largeEnough = [...state.peers.values()].filter(
    ({ boot, labels, resources }) =>
      hasClassFor(state, boot, shard) &&
      hasLabels(labels, shard.options.labels) &&
      hasRoom(occupant, resources, new Occupancy()),
  )
  return largeEnough.length > 0 && !largeEnough.some(({ boot }) => canMoveIn(state, boot, shard))
}

/** The shard's owner has too old a class for the shard's state version [owner-can-read-state]. */
export function isMisplaced(state: RegistryState, { key, owner, version = 0 }: ShardEntry): boolean {
  const peer = owner === null || version === 0 ? undefined : ablePeer(state, owner)
  return peer !== undefined && versionAt(peer, typeOfActor(key)) < version
}

/** Enters the shard with that owner, if it may live there; otherwise without one, so that it waits for another. */
export function moveIn(
  table: RegistryTable,
  shard: ShardEntry,
  owner: BootId | null | undefined,
): ShardEntry {
  const isTaken = owner && canMoveIn(table, owner, shard)
  const next = isTaken ? ownedBy(table, shard, owner) : shard
  table.shards.set(shard.key, next)
  if (isTaken) followOwner(table, typeOfActor(shard.key), ablePeer(table, owner)!)
  return next
}

function ownedBy(state: RegistryState, shard: ShardEntry, owner: BootId): ShardEntry {
  // Reuse the boot entry's string, so that each shard does not retain its own copy.
  if (shard.segments.length > 0) return { ...shard, owner: state.boots.get(owner)!.boot }
  // The shard's first record will have the owner's class version [owner-can-read-state].
  const { version: _, ...fresh } = shard
  const version = versionAt(ablePeer(state, owner)!, typeOfActor(shard.key))
  const status = isPausedForKey(state, shard.key) ? ({ kind: 'moving' } as const) : shard.status
  return { ...fresh, owner, status, ...(version > 0 && { version }) }
}

export const needsOwner = ({ owner }: ShardEntry): boolean => owner === null
