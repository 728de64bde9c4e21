// The encryption key of a mesh, and its change (ADR 0027). The registry knows keys only by their IDs.
//
// - [peer-has-all-keys] A peer that has keys has all that are in use: the mesh's key, and during a change the old one.
//   Any other is not admitted. So an actor's owner can read all that it needs.
// - [key-change-needs-all] The mesh takes another key only when every peer with keys names it first, and no other
//   change is running. Otherwise a peer that is admitted lacks the mesh's key.
// - [old-key-until-retired] The old key is in use until every journal from before the change is retired. An erasure
//   sees to that. Running peers must also have purged their files, which removes their retained logs, and gives the rows of
//   their indexes the new key.

import { hasKey } from '../placement/candidates.ts'
import { sameClass } from './class.ts'
import { erase, unpurgedPeers } from './erasure.ts'
import type { RegistryTable } from './state.ts'
import type { Command, CommandResult, PeerEntry, RegistryState, ShardEntry } from './types.ts'

const done: CommandResult = { ok: true }
type Of<Kind extends Command['kind']> = Command & { kind: Kind }

/** IDs of the keys without which some data of the mesh cannot be read. */
export const keysInUse = ({ keyId, keyChange }: RegistryState): readonly string[] =>
  [keyId, keyChange?.from].filter((id) => id !== undefined)

/** Why a peer with these keys cannot be admitted; undefined if it can [peer-has-all-keys], [one-mesh-key]. */
export function whyKeysAreWrong(
  state: RegistryState,
  peer: Pick<PeerEntry, 'keyId' | 'previousKeyIds'>,
): string | undefined {
  const { keyId, keyChange, shards } = state
  if (peer.keyId === undefined) return undefined
  if (keyId === undefined)
    return shards.size === 0
      ? undefined
      : 'this mesh has actors that are not encrypted. Start this peer without a key, or found another mesh with one'
  if (!hasKey(peer, keyId))
    return `this mesh is encrypted with another key (id ${keyId}) than the one of this peer (id ${peer.keyId}). Start it with the right key, or without one to keep copies only. To change the key, give the mesh's key as a previous one`
  if (keyChange !== undefined && !hasKey(peer, keyChange.from))
    return `this mesh is changing its key, and still needs the old one (id ${keyChange.from}). Give it as a previous key until "mesh status" says that it can be dropped`
  return undefined
}

export const peersWithKeys = ({ peers }: RegistryState): readonly PeerEntry[] =>
  [...peers.values()].filter(({ keyId }) => keyId !== undefined)

/** The key that the mesh takes now, if there is one [key-change-needs-all]. */
export function nextKey(state: RegistryState): string | undefined {
  if (state.keyId === undefined || state.keyChange !== undefined) return undefined
  const [wanted, ...others] = new Set(peersWithKeys(state).map(({ keyId }) => keyId))
  return others.length === 0 && wanted !== state.keyId ? wanted : undefined
}

/** Whether the journal with that ordinal may have records under the old key. */
const isBeforeChange = ({ keyChange }: RegistryState, { ordinal }: { ordinal: number }): boolean =>
  ordinal < (keyChange?.ordinal ?? 0)

/** The peers that a change of the key waits for. One that is away purges when it returns, and can make its rows again. */
export function peersWithOldFiles(state: RegistryState): readonly PeerEntry[] {
  const unpurged = unpurgedPeers(state)
  return [...state.peers.values()].filter(
    ({ peer, boot }) => unpurged.includes(peer) && state.boots.get(boot)?.status === 'live',
  )
}

/** A change is running, and nothing that the registry names has the old key any more [old-key-until-retired]. */
export const isRewritten = (state: RegistryState): boolean =>
  state.keyChange !== undefined &&
  peersWithOldFiles(state).length === 0 &&
  ![...state.journals.values()].some((journal) => isBeforeChange(state, journal))

/** The shards that a change of the key waits for. */
export function actorsWithOldKey(state: RegistryState): readonly ShardEntry[] {
  const open = [...state.journals.values()].filter(
    (journal) => journal.status.kind === 'open' && isBeforeChange(state, journal),
  )
  return [...state.shards.values()].filter(
    (shard) =>
      shard.segments.some((segment) => isBeforeChange(state, segment)) ||
      open.some((journal) => journal.boot === shard.owner && sameClass(journal.class, shard.options.class)),
  )
}

export function useKey(table: RegistryTable, { keyId }: Of<'useKey'>): CommandResult {
  if (keyId !== nextKey(table)) return done // [key-change-needs-all]
  table.keyChange = { from: table.keyId!, ordinal: table.nextOrdinal }
  table.keyId = keyId
  return erase(table, { at: table.erasure.at, all: true }) // [old-key-until-retired]
}

export function dropKey(table: RegistryTable, { keyId: old }: Of<'dropKey'>): CommandResult {
  if (old !== table.keyChange?.from || !isRewritten(table)) return done // [old-key-until-retired]
  table.keyChange = undefined
  for (const shard of table.shards.values())
    if (shard.options.keyId === old)
      table.shards.set(shard.key, { ...shard, options: { ...shard.options, keyId: table.keyId! } })
  return done
}
