// `mesh init` from the tarball, and the app that it makes. Tests have no registry, so a script stands in for the package
// manager. `npm run test:package "mesh init"` tries the real ones.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { chromium } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { CHROMIUM } from '../node/test-support/chromium.ts'
import { install, manifestOf, ROOT } from '../test/package/install.ts'

const PATIENCE = { timeout: 180_000, interval: 100 }
const LONG = { timeout: 600_000 }
const ADDRESS = /http:\/\/127\.0\.0\.1:\d+/

/** Unpacks the app's own tarball. The other packages are in the folder above. */
const INSTALL = `mkdir -p node_modules/actor-mesh node_modules/.bin &&
  tar -xzf vendor/*.tgz -C node_modules/actor-mesh --strip-components=1 &&
  ln -s ../actor-mesh/bin/mesh.mjs node_modules/.bin/mesh && ln -s ../../node_modules/vite node_modules/vite`

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'starter-')))
const read = (path: string): string => readFileSync(join(folder, path), 'utf8')

function packagesOf(project: string): Record<string, string> {
  const { dependencies, devDependencies } = JSON.parse(readFileSync(join(project, 'package.json'), 'utf8'))
  return { ...dependencies, ...devDependencies }
}

beforeAll(async () => {
  await install(folder, ROOT, Object.keys(packagesOf(join(ROOT, 'starter'))))
  const bin = join(folder, 'bin')
  mkdirSync(bin)
  for (const tool of ['vite', 'tsc']) symlinkSync(join(ROOT, 'node_modules/.bin', tool), join(bin, tool))
  writeFileSync(join(bin, 'pnpm'), '#!/bin/sh\neval "$INSTALL"', { mode: 0o755 })
}, LONG.timeout)
afterAll(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))

function start(command: string, settings: Readonly<Record<string, string>> = {}) {
  const PATH = [join(folder, 'bin'), dirname(process.execPath), process.env['PATH']].join(delimiter)
  const env = { ...process.env, PATH, NO_COLOR: '1', npm_config_offline: 'true', ...settings }
  const child = spawn('bash', ['-c', command], { cwd: folder, env, detached: true })
  let printed = ''
  let hasEnded = false
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      printed += text
    })
  // This also waits for the programs that it has started, because they share its output.
  const ended = once(child, 'close').then(([code]) => {
    hasEnded = true
    return { code, printed }
  })
  const kill = async (): Promise<void> => {
    if (!hasEnded) process.kill(-child.pid!, 'SIGKILL')
    await ended
  }
  onTestFinished(kill)
  const prints = (text: RegExp) => vi.waitFor(() => text.exec(printed)?.[0] ?? expect.fail(printed), PATIENCE)
  return { child, ended, kill, prints }
}

const init = (args: string, settings: Readonly<Record<string, string>> = {}) =>
  start(`exec node node_modules/actor-mesh/bin/mesh.mjs init ${args}`, {
    npm_config_user_agent: 'pnpm/12.0.0',
    INSTALL,
    ...settings,
  })

test('the starter asks the registry only for packages that we test, and never for ours', () => {
  const tested = packagesOf(ROOT)
  for (const [name, wanted] of Object.entries(packagesOf(join(ROOT, 'starter')))) {
    const major = /^\^(\d+)\./.exec(wanted)?.[1] // A range lets Yarn pass over a release that is not a day old.
    expect(major ? tested[name]?.split('.')[0] : tested[name], name).toBe(major ?? wanted)
  }
})

test('a new app starts, ends at a signal, and passes its own test', LONG, async () => {
  mkdirSync(join(folder, 'My-App/.git'), { recursive: true })
  const made = init('My-App --port 0', { MESH_DATA_DIR: join(folder, 'of-another-app') })
  expect((await fetch(await made.prints(ADDRESS))).status).toBe(200)
  made.child.kill('SIGTERM')
  expect(await made.ended).toEqual({ code: 0, printed: expect.stringContaining('pnpm run dev') })

  expect(existsSync(join(folder, 'of-another-app'))).toBe(false)
  expect(read('My-App/.gitignore')).toContain('mesh-data')
  expect(manifestOf(join(folder, 'My-App'))).toMatchObject({
    name: 'my-app',
    dependencies: { 'actor-mesh': `file:./vendor/actor-mesh-${manifestOf(ROOT).version}.tgz` },
  })
  expect(await start('cd My-App && npm test').ended).toEqual({
    code: 0,
    printed: expect.stringContaining('pass 1'),
  })
})

