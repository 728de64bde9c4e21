// What a second process on one data directory gains if methods compute, and what a call costs in one process alone.

import { built } from '../harness/built.ts'
import type { Bench, Case, Row } from '../harness/case.ts'
import { compare, type Subject } from '../harness/compare.ts'
import type { Measured } from '../harness/statistics.ts'
import type { Worker } from '../harness/worker.ts'

type Jobs = typeof import('../cores/server.ts')
type Machine = readonly Worker<Jobs>[]

const SERVER = new URL('../cores/server.ts', import.meta.url)
/** In each process. */
const IN_FLIGHT = 32
const [ONE, TWO, BESIDE] = ['one process', 'two processes', 'one process, beside']
const WORKS = [
  { method: 'read', ms: 2 },
  { method: 'change', ms: 2 },
  // Without the computation, the processor time is that of the mesh.
  { method: 'read', ms: 0 },
  { method: 'change', ms: 0 },
] as const

export const cores = (flags: readonly string[]): Case => ({
  name: 'cores',
  about:
    'methods that compute for 2 ms, on one machine: two processes against one (aim: 1.7 times the calls)',
  async run(bench) {
    const fork = built<Jobs>(SERVER, bench.directory(), flags)
    const machines = new Map([
      [ONE, await startMachine(bench, fork, 1)],
      [TWO, await startMachine(bench, fork, 2)],
    ])
    if (bench.beside !== undefined)
      machines.set(
        BESIDE,
        await startMachine(bench, built(SERVER, bench.directory(), flags, bench.beside), 1),
      )
    const rows: Row[] = []
    for (const [name, [holder]] of machines) {
      const share = await holder!.run('create')
      if (name === TWO)
        rows.push({
          kind: 'note',
          text: `Of two processes, the holder runs ${Math.round(share * 100)} % of the actors.`,
        })
    }
    const stepsPerMs = await machines.get(ONE)![0]!.run('stepsPerMs')
    for (const { method, ms } of WORKS) {
      const plan = { method, steps: ms * stepsPerMs, inFlight: IN_FLIGHT, forMs: bench.forMs }
      const subjects = Array.from(
        machines,
        ([name, servers]): Subject => ({
          name,
          servers,
          measure: async () =>
            together(await Promise.all(servers.map((server) => server.run('calls', plan)))),
          besides: name === TWO ? [ONE] : name === ONE && machines.has(BESIDE) ? [BESIDE] : [],
        }),
      )
      // The warm-up of `compare` waits for more calls than methods of 2 ms can make.
      for (const servers of machines.values())
        await Promise.all(
          servers.map((server) => server.run('calls', { ...plan, steps: 0, forMs: bench.warmUpMs })),
        )
      const group = `a ${method} that computes for ${ms} ms`
      rows.push(...(await compare({ group, by: 'throughput', subjects }, bench)))
    }
    return rows
  },
})

async function startMachine(
  bench: Bench,
  fork: () => Promise<Worker<Jobs>>,
  processes: number,
): Promise<Machine> {
  const dataDir = bench.directory()
  const servers = await Promise.all(Array.from({ length: processes }, fork))
  bench.teardown(() => Promise.all(servers.map((server) => server.kill())))
  for (const server of servers) await server.run('start', dataDir)
  return servers
}

/** The latencies are those of the slowest process. */
function together(all: readonly Measured[]): Measured {
  const most = (name: 'p50Ms' | 'p99Ms' | 'maxMs') => Math.max(...all.map((each) => each[name]))
  const sum = (name: 'perSecond' | 'count') => all.reduce((total, each) => total + each[name], 0)
  return {
    p50Ms: most('p50Ms'),
    p99Ms: most('p99Ms'),
    maxMs: most('maxMs'),
    perSecond: sum('perSecond'),
    count: sum('count'),
  }
}
