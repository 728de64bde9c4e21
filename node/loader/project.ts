// The files of an app, as its tsconfig.json and a bundler see them. The loader and the tracer of a build both ask here, so
// that they find the same.

import fs from 'node:fs'
import { createRequire, isBuiltin } from 'node:module'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Resolver } from 'enhanced-resolve'
import { createFilesMatcher, createPathsMatcher, parseTsconfig, type TsConfigResult } from 'get-tsconfig'
import { MeshError } from '../api/errors.ts'
import { PACKAGE_ROOT } from '../entries.ts'
import { type CompileInput, isTypeScript } from './compile.ts'
import { foldersAbove, isFile, isInside, isInstalled } from './paths.ts'
import { readText } from './read-text.ts'

/** An alias of a framework, in the form that Vite has. A string matches a whole specifier, or its first segments. */
export interface Alias {
  readonly find: string | RegExp
  readonly replacement: string
}

const require = createRequire(PACKAGE_ROOT)
const inPackage = (path: string): string => fileURLToPath(new URL(path, PACKAGE_ROOT))

/** In a clone or a linked package, they are not in node_modules. */
const OUR_FOLDERS = ['bin', 'checkpoint', 'cli', 'dist', 'mesh', 'node', 'testnet'].map(inPackage)

export const isOfThisPackage = (file: string): boolean => OUR_FOLDERS.some((folder) => isInside(folder, file))

/** An app's own files include those of its workspace, and those of packages that are installed as TypeScript. */
export const isOwn = (file: string): boolean =>
  !isOfThisPackage(file) && (!isInstalled(file) || isTypeScript(file))

export class Project {
  /** The tsconfig.json files that were needed so far, by their paths. Each includes what it extends. */
  readonly configs = new Map<string, TsConfigResult>()
  readonly #resolvers = new Map<string, Resolver>()
  readonly #entry: string
  readonly #aliases: readonly Alias[]
  readonly #onFile: (path: string) => void

  /** `onFile` gets sources and configs before they are read, and files whose absence made an import fail. */
  constructor(entry: string, aliases: readonly Alias[], onFile: (path: string) => void = () => {}) {
    this.#entry = entry
    this.#aliases = aliases
    this.#onFile = onFile
  }

  /** Throws BAD_INPUT if its tsconfig.json cannot be read. */
  source(file: string): CompileInput {
    this.#onFile(file)
    const manifest = nearest(file, ['package.json'])
    return {
      file,
      text: readText(file),
      options: this.#configOf(file)?.config.compilerOptions ?? {},
      isModule:
        /\.m[jt]s$/.test(file) ||
        (!/\.c[jt]s$/.test(file) && !!manifest && manifestIn(manifest).type === 'module'),
    }
  }

  /** The file that a bundler would take. Its path may lead through symbolic links. */
  resolve(specifier: string, importer: string, conditions: readonly string[]): string | undefined {
    if (specifier === 'server-only') return inPackage('bin/server-only.cjs')
    if (isBuiltin(specifier)) return undefined
    const missingDependencies = new Set<string>()
    const find = (request: string, extensions: readonly string[]): string | undefined => {
      let file: string | undefined
      const resolver = this.#resolver(conditions, extensions)
      resolver.resolve({}, dirname(importer), request, { missingDependencies }, (_error, _path, found) => {
        if (found?.path && !found.query) file = found.path
      })
      return file
    }
    for (const request of isOwn(importer) ? this.#meanings(specifier, importer) : [specifier]) {
      const file = find(request, ['.ts', '.tsx', '.mts', '.js', '.jsx', '.mjs', '.json', '.node'])
      if (file === undefined) continue
      // Some packages have their sources beside their build.
      return isInstalled(fs.realpathSync(file)) && isTypeScript(file)
        ? (find(request, ['.js']) ?? file)
        : file
    }
    if (isOwn(importer)) for (const file of missingDependencies) this.#onFile(file)
    return undefined
  }

