// Remote calls that change nothing, compared with an echo of the same bytes.

import { LIBP2P, startLibp2p, startTcp, TCP } from '../floors/start.ts'
import type { Case, Row } from '../harness/case.ts'
import { compare } from '../harness/compare.ts'
import { named, startMesh } from '../mesh/mesh.ts'
import { orWithMetrics } from '../mesh/metrics.ts'

const KIB_64 = 64 * 1024

const SHAPES = [
  { inFlight: 1, actors: 1, bytes: 64 },
  { inFlight: 64, actors: 1, bytes: 64 },
  { inFlight: 64, actors: 1000, bytes: 64 },
  { inFlight: 1000, actors: 1, bytes: 64 },
  { inFlight: 1000, actors: 1000, bytes: 64 },
  { inFlight: 1, actors: 1, bytes: KIB_64 },
  { inFlight: 64, actors: 1000, bytes: KIB_64 },
] as const

export const calls: Case = {
  name: 'calls',
  about: 'remote calls without a change: latency and throughput, one host, two processes',
  async run(bench) {
    const tcp = await startTcp(bench)
    const libp2p = await startLibp2p(bench)
    const mesh = await startMesh(bench, 1)
    const names = named('echo', 1000)
    // A read creates no actor, and that of an absent actor takes another path.
    for (const type of ['Echo', 'ReadCart']) await mesh.client.run('create', { type, names, inFlight: 64 })
    const rows: Row[] = []
    for (const { inFlight, actors, bytes } of SHAPES) {
      const plan = { inFlight, bytes, forMs: bench.forMs }
      const subject = (name: string, type: string, method: string) => ({
        name,
        measure: () => mesh.client.run('calls', { type, method, names: names.slice(0, actors), ...plan }),
        floors: [LIBP2P],
        watched: mesh.all,
      })
      const size = bytes === KIB_64 ? '64 KiB' : `${bytes} B`
      rows.push(
        ...(await compare(
          {
            group: `${inFlight} in flight, ${size}, ${actors} actor${actors === 1 ? '' : 's'}`,
            by: inFlight === 1 ? 'latency' : 'throughput',
            steady: true,
            subjects: orWithMetrics(bench, mesh, [
              tcp(plan),
              { ...libp2p(plan), floors: [TCP] },
              subject('call', 'Echo', 'echo'),
              // A cart returns a number, so an echo of 64 KiB is no floor for it.
              ...(bytes === KIB_64 ? [] : [subject('call, a cart', 'ReadCart', 'total')]),
            ]),
          },
          bench,
        )),
      )
    }
    return rows
  },
}
