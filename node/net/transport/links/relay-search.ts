// Looks for a relay to a peer that no direct dial reaches. It runs beside the direct dials and never delays them. Each of
// their failures starts it again, so it has no timer.

import type { PeerId } from '../../../../mesh/ids.ts'
import { RELAYS_AT_ONCE } from '../limits.ts'
import type { Link } from './link.ts'
import type { LinkTable } from './link-table.ts'

export interface RelaySearchInit {
  readonly links: LinkTable
  mayRelay(relay: PeerId, to: PeerId): boolean
  /** Must not reject. */
  dial(peer: PeerId, relays: readonly PeerId[]): Promise<void>
}

export class RelaySearch {
  readonly #init: RelaySearchInit
  readonly #running = new Set<PeerId>()
  /** Of the peers whose last link was relayed. */
  readonly #lastRelays = new Map<PeerId, PeerId>()

  constructor(init: RelaySearchInit) {
    this.#init = init
  }

  /** Tries a few relays. They are chosen at random, so that all get their turn and share the load. */
  async run(peer: PeerId): Promise<void> {
    const { links, mayRelay, dial } = this.#init
    if (this.#running.has(peer) || links.get(peer) !== undefined) return
    const relays = links
      .all()
      .filter((link) => links.direct(link.peer) !== undefined && mayRelay(link.peer, peer))
      .map((link) => ({ relay: link.peer, order: Math.random() }))
      .sort((a, b) => a.order - b.order)
      .map(({ relay }) => relay)
    if (relays.length === 0) return
    this.#running.add(peer)
    await dial(peer, relays.slice(0, RELAYS_AT_ONCE))
    this.#running.delete(peer)
  }

  opened({ peer, relay }: Link): void {
    if (relay === undefined) this.forget(peer)
    else this.#lastRelays.set(peer, relay)
  }

  /** The relay of the peer's last link, if that relay has no link now. */
  lostRelayOf(peer: PeerId): PeerId | undefined {
    const relay = this.#lastRelays.get(peer)
    return relay !== undefined && this.#init.links.get(relay) === undefined ? relay : undefined
  }

  forget(peer: PeerId): void {
    this.#lastRelays.delete(peer)
  }
}
