// `mesh node --http`: serves the gateway that the module from --actors describes.

import { createServer } from 'node:http'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Logger } from '../../node/api/logger.ts'
import type { MeshNode } from '../../node/api/node.ts'
import { settingsOf } from '../../node/http/options.ts'
import { listenAt, placeOf } from '../../node/http-listening.ts'
import { ActorsModuleError, UsageError } from './errors.ts'

type Serve = (node: MeshNode, log: Logger) => Promise<{ readonly url: string; close(): Promise<void> }>

/** Finds mistakes before the peer joins. The module's actors must have been loaded. */
export async function loadGateway(listen: string, module: string | undefined, cwd: string): Promise<Serve> {
  if (module === undefined) throw new UsageError('--http needs --actors, whose module describes the gateway')
  const place = placeOf('the gateway', listen)
  const { gateway: options } = await import(pathToFileURL(resolve(cwd, module)).href)
  if (options === undefined)
    throw new ActorsModuleError(
      `--http: ${module} describes no gateway; write: export const gateway = defineGateway({ user, actors })`,
    )
  const { path } = settingsOf(options)
  const { createGateway } = await import('../../node/http/gateway.ts')
  return async (node, log) => {
    const onError = (err: unknown): void => log.error({ err }, 'a request to the gateway has failed')
    const gateway = createGateway(node, { onError, ...options })
    const server = createServer()
    gateway.attach(server)
    return {
      url: `${await listenAt(server, place)}${path}`,
      async close() {
        await gateway.close()
        server.close().closeAllConnections()
      },
    }
  }
}
