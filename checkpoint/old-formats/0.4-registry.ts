// The rules of the registry that 0.4 had, and later releases lack: keys, daemons, `apartFrom`, and five commands. A log of 0.4
// has to yield the table that 0.4 computed from it. If a command gave a shard another owner, that shard's records would be
// looked for in the wrong journal. The rules of 0.5 are those of 0.6.
//
// Snapshots up to 0.6 do not name their release, so each of them gets these rules. That changes nothing for 0.5 and 0.6,
// because each rule depends on a command or a field that only 0.4 has stored. The rules end with the log: `present` takes
// those fields out of the next snapshot.

import type { Capability, ClassOptions, TypeEntry } from '../../mesh/capabilities.ts'
import { type BootId, nameOfActor, peerId, typeOfActor } from '../../mesh/ids.ts'
import { roleIn } from '../../mesh/registry/access.ts'
import { unpurgedPeers } from '../../mesh/registry/erasure.ts'
import { shardsOfType } from '../../mesh/registry/migrations.ts'
import { HOSTS, isAmong } from '../../mesh/registry/roles.ts'
import type { EncodedRegistry, OldRules, RegistryTable } from '../../mesh/registry/state.ts'
import type {
  Command,
  CommandResult,
  PeerEntry,
  RegistryState,
  ShardEntry,
} from '../../mesh/registry/types.ts'

type RemovedCommand =
  | { readonly kind: 'use' | 'attach' | 'detach' }
  | { readonly kind: 'useKey' | 'dropKey'; readonly keyId: string }

interface MeshKeys {
  readonly keyId?: string | undefined
  /** While the key changes: the former key, and the first journal without it. */
  readonly keyChange?: { readonly from: string; readonly ordinal: number } | undefined
}

interface PeerKeys {
  readonly keyId?: string
  readonly previousKeyIds?: readonly string[]
}

interface OldOptions extends ClassOptions {
  readonly keyId?: string
  readonly placement?: NonNullable<ClassOptions['placement']> & {
    readonly peer?: string
    readonly apartFrom?: readonly string[]
    readonly spread?: string
    readonly preferLabels?: object
  }
}

const DONE: CommandResult = { ok: true }
const REFUSED: CommandResult = { ok: false, why: 'not-allowed', detail: 'actor-mesh 0.4 has refused it' }

/** The rules for the log that begins with `snapshot`. Undefined from mesh version 2 on. */
export function oldRulesOf(snapshot: EncodedRegistry): OldRules | undefined {
  const { keyId, keyChange } = snapshot as MeshKeys
  return snapshot.version === undefined ? rulesWith({ keyId, keyChange }) : undefined
}

/** The IDs of the keys of 0.4 without which some journals of the table cannot be read. */
export function neededOldKeys(state: RegistryState): readonly string[] {
  const { oldKeys, oldRules, journals } = state as RegistryTable
  const isNeeded = oldKeys && journals.values().some(({ ordinal }) => ordinal < oldKeys.below)
  return isNeeded ? oldKeys.ids : (oldRules?.keyIds ?? [])
}

const idsOf = ({ keyId, keyChange }: MeshKeys): readonly string[] =>
  [keyId, keyChange?.from].filter((id) => id !== undefined)

const rulesWith = (keys: MeshKeys): OldRules => ({
  keyIds: idsOf(keys),
  apply: (table, command, applyPresent) => apply(keys, table, command, applyPresent),
  mayOwn: (state, peer, shard) => mayOwn(keys, state, peer, shard),
  present: (snapshot) => present(idsOf(keys), snapshot),
})

function apply(
  keys: MeshKeys,
  table: RegistryTable,
  command: Command | RemovedCommand,
  applyPresent: (command: Command) => CommandResult,
): CommandResult {
  switch (command.kind) {
    case 'use': // 0.4 had no feature to use.
    case 'attach': // Only the calls of these boots depended on the list of attached processes.
    case 'detach':
      return DONE
    case 'useKey': {
      if (command.keyId !== nextKey(keys, table)) return DONE
      const keyChange = { from: keys.keyId!, ordinal: table.nextOrdinal }
      const result = applyPresent({ kind: 'erase', at: table.erasure.at, all: true })
      if (result.ok) table.oldRules = rulesWith({ keyId: command.keyId, keyChange })
      return result
    }
    case 'dropKey':
      if (command.keyId === keys.keyChange?.from && isRewritten(table, keys.keyChange.ordinal))
        table.oldRules = rulesWith({ keyId: keys.keyId })
      return DONE
    case 'admit': {
      const isHost = isAmong(roleIn(table, command.entry.peer), HOSTS)
      const entry = isHost ? command.entry : withoutKeys(command.entry)
      if (hasWrongKeys(keys, table, entry as PeerKeys)) return REFUSED
      if (isHost && entry.canHost && makesStrayDaemons(table, entry)) return REFUSED
      const result = applyPresent({ ...command, entry })
      const { keyId } = entry as PeerKeys
      if (result.ok && keyId !== undefined && keys.keyId === undefined) table.oldRules = rulesWith({ keyId })
      return result
    }
    case 'role': {
      const result = applyPresent(command)
      const entry = table.peers.get(command.peer)
      if (entry && !isAmong(roleIn(table, entry.peer), HOSTS)) table.peers.set(entry.peer, withoutKeys(entry))
      return result
    }
    case 'shard': {
      const isNewDaemon =
        isDaemon(table.shards.types.get(typeOfActor(command.actor))) && !table.shards.has(command.actor)
      return isNewDaemon && !table.peers.has(peerId(nameOfActor(command.actor)))
        ? REFUSED
        : applyPresent(command)
    }
    default:
      return applyPresent(command as Command)
  }
}

