// How long an HTTP server keeps a connection without a request. A load balancer sends requests on idle connections, and answers
// 502 if the server closes one at that moment. So the balancer has to be the one that closes.

import type { Server } from 'node:http'

/** Longer than the 60 s for which the load balancers of AWS, and nginx, keep an idle connection. */
const IDLE_MS = 75_000
/** What a server of Node.js has unless its app has chosen otherwise. */
const DEFAULTS = { keepAliveTimeout: 5000, headersTimeout: 60_000 } as const

/** Leaves a server alone if its app has set `keepAliveTimeout`. */
export function outlastBalancers(server: Server): void {
  if (server.keepAliveTimeout !== DEFAULTS.keepAliveTimeout) return
  server.keepAliveTimeout = IDLE_MS
  // This one ends a connection that a balancer has opened in advance. Node.js wants it within `requestTimeout`, if there is one.
  if (server.headersTimeout === DEFAULTS.headersTimeout)
    server.headersTimeout = Math.min(IDLE_MS, server.requestTimeout || IDLE_MS)
  // `close` waits for each connection that is busy at that moment, until it has been idle for `keepAliveTimeout`.
  const close = server.close.bind(server)
  server.close = (callback) => {
    server.keepAliveTimeout = DEFAULTS.keepAliveTimeout
    return close(callback)
  }
}
