// actor-mesh/vite: runs a peer and its gateway in Vite's dev server, and loads edited actors. A build starts nothing.
//
//   import { mesh } from 'actor-mesh/vite'
//
//   export default defineConfig({ plugins: [mesh('./mesh.ts')] })

/** @internal Left out of the declarations. */
import '#node-version'

import type { Server } from 'node:http'
import { join, normalize, resolve } from 'node:path'
import { unescape as decode } from 'node:querystring'
import type { Plugin, ResolvedConfig, ViteDevServer } from 'vite'
import { MeshError } from '../api/errors.ts'
import { useFramework } from '../loader/framework.ts'
import { isInstalled } from '../loader/paths.ts'
import type { Alias } from '../loader/project.ts'
import { refuseForeignHosts } from '../net/http/own-hosts.ts'
import { checkPublicFolder, isPrivateFile } from '../web/http/private-files.ts'
import { loadEnvFiles } from './env-files.ts'
import { dataDirIn } from './environment.ts'
import { type Mesh, type StartOptions, startFrom } from './process-peer.ts'

/** The open servers, by their client environments. At a restart, Vite makes the next before it closes the last. */
const servers = new Map<object, ViteDevServer>()
let running: Mesh | undefined

/** `module`: the file that exports the app, relative to the working directory. `options`: as for `startMesh`. */
export function mesh(module: string, options: StartOptions = {}): { readonly name: string }[] {
  return [projectFiles(options), peer(module, options)]
}

/** It comes before other plugins, because they read the environment and serve files, too. */
function projectFiles(options: StartOptions): Plugin {
  return {
    name: 'actor-mesh:files',
    enforce: 'pre',
    config: {
      order: 'pre',
      async handler(config, { command, mode }) {
        if (config.envDir !== false && mode !== 'test')
          loadEnvFiles(resolve(config.root ?? '.', config.envDir ?? '.'), mode)
        // Vite would inline a linked package, and server code would get a second copy.
        const ssr = config.ssr?.external === true ? {} : { external: ['actor-mesh'] }
        if (command === 'build') return { ssr }
        const { normalizePath } = await import('vite')
        const folder = normalizePath(resolve(options.dataDir ?? dataDirIn(process.env)))
        const data = `${folder.replace(/[()[\]{}*?!+@|]/g, '\\$&')}/**`
        return { ssr, server: { watch: { ignored: [data] } } }
      },
    },
    configResolved({ command, publicDir }) {
      if (command === 'build' && publicDir) checkPublicFolder(publicDir)
    },
    load: {
      order: 'pre',
      handler(id) {
        const file = id.split('?')[0]!
        if (isPrivateFile(resolve(file)))
          this.error(
            `${file} holds a secret or data, so it cannot be imported. Read it on the server, with node:fs`,
          )
      },
    },
    configureServer({ config, middlewares }) {
      middlewares.use(({ url = '' }, response, next) => {
        if (filesAt(url, config).some(isPrivateFile)) response.writeHead(403).end()
        else next()
      })
    },
  }
}

/** It starts after other plugins and before the server listens, because they may generate what the app imports. */
function peer(module: string, options: StartOptions): Plugin {
  return {
    name: 'actor-mesh',
    configureServer(server) {
      // Test runners make a server that serves nobody.
      if (process.env['VITEST'] && server.httpServer === null) return
      servers.set(server.environments.client, server)
    },
    buildStart: {
      order: 'post',
      sequential: true,
      async handler() {
        const server = servers.get(this.environment)
        if (server === undefined) return
        useFramework(aliasesIn(server.config), (specifier, importer) =>
          importWith(server, specifier, importer),
        )
        running = await startFrom(resolve(module), options, { isDev: true })
        serveGateway(running, server)
      },
    },
    async closeBundle() {
      if (servers.delete(this.environment) && servers.size === 0) await running?.leave()
    },
  }
}

function serveGateway({ gateway }: Mesh, { httpServer, config }: ViteDevServer): void {
  if (httpServer === null) return
  gateway.attach(httpServer as Server)
  // The gateway comes before Vite's own check. With TLS, the certificate refuses other names.
  const { allowedHosts, host, https } = config.server
  if (allowedHosts === true || https) return
  refuseForeignHosts(httpServer as Server, allowedHosts.concat(typeof host === 'string' ? host : []))
}

/** Those that lead into a package, such as `$app`, are left to Vite, because that code needs its plugins. */
const aliasesIn = (config: ResolvedConfig): readonly Alias[] =>
  config.resolve.alias
    .filter(({ replacement }) => typeof replacement === 'string' && !isInstalled(normalize(replacement)))
    .map(({ find, replacement }) => ({ find, replacement }))

/** The files that Vite may send as they are for a URL. Those that it turns into modules pass the hook `load`. */
function filesAt(url: string, config: ResolvedConfig): readonly string[] {
  const { base, root, publicDir } = config
  // Its parts differ in whether they remove dot segments, and in what they decode.
  const inBase = url.startsWith(base) ? url.slice(base.length - 1) : url
  const spellings = [inBase.split(/[?#]/)[0]!, URL.parse(inBase, 'http://localhost')?.pathname ?? '']
  return spellings
    .flatMap((path) => [path, decode(path), decode(decode(path))])
    .flatMap((path) => [
      path,
      ...config.resolve.alias.map((each) => path.replace(each.find, each.replacement)),
    ])
    .flatMap((path) => [
      path,
      join(root, path),
      join(publicDir, path),
      resolve('/', path.slice('/@fs/'.length)),
    ])
    .map((file) => resolve(file))
}

async function importWith(server: ViteDevServer, specifier: string, importer: string): Promise<object> {
  const found = await server.environments.ssr.pluginContainer.resolveId(specifier, importer)
  if (found === null)
    throw new MeshError('BAD_INPUT', `${importer} imports ${specifier}, which Vite does not find`)
  return server.ssrLoadModule(found.id)
}
