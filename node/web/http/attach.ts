// Puts a gateway on a server of node:http or node:https, beside whatever else it serves.

import type { EventEmitter } from 'node:events'
import { type IncomingMessage, type Server, type ServerResponse, STATUS_CODES } from 'node:http'
import { Server as NetServer } from 'node:net'
import { type Duplex, pipeline, Readable } from 'node:stream'
import type { WebSocketServer } from 'ws'
import { rethrowUnless } from '../../../checkpoint/expected-errors.ts'
import { MeshError } from '../../api/errors.ts'
import { inTurns } from '../../net/http/http-turns.ts'
import { outlastBalancers } from '../../net/http/idle-connections.ts'
import { BYTES_OF } from './budget.ts'
import { ServedClient } from './connection.ts'
import type { GatewayGuard } from './guard.ts'
import { chooseProtocol } from './negotiation.ts'
import { MAX_TIMER_MS } from './options.ts'
import { checkOrigin } from './origin.ts'
import { RequestRefused, wrongMethod } from './problems.ts'
import { admitRawClient, serveRawClient } from './raw-client.ts'
import { answer, type HttpReply, problemReply, type ReadBody } from './requests.ts'
import type { Seat } from './seats.ts'
import { GatewayVisit } from './visit.ts'
import { loadWs } from './ws-library.ts'

/** Time for a client to read a refusal while it still sends. A connection that is cut at once loses the answer. */
const LINGER_MS = 1000

/** How much of a refused body is read, so that its connection can be used again. */
const LINGER_BYTES = 2 * 2 ** 20

/** One listener for all gateways of a server. Node.js emits `upgrade` only if there is one. */
const wantUpgrades = (): void => {}

/** A raw client has no `protocol`, and gets the first subprotocol that it offers, because a browser gives up without one. */
async function socketServerOf(guard: GatewayGuard, protocol: string | undefined): Promise<WebSocketServer> {
  const ws = await loadWs()
  const { maxMessageBytes } = guard.settings.limits
  return new ws.WebSocketServer({
    ...{ closeTimeout: MAX_TIMER_MS }, // PacedSocket knows whether a client still reads. @types/ws lacks this option.
    noServer: true,
    clientTracking: false,
    autoPong: false, // they would pile up for a client that does not read
    maxPayload: maxMessageBytes,
    perMessageDeflate: false, // a kilobyte would stand for a megabyte
    // Tiny pieces take far more time and memory than their bytes.
    maxFragments: 16 + Math.ceil(maxMessageBytes / 1000),
    maxBufferedChunks: 16 + Math.ceil(maxMessageBytes / 64), // the smallest chunks of the Autobahn suite
    ...(protocol && { handleProtocols: () => protocol }),
  })
}

/** Throws BAD_INPUT. */
export function attach(current: () => GatewayGuard, server: Server): void {
  // An app of Express emits events too, but no requests.
  if (!(server instanceof NetServer))
    throw new MeshError(
      'BAD_INPUT',
      'attach needs a server of node:http or node:https. With Express, give the result of app.listen(), and with Hono that of serve(app)',
    )
  outlastBalancers(server)
  const serve = inTurns((incoming, response) => void respond(current(), incoming, response))
  // All listeners get every request, and frameworks add theirs at any time. So `emit` intercepts the gateway's requests.
  const events: EventEmitter = server
  const emit = events.emit.bind(server)
  const isFirst = !server.listeners('upgrade').includes(wantUpgrades)
  if (isFirst) listenForSockets(server)
  events.emit = (event, ...args) => {
    if (event !== 'request' && event !== 'upgrade') return emit(event, ...args)
    const [incoming, to, head] = args
    // If the app has no listener, the gateway answers other paths with 404.
    const isWanted = !isFirst || appListens(server, event)
    if (isWanted && !current().owns(pathOf(incoming))) return emit(event, ...args)
    if (event === 'request') serve(incoming, to)
    else void upgrade(current(), incoming, to, head)
    return true
  }
}

const appListens = (server: Server, event: string): boolean =>
  server.listeners(event).some((listener) => listener !== wantUpgrades)

/** Java's client offers an upgrade to HTTP/2 with each request. That can stay an ordinary request. */
function listenForSockets(
  server: Server & { shouldUpgradeCallback?: (incoming: IncomingMessage) => boolean },
): void {
  server.on('upgrade', wantUpgrades)
  const isUpgrade = server.shouldUpgradeCallback?.bind(server)
  if (isUpgrade === undefined) return
  server.shouldUpgradeCallback = (incoming) =>
    isUpgrade(incoming) &&
    (incoming.headers.upgrade?.toLowerCase() === 'websocket' || appListens(server, 'upgrade'))
}

const pathOf = ({ url = '' }: IncomingMessage): string => url.split('?', 1)[0]!

