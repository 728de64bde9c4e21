// The package as users get it: from its tarball, in a project that has nothing else. test/package/ tries it with other tools.

import { execFile } from 'node:child_process'
import {
  chownSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { install } from '../build/install.ts'
import { manifestOf, ROOT } from '../build/project.ts'
import { ENTRIES } from '../node/entries.ts'
import { PLATFORM } from '../node/platform/system.ts'

const app = realpathSync(mkdtempSync(join(tmpdir(), 'package-')))
let installed = ''

const ACTORS = `import { Actor, MeshError } from 'actor-mesh'
export class Notes extends Actor {
  state = { all: [] }
  add(text) { this.state.all.push(text) }
  all() { return this.state.all }
}
export class Apart extends Actor {
  static options = { isolation: { worker: import.meta.url } }
  async where() { return (await import('node:worker_threads')).isMainThread ? 'main' : 'worker' }
  async ask() { return this.context.actor(Notes, 'a').nothing().catch((error) => error instanceof MeshError) }
}`

beforeAll(async () => {
  installed = await install(app, ROOT, ['@types/node', '@opentelemetry/api'])
  writeFileSync(join(app, 'package.json'), '{ "type": "module" }')
  writeFileSync(join(app, 'actors.js'), ACTORS)
})
afterAll(() => rmSync(app, { recursive: true, force: true }))

function node(...args: readonly string[]): Promise<{ code: unknown; out: string; err: string }> {
  const env = { ...process.env, NODE_OPTIONS: '' }
  return new Promise((resolve) => {
    execFile(process.execPath, args, { cwd: app, env, timeout: 55_000 }, (error, out, err) =>
      resolve({ code: error ? (error.code ?? error.signal) : 0, out, err }),
    )
  })
}

/** Resolves with what the program has printed as JSON. */
async function printedBy(program: string): Promise<unknown> {
  writeFileSync(join(app, 'program.js'), program)
  const { code, out, err } = await node('program.js')
  expect({ code, err }).toEqual({ code: 0, err: '' })
  return JSON.parse(out)
}

test('an actor outlives kill -9 of its host, and another one runs in a worker', async () => {
  const texts = ['', 'short', 'größer als sechzehn Bytes 🙂', `\ufeff${'x'.repeat(100)}`]
  const printed = await printedBy(`import { createTestnet, isWhole } from 'actor-mesh/testnet'
    const net = await createTestnet(3, { actors: import.meta.resolve('./actors.js') })
    try {
      await net.waitUntil('three copies', (views) => views.every(({ seen }) => isWhole(seen)))
      for (const text of ${JSON.stringify(texts)}) await net.call(0, 'Notes', 'a', 'add', [text])
      const host = net.hostOf(await net.views(), 'Notes', 'a')
      await net.kill(host)
      const call = (...what) => net.call((host + 1) % 3, ...what)
      console.log(JSON.stringify([await call('Notes', 'a', 'all'), await call('Apart', 'a', 'where'), await call('Apart', 'a', 'ask')]))
    } finally {
      await net.end()
    }`)
  expect(printed).toEqual([texts, 'worker', true])
})

test('all entries share their classes, and a node finds its web page', async () => {
  const printed = await printedBy(`import { createRequire } from 'node:module'
    import { Actor, createNode, MeshError } from 'actor-mesh'
    import { instrument } from 'actor-mesh/otel'
    import { DEMO_ACTORS } from 'actor-mesh/testnet'
    const { Counter } = await import(DEMO_ACTORS)
    const node = await createNode({ dataDir: 'data', actors: { Counter }, dashboard: true })
    instrument()()
    const error = await node.actor(Counter, 'a').fail('no').catch((error) => error)
    const files = ['', 'main.js', 'lib/hooks.js', 'lib/uplot.css']
    console.log(JSON.stringify({
      required: createRequire(import.meta.url)('actor-mesh').Actor === Actor,
      error: [error instanceof MeshError, error.constructor.name],
      page: await Promise.all(files.map(async (file) => (await fetch(node.dashboard + file)).status)),
    }))
    await node.close()`)
  expect(printed).toEqual({ required: true, error: [true, 'ActorError'], page: [200, 200, 200, 200] })
})

test.each([
  ['a module of actors', ['actors.js'], 0, 40],
  ['mesh status', ['node_modules/actor-mesh/bin/mesh.mjs', 'status'], 3, 70],
])('%s loads little code, and no addon', async (_what, args, exitCode, mostKiB) => {
  const spy = `import { registerHooks } from 'node:module'
    registerHooks({ load: (url, context, next) => (console.log(url), next(url, context)) })`
  const { code, out } = await node('--import', `data:text/javascript,${encodeURIComponent(spy)}`, ...args)
  expect(code).toBe(exitCode)
  const files = out.split('\n').flatMap((line) => (line.startsWith('file:') ? [new URL(line)] : []))
  expect(files.filter(({ pathname }) => !pathname.startsWith(app))).toEqual([])
  const kiB = files.reduce((sum, file) => sum + statSync(file).size / 1024, 0)
  expect(kiB).toBeGreaterThan(10)
  expect(kiB, files.join('\n')).toBeLessThan(mostKiB)
})

const textOf = (file: string): string => readFileSync(join(installed, 'dist', file), 'utf8')
const builtFiles = (): readonly string[] =>
  readdirSync(join(installed, 'dist')).filter((name) => name.endsWith('.js'))

/** A file of dist/, with its static imports and the scripts that they evaluate. */
function loadedWith(file: string): readonly string[] {
  const files = new Set([file])
  for (const each of files)
    for (const [, next] of textOf(each).matchAll(/(?:^(?:im|ex)port .*|evaluate\$\(new URL\()"\.\/(.+?)"/gm))
      files.add(next!)
  return [...files]
}

const filesOfNode = () => loadedWith(builtFiles().find((name) => name.startsWith('create-node-'))!)

test('a node loads few files, and no part of the command line', () => {
  const files = filesOfNode()
  expect(files.length).toBeGreaterThan(5)
  expect(files.length).toBeLessThan(16)
  expect(files.filter((file) => /^\/\/ (cli|testnet)\//m.test(textOf(file)))).toEqual([])
})

test('of all entries and commands, only the process of a testnet peer loads libp2p before it needs it', () => {
  const isCommand = (file: string): boolean => /^\/\/ cli\//m.test(textOf(file))
  const programs = [...Object.keys(ENTRIES).map((name) => `${name}.js`), ...builtFiles().filter(isCommand)]
  const heavy = builtFiles().filter((file) => textOf(file).includes('\n// node_modules/libp2p/'))
  expect(programs.filter((program) => loadedWith(program).some((file) => heavy.includes(file)))).toEqual([
    'peer-process.js',
  ])
})

test('a node does not keep its own `connect` of node:net, which would get around the cut links of a testnet', () => {
  const keeps = /^const \{.*\b(connect|createConnection)\b.*getBuiltinModule\("(node:)?net"\)/m
  expect(filesOfNode().filter((file) => keeps.test(textOf(file)))).toEqual([])
})

test('a node calls no function of libsodium that the build has left out', () => {
  const code = filesOfNode().map(textOf).join('')
  const leftOut = [...code.matchAll(/^\texports\.(\w+) = void 0;$/gm)].map(([, name]) => name!)
  const called = [...code.matchAll(/sodium\w*\.(\w+)\(/g)].map(([, name]) => name!)
  expect(leftOut).toContain('crypto_pwhash')
  expect(called).toEqual(expect.arrayContaining(['crypto_scalarmult', 'crypto_sign_detached']))
  expect(called.filter((name) => leftOut.includes(name))).toEqual([])
})

test('a node loads no module of Node.js that only unused parts of its libraries need', async () => {
  const loaded = await printedBy(`import { createNode } from 'actor-mesh'
    const node = await createNode({ dataDir: 'few-modules' })
    console.log(JSON.stringify(process.moduleLoadList.map((line) => line.split(' ').at(-1))))
    await node.close()`)
  expect(loaded).toContain('net')
  for (const name of ['assert', 'internal/crypto/webcrypto', 'worker_threads'])
    expect(loaded).not.toContain(name)
})

test('the scripts are ASCII, because they are read as Latin-1', () => {
  const scripts = builtFiles().filter((name) => name.includes('-script-'))
  expect(scripts.map((name) => /\P{ASCII}/u.test(textOf(name)))).toEqual([false, false, false])
})

test('the founder of a testnet saves its compiled code at once for the others, and more of it later', async () => {
  rmSync(join(installed, 'dist/compiled'), { recursive: true, force: true })
  const printed = await printedBy(`import { readdirSync, statSync } from 'node:fs'
    import { createTestnet } from 'actor-mesh/testnet'
    const folder = 'node_modules/actor-mesh/dist/compiled/'
    const sizes = () => readdirSync(folder).map((name) => statSync(folder + name, { throwIfNoEntry: false })?.size ?? 0)
    const bytes = () => sizes().reduce((sum, size) => sum + size, 0)
    let files, atOnce
    const peer = (index) => {
      if (index === 1) [files, atOnce] = [sizes().length, bytes()]
      return {}
    }
    const net = await createTestnet(2, { peer })
    try {
      await net.waitUntil('more code is saved', () => bytes() > atOnce)
      console.log(files)
    } finally {
      await net.end()
    }`)
  expect(printed).toBe(3)
})

test('a start uses the compiled code of an earlier one, unless that is damaged or of another source', async () => {
  const copy = join(app, 'node_modules/cached-copy')
  const compiled = join(copy, 'dist/compiled')
  cpSync(installed, copy, { recursive: true, filter: (path) => basename(path) !== 'compiled' })
  const start = () =>
    printedBy(`import { createNode } from 'cached-copy'
      const node = await createNode({ dataDir: 'cached' })
      console.log(JSON.stringify(await createNode({ dataDir: 'cached' }).catch(({ message }) => message)))
      await node.close()`)
  const saved = () => readdirSync(compiled).map((name) => statSync(join(compiled, name)).mtimeMs)
  /** How many files of the cache a start writes again. */
  const replacedByStart = async (): Promise<number> => {
    const before = saved()
    await start()
    return saved().filter((file, n) => file !== before[n]).length
  }
  const message = (await start()) as string
  expect(saved()).toHaveLength(3)
  expect(await replacedByStart()).toBe(0)

  const file = join(compiled, readdirSync(compiled)[0]!)
  writeFileSync(file, readFileSync(file).fill(7, 50_000, 60_000))
  expect(await replacedByStart()).toBe(1)

  const other = join(copy, 'other')
  writeFileSync(other, 'stays')
  rmSync(file)
  symlinkSync(other, file)
  expect(await replacedByStart()).toBe(1)
  expect(readFileSync(other, 'utf8')).toBe('stays')

  expect(message).toContain('in use')
  for (const name of builtFiles().filter((each) => each.includes('-script-')))
    writeFileSync(join(copy, 'dist', name), textOf(name).replaceAll(' in use', ' IN USE'))
  expect(await start()).toContain('IN USE')

  rmSync(compiled, { recursive: true })
  if (process.geteuid?.() === 0) {
    chownSync(join(copy, 'dist'), 1000, 1000)
    await start()
    expect(existsSync(compiled), 'files that the owner of the package could not remove').toBe(false)
    chownSync(join(copy, 'dist'), 0, 0)
  }
  writeFileSync(compiled, 'nothing can be written here')
  await start()
})

test('the types of all exports are complete', async () => {
  const names = Object.keys(manifestOf(installed).exports).filter((name) => name !== './package.json')
  const lines = names.map((name, i) => `export * as entry${i} from '${join('actor-mesh', name)}'`)
  writeFileSync(join(app, 'types.ts'), lines.join('\n'))
  const options = '--noEmit --strict --skipLibCheck false --module nodenext --types node'.split(' ')
  const compiler = join(ROOT, 'node_modules/typescript/bin/tsc')
  expect(await node(compiler, ...options, 'types.ts')).toEqual({ code: 0, out: '', err: '' })
})

test('it has every entry, and the licences of the bundled packages', () => {
  expect(Object.keys(ENTRIES).filter((name) => !existsSync(join(installed, `dist/${name}.js`)))).toEqual([])
  const licences = readFileSync(join(installed, 'dist/THIRD-PARTY-LICENCES.txt'), 'utf8')
  for (const name of ['libp2p', 'hypercore', 'uplot'])
    expect(licences).toContain(`\n${name}@${manifestOf(join(ROOT, 'node_modules', name)).version}, `)
  expect(licences).toContain('TERMS AND CONDITIONS FOR USE, REPRODUCTION, AND DISTRIBUTION')
})

test('users install no other package, and have no script to review', () => {
  const manifest = manifestOf(ROOT)
  expect(Object.keys(manifest).filter((key) => /^(optional|bundled?)?dependencies$/i.test(key))).toEqual([])
  // npm asks about `prepare`, too, if the package comes from a file. `npm ci` in a clone builds by `postprepare`.
  expect(Object.keys(manifest.scripts).filter((name) => /^((pre|post)?install|prepare)$/.test(name))).toEqual(
    [],
  )
})

test('the binaries are those of the tested addons', () => {
  const folder = join(installed, 'dist/prebuilds', PLATFORM)
  expect(readdirSync(folder)).toContain('rocksdb-native.node')
  for (const file of readdirSync(folder)) {
    const tested = join(ROOT, 'node_modules', basename(file, '.node'), 'prebuilds', PLATFORM, file)
    expect(readFileSync(join(folder, file)).equals(readFileSync(tested)), file).toBe(true)
  }
})

test('a second copy in the process refuses classes of the first, and says what its own binaries lack', async () => {
  const copy = join(app, 'node_modules/second-copy')
  cpSync(installed, copy, { recursive: true })
  const program = `import { createNode } from 'second-copy'
    import { Notes } from './actors.js'
    const { code, message } = await createNode({ dataDir: 'second', actors: { Notes } }).catch((error) => error)
    console.log(JSON.stringify({ code, message }))`
  expect(await printedBy(program)).toEqual({
    code: 'BAD_INPUT',
    message: expect.stringContaining(`which lies in ${installed}/; this one lies in ${copy}/`),
  })
  renameSync(join(copy, 'dist/prebuilds', PLATFORM), join(copy, 'dist/prebuilds/other'))
  expect(await printedBy(program)).toEqual({
    code: 'UNSUPPORTED_PLATFORM',
    message: expect.stringContaining(`no binaries for ${PLATFORM}, only for other`),
  })
})
