// Measured processes that run only JavaScript, as those of the package's users do. Stripping types costs a process
// start time and memory. The build is a private one, because dist/ may be stale, or change during a long run.

import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { PACKAGE_ROOT } from '../../node/entries.ts'
import { flagsOf, serverFlags } from './flags.ts'
import { CHILD, Worker } from './worker.ts'

export const ROOT = fileURLToPath(PACKAGE_ROOT)

/**
 * Compiles the package and `jobs` into the directory. Returns the function that starts a process from there. With `copy`,
 * jobs that import the package by its name get the built one in that folder. `flags` are for Node.js, by default those that
 * docs/operating/production.md recommends. A copy runs as its own documents say.
 */
export function built<Jobs extends object>(
  jobs: URL,
  directory: string,
  flags: readonly string[] = serverFlags(),
  copy?: string,
): () => Promise<Worker<Jobs>> {
  const fork = builtFrom<Jobs>(ROOT, jobs, directory, flagsOf(copy ?? ROOT, flags))
  if (copy !== undefined) {
    const ownPackage = join(directory, 'dist/bench')
    writeFileSync(join(ownPackage, 'package.json'), JSON.stringify({ type: 'module' }))
    mkdirSync(join(ownPackage, 'node_modules'))
    symlinkSync(copy, join(ownPackage, 'node_modules/actor-mesh'))
  }
  return fork
}

/** Like `built`, from the sources of the `checkout` that has `jobs`. */
export function builtFrom<Jobs extends object>(
  checkout: string,
  jobs: URL,
  directory: string,
  flags: readonly string[],
): () => Promise<Worker<Jobs>> {
  const child = join(checkout, relative(ROOT, CHILD))
  const outDir = join(directory, 'dist')
  const config = {
    extends: join(checkout, 'tsconfig.build.json'),
    compilerOptions: { outDir, declaration: false },
    files: [fileURLToPath(jobs), child],
  }
  writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(config))
  copyFileSync(join(checkout, 'package.json'), join(directory, 'package.json'))
  for (const name of ['node_modules', 'bin']) symlinkSync(join(checkout, name), join(directory, name))
  execFileSync(process.execPath, [join(checkout, 'node_modules/typescript/bin/tsc'), '-p', directory], {
    stdio: 'inherit',
  })
  const compiled = (source: string): string => join(outDir, relative(checkout, source).replace(/ts$/, 'js'))
  const ownFlags = flagsOf(checkout, flags)
  return () => Worker.start(pathToFileURL(compiled(fileURLToPath(jobs))), ownFlags, compiled(child))
}
