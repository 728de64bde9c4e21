// The real program in its own process, for behaviour that cannot be seen otherwise.

import { execFile } from 'node:child_process'
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { tempDir } from './test-support/run-cli.ts'

const BIN = fileURLToPath(new URL('../bin/mesh.mjs', import.meta.url))

function mesh(
  argv: readonly string[],
  { cwd = process.cwd(), execArgv = [] as readonly string[], env = process.env } = {},
): Promise<{ readonly code: number; readonly out: string; readonly err: string }> {
  return new Promise((resolve) => {
    const child = execFile(process.execPath, [...execArgv, BIN, ...argv], { cwd, env }, (_error, out, err) =>
      resolve({ code: child.exitCode ?? -1, out, err }),
    )
  })
}

const pretend = `Object.defineProperty(process, 'versions', { value: { ...process.versions, node: '20.20.2' } })`
const ON_OLD_NODE = ['--import', `data:text/javascript,${encodeURIComponent(pretend)}`]

test('a Node that is too old prints one line and exits with 9', async () => {
  const result = await mesh(['testnet'], { execArgv: ON_OLD_NODE })
  expect(result).toEqual({
    code: 9,
    out: '',
    err: 'mesh: actor-mesh needs Node 26 or newer, this is 20.20.2: get it from https://nodejs.org\n',
  })
})

test.each([
  ['import', '../node/index.ts'],
  ['import', '../testnet/index.ts'],
  ['require', '../bin/require/index.cjs'],
])('a Node that is too old: %s(%j) says so before anything native is loaded', async (how, path) => {
  const module = JSON.stringify(fileURLToPath(new URL(path, import.meta.url)))
  const program = `process.dlopen = () => process.exit(5); ${how}(${module})`
  const ended = promisify(execFile)(process.execPath, [...ON_OLD_NODE, '-e', program])
  await expect(ended).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Error: actor-mesh needs Node 26 or newer, this is 20.20.2: get it from'),
  })
})

test('no compiled code is kept in the temporary directory, where other users could replace it', async () => {
  const TMPDIR = tempDir()
  const env = { ...process.env, NODE_COMPILE_CACHE: undefined, TMPDIR }
  const dir = ['--dir', join(tempDir(), 'net')]
  const up = await mesh(['testnet', 'up', '--peers', '1', ...dir], { env })
  await mesh(['testnet', 'down', ...dir], { env })
  expect(up.code).toBe(0)
  expect(readdirSync(TMPDIR)).toEqual([])
})

test.skipIf(process.platform === 'win32').each([
  ['bounds the young generation', '', [], ['--max-semi-space-size=8']],
  ['keeps the size in NODE_OPTIONS', '--max_semi_space_size=32', [], []],
  ['keeps the size on the command line', '', ['--max-semi-space-size=32'], ['--max-semi-space-size=32']],
  ['keeps other flags beside its own', '', ['--no-warnings'], ['--max-semi-space-size=8', '--no-warnings']],
  ['runs no preloaded module twice', '', ['--import', 'node:os'], ['--import', 'node:os']],
])('mesh node %s', async (_, NODE_OPTIONS, execArgv, expected) => {
  const cwd = tempDir()
  writeFileSync(
    join(cwd, 'app.mjs'),
    'console.log(JSON.stringify([process.ppid, process.execArgv])); process.exit()',
  )
  const env = { ...process.env, NODE_OPTIONS }
  const { out } = await mesh(['node', '--actors', 'app.mjs'], { cwd, execArgv, env })
  expect(out).toContain(JSON.stringify([process.pid, expected]))
})

// No function returns a flag of V8, but the tag of its compiled code depends on this one.
test.each([
  ['fixes the growth of the heap', [], 70],
  ['keeps a growth that was given', ['--heap-growing-percent=150'], 150],
])('[own-flag-wins] mesh node %s', async (_, execArgv, percent) => {
  const cwd = tempDir()
  writeFileSync(
    join(cwd, 'app.mjs'),
    `import { cachedDataVersionTag } from 'node:v8'
    import { Actor } from '${new URL('../node/index.ts', import.meta.url)}'
    export class Idle extends Actor {}
    process.on('exit', () => console.log('tag', cachedDataVersionTag()))`,
  )
  const command = [...execArgv, BIN, 'node', '--actors', 'app.mjs']
  const running = promisify(execFile)(process.execPath, command, { cwd })
  onTestFinished(() => void running.child.kill('SIGKILL'))
  await expect.poll(async () => (await mesh(['status'], { cwd })).code, { timeout: 60_000 }).toBe(0)
  running.child.kill('SIGTERM')
  const flags = [`--heap-growing-percent=${percent}`, '-p', 'v8.cachedDataVersionTag()']
  const expected = await promisify(execFile)(process.execPath, flags)
  expect((await running).stdout).toContain(`tag ${expected.stdout}`)
})

test('exit codes and output reach the shell', async () => {
  const nowhere = await mesh(['status', '--data-dir', join(tempDir(), 'none')])
  expect(nowhere).toMatchObject({ code: 3, out: '' })
  expect(nowhere.err).toMatch(/^mesh: no node is running in .+\n$/)
})

test('without network namespaces: exit 2, and a line that says what is missing', async () => {
  const { code, err } = await mesh(['chaos', '--netns'], { env: { ...process.env, PATH: '/nowhere' } })
  expect(err).toMatch(/^mesh: --netns: this machine cannot lose packets in network namespaces: .+\n$/)
  expect(code).toBe(2)
})

test.each([
  ['there-is-none.js', undefined, 'there is no file'],
  ['throws.js', "throw new Error('no database')", 'throws.js fails to load: Error: no database ('],
  ['syntax.js', 'export const = 1', 'syntax.js fails to load: SyntaxError: Unexpected token'],
  ['missing.js', "import './nowhere.js'", 'missing.js fails to load: Error: Cannot find module'],
  ['typo.ts', 'const a: = 1', 'typo.ts fails to load: SyntaxError'],
  ['none.js', 'export class Plain {}; export const n = 1', 'exports no class that extends Actor'],
])('the actors module %s: exit 8 and one line', async (file, source, says) => {
  const cwd = tempDir()
  writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }')
  if (source !== undefined) writeFileSync(join(cwd, file), source)
  const { code, err } = await mesh(['node', '--data-dir', cwd, '--actors', `./${file}`], { cwd })
  expect(err).toContain(says)
  expect({ code, lines: err.split('\n').length }).toEqual({ code: 8, lines: 2 })
})
