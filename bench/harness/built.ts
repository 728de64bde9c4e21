// Lets measured processes run the build, which is what users get. It has other code than the sources in some places, and
// needs less memory (docs/adr/0028).

import { execFileSync } from 'node:child_process'
import { createRequire, registerHooks } from 'node:module'
import { join } from 'node:path'
import { ROOT } from '../../build/project.ts'
import { entryUrl } from '../../node/entries.ts'

const VARIABLE = 'BENCH_RUNS_THE_BUILD'

/** For all workers that start later. Builds the package first, if its sources have changed. */
export function chooseBuild(): void {
  const { isFresh } = createRequire(import.meta.url)('../../bin/fresh-build.cjs') as { isFresh(): boolean }
  if (!isFresh()) execFileSync(process.execPath, [join(ROOT, 'build/main.ts')], { stdio: ['ignore', 2, 2] })
  process.env[VARIABLE] = '1'
}

/** In a worker: from now on, an import of the package's main module gets the build, if that was chosen. */
export function importChosen(): void {
  if (process.env[VARIABLE] === undefined) return
  const [source, built] = [entryUrl('index'), entryUrl('index', true)]
  registerHooks({
    resolve(specifier, context, next) {
      const found = next(specifier, context)
      return found.url === source ? { url: built } : found
    },
  })
}
