// Reads from another peer. They are answered after the replicas have confirmed the host.

import { LIBP2P, startLibp2p } from '../floors/start.ts'
import type { Case, Row } from '../harness/case.ts'
import { compare } from '../harness/compare.ts'
import { named, startMesh } from '../mesh/mesh.ts'

const SHAPES = [
  { inFlight: 1, actors: 1 },
  { inFlight: 64, actors: 100 },
] as const
const BYTES = 64

export const reads: Case = {
  name: 'reads',
  about: 'remote reads, three replicas',
  async run(bench) {
    const libp2p = await startLibp2p(bench)
    const mesh = await startMesh(bench, 3)
    const names = named('read', 100)
    await mesh.client.run('create', { type: 'Echo', names, inFlight: 64 })
    const rows: Row[] = []
    for (const { inFlight, actors } of SHAPES) {
      const plan = { inFlight, bytes: BYTES, forMs: bench.forMs }
      const read = {
        name: 'read',
        measure: () =>
          mesh.client.run('calls', { type: 'Echo', method: 'echo', names: names.slice(0, actors), ...plan }),
        floors: [LIBP2P],
        watched: mesh.all,
      }
      rows.push(
        ...(await compare(
          {
            group: `${inFlight} in flight, ${BYTES} B, ${actors} actor${actors === 1 ? '' : 's'}`,
            by: inFlight === 1 ? 'latency' : 'throughput',
            steady: true,
            subjects: [libp2p(plan), read],
          },
          bench,
        )),
      )
    }
    return rows
  },
}
