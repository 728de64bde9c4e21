// Next.js as a worker of node:cluster, as under pm2.
//
// Next.js listens first, and then loads the app and starts the peer. In a cluster it gets its share of the new connections
// meanwhile, which wait for seconds although other workers are free. No code of the app runs early enough to prevent that.
// So the standalone output has a second program, which calls `prepareWorker` before it runs that of Next.js.

import cluster from 'node:cluster'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { Server } from 'node:http'
import { loadPeerCode } from '../../on-demand.ts'

const LISTEN = 'tracing:net.server.listen:asyncStart'
/** While no worker takes a connection, the cluster offers it without a pause. That must not last as long as a join can. */
const MOST_DECLINING_MS = 15_000

let server: Server | undefined

/** The server of Next.js, if this worker was prepared. */
export const workerServer = (): Server | undefined => server

export async function prepareWorker(): Promise<void> {
  // With the other policy, which is the default on Windows, a declined connection would be closed.
  if (
    !cluster.isWorker ||
    process.platform === 'win32' ||
    process.env['NODE_CLUSTER_SCHED_POLICY'] === 'none'
  )
    return
  // A worker cannot even decline while it loads code.
  await loadPeerCode()
  const onListen = (message: unknown): void => {
    const found = (message as { server: unknown }).server
    if (!(found instanceof Server)) return
    queueMicrotask(() => unsubscribe(LISTEN, onListen))
    server = found
    server.maxConnections = 0 // The cluster then gives a connection to the next worker.
    setTimeout(accept, MOST_DECLINING_MS).unref()
  }
  subscribe(LISTEN, onListen)
}

/** pm2 puts its options into the environment. With `wait_ready`, it stops the former worker at this message. */
export function announceReady(): void {
  accept()
  if (process.env['wait_ready'] === 'true') process.send?.('ready')
}

function accept(): void {
  if (server !== undefined) server.maxConnections = Infinity
}
