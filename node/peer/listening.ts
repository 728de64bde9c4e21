// The port on which a node listens. Others should find a peer where it was before. So port 0 means the last port if it
// is free, and otherwise any free port.

import type { LibP2pNetwork } from '../net/transport/index.ts'
import { TransportError } from '../net/transport/index.ts'
import type { DataDirectory } from './directory/data-directory.ts'

export const DEFAULT_LISTEN: readonly string[] = ['/ip4/127.0.0.1/tcp/0']

/** Replaces port 0 by the last port, or by any free port if that is taken meanwhile. */
export async function listenAgain(
  directory: DataDirectory,
  wanted: readonly string[],
  start: (listen: readonly string[]) => Promise<LibP2pNetwork>,
): Promise<LibP2pNetwork> {
  const again = wanted.map((address) => withPort(address, directory.lastPorts[address]))
  let network: LibP2pNetwork
  try {
    network = await start(again)
  } catch (error) {
    const taken = error instanceof TransportError && error.code === 'PORT_IN_USE'
    if (!taken || again.every((address, index) => address === wanted[index])) throw error
    network = await start(wanted)
  }
  const ports: Record<string, number> = {}
  const listening = network.ports()
  for (const [index, address] of wanted.entries()) {
    const port = listening[index]
    if (asksForAnyPort(address) && port !== undefined) ports[address] = port
  }
  await directory.rememberPorts(ports).catch(async (error: unknown) => {
    await network.stop()
    throw error
  })
  return network
}

const ANY_PORT = /(?<=\/tcp\/|:)0(?=\/[a-z/]*$|$)/
const asksForAnyPort = (address: string): boolean => ANY_PORT.test(address)

const withPort = (address: string, port: number | undefined): string =>
  port !== undefined && asksForAnyPort(address) ? address.replace(ANY_PORT, String(port)) : address
