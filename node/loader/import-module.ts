// Imports a module of an app as a bundler would understand it. Node.js still loads each file by itself, so
// packages are shared with the rest of the process. Two hooks help it, and only with what the app's module leads to.
//
// The module can be anywhere. In it, `actor-mesh` and its subpaths resolve to this copy of the package. So it needs no
// node_modules of its own, and the process never has two Actor classes.

import { hash } from 'node:crypto'
import { existsSync, realpathSync } from 'node:fs'
// Not `{ registerHooks }`: a Node.js that lacks it would fail here, before it is told that it is too old.
import modules, { type LoadFnOutput, type ResolveFnOutput, type ResolveHookSync } from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { refuseOtherRuntimes } from '../api/runtimes.ts'
import { ENTRIES, entryUrl, type PackageEntry, SUBPATHS } from '../entries.ts'
import { compile, isCode, isLoadable, isTypeScript } from './compile.ts'
import { frameworkAliases, importByFramework } from './framework.ts'
import {
  checkUnchanged,
  codeByUrl,
  type KnownCode,
  type LearnedCode,
  learn,
  newCode,
  noteContent,
  type SourceFile,
} from './known-code.ts'
import { isOfThisPackage, isOwn, Project } from './project.ts'

export interface Imported {
  /** The URL of the module, without symbolic links. */
  readonly url: string
  readonly exports: Readonly<Record<string, unknown>>
  /** Of the contents of the app's own files that were loaded with the module. Their paths do not count. */
  readonly digest: string
}

/** For each URL that an app has led to, the latest import that did. */
const imports = new Map<string | undefined, AppImport>()
/** The modules that have no file of their own, by their URLs. */
const generated = new Map<string, string>()

interface PeersCode {
  readonly code: KnownCode
  /** Gets what this worker adds to `code`. */
  readonly onLearned: (learned: LearnedCode) => void
}

/** Set in the worker of an actor. */
let ofPeer: PeersCode | undefined

/** From now on, this worker imports the code of its peer, or nothing [worker-runs-peers-code]. */
export function keepToPeersCode(peers: PeersCode): void {
  ofPeer = peers
}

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
  const real = ofPeer && url.startsWith('file:') ? entryOfPeer(url, ofPeer.code) : import.meta.resolve(url)
  if (!real.startsWith('file:'))
    return { url: real, exports: await import(real), digest: hash('sha256', real) }
  const app = importAt(real, onFile)
  const exports = await import(real)
  if (app.refusal !== undefined) throw app.refusal // The module has caught it, and may have gone on without the file.
  return { url: real, exports, digest: app.digest() }
}

