// A local socket with routes: HTTP/1.1 with JSON bodies. Only the owner can open it (mode 0600), and may do everything.
//
// - [socket-is-private] The socket is never open to other users. On Windows, passwords see to that (pipe.ts).
// - [keep-live-socket] A live socket is never taken over: only a socket on which nobody answers is removed.
// - [close-without-waiting] Closing never waits for a request, because `leave` is a request that closes the node and
//   this server too.
// - [remove-only-own-socket] Closing removes only this server's socket: after a rename of the directory, its path can
//   lead to another one.

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { chmodSync, renameSync } from 'node:fs'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { resolve } from 'node:path'
import type { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { rethrowUnless } from '../../../checkpoint/expected-errors.ts'
import { WrongShape } from '../../../checkpoint/shapes.ts'
import { UnfitJson } from '../../api/read-json.ts'
import { shortened } from '../../api/shortened.ts'
import { createPeerServer } from '../../net/http/http-turns.ts'
import {
  connectTo,
  identityOf,
  readLocation,
  removeLocation,
  socketIn,
  withShortPath,
  writeLocation,
} from './location.ts'
import { demandPassword, newPipe, usesPipes } from './pipe.ts'
import {
  type BodyOf,
  errorToWire,
  type FieldReaders,
  fields,
  MAX_BODY_BYTES,
  tooLargeRequest,
  UPGRADE_PROTOCOL,
  upgraded,
  type WatchLine,
} from './wire.ts'

/** How long a silent stranger on the pipe of a dead server delays the next one. */
const PROBE_MS = 2000

export interface ControlServer {
  /** Stops listening and removes the socket. Running requests may still answer [close-without-waiting]. */
  close(): Promise<void>
}

/** An error of a request, with its HTTP status and the body of the answer. */
export class RequestError extends Error {
  readonly code: string
  readonly status: number
  constructor(status: number, code: string, message: string) {
    super(shortened(message))
    this.code = code
    this.status = status
  }
}
export const badInput = (message: string): RequestError => new RequestError(400, 'BAD_INPUT', message)

/** Reads the body of a request. Throws BAD_INPUT, which names the wrong field. */
export function readOrRefuse<Body>(read: (body: unknown) => Body, body: unknown): Body {
  try {
    return read(body ?? {})
  } catch (error) {
    throw error instanceof WrongShape ? badInput(`a wrong request: ${error.message}`) : error
  }
}

/** Its result is the body of the answer, or `{}` if it has none. A handler that begins the response itself must also end it. */
export interface RouteHandler<Sent = unknown, Answer = unknown> {
  (body: unknown, response: ServerResponse): unknown
  /** Parses the request in place of `JSON.parse`, and lifts the limit on its size. Throws SyntaxError. */
  readonly parse?: (json: Buffer) => unknown
  /** Never set. A client takes its types from here. */
  readonly types?: { readonly sent: Sent; readonly answer: Answer }
}
export type SentTo<Handler extends RouteHandler> = NonNullable<Handler['types']>['sent']
export type AnswerFrom<Handler extends RouteHandler> = NonNullable<Handler['types']>['answer']

/** The handlers, by `<METHOD> <path>`. */
export type Routes = Readonly<Record<string, RouteHandler>>

/** `handle` gets only these fields of the body, once they have passed their readers. */
export const route =
  <R extends FieldReaders, Answer>(
    readers: R,
    handle: (body: BodyOf<R>) => Answer,
  ): RouteHandler<BodyOf<R, undefined>, Awaited<Answer>> =>
  (body) =>
    handle(readOrRefuse(fields(readers), body))

/** The same for an answer of any size. `handle` resolves with the pieces of its JSON. */
export const routeInPieces =
  <R extends FieldReaders>(
    readers: R,
    handle: (body: BodyOf<R>) => Promise<Iterable<string>>,
  ): RouteHandler<BodyOf<R, undefined>> =>
  async (body, response) => {
    const pieces = await handle(readOrRefuse(fields(readers), body))
    response.writeHead(200, { 'content-type': 'application/json', connection: 'close' })
    await pipeline(pieces, response)
  }

/** The same for an answer that is a line of JSON for each item, until the items end or the client hangs up. */
export const stream =
  <R extends FieldReaders, Item, Line = Item>(
    readers: R,
    begin: (body: BodyOf<R>, signal: AbortSignal) => AsyncIterable<Item>,
    toJson?: (item: Item) => Line,
    toPieces = (line: WatchLine<unknown>): Iterable<string> => [JSON.stringify(line)],
  ): RouteHandler<BodyOf<R, undefined>, WatchLine<Line>> =>
  async (body, response) => {
    const gone = new AbortController()
    response.once('close', () => gone.abort())
    const send = (line: WatchLine<unknown>): boolean => response.write(`${JSON.stringify(line)}\n`)
    const drained = (): Promise<unknown> => once(response, 'drain', { signal: gone.signal })
    const items = begin(readOrRefuse(fields(readers), body), gone.signal)
    response.writeHead(200, { 'content-type': 'application/x-ndjson', connection: 'close' })
    response.flushHeaders()
    try {
      for await (const item of items) {
        // Each piece is held back, so that the last one shares its write with the newline.
        let held = ''
        for (const piece of toPieces({ change: toJson ? toJson(item) : item })) {
          if (held !== '' && !response.write(held)) await drained()
          held = piece
        }
        if (!response.write(`${held}\n`)) await drained()
        if (gone.signal.aborted) return
      }
      send({ done: true })
    } catch (error) {
      if (!gone.signal.aborted) send({ error: errorToWire(error) })
    }
    response.end()
  }

/**
 * Serves the socket of a directory. `inUse`: the error if another server already answers on it. `upgrade` gets the
 * connection of each `ControlSocket.upgrade()`, and owns it: closing the server leaves it open.
 */
export async function serve(
  directory: string,
  routes: Routes,
  inUse: () => RequestError,
  upgrade?: (socket: Duplex) => void,
): Promise<ControlServer> {
  if (await answers(directory)) throw inUse()
  removeLocation(directory) // [keep-live-socket]: left behind by a kill
  const server = createPeerServer((request, response) => void respond(routes, request, response))
  if (upgrade)
    server.on('upgrade', (request, socket, head) => {
      if (request.headers.upgrade !== UPGRADE_PROTOCOL || !server.listening) return void socket.destroy()
      socket.write(
        `HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: ${UPGRADE_PROTOCOL}\r\n\r\n`,
      )
      upgrade(upgraded(socket, head))
    })
  const isOwn = await (usesPipes() ? listenOnPipe : listenOnSocket)(server, directory).catch((error) => {
    server.close()
    throw error
  })

  let closing: Promise<void> | undefined
  const close = async (): Promise<void> => {
    if (isOwn()) removeLocation(directory) // [remove-only-own-socket]
    server.close() // not awaited: [close-without-waiting]
    server.closeIdleConnections()
    server.unref()
  }
  return { close: () => (closing ??= close()) }
}

/** The same for the holder of a data directory. Without routes, it only lets processes attach. */
export const serveNode = (
  dataDir: string,
  routes: Routes = {},
  upgrade?: (socket: Duplex) => void,
): Promise<ControlServer> =>
  serve(
    dataDir,
    routes,
    () => new RequestError(409, 'DATA_DIR_IN_USE', `another program serves ${dataDir}. Stop it first`),
    upgrade,
  )

/** Whether the directory still leads to this server. */
type IsOwn = () => boolean

async function listenOnSocket(server: Server, directory: string): Promise<IsOwn> {
  // [remove-only-own-socket]: a closing server removes the path on which it began to listen, whoever has it by then.
  const first = resolve(directory, `.${randomBytes(4).toString('hex')}`)
  await withShortPath(first, (path) => {
    const before = restrictMode()
    const listening = listen(server, path) // makes the file before it returns
    if (before !== undefined) process.umask(before)
    return listening
  })
  chmodSync(first, 0o600)
  const own = identityOf(first)
  renameSync(first, socketIn(directory))
  writeLocation(directory, { pid: process.pid })
  return () => identityOf(socketIn(directory)) === own
}

async function listenOnPipe(server: Server, directory: string): Promise<IsOwn> {
  const pipe = newPipe()
  demandPassword(server, pipe) // [socket-is-private]
  await listen(server, pipe.name)
  writeLocation(directory, { pid: process.pid, pipe })
  return () => readLocation(directory)?.pipe?.name === pipe.name
}

/** Without `exclusive`, a worker of node:cluster would ask its primary to listen. */
async function listen(server: Server, path: string): Promise<void> {
  await once(server.listen({ path, exclusive: true }), 'listening')
}

/**
 * [socket-is-private]. A worker thread cannot change the mask. There, the mode of the data directory (0700) must
 * protect the socket for a moment.
 */
function restrictMode(): number | undefined {
  try {
    return process.umask(0o077)
  } catch {
    return undefined
  }
}

async function answers(directory: string): Promise<boolean> {
  const probe = await connectTo(directory, AbortSignal.timeout(PROBE_MS)).catch(() => undefined)
  probe?.destroy()
  return probe !== undefined
}

async function respond(table: Routes, request: IncomingMessage, response: ServerResponse): Promise<void> {
  let status = 200
  let answer: unknown
  try {
    const route = `${request.method} ${request.url}`
    if (Object.keys(table).length === 0)
      throw new RequestError(
        404,
        'NOT_RUNNING',
        'this node takes no commands: give createNode the option control: true',
      )
    if (!Object.hasOwn(table, route))
      throw new RequestError(
        404,
        'UNKNOWN_ROUTE',
        `this node does not know ${route}. It may run an older release than this command`,
      )
    const handler = table[route]!
    answer = await handler(await readBody(request, handler), response)
    if (response.headersSent) return
  } catch (error) {
    status = error instanceof RequestError ? error.status : 500
    answer = { error: errorToWire(error) }
  }
  if (response.destroyed) return
  // One request per connection: an open connection would delay the end of a leaving process.
  response.writeHead(status, { 'content-type': 'application/json', connection: 'close' })
  response.end(JSON.stringify(answer ?? {}))
}

async function readBody(request: IncomingMessage, { parse }: RouteHandler): Promise<unknown> {
  const chunks: Buffer[] = []
  const mostBytes = parse === undefined ? MAX_BODY_BYTES : Number.POSITIVE_INFINITY
  let size = 0
  for await (const chunk of request as AsyncIterable<Buffer>) {
    size += chunk.length
    // The rest is read and dropped, because a client that is still writing would see a broken pipe instead of the refusal.
    if (size <= mostBytes) chunks.push(chunk)
  }
  if (size > mostBytes) throw tooLargeRequest()
  if (size === 0) return undefined
  try {
    const json = Buffer.concat(chunks)
    return parse ? parse(json) : JSON.parse(json.toString('utf8'))
  } catch (error) {
    rethrowUnless(error, SyntaxError, UnfitJson)
    throw badInput('the request body is not JSON')
  }
}
