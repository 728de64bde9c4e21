// Checks the role of a peer before something is done for it. A peer checks its own only to tell its app at once: what
// protects the mesh is that the receiver checks.

import type { PeerId } from '../../mesh/ids.ts'
import { knownNames } from '../../mesh/peer-names.ts'
import { CALLERS, HOSTS, isAmong, type Roles, whyNotAllowed } from '../../mesh/registry/roles.ts'
import { MeshError } from '../api/errors.ts'
import type { MeshHandle } from './mesh-handle.ts'

type RightsMesh = Pick<MeshHandle, 'self' | 'roleOf' | 'registry' | 'members'>

export const isHost = (mesh: RightsMesh, peer = mesh.self): boolean => isAmong(mesh.roleOf(peer), HOSTS)

export const notAllowed = (
  mesh: RightsMesh,
  what: string,
  peer: PeerId,
  roles: Roles,
): MeshError<'ROLE_TOO_LOW'> =>
  new MeshError('ROLE_TOO_LOW', whyNotAllowed(what, roles, knownNames(mesh)(peer), mesh.roleOf(peer)))

/** Throws ROLE_TOO_LOW unless this peer's role lets it manage actors. */
export function checkHost(mesh: RightsMesh, what: string): void {
  if (!isHost(mesh)) throw notAllowed(mesh, what, mesh.self, HOSTS)
}

/** The error for this peer's app if its role does not let it use actors. Without a known role it may try. */
export function refusalAsCaller(mesh: RightsMesh, what: string): MeshError<'ROLE_TOO_LOW'> | undefined {
  const role = mesh.roleOf(mesh.self)
  return role === undefined || isAmong(role, CALLERS) ? undefined : notAllowed(mesh, what, mesh.self, CALLERS)
}

/** Throws that error. */
export function checkCaller(mesh: RightsMesh, what: string): void {
  const refusal = refusalAsCaller(mesh, what)
  if (refusal) throw refusal
}

/** Scopes a token to its peer. Tokens can be guessed, and a peer must not end or hijack another's call or watch. */
export const tokenOf = (peer: PeerId, token: string): string => `${peer} ${token}`
