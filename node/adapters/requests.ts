// How the HTTP requests of the app end before its process does.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Server, ServerResponse } from 'node:http'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { isPeerServer } from '../net/http/http-turns.ts'

/** How often a closing server looks for connections whose last request has ended. */
const IDLE_POLL_MS = 50

const REQUEST_START = 'http.server.request.start'

/** Accepts no more connections, and resolves when the running requests have their answers. */
export async function closeServer(server: Server): Promise<void> {
  server.prependListener('request', (_, response) => response.setHeader('connection', 'close'))
  const timer = setInterval(() => server.closeIdleConnections(), IDLE_POLL_MS).unref()
  await new Promise((resolve) => server.close(resolve))
  clearInterval(timer)
}

/** The requests of all servers in the process. Frameworks such as SvelteKit give the app no server that it could attach. */
export class AppRequests {
  readonly #servers = new Set<Server>()
  #running = 0

  readonly #onStart = (message: unknown): void => {
    const { server, response } = message as { server: Server; response: ServerResponse }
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
    for (const server of this.#servers) if (server.listening) void closeServer(server)
    do await sleep(IDLE_POLL_MS)
    while (this.#running > 0)
  }

  forget(): void {
    unsubscribe(REQUEST_START, this.#onStart)
  }
}
