// Follows docs/guide/tutorial.md: saves its files, types its commands, and votes in a browser. Its three machines are three
// folders, and its addresses are on loopback.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { chromium } from 'playwright-core'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CHROMIUM } from '../node/test-support/chromium.ts'
import { install, ROOT } from '../test/package/install.ts'

const TEXT = readFileSync(join(ROOT, 'docs/guide/tutorial.md'), 'utf8')
const BLOCKS = [...TEXT.matchAll(/^```\w+(?: file=(\S+))?\n(.*?)^```/gms)].map(([, file, code]) => ({
  file,
  code: code!,
}))
const PATIENCE = { timeout: 60_000, interval: 100 }
const ADDRESS = /http:\/\/127\.0\.0\.1:\d+/

function start(command: string, cwd: string) {
  const onLoopback = command.replaceAll(/0\.0\.0\.0:\d+/g, '127.0.0.1:0').replace('8080', '0')
  const env = { ...process.env, npm_config_offline: 'true' }
  const child = spawn('bash', ['-c', onLoopback], { cwd, env, detached: true })
  const ended = once(child, 'close')
  let printed = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      printed += text
    })
  return {
    address: () => vi.waitFor(() => ADDRESS.exec(printed)?.[0] ?? expect.fail(printed), PATIENCE),
    output: async () => ((await ended)[0] === 0 ? printed : expect.fail(`${command}: ${printed}`)),
    async kill() {
      if ((child.exitCode ?? child.signalCode) === null) process.kill(-child.pid!, 'SIGKILL')
      await ended
    },
  }
}

test.skipIf(CHROMIUM === undefined)(
  'the tutorial leads to a poll that outlives its machines',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'tutorial-'))
    onTestFinished(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
    const commands = BLOCKS.flatMap(({ file, code }) => (file ? [] : code.trim().split('\n')))
    const next = (words: string): string => {
      expect(commands[0]).toContain(words)
      return commands.shift()!
    }
    const run = (command: string) => start(command, folder).output()

    await run(next('npm init'))
    await run(next('npm pkg'))
    // Tests have no registry, so the packages are our own copies.
    const installed = await install(folder, ROOT, next('npm install').split(' ').slice(3))
    const bin = join(folder, 'node_modules/.bin')
    mkdirSync(bin)
    symlinkSync(join(installed, 'bin/mesh.mjs'), join(bin, 'actor-mesh'))
    for (const tool of ['vite', 'tsc']) symlinkSync(join(ROOT, 'node_modules/.bin', tool), join(bin, tool))
    for (const { file, code } of BLOCKS) if (file) writeFileSync(join(folder, file), code)
    await run('npx tsc --noEmit --strict --skipLibCheck --module preserve --types node *.ts')
    const script = next('try.ts')
    expect(await run(script)).toContain('soup: 1')
    expect(await run(script)).toContain('soup: 2')
    expect(await run(next('--test'))).toContain('pass 1')
    await run(next('vite build'))

    const browser = await chromium.launch({ executablePath: CHROMIUM!, args: ['--no-sandbox'] })
    onTestFinished(() => browser.close())
    const page = await browser.newPage()
    page.setDefaultTimeout(PATIENCE.timeout)
    const vote = async (name: string, result: string): Promise<void> => {
      await page.getByRole('button', { name }).click()
      await page.getByText(result).waitFor()
    }

    const up = await run(next('testnet up'))
    try {
      await page.goto(ADDRESS.exec(up)![0])
      await vote('soup', 'soup: 1')
      const host = /running +peer-(\d)/.exec(await run(next('mesh actors')))![1]!
      await run(next('testnet kill').replace('1', host))
      await vote('pizza', 'pizza: 1')
    } finally {
      await run('npx actor-mesh testnet down')
    }
    next('npx actor-mesh testnet down')

    const first = start(next('mesh node'), folder)
    onTestFinished(first.kill)
    await page.goto(await first.address())
    await vote('salad', 'salad: 1')
    const invite = /mesh2-\S+/.exec(await run(next('mesh members invite')))![0]
    const joining = next('MESH_INVITE').replace('mesh2-…', invite)
    const others = ['second', 'third'].map((name) => {
      for (const file of ['dist', 'poll.ts', 'server.ts'])
        cpSync(join(folder, file), join(folder, name, file), { recursive: true })
      const peer = start(joining, join(folder, name))
      onTestFinished(peer.kill)
      return peer.address()
    })
    const [second] = await Promise.all(others)
    await run(next('mesh wait'))
    await first.kill()
    await page.goto(second!)
    await vote('salad', 'salad: 2')
    expect(commands).toEqual([])

    writeFileSync(join(folder, 'second/dist/.env'), 'hidden')
    for (const path of ['/.env', '/%2eenv', '/..%2fserver.ts', '/assets', '/%'])
      expect((await fetch(second + path)).status, path).toBe(404)
  },
  300_000,
)
