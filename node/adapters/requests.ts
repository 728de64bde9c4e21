// How the HTTP requests of the app end before its process does.

import cluster from 'node:cluster'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Server, ServerResponse } from 'node:http'
import { Server as Listener } from 'node:net'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { isPeerServer } from '../net/http/http-turns.ts'

/** How often a closing server looks for connections whose last request has ended. */
const IDLE_POLL_MS = 50

/**
 * A request may be on its way when its idle connection is closed. That is no loss if the whole server goes, but the port of
 * a cluster stays. So a worker waits for one more request, whose answer ends the connection, or for the client to end it.
 * A client that follows the default `Keep-Alive` header of Node.js does that within this time.
 */
const IDLE_GRACE_MS = 4000

const REQUEST_START = 'http.server.request.start'

interface RequestStartMessage {
  readonly server: Server
  readonly response: ServerResponse
}

/** Has clients take their next requests elsewhere. */
async function sendClientsAway(server: Server): Promise<void> {
  // A listener of the server would not see the requests of an attached gateway.
  const onStart = (message: unknown): void => {
    const started = message as RequestStartMessage
    if (started.server === server) started.response.setHeader('connection', 'close')
  }
  subscribe(REQUEST_START, onStart)
  server.once('close', () => unsubscribe(REQUEST_START, onStart))
  if (!cluster.isWorker) return
  // Unlike the `close` of HTTP, this one leaves idle connections open.
  const closed = new Promise((resolve) => Listener.prototype.close.call(server, resolve))
  await Promise.race([closed, sleep(IDLE_GRACE_MS, undefined, { ref: false })])
}

/** Accepts no more connections, and resolves when the running requests have their answers. */
export async function closeServer(server: Server): Promise<void> {
  await sendClientsAway(server)
  await closeWhenIdle(server)
}

async function closeWhenIdle(server: Server): Promise<void> {
  const timer = setInterval(() => server.closeIdleConnections(), IDLE_POLL_MS).unref()
  await new Promise((resolve) => server.close(resolve))
  clearInterval(timer)
}

/** The requests of all servers in the process. Frameworks such as SvelteKit give the app no server that it could attach. */
export class AppRequests {
  readonly #servers = new Set<Server>()
  #running = 0

  readonly #onStart = (message: unknown): void => {
    const { server, response } = message as RequestStartMessage
    if (isPeerServer(server)) return
    this.#running++
    response.once('close', () => this.#running--)
    if (this.#servers.has(server)) return
    this.#servers.add(server)
    server.once('close', () => this.#servers.delete(server))
  }

  constructor() {
    subscribe(REQUEST_START, this.#onStart)
  }

  /** Closes the servers, and resolves when no request runs. It does not wait for WebSockets, which need never end. */
  async drain(): Promise<void> {
    // A framework closes its server at the same signal, and would skip its own last steps if that failed.
    await setImmediate()
    const open = [...this.#servers].filter(({ listening }) => listening)
    await Promise.all(open.map(sendClientsAway))
    for (const server of open) void closeWhenIdle(server)
    do await sleep(IDLE_POLL_MS)
    while (this.#running > 0)
  }

  forget(): void {
    unsubscribe(REQUEST_START, this.#onStart)
  }
}
