// How the HTTP requests of a process end before its peer leaves.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Server, ServerResponse } from 'node:http'
import { Server as Listener } from 'node:net'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { isPeerServer } from '../net/http/http-turns.ts'
import { outlastBalancers } from '../net/http/idle-connections.ts'

/** How often a closing server looks for connections whose last request has ended. */
const IDLE_POLL_MS = 50
/**
 * How many connections a closing server still accepts if each turn brings a new one: all that Node's default backlog holds.
 * A bound in time would reset those of a busy process, whose turns are long.
 */
const BACKLOG = 512

/**
 * A request may be on its way when its idle connection is closed, and a proxy cannot repeat such a POST. So a closing server answers
 * one more request on each connection, and closes the idle ones only after this time without any request.
 */
export const QUIET_MS = 1000
/** The same for a worker of a cluster whose port stays, so that clients see no reason to stop. */
export const WORKER_QUIET_MS = 4000

const REQUEST_START = 'http.server.request.start'
const RESPONSE_FINISH = 'http.server.response.finish'

interface RequestMessage {
  readonly server: Server
  readonly response: ServerResponse
}

/** Closing a port resets the connections in the system's backlog, of which Node.js accepts one in each turn of the event loop. */
async function acceptWaiting(server: Server): Promise<void> {
  let hasAccepted = true
  const onConnection = (): void => {
    hasAccepted = true
  }
  await setImmediate() // From here, each turn has a whole poll of the sockets.
  server.on('connection', onConnection)
  for (let turns = 0; hasAccepted && turns < BACKLOG; turns++) {
    hasAccepted = false
    await setImmediate()
  }
  server.off('connection', onConnection)
}

/** Accepts no more connections, has clients take their next requests elsewhere, and resolves when all connections have ended. */
export async function closeServer(server: Server, quietMs = QUIET_MS): Promise<void> {
  let activeAt = performance.now()
  // A listener of the server would not see the requests of an attached gateway.
  const onRequest = (message: unknown): void => {
    const { server: at, response } = message as RequestMessage
    if (at !== server) return
    activeAt = performance.now()
    if (!response.headersSent) response.setHeader('connection', 'close')
  }
  const closeIfQuiet = (): void => {
    if (performance.now() - activeAt >= quietMs) server.closeIdleConnections()
  }
  for (const channel of [REQUEST_START, RESPONSE_FINISH]) subscribe(channel, onRequest)
  // After a blocked event loop, a timer runs before the requests that have arrived meanwhile are read.
  const timer = setInterval(() => void setImmediate().then(closeIfQuiet), IDLE_POLL_MS).unref()
  await acceptWaiting(server)
  // Unlike the `close` of HTTP, this one leaves idle connections open.
  await new Promise((resolve) => Listener.prototype.close.call(server, resolve))
  clearInterval(timer)
  for (const channel of [REQUEST_START, RESPONSE_FINISH]) unsubscribe(channel, onRequest)
}

/** The requests of all servers in the process. Frameworks such as SvelteKit give the app no server that it could attach. */
export class AppRequests {
  readonly #servers = new Set<Server>()
  #running = 0
  /** When the last request ended, on the monotonic clock. */
  #activeAt = 0

  readonly #onStart = (message: unknown): void => {
    const { server, response } = message as RequestMessage
    if (isPeerServer(server)) return
    this.#running++
    response.once('close', () => {
      this.#running--
      this.#activeAt = performance.now()
    })
    if (this.#servers.has(server)) return
    this.#servers.add(server)
    outlastBalancers(server)
    server.once('close', () => this.#servers.delete(server))
  }

  constructor() {
    subscribe(REQUEST_START, this.#onStart)
  }

  /** Closes the servers, and resolves when no request runs. It does not wait for WebSockets, which need never end. */
  async drain(quietMs: number): Promise<void> {
    // A framework closes its server at the same signal, and would skip its own last steps if that failed.
    await setImmediate()
    const open = [...this.#servers].filter(({ listening }) => listening)
    let areClosed = false
    void Promise.all(open.map((server) => closeServer(server, quietMs))).then(() => (areClosed = true))
    this.#activeAt = performance.now()
    const isOver = () => this.#running === 0 && (areClosed || performance.now() - this.#activeAt >= quietMs)
    do await sleep(IDLE_POLL_MS)
    while (!isOver())
  }

  forget(): void {
    unsubscribe(REQUEST_START, this.#onStart)
  }
}
