// What the transport needs to know about who belongs to the mesh (handshake H5). node/trust/ provides it.

import type { PeerId } from '../../mesh/ids.ts'
import type { RefusalCode } from './errors.ts'

export type Standing = 'member' | 'stranger' | 'expelled'

export interface Trust {
  /** The secrets that this peer proves, newest first. Empty only if it has an invite. */
  readonly secrets: readonly Uint8Array[]
  /** The secret that lets strangers in; undefined while this peer lacks it. */
  readonly present: Uint8Array | undefined
  /** The invite with which this peer asks for membership. */
  readonly invite: { readonly id: string; readonly secret: Uint8Array } | undefined
  standing(peer: PeerId): Standing
  /** Makes a peer that has proven an invite a member, or resolves with the reason against it. Rejects without a head. */
  redeem(invite: string, peer: PeerId, name: string): Promise<RefusalCode | undefined>
  /** That peer says that this one was expelled. */
  expelledBy(peer: PeerId): void
}
