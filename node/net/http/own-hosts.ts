// Keeps other sites away from a server for development.
//
// A page of evil.example can have that name point to 127.0.0.1 a moment later (DNS rebinding). For the browser, our server
// then has the page's own origin, so the page may call it and read the answers. Only the header Host gives it away.

import type { EventEmitter } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'

export const FOREIGN_HOST =
  'This server for development answers only its own host names. Use localhost, or add the name to MESH_ALLOWED_HOSTS.\n'

/**
 * No other site can be at an IP address of this server, or at localhost. `allowed`: further names, beside those in
 * MESH_ALLOWED_HOSTS. As in Vite, `.example.com` includes subdomains. As in Next.js, `*` is one label and `**` several.
 */
export function isOwnHost(header: string | null | undefined, allowed: readonly string[] = []): boolean {
  const [, address, name = ''] = /^(?:\[(.+)\]|([\w.-]+))(?::\d+)?$/.exec(header?.toLowerCase() ?? '') ?? []
  const listed = process.env['MESH_ALLOWED_HOSTS']?.match(/[^\s,]+/g) ?? []
  return (
    isIP(address ?? name) !== 0 ||
    ['.localhost', ...allowed, ...listed].some((each) => patternOf(each).test(name))
  )
}

function patternOf(allowed: string): RegExp {
  const source = allowed.replace(/\*\*|\W/g, (sign, at) => {
    if (sign === '.' && at === 0) return '(.+\\.)?'
    return { '*': '[^.]+', '**': '.+' }[sign] ?? `\\${sign}`
  })
  return new RegExp(`^${source}$`, 'i')
}

/** Refuses other requests and upgrades before any listener gets them. Call it after a gateway is attached. */
export function refuseForeignHosts(server: Server, allowed: readonly string[] = []): void {
  const events: EventEmitter = server
  const emit = events.emit.bind(server)
  events.emit = (event, ...args) => {
    if (event !== 'request' && event !== 'upgrade') return emit(event, ...args)
    const [{ headers }, to] = args as [IncomingMessage, ServerResponse & Duplex]
    if (isOwnHost(headers.host, allowed)) return emit(event, ...args)
    if (event === 'request') to.writeHead(403, { 'content-type': 'text/plain' }).end(FOREIGN_HOST)
    else
      to.on('error', () => {}).end(`HTTP/1.1 403 Forbidden\r\nconnection: close\r\n\r\n${FOREIGN_HOST}`, () =>
        to.destroy(),
      )
    return true
  }
}
