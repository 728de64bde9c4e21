// The public types of invites, expulsions and new secrets (docs/adr/0025).

import type { PeerRef } from './status.ts'

/** Options of `node.invite`. */
export interface InviteOptions {
  /** How many peers can join with it, from 1 to 10,000. Default 1. */
  readonly uses?: number
  /** Milliseconds until it expires. Default: a day. */
  readonly expiresInMs?: number
}

export const DEFAULT_INVITE: Required<InviteOptions> = { uses: 1, expiresInMs: 24 * 3600_000 }
/** The registry lists every peer that has used an invite. */
export const MAX_INVITE_USES = 10_000

/** An invite, without its secret. */
export interface InviteStatus {
  /** The eight characters after `mesh2-` in the invite. */
  readonly id: string
  /** `used`: as many peers have joined as it allows. */
  readonly status: 'open' | 'used' | 'expired'
  /** The peer that made it. */
  readonly by: PeerRef
  readonly uses: number
  readonly usedBy: readonly PeerRef[]
  /** Wall-clock milliseconds. */
  readonly expiresAt: number
}

/** Options of `node.rotateSecret`. */
export interface RotateOptions {
  /** For how many milliseconds peers that have left can still return without an invite. Default: a week. */
  readonly graceMs?: number
}

/** The result of a change of the secret. */
export interface RotateOutcome {
  /** Members that have not fetched the new secret from this peer. They get it when they are back, however late. */
  readonly away: readonly PeerRef[]
  /** Peers that have left. Each gets the new secret if it returns before `until`, in wall-clock milliseconds. */
  readonly left: readonly (PeerRef & { readonly until: number })[]
  /** The number of open invites that have ended with the old secret. */
  readonly withdrawn: number
}

/** Options of `node.expel`. */
export interface ExpelOptions extends RotateOptions {
  /** Expels the peer even if some log then lacks a majority of its keepers. Default false. */
  readonly force?: boolean
}

/** The result of an expulsion. Peers in `away` and `left` still trust the expelled peer until they are back. */
export interface ExpelOutcome extends RotateOutcome {
  readonly peer: PeerRef
  /** Members that joined with one of its invites. They stay members. */
  readonly invited: readonly PeerRef[]
  /** The copies on its disk are encrypted, so it can read them only if it had the encryption key. */
  readonly isEncrypted: boolean
}
