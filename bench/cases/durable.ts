// Durable calls to actors with three replicas, compared with their necessary parts: the trips to the host and on to a
// replica, and an append or a sync.

import { LIBP2P, SYNC, startDisk, startLibp2p } from '../floors/start.ts'
import type { Case, Row } from '../harness/case.ts'
import { compare } from '../harness/compare.ts'
import { named, startMesh } from '../mesh/mesh.ts'
import { orWithMetrics } from '../mesh/metrics.ts'

const SHAPES = [
  { inFlight: 1, actors: 1 },
  { inFlight: 256, actors: 100 },
] as const
const BYTES = 64
const METHODS = { Cell: 'set', Cart: 'add' } as const

export const durable: Case = {
  name: 'durable',
  about: 'calls that change a state, with three replicas',
  async run(bench) {
    const libp2p = await startLibp2p(bench)
    const disk = await startDisk(bench)
    const mesh = await startMesh(bench, 3)
    const names = named('cell', 100)
    for (const [type, method] of Object.entries(METHODS))
      await mesh.client.run('once', { type, method, names, inFlight: 64, bytes: BYTES })
    const rows: Row[] = []
    for (const { inFlight, actors } of SHAPES) {
      const plan = { inFlight, bytes: BYTES, forMs: bench.forMs }
      const subject = (name: string, type: keyof typeof METHODS, floors: readonly string[]) => ({
        name,
        measure: () =>
          mesh.client.run('calls', { type, method: METHODS[type], names: names.slice(0, actors), ...plan }),
        floors,
        watched: mesh.all,
      })
      rows.push(
        ...(await compare(
          {
            group: `${inFlight} in flight, ${BYTES} B, ${actors} actor${actors === 1 ? '' : 's'}`,
            by: inFlight === 1 ? 'latency' : 'throughput',
            steady: true,
            subjects: orWithMetrics(bench, mesh, [
              libp2p(plan),
              disk.sync(plan),
              subject('a counter', 'Cell', [LIBP2P, SYNC]),
              subject('a cart', 'Cart', [LIBP2P, SYNC]),
            ]),
          },
          bench,
        )),
      )
    }
    return rows
  },
}
