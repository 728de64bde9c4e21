// actor-mesh/vite: runs a peer and its gateway in Vite's dev server, and loads edited actors. A build starts nothing.
//
//   import { mesh } from 'actor-mesh/vite'
//
//   export default defineConfig({ plugins: [mesh('./mesh.ts')] })

/** @internal Left out of the declarations. */
import '#node-version'

import type { Server } from 'node:http'
import { resolve } from 'node:path'
import type { Plugin } from 'vite'
import { dataDirIn } from './environment.ts'
import { type Mesh, type StartOptions, startFrom } from './process-peer.ts'

/** The open servers, by their client environments. At a restart, Vite makes the next before it closes the last. */
const servers = new Set<object>()

/** `module`: the file that exports the app, relative to the working directory. `options`: as for `startMesh`. */
export function mesh(module: string, options: StartOptions = {}): { readonly name: string } {
  let running: Mesh | undefined
  const plugin: Plugin = {
    name: 'actor-mesh',
    async config(config, { command }) {
      // Vite would inline a linked package, and server code would get a second copy.
      const ssr = config.ssr?.external === true ? {} : { external: ['actor-mesh'] }
      if (command === 'build') return { ssr }
      const { normalizePath, resolveConfig } = await import('vite')
      const folder = normalizePath(resolve(options.dataDir ?? dataDirIn(process.env)))
      const data = `${folder.replace(/[()[\]{}*?!+@|]/g, '\\$&')}/**`
      // The dev server serves all files of the project, and would serve the secret. A list here replaces Vite's own.
      const usual = config.server?.fs?.deny
        ? []
        : (await resolveConfig({ configFile: false, envDir: false }, 'serve')).server.fs.deny
      return { ssr, server: { fs: { deny: [...usual, data] }, watch: { ignored: [data] } } }
    },
    async configureServer({ httpServer, environments }) {
      // Test runners make a server that serves nobody.
      if (process.env['VITEST'] && httpServer === null) return
      running = await startFrom(resolve(module), options, { isDev: true })
      servers.add(environments.client)
      if (httpServer !== null) running.gateway.attach(httpServer as Server)
    },
    async closeBundle() {
      if (servers.delete(this.environment) && servers.size === 0) await running?.stop()
    },
  }
  return plugin
}
