// Finds connections from an address that this machine has lost, as a laptop does in another network. Nobody closes them:
// they only fall silent, and the other peers would consider this one dead before it dials again.

import type { Socket } from 'node:net'
import { networkInterfaces } from 'node:os'
import type { Connection, MultiaddrConnection } from '@libp2p/interface'
import { unmapped } from '../addresses.ts'

/** Keyed by `timeline`, which libp2p's raw and upgraded connection share. */
const localHosts = new WeakMap<object, string>()

/** Called for each connection when it opens. */
export function noteLocalAddress({ timeline }: MultiaddrConnection, socket: Socket | undefined): void {
  localHosts.set(timeline, unmapped(socket?.localAddress ?? '').replace(/%.*/, ''))
}

export class LocalAddresses {
  #known: readonly string[] = []

  constructor() {
    this.look()
  }

  /**
   * Returns a test for connections whose address has gone since the last look. It is not enough that an address is
   * missing: no interface lists 127.0.0.2, for example.
   */
  look(): (connection: Pick<Connection, 'timeline'>) => boolean {
    const before = this.#known
    try {
      this.#known = Object.values(networkInterfaces()).flatMap((all = []) =>
        all.map(({ address }) => address),
      )
    } catch {
      // Some sandboxes hide the interfaces. Links still end when they have been silent for long.
    }
    const lost = before.filter((address) => !this.#known.includes(address))
    return ({ timeline }) => lost.includes(localHosts.get(timeline) ?? '')
  }
}
