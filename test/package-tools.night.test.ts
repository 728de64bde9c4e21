// What npx and the linters of packages make of ours. package.real.test.ts uses the packages as an app does.

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { writeClientPackage } from '../build/client-package.ts'
import { temporaryDirectory } from '../checkpoint/store/test-support/temporary-directory.ts'
import { install, manifestOf, pack, ROOT } from './package/install.ts'

const { version } = manifestOf(ROOT)

const runIn = (
  cwd: string,
  program: string,
  ...args: readonly string[]
): Promise<{ code: unknown; out: string }> =>
  new Promise((resolve) => {
    execFile(program, args, { cwd }, (error, out) =>
      resolve({ code: error ? (error.code ?? error.signal) : 0, out }),
    )
  })

/** Resolves with the path of the tarball of actor-mesh-client, in `folder`. */
async function packClient(folder: string): Promise<string> {
  const client = join(folder, 'client')
  await writeClientPackage(ROOT, join(await install(folder), 'dist'), client)
  expect(await runIn(folder, 'npm', 'pack', '--offline', client)).toMatchObject({ code: 0 })
  return join(folder, `actor-mesh-client-${version}.tgz`)
}

describe.each([
  ['actor-mesh', pack],
  ['actor-mesh-client', packClient],
])('in %s', (_name, packInto) => {
  test.each([
    ['publint', ['--strict'], 'All good!'],
    ['attw', [], 'No problems found'],
  ])('%s finds nothing', async (tool, options, says) => {
    const folder = await temporaryDirectory()
    const linter = join(ROOT, 'node_modules/.bin', tool)
    const { code, out } = await runIn(folder, process.execPath, linter, await packInto(folder), ...options)
    expect(out).toContain(says)
    expect(code).toBe(0)
  })
})

test('"npx actor-mesh" runs the command of a clone, without the registry', async () => {
  const cache = await temporaryDirectory()
  const { out } = await runIn(ROOT, 'npx', '--offline', '--cache', cache, 'actor-mesh', '--version')
  expect(out).toContain(version)
})
