// The ports of a peer that has not started libp2p yet (ADR 0015). Plain servers listen there, so that the peer has its
// addresses from the start, and hears when another peer comes.

import { once } from 'node:events'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { networkInterfaces } from 'node:os'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { tcpTarget } from './addresses.ts'

export interface HeldPorts {
  /** The given addresses, with the chosen port in place of port 0. */
  readonly bound: readonly Multiaddr[]
  /** Frees the ports at once. Accepted sockets stay open. */
  release(): void
}

const IP_AND_PORT = /^\/ip[46]\/[^/]+\/tcp\/\d+$/
const LINK_LOCAL = /^(169\.254\.|fe80)/i

/** Undefined if an address needs another transport than TCP, or cannot be used. libp2p then listens, or says why not. */
export async function holdPorts(
  listen: readonly Multiaddr[],
  guard: (server: Server) => void,
): Promise<HeldPorts | undefined> {
  if (!listen.every((address) => IP_AND_PORT.test(address.toString()))) return undefined
  const servers: Server[] = []
  const bound: Multiaddr[] = []
  const release = (): void => {
    for (const server of servers) server.close()
  }
  try {
    for (const address of listen) {
      // The options are those of libp2p's own server, because libp2p takes the sockets over.
      const server = createServer({ noDelay: true, keepAlive: true })
      server.on('error', () => {}) // A failed accept must not end the process.
      servers.push(server)
      guard(server)
      const ipv6Only = address.toString().startsWith('/ip6')
      await once(server.listen({ ...tcpTarget(address), ipv6Only, exclusive: true }), 'listening')
      const { port } = server.address() as AddressInfo
      bound.push(multiaddr(address.toString().replace(/\d+$/, String(port))))
    }
    return { bound, release }
  } catch {
    release()
    return undefined
  }
}

/** Replaces a wildcard by the addresses of this machine's interfaces, as libp2p does. */
export function withoutWildcard(bound: Multiaddr): readonly Multiaddr[] {
  const [, version, port] = /^\/ip([46])\/(?:0\.0\.0\.0|::)\/tcp\/(\d+)$/.exec(bound.toString()) ?? []
  if (version === undefined) return [bound]
  return Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ family, address }) => family === `IPv${version}` && !LINK_LOCAL.test(address))
    .map(({ address }) => multiaddr(`/ip${version}/${address}/tcp/${port}`))
}