  #meanings(specifier: string, importer: string): readonly string[] {
    const alias = this.#aliases.find(({ find }) =>
      typeof find === 'string'
        ? `${specifier}/`.startsWith(`${find.replace(/\/$/, '')}/`)
        : find.test(specifier),
    )
    if (alias !== undefined) return [specifier.replace(alias.find, alias.replacement)]
    const config = this.#configOf(importer)
    const paths = (config && createPathsMatcher(config)?.(specifier)) ?? []
    return [...paths.filter((path) => !/\.d\.[cm]?ts$/.test(path)), specifier]
  }

  /** The nearest one, or that of its references which includes the file. A file without any has that of the app. */
  #configOf(file: string): TsConfigResult | undefined {
    const path = isInstalled(file) ? undefined : nearest(file, ['tsconfig.json', 'jsconfig.json'])
    if (path === undefined) return file === this.#entry ? undefined : this.#configOf(this.#entry)
    const root = this.#config(path)
    const references = (root.config.references ?? [])
      .map((each) => resolve(dirname(path), each.path))
      .flatMap((each) => [each, join(each, 'tsconfig.json')].filter(isFile))
      .map((each) => this.#config(each))
    return references.find((each) => createFilesMatcher(each)(file)) ?? root
  }

  #config(path: string): TsConfigResult {
    this.#onFile(path)
    try {
      const config = this.configs.get(path) ?? { path, config: parseTsconfig(path, new ConfigTexts()) }
      this.configs.set(path, config)
      return config
    } catch (error) {
      if (error instanceof MeshError) throw error
      throw new MeshError(
        'BAD_INPUT',
        `cannot read ${path}: ${(error as Error).message} It says how the app is compiled, so install or generate what it extends wherever the app runs`,
      )
    }
  }

  #resolver(conditions: readonly string[], extensions: readonly string[]): Resolver {
    const key = [conditions, extensions].join()
    const { ResolverFactory }: typeof import('enhanced-resolve') = require('enhanced-resolve')
    const resolver =
      this.#resolvers.get(key) ??
      ResolverFactory.createResolver({
        fileSystem: FILE_SYSTEM as never,
        useSyncFileSystemCalls: true,
        symlinks: false,
        conditionNames: [...conditions],
        mainFields: ['main', 'module'],
        extensions: [...extensions],
        extensionAlias: {
          '.js': ['.js', '.ts', '.tsx'],
          '.jsx': ['.jsx', '.tsx'],
          '.mjs': ['.mjs', '.mts'],
          '.cjs': ['.cjs', '.cts'],
        },
      })
    this.#resolvers.set(key, resolver)
    return resolver
  }
}

/** get-tsconfig reads only UTF-8, but asks its cache first for a config, and for each one that it extends. */
class ConfigTexts extends Map<string, string> {
  override get(key: string): string | undefined {
    const file = /^readFileSync:(.*):utf8$/s.exec(key)?.[1]
    return file === undefined ? super.get(key) : readText(file)
  }
}

/** Throws BAD_INPUT if the package.json is no JSON. */
function manifestIn(file: string): { readonly type?: unknown } {
  const text = readText(file)
  try {
    return JSON.parse(text)
  } catch (error) {
    throw new MeshError('BAD_INPUT', `${file} is not JSON: ${(error as Error).message}`)
  }
}

/** enhanced-resolve alone fails at the byte order mark of a package.json. */
const FILE_SYSTEM = {
  ...fs,
  readJsonSync(file: string): unknown {
    try {
      return manifestIn(file)
    } catch (error) {
      // An error with a code would pass for a missing file.
      throw error instanceof MeshError ? new SyntaxError(error.message) : error
    }
  },
}

const nearest = (file: string, names: readonly string[]): string | undefined =>
  foldersAbove(file)
    .flatMap((folder) => names.map((name) => join(folder, name)))
    .find(isFile)
