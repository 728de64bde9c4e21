// The mesh for the day: three hosts, and a peer in this process that only calls.

import { join } from 'node:path'
import { createNode } from '../../node/index.ts'
import { built } from '../harness/built.ts'
import type { Bench } from '../harness/case.ts'
import type { Worker } from '../harness/worker.ts'
import { reservePorts } from '../peers/foreign.ts'
import { User } from './host.ts'
import { healthy, SERVERS, type System } from './system.ts'

type Host = Worker<typeof import('./host.ts')>

/** `flags` are for the Node.js of the hosts. */
export async function meshSystem(bench: Bench, flags: readonly string[]): Promise<System> {
  const directory = bench.directory()
  const ports = await reservePorts(bench, SERVERS.length)
  const fork: () => Promise<Host> = built(new URL('./host.ts', import.meta.url), bench.directory(), flags)
  const hosts: Host[] = []
  bench.teardown(() => Promise.all(hosts.map((host) => host.close())))
  const start = async (n: number, joining: { invite?: string } = {}): Promise<void> => {
    const name = `host-${n}`
    const host = await fork()
    hosts[n] = host
    bench.say(`${name} is process ${host.pid}`)
    await host.run('start', { name, dataDir: join(directory, name), metrics: `${ports[n]}`, ...joining })
  }
  const ready = (n: number) => healthy(`http://127.0.0.1:${ports[n]}/readyz`)
  await start(0)
  const invite = await hosts[0]!.run('invite')
  for (const n of SERVERS.slice(1)) await start(n, { invite })
  const node = await createNode({ dataDir: join(directory, 'caller'), invite, host: false, keep: false })
  bench.teardown(() => node.close())
  await ready(0)
  return {
    insert: (name, fields) => node.actor(User, name).insert(fields),
    read: async (name) => (await node.actor(User, name).read()).changes,
    update: (name, field, text) => node.actor(User, name).update(field, text),
    processes: () => hosts,
    servers: {
      async stop(n) {
        const since = performance.now()
        const outcome = JSON.stringify(await hosts[n]!.run('leave'))
        bench.say(`host-${n} has left in ${Math.round(performance.now() - since)} ms: ${outcome}`)
        await hosts[n]!.close()
      },
      kill: (n) => hosts[n]!.kill(),
      start: (n) => start(n).then(() => ready(n)),
    },
    backup: () => hosts[0]!.run('backup', join(directory, 'backup')),
  }
}
