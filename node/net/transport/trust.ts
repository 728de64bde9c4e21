// What the transport needs to know about who belongs to the mesh [both-sides-authorize]. node/net/trust/ provides it.

import type { PeerId } from '../../../mesh/ids.ts'
import type { RefusalCode } from './errors.ts'

export type PeerStanding = 'member' | 'stranger' | 'expelled'

/** The credentials that a peer presents, in case the other side does not know its key. secret.ts makes the parts. */
export interface PeerCredentials {
  /** Signatures that prove possession of a secret or an invite. */
  readonly proofs: readonly string[]
  /** HMACs that prove knowledge of the mesh's public key. */
  readonly marks: readonly string[]
  /** The ID of its invite. */
  readonly invite?: string
}

/** `given`: this peer has dialled a configured address. `found`: it has dialled any other. */
export type Approach = 'given' | 'found' | 'incoming'

/** The other side of a handshake. */
export interface Applicant extends PeerCredentials {
  readonly peer: PeerId
  /** Empty if it has not introduced itself yet. */
  readonly name: string
  readonly approach: Approach
}

export interface Trust {
  /** The public key of the mesh's secret; empty while this peer does not know it. */
  readonly meshKey: string
  standing(peer: PeerId): PeerStanding
  credentialsFor(self: PeerId, other: PeerId): PeerCredentials
  /** Resolves with the reason against a link, if there is one. Rejects if this peer cannot tell at present. */
  refusalOf(applicant: Applicant): Promise<RefusalCode | undefined>
  /** That peer says that this one was expelled. */
  expelledBy(peer: PeerId): void
}
