// Requests as `fetch` cannot send them: with any header Host, and a path as it is written.

import { request } from 'node:http'
import { SUBPROTOCOL } from '../web/http/protocol.ts'

export const statusOf = (origin: string, path: string, headers = {}): Promise<number | undefined> =>
  new Promise((resolve, reject) => {
    request(origin, { path, headers, agent: false }, (response) => resolve(response.resume().statusCode))
      .on('upgrade', ({ statusCode }, socket) => {
        socket.destroy()
        resolve(statusCode)
      })
      .on('error', reject)
      .end()
  })

/** What a page at this name gets from a gateway, for a request and for a WebSocket. */
export const statusesAt = (origin: string, host: string): Promise<unknown> =>
  Promise.all([
    statusOf(origin, '/mesh/openapi.json', { host }),
    statusOf(origin, '/mesh', {
      host,
      origin: `http://${host}`,
      connection: 'upgrade',
      upgrade: 'websocket',
      'sec-websocket-version': '13',
      'sec-websocket-key': Buffer.alloc(16).toString('base64'),
      'sec-websocket-protocol': SUBPROTOCOL,
    }),
  ])
