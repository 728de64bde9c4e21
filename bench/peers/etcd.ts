// etcd: three members on this machine. A put is answered when a majority has synced it to disk.

import { join } from 'node:path'
import type { Bench, Tools } from '../harness/case.ts'
import type { Subject } from '../harness/compare.ts'
import type { Load } from '../harness/drive.ts'
import { Worker } from '../harness/worker.ts'
import { Foreign, reservePorts, versionOf } from './foreign.ts'

export const ETCD_HOW = 'Debian: apt-get install etcd-server'

export interface Etcd {
  readonly version: string
  put(plan: Load, keys: number): Subject
  /** From now on, puts go to the leader instead of the first member. */
  callLeader(): Promise<void>
}

/** Slows the links and the disks of the members. */
interface Distance {
  /** Resolves with the port through which the others reach that one. */
  proxy(port: number): Promise<number>
  /** The command that runs etcd. */
  readonly wrapper: readonly string[]
}

interface EtcdCluster {
  readonly version: string
  /** For clients, by member. */
  readonly ports: readonly number[]
  /** Starts a member, with its disk if it ran before. */
  start(member: number): Foreign
}

const url = (port: number | undefined): string => `http://127.0.0.1:${port}`

/** Undefined if etcd is not installed. */
export async function etcdCluster(bench: Tools, distance?: Distance): Promise<EtcdCluster | undefined> {
  const version = versionOf('etcd', ['--version'])
  if (version === undefined) return undefined
  const directory = bench.directory()
  const names = ['a', 'b', 'c']
  const [clients, peers] = [await reservePorts(bench, names.length), await reservePorts(bench, names.length)]
  const advertised = distance ? await Promise.all(peers.map(distance.proxy)) : peers
  const [command, ...before] = [...(distance?.wrapper ?? []), 'etcd']
  const start = (n: number): Foreign => {
    const name = names[n]!
    const member = Foreign.start(bench, command, [
      ...before,
      ...['--name', name, '--data-dir', join(directory, name), '--logger', 'zap', '--log-level', 'error'],
      ...['--listen-client-urls', url(clients[n]), '--advertise-client-urls', url(clients[n])],
      ...['--listen-peer-urls', url(peers[n]), '--initial-advertise-peer-urls', url(advertised[n])],
      ...['--initial-cluster', names.map((each, m) => `${each}=${url(advertised[m])}`).join(',')],
    ])
    bench.teardown(() => member.stop('SIGKILL'))
    return member
  }
  return { version, ports: clients, start }
}

export async function startEtcd(bench: Bench, distance?: Distance): Promise<Etcd | undefined> {
  const cluster = await etcdCluster(bench, distance)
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
    async callLeader() {
      for (const port of ports) {
        const metrics = await (await fetch(`${url(port)}/metrics`)).text()
        if (metrics.includes('\netcd_server_is_leader 1')) return client.run('connect', port)
      }
      throw new Error('etcd has no leader')
    },
    put: (plan, keys) => ({
      name: 'etcd put',
      measure: () => client.run('puts', { ...plan, keys }),
      watched: [client],
      servers,
    }),
  }
}
