// `npm run test:package [parts of names…]`: packs the package, tries the tarball in the setups of setups.ts, and writes
// their rows in docs/reference/compatibility.md. It downloads the tools, so it is not part of `npm test`.

import { execSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { ROOT } from './install.ts'
import { SETUPS } from './setups.ts'
import { rowOf, withRows } from './table.ts'
import { attempt } from './trial.ts'

const DOCUMENT = join(ROOT, 'docs/reference/compatibility.md')

const parts = process.argv.slice(2)
const waiting = SETUPS.filter(({ name }) => parts.length === 0 || parts.some((part) => name.includes(part)))
if (waiting.length === 0) {
  console.error(`No setup has such a name. There are:\n${SETUPS.map(({ name }) => name).join('\n')}`)
  process.exit(2)
}

const folder = mkdtempSync(join(tmpdir(), 'mesh-package-'))
const rows = new Map<string, string>()

async function work(tarball: string): Promise<void> {
  for (let setup = waiting.shift(); setup !== undefined; setup = waiting.shift()) {
    const project = mkdtempSync(join(folder, 'trial-'))
    const error = await attempt(setup, tarball, project).catch((error: Error) => error)
    rmSync(project, { recursive: true, maxRetries: 5 })
    rows.set(
      setup.name,
      rowOf(setup, error === undefined, setup.platform ? [] : [`node@${process.versions.node}`]),
    )
    process.stdout.write(error ? `FAILED ${setup.name}: ${error.message}\n` : `ok     ${setup.name}\n`)
    if (error) process.exitCode = 1
  }
}

try {
  execSync(`npm pack --loglevel=error --pack-destination "${folder}"`, { cwd: ROOT })
  const tarball = join(folder, readdirSync(folder)[0]!)
  await Promise.all(Array.from({ length: availableParallelism() }, () => work(tarball)))
} finally {
  rmSync(folder, { recursive: true })
}
writeFileSync(DOCUMENT, withRows(readFileSync(DOCUMENT, 'utf8'), SETUPS, rows))
