// Next.js as a worker of node:cluster, as under pm2.
//
// Next.js listens first, and then loads the app and starts the peer. In a cluster it gets its share of the new connections
// meanwhile, which wait for seconds although other workers are free. No code of the app runs early enough to prevent that.
// So the standalone output has a second program, which calls `prepareWorker` before it runs that of Next.js.
//
// The worker leaves the port altogether. Declining each connection would not do, because a worker cannot decline while it loads code.

import cluster from 'node:cluster'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { Server } from 'node:http'
import { Server as Listener, type ListenOptions } from 'node:net'

const LISTEN = 'tracing:net.server.listen:asyncStart'

let server: Server | undefined
/** How `server` has listened, while it is away from its port. */
let address: ListenOptions | undefined

/** The server of Next.js, if this worker was prepared. */
export const workerServer = (): Server | undefined => server

/** pm2 puts its options into the environment. With `wait_ready`, it keeps the former worker until the message `ready`. */
const isAwaited = (): boolean => process.env['wait_ready'] === 'true'

export function prepareWorker(): void {
  if (!cluster.isWorker) return
  const onListen = (message: unknown): void => {
    const { server: found, options } = message as { server: unknown; options: ListenOptions }
    if (!(found instanceof Server)) return
    queueMicrotask(() => unsubscribe(LISTEN, onListen))
    server = found
    if (!isAwaited()) return // The former workers may then go at once, and a port without workers refuses connections.
    found.once('listening', () => {
      found.removeAllListeners('listening') // Next.js would start a second time.
      Listener.prototype.close.call(found) // The `close` of HTTP would also end its checks of time-outs.
      address = options
    })
  }
  subscribe(LISTEN, onListen)
}

export function announceReady(): void {
  const announce = () => isAwaited() && process.send?.('ready')
  if (address === undefined) announce()
  else server!.listen(address, announce)
  address = undefined
}
