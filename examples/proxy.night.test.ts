// The shipped Caddyfile, in front of three gateways on loopback. `.ci/run --night` installs Caddy.

import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { z } from 'zod'
import { Actor, createNode, type MeshNode } from '../node/index.ts'
import { createClient } from '../node/web/client/index.ts'
import { createGateway } from '../node/web/http/index.ts'
import { ROOT } from '../test/package/install.ts'
import { onLoopback, PATIENCE, startProgram } from './test-support/containers.ts'
import { freePorts } from './test-support/tracker.ts'

/** Stands for the private network 10.0.0.x of the file. */
const NETWORK = '127.0.12.'
const ROOMS = ['a/b', 'ünï 🎲', 'x?y&z', 'line\nbreak', ...Array.from({ length: 20 }, (_, n) => `room-${n}`)]

class Room extends Actor {
  override state = {}
  protected override onConnect(): void {}
  protected override onResume(): void {}
  ping(): void {}
}

/** `gatewayOf` learns the address at which each token was last seen. */
async function serve(node: MeshNode, address: string, ports: number[], gatewayOf: Map<string, string>) {
  const gateway = createGateway(node, {
    user({ headers }) {
      const id = headers.get('authorization')!.replace('Bearer ', '')
      gatewayOf.set(id, address)
      return { id }
    },
    actors: (expose) => ({
      Room: expose(Room, { allow: () => true, methods: { ping: [] }, connect: z.null() }),
    }),
  })
  let status = 200
  const app = createServer()
  const health = createServer((_, response) => response.writeHead(status).end())
  const sockets = new Set<Socket>()
  app.on('connection', (socket) => sockets.add(socket))
  gateway.attach(app)
  await Promise.all([app, health].map((server, n) => once(server.listen(ports[n], address), 'listening')))
  const dies = (): void => {
    app.close()
    health.close().closeAllConnections()
    for (const socket of sockets) socket.destroy()
  }
  onTestFinished(dies)
  const drains = (): Promise<void> => {
    status = 503
    return gateway.close()
  }
  return { address, gateway, dies, drains }
}

async function behindCaddy() {
  const folder = mkdtempSync(join(tmpdir(), 'proxy-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const node = await createNode({ dataDir: join(folder, 'data'), actors: { Room } })
  onTestFinished(async () => void (await node.leave()))
  const [http, metrics, proxy] = (await freePorts(3)) as [number, number, number]
  const gatewayOf = new Map<string, string>()
  const gateways = await Promise.all(
    [1, 2, 3].map((n) => serve(node, NETWORK + n, [http, metrics], gatewayOf)),
  )
  const origin = `http://127.0.0.1:${proxy}`
  const shipped = readFileSync(join(ROOT, 'docs/operating/deploy/Caddyfile'), 'utf8')
  const site = onLoopback(shipped, { folder, address: '127.0.0.1', ports: { 8080: http, 9464: metrics } })
    .replaceAll('10.0.0.', NETWORK)
    .replace('app.example.com', origin)
  writeFileSync(join(folder, 'Caddyfile'), `{\nadmin off\ndefault_bind 127.0.0.1\n}\n${site}`)
  await startProgram(['caddy', 'run'], folder, { HOME: folder }).until(() => fetch(origin))
  const url = `${origin}/mesh`
  const clientOf = (token: string, transport: 'websocket' | 'http') => {
    const client = createClient<(typeof gateways)[number]['gateway']>({ url, token, transport })
    onTestFinished(() => client.close())
    return client
  }
  return { url, gateways, gatewayOf, clientOf }
}

describe.skipIf(spawnSync('caddy', ['version']).error)('the Caddyfile', { timeout: 120_000 }, () => {
  test.each(['dies', 'drains'] as const)('keeps a room at one gateway, also when that %s', async (how) => {
    const { url, gateways, gatewayOf, clientOf } = await behindCaddy()
    const openRaw = async (name: string, n: number): Promise<void> => {
      const headers = { authorization: `${n}-raw` }
      const socket = new WebSocket(`${url}/Room/${encodeURIComponent(name)}?at=${Math.random()}`, { headers })
      onTestFinished(() => socket.terminate())
      await once(socket, 'open')
    }
    const connections = ROOMS.flatMap((name, n) =>
      (['websocket', 'http'] as const).map((transport) =>
        clientOf(`${n}-${transport}`, transport).actor('Room', name).connect(),
      ),
    )
    const gatewaysOfRooms = () =>
      ROOMS.map((_, n) => [...new Set(['raw', 'websocket', 'http'].map((as) => gatewayOf.get(`${n}-${as}`)))])
    const areLive = () => connections.every(({ status }) => status.live)
    await Promise.all(ROOMS.map(openRaw))
    await expect.poll(areLive, PATIENCE).toBe(true)
    const before = gatewaysOfRooms().flat()
    expect(before).toHaveLength(ROOMS.length)
    expect(new Set(before).size).toBe(3)

    const [lost] = gateways
    await lost![how]()
    await expect.poll(() => gatewaysOfRooms().flat().length, PATIENCE).toBeGreaterThan(ROOMS.length)
    await Promise.all(ROOMS.map(openRaw))
    await expect
      .poll(() => areLive() && ![...gatewayOf.values()].includes(lost!.address), PATIENCE)
      .toBe(true)
    const after = gatewaysOfRooms().flat()
    expect(after).toEqual(before.map((address) => (address === lost!.address ? expect.any(String) : address)))
  })

  test('spreads the calls of one room, and the clients without a connection', async () => {
    const { url, gatewayOf, clientOf } = await behindCaddy()
    const ways: Record<string, (token: string) => Promise<unknown>> = {
      plain: (token) => fetch(`${url}/Room/a/ping`, { method: 'POST', headers: { authorization: token } }),
      websocket: (token) => clientOf(token, 'websocket').actor('Room', 'a').ping(),
      http: (token) => clientOf(token, 'http').actor('Room', 'a').ping(),
    }
    for (const [way, call] of Object.entries(ways)) {
      gatewayOf.clear()
      await Promise.all(Array.from({ length: 40 }, (_, n) => call(`${way}-${n}`)))
      expect(new Set(gatewayOf.values()).size, way).toBe(3)
    }
  })
})
