// The rules for the project's structure, as functions of file texts: allowed imports, forbidden calls in the protocol,
// and forbidden texts. structure.test.ts applies them to the project and to planted violations.

import { basename, dirname } from 'node:path/posix'
import { checkRuleNames } from './rule-names.ts'
import { blank, type SourceFile, type Violation } from './source-text.ts'

/** The folders that each folder may import, including itself. */
const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  mesh: ['mesh'],
  checkpoint: ['mesh', 'checkpoint'],
  node: ['mesh', 'checkpoint', 'node'],
  testnet: ['mesh', 'checkpoint', 'node', 'testnet'],
  sim: ['mesh', 'checkpoint', 'node', 'testnet', 'sim'],
  cli: ['mesh', 'checkpoint', 'node', 'testnet', 'cli'],
}

/** Tests of node/ may import these too, so that they need no simulated mesh, clock or randomness of their own. */
const SIMULATION = /^testnet\/(in-process\/|random\.ts$)/

/**
 * The same inside these folders. A subfolder may import those in its list, and everything that they may import. Files
 * directly in the folder may import all.
 */
const ROOMS: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  mesh: {
    membership: [],
    logs: [],
    placement: [],
    registry: ['membership', 'logs', 'placement'],
    head: ['registry'],
  },
  checkpoint: { store: [], records: ['store'], archive: ['records'] },
  node: {
    limits: [],
    ports: ['limits'],
    api: ['ports'],
    scheduling: ['api'],
    driver: ['scheduling'],
    net: ['driver'],
    loader: ['api'],
    kernel: ['driver', 'loader'],
    modules: ['kernel'],
    web: ['modules', 'net'],
    ops: ['modules', 'net'],
    peer: ['ops'],
    attach: ['peer', 'web'],
    adapters: ['attach'],
  },
  'node/net': { http: [], transport: [], attached: ['transport'], trust: ['transport'] },
  'node/web': { http: [], client: ['http'], react: ['client'] },
  'node/ops': { observe: [], metrics: ['observe'], otel: ['metrics'], control: [], dash: ['control'] },
  'node/peer': { platform: [], directory: [] },
  'node/kernel': {
    type: [],
    messages: [],
    storage: ['type', 'messages'],
    call: ['type', 'messages'],
    draft: ['call'],
    execute: ['draft'],
    'task-queue': ['call', 'storage'],
    transaction: ['call'],
    activation: ['execute', 'task-queue', 'transaction'],
    host: ['activation'],
    admin: ['host'],
  },
  'node/kernel/storage': { inventory: [], read: ['inventory'], write: ['read'], compaction: ['write'] },
  'node/modules': {
    past: ['workflows', 'connections'],
    connections: [],
    watches: [],
    kv: [],
    jobs: [],
    rechecks: [],
    intervals: [],
    queries: ['past', 'watches'],
    workflows: ['kv'],
    consumers: ['queries'],
    erasure: ['queries', 'kv'],
    workers: ['queries', 'workflows', 'connections'],
    'release-check': ['intervals', 'consumers', 'jobs', 'kv'],
  },
  'node/modules/queries': {
    rows: [],
    feed: ['rows'],
    unique: ['rows'],
    replica: ['feed', 'unique'],
    reads: ['replica'],
    migration: ['replica'],
  },
  'node/modules/past': { history: [], archive: ['history'], backup: ['archive'] },
}

/** No subfolder may import the files directly in these folders. Elsewhere, such files include shared ones: IDs, ports. */
const BUILT_ON_ROOMS: readonly string[] = ['node/kernel', 'node/peer']

/** Packages that must stay easy to replace, with the number of files that may import them. */
const CONFINED: readonly { readonly packages: readonly string[]; readonly files: number }[] = [
  { packages: ['@libp2p/gossipsub'], files: 1 },
  { packages: ['hypercore', 'corestore'], files: 2 },
]

