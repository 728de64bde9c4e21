// `mesh dev`: a peer on this machine that loads its actors again at each save.

import { createServer } from 'node:http'
import { resolve } from 'node:path'
import { AppPeer } from '../node/adapters/app-peer.ts'
import { AppSource } from '../node/adapters/app-source.ts'
import { asDevServer } from '../node/api/as-server.ts'
import { CLOSE } from '../node/api/close.ts'
import { whyNotImported } from '../node/kernel/type/actors-module.ts'
import { listenAt, placeOf } from '../node/net/http/http-listening.ts'
import { refuseForeignHosts } from '../node/net/http/own-hosts.ts'
import { servePage } from '../node/web/http/page.ts'
import { argument, type CommandSpec, type CommonOptions } from './helpers/command.ts'
import { ActorsModuleError } from './helpers/errors.ts'
import { pageFolder } from './helpers/load-gateway.ts'
import { nodeLog } from './helpers/node-log.ts'
import { untilStopped } from './helpers/shutdown.ts'

interface Options extends CommonOptions {
  readonly http?: string
  readonly page?: string
}

export const devCommand: CommandSpec = {
  usage: 'dev <module>',
  summary: 'Run a peer that reloads your actors on every save.',
  details:
    'The module exports actor classes, or the result of defineMesh. When you save it, or a file that it imports, the peer restarts with the new code. Actors keep their states, and open pages keep working. If the new code fails to load or to start, the error is shown, and the last good code keeps serving.',
  options: (command) => {
    command
      .option('--http <host:port>', 'serve the gateway of the module; a port alone is for this machine only')
      .option('--page <folder>', 'serve these files there, too')
  },
  async run(run) {
    const { io } = run
    const options = run.options<Options>()
    const module = argument(run, 0)
    const page = pageFolder(options, options.dataDir, io.cwd)
    const place = options.http === undefined ? undefined : placeOf('the gateway', options.http)
    const { command: log, library } = nodeLog(io, options)
    const source = new AppSource(resolve(io.cwd, module))
    const app = await source.load().catch((cause: unknown) => {
      throw new ActorsModuleError(`${module} fails to load: ${whyNotImported(cause)}`, { cause })
    })
    const peer = await AppPeer.start(
      app,
      asDevServer({
        dataDir: resolve(io.cwd, options.dataDir),
        control: true,
        logger: library,
      }),
    )
    const server = createServer(servePage(page))
    peer.node.on('warning', ({ text }) => log.warn(text))
    try {
      peer.gateway.attach(server)
      refuseForeignHosts(server, place && [place.host])
      if (place !== undefined) log.info(`serving at ${await listenAt(server, place)}`)
      source.follow(peer, log)
      log.info(`running ${Object.keys(app.actors).join(', ')}; save a file to load it, Ctrl-C stops`)
      return await untilStopped(peer.node, io, log)
    } finally {
      await peer.node[CLOSE]()
      server.close().closeAllConnections()
    }
  },
}
