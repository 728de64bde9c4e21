// The main program of one testnet peer: a real node in a process of its own, which the testnet controls over IPC. It
// ends when the channel closes, so that no peer outlives its testnet.

import { writeSync } from 'node:fs'
import { createServer } from 'node:http'
import { flushCompileCache } from 'node:module'
import { pino } from 'pino'
import { CLOSE } from '../node/api/close.ts'
import type { MeshNode, NodeEvents } from '../node/api/node.ts'
import { importApp } from '../node/kernel/type/actors-module.ts'
import { listenAt, placeOf } from '../node/net/http/http-listening.ts'
import { refuseForeignHosts } from '../node/net/http/own-hosts.ts'
import { errorToWire } from '../node/ops/control/wire.ts'
import { measuredNodes } from '../node/ops/metrics/offer.ts'
import { exitNow } from '../node/peer/platform/exit.ts'
import { importNative } from '../node/peer/platform/native.ts'
import { fixHeapGrowth } from '../node/ports/heap-flags.ts'
import type { GatewayOptions } from '../node/web/http/options.ts'
import { Clients } from './chaos/clients.ts'
import { fillPool, slowArchive } from './chaos/peer-loads.ts'
import type { DrivePlan } from './chaos/workload.ts'
import { surviveFullDisk } from './disk/full.ts'
import { slowDisk } from './disk/slow.ts'
import {
  type LoadPlan,
  notForIpc,
  type PeerEvent,
  type PeerMessage,
  type PeerOptions,
  type PeerRequest,
  type PeerSnapshot,
} from './ipc.ts'
import { redirect } from './links/redirect.ts'
import { Load } from './load.ts'

// At once, so that the peers of a testnet load side by side while they wait for the founder.
const { createNode } = await importNative(() => import('../node/attach/process-node.ts'))

/** All processes of a peer hear these, so only its holder reports them. */
const EVENTS_OF_MESH: readonly (keyof NodeEvents)[] = [
  'peer:joined',
  'peer:lost',
  'actor:recovered',
  'head:changed',
]
const EVENTS: readonly (keyof NodeEvents)[] = [...EVENTS_OF_MESH, 'actor:passivated', 'fenced', 'warning']

/** Long enough to send the last messages. */
const EXIT_AFTER_MS = 100

let node: MeshNode | undefined
/** Clients may be asked for while the peer is still starting. */
const started = Promise.withResolvers<MeshNode>()
/** The testnet asked the process to end. */
let asked = false
let archive: PeerOptions['archive']
let load: Load | undefined
/** A promise, so that clients can be stopped while their workloads still load. */
let clients: Promise<Clients> | undefined

/** Resolves when the message has left this process, or nobody listens any more. */
const send = (message: PeerMessage): Promise<void> =>
  new Promise((resolve) => {
    if (process.connected) process.send?.(message, () => resolve())
    else resolve()
  })

function running(): MeshNode {
  if (node === undefined) throw new Error('this peer was not started')
  return node
}

/** pino's own writer retries for ever if the disk is full, and the process hangs. */
function print(line: string): void {
  try {
    writeSync(process.stdout.fd, line)
  } catch {
    // The line is lost, as on any full disk.
  }
}

async function start({ actors, routes, ...options }: PeerOptions): Promise<PeerSnapshot> {
  if (routes !== undefined) redirect(routes)
  archive = options.archive
  const logger = pino({ level: process.env['TESTNET_LOG_LEVEL'] ?? 'info', base: null }, { write: print })
  node = await createNode({ keep: true, ...options, ...(await importApp(actors)), logger })
  fixHeapGrowth()
  started.resolve(node)
  for (const event of EVENTS) {
    node.on(event, (detail) => {
      if (EVENTS_OF_MESH.includes(event) && running().admin.status().attached) return
      void send({ kind: 'event', event: { event, detail, at: Date.now() } as PeerEvent })
    })
  }
  // If a node stops by itself, for example because its disk has failed, its process ends, as with `mesh node`.
  void node.closed.then(() => {
    if (!asked) setTimeout(() => exitNow(1), EXIT_AFTER_MS)
  })
  flushCompileCache() // again, for the actors
  return snapshot()
}

async function serve(actors: string): Promise<number> {
  const { createGateway } = await import('../node/web/http/gateway.ts')
  const server = createServer()
  createGateway(running(), (await importApp(actors)).gateway as GatewayOptions).attach(server)
  refuseForeignHosts(server)
  return Number(new URL(await listenAt(server, placeOf('the gateway', '0'))).port)
}

function snapshot(): PeerSnapshot {
  const it = running()
  return {
    status: it.admin.status(),
    members: it.admin.members.list(),
    groups: it.admin.actors.groups(),
    reports: it.admin.reports(),
  }
}

const unload = async (): Promise<undefined> => {
  await load?.stop()
  load = undefined
}

const rest = async (): Promise<void> => (await clients)?.stop()

/** The requests of a testnet. `Peer.request` takes its types from here. */
const handlers = {
  start,
  snapshot,
  /** Serves the gateway that the module of the actors describes. Answers with its port. */
  serve,
  invite: () => running().admin.members.invite(),
  rotate: async () => void (await running().admin.members.rotateSecret()),
  expel: async (peer: string) => void (await running().admin.members.expel(peer, { force: true })),
  call: (call: Parameters<MeshNode['call']>) => running().call(...call),
  createActor: async (args: Parameters<MeshNode['createActor']>) =>
    void (await running().createActor(...args)),
  deleteActor: async (args: Parameters<MeshNode['deleteActor']>) =>
    void (await running().deleteActor(...args)),
  load: async (plan: LoadPlan): Promise<undefined> => {
    await unload()
    load = new Load(running(), plan, (report) => void send({ kind: 'load', report }))
  },
  /** Stops the load. Answers when the running calls have ended and are reported. */
  unload,
  /** Starts clients of a workload. */
  drive: async (plan: DrivePlan) => {
    clients = rest().then(async () =>
      Clients.start(await started.promise, plan, (event) => send({ kind: 'operation', event })),
    )
    await clients
  },
  /** Stops the clients. Answers when their last operations have ended and are reported. */
  rest,
  routes: redirect,
  /** Makes every sync take this many milliseconds longer. */
  disk: slowDisk,
  /** Keeps this many jobs queued in libuv's pool. */
  pool: fillPool,
  /** Delays each request to the archive by up to this many milliseconds. */
  archive: (ms: number): void => {
    if (typeof archive === 'string') slowArchive(archive, ms)
  },
  /** The reason that `/servingz` would give. */
  whyNotServing: () => {
    const [measured] = measuredNodes
    return measured === undefined ? 'its node does not run' : measured.readiness.whyNotServing()
  },
  leave: () => {
    asked = true
    return running().leave()
  },
  close: async (): Promise<undefined> => {
    asked = true
    await running()[CLOSE]()
  },
}
export type PeerHandlers = typeof handlers

process.on('message', (request: PeerRequest) => {
  const handle = handlers[request.kind as keyof PeerHandlers] as (body: unknown) => unknown
  Promise.resolve()
    .then(() => handle(request.body))
    .then((value) =>
      send({ kind: 'answer', id: request.id, value }).catch((cause: unknown) => {
        throw notForIpc('the result', 'unknown', cause)
      }),
    )
    .catch((error: unknown) => send({ kind: 'failure', id: request.id, error: errorToWire(error) }))
})
// Writes the compile cache. Node.js does this only when a process ends by itself. Peers are killed,
// and the next ones are about to load the same code.
flushCompileCache()
surviveFullDisk()
process.on('disconnect', () => exitNow(0))