/** The URL under which the peer has the module at `url`. */
function entryOfPeer(url: string, code: KnownCode): string {
  const { files, query } = code
  const path = fileURLToPath(url)
  if (!files.has(path)) checkUnchanged(path, code)
  const real = files.has(path) ? url : import.meta.resolve(url)
  return real.includes('?') ? real : real + query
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
  readonly #code: KnownCode
  readonly #project: Project
  readonly #onFile: ((path: string) => void) | undefined
  /** The first error with which this worker has refused a changed file. */
  refusal: unknown

  constructor(url: string, onFile?: (path: string) => void) {
    this.#onFile = onFile
    this.#code = ofPeer?.code ?? newCode(new URL(url).search)
    // A tsconfig.json decides what the files mean, so a worker checks it too.
    const check = (path: string): void => void (existsSync(path) && this.check(path))
    this.#project = new Project(fileURLToPath(url), frameworkAliases(), ofPeer ? check : onFile)
    this.#read(fileURLToPath(url))
    this.#adopt(url)
  }

  digest(): string {
    const each = [...this.#code.files.values()].map(({ text }) => hash('sha256', text))
    return hash('sha256', each.sort().join())
  }

  /** In the worker of an actor, throws if the file may not be what the peer has loaded [worker-runs-peers-code]. */
  check(path: string): void {
    if (ofPeer === undefined) return
    try {
      checkUnchanged(path, this.#code)
      const learned = noteContent(path, this.#code)
      if (learned !== undefined) ofPeer.onLearned(learned)
    } catch (error) {
      this.refusal ??= error
      throw error
    }
  }

  readonly resolve: ResolveHookSync = (specifier, context, next) => {
    const request = JSON.stringify([context.parentURL, specifier, [...context.conditions]])
    const known = ofPeer && this.#code.resolutions.get(request)
    if (known !== undefined) {
      const { url, format, source, target } = known
      if (source !== undefined) generated.set(url, source)
      this.#adopt(target)
      return { url, format, shortCircuit: true }
    }
    return this.#resolveOnDisk(request, specifier, context, next)
  }

  #resolveOnDisk(
    request: string,
    ...[specifier, context, next]: Parameters<ResolveHookSync>
  ): ResolveFnOutput {
    const importer = fileURLToPath(context.parentURL!)
    const conditions = [...context.conditions]
    const isImport = conditions.includes('import')
    const hasFramework = importByFramework !== undefined && isImport && isOwn(importer)
    const asBundler = (): ResolveFnOutput | undefined => {
      const file = this.#project.resolve(specifier, importer, conditions)
      if (file === undefined) return undefined
      if (!this.#code.files.has(file)) this.check(file) // Only this path still has the symbolic links.
      // A link may get another target before the next load, but Node.js would remember the first one.
      const isFollowed = this.#onFile !== undefined && isOwn(realpathSync(file))
      if (isFollowed) this.#onFile(file)
      if (isImport) return next(pathToFileURL(isFollowed ? realpathSync(file) : file).href, context)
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
    const url = isImport && isOwn(file) && !found.url.includes('?') ? found.url + this.#code.query : found.url
    this.#adopt(url)
    const hasNames = isImport && isOwn(importer)
    const result = hasNames ? this.#withNames({ ...found, url }, specifier, importer) : { ...found, url }
    const source = generated.get(result.url)
    this.#learn({ request, resolution: { url: result.url, format: result.format, source, target: url } })
    return result
  }

  load(url: string): LoadFnOutput | undefined {
    const file = fileURLToPath(url)
    if (!isOwn(file)) return undefined
    const { code, format, text, isModule } = this.#read(file)
    if (ofPeer !== undefined && file.endsWith('.json'))
      return { format: 'json', source: text, shortCircuit: true }
    if (code === undefined || (format === 'commonjs' && !isTypeScript(file))) return undefined
    // The output of another compiler keeps its own source map.
    if (isModule && !isTypeScript(file) && /^\/\/# sourceMappingURL=/m.test(text))
      return { format, source: text, shortCircuit: true }
    // Otherwise stack traces would have the lines of the compiled code.
    if (!modules.getSourceMapsSupport().enabled) modules.setSourceMapsSupport(true)
    return { format, source: code, shortCircuit: true }
  }

  #adopt(url: string): void {
    // CommonJS knows no queries.
    for (const each of [url, url.replace(/\?.*/, '')]) {
      imports.set(each, this)
      codeByUrl.set(each, this.#code)
    }
  }

  #read(file: string): SourceFile {
    const known = this.#code.files.get(file)
    if (known !== undefined) return known
    const source = this.#project.source(file)
    this.check(file)
    const read = { ...source, ...(isOwn(file) && isCode(file) && compile(source)) }
    this.#learn({ file: read })
    return read
  }

  #learn(learned: LearnedCode): void {
    learn(this.#code, learned)
    ofPeer?.onLearned(learned)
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
      `import { importByFramework } from ${JSON.stringify(entryUrl('framework'))} // ${this.#code.query}`,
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
      // The file of such a module may be gone from the disk.
      if (ofPeer !== undefined && imports.has(specifier)) return { url: specifier, shortCircuit: true }
      const found =
        imports.get(context.parentURL)?.resolve(specifier, context, next) ?? next(specifier, context)
      const url = running.get(found.url)
      return url === undefined ? found : { url, shortCircuit: true }
    },
    load(url, context, next) {
      const source = generated.get(url)
      if (source !== undefined) return { format: 'module', source, shortCircuit: true }
      const app = imports.get(url)
      const own = app?.load(url)
      if (own !== undefined) return own
      try {
        return next(url, context)
      } finally {
        app?.check(fileURLToPath(url))
      }
    },
  })
}
