// Starts the two stacks. Both keep three synced copies, and their web servers run only JavaScript.

import { join } from 'node:path'
import { startPostgres, USER, withChildren } from '../day/postgres.ts'
import { ready, SERVERS } from '../day/system.ts'
import { built } from '../harness/built.ts'
import type { Tools } from '../harness/case.ts'
import type { Worker } from '../harness/worker.ts'
import { reservePorts } from '../peers/foreign.ts'
import { type App, client, HOST, type MeshApp } from './app.ts'
import type { Counts } from './counts.ts'
import type { MachineProcesses } from './holder.ts'

export interface Stack {
  /** Its web servers take turns. */
  readonly app: App
  processes(): readonly { readonly pid: number }[]
  /** Only if each machine has several processes. */
  readonly machines?: readonly MachineProcesses[]
  /** The totals of each server so far. Only the mesh has them. */
  counts(): Promise<readonly Counts[]>
}

export interface MeshStack extends Stack {
  /** Each web server by itself. */
  readonly servers: readonly MeshApp[]
  readonly hasStates: boolean
}

type MeshServer = Worker<typeof import('./mesh-server.ts')>

/** `copy`: the folder of another built copy of the package, which then runs in place of this one. */
export const buildMeshServer = (
  bench: Tools,
  flags: readonly string[],
  copy?: string,
): (() => Promise<MeshServer>) =>
  built(new URL('./mesh-server.ts', import.meta.url), bench.directory(), flags, copy)

/** `via` gives the port through which the others reach a peer. Each of the `processes` of a host is a web server. */
export async function meshStack(
  bench: Tools,
  fork: () => Promise<MeshServer>,
  hosts: number = SERVERS.length,
  via: (port: number) => Promise<number> = async (port) => port,
  processes = 1,
): Promise<MeshStack> {
  const directory = bench.directory()
  const machines: MeshServer[][] = []
  const ports: number[] = []
  for (const [n, port] of (await reservePorts(bench, hosts)).entries()) {
    const machine = await Promise.all(Array.from({ length: processes }, fork))
    bench.teardown(() => Promise.all(machine.map((worker) => worker.close())))
    const options = {
      name: `${n}`,
      dataDir: join(directory, `${n}`),
      listen: [`${HOST}:${port}`],
      announce: [`${HOST}:${await via(port)}`],
      ...(machines[0] && { invite: await machines[0][0]!.run('invite') }),
    }
    for (const worker of machine) ports.push(await worker.run('start', options))
    machines.push(machine)
  }
  const workers = machines.flat()
  for (const worker of workers)
    await ready(async () => {
      if (!(await worker.run('isSettled', hosts))) throw new Error(`the ${hosts} peers have not settled`)
    })
  return {
    app: client(ports),
    servers: ports.map((port) => client<MeshApp>([port])),
    hasStates: await workers[0]!.run('hasStates'),
    processes: () => workers,
    ...(processes > 1 && { machines }),
    counts: () => Promise.all(workers.map((worker) => worker.run('counts'))),
  }
}

export async function postgresStack(bench: Tools): Promise<Stack> {
  const databases = await reservePorts(bench, SERVERS.length)
  const pids = await startPostgres(bench, databases)
  const fork = built<typeof import('./postgres-server.ts')>(
    new URL('./postgres-server.ts', import.meta.url),
    bench.directory(),
  )
  const workers = await Promise.all(SERVERS.map(fork))
  bench.teardown(() => Promise.all(workers.map((worker) => worker.close())))
  const config = { host: HOST, port: databases[0], user: USER }
  const ports = await Promise.all(workers.map((worker) => worker.run('start', config)))
  await workers[0]!.run('createTable')
  return { app: client(ports), processes: () => [...workers, ...withChildren(pids)], counts: async () => [] }
}

/** The growth of one count over all servers. NaN for a stack without counts. */
export const grown = (before: readonly Counts[], after: readonly Counts[], what: keyof Counts): number =>
  after.length === 0 ? Number.NaN : after.reduce((sum, counts, n) => sum + counts[what] - before[n]![what], 0)
