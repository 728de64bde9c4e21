// Installs, builds and starts the tracker as its README says, with the package from its tarball.
// Next.js is no dependency of ours, so this needs the npm registry.

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import type { Page } from 'playwright-core'
import { pack, ROOT } from '../../test/package/install.ts'

const MADE_BY_A_START = ['node_modules', 'package-lock.json', '.next', 'next-env.d.ts', 'mesh-data']

/** Resolves with what it has printed. Rejects with that, too. */
export async function npm(project: string, args: string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const { NODE_ENV: _, ...inherited } = process.env // a test runner sets it
  const options = { cwd: project, env: { ...inherited, NEXT_TELEMETRY_DISABLED: '1', ...env } }
  const { stdout, stderr } = await promisify(execFile)('npm', args, options).catch((error) => {
    throw new Error(`${error.message}${error.stdout}`)
  })
  return stdout + stderr
}

export function edit(file: string, from: string, to: string): void {
  const text = readFileSync(file, 'utf8')
  if (!text.includes(from)) throw new Error(`${file} no longer has ${from}`)
  writeFileSync(file, text.replace(from, to))
}

/** Resolves with the folder of the project. */
export async function installTracker(folder: string): Promise<string> {
  const project = join(folder, 'tracker')
  mkdirSync(project)
  const filter = (path: string): boolean => !MADE_BY_A_START.includes(basename(path))
  cpSync(join(ROOT, 'examples/tracker'), project, { recursive: true, filter })
  edit(join(project, 'package.json'), 'file:../..', `file:${await pack(folder)}`)
  await npm(project, ['install', '--prefer-offline', '--no-audit', '--no-fund'])
  return project
}

/** Builds it, and moves the standalone server to `release`, where it cannot use the project's files. */
export async function buildTracker(project: string, release: string, env?: NodeJS.ProcessEnv): Promise<void> {
  await npm(project, ['run', 'build'], env)
  renameSync(join(project, '.next/standalone'), release)
  cpSync(join(project, '.next/static'), join(release, '.next/static'), { recursive: true })
}

export function startTracker(
  release: string,
  env: NodeJS.ProcessEnv,
  log: (text: string) => void,
): ChildProcess {
  const server = spawn(process.execPath, [join(release, 'server.js')], {
    env: { ...process.env, HOSTNAME: '127.0.0.1', WEBHOOKS_ALLOW_PRIVATE: '1', ...env },
  })
  for (const output of [server.stdout, server.stderr]) output.setEncoding('utf8').on('data', log)
  return server
}

/** Resolves with the exit code. */
export async function stop(child: ChildProcess, signal: NodeJS.Signals): Promise<number | null> {
  if (child.kill(signal)) await once(child, 'exit')
  return child.exitCode
}

export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map((server) => (server.address() as AddressInfo).port)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}

export const PASSWORD = 'correct horse battery'

/** Fills in the form of the login page, and sends it. */
export async function enter(page: Page, email: string, password = PASSWORD): Promise<void> {
  await page.waitForLoadState('networkidle')
  await page.getByLabel('Email').fill(email)
  await page.getByLabel('Password').fill(password)
  await page
    .getByRole('button')
    .filter({ hasText: /^Sign (in|up)$/ })
    .click()
}

export async function addTicket(page: Page, title: string, priority = 'normal'): Promise<void> {
  await page.getByLabel('Title').fill(title)
  await page.getByLabel('Priority').selectOption(priority)
  await page.getByRole('button', { name: 'Add' }).click()
  await page.locator('[name=title]:placeholder-shown').waitFor()
}

/** The titles on the present page of the list, and the numbers of open and closed tickets. */
export const listOf = async (page: Page) => ({
  titles: await page.locator('li a').allTextContents(),
  counts: (await page.locator('nav span').allTextContents()).join(),
})
