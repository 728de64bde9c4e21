// Starts meshes of server.ts.

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { builtFrom, ROOT } from '../harness/built.ts'
import type { Bench } from '../harness/case.ts'

/** The running servers of one system. */
export interface Servers {
  readonly title: string
  readonly processes: readonly { readonly pid: number; kill(): unknown }[]
  /** The port of each of the first processes. */
  readonly ports: readonly number[]
}

/** Shards are placed only on peers whose links have worked for this long. */
export const SETTLE_MS = 3000

/**
 * Builds once. The result starts a mesh of one peer or three. `flags` are for the Node.js of the peers.
 * Another `checkout` runs its own server.ts, whose classes have only the options that it knows.
 */
export function meshes(bench: Bench, flags: readonly string[], checkout = ROOT) {
  const jobs = pathToFileURL(join(checkout, 'bench/live/server.ts'))
  const fork = builtFrom<typeof import('./server.ts')>(checkout, jobs, bench.directory(), flags)
  return async (size: 1 | 3): Promise<Servers> => {
    const peers = await Promise.all(Array.from({ length: size }, fork))
    bench.teardown(() => Promise.all(peers.map((peer) => peer.kill())))
    const ports: number[] = []
    for (const peer of peers) {
      const joining = ports.length > 0 && { invite: await peers[0]!.run('invite') }
      ports.push(await peer.run('start', { dataDir: bench.directory(), ...joining }))
    }
    return { title: size === 1 ? 'one peer' : 'three peers', processes: peers, ports }
  }
}
