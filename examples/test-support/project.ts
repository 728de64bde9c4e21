// Runs an example that is a project of its own as a user would, with the package from its tarball.

import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished } from 'vitest'
import { install, ROOT } from '../../test/package/install.ts'
import type { createTestnet, Testnet } from '../../testnet/index.ts'

const MADE_BY_A_START = ['node_modules', 'dist', 'mesh-testnet']

function dependenciesOf(folder: string): Record<string, string> {
  const { dependencies, devDependencies } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  return { ...dependencies, ...devDependencies }
}

/** Checks its types, builds its page, and starts three peers behind `front.url`. */
export async function startProject(name: string): Promise<Testnet> {
  const app = realpathSync(mkdtempSync(join(tmpdir(), `${name}-`)))
  onTestFinished(() => rmSync(app, { recursive: true, force: true }))
  const filter = (path: string): boolean => !MADE_BY_A_START.includes(basename(path))
  cpSync(join(ROOT, 'examples', name), app, { recursive: true, filter })

  // Tests have no registry, so the example gets our own copies of its packages.
  const { 'actor-mesh': _, ...others } = dependenciesOf(app)
  expect(dependenciesOf(ROOT)).toMatchObject(others)
  const installed = await install(app, ROOT, Object.keys(others))

  const run = (tool: string, ...args: string[]) =>
    promisify(execFile)(process.execPath, [join(ROOT, 'node_modules/.bin', tool), ...args], { cwd: app })
  await Promise.all([run('tsc'), run('vite', 'build')])

  const testnet: { createTestnet: typeof createTestnet } = await import(
    join(installed, 'dist/testnet/index.js')
  )
  return testnet.createTestnet(3, {
    actors: pathToFileURL(join(app, 'server.ts')).href,
    http: { page: join(app, 'page/dist') },
    teardown: onTestFinished,
  })
}
