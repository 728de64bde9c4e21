// Checks the role of a peer before something is done for it. A peer checks its own only to tell its app at once: what
// protects the mesh is that the receiver checks.

import type { PeerId } from '../../mesh/ids.ts'
import { knownNames } from '../../mesh/peer-names.ts'
import { allows, type Role, whyNotAllowed } from '../../mesh/registry/roles.ts'
import { RoleTooLowError } from '../api/errors.ts'
import type { MeshHandle } from './mesh-handle.ts'

type Roles = Pick<MeshHandle, 'self' | 'roleOf' | 'registry' | 'members'>

export const isHost = (mesh: Roles, peer = mesh.self): boolean => allows(mesh.roleOf(peer), 'host')

export const notAllowed = (mesh: Roles, what: string, peer: PeerId, least: Role = 'host'): RoleTooLowError =>
  new RoleTooLowError(whyNotAllowed(what, least, knownNames(mesh)(peer), mesh.roleOf(peer)))

/** Throws RoleTooLowError unless this peer's role lets it manage actors. */
export function checkHost(mesh: Roles, what: string): void {
  if (!isHost(mesh)) throw notAllowed(mesh, what, mesh.self)
}

/** Scopes a token to its peer. Tokens can be guessed, and a peer must not end or hijack another's call or watch. */
export const tokenOf = (peer: PeerId, token: string): string => `${peer} ${token}`
