// Serves the files of a page beside a gateway, so that a small app needs no web server.

import type { Stats } from 'node:fs'
import type { RequestListener } from 'node:http'
import { pipeline } from 'node:stream'
import send from '@fastify/send'
import { inTurns } from '../../net/http/http-turns.ts'
import { isPrivateFile } from './private-files.ts'

/** Only the page knows where its scripts come from: it can say so in a <meta>. HSTS belongs to whoever ends TLS. */
const PROTECTIONS = new Map([
  ['content-security-policy', "frame-ancestors 'self'; base-uri 'self'; object-src 'none'"],
  ['cross-origin-opener-policy', 'same-origin-allow-popups'], // for logins with a pop-up
  ['cross-origin-resource-policy', 'same-origin'],
  ['referrer-policy', 'strict-origin-when-cross-origin'],
  ['x-content-type-options', 'nosniff'],
  ['x-frame-options', 'SAMEORIGIN'],
])

/**
 * Hidden files, secrets and data are not served. Without a folder, nothing is. Symbolic links are followed. A client that
 * reads nothing for `patienceMs` is cut off, because it keeps a file open.
 */
export const servePage = (folder: string | undefined, patienceMs = 30_000): RequestListener =>
  inTurns(async (request, response) => {
    response.setHeaders(PROTECTIONS)
    if (!folder || !request.url!.startsWith('/')) return void response.writeHead(404).end()
    if (request.method !== 'GET' && request.method !== 'HEAD')
      return void response.writeHead(405, { allow: 'GET, HEAD' }).end()
    const path = request.url!.split('?')[0]!
    const found = await send(request, path, { root: folder, dotfiles: 'ignore', onFile }).catch(
      () => undefined,
    )
    // Clients do not learn why a path has no file.
    if (found === undefined || [400, 403].includes(found.statusCode))
      return void response.writeHead(404).end()
    // The client has hung up, and `pipeline` would throw.
    if (response.destroyed) return void found.stream.on('error', () => {}).destroy()
    response.writeHead(found.statusCode, found.headers)
    pipeline(found.stream, response.setTimeout(patienceMs), () => {})
  })

/** Opening a named pipe would block one of the few threads that do all work on files. */
function onFile(path: string, stats: Stats): void {
  if (!stats.isFile()) throw new Error(`${path} is no regular file`)
  if (isPrivateFile(path)) throw new Error(`${path} is private`)
}
