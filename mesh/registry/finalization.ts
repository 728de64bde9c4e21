// How the mesh version rises. The steps are optional fields of the command `noop`:
//
//     knows      a boot says the newest version of its release. `admit` clears that, so a peer that goes back counts
//     finalize   an admin sets `nextVersion`, if all listed peers know it. From here on, there is no way back
//     marked     a peer has synced `nextVersion` to its directory, and has closed its links to older releases
//
// - [mark-before-rise] `version` rises only when every listed peer is marked. Otherwise two replicas with new blocks could go
//   back to the older release, and form a quorum that misreads them.
// - [marked-host-resumes-finalization] A marked host sets `nextVersion` again. A rescue may have lost it, and the registry
//   of a mesh that was stopped for its upgrade never had it, while the mark already locks the older release out.
// - [noop-always-succeeds] No step is rejected, because each release must remember the same result for it. The issuer reads
//   the outcome from the table.

import { type BootId, peerOfBoot } from '../ids.ts'
import { knownVersion } from '../versions.ts'
import { roleIn } from './access.ts'
import { HOSTS, isAmong } from './roles.ts'
import type { RegistryTable } from './state.ts'
import type { CommandOf, PeerEntry, RegistryState } from './types.ts'

/** Listed peers that have not said that their release knows `version`. */
export const peersNotKnowing = (state: RegistryState, version: number): readonly PeerEntry[] =>
  [...state.peers.values()].filter(({ knows = state.version }) => knows < version)

/** Listed peers for which the rise to `nextVersion` waits. */
export const unmarkedPeers = (state: RegistryState): readonly PeerEntry[] =>
  [...state.peers.values()].filter(({ marked = state.version }) => marked < state.nextVersion)

/** Whether the `noop` is a step of an upgrade, and not only a round trip to the head. */
export const isVersionStep = ({ knows, finalize, marked }: CommandOf<'noop'>): boolean =>
  (knows ?? finalize ?? marked) !== undefined

export function applyVersionStep(table: RegistryTable, issuer: BootId, step: CommandOf<'noop'>): void {
  const own = table.peers.get(peerOfBoot(issuer))
  if (own?.boot !== issuer || !isVersionStep(step)) return
  const { knows, finalize, marked } = step
  table.peers.set(own.peer, { ...own, ...(knows && { knows }), ...(marked && { marked }) })
  const role = roleIn(table, own.peer)
  if (finalize && role === 'admin' && peersNotKnowing(table, finalize).length === 0) begin(table, finalize)
  if (marked && isAmong(role, HOSTS)) begin(table, marked) // [marked-host-resumes-finalization]
}

function begin(table: RegistryTable, version: number): void {
  table.nextVersion = Math.max(table.nextVersion, knownVersion(version))
}

/** Runs after each command, because the last unmarked peer may also leave the list [mark-before-rise]. */
export function riseIfMarked(table: RegistryTable): void {
  if (table.version < table.nextVersion && unmarkedPeers(table).length === 0)
    table.version = table.nextVersion
}

/** For the registry of a backup or an archive, which lists no peers to wait for. `version`: that of the file's mark. */
export function riseAtOnce(table: RegistryTable, version: number): void {
  begin(table, version)
  table.version = table.nextVersion
}
