// The one peer of a server's process: how it starts, and in which order all ends.

import cluster from 'node:cluster'
import type { Server } from 'node:http'
import { asDevServer } from '../api/as-server.ts'
import { BEFORE_LEAVE } from '../api/before-leave.ts'
import { definitionOf, type MeshDefinition } from '../api/definition.ts'
import { MeshError } from '../api/errors.ts'
import type { MeshNode, NodeOptions } from '../api/node.ts'
import type { App } from '../kernel/type/actors-module.ts'
import { rememberNames } from '../kernel/type/class-origins.ts'
import { handOver } from '../ops/control/hand-over.ts'
import { exitNow } from '../peer/platform/exit.ts'
import { printError, printInfo } from '../ports/console.ts'
import type { ExposedActors, ExposedLists } from '../web/http/expose.ts'
import type { Gateway } from '../web/http/gateway.ts'
import { AppPeer } from './app-peer.ts'
import { AppSource, notLoaded, type Reporter } from './app-source.ts'
import { isBuild, optionsIn, SECRET_VARIABLES } from './environment.ts'
import { isInNext, peerOfNext, stayDynamic } from './in-next.ts'
import { AppRequests, closeServer, QUIET_MS, WORKER_QUIET_MS } from './requests.ts'

/** Options of `startMesh`. Those of the node override the environment. */
export interface StartOptions extends Partial<Omit<NodeOptions, 'actors' | 'gateway' | 'jobs'>> {
  /**
   * Run `leave` and end the process at SIGTERM and SIGINT, and when the node stops without `leave`: with code 1 if it has
   * failed, else with 0. All HTTP servers of the app are then closed like attached ones. Default true.
   */
  readonly exits?: boolean
}

type GatewayOf<Definition> = Definition extends {
  readonly gateway: {
    readonly actors: (expose: never) => infer Actors extends ExposedActors
    readonly lists?: (exposeIndex: never) => infer Lists extends ExposedLists
  }
}
  ? Gateway<Actors, Lists>
  : Gateway

/** The peer of this process. */
export interface Mesh<Definition = unknown> {
  /** It stays valid when an edit is loaded, and so do its references and watches. */
  readonly node: MeshNode
  readonly gateway: GatewayOf<Definition>
  /** Serves the gateway on this server, with WebSockets, and lets `leave` close the server. */
  attach(server: Server): void
  /**
   * Closes the attached servers, lets their requests finish, and leaves the mesh. Requests and leaving
   * each get up to `settings.leaveTimeoutMs`. Never rejects.
   */
  leave(): Promise<void>
}

/** What a framework adds to the start. */
export interface FrameworkHost {
  /** Whether saved files are loaded. */
  readonly isDev: boolean
  /** Ends the framework's own requests, as a part of `leave`. `quietMs` is for `closeServer`. */
  readonly drain?: (quietMs: number) => Promise<unknown>
}

interface StartedMesh {
  readonly mesh: Mesh
  /** Tells the peer about a definition that server code has evaluated. */
  readonly meet: (app: App) => Promise<void>
}

const SIGNALS = ['SIGTERM', 'SIGINT'] as const

const terminal: Reporter = {
  info: (text) => printInfo(`actor-mesh: ${text}`),
  error: (text) => printError(`actor-mesh: ${text}`),
}

/** The package stays outside of bundles, so this outlasts the modules that a framework evaluates again. */
let started: Promise<StartedMesh> | undefined

/**
 * Starts the peer of this process, with the settings of the environment (docs/guide/frameworks.md). It waits for the other
 * peers as long as it takes. Rejects like `createNode`; it can be called again then. In a framework's build,
 * it rejects with MESH_UNAVAILABLE.
 *
 * Later calls give the same peer, and their options do not count. With a new definition, as after a dev server has
 * evaluated an edit, the peer loads that one.
 *
 * In Next.js, call it for each request. It gives the peer that `register` has started with its own options, and rejects with
 * MESH_UNAVAILABLE if that has not run. It makes a page dynamic, so nothing is cached unless you ask for it.
 */
