// Installs the package from its tarball without a registry, for tests and measurements of what users get.

import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { tarballOf } from '../../cli/helpers/pack.ts'
import { ownTarball } from './own-tarball.ts'

export const ROOT = join(import.meta.dirname, '../..')

interface Manifest {
  readonly name: string
  readonly version: string
  readonly files: readonly string[]
  readonly exports: Readonly<Record<string, unknown>>
  readonly scripts: Readonly<Record<string, string>>
  readonly dependencies?: Readonly<Record<string, string>>
  readonly peerDependencies?: Readonly<Record<string, string>>
  readonly peerDependenciesMeta?: Readonly<Record<string, unknown>>
}

export const manifestOf = (folder: string): Manifest =>
  JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))

const run = promisify(execFile)

/** Packs a checkout as `actor-mesh.tgz` in `app`, and resolves with that path. Another checkout than this one must be built. */
export async function pack(app: string, checkout = ROOT): Promise<string> {
  const tarball = join(app, 'actor-mesh.tgz')
  mkdirSync(app, { recursive: true })
  writeFileSync(tarball, await (checkout === ROOT ? ownTarball() : tarballOf(checkout, { builds: false })))
  return tarball
}

/**
 * Packs a checkout, and unpacks it into the node_modules of `app`. Beside it are links to its dependencies and to `more`,
 * and nothing else. Resolves with the folder of the package.
 */
export async function install(app: string, checkout = ROOT, more: readonly string[] = []): Promise<string> {
  const manifest = manifestOf(checkout)
  const tarball = await pack(app, checkout)
  const folder = join(app, 'node_modules', manifest.name)
  mkdirSync(folder, { recursive: true })
  await run('tar', ['-xzf', tarball, '-C', folder, '--strip-components=1'])
  link(app, checkout, [...Object.keys(manifest.dependencies ?? {}), ...more])
  return folder
}

/** Gives `app` these packages of a checkout. */
export function link(app: string, checkout: string, names: readonly string[]): void {
  for (const name of names) {
    const path = join(app, 'node_modules', name)
    mkdirSync(dirname(path), { recursive: true })
    symlinkSync(join(checkout, 'node_modules', name), path)
  }
}
