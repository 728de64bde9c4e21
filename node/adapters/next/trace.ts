// Finds the files that the peer will load, which Next.js does not know. The tracer is the one that Next.js uses. It sees
// the app's files as our loader compiles and resolves them.

import { readFileSync, realpathSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { dirname, join, parse } from 'node:path'
import { MeshError } from '../../api/errors.ts'
import { compile, isCode, isLoadable, transform } from '../../loader/compile.ts'
import { isFile } from '../../loader/paths.ts'
import { isOfThisPackage, isOwn, type Project } from '../../loader/project.ts'

const CONDITIONS = ['node', 'module-sync', 'node-addons']

/** These entries import optional peer dependencies, each from its own folder. The rest of this package needs no tracing. */
const ADAPTER = /^actor-mesh\/(better-auth|langgraph|otel)$/

const isProvided = (specifier: string): boolean =>
  isBuiltin(specifier) || /^(actor-mesh(\/|$)|server-only$|data:)/.test(specifier)

/** Throws for a static import at which the peer would not start: BAD_INPUT, or the SyntaxError of a file. */
export function checkImports(project: Project, app: string): void {
  const files = new Set([app])
  for (const file of files)
    for (const [specifier] of compile(project.source(file)).imports) {
      if (isProvided(specifier)) continue
      const found = project.resolve(specifier, file, [...CONDITIONS, 'import'])
      if (found === undefined || !isLoadable(found))
        throw new MeshError(
          'BAD_INPUT',
          `${file} imports ${specifier}, which the peer cannot ${found ? 'load. It loads code and JSON: read other files with node:fs, and leave styles and images to your pages' : 'find. Install it, or give it a path in tsconfig.json'}`,
        )
      const real = realpathSync(found)
      if (isOwn(real) && isCode(real)) files.add(real)
    }
}

/** The absolute paths of what these modules need, apart from most of this package. `others`: links, and files that the code reads. */
export async function trace(
  project: Project,
  modules: string[],
  cwd: string,
): Promise<Record<'code' | 'others', readonly string[]>> {
  const { nodeFileTrace, resolve } = await import('@vercel/nft')
  const base = parse(cwd).root
  const adapterFolders = new Set<string>()
  const { fileList } = await nodeFileTrace(modules, {
    base,
    processCwd: cwd,
    conditions: CONDITIONS,
    mixedModules: true,
    ignore: (path) => isOfThisPackage(join(base, path)) && !adapterFolders.has(dirname(join(base, path))),
    async readFile(file) {
      if (!isFile(file)) return null
      if (!isOwn(file) || !isCode(file)) return readFileSync(file)
      try {
        return transform(project.source(file)).code
      } catch {
        return '' // A file that the app only reads need not be valid code.
      }
    },
    async resolve(specifier, importer, job, isRequire) {
      const adapter =
        ADAPTER.test(specifier) && project.resolve(specifier, importer, [...CONDITIONS, 'import'])
      if (adapter) {
        const entry = realpathSync(adapter)
        adapterFolders.add(dirname(entry))
        return entry
      }
      if (isProvided(specifier)) return []
      const ours = project.resolve(specifier, importer, [...CONDITIONS, isRequire ? 'require' : 'import'])
      // The tracer's own search also notes the package.json files on the way.
      const theirs = await resolve(specifier, importer, job, isRequire).catch(() => [])
      return [ours ?? [], theirs].flat()
    },
  })
  const paths = [...fileList].map((path) => join(base, path))
  return { code: paths.filter(isCode), others: paths.filter((path) => !isCode(path)) }
}
