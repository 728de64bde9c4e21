// Servers for tests, a slow proxy, and a load balancer without sticky sessions.

import { once } from 'node:events'
import { createServer, type RequestListener, type Server } from 'node:http'
import {
  type AddressInfo,
  connect,
  createServer as createProxy,
  type Server as NetServer,
  type Socket,
} from 'node:net'
import { pipeline } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { onTestFinished } from 'vitest'

export async function listening(server: NetServer) {
  const sockets = new Set<Socket>()
  server.on('connection', (socket) => sockets.add(socket.on('close', () => sockets.delete(socket))))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const cut = (): void => {
    for (const socket of sockets) socket.destroy()
  }
  const kill = (): void => {
    server.close()
    cut()
  }
  onTestFinished(kill)
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/mesh`, sockets, cut, kill }
}

/** A proxy for `url` that carries `bytesPerSecond` in one direction, and hides what waits in its buffers. */
export function slowProxy(url: string, direction: 'up' | 'down', bytesPerSecond: number) {
  const step = Math.ceil(bytesPerSecond / 50)
  async function* slowly(chunks: AsyncIterable<Buffer>) {
    for await (const chunk of chunks)
      for (let at = 0; at < chunk.length; at += step) {
        const part = chunk.subarray(at, at + step)
        await sleep((1000 * part.length) / bytesPerSecond)
        yield part
      }
  }
  const proxy = createProxy({ allowHalfOpen: true }, (client) => {
    const server = connect({ port: Number(new URL(url).port), host: '127.0.0.1', allowHalfOpen: true })
    const from = direction === 'up' ? client : server
    const to = direction === 'up' ? server : client
    pipeline(from.iterator({ destroyOnReturn: false }), slowly, to, () => {})
    pipeline(to, from, () => {})
  })
  return listening(proxy)
}

/** Gives each request to the next of `servers`. */
export async function balance(servers: readonly Server[], webSockets: 'pass' | 'refuse' | 'hang') {
  const seen = { streams: 0, emptyPosts: 0 }
  let turn = 0
  const next = (): Server => servers[turn++ % servers.length]!
  const pass: RequestListener = (request, response) => {
    if (request.headers.accept === 'text/event-stream') seen.streams++
    if (request.headers['content-length'] === '0') seen.emptyPosts++
    next().emit('request', request, response)
  }
  const front = createServer(pass).on('upgrade', (request, socket, head) => {
    socket.on('error', () => {})
    if (webSockets === 'pass') next().emit('upgrade', request, socket, head)
    else if (webSockets === 'refuse') socket.end('HTTP/1.1 403 Forbidden\r\n\r\n')
  })
  return { seen, ...(await listening(front)) }
}
