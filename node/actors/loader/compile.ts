// Turns one file of an app into JavaScript that Node.js runs. The compiler is SWC, as in Next.js. Its build for WebAssembly
// runs on every platform, but takes a third of a second to start. So the results are kept in node_modules/.cache, and a
// later process or thread does not load it.

import { hash, randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { ModuleItem, Options } from '@swc/wasm'
import type { TsConfigJson } from 'get-tsconfig'
import { entryUrl } from '../../entries.ts'
import { foldersAbove } from './paths.ts'

export interface Compiled {
  /** With an inline source map. */
  readonly code: string
  readonly format: 'module' | 'commonjs'
  /** The static imports that are left without the types: each specifier, with the names that are taken from it. */
  readonly imports: readonly (readonly [string, readonly string[]])[]
}

export interface Source {
  readonly file: string
  readonly text: string
  readonly options: TsConfigJson.CompilerOptions
  /** Whether its extension or its package.json makes it an ES module. Otherwise its syntax decides. */
  readonly isModule: boolean
}

const require = createRequire(entryUrl('index'))

export const isCode = (file: string): boolean => /\.([cm]?[jt]s|[jt]sx)$/.test(file)
export const isLoadable = (file: string): boolean => isCode(file) || file.endsWith('.json')
export const isTypeScript = (file: string): boolean => /\.([cm]?ts|tsx)$/.test(file)

const IS_DEV = "globalThis.process.env.NODE_ENV === 'development'"

/** What bundlers give to an ES module, and Node.js does not. */
const OF_BUNDLERS = {
  __dirname: 'import.meta.dirname',
  __filename: 'import.meta.filename',
  require: "globalThis.process.getBuiltinModule('node:module').createRequire(import.meta.url)",
  'import.meta.env': `({ MODE: ${IS_DEV} ? 'development' : 'production', ...globalThis.process.env, DEV: ${IS_DEV}, PROD: !(${IS_DEV}), SSR: true })`,
}

/** Throws a SyntaxError that names the place. */
export function compile(source: Source): Compiled {
  const { version } = require('@swc/wasm/package.json')
  const key = hash('sha256', JSON.stringify([version, source, swcOptions(source, 'module', OF_BUNDLERS)]))
  const installed = foldersAbove(source.file)
    .map((folder) => join(folder, 'node_modules'))
    .find(existsSync)
  if (installed === undefined) return transform(source, OF_BUNDLERS)
  // One entry for each file, so that edits do not pile up.
  const entry = join(installed, '.cache/actor-mesh', hash('sha256', source.file))
  try {
    const kept = JSON.parse(readFileSync(entry, 'utf8'))
    if (kept.key === key) return kept.compiled
  } catch {} // There is none yet.
  const compiled = transform(source, OF_BUNDLERS)
  try {
    const draft = `${entry}.${randomUUID()}`
    mkdirSync(dirname(entry), { recursive: true })
    writeFileSync(draft, JSON.stringify({ key, compiled }), { mode: 0o600 })
    renameSync(draft, entry)
  } catch {} // On a read-only disk, each start compiles.
  return compiled
}

/** `globals`: expressions that replace these names in an ES module. */
export function transform(source: Source, globals: Record<string, string> = {}): Compiled {
  const swc: typeof import('@swc/wasm') = require('@swc/wasm')
  const { file, text } = source
  const run = (format: Compiled['format']): string =>
    swc.transformSync(text, swcOptions(source, format, format === 'module' ? globals : {})).code
  try {
    if (!/\.c[jt]s$/.test(file)) {
      const code = run('module')
      const { body } = swc.parseSync(code, { syntax: 'ecmascript', isModule: 'unknown' } as never)
      const imports = (body as ModuleItem[]).flatMap(importOf)
      const hasExports = body.some((item) => item.type.startsWith('Export'))
      if (source.isModule || imports.length > 0 || hasExports) return { code, format: 'module', imports }
    }
    return { code: run('commonjs'), format: 'commonjs', imports: [] }
  } catch (report) {
    // SWC throws a text: the problem, and then an excerpt under its place.
    const [, problem, line] = /^\s*x (.*)[\s\S]*?,-\[.*:(\d+):\d+\]/.exec(String(report)) ?? []
    throw new SyntaxError(problem ? `${problem} (${file}:${line})` : `${report} (${file})`)
  }
}

function swcOptions(source: Source, format: Compiled['format'], vars: Record<string, string>): Options {
  const { file, options } = source
  // The types of the package lack some of its options.
  return {
    filename: file,
    sourceFileName: pathToFileURL(file).href,
    sourceMaps: 'inline',
    inlineSourcesContent: false,
    inputSourceMap: false,
    isModule: source.isModule || 'unknown',
    module: format === 'module' ? { type: 'nodenext' } : { type: 'commonjs', ignoreDynamic: true },
    jsc: {
      target: 'es2024',
      keepClassNames: true,
      parser: isTypeScript(file)
        ? { syntax: 'typescript', tsx: file.endsWith('x'), decorators: true }
        : {
            syntax: 'ecmascript',
            jsx: true,
            decorators: true,
            autoAccessors: true,
            explicitResourceManagement: true,
          },
      transform: {
        ...(options.experimentalDecorators
          ? { legacyDecorator: true, decoratorMetadata: options.emitDecoratorMetadata ?? false }
          : { decoratorVersion: '2023-11' }),
        // get-tsconfig sets it for the targets that imply it.
        useDefineForClassFields: options.useDefineForClassFields ?? options.target === undefined,
        verbatimModuleSyntax: options.verbatimModuleSyntax ?? false,
        react:
          options.jsx === 'react'
            ? {
                runtime: 'classic',
                pragma: options.jsxFactory ?? 'React.createElement',
                pragmaFrag: options.jsxFragmentFactory ?? 'React.Fragment',
              }
            : { runtime: 'automatic', importSource: options.jsxImportSource ?? 'react' },
        optimizer: { simplify: false, globals: { envs: [], vars } },
      },
    },
  } as unknown as Options
}

function importOf(item: ModuleItem): Compiled['imports'] {
  if (!('source' in item) || !item.source) return []
  const names = ('specifiers' in item ? item.specifiers : []).flatMap((each) => {
    if (each.type === 'ImportSpecifier') return (each.imported ?? each.local).value
    if (each.type === 'ExportSpecifier') return each.orig.value
    return each.type === 'ImportDefaultSpecifier' ? 'default' : []
  })
  return [[item.source.value, names]]
}
