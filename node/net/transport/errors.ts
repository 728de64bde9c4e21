// Errors at the edge of the network, as codes that a caller can switch on. The messages are for people who must do
// something about them, so each says what to do next.

import { isError } from '../../../checkpoint/realms.ts'

export type TransportErrorCode =
  | 'PORT_IN_USE'
  | 'BAD_ADDRESS'
  | 'BAD_INVITE'
  | 'BAD_SECRET'
  | 'FILE_UNREADABLE'
  | 'CHANGED_LIBP2P'
  | RefusalCode
  | 'NOT_A_MESH_PEER'
  | 'UNREACHABLE'
  | 'STOPPED'

export class TransportError extends Error {
  override name = 'TransportError'
  readonly code: TransportErrorCode
  constructor(code: TransportErrorCode, message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}

/** Reasons for refusing a peer. Both sides learn them. */
export type RefusalCode =
  | 'WRONG_SECRET'
  | 'OTHER_MESH'
  | 'INCOMPATIBLE_VERSION'
  | 'EXPELLED'
  | 'INVITE_USED'
  | 'INVITE_EXPIRED'
  | 'INVITE_WITHDRAWN'

const NEW_INVITE = 'run "mesh members invite" on an admin of the mesh for a new one'

/** One sentence per refusal, the same on both sides. */
export const refusalText: Readonly<Record<RefusalCode, string>> = {
  WRONG_SECRET:
    'the two peers have different mesh secrets; join with a new invite from an admin of the mesh, or with its current secret',
  OTHER_MESH:
    'the two peers belong to different meshes; a data directory stays with the mesh it first joined',
  INCOMPATIBLE_VERSION:
    'the two peers run releases of actor-mesh without a common mesh version; install the newer release on both. After "mesh upgrade finalize" no peer can go back. A mesh of 0.7 must be finalized before 0.8 can join, and older ones must be stopped for the upgrade',
  EXPELLED:
    'the peer was expelled from the mesh; it can join again with a new data directory and a new invite',
  INVITE_USED: `the invite is used up; ${NEW_INVITE}, with --uses for several peers`,
  INVITE_EXPIRED: `the invite has expired; ${NEW_INVITE}`,
  INVITE_WITHDRAWN: `the invite was withdrawn, or has ended with an expulsion, a lowered role or a new secret; ${NEW_INVITE}`,
}

/** Describes an attempt that ended with a time-out. */
export const NO_ANSWER = 'no answer'
export const ANOTHER_PEER = 'another peer listens there'

/** The message of any thrown value, on one line. */
export const messageOf = (error: unknown): string =>
  (isError(error) ? error.message || error.name : String(error)).split('\n')[0] ?? ''

export const EXCLUDED = '"allow" or "deny" of this peer excludes that address'
export const NO_TRANSPORT =
  'this peer has no transport for such an address; add one with the option "transports" of createNode, such as webSockets() of @libp2p/websockets'
