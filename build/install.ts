// Installs the package from its tarball without a registry, for tests and measurements of what users get.

import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { isFresh } from '../bin/fresh-build.cjs'
import { PLATFORM } from '../node/platform/system.ts'
import { manifestOf, ROOT } from './project.ts'

const run = promisify(execFile)
/** Peers and a test of the documents make and remove files in dist/ meanwhile. */
const isBuilt = (path: string): boolean => !/^(compiled$|snippets-)/.test(basename(path))

/**
 * Packs a checkout, and unpacks it into the node_modules of `app`. Beside it are links to its dependencies and to `more`,
 * and nothing else. Another checkout than this one must be built. Resolves with the folder of the package.
 */
export async function install(app: string, checkout = ROOT, more: readonly string[] = []): Promise<string> {
  const manifest = manifestOf(checkout)
  // A copy without scripts, because `npm pack` would replace the dist/ that others are running.
  const copy = join(app, 'packed')
  cpSync(join(checkout, 'bin'), join(copy, 'bin'), { recursive: true })
  writeFileSync(join(copy, 'package.json'), JSON.stringify({ ...manifest, scripts: {} }))
  if (checkout === ROOT && !isFresh())
    await run(process.execPath, [join(ROOT, 'build/main.ts'), join(copy, 'dist')])
  else cpSync(join(checkout, 'dist'), join(copy, 'dist'), { recursive: true, filter: isBuilt })
  // Compressing the binaries of other platforms would take most of the time.
  const prebuilds = join(copy, 'dist/prebuilds')
  for (const platform of existsSync(prebuilds) ? readdirSync(prebuilds) : [])
    if (platform !== PLATFORM) rmSync(join(prebuilds, platform), { recursive: true })
  await run('npm', ['pack', '--offline'], { cwd: copy })

  const folder = join(app, 'node_modules', manifest.name)
  mkdirSync(folder, { recursive: true })
  const tarball = readdirSync(copy).find((name) => name.endsWith('.tgz'))!
  await run('tar', ['-xzf', join(copy, tarball), '-C', folder, '--strip-components=1'])
  rmSync(copy, { recursive: true })
  for (const name of [...Object.keys(manifest.dependencies ?? {}), ...more]) {
    const link = join(app, 'node_modules', name)
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(join(checkout, 'node_modules', name), link)
  }
  return folder
}
