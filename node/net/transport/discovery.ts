// Peers that were found on the local network by mDNS, or may be back where they were. Each is dialled when it is first
// found, and again from time to time while it is found but has no link. The handshake decides whether it
// belongs to the mesh. Once it is linked, membership takes over.

import type { PeerId } from '../../../mesh/ids.ts'
import { DISCOVERY_FORGET_MS, DISCOVERY_RETRY_MS, MAX_DISCOVERED } from './limits.ts'

interface Discovered {
  addresses: readonly string[]
  heard: number
  dialled: number
}

export class Discovery {
  readonly #peers = new Map<PeerId, Discovered>()
  readonly #dial: (peer: PeerId, addresses: readonly string[]) => void

  constructor(dial: (peer: PeerId, addresses: readonly string[]) => void) {
    this.#dial = dial
  }

  heard(peer: PeerId, addresses: readonly string[], now: number = performance.now()): void {
    const known = this.#peers.get(peer)
    if (known !== undefined) Object.assign(known, { addresses, heard: now })
    else if (this.#peers.size < MAX_DISCOVERED) {
      this.#peers.set(peer, { addresses, heard: now, dialled: now })
      this.#dial(peer, addresses)
    }
  }

  /** The peer has a link, or the redialer already dials it. */
  drop(peer: PeerId): void {
    this.#peers.delete(peer)
  }

  tick(now: number = performance.now()): void {
    for (const [peer, known] of this.#peers) {
      if (now - known.heard > DISCOVERY_FORGET_MS) this.#peers.delete(peer)
      else if (now - known.dialled >= DISCOVERY_RETRY_MS) {
        known.dialled = now
        this.#dial(peer, known.addresses)
      }
    }
  }
}
