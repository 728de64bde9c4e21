// What the core has to know about who belongs, and cannot find out by itself: it has no keys, and after a start it has
// no registry. node/trust/ provides it.

import type { PeerId } from './ids.ts'
import type { Successor } from './log-types.ts'
import { isExpelled, roleIn } from './registry/access.ts'
import type { Role } from './registry/roles.ts'
import type { RegistryState } from './registry/types.ts'

export interface Door {
  /** As far as this peer knows; undefined for a stranger and for an expelled peer. */
  roleOf(peer: PeerId): Role | undefined
  isExpelled(peer: PeerId): boolean
  /** Whether the holder of the secret or invite with that public key has made the proof for that peer. */
  isProof(proof: string, key: string, peer: PeerId): boolean
  /** Adds this peer's signature to a log that it writes. */
  signed(successor: Successor): Successor
  isSignedByWriter(successor: Successor): boolean
}

/** For peers in one process, which have no keys. The registry alone gives the roles. */
export const doorWithoutKeys = (registry: () => RegistryState | undefined): Door => ({
  roleOf: (peer) => {
    const state = registry()
    return state ? roleIn(state, peer) : 'admin'
  },
  isExpelled: (peer) => {
    const state = registry()
    return state !== undefined && isExpelled(state, peer)
  },
  isProof: () => false,
  signed: (successor) => successor,
  isSignedByWriter: () => true,
})