test.skipIf(CHROMIUM === undefined)(
  'its page shows an edit of the actor, and a note outlives kill -9',
  LONG,
  async () => {
    const made = init('board --port 0')
    const browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
    onTestFinished(() => browser.close())
    const page = await browser.newPage()
    page.setDefaultTimeout(PATIENCE.timeout)
    await page.goto(await made.prints(ADDRESS))
    await page.locator('.live').waitFor()
    await page.getByLabel('Your idea').fill('A <b>game</b>')
    await page.keyboard.press('Enter')
    await page.getByText('♥ 0').click()
    await page.getByText('♥ 1').waitFor()

    writeFileSync(join(folder, 'board/board.ts'), read('board/board.ts').replace('we build', 'we eat'))
    await page.getByText('What shall we eat?').waitFor()

    await page.goto('about:blank')
    await made.kill()
    await page.goto(
      await start('cd board && npm start -- --http 0').prints(/(?<=the page is at )http:[/\d.:]+/),
    )
    await page.getByText('A <b>game</b>♥ 1').waitFor()
  },
)

test.skipIf(CHROMIUM === undefined)('its page loses no note and no like, or says so', LONG, async () => {
  const made = init('lossless --port 0')
  const address = await made.prints(ADDRESS)
  const browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
  onTestFinished(() => browser.close())
  const page = await browser.newPage()
  const other = await browser.newPage()
  for (const each of [page, other]) {
    each.setDefaultTimeout(PATIENCE.timeout)
    await each.goto(address)
    await each.locator('.live').waitFor()
  }
  const input = page.getByLabel('Your idea')
  const add = async (text: string, on = page): Promise<void> => {
    await on.getByLabel('Your idea').fill(text)
    await on.keyboard.press('Enter')
  }
  const expectCards = (...cards: string[]) =>
    expect.poll(() => page.locator('li').allTextContents(), PATIENCE).toEqual(cards)

  // Another visitor's note moves the button, between the press and the release.
  await add('first')
  await page.getByText('♥ 0').hover()
  await page.mouse.down()
  await add('second', other)
  await expectCards('second♥ 0', 'first♥ 0')
  await page.mouse.up()
  await expectCards('second♥ 0', 'first♥ 1')

  // Vite reloads the page when its server is back.
  await made.kill()
  await add('while down')
  await page.getByText('♥ 1').click()
  await page.getByRole('button', { name: 'Waiting…' }).waitFor()
  expect(await input.inputValue()).toBe('while down')
  await Promise.all([
    page.waitForEvent('load'),
    start(`cd lossless && npm run dev -- --strictPort --port ${new URL(address).port}`).prints(ADDRESS),
  ])
  await page.getByRole('button', { name: 'Add' }).waitFor()
  await expectCards('while down♥ 0', 'second♥ 0', 'first♥ 2')
  expect(await input.inputValue()).toBe('')

  const board = read('lossless/board.ts').replace(/(?<=MAX_NOTES = )\d+/, '3')
  writeFileSync(join(folder, 'lossless/board.ts'), board.replace('we build', 'we keep'))
  await page.getByText('What shall we keep?').waitFor()
  await add('one too many')
  await page.getByRole('alert').getByText('The board is full.').waitFor()
  expect(await input.inputValue()).toBe('one too many')
  await expectCards('while down♥ 0', 'second♥ 0', 'first♥ 2')
})

test('after a failed installation, the files stay, and it says how to go on', LONG, async () => {
  const { code, printed } = await init('failed', { INSTALL: 'echo no network; exit 7' }).ended
  expect(code).toBe(1)
  for (const text of ['no network', 'exit code 7', 'failed\n  pnpm install\n'])
    expect(printed).toContain(text)
  expect(read('failed/README.md')).toContain('\npnpm test')
})

test('Ctrl-C ends an installation, and starts nothing', LONG, async () => {
  const made = init('stopped', {
    INSTALL: `exec node -e "console.log('fetching'); setInterval(() => {}, 1000)"`,
  })
  await made.prints(/fetching/)
  made.child.kill('SIGINT')
  expect(await made.ended).toEqual({ code: 130, printed: expect.stringContaining('  pnpm install\n') })
})

test('--no-install only writes, and --json prints nothing but JSON', LONG, async () => {
  const { printed } = await init('written --no-install --use yarn --json 2>/dev/null').ended
  expect(JSON.parse(printed)).toEqual({ folder: join(folder, 'written'), manager: 'yarn', installed: false })
  expect(read('written/yarn.lock')).toBe('')
  expect(read('written/Dockerfile')).toMatch(/^RUN npx .*yarn run build/m)
})
