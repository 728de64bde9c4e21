// Links to peers of release 0.1.0. Everything that such a peer cannot read is rewritten or left out here, so no other
// code knows the old forms. Peers repeat what is not answered, so a message that is left out is like a lost one.
//
// O1 an old peer gets no vote of a copied store. It would ignore the mark, and count the vote (keeper K10).
// O2 an old peer takes the registry over only while its boot is admitted. Otherwise the log may have commands that it
//    cannot apply, and its snapshot would lose them (apply A10).

import { hasFeature, whyTooOld } from '../../mesh/features.ts'
import type { BootId, PeerId } from '../../mesh/ids.ts'
import type { MeshMessage, RelayedMessage } from '../../mesh/messages.ts'
import type { RegistryState } from '../../mesh/registry/types.ts'
import type { ServiceFrame } from '../ports.ts'

interface Linked {
  readonly boot: BootId
  readonly features: readonly string[]
}

/** The features that the peers at the other ends of the links have named. */
export class LinkedFeatures {
  readonly #peers = new Map<PeerId, Linked>()
  readonly #old = new Set<PeerId>()

  connected(peer: PeerId, linked: Linked): void {
    this.#peers.set(peer, linked)
    if (hasFeature(linked, 'protocol-2')) this.#old.delete(peer)
    else this.#old.add(peer)
  }

  disconnected(peer: PeerId, boot: BootId): void {
    if (this.#peers.get(peer)?.boot !== boot) return
    this.#peers.delete(peer)
    this.#old.delete(peer)
  }

  /** The peer is linked, and of release 0.1.0. */
  isOld(peer: PeerId): boolean {
    return this.#old.has(peer)
  }

  has(peer: PeerId, feature: string): boolean {
    return hasFeature(this.#peers.get(peer), feature)
  }

  /** Links to peers that lack one of these features. */
  tooOldFor(used: readonly string[]): readonly (readonly [PeerId, BootId])[] {
    return [...this.#peers].flatMap(([peer, linked]) =>
      whyTooOld(linked, used) ? [[peer, linked.boot]] : [],
    )
  }
}

/** Undefined if the message is left out. */
export function messageForOld(message: MeshMessage): MeshMessage | undefined {
  if ('copied' in message && message.copied) return undefined // O1
  switch (message.kind) {
    case 'suggest':
    case 'campaigning':
    case 'notRelayed':
      return undefined
    case 'seal':
      // Keepers only distinguish `none` from the others.
      return message.force === 'cut-off' ? { ...message, force: 'refused' } : message
    case 'relay':
    case 'relayed': {
      const inner = messageForOld(message.message) as RelayedMessage | undefined
      return inner && { ...message, message: inner }
    }
    default:
      return message
  }
}

/** False for a message of an old peer that must not be handled (O2). */
export const acceptsFromOld = (message: MeshMessage, boot: BootId, registry?: RegistryState): boolean =>
  message.kind !== 'seal' || !message.registry || registry?.boots.get(boot)?.status === 'live'

type Body = Readonly<Record<string, unknown>>

/** 0.1.0 asks for the blocks of one actor at a time. Undefined if the frame is left out. */
export function frameForOld(frame: ServiceFrame): ServiceFrame | undefined {
  const { service, to, from } = frame
  if (to !== undefined || from !== undefined) return undefined // their lane would end the link
  const { wanted, found, ...body } = frame.body as Body
  if (service === 'restore' && Array.isArray(wanted))
    return wanted.length === 1 ? { service, body: { ...body, ...wanted[0] } } : undefined
  if (service !== 'restored' || !Array.isArray(found)) return frame
  const [blocks] = found as unknown[]
  return {
    service,
    body: typeof blocks === 'string' ? { ...body, a: 'no', why: blocks } : { ...body, blocks },
  }
}

/** The frame as a peer of this release would have sent it. Whoever gets it checks its form. */
export function frameFromOld(frame: ServiceFrame): ServiceFrame {
  const { service } = frame
  const body = (frame.body ?? {}) as Body
  if (service === 'call' && typeof body['method'] === 'string' && body['method'].startsWith('#'))
    return { service, body: { ...body, system: true } }
  if (service === 'restore' && body['q'] === 'find') return { service, body: { ...body, wanted: [body] } }
  if (service === 'restored' && body['a'] === 'found')
    return { service, body: { ...body, found: [body['blocks']] } }
  return frame
}
