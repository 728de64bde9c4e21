// What a Next.js project needs in its config.
//
// `serverExternalPackages` cannot keep the package out of the bundles. It takes the React hooks with it, which then get a
// second React, and it does not work for a linked package. So aliases lead the entries for servers to bin/next/, whose
// files have Node.js load them.

import { realpathSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { MeshError } from '../../api/errors.ts'
import { checkInstalled, FILE_TRACER } from '../../api/optional-packages.ts'
import { PACKAGE_ROOT } from '../../entries.ts'
import { isFile, isInside } from '../../loader/paths.ts'
import { Project } from '../../loader/project.ts'
import { checkPublicFolder } from '../../web/http/private-files.ts'
import { dataDirIn } from '../environment.ts'
import { aliasesOf, type PeerSettings } from './settings.ts'
import { prepareStandalone, relativePath } from './standalone.ts'
import { checkImports } from './trace.ts'

interface Built {
  readonly projectDir: string
  readonly distDir: string
}

interface WebpackConfig {
  readonly resolve: { alias?: object }
}

/** The parts that are changed here. */
interface NextConfig {
  readonly output?: string
  readonly env?: PeerSettings['env']
  readonly allowedDevOrigins?: PeerSettings['hosts']
  readonly outputFileTracingRoot?: string
  readonly outputFileTracingExcludes?: Readonly<Record<string, readonly string[]>>
  readonly turbopack?: { readonly root?: string; readonly resolveAlias?: PeerSettings['aliases'] }
  readonly webpack?: ((config: WebpackConfig, context: unknown) => WebpackConfig) | null
  readonly compiler?: { readonly runAfterProductionCompile?: (built: Built) => Promise<void> }
}

const MODULES = ['mesh.ts', 'src/mesh.ts', 'mesh.js', 'src/mesh.js']
const STAND_INS = {
  'actor-mesh': 'index',
  'actor-mesh/better-auth': 'better-auth',
  'actor-mesh/langgraph': 'langgraph',
  'actor-mesh/http': 'http',
  'actor-mesh/otel': 'otel',
  'actor-mesh/server': 'server',
  'actor-mesh/next': 'next',
}

/**
 * Wraps the object of next.config. `module`: the file that exports the result of `defineMesh`; by default `mesh.ts` or
 * `mesh.js`, also in `src`. Run `next` in the project's folder. Throws BAD_INPUT.
 */
export function withMesh<const Config extends object>(
  config: Config = {} as Config,
  module?: string,
): Config {
  if (typeof config !== 'object')
    throw new MeshError('BAD_INPUT', 'withMesh takes an object: call it inside your function, on its result')
  const given: NextConfig = config
  const project = realpathSync('.')
  const app = (module === undefined ? MODULES : [module]).find(isFile)
  if (app === undefined)
    throw new MeshError(
      'BAD_INPUT',
      `withMesh finds no ${module ?? 'mesh.ts'} in ${project}. Run next in the project's folder, and name the file that exports your app: withMesh(config, './lib/mesh.ts')`,
    )
  const own = realpathSync(fileURLToPath(PACKAGE_ROOT))
  const fromProject = (path: string): string => relativePath(project, path)
  const aliases = (key: (name: string) => string, path: (file: string) => string): object =>
    Object.fromEntries(
      Object.entries(STAND_INS).map(([name, file]) => [key(name), path(join(own, `bin/next/${file}.cjs`))]),
    )
  const hasRoot = (given.outputFileTracingRoot ?? given.turbopack?.root) !== undefined
  const excludes = given.outputFileTracingExcludes
  const data = resolve(dataDirIn(process.env))
  checkPublicFolder(join(project, 'public'))
  const settings: PeerSettings = {
    aliases: given.turbopack?.resolveAlias,
    env: given.env,
    hosts: given.allowedDevOrigins,
  }
  const changes: NextConfig = {
    env: {
      ...given.env,
      ACTOR_MESH_MODULE: fromProject(resolve(app)),
      ACTOR_MESH_SETTINGS: JSON.stringify(settings),
    },
    // Turbopack sees no file outside of its root.
    ...(!hasRoot && !isInside(project, own) && { outputFileTracingRoot: folderOfBoth(project, own) }),
    // One computed path in the app's code has Next.js trace the whole project, and so the secret.
    ...(isInside(project, data) && {
      outputFileTracingExcludes: {
        ...excludes,
        '*': [...(excludes?.['*'] ?? []), `${fromProject(data)}/**`],
      },
    }),
    turbopack: {
      ...given.turbopack,
      resolveAlias: { ...given.turbopack?.resolveAlias, ...aliases(String, fromProject) },
    },
    webpack(webpack, context) {
      webpack.resolve.alias = { ...webpack.resolve.alias, ...aliases((name) => `${name}$`, String) }
      return given.webpack?.(webpack, context) ?? webpack
    },
    compiler: {
      ...given.compiler,
      async runAfterProductionCompile(built) {
        await given.compiler?.runAfterProductionCompile?.(built)
        const paths = {
          folder: project,
          distDir: resolve(project, built.distDir),
          app: resolve(project, app),
        }
        const sources = new Project(paths.app, aliasesOf(settings))
        checkImports(sources, paths.app)
        if (given.output !== 'standalone') return
        checkInstalled(FILE_TRACER, "a build with output: 'standalone'")
        const complete = await prepareStandalone(sources, paths)
        // Next.js has no hook after it has written that folder.
        process.once('exit', (code) => code === 0 && complete())
      },
    },
  }
  return { ...config, ...changes }
}

const folderOfBoth = (folder: string, other: string): string =>
  isInside(folder, other) || dirname(folder) === folder ? folder : folderOfBoth(dirname(folder), other)
