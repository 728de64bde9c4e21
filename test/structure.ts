// The rules for the project's structure: who may import whom, and what the protocol must not use. structure.test.ts applies
// them to the project, and to planted violations.

import { basename, dirname, join } from 'node:path/posix'
import type { SourceFile } from './source-file.ts'

export interface Violation {
  readonly rule: string
  readonly path: string
  readonly detail: string
}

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

/** All tests may import this too. */
const SWEEP = 'test/sweep.ts'

/** The simulator may import this too, because it compares the present code with the last release. */
const EARLIER_RELEASES = 'test/releases/installed.ts'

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
  checkpoint: {
    store: [],
    'old-formats': ['store'],
    records: ['old-formats'],
    'old-backups': ['records'],
    archive: ['records'],
  },
  node: {
    limits: [],
    ports: ['limits'],
    api: ['ports'],
    admin: ['api'],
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
  'node/kernel/activation': {
    poison: [],
    shared: ['poison'],
    calls: ['shared'],
    answers: ['calls'],
    run: ['answers'],
    log: ['run'],
    branch: ['log'],
    life: ['branch'],
  },
  'node/kernel/storage': { inventory: [], read: ['inventory'], write: ['read'], compaction: ['write'] },
  // The past, the queries and the check of a release reach workflows, connections and pools only as stored kinds.
  'node/modules': {
    past: [],
    connections: [],
    watches: [],
    kv: [],
    jobs: [],
    pools: [],
    rechecks: [],
    intervals: [],
    queries: ['past', 'watches'],
    workflows: ['kv'],
    erasure: ['queries', 'kv'],
    workers: ['queries', 'workflows', 'connections', 'pools', 'rechecks'],
    'release-check': ['intervals', 'queries', 'jobs', 'kv'],
  },
  'node/modules/queries': {
    rows: [],
    feed: ['rows'],
    unique: ['feed'],
    replica: ['feed', 'unique'],
    reads: ['replica'],
    migration: ['replica'],
  },
  'node/modules/past': { history: [], archive: ['history'], backup: ['archive'] },
}

/** No subfolder may import the files directly in these folders. Elsewhere, such files include shared ones: IDs, ports. */
const BUILT_ON_ROOMS: readonly string[] = ['node/kernel', 'node/peer']

/** Adapters that a stranger could have written, because they need nothing but the public entry. */
const ON_PUBLIC_API: readonly string[] = ['node/adapters/better-auth/', 'node/adapters/langgraph/']

/** Packages that must stay easy to replace, with the number of files that may import them. */
const CONFINED: readonly { readonly packages: readonly string[]; readonly files: number }[] = [
  { packages: ['@libp2p/gossipsub'], files: 1 },
  { packages: ['hypercore', 'corestore'], files: 2 },
]

/** What would make a state machine depend on time and place, each with its replacement. */
const IMPURE: readonly (readonly [names: readonly string[], instead: string])[] = [
  [['async', 'await', 'Promise'], 'no promises: emit an effect, its result comes back as an input'],
  [
    ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask'],
    'no timers: compare with `now` at a tick',
  ],
  [['Date', 'performance'], 'no clock: time is an argument of step()'],
  [['Math.random', 'crypto'], 'no randomness of its own: use the Random it is given'],
  [
    [
      'console',
      'globalThis',
      'process.env',
      'process.argv',
      'process.on',
      'process.nextTick',
      'process.hrtime',
      'process.pid',
      'process.stdout',
      'process.exit',
    ],
    'no environment',
  ],
]

/** What the package must not use anywhere, each with the reason. */
const BANNED: readonly (readonly [names: readonly string[], why: string])[] = [
  [
    ['import.meta.url', 'import.meta.dirname', 'import.meta.filename'],
    'the build moves modules into chunks, so use entryUrl or PACKAGE_ROOT of node/entries.ts',
  ],
  [['promiseHooks', 'createHook'], 'a hook slows down every promise of the app (ADR 0017)'],
  [['Temporal'], 'some builds of Node.js lack it, so use temporal() of node/ports/temporal.ts'],
]

/** The files that give the others a replacement for a banned name. */
const REPLACEMENTS: readonly string[] = [
  'node/entries.ts',
  'node/ports/temporal.ts',
  'checkpoint/temporal.ts',
]

const isTest = (path: string): boolean => path.endsWith('.test.ts') || path.includes('/test-support/')
const folderOf = (path: string): string => (path.includes('/') ? path.slice(0, path.indexOf('/')) : '')
const isPackage = (specifier: string): boolean => !specifier.startsWith('.') && !specifier.startsWith('/')

