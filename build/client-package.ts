// Makes the package actor-mesh-client, for front ends: `actor-mesh/client` and `actor-mesh/react` without the peer and its
// native libraries. Its files and dependencies are those that the two entries import, so there is no list to keep.

import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { build } from 'rolldown'
import { ENTRIES } from '../node/entries.ts'
import { AS_WRITTEN, BUILD_OPTIONS } from './chunks.ts'

/** Where `npm run build` leaves the package. The `files` of actor-mesh leave this folder out. */
export const CLIENT_PACKAGE = 'dist/client-package'

const SOURCES = { index: ENTRIES.client, react: ENTRIES.react }
const IMPORTED_SOURCE = /(?:\bfrom |\bimport\()['"](\.[^'"]+)['"]/g

/** `declarations` is a folder with the .d.ts of each source. */
export async function writeClientPackage(root: string, declarations: string, folder: string): Promise<void> {
  const { output } = await build({
    ...BUILD_OPTIONS,
    cwd: root,
    input: Object.fromEntries(Object.entries(SOURCES).map(([name, source]) => [name, `./${source}`])),
    output: { ...AS_WRITTEN, dir: folder, chunkFileNames: '[name]-[hash].js' },
  })
  copyDeclarations(declarations, join(folder, 'types'))
  for (const [name, source] of Object.entries(SOURCES)) {
    const types = `export * from './types/${source.replace(/ts$/, 'js')}'\n`
    writeFileSync(join(folder, `${name}.d.ts`), types)
    writeFileSync(join(folder, `${name}.d.cts`), types)
    writeFileSync(join(folder, `${name}.cjs`), `module.exports = require('./${name}.js')\n`)
  }
  copyFileSync(join(root, 'LICENSE'), join(folder, 'LICENSE'))
  copyFileSync(join(root, 'build/client-package.md'), join(folder, 'README.md'))
  const imported = output.flatMap((file) => (file.type === 'chunk' ? file.imports : []))
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifestFor(root, imported), null, 2)}\n`)
}

/** Copies the declarations of the entries, and all that those import. */
function copyDeclarations(from: string, to: string): void {
  const sources = new Set<string>(Object.values(SOURCES))
  for (const source of sources) {
    const path = source.replace(/ts$/, 'd.ts')
    const text = readFileSync(join(from, path), 'utf8')
    mkdirSync(dirname(join(to, path)), { recursive: true })
    writeFileSync(join(to, path), text)
    for (const [, imported] of text.matchAll(IMPORTED_SOURCE)) sources.add(join(dirname(source), imported!))
  }
}

function manifestFor(root: string, imported: readonly string[]): object {
  const main = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const usedOf = (packages: object): object =>
    Object.fromEntries(Object.entries(packages).filter(([name]) => imported.includes(name)))
  return {
    name: `${main.name}-client`,
    version: main.version,
    description: 'The client of actor-mesh and its React hooks, for a front end.',
    license: main.license,
    type: 'module',
    engines: main.engines,
    sideEffects: false,
    // With these, TypeScript finds the types also where it ignores `exports`.
    main: './index.js',
    types: './index.d.ts',
    exports: {
      '.': { require: './index.cjs', default: './index.js' },
      './react': { require: './react.cjs', default: './react.js' },
      './package.json': './package.json',
    },
    dependencies: usedOf(main.dependencies),
    peerDependencies: usedOf(main.peerDependencies),
    peerDependenciesMeta: usedOf(main.peerDependenciesMeta),
  }
}
