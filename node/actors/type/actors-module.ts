// Loads an app from a module. That exports the result of `defineMesh`, or only classes and perhaps a `gateway`.
//
// The module can be anywhere. In it, `import … from 'actor-mesh'` resolves to this copy of the package. So it needs no
// node_modules of its own, and the process never has two Actor classes. As with a bundler, its own imports need no
// extensions.

import { existsSync, statSync } from 'node:fs'
// Not `{ registerHooks }`: a Node.js that lacks it would fail here, before it is told that it is too old.
import modules from 'node:module'
import { fileURLToPath } from 'node:url'
import type { ActorClass } from '../../api/actor.ts'
import { definitionOf, type MeshDefinition } from '../../api/definition.ts'
import { BadInputError } from '../../api/errors.ts'
import { ENTRIES, type Entry, entryUrl } from '../../entries.ts'
import { remember } from './modules.ts'
import { namedExports } from './type-names.ts'

const PACKAGE = 'actor-mesh'

/** One import of an app. */
interface Load {
  /** The query of the module's URL. All its own files get it, so that Node.js reads them again for a new one. */
  readonly query: string
  readonly onFile: (path: string) => void
}

/** By the URLs of an app's own files, which are all outside node_modules. */
const loads = new Map<string | undefined, Load>()

/** What a relative import may mean, in order. */
export const spellingsOf = (specifier: string): readonly string[] => [
  specifier,
  specifier.replace(/js$/, 'ts'),
  ...['.ts', '.js', '/index.ts', '/index.js'].map((end) => specifier + end),
]

export const isFile = (path: string | URL): boolean => existsSync(path) && statSync(path).isFile()

function completed(specifier: string, parent: string, load: Load): string {
  if (/^([@~]\/|\$\w)/.test(specifier))
    throw new BadInputError(
      `${fileURLToPath(parent)} imports ${specifier}. Node.js loads this file, and knows no aliases of a bundler: write a relative path, and take settings from process.env`,
    )
  if (!specifier.startsWith('.') || !parent.startsWith('file:')) return specifier
  const found = spellingsOf(specifier).find((each) => isFile(new URL(each, parent)))
  // The next save may make the file.
  if (found === undefined)
    for (const each of spellingsOf(specifier)) load.onFile(fileURLToPath(new URL(each, parent)))
  return found ?? specifier
}

let hooked = false
function resolvePackageTo(main: Entry): void {
  if (hooked) return
  hooked = true
  // A clone has both the sources and the build. Whichever of them a module names, it gets the one that is running.
  const running = new Map<string, string>()
  for (const entry of Object.keys(ENTRIES) as Entry[])
    for (const isBuilt of [true, false])
      running.set(entryUrl(entry, isBuilt), entryUrl(entry === 'index' ? main : entry))
  modules.registerHooks({
    resolve(specifier, context, next) {
      if (specifier === PACKAGE) return { url: entryUrl(main), shortCircuit: true }
      if (specifier === `${PACKAGE}/http`) return { url: entryUrl('http'), shortCircuit: true }
      const load = loads.get(context.parentURL)
      const resolved = next(load ? completed(specifier, context.parentURL!, load) : specifier, context)
      const url = running.get(resolved.url)
      if (url !== undefined) return { url }
      if (!load || !resolved.url.startsWith('file:') || resolved.url.includes('/node_modules/'))
        return resolved
      load.onFile(fileURLToPath(resolved.url))
      const isTagged = [...context.conditions].includes('import') && !resolved.url.includes('?')
      const own = isTagged ? resolved.url + load.query : resolved.url
      loads.set(own, load).set(resolved.url, load) // CommonJS knows no queries
      return { ...resolved, url: own }
    },
  })
}

export type App = MeshDefinition<Readonly<Record<string, ActorClass>>>

/**
 * The app may have no classes. Rejects with errors of the module itself, or with BadInputError. `entry`: what `actor-mesh`
 * means in the module. It must be the same at every call in one thread. `onFile` gets the app's own files that
 * the module imports, before they are read.
 */
export async function importApp(
  url: string,
  entry: Entry = 'index',
  onFile: Load['onFile'] = () => {},
): Promise<App> {
  resolvePackageTo(entry)
  loads.set(import.meta.resolve(url), { query: URL.parse(url)?.search ?? '', onFile })
  const app = appIn(await import(url))
  for (const type of Object.values(app.actors)) remember(type, url)
  return app
}

/** The error of an import in one line, with its place. */
export function whyNotImported(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  if (error instanceof BadInputError) return error.message
  // Syntax errors show the place in the first line of their stack, others in the first frame.
  const stack = (error.stack ?? '').replace(error.message, '')
  const [, file, line] = /(?:file:\/\/|\()?([^\s()]+\.[cm]?[jt]s)(?:\?[\w=]+)?:(\d+)/.exec(stack) ?? []
  const what = `${error.name}: ${error.message}`
  // Node.js does not say where a syntax error in JavaScript is.
  return file === undefined || /actors-module\.[jt]s$/.test(file)
    ? what
    : `${what} (${file.replace(/^file:\/\//, '')}:${line})`
}

/** The app among the exports of a module. Throws BadInputError. */
export function appIn(exports: Readonly<Record<string, unknown>>): App {
  const [definition, other] = new Set(Object.values(exports).filter(definitionOf))
  if (other !== undefined)
    throw new BadInputError('the module exports two results of defineMesh: export only one')
  if (definition !== undefined) return definition as App
  const { gateway } = exports as Pick<App, 'gateway'>
  return { actors: namedExports(exports, extendsActor), ...(gateway && { gateway }) }
}

/** Looks for the name along the prototype chain. createNode then compares with its own Actor, and explains what is wrong. */
function extendsActor(value: unknown): value is ActorClass {
  if (typeof value !== 'function') return false
  for (
    let base = Object.getPrototypeOf(value);
    typeof base === 'function';
    base = Object.getPrototypeOf(base)
  ) {
    if (base.name === 'Actor') return true
  }
  return false
}
