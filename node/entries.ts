// Where the package finds its own files. The build puts all code into a few files directly in dist/ (build/bundle.ts), so
// no other module can tell anything from its own location.

/** The modules that are loaded by name: by an app, by the build's own code, or as the program of a process or a thread. */
export const ENTRIES = {
  index: 'node/index.ts',
  otel: 'node/otel/index.ts',
  test: 'testnet/in-process/index.ts',
  testnet: 'testnet/index.ts',
  cli: 'cli/main.ts',
  worker: 'node/actors/worker/main.ts',
  'index-in-worker': 'node/actors/worker/entry.ts',
  'code-cache': 'node/platform/code-cache.ts',
  'peer-process': 'testnet/peer-process.ts',
  supervisor: 'testnet/background/supervisor.ts',
  'demo-actors': 'testnet/demo/actors.ts',
  'chaos-actors': 'testnet/chaos/workloads/actors.ts',
  'chaos-workloads': 'testnet/chaos/workloads/index.ts',
} as const

export type Entry = keyof typeof ENTRIES

export const IS_BUILT = !import.meta.url.endsWith('.ts')

/**
 * The folder with package.json, which is one level above both node/ and dist/. Bundlers of apps would take
 * `new URL('..', …)` for an import.
 */
export const PACKAGE_ROOT = new URL(import.meta.url.replace(/[^/]+\/[^/]+$/, ''))

/** The URL of an entry: by default in the build if the build is running, else in the sources. */
export const entryUrl = (entry: Entry, isBuilt = IS_BUILT): string =>
  new URL(isBuilt ? `dist/${entry}.js` : ENTRIES[entry], PACKAGE_ROOT).href