/** Without its body. Like a proxy, this appends the client's address to X-Forwarded-For: the only one there that nobody can forge. */
function requestOf({ socket, headers, url, method = 'GET' }: IncomingMessage): Request {
  if (method === 'TRACE') throw wrongMethod() // No Request can have it.
  try {
    const { origin } = new URL(`${'encrypted' in socket ? 'https' : 'http'}://${headers.host ?? 'localhost'}`)
    const request = new Request(`${origin}${url}`, { method })
    for (const name in headers) request.headers.set(name, String(headers[name]))
    request.headers.append('x-forwarded-for', socket.remoteAddress ?? 'unknown')
    return request
  } catch (error) {
    rethrowUnless(error, TypeError)
    throw new RequestRefused('BAD_REQUEST', 'The method, the URL or a header is impossible.')
  }
}

const readerOf =
  (incoming: IncomingMessage): ReadBody =>
  (take) =>
    new Promise((resolve, reject) => {
      if (incoming.destroyed) return reject(incoming.errored)
      const pass = (chunk: Buffer): void => {
        if (take(chunk)) return
        incoming.off('data', pass).pause()
        resolve()
      }
      incoming.on('data', pass).on('end', resolve).on('error', reject)
    })

async function respond(
  guard: GatewayGuard,
  incoming: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  let reply: HttpReply
  try {
    reply = await answer(guard, requestOf(incoming), readerOf(incoming), incoming.socket.remoteAddress)
  } catch (error) {
    reply = new GatewayVisit(guard, 'http').failed(error, problemReply)
    await guard.seats.beforeRefusal()
  }
  const { status, headers, body, payer } = reply
  if (!incoming.complete)
    linger(incoming, (bytes) => (payer ? payer.bytes.pay(bytes) : guard.seats.discarded(bytes)))
  // A balancer of TCP picks a gateway only for a new connection.
  if (status === 307 || (status === 503 && guard.cutOff.isCutOff)) headers['connection'] = 'close'
  if (typeof body === 'string') headers['content-length'] = String(Buffer.byteLength(body))
  if (body instanceof ReadableStream) {
    if (response.destroyed) return body.cancel()
    const source = Readable.fromWeb(body).on('end', () =>
      response.setTimeout(guard.settings.limits.readTimeoutMs),
    )
    pipeline(source, response.writeHead(status, headers), () => {}) // either end destroys the other
    return
  }
  response.writeHead(status, headers).end(body)
  if (response.writableLength > 0) response.setTimeout(guard.settings.limits.readTimeoutMs)
}

/** Each chunk is a new buffer, even if nobody looks at it. So it is paid for. */
function linger(incoming: IncomingMessage, pay: (bytes: number) => void): void {
  let left = LINGER_BYTES
  incoming.resume().on('data', ({ length }: Buffer) => {
    pay(length)
    left -= length + BYTES_OF.chunk
    if (left < 0) incoming.pause()
  })
  setTimeout(() => incoming.complete || incoming.destroy(), LINGER_MS).unref()
}

async function upgrade(
  guard: GatewayGuard,
  incoming: IncomingMessage,
  raw: Duplex,
  head: Buffer,
): Promise<void> {
  raw.on('error', () => {}) // it closes, too
  const { seats, settings } = guard
  const visit = new GatewayVisit(guard, 'websocket')
  let seat: Seat | undefined
  try {
    const request = requestOf(incoming)
    checkOrigin(request, settings.origins)
    if (!guard.owns(pathOf(incoming)) || request.headers.get('upgrade')?.toLowerCase() !== 'websocket')
      throw new RequestRefused('NOT_FOUND', 'No upgrade is possible here. Use plain HTTP/1.1.')
    const isRaw = pathOf(incoming).replace(/\/$/, '') !== settings.path
    const protocol = isRaw ? undefined : chooseProtocol(request.headers.get('sec-websocket-protocol') ?? '')
    seats.checkOpen()
    const taken = seats.take(incoming.socket.remoteAddress)
    seat = taken
    const free = (): void => seats.free(taken)
    raw.once('close', free) // ws may refuse the handshake
    if (!isRaw) seats.awaitHello(taken)
    const socketServer = await socketServerOf(guard, protocol)
    const admitted = isRaw ? await admitRawClient(guard, taken, request, visit) : undefined
    seats.checkOpen()
    if (isRaw) guard.cutOff.check() // Our client learns it from a message, because browsers hide a handshake's status.
    if (taken.evicted) throw taken.evicted
    socketServer.handleUpgrade(incoming, raw, head, (socket) => {
      raw.off('close', free)
      if (admitted) serveRawClient(guard, taken, admitted, visit, socket, raw)
      else new ServedClient(guard, taken, () => requestOf(incoming), socket, raw, protocol!)
    })
  } catch (error) {
    const { status, headers, body } = visit.failed(error, problemReply)
    if (seat !== undefined) seats.free(seat)
    if (seat !== undefined && seat.budget === undefined) await seats.beforeRefusal()
    const lines = Object.entries({ ...headers, connection: 'close' }).map((header) => header.join(': '))
    raw.end([`HTTP/1.1 ${status} ${STATUS_CODES[status]}`, ...lines, '', body].join('\r\n'), () =>
      raw.destroy(),
    )
  }
}
