// Adds to the output of `output: 'standalone'` what Node.js loads for the peer, and Next.js therefore does not know: the
// app's module, the files that it imports, and their packages. Packages are copied whole, because no tracer finds
// native addons, the programs of threads and the dashboard's page.

import fs from 'node:fs'
import { createRequire, isBuiltin } from 'node:module'
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path'
import { isFile, spellingsOf } from '../../actors/type/actors-module.ts'
import { BadInputError } from '../../api/errors.ts'

interface Manifest {
  readonly name?: string
  readonly files?: readonly string[]
  readonly dependencies?: object
  readonly optionalDependencies?: object
  readonly peerDependencies?: object
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>
}

/** It also matches in comments. That is harmless, because what does not exist is left out. */
const IMPORT = /\b(?:from|import|require|new URL)\s*\(?\s*['"]([^'"\n]+)['"]/g
const TYPE_IMPORT = /\b(?:import|export)\s+type\s+(?:\{[^}]*\}|\*\s+as\s+\w+|\w+)\s*from\s*['"][^'"]+['"]/g
const UNUSED = /^(node_modules|\.git)$|\.(map|d\.[cm]?ts)$/

export function isInside(folder: string, path: string): boolean {
  const way = relative(folder, path)
  return way.split(sep)[0] !== '..' && !isAbsolute(way)
}

/** All paths are absolute. `data`: the data directory of this machine. Throws BadInputError. */
export function completeStandalone(
  paths: Readonly<Record<'project' | 'distDir' | 'app' | 'data', string>>,
): void {
  const { project, distDir, app, data } = paths
  const built = JSON.parse(fs.readFileSync(join(distDir, 'required-server-files.json'), 'utf8'))
  const root: string = built.config.outputFileTracingRoot
  const placeOf = (path: string): string => {
    if (isInside(root, path)) return join(distDir, 'standalone', relative(root, path))
    throw new BadInputError(`the peer needs ${path}: set outputFileTracingRoot to a folder that has it`)
  }
  const needs = new Needs()
  needs.addModule(app)
  needs.addPackage('actor-mesh', join(project, 'package.json'))
  for (const file of needs.files) {
    fs.mkdirSync(dirname(placeOf(file)), { recursive: true })
    fs.copyFileSync(file, placeOf(file))
  }
  for (const [link, target] of needs.links) {
    const place = placeOf(link)
    if (fs.existsSync(place)) continue
    fs.mkdirSync(dirname(place), { recursive: true })
    fs.symlinkSync(relative(dirname(place), placeOf(target)), place, 'junction')
  }
  if (isInside(project, data) && data !== project) fs.rmSync(placeOf(data), { recursive: true, force: true })
}

class Needs {
  readonly files = new Set<string>()
  /** From a place in node_modules to the real folder, as with pnpm and linked packages. */
  readonly links = new Map<string, string>()
  readonly #packages = new Set<string>()

  addModule(file: string): void {
    if (this.files.has(file)) return
    this.files.add(file)
    if (!/\.[cm]?[jt]s$/.test(file)) return
    // It says whether the file is an ES module.
    const manifest = foldersAbove(file)
      .map((folder) => join(folder, 'package.json'))
      .find(isFile)
    if (manifest !== undefined) this.files.add(manifest)
    for (const [, specifier] of fs.readFileSync(file, 'utf8').replace(TYPE_IMPORT, '').matchAll(IMPORT))
      this.#addImport(specifier!, file)
  }

  /** As the file `importer` finds it. One that is not installed is an optional one. */
  addPackage(name: string, importer: string): void {
    const found = foldersAbove(importer)
      .map((folder) => join(folder, 'node_modules', name))
      .find((folder) => isFile(join(folder, 'package.json')))
    if (found === undefined) return
    const folder = fs.realpathSync(found)
    if (folder !== found) this.links.set(found, folder)
    if (this.#packages.has(folder)) return
    this.#packages.add(folder)
    const file = join(folder, 'package.json')
    const manifest: Manifest = JSON.parse(fs.readFileSync(file, 'utf8'))
    // A linked clone has much more than the package.
    const parts = manifest.name === 'actor-mesh' ? manifest.files!.filter((part) => /^\w/.test(part)) : ['.']
    for (const part of ['package.json', ...parts]) this.#addAll(join(folder, part))
    const { dependencies, optionalDependencies, peerDependencies, peerDependenciesMeta } = manifest
    const peers = Object.keys(peerDependencies ?? {}).filter(
      (peer) => !peerDependenciesMeta?.[peer]?.optional,
    )
    for (const each of [...Object.keys({ ...dependencies, ...optionalDependencies }), ...peers])
      this.addPackage(each, file)
  }

  #addImport(specifier: string, importer: string): void {
    if (specifier.startsWith('.')) {
      const file = spellingsOf(resolve(dirname(importer), specifier)).find(isFile)
      if (file !== undefined) this.addModule(file)
    } else if (specifier.startsWith('#')) {
      const file = subpathImport(specifier, importer)
      if (file !== undefined) this.addModule(file)
    } else if (!isBuiltin(specifier)) this.addPackage(/^(@[^/]+\/)?[^/]*/.exec(specifier)![0], importer)
  }

  #addAll(path: string): void {
    const name = basename(path)
    const isForeign =
      basename(dirname(path)) === 'prebuilds' &&
      !(name.includes(process.platform) && name.includes(process.arch))
    if (UNUSED.test(name) || isForeign) return
    if (isFile(path)) this.files.add(path)
    else if (fs.lstatSync(path, { throwIfNoEntry: false })?.isDirectory())
      for (const child of fs.readdirSync(path)) this.#addAll(join(path, child))
  }
}

function subpathImport(specifier: string, importer: string): string | undefined {
  try {
    return createRequire(importer).resolve(specifier)
  } catch {
    return undefined
  }
}

const foldersAbove = (path: string): string[] =>
  dirname(path) === path ? [] : [dirname(path), ...foldersAbove(dirname(path))]
