// Durable calls from outside the mesh. Each of three hosts has a gateway, as each of Restate's servers has an ingress.

import type { Case, Row } from '../harness/case.ts'
import { compare, type Subject } from '../harness/compare.ts'
import { startMesh, startWebClient } from '../mesh/mesh.ts'
import { skipped } from '../peers/foreign.ts'
import { RESTATE_HOW, startRestate } from '../peers/restate.ts'

const SHAPES = [
  { inFlight: 1, actors: 1 },
  { inFlight: 256, actors: 100 },
] as const
const DIRECT = 'node:http with the call'

export const gateway: Case = {
  name: 'gateway',
  about: 'durable calls through a gateway, beside bare node:http and Restate',
  async run(bench) {
    const restate = await startRestate(bench)
    const { hosts } = await startMesh(bench, 3)
    const ports = await Promise.all(hosts.map((host) => host.run('serveGateway')))
    const client = await startWebClient(bench)
    const watched = [client, ...hosts]
    const rows: Row[] = [restate ? { kind: 'note', text: restate.version } : skipped('Restate', RESTATE_HOW)]
    for (const { inFlight, actors } of SHAPES) {
      // A call to Restate can take half a second under this load, so a usual round would see few of them end.
      const plan = { inFlight, actors, ports, bytes: 0, forMs: bench.forMs * 4 }
      const rivals = restate ? [restate.calls('Counter', 'increment', plan, actors)] : []
      const besides = [DIRECT, ...rivals.map(({ name }) => name)]
      const posts = (path: string) => () => client.run('http1', { ...plan, path })
      const subjects: Subject[] = [
        { name: 'node:http alone', measure: posts('/'), watched },
        { name: DIRECT, measure: posts('/direct/*'), watched },
        { name: 'gateway, POST', measure: posts('/mesh/Counter/*/increment'), besides, watched },
        { name: 'gateway, WebSocket', measure: () => client.run('sockets', plan), besides, watched },
        ...rivals,
      ]
      const group = `${inFlight} in flight, ${actors} actor${actors === 1 ? '' : 's'}`
      const by = inFlight === 1 ? 'latency' : 'throughput'
      rows.push(...(await compare({ group, by, steady: true, subjects }, bench)))
    }
    return rows
  },
}
