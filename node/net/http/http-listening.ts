// Binds an HTTP server to a configured address, with errors that say what to do.

import type { AddressInfo, Server } from 'node:net'
import { MeshError } from '../../api/errors.ts'
import { hostPortOf } from '../host-port.ts'

interface ListenAddress {
  /** What is served there. */
  readonly what: string
  readonly host: string
  readonly port: number
}

/** `listen`: `host:port`, or only a port of the loopback address. Throws BAD_INPUT. */
export function placeOf(what: string, listen: string): ListenAddress {
  const place = hostPortOf(listen, '127.0.0.1')
  if (place === undefined)
    throw new MeshError(
      'BAD_INPUT',
      `cannot serve ${what} on "${listen}": write host:port, such as 127.0.0.1:9464, or only a port`,
    )
  return { what, ...place }
}

/** Resolves with the URL. Rejects with PORT_IN_USE or BAD_INPUT. */
export function listenAt(server: Server, { what, host, port }: ListenAddress): Promise<string> {
  return new Promise((resolve, reject) => {
    server.on('error', (cause: NodeJS.ErrnoException) => {
      const where = `cannot serve ${what} on ${host}:${port}`
      reject(
        cause.code === 'EADDRINUSE'
          ? new MeshError(
              'PORT_IN_USE',
              `${where}: the port is in use; stop the other process or choose another port`,
              { cause },
            )
          : new MeshError('BAD_INPUT', `${where}: ${cause.message}`, { cause }),
      )
    })
    server.listen(port, host, () => {
      const { port: actual } = server.address() as AddressInfo
      resolve(`http://${host.includes(':') ? `[${host}]` : host}:${actual}`)
    })
  })
}
