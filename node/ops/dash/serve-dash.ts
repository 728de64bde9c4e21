// The web page of `mesh dash` (page/), and the requests that it makes: both on loopback, behind a token in the address.
//
// - [dash-needs-token] Without the token there is nothing: no file, no answer that says more than that.
// - [dash-allows-listed-requests] The page can do what its buttons do. Requests for secrets, for files on this machine
//   and for the end of a peer are not passed on.
// - [dash-is-self-contained] The browser loads nothing from other hosts, and other pages cannot show this one in a
//   frame.
// - [dash-is-same-origin] Other sites get nothing, even with the token: neither by a request from their page, nor by a
//   name of theirs that leads to this machine (DNS rebinding).

import { randomBytes, timingSafeEqual } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { rethrowUnless } from '../../../checkpoint/expected-errors.ts'
import { PACKAGE_ROOT } from '../../entries.ts'
import { listenAt } from '../../net/http/http-listening.ts'
import { inTurns } from '../../net/http/http-turns.ts'
import { outlastBalancers } from '../../net/http/idle-connections.ts'
import type { ControlRoute } from '../control/routes.ts'
import { ControlSocket } from '../control/socket.ts'
import { ControlError, errorToWire, MAX_BODY_BYTES, tooLargeRequest } from '../control/wire.ts'
import { withTypedValues } from './typed-values.ts'

export interface DashOptions {
  /** The data directory of the node, which must serve its control socket. */
  readonly dataDir: string
  /** Default: any free port. */
  readonly port?: number
  /** Gets a sentence for everything that was changed on the page. */
  readonly changed: (text: string) => void
}

export interface DashServer {
  /** With the token: whoever has this address can do what the page can do. */
  readonly url: string
  close(): void
}

const PAGE = fileURLToPath(new URL('node/ops/dash/page', PACKAGE_ROOT))
/** For the one script that is in the page itself: the map of its imports. */
const NONCE = randomBytes(12).toString('base64')
const POLICY = `default-src 'none'; script-src 'self' 'nonce-${NONCE}'; style-src 'self'; connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'`
const TYPES: Readonly<Record<string, string>> = {
  css: 'text/css; charset=utf-8',
  html: 'text/html; charset=utf-8',
  js: 'text/javascript; charset=utf-8',
  svg: 'image/svg+xml',
}

/** What the page imports by name. page/index.html has the same names in its import map. */
const LIBRARIES: Readonly<Record<string, string>> = {
  'lib/preact.js': 'preact',
  'lib/hooks.js': 'preact/hooks',
  'lib/htm.js': 'htm',
  'lib/uplot.js': 'uplot/dist/uPlot.esm.js',
  'lib/uplot.css': 'uplot/dist/uPlot.min.css',
}

/** Everything that only reads [dash-allows-listed-requests]. */
const READS: ReadonlySet<string> = new Set<ControlRoute>([
  'GET /v1/status',
  'GET /v1/members',
  'GET /v1/groups',
  'GET /v1/reports',
  'GET /v1/metrics',
  'POST /v1/actors',
  'POST /v1/index/status',
  'POST /v1/index/page',
  'POST /v1/history',
  'POST /v1/state',
  'POST /v1/state-table',
  'POST /v1/explain',
  'POST /v1/dead-letters',
  'POST /v1/dead-letters/groups',
  'POST /v1/workflows',
  'POST /v1/pools/list',
  'POST /v1/pools/failures',
])
const ACTOR_WATCH_ROUTE: ControlRoute = 'POST /v1/watch'
/** What changes something, and is logged. */
const CHANGES: ReadonlySet<string> = new Set<ControlRoute>([
  'POST /v1/call',
  'POST /v1/restore-record',
  'POST /v1/restart',
  'POST /v1/dead-letters/retry',
  'POST /v1/dead-letters/drop',
  'POST /v1/pools/retry',
  'POST /v1/pools/cancel',
])

/** A call takes this long at most, as on the command line. */
const ANSWER_MS = 35_000
/** Peers without a control socket count only while they are polled. The charts need their last minutes. */
const KEEP_COUNTING_MS = 30_000
const LOGGED_IDS = 10
/** With any port, because ssh may forward another one. */
const THIS_MACHINE = /^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/

