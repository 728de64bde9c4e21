// Imports a module of an app as a bundler would understand it (ADR 0080). Node.js still loads each file by itself, so
// packages are shared with the rest of the process. Two hooks help it, and only with what the app's module leads to.
//
// The module can be anywhere. In it, `actor-mesh` and its subpaths resolve to this copy of the package. So it needs no
// node_modules of its own, and the process never has two Actor classes.

import { hash } from 'node:crypto'
import { realpathSync } from 'node:fs'
// Not `{ registerHooks }`: a Node.js that lacks it would fail here, before it is told that it is too old.
import modules, { type LoadFnOutput, type ResolveFnOutput, type ResolveHookSync } from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { refuseOtherRuntimes } from '../api/runtimes.ts'
import { ENTRIES, entryUrl, type PackageEntry, SUBPATHS } from '../entries.ts'
import { type Compiled, type CompileInput, compile, isCode, isLoadable, isTypeScript } from './compile.ts'
import { frameworkAliases, importByFramework } from './framework.ts'
import { isOfThisPackage, isOwn, Project } from './project.ts'
import { usualLoad } from './usual-load.ts'

export interface Imported {
  readonly exports: Readonly<Record<string, unknown>>
  /** Of the contents of the app's own files that were loaded with the module. Their paths do not count. */
  readonly digest: string
}

/** For each URL that an app has led to, the latest import that did. */
const imports = new Map<string | undefined, AppImport>()
/** The modules that have no file of their own, by their URLs. */
const generated = new Map<string, string>()

/**
 * Rejects with the errors of the module. `main`: what `actor-mesh` means in it, which must be the same at every call in one
 * thread. `onFile` gets the files on which the result depends, before they are read.
 */
export async function importModule(
  url: string,
  main: PackageEntry = 'index',
  onFile?: (path: string) => void,
): Promise<Imported> {
  refuseOtherRuntimes()
  registerHooks(main)
  const real = import.meta.resolve(url)
  if (!real.startsWith('file:')) return { exports: await import(real), digest: hash('sha256', real) }
  const app = importAt(real, onFile)
  return { exports: await import(real), digest: app.digest() }
}

/** The same for the main module of the process, which Node.js has yet to load. */
export function loadProgramAsApp(): void {
  registerHooks('index')
  modules.registerHooks({
    resolve(specifier, context, next) {
      const found = next(specifier, context)
      if (context.parentURL === undefined && found.url.startsWith('file:')) importAt(found.url)
      return found
    },
  })
}

const importAt = (url: string, onFile?: (path: string) => void): AppImport =>
  imports.get(url) ?? new AppImport(url, onFile)

class AppImport {
  /** The query of the module's URL. All own files get it, so that Node.js reads them again for a new one. */
  readonly #query: string
  readonly #project: Project
  readonly #files = new Map<string, CompileInput & Partial<Compiled>>()

  constructor(url: string, onFile?: (path: string) => void) {
    this.#query = new URL(url).search
    this.#project = new Project(fileURLToPath(url), frameworkAliases(), onFile)
    this.#read(fileURLToPath(url))
    this.#adopt(url)
  }

  digest(): string {
    const each = [...this.#files.values()].map(({ text }) => hash('sha256', text))
    return hash('sha256', each.sort().join())
  }

  readonly resolve: ResolveHookSync = (specifier, context, next) => {
    const importer = fileURLToPath(context.parentURL!)
    const conditions = [...context.conditions]
    const isImport = conditions.includes('import')
    const hasFramework = importByFramework !== undefined && isImport && isOwn(importer)
    const asBundler = (): ResolveFnOutput | undefined => {
      const file = this.#project.resolve(specifier, importer, conditions)
      if (file === undefined) return undefined
      if (isImport) return next(pathToFileURL(file).href, context)
      return { url: pathToFileURL(realpathSync(file)).href, shortCircuit: true }
    }
    let found = isOwn(importer) || specifier === 'server-only' ? asBundler() : undefined
    try {
      found ??= next(specifier, context)
    } catch (error) {
      // Packages that are made for bundlers leave extensions out, as in 'next/server'.
      found = isImport ? asBundler() : undefined
      if (found === undefined) {
        if (hasFramework) return this.#fromFramework(specifier, importer)
        throw error
      }
    }
    if (!found.url.startsWith('file:')) return found
    const file = fileURLToPath(found.url)
    if (isOfThisPackage(file)) return found
    if (hasFramework && (specifier.includes('?') || !isLoadable(file))) {
      this.#read(file)
      return this.#fromFramework(specifier, importer)
    }
    const url = isImport && isOwn(file) && !found.url.includes('?') ? found.url + this.#query : found.url
    this.#adopt(url)
    if (!isImport || !isOwn(importer)) return { ...found, url }
    return this.#withNames({ ...found, url }, specifier, importer)
  }

  load(url: string): LoadFnOutput | undefined {
    const file = fileURLToPath(url)
    if (!isOwn(file)) return undefined
    const { code, format, text, isModule } = this.#read(file)
    // The output of another compiler keeps its own source map.
    const isReady = format === 'commonjs' || (isModule && /^\/\/# sourceMappingURL=/m.test(text))
    if (code === undefined || (isReady && !isTypeScript(file))) return undefined
    // Otherwise stack traces would have the lines of the compiled code.
    if (!modules.getSourceMapsSupport().enabled) modules.setSourceMapsSupport(true)
    return { format, source: code, shortCircuit: true }
  }

  #adopt(url: string): void {
    imports.set(url, this).set(url.replace(/\?.*/, ''), this) // CommonJS knows no queries.
  }

  #read(file: string): CompileInput & Partial<Compiled> {
    const known = this.#files.get(file)
    if (known !== undefined) return known
    const source = this.#project.source(file)
    const read = { ...source, ...(isOwn(file) && isCode(file) && compile(source)) }
    this.#files.set(file, read)
    return read
  }

