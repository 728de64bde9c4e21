// A mesh of measured processes: hosts, which also keep the copies, and one client, which does neither.

import { join } from 'node:path'
import type { NodeSettings } from '../../node/api/node.ts'
import { chooseIdentity } from '../../testnet/identity.ts'
import type { Bench } from '../harness/case.ts'
import { Worker } from '../harness/worker.ts'

export type PeerWorker = Worker<typeof import('./peer.ts')>

export interface Mesh {
  readonly hosts: PeerWorker[]
  readonly client: PeerWorker
  readonly all: readonly PeerWorker[]
  /** Starts a killed host again with its disk. */
  restart(index: number): Promise<void>
}

/** The label of host `n`, for actors that must live there. */
const seat = (n: number): Readonly<Record<string, string>> => ({ seat: `${n}` })

const PEER = new URL('./peer.ts', import.meta.url)

export async function startMesh(
  bench: Bench,
  size: number,
  options: { readonly settings?: NodeSettings; readonly flags?: readonly string[] } = {},
): Promise<Mesh> {
  const directory = bench.directory()
  const { settings, flags } = options
  const ids: string[] = []
  const start = async (name: string, more: object): Promise<PeerWorker> => {
    const worker = await Worker.start<typeof import('./peer.ts')>(PEER, flags)
    bench.teardown(() => worker.kill())
    const id = await worker.run('start', {
      dataDir: join(directory, name),
      name,
      ...(settings && { settings }),
      ...more,
    })
    ids.push(id)
    return worker
  }
  const first = await start('host-0', { labels: seat(0) })
  const invite = await first.run('invite')
  const hosts = [first]
  for (let n = 1; n < size; n += 1) hosts.push(await start(`host-${n}`, { labels: seat(n), invite }))
  // The client must not become the head, because some cases kill the head.
  await chooseIdentity(join(directory, 'client'), (id) => ids.every((host) => host < id))
  const client = await start('client', { host: false, keep: false, invite })
  const settled = { peers: size + 1, replicas: size >= 5 ? 5 : size >= 3 ? 3 : 1 }
  const everybody = () => Promise.all([...hosts, client].map((peer) => peer.run('settled', settled)))
  await everybody()
  return {
    hosts,
    client,
    get all() {
      return [...hosts, client]
    },
    async restart(index) {
      hosts[index] = await start(`host-${index}`, { labels: seat(index) })
      await everybody()
    },
  }
}

export const named = (prefix: string, count: number): readonly string[] =>
  Array.from({ length: count }, (_, n) => `${prefix}-${n}`)

export type WebClient = Worker<typeof import('./web-client.ts')>

export async function startWebClient(bench: Bench): Promise<WebClient> {
  const client: WebClient = await Worker.start(new URL('./web-client.ts', import.meta.url))
  bench.teardown(() => client.kill())
  return client
}
