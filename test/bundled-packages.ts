// Tests start hundreds of processes, and most of a start is finding and loading some 700 small files of packages. This puts
// them into a few large ones, once for each package-lock.json: a start takes two thirds of the processor time.
// Peers of testnets start from dist/ instead, if that was built from the present sources. So does a program with
// TEST_AS_AN_APP in its environment, which must import only the package's exports.

import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { rolldown } from 'rolldown'
import { ENTRIES, type Entry, entryUrl } from '../node/entries.ts'

/** All of libp2p, so that no part of it is loaded twice. */
const PACKAGES = [
  'libp2p',
  '@libp2p/crypto/keys',
  '@libp2p/gossipsub',
  '@libp2p/mdns',
  '@libp2p/noise',
  '@libp2p/noise/crypto',
  '@libp2p/tcp',
  '@libp2p/yamux',
  '@multiformats/multiaddr',
  'it-pipe',
  'mutative',
]

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const CACHE = join(ROOT, 'node_modules/.cache/bundled-packages')

const fileOf = (name: string): string => `${name.replaceAll('/', '-')}.mjs`

/** Resolves with the option of Node.js that makes a process load the bundled ones. */
export async function preloadPackages(): Promise<string> {
  const hash = createHash('sha256')
  for (const path of ['package-lock.json', 'node/entries.ts', 'test/bundled-packages.ts'])
    hash.update(readFileSync(join(ROOT, path)))
  const dir = join(CACHE, hash.digest('hex').slice(0, 16))
  if (!existsSync(dir)) await bundle(dir)
  return `--import=${pathToFileURL(join(dir, 'preload.mjs'))}`
}

async function bundle(dir: string): Promise<void> {
  mkdirSync(CACHE, { recursive: true })
  const unfinished = mkdtempSync(`${dir}-`)
  const input = Object.fromEntries(PACKAGES.map((name) => [fileOf(name), name]))
  const build = await rolldown({ input, platform: 'node' })
  await build.write({
    dir: unfinished,
    entryFileNames: '[name]',
    chunkFileNames: '[hash].mjs',
    keepNames: true,
  })
  await build.close()
  const bundled = PACKAGES.map((name) => [import.meta.resolve(name), fileOf(name)])
  const built = (Object.keys(ENTRIES) as Entry[]).map((entry) => [entryUrl(entry), entryUrl(entry, true)])
  writeFileSync(
    join(unfinished, 'preload.mjs'),
    `import { createRequire, registerHooks } from 'node:module'
    const bundled = new Map(${JSON.stringify(bundled)})
    const built = new Map(${JSON.stringify(built)})
    const isFresh = () => createRequire(${JSON.stringify(ROOT)})('./bin/fresh-build.cjs').isFresh()
    const isApp = process.env.TEST_AS_AN_APP !== undefined
    registerHooks({
      resolve(specifier, context, next) {
        const found = next(specifier, context)
        if (built.has(found.url) && (isApp || found.url.endsWith('/peer-process.ts')) && isFresh())
          return { url: built.get(found.url), format: 'module' }
        const file = bundled.get(found.url)
        return file === undefined ? found : { url: new URL(file, import.meta.url).href, format: 'module' }
      },
    })`,
  )
  try {
    renameSync(unfinished, dir)
  } catch {
    rmSync(unfinished, { recursive: true }) // another run was faster
  }
}
