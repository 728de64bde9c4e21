// The mesh for the day: three hosts, and a peer in this process that only calls.

import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { hasSeaweed, startSeaweed } from '../../checkpoint/archive/test-support/seaweed.ts'
import { createNode, type MeshNode } from '../../node/index.ts'
import { built } from '../harness/built.ts'
import type { NoteRow, Tools } from '../harness/case.ts'
import type { Worker } from '../harness/worker.ts'
import { reservePorts } from '../peers/foreign.ts'
import { type HostOptions, User } from './host.ts'
import { FIELDS, healthy, SERVERS, type System } from './system.ts'

type Host = Worker<typeof import('./host.ts')>

export interface MeshSystem extends System {
  /** The peer that only calls. */
  readonly node: MeshNode
  readonly servers: NonNullable<System['servers']> & {
    start(server: number, options: Partial<HostOptions>): Promise<void>
  }
  processes(): readonly Host[]
  failedHandOvers(): number
  /** Kills a host other than the first, and starts a new one with an empty disk. */
  replace(server: number): Promise<void>
  /** Kills all hosts, and starts them with these options. */
  restartAll(options: Partial<HostOptions>): Promise<void>
  /** Resolves when that host, by default the first, finds all copies complete. */
  whole(server?: number): Promise<void>
}

/** `flags` are for the Node.js of the hosts. `jobs` has the jobs of host.ts. Each host gets the `common` options. */
export async function meshSystem(
  bench: Tools,
  flags: readonly string[],
  jobs = new URL('./host.ts', import.meta.url),
  common: Partial<HostOptions> = {},
): Promise<MeshSystem> {
  const directory = bench.directory()
  const ports = await reservePorts(bench, SERVERS.length)
  const fork: () => Promise<Host> = built(jobs, bench.directory(), flags)
  const hosts: Host[] = []
  bench.teardown(() => Promise.all(hosts.map((host) => host.close())))
  const start = async (n: number, more: Partial<HostOptions> = {}): Promise<void> => {
    const name = `host-${n}`
    const host = await fork()
    hosts[n] = host
    bench.say(`${name} is process ${host.pid}`)
    await host.run('start', {
      name,
      dataDir: join(directory, name),
      metrics: `${ports[n]}`,
      ...common,
      ...more,
    })
  }
  const ready = (n: number) => healthy(`http://127.0.0.1:${ports[n]}/readyz`)
  await start(0)
  const invite = await hosts[0]!.run('invite')
  for (const n of SERVERS.slice(1)) await start(n, { invite })
  const node = await createNode({ dataDir: join(directory, 'caller'), invite, host: false, keep: false })
  bench.teardown(() => node.leave())
  await ready(0)
  let failedHandOvers = 0
  return {
    node,
    failedHandOvers: () => failedHandOvers,
    async replace(n) {
      await hosts[n]!.kill()
      await rm(join(directory, `host-${n}`), { recursive: true })
      await start(n, { invite: await hosts[0]!.run('invite') })
    },
    async restartAll(options) {
      await Promise.all(hosts.map((host) => host.kill()))
      await Promise.all(SERVERS.map((n) => start(n, options)))
    },
    whole: (n = 0) => ready(n),
    insert: (name, fields) => node.actor(User, name).insert(fields),
    async read(name) {
      const { fields, changes } = await node.actor(User, name).read()
      return fields.length === FIELDS ? changes : Number.NaN // a lost actor would pass for an unchanged one
    },
    update: (name, field, text) => node.actor(User, name).update(field, text),
    processes: () => hosts,
    servers: {
      async stop(n) {
        const since = performance.now()
        const outcome = await hosts[n]!.run('leave')
        if (!outcome.handedOver) failedHandOvers++
        bench.say(
          `host-${n} has left in ${Math.round(performance.now() - since)} ms: ${JSON.stringify(outcome)}`,
        )
        await hosts[n]!.close()
      },
      kill: (n) => hosts[n]!.kill(),
      start: (n: number, options?: Partial<HostOptions>) => start(n, options).then(() => ready(n)),
    },
    backup: () => hosts[0]!.run('backup', join(directory, 'backup')),
  }
}

/** The same with a continuous backup. The S3 server shares the machine, but its processor time is not counted. */
export async function archivedMeshSystem(
  bench: Tools,
  flags: readonly string[],
): Promise<MeshSystem | NoteRow> {
  if (!hasSeaweed) return { kind: 'note', text: 'archived-mesh needs `weed`, the program of SeaweedFS.' }
  const bucket = await startSeaweed()
  bench.teardown(() => bucket.stop())
  const since = performance.now()
  bench.teardown(() => {
    const { requests, bytesUp } = bucket.counts
    const perSecond = (1000 * requests) / (performance.now() - since)
    bench.say(`the bucket got ${perSecond.toFixed(1)} requests a second, and ${Math.round(bytesUp / 1e6)} MB`)
  })
  return meshSystem(bench, flags, undefined, {
    archive: { url: bucket.url('day'), credentials: bucket.credentials },
  })
}
