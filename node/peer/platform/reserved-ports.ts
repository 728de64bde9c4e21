// Keeps ports of 127.0.0.1 for servers that start later, or start again. Otherwise the system may give such a port to
// any program that asks for a free one, or that opens a connection.
//
// A port is held by one accepted connection whose listener has closed. Linux does not choose a port that has such a
// connection. But a server that names the port can listen there, and until then the port refuses connections.

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

const HOST = '127.0.0.1'

export class ReservedPorts {
  readonly #sockets: Socket[] = []

  /** A free port, which stays reserved until {@link free} or the end of this process. */
  async take(): Promise<number> {
    const server = createServer().listen(0, HOST)
    try {
      await once(server, 'listening')
      const { port } = server.address() as AddressInfo
      const own = this.#hold(connect(port, HOST))
      await new Promise((resolve, reject) => {
        own.once('error', reject)
        own.once('close', () => reject(new Error('the port was freed before it was reserved')))
        server.on('connection', (socket) => {
          // Another process may still be dialling the last owner of the port.
          if (socket.remotePort === own.localPort) resolve(this.#hold(socket))
          else socket.destroy()
        })
      })
      return port
    } finally {
      server.close()
    }
  }

  takeMany(count: number): Promise<readonly number[]> {
    return Promise.all(Array.from({ length: count }, () => this.take()))
  }

  free(): void {
    for (const socket of this.#sockets.splice(0)) socket.destroy()
  }

  #hold(socket: Socket): Socket {
    this.#sockets.push(socket)
    return socket.unref().on('error', () => {})
  }
}
