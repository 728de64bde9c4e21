// Turns one file of an app into JavaScript that Node.js runs. The compiler is SWC, as in Next.js. Its build for WebAssembly
// runs on every platform, but takes a third of a second to start. So the results are kept in node_modules/.cache, and a
// later process does not load it.

import { hash } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { MemberExpression, ModuleItem, Options } from '@swc/wasm'
import type { TsConfigJson } from 'get-tsconfig'
import { PACKAGE_ROOT } from '../entries.ts'
import { cacheFolderFor } from './paths.ts'

export interface Compiled {
  /** With an inline source map. */
  readonly code: string
  readonly format: 'module' | 'commonjs'
  /** The static imports that are left without the types: each specifier, with the names that are taken from it. */
  readonly imports: readonly (readonly [string, readonly string[]])[]
}

export interface CompileInput {
  readonly file: string
  readonly text: string
  readonly options: TsConfigJson.CompilerOptions
  /** Whether its extension or its package.json makes it an ES module. Otherwise its syntax decides. */
  readonly isModule: boolean
}

const require = createRequire(PACKAGE_ROOT)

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

interface CachedCompilation {
  /** A hash of all that the output depends on. */
  readonly key: string
  readonly compiled: Compiled
}

/** By file, so that a reload compiles only what was edited, even if the disk is read-only. */
const inMemory = new Map<string, CachedCompilation>()

/** Throws a SyntaxError that names the place. */
export function compile(source: CompileInput): Compiled {
  const versions = [require('./package.json').version, require('@swc/wasm/package.json').version]
  const key = hash('sha256', JSON.stringify([versions, source, swcOptions(source, 'module', OF_BUNDLERS)]))
  const known = inMemory.get(source.file)
  const kept = known?.key === key ? known : throughDisk(source, key)
  inMemory.set(source.file, kept)
  return kept.compiled
}

function throughDisk(source: CompileInput, key: string): CachedCompilation {
  const make = (): CachedCompilation => ({ key, compiled: transform(source, OF_BUNDLERS) })
  const folder = cacheFolderFor(source.file)
  if (folder === undefined) return make()
  // One entry for each file, so that edits do not pile up.
  const entry = join(folder, hash('sha256', source.file))
  try {
    const kept: CachedCompilation = JSON.parse(readFileSync(entry, 'utf8'))
    if (kept.key === key) return kept
  } catch {} // There is none, or it is half written.
  const made = make()
  try {
    mkdirSync(dirname(entry), { recursive: true })
    writeFileSync(entry, JSON.stringify(made), { mode: 0o600 })
  } catch {} // On a read-only disk, each start compiles.
  return made
}

/** `globals`: expressions that replace these names in an ES module. */
export function transform(source: CompileInput, globals: Record<string, string> = {}): Compiled {
  const swc: typeof import('@swc/wasm') = require('@swc/wasm')
  const { file, text } = source
  const run = (format: Compiled['format']): string =>
    swc.transformSync(text, swcOptions(source, format, format === 'module' ? globals : {})).code
  try {
    if (!/\.c[jt]s$/.test(file)) {
      const code = run('module')
      const { body } = swc.parseSync(code, { syntax: 'ecmascript', isModule: 'unknown' } as never)
      const imports = (body as ModuleItem[]).flatMap((item) => importOf(item, body))
      const hasExports = body.some((item) => item.type.startsWith('Export'))
      if (source.isModule || imports.length > 0 || hasExports) return { code, format: 'module', imports }
    }
    return { code: run('commonjs'), format: 'commonjs', imports: [] }
  } catch (report) {
    if (typeof report !== 'string') throw report
    // SWC throws a text: the problem, and then an excerpt under its place.
    const [, problem, line] = /^\s*x (.*)[\s\S]*?,-\[.*:(\d+):\d+\]/.exec(report) ?? []
    throw new SyntaxError(problem ? `${problem} (${file}:${line})` : `${report} (${file})`)
  }
}

function swcOptions(source: CompileInput, format: Compiled['format'], vars: Record<string, string>): Options {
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
      target: 'esnext', // SWC has no name for a year after 2024.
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

function importOf(item: ModuleItem, body: object): Compiled['imports'] {
  if (!('source' in item) || !item.source) return []
  const names = ('specifiers' in item ? item.specifiers : []).flatMap((each) => {
    if (each.type === 'ImportSpecifier') return (each.imported ?? each.local).value
    if (each.type === 'ImportNamespaceSpecifier') return membersOf(each.local.value, body)
    if (each.type === 'ExportSpecifier') return each.orig.value
    return each.type === 'ImportDefaultSpecifier' ? 'default' : []
  })
  return [[item.source.value, names]]
}

/** Each `b` of an `a.b` in this part of a syntax tree, where `name` is `a`. */
function membersOf(name: string, tree: unknown): string[] {
  if (typeof tree !== 'object' || tree === null) return []
  const { type, object, property } = tree as MemberExpression
  const isMember = type === 'MemberExpression' && object.type === 'Identifier' && object.value === name
  if (isMember && property.type === 'Identifier') return [property.value]
  return Object.values(tree).flatMap((part) => membersOf(name, part))
}
