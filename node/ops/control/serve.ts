// A local socket with routes: HTTP/1.1 with JSON bodies. Only the owner can open it (mode 0600), and may do everything.
//
// - [socket-is-private] The socket never exists with a wider mode than 0600.
// - [keep-live-socket] A live socket is never taken over: only a socket on which nobody answers is removed.
// - [close-without-waiting] Closing never waits for a request, because `leave` is a request that closes the node and
//   this server too.
// - [remove-only-own-socket] Closing removes only this server's socket: after a rename of the directory, its path can
//   lead to another one.

import { randomBytes } from 'node:crypto'
import { chmodSync, renameSync } from 'node:fs'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { createConnection } from 'node:net'
import { dirname, join } from 'node:path'
import { type Reader, WrongShape } from '../../../checkpoint/shapes.ts'
import { createPeerServer } from '../../net/http/http-turns.ts'
import { chooseSocketPath, identityOf, readLocation, removeLocation, writeLocation } from './location.ts'
import { errorToWire, MAX_BODY_BYTES } from './wire.ts'

export interface ControlServer {
  readonly socket: string
  /** Stops listening and removes the socket. Running requests may still answer [close-without-waiting]. */
  close(): Promise<void>
}

/** An error of a request, with its HTTP status and the body of the answer. */
export class RequestError extends Error {
  readonly code: string
  readonly status: number
  constructor(status: number, code: string, message: string) {
    super(message)
    this.code = code
    this.status = status
  }
}
export const badInput = (message: string): RequestError => new RequestError(400, 'BAD_INPUT', message)

/** Reads the body of a request. Throws BAD_INPUT, which names the wrong field. */
export function bodyOf<Body>(read: Reader<Body>, body: unknown): Body {
  try {
    return read(body)
  } catch (error) {
    throw error instanceof WrongShape ? badInput(`a wrong request: ${error.message}`) : error
  }
}

/** The handlers, by `<METHOD> <path>`. A handler that begins the response itself must also end it. */
export type Routes = Readonly<Record<string, (body: unknown, response: ServerResponse) => unknown>>

/** Serves the socket of a directory. `inUse`: the error if another server already answers on it. */
export async function serve(
  directory: string,
  routes: Routes,
  inUse: () => RequestError,
): Promise<ControlServer> {
  const old = readLocation(directory)?.socket
  if (old !== undefined && (await answers(old))) throw inUse()
  if (old !== undefined) removeLocation(directory, old) // [keep-live-socket]: left behind by a kill
  const socket = chooseSocketPath(directory)
  const server = createPeerServer((request, response) => void respond(routes, request, response))
  // [remove-only-own-socket]: a closing server removes the path on which it began to listen, whoever has it by then.
  const first = join(dirname(socket), `.${randomBytes(4).toString('hex')}`)
  await listen(server, first)
  renameSync(first, socket)
  const own = identityOf(socket)
  writeLocation(directory, { socket, pid: process.pid, startedAt: Date.now() })

  let closing: Promise<void> | undefined
  const close = async (): Promise<void> => {
    if (identityOf(socket) === own) removeLocation(directory, socket) // [remove-only-own-socket]
    server.close() // not awaited: [close-without-waiting]
    server.closeIdleConnections()
    server.unref()
  }
  return { socket, close: () => (closing ??= close()) }
}

function listen(server: Server, socket: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject)
    const before = restrictMode()
    server.listen(socket, () => {
      chmodSync(socket, 0o600)
      server.off('error', reject)
      resolve()
    })
    if (before !== undefined) process.umask(before) // the socket file is made inside listen()
  })
}

/**
 * [socket-is-private]. A worker thread cannot change the mask. There, the mode of the data directory (0700) must
 * protect the socket for a moment.
 */
function restrictMode(): number | undefined {
  try {
    return process.umask(0o177)
  } catch {
    return undefined
  }
}

function answers(socket: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createConnection(socket)
    probe.once('connect', () => {
      probe.destroy()
      resolve(true)
    })
    probe.once('error', () => resolve(false))
  })
}

async function respond(table: Routes, request: IncomingMessage, response: ServerResponse): Promise<void> {
  let status = 200
  let answer: unknown
  try {
    const route = `${request.method} ${request.url}`
    if (!Object.hasOwn(table, route))
      throw new RequestError(
        404,
        'UNKNOWN_ROUTE',
        `this node does not know ${route}. It may run an older release than this command`,
      )
    answer = await table[route]!(await readBody(request), response)
    if (response.headersSent) return
  } catch (error) {
    status = error instanceof RequestError ? error.status : 500
    answer = { error: errorToWire(error) }
  }
  if (response.destroyed) return
  // One request per connection: an open connection would delay the end of a leaving process.
  response.writeHead(status, { 'content-type': 'application/json', connection: 'close' })
  response.end(JSON.stringify(answer))
}

async function readBody(request: IncomingMessage): Promise<unknown> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of request as AsyncIterable<Buffer>) {
    size += chunk.length
    if (size > MAX_BODY_BYTES)
      throw new RequestError(413, 'BAD_INPUT', `the request is larger than ${MAX_BODY_BYTES} bytes`)
    chunks.push(chunk)
  }
  if (size === 0) return undefined
  try {
    return JSON.parse(Buffer.concat(chunks).toString('utf8'))
  } catch {
    throw badInput('the request body is not JSON')
  }
}