  /**
   * Node.js refuses `import { chunk } from 'lodash'`, because it cannot see all names in CommonJS, and none in JSON. So such
   * an import gets a module in between, which exports the names that the importer asks for.
   */
  #withNames(found: ResolveFnOutput, specifier: string, importer: string): ResolveFnOutput {
    const file = fileURLToPath(found.url)
    const { options, isModule } = this.#read(importer)
    const names = this.#namesFrom(specifier, importer)
    const isJson = file.endsWith('.json')
    if (!isJson && names.size === 0) return found
    if ((isOwn(file) ? this.#read(file) : found).format === 'module') return found
    names.delete('default')
    const target = JSON.stringify(found.url) + (isJson ? " with { type: 'json' }" : '')
    // For Node.js, the default export is all of `module.exports`. For bundlers, it is what was the default before compiling.
    const isLikeNode = isModule && /^node/i.test(options.module ?? 'node')
    const lines = [
      `import * as all from ${target}; export * from ${target}`,
      `export default ${isLikeNode ? '' : '(all.default?.__esModule ? all.default.default : undefined) ??'} all.default`,
      ...exportsOf(names, (name) => `(${name} in all ? all : all.default)[${name}]`),
    ]
    return generate(file, lines)
  }

  #fromFramework(specifier: string, importer: string): ResolveFnOutput {
    const names = this.#namesFrom(specifier, importer).add('default')
    return generate(importer, [
      `import { importByFramework } from ${JSON.stringify(entryUrl('framework'))} // ${this.#query}`,
      `const all = await importByFramework(...${JSON.stringify([specifier, importer])})`,
      ...exportsOf(names, (name) => `all[${name}]`),
    ])
  }

  #namesFrom(specifier: string, importer: string): Set<string> {
    return new Set(
      this.#read(importer).imports?.flatMap(([from, names]) => (from === specifier ? names : [])),
    )
  }
}

/** `value` gets a name in quotes, and gives an expression. */
const exportsOf = (names: ReadonlySet<string>, value: (name: string) => string): string[] =>
  [...names]
    .map((name) => JSON.stringify(name))
    .map((name, i) => `const _${i} = ${value(name)}; export { _${i} as ${name} }`)

function generate(file: string, lines: readonly string[]): ResolveFnOutput {
  const text = lines.join('\n')
  const url = `${pathToFileURL(file)}?names=${hash('sha256', text)}`
  generated.set(url, text)
  return { url, format: 'module', shortCircuit: true }
}

let isHooked = false
function registerHooks(main: PackageEntry): void {
  if (isHooked) return
  isHooked = true
  // A clone has both the sources and the build. Whichever of them a module names, it gets the one that is running.
  const running = new Map<string, string>()
  for (const entry of Object.keys(ENTRIES) as PackageEntry[])
    for (const isBuilt of [true, false])
      running.set(entryUrl(entry, isBuilt), entryUrl(entry === 'index' ? main : entry))
  const named = new Map([['actor-mesh', main]])
  for (const entry of Object.keys(SUBPATHS) as PackageEntry[]) named.set(`actor-mesh/${entry}`, entry)
  modules.registerHooks({
    resolve(specifier, context, next) {
      const entry = named.get(specifier)
      if (entry !== undefined) return { url: entryUrl(entry), shortCircuit: true }
      const found =
        imports.get(context.parentURL)?.resolve(specifier, context, next) ?? next(specifier, context)
      const url = running.get(found.url)
      return url === undefined ? found : { url, shortCircuit: true }
    },
    load(url, context, next) {
      const source = generated.get(url)
      if (source !== undefined) return { format: 'module', source, shortCircuit: true }
      return imports.get(url)?.load(url) ?? usualLoad(url, context, next)
    },
  })
}
