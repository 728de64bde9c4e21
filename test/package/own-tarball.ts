// The tarball of this checkout. A build takes longer than most tests that need one, so they share the last tarball until a
// file of the checkout changes.

import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import FDLock from 'fd-lock'
import { tarballOf } from '../../cli/helpers/pack.ts'

const ROOT = join(import.meta.dirname, '../..')
const CACHE = join(ROOT, 'node_modules/.cache/packed')
const NOT_SOURCES = ['.git', 'node_modules', 'dist']

/** The paths of the files below `folder` that a build may read. */
const sourcesIn = (folder: string): readonly string[] =>
  readdirSync(folder, { withFileTypes: true })
    .filter((entry) => !NOT_SOURCES.includes(entry.name))
    .flatMap((entry) => {
      const path = join(folder, entry.name)
      if (entry.isDirectory()) return sourcesIn(path)
      return entry.isFile() ? [path] : []
    })

function digestOfSources(): string {
  const digest = createHash('sha256')
  for (const path of sourcesIn(ROOT)) digest.update(`${path}\0`).update(readFileSync(path))
  return digest.digest('hex')
}

export async function ownTarball(): Promise<Buffer> {
  const [tarball, builtFrom] = [join(CACHE, 'actor-mesh.tgz'), join(CACHE, 'digest')]
  mkdirSync(CACHE, { recursive: true })
  // Test files run side by side. The first one builds, and the others wait for its tarball.
  const lock = new FDLock(openSync(join(CACHE, 'lock'), 'w'), { wait: true })
  await lock.ready()
  try {
    const digest = digestOfSources()
    if (!existsSync(builtFrom) || readFileSync(builtFrom, 'utf8') !== digest) {
      rmSync(builtFrom, { force: true })
      writeFileSync(tarball, await tarballOf(ROOT, { builds: true }))
      writeFileSync(builtFrom, digest)
    }
    return readFileSync(tarball)
  } finally {
    await lock.close()
  }
}
