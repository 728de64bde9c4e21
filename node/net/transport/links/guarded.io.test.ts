// Added transports, with WebSockets as the example, and the address lists for all transports.

import { once } from 'node:events'
import { createServer as createHttpServer, request } from 'node:http'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { connect as connectTls } from 'node:tls'
import { webSockets } from '@libp2p/websockets'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { parseAddress } from '../addresses.ts'
import { EXCLUDED } from '../errors.ts'
import { UNAUTHENTICATED_BYTES, UNAUTHENTICATED_SOCKET_BYTES } from '../limits.ts'
import { type PeerOptions, Peers, until } from '../test-support/peers.ts'

const peers = new Peers()
afterEach(() => peers.stop())

const start = (options: PeerOptions = {}) =>
  peers.start({ transports: [webSockets()], listen: ['ws://127.0.0.1:0'], ...options })

async function listening(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

/** Speaks only HTTP, serves one host name, and adds headers, as the proxies of platforms do. */
const reverseProxy = (port: () => number | undefined): Server =>
  createHttpServer().on('upgrade', (asked, outer) => {
    if (!asked.headers.host?.startsWith('localhost:')) return void outer.destroy()
    const headers = { ...asked.headers, 'x-trace': 'x'.repeat(1500) }
    request({ host: '127.0.0.1', port: port(), headers })
      .on('error', () => outer.end('HTTP/1.1 502 Bad Gateway\r\n\r\n'))
      .on('upgrade', (answer, inner, head) => {
        const lines = Object.entries(answer.headers).map(([name, value]) => `${name}: ${value}\r\n`)
        outer.write(`HTTP/1.1 101 Switching Protocols\r\n${lines.join('')}\r\n`)
        outer.write(head)
        pipeline(outer, inner, () => {})
        pipeline(inner, outer, () => {})
      })
      .end()
  })

test('peers link through a proxy for HTTP, which is no evidence about them', async () => {
  const proxy: number = await listening(reverseProxy(() => server.network.ports()[0]))
  const server = await start({ announce: [`/dns4/localhost/tcp/${proxy}/ws`] })
  const client = await start({ announce: ['127.0.0.1:1'] })
  await client.network.connectTo(server.addresses, { timeoutMs: 15_000 })
  await until(() => server.isLinked(client), [server])
  for (const [from, to] of [
    [client, server],
    [server, client],
  ] as const) {
    from.network.sendService(to.id, { service: 'large', body: new Uint8Array(8 * 2 ** 20) })
    await until(() => to.of('service').length === 1)
    expect(await from.network.probe(to.addresses, to.id)).toBe('unknown')
  }
  await server.network.stop()
  await until(() => !client.isLinked(server))
  await expect(client.network.connectTo(server.addresses, { timeoutMs: 2000 })).rejects.toThrow(
    'no WebSocket opens',
  )
})

const UPGRADE = `GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${'A'.repeat(22)}==\r\n\r\n`
const POST = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999\r\n\r\n'

/** The beginning of a binary frame. */
function frame(announced: number, sent: number): Buffer {
  const bytes = Buffer.alloc(14 + sent)
  bytes.writeUInt16BE(0x82ff)
  bytes.writeUInt32BE(announced, 6)
  return bytes
}

test.each([
  ['a malformed frame', UPGRADE, Buffer.alloc(8, 0xff)],
  ['too many bytes', UPGRADE, frame(UNAUTHENTICATED_BYTES + 1, UNAUTHENTICATED_BYTES + 1)],
  ['a frame without an end', UPGRADE, frame(90 * 2 ** 20, UNAUTHENTICATED_SOCKET_BYTES)],
  ['a request without an end', POST, Buffer.alloc(UNAUTHENTICATED_SOCKET_BYTES)],
])('a stranger at a WebSocket is cut off at once: %s', async (_, greeting, bytes) => {
  const server = await start()
  const socket: Socket = connect(server.network.ports()[0]!, '127.0.0.1').on('error', () => {})
  socket.write(greeting)
  await once(socket, 'data')
  socket.write(bytes)
  await until(() => socket.closed, [], 4000) // before any time-out of the server
})

test('a greeting of TLS passes the gate', async () => {
  const { network } = await start({ listen: ['wss://127.0.0.1:0'] })
  // The server has no certificate, so its answer is a refusal.
  const [error] = await once(connectTls(network.ports()[0]!, '127.0.0.1'), 'error')
  expect(error.message).toContain('handshake failure')
})

test('each address has its own port, whatever the order of the transports', async () => {
  const { network, addresses } = await start({
    listen: ['ws://127.0.0.1:0', '127.0.0.1:0'],
    announce: ['a.example'],
  })
  expect(addresses).toEqual([`/dns/a.example/tcp/${network.ports()[0]}/ws/p2p/${network.self}`])
  await (await peers.start()).network.connectTo([`127.0.0.1:${network.ports()[1]}`], { timeoutMs: 15_000 })
  expect(String(parseAddress('wss://a.example'))).toBe('/dns/a.example/tcp/443/tls/ws')
})

test('an address without a transport is refused with advice', async () => {
  for (const listen of [['ws://127.0.0.1:0'], ['127.0.0.1:0', 'ws://127.0.0.1:0']])
    await expect(peers.start({ listen })).rejects.toThrow('the option "transports"')
  await expect((await peers.start()).network.connectTo(['ws://127.0.0.1:1'])).rejects.toThrow('"transports"')
  await expect(peers.start({ transports: [webSockets] })).rejects.toThrow('parentheses')
})

test.each([{ deny: ['127.0.0.0/8', '::1'] }, { allow: ['192.0.2.0/24'] }])(
  'an excluded address is neither dialled nor probed, however it is written: %j',
  async (lists) => {
    let connections = 0
    const port = await listening(
      createServer((socket) => socket.destroy()).on('connection', () => connections++),
    )
    const { network } = await start(lists)
    const other = (await start()).id
    for (const host of [
      '/ip4/127.0.0.1',
      '/ip4/0.0.0.0',
      '/ip6/::ffff:7f00:1',
      '/dns/localhost',
      '/dns4/127.1',
    ])
      for (const address of [`${host}/tcp/${port}`, `${host}/tcp/${port}/ws`]) {
        network.want(new Map([[other, [address]]]))
        await until(() => network.missing().get(other) !== undefined)
        expect(network.missing().get(other)).toMatchObject({
          error: { message: expect.stringContaining(EXCLUDED) },
        })
        expect(await network.probe([address], other)).toBe('unknown')
        network.want(new Map())
      }
    expect(connections).toBe(0)
  },
)

test('a WebSocket from an excluded address is closed', async () => {
  const [server, client] = [await start({ deny: ['127.0.0.1'] }), await start()]
  client.want(server)
  await until(() => server.of('warning').some(({ code }) => code === 'DENIED'), [server])
  expect(server.of('connected')).toEqual([])
})
