// Makes one connection between two throwaway nodes on the loopback interface, with all our changes to libp2p. So a private
// member that only a connection has is missed at the start, and not when a stranger comes [changed-libp2p-fails-start].

import type { Libp2p } from '@libp2p/interface'
import { createLibp2p, type Libp2pOptions } from 'libp2p'
import { AddressFilter } from './address-lists.ts'
import type { TransportError } from './errors.ts'
import { renewWindowLate } from './links/fewer-writes.ts'
import { SocketGate } from './links/gate.ts'
import type { Guards } from './links/guarded.ts'
import { trust } from './links/strangers.ts'
import { missingMemberListeners } from './private-members.ts'

const PROTOCOL = '/actor-mesh/rehearsal'
/** A rehearsal takes some milliseconds. This bounds it on a machine that drops the packets of its loopback interface. */
const PATIENCE_MS = 10_000

/**
 * Rejects only with CHANGED_LIBP2P. A machine on which the rehearsal fails otherwise may still reach its peers, and each real
 * connection checks the same members.
 */
export async function rehearse(
  address: string,
  layersWith: (guards: Guards) => Libp2pOptions,
): Promise<void> {
  const ending = new AbortController()
  let missing: TransportError | undefined
  const hear = (error: TransportError): void => {
    missing ??= error
    ending.abort()
  }
  const nodes: Libp2p[] = []
  const start = async (listen: string[]): Promise<Libp2p> => {
    const gate = new SocketGate({ isAllowed: () => true, warn: () => {} })
    const layers = layersWith({ gate, filter: new AddressFilter({}), listens: () => {} })
    const node = await createLibp2p({ ...layers, addresses: { listen }, start: false })
    nodes.push(node)
    await node.start()
    return node
  }
  missingMemberListeners.add(hear)
  const timer = setTimeout(() => ending.abort(), PATIENCE_MS)
  try {
    const dialling = await start([])
    const listening = await start([address])
    await listening.handle(PROTOCOL, () => {})
    const connection = await dialling.dial(listening.getMultiaddrs(), { signal: ending.signal })
    trust(connection)
    renewWindowLate(await connection.newStream(PROTOCOL, { signal: ending.signal }))
  } catch {
    // `missing` has the only error that counts.
  } finally {
    clearTimeout(timer)
    missingMemberListeners.delete(hear)
    for (const connection of nodes.flatMap((node) => node.getConnections()))
      connection.abort(new Error('the rehearsal is over'))
    await Promise.allSettled(nodes.map((node) => node.stop()))
  }
  if (missing !== undefined) throw missing
}
