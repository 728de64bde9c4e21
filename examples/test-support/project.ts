// Runs an example that is a project of its own as a user would, with the package from its tarball.

import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished } from 'vitest'
import { install, ROOT } from '../../test/package/install.ts'
import type { createTestnet, Testnet, TestnetOptions } from '../../testnet/index.ts'

const MADE_BY_A_START = ['node_modules', 'dist', 'mesh-testnet']

function dependenciesOf(folder: string): Record<string, string> {
  const { dependencies, devDependencies } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  return { ...dependencies, ...devDependencies }
}

/** Copies them into one folder, so that the package is packed once. Checks their types, and builds their pages. */
export async function buildProjects(
  names: readonly string[],
  teardown: (remove: () => void) => void,
): Promise<string> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'examples-')))
  teardown(() => rmSync(folder, { recursive: true, force: true }))
  const filter = (path: string): boolean => !MADE_BY_A_START.includes(basename(path))

  // Tests have no registry, so the examples get our own copies of their packages.
  const packages = names.flatMap((name) => {
    cpSync(join(ROOT, 'examples', name), join(folder, name), { recursive: true, filter })
    const { 'actor-mesh': _, ...others } = dependenciesOf(join(folder, name))
    expect(dependenciesOf(ROOT)).toMatchObject(others)
    return Object.keys(others)
  })
  await install(folder, ROOT, [...new Set(packages)])

  for (const name of names) {
    const run = (tool: string, ...args: string[]) =>
      promisify(execFile)(process.execPath, [join(ROOT, 'node_modules/.bin', tool), ...args], {
        cwd: join(folder, name),
      })
    await Promise.all([run('tsc'), run('vite', 'build')])
  }
  return folder
}

/** Starts three peers behind `front.url`. */
export async function startProject(
  folder: string,
  name: string,
  options: TestnetOptions = {},
): Promise<Testnet> {
  const testnet: { createTestnet: typeof createTestnet } = await import(
    join(folder, 'node_modules/actor-mesh/dist/testnet/index.js')
  )
  return testnet.createTestnet(3, {
    ...options,
    actors: pathToFileURL(join(folder, name, 'server.ts')).href,
    http: { page: join(folder, name, 'page/dist') },
    teardown: onTestFinished,
  })
}
