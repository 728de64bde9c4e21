// The core's port for roles and signatures. The core has no keys, and after a start no registry either. node/net/trust/
// implements it.

import { type PeerId, peerOfBoot } from './ids.ts'
import { asSigned } from './lineage.ts'
import type { Successor } from './log-types.ts'
import { isExpelled, roleIn } from './registry/access.ts'
import type { Role } from './registry/roles.ts'
import type { RegistryState } from './registry/types.ts'

export interface Door {
  /** As far as this peer knows; undefined for an unauthenticated or expelled peer. */
  roleOf(peer: PeerId): Role | undefined
  isExpelled(peer: PeerId): boolean
  /** Whether the holder of the secret or invite with that public key has made the proof for that peer. */
  isProof(proof: string, key: string, peer: PeerId): boolean
  /** This peer's signature. */
  sign(text: string): string
  isSignedBy(peer: PeerId, text: string, signature: string): boolean
  /** The next link in a chain of hashes. */
  digest(before: string, next: Uint8Array | string): string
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
  sign: () => '',
  isSignedBy: () => true,
  digest: () => '',
})

/** Adds this peer's signature to a log that it writes. */
export const signed = (door: Door, successor: Successor): Successor => ({
  ...successor,
  signature: door.sign(textOf(successor)),
})

/** Whether the log's writer has signed it. */
export const isSigned = (door: Door, successor: Successor): boolean =>
  door.isSignedBy(peerOfBoot(successor.writer), textOf(successor), successor.signature ?? '')

const textOf = ({ term, writer, key, replicas, parent, lineage }: Successor): string =>
  `writes ${JSON.stringify([term, writer, key, replicas.map(({ peer, store }) => [peer, store]), parent?.key, parent?.length, parent?.hash, lineage.depth, lineage.earlier, asSigned(lineage).ancestors, lineage.authors])}`