export async function serveDash({ dataDir, port = 0, changed }: DashOptions): Promise<DashServer> {
  const token = randomBytes(24).toString('base64url')
  const node = new ControlSocket(dataDir, {
    what: `the node in ${dataDir}`,
    notRunning: `no node is running in ${dataDir}. Start it again with the command or service that ran it before, so that it has its classes and settings`,
  })
  const server = createServer(
    inTurns((request, response) => {
      answer(request, response).catch((error: unknown) => send(response, 500, 'text/plain', String(error)))
    }),
  )

  outlastBalancers(server)

  async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { host = '', origin = `http://${host}` } = request.headers
    if (!THIS_MACHINE.test(host) || origin !== `http://${host}`)
      // [dash-is-same-origin]
      return send(
        response,
        403,
        'text/plain',
        'Open this page at 127.0.0.1 or localhost. From elsewhere, forward its port with ssh.\n',
      )
    const [, given = '', ...rest] = (request.url ?? '').split('?')[0]!.split('/')
    if (!isSame(given, token))
      // [dash-needs-token]
      return send(
        response,
        403,
        'text/plain',
        'This address is not valid, or no longer: each start makes a new token. Open the new address that "mesh dash" has printed, or that of node.dashboard.\n',
      )
    const path = rest.join('/')
    if (!path.startsWith('v1/')) return sendFile(response, path)
    const route = `${request.method} /${path}`
    if (!READS.has(route) && !CHANGES.has(route) && route !== ACTOR_WATCH_ROUTE)
      // [dash-allows-listed-requests]
      return sendJson(response, 404, {
        error: { code: 'UNKNOWN_ROUTE', message: `the page cannot ask for ${route}` },
      })
    try {
      const body = withTypedValues(route, await bodyOf(request))
      if (route === ACTOR_WATCH_ROUTE) return await passWatch(body, response)
      if (CHANGES.has(route)) changed(inWords(path, body, request.socket.remoteAddress))
      sendJson(response, 200, await node.send(route, body, ANSWER_MS))
    } catch (error) {
      if (!(error instanceof ControlError)) throw error
      sendJson(response, 502, { error: error.wire })
    }
  }

  /** The page only needs to hear that something has changed, so one that reads slowly gets fewer lines. */
  function passWatch(body: unknown, response: ServerResponse): Promise<void> {
    const gone = new AbortController()
    response.once('close', () => gone.abort())
    begin(response, 200, 'application/x-ndjson')
    const pass = (line: unknown): unknown =>
      response.writableNeedDrain || response.write(`${JSON.stringify(line)}\n`)
    return node.lines(ACTOR_WATCH_ROUTE, body, pass, gone.signal)
  }

  const origin = await listenAt(server, { what: 'the dashboard', host: '127.0.0.1', port })
  const askMetrics = (): unknown => node.send('GET /v1/metrics', undefined, ANSWER_MS).catch(() => {}) // the page shows errors
  const counting = setInterval(askMetrics, KEEP_COUNTING_MS)
  return {
    url: `${origin}/${token}/`,
    close: () => {
      clearInterval(counting)
      server.close()
      server.closeAllConnections()
    },
  }
}

function isSame(given: string, token: string): boolean {
  const [a, b] = [Buffer.from(given), Buffer.from(token)]
  return a.length === b.length && timingSafeEqual(a, b)
}

async function sendFile(response: ServerResponse, path: string): Promise<void> {
  const name = path === '' ? 'index.html' : path
  const file = fileOf(name)
  const content = file && (await readFile(file, 'utf8').catch(() => undefined))
  if (content === undefined) return send(response, 404, 'text/plain', `there is no ${name} here\n`)
  const type = TYPES[name.split('.').at(-1)!] ?? 'text/plain'
  send(response, 200, type, name === 'index.html' ? content.replace('NONCE', NONCE) : content)
}

/** Only the page's own files, and the libraries that it names. */
function fileOf(name: string): string | undefined {
  if (Object.hasOwn(LIBRARIES, name)) return fileURLToPath(import.meta.resolve(LIBRARIES[name]!))
  return /^[a-z-]+\.[a-z]+$/.test(name) ? join(PAGE, name) : undefined
}

async function bodyOf(request: IncomingMessage): Promise<unknown> {
  let text = ''
  for await (const chunk of request.setEncoding('utf8') as AsyncIterable<string>) {
    text += chunk
    if (text.length > MAX_BODY_BYTES) throw new ControlError(errorToWire(tooLargeRequest()))
  }
  try {
    return text === '' ? undefined : JSON.parse(text)
  } catch (error) {
    rethrowUnless(error, SyntaxError)
    throw new ControlError({ code: 'BAD_INPUT', message: 'the request is not JSON' })
  }
}

/** Names what was done and to whom, and no argument: those may be secret. */
function inWords(path: string, body: unknown, from = 'this machine'): string {
  const { type, name, method, record, ids } = (body ?? {}) as Readonly<Record<string, unknown>>
  const [, route, how] = path.split('/')
  if (route === 'dead-letters') {
    const all = [ids].flat()
    const more = all.length > LOGGED_IDS ? ` and ${all.length - LOGGED_IDS} more` : ''
    return `dashboard: ${how} dead letters ${all.slice(0, LOGGED_IDS)}${more}, asked from ${from}`
  }
  if (route === 'pools') return `dashboard: ${how} the job ${name}, asked from ${from}`
  const what = {
    call: `call ${method} of`,
    'restore-record': `restore record ${record} of`,
    restart: 'restart',
  }
  return `dashboard: ${what[route as keyof typeof what]} ${type}/${name}, asked from ${from}`
}

const sendJson = (response: ServerResponse, status: number, body: unknown): void =>
  send(response, status, 'application/json', JSON.stringify(body ?? null))

function send(response: ServerResponse, status: number, type: string, body: string): void {
  if (response.headersSent) return void response.end()
  begin(response, status, type)
  response.end(body)
}

function begin(response: ServerResponse, status: number, type: string): void {
  response.writeHead(status, {
    'content-type': type,
    'cache-control': 'no-store',
    'referrer-policy': 'same-origin', // with 'no-referrer', a browser may hide the page's origin, too
    'x-content-type-options': 'nosniff',
    'content-security-policy': POLICY, // [dash-is-self-contained]
  })
}