/** Calls that make a state machine depend on time and place, each with its replacement. */
const IMPURE: readonly (readonly [RegExp, string])[] = [
  [/\basync\b|\bawait\b|\bPromise\b/, 'no promises: emit an effect, its result comes back as an input'],
  [/\b(setTimeout|setInterval|setImmediate|queueMicrotask)\b/, 'no timers: compare with `now` at a tick'],
  [/\bDate\b|\bperformance\b/, 'no clock: time is an argument of step()'],
  [/\bMath\.random\b|\bcrypto\b/, 'no randomness of its own: use the Random it is given'],
  [/\bconsole\b|\bglobalThis\b|\bprocess\.(env|argv|on|nextTick|hrtime|pid|stdout|exit)\b/, 'no environment'],
]

export const isTest = (path: string): boolean => /\.test\.ts$|\/test-support\//.test(path)
const isCode = (path: string): boolean => /\.(ts|mts|js|mjs)$/.test(path)
const folderOf = (path: string): string => (path.includes('/') ? path.slice(0, path.indexOf('/')) : '')
const isPackage = (specifier: string): boolean => !specifier.startsWith('.') && !specifier.startsWith('/')

/** Every module that a source text imports, re-exports, requires, or names in an import type. */
export function importsOf(text: string): readonly string[] {
  const code = codeOf(text)
  const forms = [
    /\b(?:import|export)\b[^'"`;()]*?\bfrom\s*(['"])([^'"]+)\1/g,
    /\bimport\s*(['"])([^'"]+)\1/g,
    /\b(?:import|require|createRequire\([^)]*\))\s*\(\s*(['"])([^'"]+)\1/g,
  ]
  return forms.flatMap((form) => [...code.matchAll(form)].map((match) => match[2]!))
}

/** The target of a relative import. */
function resolveImport(from: string, specifier: string): string {
  const parts = from.split('/').slice(0, -1)
  for (const step of specifier.split('/')) {
    if (step === '..') parts.pop()
    else if (step !== '.') parts.push(step)
  }
  return parts.join('/')
}

export function checkImportDirection(files: readonly SourceFile[]): Violation[] {
  return files.flatMap(({ path, text }) => {
    const allowed = MAY_IMPORT[folderOf(path)]
    if (!allowed || !isCode(path)) return []
    return targetsOf({ path, text })
      .filter((target) => !(folderOf(path) === 'node' && isTest(path) && SIMULATION.test(target)))
      .filter((target) => !allowed.includes(folderOf(target)))
      .map((target) => ({ rule: 'import direction', path, detail: `imports ${target}` }))
  })
}

export function checkRooms(files: readonly SourceFile[]): Violation[] {
  return files.flatMap((file) =>
    needsOf(file).flatMap((target) => {
      const above = dirname(target)
      if (BUILT_ON_ROOMS.includes(above) && dirname(file.path).startsWith(`${above}/`))
        return [{ rule: 'import from above', path: file.path, detail: `imports ${target}` }]
      const [from, to] = parting(file.path, target)
      if (from === undefined || to === undefined) return []
      const rooms = ROOMS[dirname(from)]
      if (rooms === undefined || reachable(rooms, basename(from)).has(basename(to))) return []
      return [{ rule: 'import between rooms', path: file.path, detail: `imports ${target}` }]
    }),
  )
}

/** Outside of node/, code imports what a module exports in its index.ts, or the module's support for tests. */
export function checkModuleExports(files: readonly SourceFile[]): Violation[] {
  return files
    .filter(({ path }) => isCode(path) && folderOf(path) !== 'node' && !path.startsWith('test/structure'))
    .flatMap(({ path, text }) =>
      targetsOf({ path, text })
        .filter((target) => /^node\/modules\/[^/]+\/(?!index\.ts$)/.test(target) && !isTest(target))
        .map((target) => ({ rule: 'inside of a module', path, detail: `imports ${target}` })),
    )
}

/** The kernel's tests run without modules. So they load none, not even through the runtime or a test mesh. */
export function checkKernelTests(files: readonly SourceFile[]): Violation[] {
  const imports = files
    .filter(({ path }) => isCode(path))
    .map((file) => ({ path: file.path, targets: targetsOf(file) }))
  const loaders = new Set<string>()
  const loadsModule = (path: string): boolean => path.startsWith('node/modules/') || loaders.has(path)
  for (let known = -1; known < loaders.size; ) {
    known = loaders.size
    for (const { path, targets } of imports) if (targets.some(loadsModule)) loaders.add(path)
  }
  return imports
    .filter(({ path }) => path.startsWith('node/kernel/') && isTest(path))
    .flatMap(({ path, targets }) =>
      targets.filter(loadsModule).map((target) => ({
        rule: 'module in a test of the kernel',
        path,
        detail: `imports ${target}: use kernelMesh, or move the test to the module`,
      })),
    )
}

/** Files must not import each other in a circle, not even for types. */
export function checkFileCycles(files: readonly SourceFile[]): Violation[] {
  const needs = new Map(files.map((file) => [file.path, new Set(needsOf(file))]))
  return cyclesIn(needs).map((cycle) => ({
    rule: 'import cycle',
    path: cycle[0]!,
    detail: cycle.join(' → '),
  }))
}

/** Unexported types with these names mean the same everywhere: those of the file's subject. */
const ROLES: readonly string[] = ['Options', 'Parts', 'State', 'Listener']

/** A search for a type of the package must find one type. */
export function checkTypeNames(files: readonly SourceFile[]): Violation[] {
  const first = new Map<string, string>()
  return files
    .filter(
      ({ path }) => folderOf(path) in MAY_IMPORT && folderOf(path) !== 'sim' && isCode(path) && !isTest(path),
    )
    .flatMap(({ path, text }) =>
      [...codeOf(text).matchAll(/^(export )?(?:abstract )?(?:class|interface|type) (\w+)/gm)].flatMap(
        ([, exported, name]) => {
          if (exported === undefined && ROLES.includes(name!)) return []
          const other = first.get(name!)
          first.set(name!, other ?? path)
          return (other ?? path) === path
            ? []
            : [{ rule: 'type name', path, detail: `${other} has a ${name} too` }]
        },
      ),
    )
}

/** Files that comments name must exist. A comment can use the whole path or its end. */
export function checkMentions(files: readonly SourceFile[]): Violation[] {
  const ends = new Set(
    files.flatMap(({ path }) => path.split('/').map((_, i, parts) => parts.slice(i).join('/'))),
  )
  return files
    .filter(({ path }) => isCode(path))
    .flatMap(({ path, text }) =>
      [...commentsOf(text).matchAll(/(?<![\w/:@.*-])(?:[\w-][\w.-]*\/)*[\w-][\w.-]*\.(?:ts|md)\b/g)]
        .filter(([name]) => !ends.has(name))
        .map(([name]) => ({ rule: 'no such file', path, detail: name })),
    )
}

/** Neighbouring folders must not need each other in a circle. A folder and its own subfolders count as one. */
export function checkFolderCycles(files: readonly SourceFile[]): Violation[] {
  const needs = new Map<string, Set<string>>()
  for (const file of files) {
    for (const target of needsOf(file)) {
      const [from, to] = parting(file.path, target)
      if (from !== undefined && to !== undefined) needs.set(from, (needs.get(from) ?? new Set()).add(to))
    }
  }
  return cyclesIn(needs).map((cycle) => ({
    rule: 'folder cycle',
    path: cycle[0]!,
    detail: cycle.join(' → '),
  }))
}

export function checkPurity(files: readonly SourceFile[]): Violation[] {
  const violations: Violation[] = []
  for (const { path, text } of files) {
    if (folderOf(path) !== 'mesh' || !isCode(path) || isTest(path)) continue
    for (const specifier of importsOf(text))
      if (isPackage(specifier)) violations.push({ rule: 'purity', path, detail: `imports ${specifier}` })
    const code = blank(text, 'comments and strings')
    for (const [pattern, instead] of IMPURE) {
      const found = pattern.exec(code)
      if (found) violations.push({ rule: 'purity', path, detail: `${found[0]}: ${instead}` })
    }
  }
  return violations
}

export function checkConfinement(files: readonly SourceFile[]): Violation[] {
  return CONFINED.flatMap(({ packages, files: limit }) => {
    const importers = files.filter(
      ({ path, text }) =>
        folderOf(path) in MAY_IMPORT &&
        isCode(path) &&
        !path.endsWith('.d.ts') &&
        importsOf(text).some((specifier) =>
          packages.some((name) => specifier === name || specifier.startsWith(`${name}/`)),
        ),
    )
    if (importers.length <= limit) return []
    const detail = `${importers.length} files import ${packages.join(', ')}, ${limit} may: ${importers.map(({ path }) => path).join(', ')}`
    return [{ rule: 'confinement', path: importers[0]!.path, detail }]
  })
}

/** In the build, a module is in another folder and has another extension. */
export function checkOwnLocation(files: readonly SourceFile[]): Violation[] {
  return files
    .filter(
      ({ path }) => folderOf(path) in MAY_IMPORT && folderOf(path) !== 'sim' && isCode(path) && !isTest(path),
    )
    .filter(({ path }) => path !== 'node/entries.ts')
    .filter(({ text }) => text.includes('import.meta'))
    .filter(({ text }) =>
      /\bimport\.meta\.(url|dirname|filename)\b/.test(blank(text, 'comments and strings')),
    )
    .map(({ path }) => ({
      rule: 'own location',
      path,
      detail: 'use entryUrl or PACKAGE_ROOT of node/entries.ts',
    }))
}

/** Ways to inspect the app's code (ADR 0017), each with what to do instead, and the files that may use it. */
const INSPECTING: readonly (readonly [RegExp, string, readonly string[]])[] = [
  [
    // Without types, a function is known only by the usual names.
    /\bFunction\.(prototype\.)?toString\b|\bString\((of|fn|listener|handler)\)|\b(of|fn|listener|handler|method|type|constructor)\.toString\(\)/,
    'tools rewrite source text, so let the app declare it',
    [],
  ],
  [
    /\.(stack|remoteStack)\b|\{ stack \}|\b(captureStackTrace|prepareStackTrace|getCallSites)\b/,
    'a stack trace may only be passed on, or shown to people',
    [
      'bin/mesh.mjs',
      'cli/helpers/errors.ts',
      'cli/helpers/testnet-errors.ts',
      'cli/main.ts',
      'node/kernel/call/call-errors.ts',
      'node/kernel/type/actors-module.ts',
      'node/api/errors.ts',
      'node/ops/control/wire.ts',
      'node/ops/observe/printable.ts',
      'node/peer/default-log.ts',
      'testnet/chaos/judge.ts',
    ],
  ],
  [/\b(promiseHooks|createHook)\b/, 'a hook slows down every promise of the app', []],
]

export function checkInspection(files: readonly SourceFile[]): Violation[] {
  return files
    .filter(
      ({ path }) => /^(bin|checkpoint|cli|mesh|node|testnet)\/.*\.[cm]?[jt]s$/.test(path) && !isTest(path),
    )
    .flatMap(({ path, text }) =>
      INSPECTING.flatMap(([pattern, instead, allowed]) => {
        const found = allowed.includes(path) ? null : pattern.exec(codeOf(text))
        return found ? [{ rule: 'inspection', path, detail: `${found[0]}: ${instead}` }] : []
      }),
    )
}

/** The tools that load these files look for a default export. */
const NEEDS_DEFAULT = /\.config\.ts$|\.d\.ts$|^bench\/peers\/workerd\//

export function checkDefaultExports(files: readonly SourceFile[]): Violation[] {
  return files
    .filter(({ path }) => isCode(path) && !NEEDS_DEFAULT.test(path))
    .filter(({ text }) =>
      /^\s*export\s+default\b|\bas\s+default\b/m.test(blank(text, 'comments and strings')),
    )
    .map(({ path }) => ({ rule: 'default export', path, detail: 'export it by name' }))
}

/** Paths of one machine, notes to oneself, and tests that run alone or not at all. */
export function checkLeftovers(files: readonly SourceFile[]): Violation[] {
  const patterns: readonly (readonly [string, RegExp, (path: string) => boolean])[] = [
    ['machine path', new RegExp(`(^|[^\\w.])/(${['work', 'root', 'farm'].join('|')})/`, 'm'), () => true],
    [
      'note to self',
      new RegExp(`\\b(${['TO' + 'DO', 'FIX' + 'ME', 'X' + 'XX', 'HA' + 'CK'].join('|')})\\b`),
      () => true,
    ],
    ['partial test run', /\b(it|test|describe|bench)(\.\w+)*\.(only|skip|todo|fails)\b/, isCode],
  ]
  return files.flatMap(({ path, text }) =>
    patterns.flatMap(([rule, pattern, applies]) => {
      const found = applies(path) ? pattern.exec(text) : null
      return found ? [{ rule, path, detail: `line ${lineOf(text, found.index)}: ${found[0].trim()}` }] : []
    }),
  )
}

export const checkAll = (files: readonly SourceFile[]): Violation[] => [
  ...checkImportDirection(files),
  ...checkRooms(files),
  ...checkModuleExports(files),
  ...checkKernelTests(files),
  ...checkFolderCycles(files),
  ...checkFileCycles(files),
  ...checkTypeNames(files),
  ...checkMentions(files),
  ...checkRuleNames(files),
  ...checkPurity(files),
  ...checkConfinement(files),
  ...checkOwnLocation(files),
  ...checkInspection(files),
  ...checkDefaultExports(files),
  ...checkLeftovers(files),
]

/** The project's files that a source file imports. */
const targetsOf = ({ path, text }: SourceFile): readonly string[] =>
  importsOf(text)
    .filter((specifier) => !isPackage(specifier))
    .map((specifier) => resolveImport(path, specifier))

/** Like `targetsOf`, but empty for tests. */
const needsOf = (file: SourceFile): readonly string[] =>
  isCode(file.path) && !isTest(file.path) ? targetsOf(file) : []

/** A subfolder, and all others that it needs, directly or not. */
function reachable(rooms: Readonly<Record<string, readonly string[]>>, room: string): ReadonlySet<string> {
  const found = new Set([room])
  for (const each of found) for (const next of rooms[each] ?? []) found.add(next)
  return found
}

const lineOf = (text: string, index: number): number => text.slice(0, index).split('\n').length

/** The first folders in which the two paths differ. None if one path's folder contains the other's. */
function parting(a: string, b: string): readonly [string, string] | readonly [undefined, undefined] {
  const [from, to] = [a.split('/').slice(0, -1), b.split('/').slice(0, -1)]
  const at = from.findIndex((name, index) => name !== to[index])
  if (at < 0 || at >= to.length) return [undefined, undefined]
  return [from.slice(0, at + 1).join('/'), to.slice(0, at + 1).join('/')]
}

/** One cycle for each group of nodes that reach each other, in a stable order. */
function cyclesIn(needs: ReadonlyMap<string, ReadonlySet<string>>): string[][] {
  const cycles: string[][] = []
  const done = new Set<string>()
  const visit = (node: string, path: readonly string[]): void => {
    const at = path.indexOf(node)
    if (at >= 0) cycles.push([...path.slice(at), node])
    if (at >= 0 || done.has(node)) return
    for (const next of [...(needs.get(node) ?? [])].sort()) visit(next, [...path, node])
    done.add(node)
  }
  for (const node of [...needs.keys()].sort()) visit(node, [])
  return cycles
}

const codes = new Map<string, string>()

/** The text without its comments. Cached, because several rules use it. */
function codeOf(text: string): string {
  const code = codes.get(text) ?? blank(text, 'comments')
  codes.set(text, code)
  return code
}

/** The text with spaces in place of everything except its comments. */
function commentsOf(text: string): string {
  const code = codeOf(text)
  return text
    .split('')
    .map((char, i) => (char === code[i] && char !== '\n' ? ' ' : char))
    .join('')
}
