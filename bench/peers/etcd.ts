// etcd: three members on this machine. A put is answered when a majority has synced it to disk.

import { join } from 'node:path'
import type { Bench } from '../harness/case.ts'
import type { Subject } from '../harness/compare.ts'
import type { Plan } from '../harness/drive.ts'
import { Worker } from '../harness/worker.ts'
import { Foreign, reservePorts, versionOf } from './foreign.ts'

export const ETCD_HOW = 'Debian: apt-get install etcd-server'

export interface Etcd {
  readonly version: string
  put(plan: Plan, keys: number): Subject
}

interface EtcdCluster {
  readonly version: string
  /** For clients, by member. */
  readonly ports: readonly number[]
  /** Starts a member, with its disk if it ran before. */
  start(member: number): Foreign
}

/** Undefined if etcd is not installed. */
export async function etcdCluster(bench: Bench): Promise<EtcdCluster | undefined> {
  const version = versionOf('etcd', ['--version'])
  if (version === undefined) return undefined
  const directory = bench.directory()
  const names = ['a', 'b', 'c']
  const [clients, peers] = [await reservePorts(bench, names.length), await reservePorts(bench, names.length)]
  const url = (port: number | undefined): string => `http://127.0.0.1:${port}`
  const start = (n: number): Foreign => {
    const name = names[n]!
    const member = Foreign.start(bench, 'etcd', [
      ...['--name', name, '--data-dir', join(directory, name), '--logger', 'zap', '--log-level', 'error'],
      ...['--listen-client-urls', url(clients[n]), '--advertise-client-urls', url(clients[n])],
      ...['--listen-peer-urls', url(peers[n]), '--initial-advertise-peer-urls', url(peers[n])],
      ...['--initial-cluster', names.map((each, m) => `${each}=${url(peers[m])}`).join(',')],
    ])
    bench.teardown(() => member.stop('SIGKILL'))
    return member
  }
  return { version, ports: clients, start }
}

export async function startEtcd(bench: Bench): Promise<Etcd | undefined> {
  const cluster = await etcdCluster(bench)
  if (cluster === undefined) return undefined
  const { version, ports } = cluster
  const servers = ports.map((_, n) => cluster.start(n))
  const client = await Worker.start<typeof import('./etcd-client.ts')>(
    new URL('./etcd-client.ts', import.meta.url),
  )
  bench.teardown(() => client.kill())
  await client.run('connect', ports[0]!)
  return {
    version,
    put: (plan, keys) => ({
      name: 'etcd put',
      measure: () => client.run('puts', { ...plan, keys }),
      watched: [client],
      servers,
    }),
  }
}