export function checkImportDirection(files: readonly SourceFile[]): Violation[] {
  return files.flatMap((file) => {
    const { path } = file
    const allowed = MAY_IMPORT[folderOf(path)]
    if (!allowed) return []
    return targetsOf(file)
      .filter((target) => !(folderOf(path) === 'node' && isTest(path) && SIMULATION.test(target)))
      .filter((target) => !(isTest(path) && target === SWEEP))
      .filter((target) => !(folderOf(path) === 'sim' && target === EARLIER_RELEASES))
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
    .filter(({ path }) => folderOf(path) !== 'node')
    .flatMap((file) =>
      targetsOf(file)
        .filter((target) => /^node\/modules\/[^/]+\/(?!index\.ts$)/.test(target) && !isTest(target))
        .map((target) => ({ rule: 'inside of a module', path: file.path, detail: `imports ${target}` })),
    )
}

export function checkAdapters(files: readonly SourceFile[]): Violation[] {
  return ON_PUBLIC_API.flatMap((folder) =>
    files
      .filter(({ path }) => path.startsWith(folder))
      .flatMap((file) =>
        needsOf(file)
          .filter((target) => target !== 'node/index.ts' && !target.startsWith(folder))
          .map((target) => ({
            rule: 'adapter beyond the public API',
            path: file.path,
            detail: `imports ${target}: use what node/index.ts exports`,
          })),
      ),
  )
}

/** The kernel's tests run without modules. So they load none, not even through the runtime or a test mesh. */
export function checkKernelTests(files: readonly SourceFile[]): Violation[] {
  const imports = files.map((file) => ({ path: file.path, targets: targetsOf(file) }))
  const loaders = new Set<string>()
  const loadsModule = (path: string): boolean => path.startsWith('node/modules/') || loaders.has(path)
  for (let known = -1; known < loaders.size;) {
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
  return files
    .filter(({ path }) => folderOf(path) === 'mesh' && !isTest(path))
    .flatMap((file) => {
      const packages = file.imports.filter(isPackage).map((name) => `imports ${name}`)
      return [...packages, ...usesOf(file, IMPURE)].map((detail) => ({
        rule: 'purity',
        path: file.path,
        detail,
      }))
    })
}

export function checkBannedNames(files: readonly SourceFile[]): Violation[] {
  return files
    .filter(({ path }) => folderOf(path) in MAY_IMPORT && folderOf(path) !== 'sim' && !isTest(path))
    .filter(({ path }) => !REPLACEMENTS.includes(path))
    .flatMap((file) =>
      usesOf(file, BANNED).map((detail) => ({ rule: 'banned name', path: file.path, detail })),
    )
}

/** A text that ends within a command: after a quote, a colon or at its start come the program, and words without punctuation. */
const OPEN_COMMAND =
  /(?:^|["`]|: |\\n *)(?:(?:npx actor-)?mesh(?! version)|sudo|chmod|chown|cd|rm|mv)(?: [\w<>./=-]*[\w<>/=-])*[ /=]$/

/** A value in an advised command may be a user's text. */
export function checkAdvisedCommands(files: readonly SourceFile[]): Violation[] {
  return files
    .filter(({ path }) => folderOf(path) in MAY_IMPORT && folderOf(path) !== 'sim' && !isTest(path))
    .flatMap(({ path, beforeValues }) =>
      beforeValues
        .filter((text) => OPEN_COMMAND.test(text))
        .map((text) => ({ rule: 'advised command', path, detail: `${text}…: use commandLine` })),
    )
}

export function checkConfinement(files: readonly SourceFile[]): Violation[] {
  return CONFINED.flatMap(({ packages, files: limit }) => {
    const importers = files.filter(
      ({ path, imports }) =>
        folderOf(path) in MAY_IMPORT &&
        !path.endsWith('.d.ts') &&
        imports.some((specifier) =>
          packages.some((name) => specifier === name || specifier.startsWith(`${name}/`)),
        ),
    )
    if (importers.length <= limit) return []
    const detail = `${importers.length} files import ${packages.join(', ')}, ${limit} may: ${importers.map(({ path }) => path).join(', ')}`
    return [{ rule: 'confinement', path: importers[0]!.path, detail }]
  })
}

export const checkAll = (files: readonly SourceFile[]): Violation[] => [
  ...checkImportDirection(files),
  ...checkRooms(files),
  ...checkModuleExports(files),
  ...checkAdapters(files),
  ...checkKernelTests(files),
  ...checkFolderCycles(files),
  ...checkFileCycles(files),
  ...checkPurity(files),
  ...checkBannedNames(files),
  ...checkAdvisedCommands(files),
  ...checkConfinement(files),
]

/** The project's files that a source file imports. */
const targetsOf = ({ path, imports }: SourceFile): readonly string[] =>
  imports.filter((specifier) => !isPackage(specifier)).map((specifier) => join(dirname(path), specifier))

/** Like `targetsOf`, but empty for tests. */
const needsOf = (file: SourceFile): readonly string[] => (isTest(file.path) ? [] : targetsOf(file))

/** Each name of the table that the file uses, with its advice. */
const usesOf = (file: SourceFile, table: typeof BANNED): readonly string[] =>
  table.flatMap(([names, advice]) =>
    names.filter((name) => file.names.has(name)).map((name) => `${name}: ${advice}`),
  )

/** A subfolder, and all others that it needs, directly or not. */
function reachable(rooms: Readonly<Record<string, readonly string[]>>, room: string): ReadonlySet<string> {
  const found = new Set([room])
  for (const each of found) for (const next of rooms[each] ?? []) found.add(next)
  return found
}

/** The records call the readers of old formats, but the converter of old backups writes records. So it is a room of its own. */
const foldersOf = (path: string): readonly string[] =>
  path.replace('checkpoint/old-formats/backups/', 'checkpoint/old-backups/').split('/').slice(0, -1)

/** The first folders in which the two paths differ. None if one path's folder contains the other's. */
function parting(a: string, b: string): readonly [string, string] | readonly [undefined, undefined] {
  const [from, to] = [foldersOf(a), foldersOf(b)]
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
