// Answers a request over HTTP. The body and the reply are plain, so that node:http needs no web streams for a call.

import { type Budget, BYTES_OF } from './budget.ts'
import { ServedClient } from './connection.ts'
import { checkLength, decodePath, decodeSession, decodeText, type Encoding, tooLarge } from './decode.ts'
import { encodeValue } from './encode.ts'
import { eventStream } from './event-stream.ts'
import { type GatewayGuard, type Keys, onlyReads } from './guard.ts'
import { chooseProtocol } from './negotiation.ts'
import type { GatewayLimits } from './options.ts'
import { checkOrigin } from './origin.ts'
import { RequestRefused, wrongMethod } from './problems.ts'
import {
  ENCODING_HEADER,
  encodeBody,
  isElsewhere,
  MAX_KEY,
  MAX_LINE,
  PROTOCOLS_PARAMETER,
  type Problem,
  SESSION_HEADER,
  STREAM_HEADER,
  STREAM_PATH,
  SUBPROTOCOL,
} from './protocol.ts'
import type { Seat, Seats } from './seats.ts'
import { Streams } from './streams.ts'
import { GatewayVisit } from './visit.ts'

export interface HttpReply {
  readonly status: number
  readonly headers: Record<string, string>
  readonly body: string | ReadableStream<Uint8Array> | null
  /** Pays for the rest of the body, if that is still read. */
  readonly payer?: Budget | undefined
}

/** Passes on the chunks of a body until `take` returns false. Rejects if the client is gone. */
export type ReadBody = (take: (chunk: Uint8Array) => boolean) => Promise<void>

/** For a proxy, which cannot read the body of a 503: it may pass this request to another gateway, even a POST without a key. */
const EXECUTED_HEADER = 'mesh-executed'

const EVENTS = 'text/event-stream'
/** A larger answer is handed over in pieces of this size. */
const PIECE_BYTES = 64 * 1024

/** Browsers follow 20 redirects. */
const MOST_REDIRECTS = 19
const REDIRECTS_PARAMETER = 'mesh-redirects'

/** Never rejects. */
export async function answer(
  guard: GatewayGuard,
  request: Request,
  read: ReadBody,
  address?: string,
): Promise<HttpReply> {
  const visit = new GatewayVisit(guard, 'http')
  let seat: Seat | undefined
  let reply: HttpReply
  try {
    checkOrigin(request, guard.settings.origins)
    seat = guard.seats.take(address)
    reply = request.method === 'OPTIONS' ? preflight(request) : await serve(guard, request, read, seat, visit)
    visit.answered()
  } catch (error) {
    const refusal = visit.failed(error, (problem) => problemReply(problem, encodingOf(request)))
    seat?.budget?.bytes.pay(refusal.body.length)
    reply =
      error instanceof RequestRefused && isElsewhere(error.problem) ? redirected(refusal, request) : refusal
  }
  if (seat?.budget && typeof reply.body === 'string' && reply.body.length > PIECE_BYTES) {
    const bytes = Buffer.from(reply.body)
    reply.headers['content-length'] = String(bytes.length)
    reply = { ...reply, body: inPieces(bytes, guard, seat, seat.budget) }
  }
  if (seat !== undefined && !(reply.body instanceof ReadableStream)) guard.seats.free(seat)
  if (reply.status >= 400 && seat?.budget === undefined) await guard.seats.beforeRefusal()
  const origin = request.headers.get('origin')
  if (origin !== null && guard.settings.origins.includes(origin)) {
    reply.headers['access-control-allow-origin'] = origin
    reply.headers['access-control-expose-headers'] = 'retry-after'
    reply.headers['access-control-allow-credentials'] = 'true'
  }
  return { ...reply, payer: seat?.budget }
}

