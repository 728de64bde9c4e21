// Compiles our own sources into few files, because Node.js spends more on finding and linking a small file than on its code
// (ADR 0015). Each entry keeps its path. Modules that the same entries and lazy imports need share a chunk, so each module
// exists once, and only `TINY` ones are loaded earlier than in the sources. Dependencies stay outside, and nothing is minified.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build, type Plugin } from 'rolldown'
import { ENTRIES } from '../node/entries.ts'

/** As deep in dist/ as node/, because node/entries.ts finds `PACKAGE_ROOT` from there. */
const CHUNKS = 'chunks'
const VERSION_CHECK = '#node-version'

export const BUILD_OPTIONS = {
  external: /^(node:|@|[\w-]+(\/|$))/,
  // With 'node', rolldown's helpers would import node:module, also into browsers.
  platform: 'neutral',
  preserveEntrySignatures: 'strict',
} as const

export const AS_WRITTEN = { keepNames: true, minify: false, minifyInternalExports: false } as const

/** A few lines each, without effects or imports beyond this list. So many entries need them that each would get a chunk of its own. */
const TINY = [
  'checkpoint/archive/in-parallel.ts',
  'checkpoint/expected-errors.ts',
  'checkpoint/key-text.ts',
  'checkpoint/realms.ts',
  'checkpoint/temporal.ts',
  'mesh/generation.ts',
  'node/api/as-server.ts',
  'node/api/before-leave.ts',
  'node/api/close.ts',
  'node/api/command-line.ts',
  'node/net/host-port.ts',
  'node/ops/observe/printable.ts',
  'node/ports/console.ts',
  'node/ports/temporal.ts',
]

/** Like `TINY`, but browsers load these too. */
const SHARED = ['node/api/durations.ts', 'node/api/shortened.ts']

const entryName = (source: string): string => source.replace(/\.ts$/, '')
const FOR_BROWSERS = [ENTRIES.client, ENTRIES.react].map(entryName)

/** Moves the check of Node's version to the first line of each entry. In a chunk, it would run after other chunks. */
const versionCheckFirst: Plugin = {
  name: 'version-check-first',
  resolveId: (id) => (id === VERSION_CHECK ? `\0${VERSION_CHECK}` : null),
  load: (id) => (id === `\0${VERSION_CHECK}` ? '' : null),
  banner: ({ isEntry, name }) =>
    isEntry && !FOR_BROWSERS.includes(name) ? `import '${VERSION_CHECK}';` : '',
}

export async function writeChunks(root: string, dist: string): Promise<void> {
  await build({
    ...BUILD_OPTIONS,
    cwd: root,
    input: Object.fromEntries(Object.values(ENTRIES).map((source) => [entryName(source), `./${source}`])),
    plugins: [versionCheckFirst],
    output: {
      ...AS_WRITTEN,
      dir: dist,
      codeSplitting: {
        groups: [
          { name: 'tiny', test: (id) => TINY.some((path) => id === join(root, path)) },
          { name: 'shared', test: (id) => SHARED.some((path) => id === join(root, path)) },
        ],
      },
      // With the hash, a lazy import after an update of the package fails, instead of mixing the code of two releases.
      chunkFileNames: `${CHUNKS}/[name]-[hash].js`,
    },
  })
  // For each import, Node.js would otherwise parse the `exports` of the package's own package.json again.
  writeFileSync(join(dist, CHUNKS, 'package.json'), '{ "type": "module" }\n')
}
