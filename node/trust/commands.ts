// What the operations on membership share.

import type { PeerId } from '../../mesh/ids.ts'
import { knownNames } from '../../mesh/peer-names.ts'
import type { Command } from '../../mesh/registry/types.ts'
import { BadInputError, MeshUnavailableError } from '../api/errors.ts'
import type { PeerRef } from '../api/status.ts'
import type { MeshDriver } from '../driver/driver.ts'
import { Fenced } from '../driver/mesh-handle.ts'
import type { LibP2pNetwork } from '../transport/network.ts'
import type { Doorkeeper } from './doorkeeper.ts'

export interface TrustParts {
  readonly driver: MeshDriver
  readonly network: LibP2pNetwork
  readonly doorkeeper: Doorkeeper
}

const MAX_DURATION_MS = 10 * 365 * 24 * 3600_000

export function checkDuration(name: string, ms: number, least: number): void {
  if (typeof ms !== 'number' || !(ms >= least && ms <= MAX_DURATION_MS))
    throw new BadInputError(`${name} is ${ms}: give a number of milliseconds from ${least} to ten years`)
}

/** Rejects with MESH_UNAVAILABLE. */
export async function commit(driver: MeshDriver, command: Command): Promise<void> {
  const result = await driver.command(command).catch((error: unknown) => {
    if (!(error instanceof Fenced)) throw error
    throw new MeshUnavailableError('this peer was cut off before it got an answer. Run the command again', {
      executed: 'unknown',
    })
  })
  if (result.ok) return
  throw new MeshUnavailableError(result.detail, { executed: 'no' })
}

/** Also knows peers that have left, or were expelled. */
export function refsOf(driver: MeshDriver): (peer: PeerId) => PeerRef {
  const nameOf = knownNames(driver)
  return (peer) => ({ peerId: peer, name: nameOf(peer) })
}
