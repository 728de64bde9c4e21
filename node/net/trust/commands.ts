// What the operations on membership share.

import type { PeerId } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import { hasSecret, roleIn, runningAs } from '../../../mesh/registry/access.ts'
import { ADMINS, ROLES, type Role, whyNotAllowed } from '../../../mesh/registry/roles.ts'
import type { Command } from '../../../mesh/registry/types.ts'
import { commandLine } from '../../api/command-line.ts'
import { MeshError } from '../../api/errors.ts'
import type { PeerRef } from '../../api/status.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { Fenced } from '../../driver/mesh-handle.ts'
import { until } from '../../ports/real-world.ts'
import type { LibP2pNetwork } from '../transport/network.ts'
import type { Authorizer } from './authorizer.ts'

export interface TrustParts {
  readonly driver: MeshDriver
  readonly network: LibP2pNetwork
  readonly authorizer: Authorizer
}

/** A peer that has just started is admitted within this time, with the role that its secret gives. */
const ROLE_MS = 5000

export function checkRoleName(role: Role): void {
  if (!ROLES.includes(role))
    throw new MeshError('BAD_INPUT', `the role is ${role}: give one of ${ROLES.join(', ')}`)
}

/** This peer's role in the newest registry. Rejects with MESH_UNAVAILABLE. */
export async function ownRole(driver: MeshDriver): Promise<Role | undefined> {
  await driver.catchUp()
  const role = (): Role | undefined => roleIn(driver.registry!, driver.self)
  const isSettled = (): boolean =>
    driver.admitted && hasSecret(driver.registry!) && role() === driver.roleOf(driver.self)
  await until(isSettled, ROLE_MS)
  return role()
}

/** Rejects with ROLE_TOO_LOW or MESH_UNAVAILABLE. The head would refuse the command too, but with less advice. */
export async function checkAdmin(driver: MeshDriver, what: string): Promise<void> {
  const role = await ownRole(driver)
  if (role === 'admin') return
  const name = knownNames(driver)(driver.self)
  const remedy =
    runningAs(driver.registry!, 'admin').length > 0
      ? ''
      : `. No admin is running. If none will return, start this peer with the secret of the mesh (--secret-file), or run "${commandLine('mesh members set-role', [name, 'admin'])}" on most of the hosts`
  throw new MeshError('ROLE_TOO_LOW', whyNotAllowed(what, ADMINS, name, role) + remedy)
}

/** Rejects with ROLE_TOO_LOW or MESH_UNAVAILABLE. */
export async function commit(driver: MeshDriver, command: Command): Promise<void> {
  const result = await driver.command(command).catch((error: unknown) => {
    if (!(error instanceof Fenced)) throw error
    throw new MeshError(
      'MESH_UNAVAILABLE',
      'this peer was cut off before it got an answer. Run the command again',
      {
        executed: 'unknown',
      },
    )
  })
  if (result.ok) return
  if (result.why === 'not-allowed') throw new MeshError('ROLE_TOO_LOW', result.detail)
  throw new MeshError('MESH_UNAVAILABLE', result.detail, { executed: 'no' })
}

/** Also knows peers that have left, or were expelled. */
export function refsOf(driver: MeshDriver): (peer: PeerId) => PeerRef {
  const nameOf = knownNames(driver)
  return (peer) => ({ peerId: peer, name: nameOf(peer) })
}
