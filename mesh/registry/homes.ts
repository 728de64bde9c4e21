// Which boots can be an actor's home, and what remains of an actor that has ended.

import { versionAt } from '../abilities.ts'
import { type BootId, isShard, typeOfActor } from '../ids.ts'
import { hasKey } from '../placement/candidates.ts'
import { hasRoom } from '../placement/fit.ts'
import { occupantOf } from './actor-table.ts'
import type { RegistryTable } from './state.ts'
import type { ActorEntry, PeerEntry, RegistryState } from './types.ts'

const NO_ARGUMENTS = new Uint8Array()

/** The peer of that boot, if it is admitted, neither recovered nor replaced nor leaving, and runs actors. */
function ablePeer(state: RegistryState, boot: BootId): PeerEntry | undefined {
  if (state.boots.get(boot)?.status !== 'live') return undefined
  for (const peer of state.peers.values())
    if (peer.boot === boot) return !peer.leaving && peer.canHost ? peer : undefined
  return undefined
}

/** The lowest version of the class that can read the actor's state. An actor without home and sources has no state yet. */
export const neededVersion = ({ home, sources, version = 0 }: ActorEntry): number =>
  home === null && sources.length === 0 ? 0 : version

/** Whether the actor, which has no home at the moment, may live on that boot (apply A6, A9). */
function canMoveIn(state: RegistryState, boot: BootId, actor: ActorEntry): boolean {
  const peer = ablePeer(state, boot)
  const pinnedTo = actor.options.placement?.peer
  if (peer === undefined || (pinnedTo !== undefined && pinnedTo !== peer.peer)) return false
  if (!hasKey(peer, actor.options.keyId)) return false
  if (versionAt(peer, typeOfActor(actor.key)) < neededVersion(actor)) return false
  return hasRoom(occupantOf(actor), peer.resources, state.actors.at(boot))
}

/** Its home cannot read its state, which the registry did not know before (apply A9). */
export function isMisplaced(state: RegistryState, { key, home, unfit, version = 0 }: ActorEntry): boolean {
  if (home === null || (version === 0 && unfit === undefined)) return false
  const peer = ablePeer(state, home)
  return unfit?.includes(home) === true || (peer !== undefined && versionAt(peer, typeOfActor(key)) < version)
}

/** The actor with that home, if it may live there; otherwise without a home, so that it waits for another one. */
export function movedIn(
  state: RegistryTable,
  actor: ActorEntry,
  home: BootId | null | undefined,
): ActorEntry {
  if (!home || !canMoveIn(state, home, actor)) return actor
  // The text in the command is a copy for this actor alone, which would stay in memory.
  if (actor.sources.length > 0)
    return { ...actor, home: state.boots.get(home)!.boot, epoch: epochAt(state, actor, home) }
  // Its first record will have the version of the class there (apply A9).
  const { version: _, ...fresh } = actor
  const version = versionAt(ablePeer(state, home)!, typeOfActor(actor.key))
  return { ...fresh, home, ...(version > 0 && { version }) }
}

/** Beside its shard, an actor writes records that count for the shard too, so it can return there (shards S4). */
function epochAt({ actors }: RegistryState, { key, epoch }: ActorEntry, home: BootId): number {
  const shard = isShard(key) ? undefined : actors.get(actors.shardOf(key))
  return shard?.home === home ? Math.max(epoch, shard.epoch) : epoch
}

/** An actor that ends lacks a home only in a restored mesh (restored N3). */
export const needsHome = ({ home, status }: ActorEntry): boolean =>
  home === null && (status.kind === 'running' || status.kind === 'stopping')

/** A stopped actor; its name is free for a new incarnation. */
export const stoppedActor = (actor: ActorEntry): ActorEntry => overFor(actor, { kind: 'stopped' })

/** An actor that will not come back. */
export const deadActor = (actor: ActorEntry, cause: string): ActorEntry =>
  overFor(actor, { kind: 'dead', cause })

/** Its history is not needed any more. The rest distinguishes it from the next actor with its name. */
function overFor(
  { version: _version, unfit: _unfit, trials: _trials, ...actor }: ActorEntry,
  status: ActorEntry['status'],
): ActorEntry {
  const epoch = actor.epoch + 1
  return { ...actor, init: NO_ARGUMENTS, home: null, epoch, sources: [], status }
}