function withoutKeys<Entry extends object>(entry: Entry): Entry {
  const { keyId: _, previousKeyIds: __, ...rest } = entry as Entry & PeerKeys
  return rest as Entry
}

function hasWrongKeys({ keyId, keyChange }: MeshKeys, { shards }: RegistryState, peer: PeerKeys): boolean {
  if (peer.keyId === undefined) return false
  if (keyId === undefined) return shards.size > 0
  const own = [peer.keyId, ...(peer.previousKeyIds ?? [])]
  return !own.includes(keyId) || (keyChange !== undefined && !own.includes(keyChange.from))
}

/** The key that all peers with keys have put first. */
function nextKey({ keyId, keyChange }: MeshKeys, { peers }: RegistryState): string | undefined {
  if (keyId === undefined || keyChange !== undefined) return undefined
  const [wanted, ...others] = new Set([...peers.values()].flatMap((peer) => (peer as PeerKeys).keyId ?? []))
  return others.length === 0 && wanted !== keyId ? wanted : undefined
}

function isRewritten(state: RegistryState, below: number): boolean {
  const unpurged = unpurgedPeers(state)
  const hasOldFiles = ({ peer, boot }: PeerEntry): boolean =>
    unpurged.includes(peer) && state.boots.get(boot)?.status === 'live'
  return (
    !state.peers.values().some(hasOldFiles) &&
    state.journals.values().every(({ ordinal }) => ordinal >= below)
  )
}

const isDaemon = (type: TypeEntry | undefined): boolean => (type?.layout as string | undefined) === 'daemon'

/** The only peer that may own a daemon's shard. Since the snapshot, shards have got the options of their type unchanged. */
function peerOfDaemon({ shards }: RegistryState, { key, options }: ShardEntry): string | undefined {
  const type = shards.types.get(typeOfActor(key))
  if (isDaemon(type) && options === type?.options) return nameOfActor(key)
  return (options as OldOptions).placement?.peer
}

/** Whether the peer declares a type as a daemon, although that type has actors that are not named after a peer. */
const makesStrayDaemons = (
  state: RegistryState,
  { capabilities = {} }: Pick<PeerEntry, 'capabilities'>,
): boolean =>
  Object.entries(capabilities).some(
    ([type, capability]) =>
      isDaemon(capability) &&
      shardsOfType(state, type).some(
        (shard) =>
          peerOfDaemon(state, shard) === undefined && !state.peers.has(peerId(nameOfActor(shard.key))),
      ),
  )

function mayOwn({ keyId }: MeshKeys, state: RegistryState, peer: PeerEntry, shard: ShardEntry): boolean {
  // A peer with any key has all keys of the mesh, or it would not have been admitted.
  if (keyId !== undefined && (peer as PeerKeys).keyId === undefined) return false
  if ((peerOfDaemon(state, shard) ?? peer.peer) !== peer.peer) return false
  return shard.vacancy !== undefined || !hasShunnedNeighbour(state, peer.boot, shard)
}

const shunnedBy = ({ options }: { readonly options: OldOptions }): readonly string[] =>
  options.placement?.apartFrom ?? []

function hasShunnedNeighbour({ shards }: RegistryState, boot: BootId, shard: ShardEntry): boolean {
  const type = typeOfActor(shard.key)
  const mayShun = [shard, ...shards.types.values(), ...shards.alikeAt(boot)].some(
    (each) => shunnedBy(each).length > 0,
  )
  if (!mayShun) return false // Spares most meshes a look at each shard.
  return shards
    .values()
    .filter(({ owner, vacancy }) => owner === boot && vacancy === undefined)
    .some((other) => shunnedBy(other).includes(type) || shunnedBy(shard).includes(typeOfActor(other.key)))
}

/** A daemon goes on as an ordinary actor in its own shard. */
function present(ids: readonly string[], snapshot: EncodedRegistry): EncodedRegistry {
  const { segments } = snapshot.segments
  return {
    ...snapshot,
    peers: snapshot.peers.map(presentPeer),
    types: snapshot.types.map(([name, type]) => [name, presentType(type)]),
    shards: snapshot.shards.map((shard) => ({ ...shard, options: presentOptions(shard.options) })),
    segments: {
      ...snapshot.segments,
      segments: segments.map(([journal, length, dueFrom, survey]) => [
        journal,
        length,
        dueFrom,
        (survey as string | null) === 'workflows' ? 'waiting' : survey,
      ]),
    },
    ...(ids.length > 0 && { oldKeys: { ids, below: snapshot.nextOrdinal } }),
  }
}

function presentPeer(peer: PeerEntry): PeerEntry {
  const classes = Object.entries(peer.capabilities ?? {}).map(([name, type]): [string, Capability] => [
    name,
    presentType(type),
  ])
  return { ...withoutKeys(peer), ...(peer.capabilities && { capabilities: Object.fromEntries(classes) }) }
}

const presentType = <Type extends TypeEntry>(type: Type): Type => ({
  ...type,
  ...(isDaemon(type) && { layout: 'dedicated' }),
  options: presentOptions(type.options),
})

function presentOptions(options: OldOptions): ClassOptions {
  const { keyId, placement = {}, ...rest } = options
  const { peer, apartFrom, spread, preferLabels, ...demands } = placement
  if ((keyId ?? peer ?? apartFrom ?? spread ?? preferLabels) === undefined) return options
  return { ...rest, ...(Object.keys(demands).length > 0 && { placement: demands }) }
}
