// The cost of metrics: the same processes make the same calls while they keep metrics, and while they do not.

import type { Case, Row } from '../harness/case.ts'
import { compare, type Subject } from '../harness/compare.ts'
import { named, startMesh } from '../mesh/mesh.ts'

const SHAPES = [
  { group: 'without a change, 64 in flight', type: 'Echo', method: 'echo', inFlight: 64 },
  { group: 'durable, 256 in flight', type: 'Cell', method: 'set', inFlight: 256 },
] as const
const WITHOUT = 'no listener'

export const metrics: Case = {
  name: 'metrics',
  about: 'calls with metrics on all peers, and without a listener',
  async run(bench) {
    const mesh = await startMesh(bench, 3)
    const rows: Row[] = []
    for (const { group, ...shape } of SHAPES) {
      const plan = { ...shape, names: named('actor', 100), bytes: 64, forMs: bench.forMs }
      const subject = (name: string): Subject => ({
        name,
        async measure() {
          await Promise.all(mesh.all.map((peer) => peer.run('keepMetrics', name !== WITHOUT)))
          await mesh.client.run('calls', plan) // after the switch, V8 compiles again
          return mesh.client.run('calls', plan)
        },
        watched: mesh.all,
      })
      const subjects = [subject(WITHOUT), { ...subject('metrics'), besides: [WITHOUT] }]
      rows.push(...(await compare({ group, by: 'throughput', steady: true, subjects }, bench)))
    }
    return rows
  },
}
