// Which boots can own a shard.

import { versionAt } from '../abilities.ts'
import { type BootId, typeOfActor } from '../ids.ts'
import { hasKey } from '../placement/candidates.ts'
import { hasRoom } from '../placement/fit.ts'
import { occupantOf } from './shard-table.ts'
import type { PeerEntry, RegistryState, ShardEntry } from './types.ts'

/** The peer of that boot, if it is admitted, neither recovered nor replaced nor leaving, and runs actors. */
function ablePeer(state: RegistryState, boot: BootId): PeerEntry | undefined {
  if (state.boots.get(boot)?.status !== 'live') return undefined
  for (const peer of state.peers.values())
    if (peer.boot === boot) return !peer.leaving && peer.canHost ? peer : undefined
  return undefined
}

/** The lowest version of the class that can read the shard's states. Without an owner and segments, it has none. */
export const neededVersion = ({ home, sources, version = 0 }: ShardEntry): number =>
  home === null && sources.length === 0 ? 0 : version

/** Whether the shard, which holds no resources there yet, may live on that boot (apply A6, A9). */
export function canMoveIn(state: RegistryState, boot: BootId, shard: ShardEntry): boolean {
  const peer = ablePeer(state, boot)
  const occupant = occupantOf(shard)
  if (peer === undefined || (occupant.placement?.peer ?? peer.peer) !== peer.peer) return false
  if (!peer.types.includes(occupant.type) || !hasKey(peer, shard.options.keyId)) return false
  if (versionAt(peer, occupant.type) < neededVersion(shard)) return false
  return hasRoom(occupant, peer.resources, state.shards.at(boot))
}

/** Its owner cannot read its states, which the registry did not know before (apply A9). */
export function isMisplaced(state: RegistryState, { key, home, version = 0 }: ShardEntry): boolean {
  const peer = home === null || version === 0 ? undefined : ablePeer(state, home)
  return peer !== undefined && versionAt(peer, typeOfActor(key)) < version
}

/** The shard with that owner, if it may live there; otherwise without one, so that it waits for another. */
export function movedIn(
  state: RegistryState,
  shard: ShardEntry,
  home: BootId | null | undefined,
): ShardEntry {
  if (!home || !canMoveIn(state, home, shard)) return shard
  // The text in the command is a copy for this shard alone, which would stay in memory.
  if (shard.sources.length > 0) return { ...shard, home: state.boots.get(home)!.boot }
  // Its first record will have the version of the class there (apply A9).
  const { version: _, ...fresh } = shard
  const version = versionAt(ablePeer(state, home)!, typeOfActor(shard.key))
  return { ...fresh, home, ...(version > 0 && { version }) }
}

export const needsHome = ({ home }: ShardEntry): boolean => home === null
