// The proxy from one peer to one other: only the first one connects here.

import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import type { Condition } from './condition.ts'
import { ShapedPipe } from './pipe.ts'
import type { LinkTarget } from './target.ts'

export interface ProxyInit {
  readonly target: LinkTarget
  /** The conditions of what the connecting peer sends, and of what it receives. */
  readonly there: () => Condition
  readonly back: () => Condition
}

interface Tunnel {
  readonly sockets: readonly [Socket, Socket]
  readonly pipes: readonly [ShapedPipe, ShapedPipe]
}

/**
 * Resets a connection. A socket that is already ending cannot be reset: Node would neither close it nor report that, and its
 * process would never end.
 */
export function abort(socket: Socket): void {
  if (socket.writableEnded) socket.destroy()
  else socket.resetAndDestroy()
}

export class LinkProxy {
  readonly #init: ProxyInit
  readonly #tunnels = new Set<Tunnel>()
  #server: Server | undefined
  #port = 0
  /** The bytes that the connecting peer has sent, and those that it was sent. */
  readonly bytes = { there: 0, back: 0 }

  constructor(init: ProxyInit) {
    this.#init = init
  }

  /** The port to connect to. {@link open} changes it if another process has taken it. */
  get port(): number {
    return this.#port
  }

  get connections(): number {
    return this.#tunnels.size
  }

  /** Accepts connections, because the target does. */
  async open(): Promise<void> {
    if (this.#server !== undefined) return
    const server = createServer((socket) => this.#tunnel(socket))
    this.#server = server
    const listen = (port: number): Promise<void> =>
      new Promise((resolve, reject) => {
        server.once('error', reject)
        server.once('close', resolve)
        server.listen({ host: '127.0.0.1', port }, resolve)
      })
    await listen(this.#port).catch(() => listen(0))
    this.#port = (server.address() as AddressInfo | null)?.port ?? this.#port
  }

  /** Refuses new connections, as a dead target does. Open ones stay until they end by themselves. */
  close(): void {
    this.#server?.close()
    this.#server = undefined
  }

  /** A condition has changed. */
  changed(): void {
    for (const { pipes } of this.#tunnels) for (const pipe of pipes) pipe.changed()
  }

  /** Resets every connection. */
  reset(): void {
    for (const { sockets } of this.#tunnels) for (const socket of sockets) abort(socket)
  }

  end(): void {
    this.close()
    this.reset()
  }

  #tunnel(near: Socket): void {
    const { target, there, back } = this.#init
    const far = connect({ host: '127.0.0.1', port: target.port })
    near.setNoDelay(true)
    far.setNoDelay(true)
    const tunnel: Tunnel = {
      sockets: [near, far],
      pipes: [new ShapedPipe(near, far, there), new ShapedPipe(far, near, back)],
    }
    this.#tunnels.add(tunnel)
    near.on('data', ({ length }) => {
      this.bytes.there += length
    })
    far.on('data', ({ length }) => {
      this.bytes.back += length
    })
    near.on('error', () => far.destroy())
    near.on('close', () => {
      far.destroy()
      this.#tunnels.delete(tunnel)
    })
    // The target's port is checked before the connecting peer sees the end: it will immediately try whether it is refused.
    far.on('error', () => {})
    far.on('close', () => void target.look().then(() => near.destroy()))
  }
}
