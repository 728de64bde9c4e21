// `mesh node --http`: serves the gateway that the module from --actors describes, and a page beside it.

import { existsSync, realpathSync } from 'node:fs'
import { createServer } from 'node:http'
import { dirname, join, resolve, sep } from 'node:path'
import { closeServer } from '../../node/adapters/requests.ts'
import { BEFORE_LEAVE, type Drainable } from '../../node/api/before-leave.ts'
import type { Logger } from '../../node/api/logger.ts'
import type { MeshNode } from '../../node/api/node.ts'
import type { App } from '../../node/kernel/type/actors-module.ts'
import { listenAt, placeOf } from '../../node/net/http/http-listening.ts'
import { type GatewayOptions, settingsOf } from '../../node/web/http/options.ts'
import { servePage } from '../../node/web/http/page.ts'
import { PageParts } from '../../node/web/http/page-parts.ts'
import { ActorsModuleError, UsageError } from './errors.ts'

type Serve = (
  node: MeshNode & Drainable,
  log: Logger,
) => Promise<{ readonly url: string; close(): Promise<void> }>

/** Checks --page, and returns its absolute path. `dataDir` has secrets, and need not exist yet. */
export function pageFolder(
  { page, http }: { readonly page?: string; readonly http?: unknown },
  dataDir: string,
  cwd: string,
): string | undefined {
  if (page === undefined) return undefined
  if (http === undefined) throw new UsageError('--page needs --http')
  if (!existsSync(resolve(cwd, page))) throw new UsageError(`--page: there is no folder ${page}`)
  const folder = realpathSync(resolve(cwd, page))
  let data = resolve(cwd, dataDir)
  while (!existsSync(data)) data = dirname(data)
  if (join(realpathSync(data), sep).startsWith(join(folder, sep)))
    throw new UsageError(
      `--page would serve the secrets in ${dataDir}. Put the page into a folder of its own`,
    )
  return folder
}

/** Finds mistakes before the peer joins. */
export async function loadGateway(
  listen: string,
  app: App | undefined,
  page: string | undefined,
): Promise<Serve> {
  if (app === undefined) throw new UsageError('--http needs --actors, whose module describes the gateway')
  const place = placeOf('the gateway', listen)
  const options = app.gateway as GatewayOptions | undefined
  if (options === undefined)
    throw new ActorsModuleError(
      '--http: the module of --actors describes no gateway; write: export const gateway = defineGateway({ user, actors }), and give it to defineMesh if you use that',
    )
  const { path } = settingsOf(options)
  const [{ gatewayOver }, { GatewayGuard }] = await Promise.all([
    import('../../node/web/http/gateway.ts'),
    import('../../node/web/http/guard.ts'),
  ])
  return async (node, log) => {
    const onError = (err: unknown): void => log.error({ err }, 'a request to the gateway has failed')
    const guard = new GatewayGuard(node, settingsOf({ onError, ...options }))
    const gateway = gatewayOver(() => guard)
    const parts = page === undefined ? undefined : new PageParts(node, page, log)
    const server = createServer(servePage(page, { parts }))
    gateway.attach(server)
    node[BEFORE_LEAVE](() => Promise.all([guard.seats.drain(), closeServer(server)]))
    return {
      url: `${await listenAt(server, place)}${path}`,
      async close() {
        await gateway.close()
        server.close().closeAllConnections()
      },
    }
  }
}
