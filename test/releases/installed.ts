// Earlier releases, taken from git and installed with their own lockfiles. They run from their sources.

import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import present from '../../package.json' with { type: 'json' }
import commits from './commits.json' with { type: 'json' }

export type Release = keyof typeof commits

/** The release before the one in package.json. The present code must run beside it. */
export const LAST_RELEASE = Object.keys(commits).findLast(
  (release) => !present.version.startsWith(`${release}.`),
) as Release

/** The folder of the present code, laid out like that of a release. */
export const PRESENT = join(import.meta.dirname, '../..')

/** Not below node_modules, where Node.js refuses to run TypeScript. */
const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'actor-mesh/releases')

const run = promisify(execFile)

/** The folder of a release, with its dependencies. Rejects if git lacks the commit, as in a shallow clone. */
export function installed(release: Release): Promise<string> {
  // 0.1 bundled its libraries, so they are among its devDependencies.
  const dev = release === '0.1' ? '--include=dev' : '--omit=dev'
  return cached(release, commits[release], [dev, '--ignore-scripts'])
}

/** Like `installed`, but with the release's tools and its dist/, so that it can pack itself. */
export function built(release: Release): Promise<string> {
  return cached(release, `${commits[release]}-built`, ['--include=dev'])
}

async function cached(release: Release, name: string, npmFlags: readonly string[]): Promise<string> {
  const commit = commits[release]
  const folder = join(CACHE, name)
  if (existsSync(folder)) return folder
  await mkdir(CACHE, { recursive: true })
  const begun = await mkdtemp(`${folder}.`)
  try {
    const tar = join(begun, 'release.tar')
    await run('git', ['archive', '--output', tar, commit], { cwd: PRESENT }).catch((cause: unknown) => {
      throw new Error(`git lacks ${commit}, the commit of ${release}. Run "git fetch --unshallow"`, { cause })
    })
    await run('tar', ['-xf', tar], { cwd: begun })
    await rm(tar)
    await run('npm', ['ci', ...npmFlags, '--no-audit', '--no-fund'], { cwd: begun })
    // Another file of tests may have installed the same release meanwhile.
    await rename(begun, folder).catch((error: unknown) => existsSync(folder) || Promise.reject(error))
    return folder
  } finally {
    await rm(begun, { recursive: true, force: true })
  }
}
