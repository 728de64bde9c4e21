// Changes whose replicas are far away, beside etcd. The caller is at the actors' host, or at etcd's leader, so a change
// needs one round trip and one sync. Both systems get the same proxies. Go makes its system calls itself, so strace delays
// the syncs of etcd.

import { join } from 'node:path'
import type { Bench, Case, Row } from '../harness/case.ts'
import { compare } from '../harness/compare.ts'
import { Worker } from '../harness/worker.ts'
import { farPort } from '../mesh/far-port.ts'
import { named, type PeerWorker } from '../mesh/mesh.ts'
import { startEtcd } from '../peers/etcd.ts'
import { reservePorts, skipped, versionOf } from '../peers/foreign.ts'

const TRIP_MS = 40
const SYNC_MS = 5
const BYTES = 64
const ACTORS = 100
/** A measurement should span many round trips. */
const LEAST_MS = 3000
/** The most calls come first, and warm the processes up. */
const LOADS = [
  ['256 in flight', 'throughput', { inFlight: 256 }],
  ['1,000 calls a second', 'latency', { perSecond: 1000 }],
  ['100 calls a second', 'latency', { perSecond: 100 }],
  ['one at a time', 'latency', { inFlight: 1 }],
] as const
const SLOW_SYNCS = `strace -D -f --seccomp-bpf -o /dev/null -e trace=fsync,fdatasync -e inject=fsync,fdatasync:delay_enter=${SYNC_MS}ms`

export const far: Case = {
  name: 'far',
  about: `changes with round trips of ${TRIP_MS} ms and syncs of ${SYNC_MS} ms, beside etcd`,
  async run(bench) {
    const hosts = await startHosts(bench)
    const host = hosts[0]!
    const target = { type: 'FirstHostsCell', method: 'set', names: named('cell', ACTORS) }
    await host.run('once', { ...target, inFlight: ACTORS, bytes: BYTES })
    const distance = {
      proxy: (port: number) => farPort(bench, port, () => TRIP_MS),
      wrapper: SLOW_SYNCS.split(' '),
    }
    const etcd = versionOf('strace', ['-V']) === undefined ? undefined : await startEtcd(bench, distance)
    await etcd?.callLeader()
    const rows: Row[] = []
    for (const [group, by, load] of LOADS) {
      const plan = { ...load, bytes: BYTES, forMs: Math.max(bench.forMs, LEAST_MS) }
      const others = etcd ? [etcd.put(plan, ACTORS)] : []
      const change = {
        name: 'a change',
        measure: () => host.run('calls', { ...target, ...plan }),
        besides: others.map(({ name }) => name),
        servers: hosts,
      }
      rows.push(...(await compare({ group, by, subjects: [change, ...others] }, bench)))
    }
    const how = 'Debian: apt-get install etcd-server strace'
    return [...rows, etcd ? { kind: 'note', text: etcd.version } : skipped('etcd', how)]
  },
}

async function startHosts(bench: Bench): Promise<readonly PeerWorker[]> {
  const directory = bench.directory()
  const hosts: PeerWorker[] = []
  for (const [n, port] of (await reservePorts(bench, 3)).entries()) {
    const host: PeerWorker = await Worker.start(new URL('../mesh/peer.ts', import.meta.url))
    bench.teardown(() => host.kill())
    await host.run('start', {
      name: `host-${n}`,
      dataDir: join(directory, `${n}`),
      labels: { seat: `${n}` },
      listen: [`127.0.0.1:${port}`],
      announce: [`127.0.0.1:${await farPort(bench, port, () => TRIP_MS)}`],
      ...(hosts[0] && { invite: await hosts[0].run('invite') }),
    })
    await host.run('slowDisk', SYNC_MS)
    hosts.push(host)
  }
  await Promise.all(hosts.map((host) => host.run('settled', { peers: 3, replicas: 3 })))
  return hosts
}
