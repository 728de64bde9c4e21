// The public types of invites, roles, expulsions and new secrets (docs/operating/trust.md).

import type { Role } from '../../mesh/registry/roles.ts'
import type { Duration } from './durations.ts'
import type { PeerRef } from './status.ts'

/** Options of `node.admin.members.invite`. */
export interface InviteOptions {
  /** What peers that join with it may do. Default `host`: everything except changing the membership. */
  readonly role?: Role
  /** How many peers can join with it, from 1 to 10,000. Default 1. */
  readonly uses?: number
  /** Milliseconds until it expires. Default: a day. */
  readonly expiresInMs?: Duration
}

export const DEFAULT_INVITE: Required<InviteOptions> & { readonly expiresInMs: number } = {
  role: 'host',
  uses: 1,
  expiresInMs: 24 * 3600_000,
}
/** The registry lists every peer that has used an invite. */
export const MAX_INVITE_USES = 10_000

/** An invite, without its secret. */
export interface InviteStatus {
  /** The eight characters after `mesh2-` in the invite. */
  readonly id: string
  readonly role: Role
  /** `used`: as many peers have joined as it allows. */
  readonly status: 'open' | 'used' | 'expired'
  /** The peer that made it. */
  readonly by: PeerRef
  readonly uses: number
  readonly usedBy: readonly PeerRef[]
  /** Wall-clock milliseconds. */
  readonly expiresAt: number
}

/** The result of a change of the secret, or of a member's rights. */
export interface RotateOutcome {
  /** The mesh has a new secret. Its only copy is `mesh.secret` in this peer's data directory. */
  readonly hasNewSecret: boolean
  /** The number of open invites that have ended. */
  readonly withdrawn: number
  /** Members that are not running. They hear of the change when they are back. */
  readonly away: readonly PeerRef[]
  /** The current admins. */
  readonly admins: readonly PeerRef[]
}

/** The result of `node.admin.members.setRole`. */
export interface RoleOutcome extends RotateOutcome {
  readonly peer: PeerRef
  /** While no admin runs: how many more hosts have to ask for the same. 0: the peer has the role. */
  readonly missingVotes: number
}

/** An audit event: a peer has changed the membership, has ended an actor, or has resumed the mesh. */
export interface Audit {
  readonly action:
    | 'invite'
    | 'withdraw'
    | 'join'
    | 'role'
    | 'remove'
    | 'expel'
    | 'rotate'
    | 'delete'
    | 'restart'
    | 'accept-loss'
    | 'resume'
    | 'finalize'
  readonly by: PeerRef
  /** A sentence, such as `laptop expelled shop-3`. */
  readonly text: string
}

/** The result of `node.admin.members.remove`. */
export interface RemoveOutcome {
  readonly peer: PeerRef
  /** The number of replicas of the registry from now on: 1, 3 or 5. */
  readonly copies: number
}

/** Options of `node.admin.members.expel`. */
export interface ExpelOptions {
  /** Expels the peer even if some log then lacks a majority of its replicas. Default false. */
  readonly force?: boolean
}

/** The result of an expulsion. Peers in `away` still trust the expelled peer until they are back. */
export interface ExpelOutcome extends RotateOutcome {
  readonly peer: PeerRef
  /** Members that joined with one of its invites. They stay members. */
  readonly invited: readonly PeerRef[]
}
