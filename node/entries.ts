// Where the package finds its own files. A clone runs its sources, and an installed package their build in dist/.

import { readFileSync } from 'node:fs'
import { IN_A_BUNDLE } from './peer/platform/system.ts'

/** What an app imports as `actor-mesh/<name>`. */
export const SUBPATHS = {
  admin: 'node/admin/index.ts',
  http: 'node/web/http/index.ts',
  client: 'node/web/client/index.ts',
  react: 'node/web/react/index.ts',
  server: 'node/adapters/index.ts',
  'better-auth': 'node/adapters/better-auth/index.ts',
  next: 'node/adapters/next/index.ts',
  langgraph: 'node/adapters/langgraph/index.ts',
  vite: 'node/adapters/vite.ts',
  register: 'node/adapters/register.ts',
  otel: 'node/ops/otel/index.ts',
  test: 'testnet/in-process/index.ts',
  testnet: 'testnet/index.ts',
} as const

/** The modules that are loaded by name: by an app, or as the program of a process or a thread. Only they keep their paths in dist/. */
export const ENTRIES = {
  index: 'node/index.ts',
  ...SUBPATHS,
  'next-cluster': 'node/adapters/next/cluster.ts',
  worker: 'node/modules/workers/main.ts',
  'index-in-worker': 'node/modules/workers/entry.ts',
  framework: 'node/loader/framework.ts',
  command: 'cli/main.ts',
  'command-flags': 'cli/helpers/node-flags.ts',
  check: 'cli/helpers/check-main.ts',
  'peer-process': 'testnet/peer-process.ts',
  supervisor: 'testnet/background/supervisor.ts',
  'demo-actors': 'testnet/demo/actors.ts',
  'chaos-actors': 'testnet/chaos/workloads/actors.ts',
  'chaos-workloads': 'testnet/chaos/workloads/index.ts',
} as const

export type PackageEntry = keyof typeof ENTRIES

/** In a variable, because bundlers of apps take `new URL('..', import.meta.url)` for an import. */
const HERE: string | undefined = import.meta.url
if (HERE === undefined) throw new Error(IN_A_BUNDLE) // one in CommonJS

const IS_BUILT = !HERE.endsWith('.ts')

/** The folder with package.json. */
export const PACKAGE_ROOT = new URL(IS_BUILT ? '../..' : '..', HERE)

let release: string | undefined

/** The version in package.json. It is read once, because a deployment may replace the files of a running process. */
export function ownRelease(): string {
  release ??= JSON.parse(readFileSync(new URL('package.json', PACKAGE_ROOT), 'utf8')).version as string
  return release
}

/** The URL of an entry: by default in the build if the build is running, else in the sources. */
export const entryUrl = (entry: PackageEntry, isBuilt = IS_BUILT): string =>
  new URL(isBuilt ? `dist/${ENTRIES[entry].replace(/ts$/, 'js')}` : ENTRIES[entry], PACKAGE_ROOT).href
