// Writes the declarations that the exports of the package need, and no others.

import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, posix } from 'node:path'
import { promisify } from 'node:util'
import { INSTALLED, manifestOf, ROOT } from './project.ts'

const IMPORT = /^(?:import|export) (?:.* from )?['"](.+)['"];$|\bimport\(['"](.+?)['"]\)/gm

/** Rejects if a public type comes from a package that users do not have. */
export async function writeTypes(dir: string): Promise<void> {
  const all = mkdtempSync(join(tmpdir(), 'declarations-'))
  try {
    const compiler = join(ROOT, 'node_modules/typescript/bin/tsc')
    const args = [compiler, '-p', 'tsconfig.build.json', '--noCheck', '--outDir', all]
    await promisify(execFile)(process.execPath, args, { cwd: ROOT })
    const needed = new Set(
      Object.values(manifestOf(ROOT).exports).flatMap((each) =>
        typeof each === 'string' ? [] : [posix.relative('dist/types', each.types)],
      ),
    )
    for (const file of needed) {
      cpSync(join(all, file), join(dir, file))
      for (const [, stated, inType] of readFileSync(join(all, file), 'utf8').matchAll(IMPORT)) {
        const name = (stated ?? inType)!
        if (name.startsWith('.')) needed.add(posix.join(file, '..', name.replace(/\.[jt]s$/, '.d.ts')))
        else if (!/^(node:|#)/.test(name) && !INSTALLED.includes(name))
          throw new Error(
            `${file} is public and imports ${name}, which users do not have: declare the type here`,
          )
      }
    }
  } finally {
    rmSync(all, { recursive: true, force: true })
  }
}
