// The peer in a running server of Next.js.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { Server } from 'node:http'
import { connect, type Socket } from 'node:net'
import { isAbsolute, resolve, sep } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { CodedError, MeshError } from '../../api/errors.ts'
import { whyNotImported } from '../../kernel/type/actors-module.ts'
import { useFramework } from '../../loader/framework.ts'
import { isInside } from '../../loader/paths.ts'
import { FOREIGN_HOST, isOwnHost, refuseForeignHosts } from '../../net/http/own-hosts.ts'
import { exitNow } from '../../peer/platform/exit.ts'
import { printError } from '../../ports/console.ts'
import { dataDirIn, isBuild } from '../environment.ts'
import { peerOfNext } from '../in-next.ts'
import { runningMesh, type StartOptions, startFrom } from '../process-peer.ts'
import { closeServer } from '../requests.ts'
import { announceReady, workerServer } from './cluster.ts'
import { aliasesOf, peerSettings } from './settings.ts'

/**
 * Starts the peer: export it from the file `instrumentation`, or call it in your own `register`. Requests wait until it has
 * joined. If it fails, the process ends with code 1, because Next.js would answer 500 for ever.
 */
export async function register(options: StartOptions = {}): Promise<void> {
  if (isBuild(process)) return
  const { ACTOR_MESH_MODULE, NODE_ENV, __NEXT_PRIVATE_STANDALONE_CONFIG } = process.env
  const isDev = NODE_ENV === 'development'
  try {
    if (!ACTOR_MESH_MODULE)
      throw new MeshError('BAD_INPUT', 'next.config lacks the adapter: write export default withMesh({ … })')
    checkDataDir(options.dataDir ?? dataDirIn(process.env), !!__NEXT_PRIVATE_STANDALONE_CONFIG)
    const settings = peerSettings()
    for (const [name, value] of Object.entries(settings.env ?? {})) process.env[name] = value
    useFramework(aliasesOf(settings))
    if (isDev) onServer((server) => refuseForeignHosts(server, devHosts()))
    // `next dev` kills its server a moment after a signal. A lone peer loses nothing by that.
    const exits = options.exits ?? !isDev
    const drain = exits ? takeOverShutdown() : undefined
    await startFrom(resolve(ACTOR_MESH_MODULE), { ...options, exits }, { isDev, ...(drain && { drain }) })
    announceReady()
  } catch (error) {
    const why = error instanceof CodedError ? error.message : whyNotImported(error)
    printError(`actor-mesh: the peer does not start: ${why}`)
    exitNow(1)
  }
}

/** Refuses a place that the next build deletes. A standalone server runs in its own folder, so even `../data` is one. */
function checkDataDir(dataDir: string, isStandalone: boolean): void {
  const path = resolve(dataDir)
  if (isStandalone && (!isAbsolute(dataDir) || isInside(resolve(), path)))
    throw new MeshError(
      'BAD_INPUT',
      `set MESH_DATA_DIR to the absolute path of a lasting directory outside of ${resolve()}, which the next build replaces`,
    )
  if (isInside(resolve('public'), path))
    throw new MeshError(
      'BAD_INPUT',
      `Next.js would serve ${path}: set MESH_DATA_DIR to a place outside of public`,
    )
  if (path.split(sep).includes('.next'))
    throw new MeshError(
      'BAD_INPUT',
      `the next build would delete ${path}: set MESH_DATA_DIR to a place outside of .next`,
    )
}

/** The gateway, for `app/mesh/[[...path]]/route.ts`. */
export async function GET(request: Request): Promise<Response> {
  // A custom server is unknown here, and some requests arrive before `register` has run.
  if (process.env['NODE_ENV'] === 'development' && !isOwnHost(request.headers.get('host'), devHosts()))
    return new Response(FOREIGN_HOST, { status: 403 })
  return peerOfNext(await runningMesh()).gateway.fetch(request)
}
/** The same as {@link GET}. */
export const POST: typeof GET = GET
/** The same as {@link GET}. */
export const OPTIONS: typeof GET = GET

/** A custom server has none. */
const ownOrigin = (): URL | null => URL.parse(process.env['__NEXT_PRIVATE_ORIGIN'] ?? '')

const devHosts = (): readonly string[] => [ownOrigin()?.hostname ?? [], peerSettings().hosts ?? []].flat()

/** Next.js does not give its server to the app, but a new connection knows it. Others may be from before this moment. */
function onServer(found: (server: Server) => void): void {
  const origin = ownOrigin()
  if (origin === null) return
  const port = Number(origin.port || 80)
  const onSocket = (message: unknown): void => {
    const { socket } = message as { socket: Socket & { server?: unknown } }
    if (!(socket.server instanceof Server) || socket.localPort !== port) return
    queueMicrotask(() => unsubscribe('net.server.socket', onSocket))
    found(socket.server)
  }
  subscribe('net.server.socket', onSocket)
  connect(port, origin.hostname.replace(/[[\]]/g, ''))
    .on('error', () => {})
    .end()
}

/**
 * At a signal, Next.js closes its server, waits for the tasks of `after`, and exits. Nothing can be added before that exit.
 * So its listener is removed, and the returned function does the first two steps.
 */
function takeOverShutdown(): (quietMs: number) => Promise<void> {
  if (ownOrigin() !== null && !process.env['NEXT_MANUAL_SIG_HANDLE']) removeSignalListener()

  // The way that Next.js documents for platforms.
  const tasks = new Set<Promise<unknown>>()
  const waitUntil = (task: Promise<unknown>): void => {
    const ended: Promise<unknown> = task.catch(printError).then(() => tasks.delete(ended))
    tasks.add(ended)
  }
  const key = Symbol.for('@next/request-context')
  if (!(key in globalThis)) Reflect.set(globalThis, key, { get: () => ({ waitUntil }) })

  let server = workerServer()
  if (server === undefined)
    onServer((found) => {
      server = found
    })

  return async (quietMs) => {
    if (server !== undefined) await closeServer(server, quietMs)
    // A task of `after` is announced when its response has closed.
    do await Promise.all([...tasks, setImmediate()])
    while (tasks.size > 0)
  }
}

/** Next.js adds its `cleanup` for both signals before it loads any file of the app. So one of the app's comes later. */
function removeSignalListener(): void {
  const listener = process
    .listeners('SIGTERM')
    .find((each) => each.name === 'cleanup' && process.listenerCount('SIGINT', each) > 0)
  if (listener === undefined)
    throw new MeshError(
      'BAD_INPUT',
      'this version of Next.js would exit at a signal before the peer has left. Start it with NEXT_MANUAL_SIG_HANDLE=true in its environment, not in a .env file',
    )
  process.off('SIGTERM', listener).off('SIGINT', listener)
}
