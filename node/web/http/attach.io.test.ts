import { createServer } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import { createGateway } from './index.ts'
import { connect, SESSION, served } from './test-support/served.ts'

test('user() finds the address of the connection at the end of X-Forwarded-For, whatever the client has written there', async () => {
  const { mesh, server, url } = await served()
  const seen: unknown[] = []
  const gateway = createGateway(mesh.node, {
    path: '/mesh2',
    user: ({ headers }) => void seen.push(headers.get('x-forwarded-for')),
    actors: () => ({}),
  })
  onTestFinished(() => gateway.close())
  gateway.attach(server)
  const headers = { 'x-forwarded-for': '192.0.2.1' }

  await fetch(`${url}2/openapi.json`)
  await fetch(`${url}2/openapi.json`, { headers })
  const client = await connect(`${url}2`, { headers })
  client.send({ kind: 'hello', session: SESSION })
  await client.closed

  expect(seen).toEqual(['127.0.0.1', '192.0.2.1, 127.0.0.1', '192.0.2.1, 127.0.0.1'])
})

test("idle connections outlast a load balancer's minute, unless the app has chosen a time, or closes its server", async () => {
  const { gateway, server, url } = await served()
  expect((await fetch(`${url}/openapi.json`)).headers.get('keep-alive')).toBe('timeout=75')
  expect(server.headersTimeout).toBe(75_000)
  expect(server.close().keepAliveTimeout).toBe(createServer().keepAliveTimeout)
  const chosen = createServer({ keepAliveTimeout: 620_000 })
  gateway.attach(chosen)
  expect(chosen.keepAliveTimeout).toBe(620_000)
})
