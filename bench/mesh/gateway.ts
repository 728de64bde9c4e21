// A gateway for the measured actors. All other paths get a bare handler, which is its floor.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { MeshNode } from '../../node/api/node.ts'
import { createGateway } from '../../node/web/http/index.ts'
import { Counter, Wall } from './actors.ts'

const ALL = 1e12

/** Resolves with the port. `/direct/<name>` makes the same call as the gateway, without any check. */
export async function serve(node: MeshNode): Promise<number> {
  const server = createServer(async ({ url = '' }, response) => {
    const [, way, name = ''] = url.split('/')
    response.end(String(way === 'direct' ? await node.call('Counter', name, 'increment', []) : 0))
  })
  const allow = () => true
  createGateway(node, {
    user: () => ({ id: 'bench' }),
    actors: (expose) => ({
      Counter: expose(Counter, { allow, methods: { increment: [] } }),
      Wall: expose(Wall, { allow, methods: { view: [] } }),
    }),
    // One user stands for all, and a reader that stalls must stay to be measured.
    limits: { maxStrangers: 10_000, readTimeoutMs: 600_000 },
    budget: {
      heldBytes: ALL,
      requestsPerSecond: ALL,
      bytesPerSecond: ALL,
      callMsPerSecond: ALL,
      watchMsPerSecond: ALL,
      newActorsPerMinute: ALL,
    },
  }).attach(server)
  server.keepAliveTimeout = 0 // connections rest while other subjects are measured
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}