async function serve(
  guard: GatewayGuard,
  request: Request,
  read: ReadBody,
  seat: Seat,
  visit: GatewayVisit,
): Promise<HttpReply> {
  const { headers, method } = request
  const { limits, path } = guard.settings
  const url = new URL(request.url)
  if (url.pathname === path + STREAM_PATH) {
    const protocol = chooseProtocol(url.searchParams.get(PROTOCOLS_PARAMETER) ?? SUBPROTOCOL)
    if (method === 'POST') return serveStream(guard, request, read, seat, protocol)
    // A client whose WebSocket has failed asks so whether its offer was the reason.
    if (method === 'GET') return { status: 204, headers: headersFor('text/plain'), body: null }
  }
  if (method === 'GET' && url.pathname === `${path}/openapi.json`)
    return serveDescription(guard, request, seat)
  const asked = decodePath(guard.owns(url.pathname) ? url.pathname.slice(path.length) : '')
  const isGet = method === 'GET'
  const isWatch = isGet && headers.get('accept')?.includes(EVENTS)
  const { login, budget } = await guard.enter(seat, isWatch ? 'connection' : 'request', request)
  const kind = isWatch ? 'watch' : 'call'
  const wish = guard.find(kind, asked) ?? (await guard.refuse(kind, asked))
  visit.concerns(wish, headers)
  if (!isGet && method !== 'POST') {
    const refusal = visit.failed(wrongMethod(), problemReply)
    if (wish.isRead) refusal.headers['allow'] = 'GET, POST'
    return refusal
  }
  if (isGet && !wish.isRead) throw onlyReads() // any site can make a browser GET, without naming its origin
  const keys = keysOf(headers)
  const encoding = encodingOf(request)
  const admitted = await guard.admit({ login, budget, wish, encoding, visit }, async () => {
    const body = isGet ? url.searchParams.get('args') : await bodyOf(headers, read, limits, guard.seats, seat)
    return body || encodeValue([], encoding)
  })
  if (wish.kind === 'call') {
    const result = await visit.reach(() => guard.call(admitted, keys))
    const body = await guard.resultText(admitted, result)
    return { status: 200, headers: headersFor('application/json'), body }
  }
  const explain = (error: unknown): string => visit.failed(error, (problem) => problemText(problem, encoding))
  const events = await visit.reach(() => eventStream(guard, seat, admitted, explain))
  return eventsReply(events)
}

/** Has the client send the same again, so that its load balancer picks another gateway. Unlike a 503, that needs no code in the client. */
function redirected(refusal: HttpReply, request: Request): HttpReply {
  const query = new URL(request.url).searchParams
  const redirects = Number(query.get(REDIRECTS_PARAMETER))
  if (!(redirects < MOST_REDIRECTS)) return refusal
  query.set(REDIRECTS_PARAMETER, String(redirects + 1))
  // Only a query, because a proxy may have changed the path.
  return {
    status: 307,
    headers: { ...headersFor('text/plain'), location: `?${query}` },
    body: 'Another gateway offers this. Follow the redirect.\n',
  }
}

/** Strangers do not learn what is exposed. */
async function serveDescription(guard: GatewayGuard, request: Request, seat: Seat): Promise<HttpReply> {
  const { budget } = await guard.enter(seat, 'request', request)
  const body = await guard.description()
  budget.checkAnswer(true)
  budget.bytes.pay(body.length)
  return { status: 200, headers: headersFor('application/json'), body }
}

/** Opens the connection of a client without WebSockets, or passes a batch on to one. */
async function serveStream(
  guard: GatewayGuard,
  request: Request,
  read: ReadBody,
  seat: Seat,
  protocol: string,
): Promise<HttpReply> {
  const { url, headers } = request
  const { limits } = guard.settings
  const streams = Streams.of(guard.node)
  const address = headers.get(STREAM_HEADER)
  if (address !== null) {
    const { login, budget } = await guard.enter(seat, 'request', request)
    const batch = await bodyOf(headers, read, limits, guard.seats, seat)
    // Hundreds of requests can be admitted before the first of their bodies is paid.
    const holding = budget.hold(batch.length)
    await budget
      .batchTurn((shortage) => guard.cutOff.during(streams.forward(address, login.user.id, batch, shortage)))
      .finally(() => holding(0))
    return { status: 204, headers: {}, body: null }
  }
  guard.seats.awaitHello(seat)
  const hello = await bodyOf(headers, read, { ...limits, maxMessageBytes: MAX_LINE }, guard.seats, seat)
  guard.seats.checkOpen()
  const socket = streams.open((): string | undefined => connection.userId, limits.maxMessageBytes)
  const connection = new ServedClient(
    guard,
    seat,
    () => new Request(url, { headers }),
    socket,
    socket.raw,
    protocol,
  )
  await socket.receive(0, hello)
  return eventsReply(socket.events)
}

/** Without its last header, nginx holds events back. */
const eventsReply = (body: ReadableStream<Uint8Array>): HttpReply => ({
  status: 200,
  headers: { ...headersFor(EVENTS), 'x-accel-buffering': 'no' },
  body,
})

const encodingOf = ({ headers }: Request): Encoding =>
  headers.get(ENCODING_HEADER) === 'devalue' ? 'devalue' : 'json'

function keysOf(headers: Headers): Keys {
  const [idempotencyKey, session] = [headers.get('idempotency-key'), headers.get(SESSION_HEADER)]
  if (idempotencyKey === null) return session === null ? {} : { session: decodeSession(session) }
  checkLength('An Idempotency-Key', idempotencyKey, MAX_KEY)
  if (session === null && idempotencyKey !== '') return { idempotencyKey }
  throw new RequestRefused(
    'BAD_REQUEST',
    `An Idempotency-Key has 1 to ${MAX_KEY} characters, and no session.`,
  )
}

