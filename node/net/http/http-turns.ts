// Serves the requests of one connection one after the other. Node.js hands over all that have arrived, and keeps each
// answer until those before it are sent. So one packet with thousands of requests, from a client that reads nothing,
// would put thousands of answers into memory.

import type { RequestListener, Server } from 'node:http'
import type { Socket } from 'node:net'
import { outlastBalancers } from './idle-connections.ts'
import { createServer } from './node-http.ts'

/** Browsers send no request before the last one is answered, and load generators about ten. */
const MAX_WAITING = 64

const waiting = new WeakMap<Socket, number>()

export const inTurns =
  (listener: RequestListener): RequestListener =>
  (request, response) => {
    // A response gets its socket when the one before it has left the process.
    if (response.socket !== null) return listener(request, response)
    const { socket } = request
    const before = waiting.get(socket) ?? 0
    if (before >= MAX_WAITING) return void socket.destroy()
    waiting.set(socket, before + 1)
    response.once('socket', () => {
      waiting.set(socket, waiting.get(socket)! - 1)
      if (!socket.destroyed) queueMicrotask(() => listener(request, response)) // Node.js is still setting it up
    })
  }

const peerServers = new WeakSet<Server>()

/** A server of the peer itself, such as that of its health checks. Unlike those of the app, it answers while the peer leaves. */
export function createPeerServer(listener: RequestListener): Server {
  const server = createServer(inTurns(listener))
  outlastBalancers(server)
  peerServers.add(server)
  return server
}

export const isPeerServer = (server: Server): boolean => peerServers.has(server)
