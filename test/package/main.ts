// `npm run test:package [parts of names…]`: packs both packages, tries the tarballs in the setups of setups.ts, and writes
// their rows in docs/reference/compatibility.md. It downloads the tools, so it is not part of `npm test`.
// `--shard=2/3` tries only the second of every three setups.

import { execSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { CLIENT_PACKAGE } from '../../build/client-package.ts'
import { ROOT } from './install.ts'
import { SETUPS } from './setups.ts'
import { hasVerdict, rowOf, withRows } from './table.ts'
import { attempt, type Tarballs } from './trial.ts'

const DOCUMENT = join(ROOT, 'docs/reference/compatibility.md')

function refuse(why: string): never {
  console.error(why)
  process.exit(2)
}

const { values, positionals: parts } = parseArgs({
  allowPositionals: true,
  options: { shard: { type: 'string', default: '1/1' } },
})
const [shard = 0, shards = 0] = /^(\d+)\/(\d+)$/.exec(values.shard)?.slice(1).map(Number) ?? []
if (shard < 1 || shard > shards) refuse('--shard takes a number and the count of shards, such as 2/3.')

const named = SETUPS.filter(({ name }) => parts.length === 0 || parts.some((part) => name.includes(part)))
if (named.length === 0)
  refuse(`No setup has such a name. There are:\n${SETUPS.map(({ name }) => name).join('\n')}`)
const waiting = named.filter((_, n) => n % shards === shard - 1)

// A run that passes vouches for the table, so it may skip only a setup of which the table claims nothing.
for (const setup of waiting) {
  const lacking = setup.lacks?.()
  if (lacking !== undefined && hasVerdict(readFileSync(DOCUMENT, 'utf8'), setup))
    refuse(`"${setup.name}" needs ${lacking}. "Systems" in CONTRIBUTING.md says how to install the programs.`)
}

const folder = mkdtempSync(join(tmpdir(), 'mesh-package-'))
const rows = new Map<string, string>()

function pack(path: string): string {
  const command = `npm pack --loglevel=error --pack-destination "${folder}" ${path}`
  const printed = execSync(command, { cwd: ROOT, encoding: 'utf8' })
  return join(folder, printed.trim().split('\n').at(-1)!)
}

async function work(tarballs: Tarballs): Promise<void> {
  for (let setup = waiting.shift(); setup !== undefined; setup = waiting.shift()) {
    const lacking = setup.lacks?.()
    if (lacking !== undefined) {
      process.stdout.write(`skipped ${setup.name}: it needs ${lacking}\n`)
      continue
    }
    const project = mkdtempSync(join(folder, 'trial-'))
    const error = await attempt(setup, tarballs, project).catch((error: Error) => error)
    rmSync(project, { recursive: true, maxRetries: 5 })
    rows.set(setup.name, rowOf(setup, error === undefined))
    process.stdout.write(error ? `FAILED ${setup.name}: ${error.message}\n` : `ok     ${setup.name}\n`)
    if (error) process.exitCode = 1
  }
}

try {
  // Packing the first one builds both.
  const tarballs = { 'actor-mesh.tgz': pack('.'), 'actor-mesh-client.tgz': pack(`./${CLIENT_PACKAGE}`) }
  await Promise.all(Array.from({ length: availableParallelism() }, () => work(tarballs)))
} finally {
  rmSync(folder, { recursive: true })
}
writeFileSync(DOCUMENT, withRows(readFileSync(DOCUMENT, 'utf8'), SETUPS, rows))