async function bodyOf(
  headers: Headers,
  read: ReadBody,
  limits: GatewayLimits,
  seats: Seats,
  seat: Seat,
): Promise<string> {
  const { maxMessageBytes, sendTimeoutMs } = limits
  if (Number(headers.get('content-length')) > maxMessageBytes) throw tooLarge(maxMessageBytes)
  const chunks: Uint8Array[] = []
  const { budget } = seat
  const holding = budget?.hold(0)
  let [bytes, held] = [0, 0]
  let isOver = false
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const late = (): void => reject(new RequestRefused('TOO_SLOW', `Send the body within ${sendTimeoutMs} ms.`))
  const timer = setTimeout(late, sendTimeoutMs)
  if (budget === undefined) seat.end = reject // [strangers-make-room]
  const stopEviction = budget?.holdings.onTransferEviction((why) => {
    stop()
    seats.free(seat)
    reject(why)
  })
  const stop = (): void => {
    isOver = true
    clearTimeout(timer)
    holding?.(0)
    stopEviction?.()
  }
  read((chunk) => {
    if (isOver) return false
    const cost = chunk.length + BYTES_OF.chunk
    chunks.push(chunk)
    bytes += chunk.length
    held += cost
    holding?.(held)
    budget?.bytes.pay(cost)
    try {
      if (bytes > maxMessageBytes || held > 2 * maxMessageBytes + BYTES_OF.request)
        throw tooLarge(maxMessageBytes)
      if (held > BYTES_OF.request) budget?.checkRoom('request')
      return true
    } catch (error) {
      reject(error)
      return false
    }
  }).then(resolve, () => reject(new RequestRefused('BAD_REQUEST', 'The body cannot be read.')))
  try {
    await promise
    return decodeText(Buffer.concat(chunks))
  } finally {
    stop()
    chunks.length = 0
  }
}

/** Only a stream tells whether a framework's client has read the answer. It frees the seat. */
function inPieces(
  bytes: Uint8Array,
  guard: GatewayGuard,
  seat: Seat,
  budget: Budget,
): ReadableStream<Uint8Array> {
  const holding = budget.hold(bytes.length)
  let at = 0
  let stalled: NodeJS.Timeout
  let stopEviction: () => void
  const stop = (): void => {
    clearTimeout(stalled)
    stopEviction()
    holding(0)
    guard.seats.free(seat)
  }
  return new ReadableStream(
    {
      start(stream) {
        const drop = (why = new Error('the client reads nothing')): void => {
          stop()
          stream.error(why)
        }
        stalled = setTimeout(drop, guard.settings.limits.readTimeoutMs).unref()
        stopEviction = budget.holdings.onTransferEviction(drop)
      },
      pull(stream) {
        stalled.refresh()
        stream.enqueue(new Uint8Array(bytes.subarray(at, at + PIECE_BYTES))) // a view would keep all of them
        at += PIECE_BYTES
        if (at < bytes.length) return
        stop()
        stream.close()
      },
      cancel: stop,
    },
    { highWaterMark: 0 },
  )
}

/** Each answer is for one user and one moment, and no browser may take it for a page. */
const headersFor = (type: string): HttpReply['headers'] => ({
  'content-type': type,
  'cache-control': 'no-store, no-transform',
  'x-content-type-options': 'nosniff',
})

/** The origin has been checked. Its `user` may need any header. */
const preflight = ({ headers }: Request): HttpReply => ({
  status: 204,
  headers: {
    'access-control-allow-headers': headers.get('access-control-request-headers') ?? '',
    'access-control-max-age': '600',
  },
  body: null,
})

const HEADERS_OF_STATUS: Readonly<Record<number, HttpReply['headers']>> = {
  401: { 'www-authenticate': 'Bearer' },
  405: { allow: 'POST' },
}

export const problemReply = (
  problem: Problem,
  encoding: Encoding = 'json',
): HttpReply & { body: string } => ({
  status: problem.status,
  headers: {
    ...headersFor('application/problem+json'),
    ...HEADERS_OF_STATUS[problem.status],
    ...(problem.retryAfter && { 'retry-after': String(problem.retryAfter) }),
    ...(problem.code === 'UNAVAILABLE' && problem.executed === 'no' && { [EXECUTED_HEADER]: 'no' }),
  },
  body: problemText(problem, encoding),
})

const problemText = ({ data, ...rest }: Problem, encoding: Encoding): string =>
  encodeValue(
    { ...rest, data: encoding === 'devalue' && data !== undefined ? JSON.parse(encodeBody(data)) : data },
    'json',
  )