export async function startMesh<Definition extends MeshDefinition>(
  app: Definition,
  options: StartOptions = {},
): Promise<Mesh<Definition>> {
  const definition = checked(app)
  if (isInNext()) {
    await stayDynamic()
    return peerOfNext(await runningMesh(app))
  }
  if (isBuild(process))
    throw new MeshError(
      'MESH_UNAVAILABLE',
      'no peer runs during a build: call startMesh neither at the top of a module nor for a prerendered page. ' +
        'In the hook init of SvelteKit, write: if (!building) await startMesh(app)',
    )
  started ??= start(options, async (nodeOptions) => {
    const peer = await AppPeer.start(definition, nodeOptions)
    const seen = new WeakSet([definitionOf(app)!])
    let loaded = Promise.resolve()
    const meet = (next: App): Promise<void> => {
      if (!seen.has(definitionOf(next)!))
        loaded = peer.replace(next).catch((error) => terminal.error(notLoaded(error)))
      seen.add(definitionOf(next)!)
      return loaded
    }
    return { peer, meet }
  })
  return (await runningMesh(app))!
}

/** The same for the adapters. Node.js loads the app from its file, whatever copies of it the framework makes. */
export async function startFrom(file: string, options: StartOptions, host: FrameworkHost): Promise<Mesh> {
  const open: OpenPeer = async (nodeOptions) => {
    const source = new AppSource(file)
    const peer = await AppPeer.start(await source.load(), host.isDev ? asDevServer(nodeOptions) : nodeOptions)
    return { peer, meet: host.isDev ? source.follow(peer, terminal) : async () => {} }
  }
  started ??= start(options, open, host.drain)
  return (await started).mesh
}

/** Waits for a start that has begun, and for an edit that is being loaded. */
export async function runningMesh<Definition extends MeshDefinition>(
  app?: Definition,
): Promise<Mesh<Definition> | undefined> {
  if (started === undefined) return undefined
  const { mesh, meet } = await started
  if (app !== undefined) {
    rememberNames(checked(app).actors)
    await meet(checked(app))
  }
  return mesh as Mesh<Definition>
}

function checked(app: MeshDefinition): App {
  if (definitionOf(app) !== undefined) return app as App
  throw new MeshError(
    'BAD_INPUT',
    'this is not an app: give the result of defineMesh({ actors: { Counter } })',
  )
}

type OpenPeer = (options: NodeOptions) => Promise<Pick<StartedMesh, 'meet'> & { readonly peer: AppPeer }>

function start(
  { exits = true, ...given }: StartOptions,
  open: OpenPeer,
  drain?: FrameworkHost['drain'],
): Promise<StartedMesh> {
  // Joining can take long, and the first process of a container ignores signals for which it has no listener.
  let exit = (): void => exitNow(130)
  const onSignal = (): void => exit()
  if (exits) for (const signal of SIGNALS) process.on(signal, onSignal)
  const appRequests = exits ? new AppRequests() : undefined
  const forget = (): void => {
    started = undefined
    appRequests?.forget()
    for (const signal of SIGNALS) process.off(signal, onSignal)
  }
  const starting = (async () => {
    const { peer, meet } = await open({
      control: true,
      joinTimeoutMs: Number.POSITIVE_INFINITY,
      ...optionsIn(process.env, given),
    })
    // Programs that the server starts must not inherit them.
    for (const name of SECRET_VARIABLES) delete process.env[name]
    const { node, gateway } = peer
    const servers = new Set<Server>()
    let leaving: Promise<void> | undefined
    /** The app has called `mesh.leave()`, so the process goes on, with the servers that are not attached. */
    let goesOn = false
    node[BEFORE_LEAVE]((scope) => {
      const quietMs = cluster.isWorker && scope === 'process' ? WORKER_QUIET_MS : QUIET_MS
      const others = goesOn ? undefined : appRequests?.drain(quietMs)
      const attached = [...servers].map((server) => closeServer(server, quietMs))
      return Promise.allSettled([peer.drain(), drain?.(quietMs), others, ...attached])
    })
    const leave = async (): Promise<void> => {
      await handOver(node, (why) => terminal.error(`handing over failed: ${why}`))
      forget()
    }
    const mesh: Mesh = {
      node,
      gateway,
      attach(server) {
        if (!servers.has(server)) gateway.attach(server)
        servers.add(server)
      },
      leave() {
        goesOn = true
        leaving ??= leave()
        return leaving
      },
    }
    let code = 0
    node.on('warning', (warning) => {
      if (warning.code === 'STOPPED') code = 1
      // With a listener, the node does not log them.
      if (given.logger) given.logger.warn({ code: warning.code }, warning.text)
      else terminal.error(warning.text)
    })
    exit = () => {
      leaving ??= leave()
      void leaving.then(() => exitNow(code))
    }
    // A server without its peer would answer 500 for ever.
    void node.closed.then(() => leaving ?? (exits ? exit() : mesh.leave()))
    return { mesh, meet }
  })()
  starting.catch(forget)
  return starting
}
