// Many WebSockets watch one busy actor. The gateway is on another peer than the actor, so that their costs are apart.

import type { Case, Row } from '../harness/case.ts'
import { processorUs } from '../harness/processor.ts'
import { spread } from '../harness/statistics.ts'
import { startMesh, startWebClient } from '../mesh/mesh.ts'

const POSTS = { name: 'wall', perSecond: 100, seconds: 5, bytes: 64 }
/** Fills the buffers of the system within the first seconds. */
const LARGE_POSTS = { ...POSTS, bytes: 20_000 }

const metric = (group: string, name: string, unit: string, values: readonly number[]): Row => ({
  kind: 'metric',
  group,
  name,
  unit,
  value: spread(values),
})

export const watchers: Case = {
  name: 'watchers',
  about: '1,000 watchers of an actor with 100 changes a second, beside one; the memory for a stalled one',
  async run(bench) {
    const { hosts, client: gateway } = await startMesh(bench, 3, { flags: ['--expose-gc'] })
    const [host, writer] = [hosts[0]!, hosts[1]!]
    const { name, seconds } = POSTS
    await writer.run('create', { type: 'Wall', names: [name], inFlight: 1 })
    const port = await gateway.run('serveGateway')
    const client = await startWebClient(bench)

    const measure = async (count: number) => {
      await client.run('watch', { port, name, count })
      await client.run('received')
      const [hostUs, gatewayUs] = [processorUs([host]), processorUs([gateway])]
      const start = performance.now()
      await writer.run('post', POSTS)
      const { bytes, messages } = await client.run('received')
      const took = (performance.now() - start) / 1000
      const hostMs = (processorUs([host]) - hostUs) / 1000
      const gatewayMs = (processorUs([gateway]) - gatewayUs) / 1000
      return { count, took, hostMs, gatewayMs, bytes: bytes / count, messages: messages / count }
    }
    const counts = [1, 1000]
    for (const count of counts) await measure(count) // warms up
    const runs: Awaited<ReturnType<typeof measure>>[] = []
    for (let round = 0; round < bench.rounds; round++)
      for (const count of counts) runs.push(await measure(count))
    const rows = counts.flatMap((count) => {
      const group = `${count} watching`
      const rates = (what: keyof (typeof runs)[0]) =>
        runs.filter((run) => run.count === count).map((run) => run[what] / run.took)
      return [
        metric(group, 'processor of the host', 'ms/s', rates('hostMs')),
        metric(group, 'processor of the gateway', 'ms/s', rates('gatewayMs')),
        metric(group, 'bytes to each', 'B/s', rates('bytes')),
        metric(group, 'messages to each', '1/s', rates('messages')),
      ]
    })

    await client.run('watch', { port, name, count: 1, isStalled: true })
    for (let step = 1; step <= 4; step++) {
      await writer.run('post', LARGE_POSTS)
      const megabytes = (step * seconds * POSTS.perSecond * LARGE_POSTS.bytes) / 1e6
      const held = (await gateway.run('heldBytes')) / 2 ** 20
      rows.push(metric('1 stalled', `memory of the gateway after ${megabytes} MB of changes`, 'MiB', [held]))
    }
    return rows
  },
}
