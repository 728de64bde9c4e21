// Installs, builds and starts the tracker as its README says, with the package from its tarball.
// Next.js is no dependency of ours, so this needs the npm registry.

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import type { Browser, Page } from 'playwright-core'
import { pack, ROOT } from '../../test/package/install.ts'

const MADE_BY_A_START = [
  'node_modules',
  'package-lock.json',
  '.next',
  'next-env.d.ts',
  'dist',
  'mesh-data',
  'mesh-testnet',
]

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

/** For an example with packages that we do not have ourselves. Resolves with the folder of the project. */
export async function installExample(folder: string, name: string): Promise<string> {
  const project = join(folder, name)
  mkdirSync(project)
  const filter = (path: string): boolean => !MADE_BY_A_START.includes(basename(path))
  cpSync(join(ROOT, 'examples', name), project, { recursive: true, filter })
  edit(join(project, 'package.json'), 'file:../..', `file:${await pack(folder)}`)
  await npm(project, ['install', '--prefer-offline', '--no-audit', '--no-fund'])
  return project
}

/** Builds it, and moves the standalone server to `release`, where it cannot use the project's files. */
export async function buildTracker(project: string, release: string): Promise<void> {
  await npm(project, ['run', 'build'])
  renameSync(join(project, '.next/standalone'), release)
  cpSync(join(project, '.next/static'), join(release, '.next/static'), { recursive: true })
}

const SECRET = randomBytes(32).toString('hex')

/** The environment of all servers behind one URL. */
export const settingsFor = (url: string) => ({
  HOSTNAME: '127.0.0.1',
  BETTER_AUTH_URL: url,
  BETTER_AUTH_SECRET: SECRET,
  WEBHOOKS_ALLOW_PRIVATE: '1',
})

export function startTracker(
  release: string,
  env: NodeJS.ProcessEnv,
  log: (text: string) => void,
): ChildProcess {
  const server = spawn(process.execPath, [join(release, 'server.js')], {
    env: { ...process.env, ...env },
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

let devices = 0

/** A browser with its own cookies. It also claims an address of its own, because Better Auth limits the logins of each. */
export async function newDevice(browser: Browser, baseURL: string): Promise<Page> {
  const extraHTTPHeaders = { 'x-forwarded-for': `192.0.2.${++devices}` }
  const context = await browser.newContext({ baseURL, extraHTTPHeaders })
  context.setDefaultTimeout(120_000) // for a busy machine
  return context.newPage()
}

export const click = (page: Page, name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click()

/** Fills in the login, and sends it. */
export async function enter(
  page: Page,
  how: 'Sign up' | 'Sign in',
  name: string,
  password = PASSWORD,
): Promise<void> {
  // A click does nothing before React has taken the page over. So this first waits until one has an effect.
  const field = page.getByLabel('Name')
  while (!(await field.isVisible())) await page.locator('.login .quiet button').click()
  if (how === 'Sign up') await field.fill(name)
  else await click(page, 'I have an account')
  await page.getByLabel('Email').fill(`${name}@example.com`)
  await page.getByLabel('Password').fill(password)
  await click(page, how)
}

/** Resolves with its ID, when the page shows its tickets. */
export async function createTeam(page: Page, name: string): Promise<string> {
  await page.getByLabel('New team').fill(name)
  await click(page, 'Create')
  await page.getByRole('heading', { name }).waitFor()
  return page.url().split('/').at(-1)!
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
