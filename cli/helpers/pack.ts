// Makes a tarball of this package, from a clone or from an installed copy.
//
// It packs a copy of the files. In a clone, `npm pack` would replace the dist/ that others are using. In an installation,
// the files may be inside a zip file (Yarn), or hard links to each other (pnpm), which npm does not unpack.

import { exec, execFile } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'

/** Resolves with the bytes of the tarball. `builds`: compile the sources, instead of taking the dist/ that is there. */
export async function tarballOf(root: string, { builds }: { readonly builds: boolean }): Promise<Buffer> {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const copy = mkdtempSync(join(tmpdir(), 'mesh-pack-'))
  try {
    for (const path of [...manifest.files, 'README.md', 'LICENSE'])
      if (existsSync(join(root, path)) && !(builds && path === 'dist'))
        copyAll(join(root, path), join(copy, path))
    writeFileSync(join(copy, 'package.json'), JSON.stringify({ ...manifest, scripts: {} }, null, 2))
    if (builds) await promisify(execFile)(process.execPath, [join(root, 'build/main.ts'), copy])
    await promisify(exec)('npm pack --offline --loglevel=error --pack-destination=.', { cwd: copy })
    return readFileSync(join(copy, `${manifest.name}-${manifest.version}.tgz`))
  } finally {
    rmSync(copy, { recursive: true, force: true, maxRetries: 3 })
  }
}

/** Unlike `cpSync`, this uses only functions that Yarn provides for its zip files. */
function copyAll(from: string, to: string): void {
  const stats = statSync(from)
  if (stats.isDirectory()) {
    for (const name of readdirSync(from)) copyAll(join(from, name), join(to, name))
  } else {
    mkdirSync(dirname(to), { recursive: true })
    writeFileSync(to, readFileSync(from), { mode: stats.mode })
  }
}
