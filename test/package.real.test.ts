// The package as users get it: from its tarball, in a project that has nothing else. test/package/ tries it with other tools.

import { execFile } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, isAbsolute, join } from 'node:path'
import { build } from 'rolldown'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { CLIENT_PACKAGE, writeClientPackage } from '../build/client-package.ts'
import { ENTRIES, SUBPATHS } from '../node/entries.ts'
import { ADAPTERS, FRONT_END } from './package/apps.ts'
import { install, link, manifestOf, ROOT } from './package/install.ts'
import { publicApi } from './public-api.ts'

const app = realpathSync(mkdtempSync(join(tmpdir(), 'package-')))
let installed = ''

const TSC = join(ROOT, 'node_modules/typescript/bin/tsc')

const ACTORS = `import { Actor, MeshError } from 'actor-mesh'
export class Notes extends Actor {
  state = { all: [] }
  add(text) { this.state.all.push(text) }
  all() { return this.state.all }
}
export class Apart extends Actor {
  static options = { isolation: { worker: import.meta.url } }
  async where() { return (await import('node:worker_threads')).isMainThread ? 'main' : 'worker' }
  async ask() { return this.context.actor(Notes, 'a').nothing().catch((error) => error instanceof MeshError && error.code === 'UNKNOWN_METHOD') }
}`

/** In a chunk, a second `require` is renamed to `require$1`. */
const IMPORTED_PACKAGE =
  /(?:^(?:im|ex)port .*?from |\b(?:await import|require(?:\$\d+)?|createRequire\(import\.meta\.resolve)\()['"]((?:@[\w-]+\/)?[\w-]+)(?![\w:-])/gm
const IMPORTED_FILE = /(?:^(?:im|ex)port (?:.*? from )?|\bimport\()"(\.[^"]+\.js)"/gm

beforeAll(async () => {
  installed = await install(app, ROOT, [
    '@types/node',
    '@better-auth/core',
    '@langchain/core',
    '@langchain/langgraph-checkpoint',
    '@opentelemetry/api',
  ])
  writeFileSync(join(app, 'package.json'), '{ "type": "module" }')
  writeFileSync(join(app, 'actors.js'), ACTORS)
})
afterAll(() => rmSync(app, { recursive: true, force: true }))

const node = (...args: readonly string[]) => runIn(app, process.execPath, ...args)

function runIn(
  cwd: string,
  program: string,
  ...args: readonly string[]
): Promise<{ code: unknown; out: string; err: string }> {
  return new Promise((resolve) => {
    execFile(program, args, { cwd, timeout: 55_000 }, (error, out, err) =>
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
      const host = await net.hostOf('Notes', 'a')
      await net.kill(host)
      const call = (...what) => net.call((host + 1) % 3, ...what)
      console.log(JSON.stringify([await call('Notes', 'a', 'all'), await call('Apart', 'a', 'where'), await call('Apart', 'a', 'ask')]))
    } finally {
      await net.close()
    }`)
  expect(printed).toEqual([texts, 'worker', true])
})

test('all entries share their classes, and a node finds its web page', async () => {
  const printed = await printedBy(`import { createRequire } from 'node:module'
    import { Actor, ActorError, createNode } from 'actor-mesh'
    import { instrument } from 'actor-mesh/otel'
    const { Counter } = await import(new URL('demo/actors.js', import.meta.resolve('actor-mesh/testnet')))
    const node = await createNode({ dataDir: 'data', actors: { Counter }, dashboard: true })
    instrument()()
    const error = await node.actor(Counter, 'a').fail('no').catch((error) => error)
    const files = ['', 'main.js', 'lib/hooks.js', 'lib/uplot.css']
    console.log(JSON.stringify({
      required: createRequire(import.meta.url)('actor-mesh').Actor === Actor,
      error: [error instanceof ActorError, error.constructor.name],
      page: await Promise.all(files.map(async (file) => (await fetch(node.dashboard + file)).status)),
    }))
    await node.leave()`)
  expect(printed).toEqual({ required: true, error: [true, 'ActorError'], page: [200, 200, 200, 200] })
})

/** The URLs of the files that a program loads, and its exit code. */
async function filesLoadedBy(
  ...args: readonly string[]
): Promise<{ code: unknown; files: readonly string[] }> {
  const spy = `import { registerHooks } from 'node:module'
    registerHooks({ load: (url, context, next) => (console.log(url), next(url, context)) })`
  const { code, out } = await node('--import', `data:text/javascript,${encodeURIComponent(spy)}`, ...args)
  return { code, files: out.match(/^file:.*/gm) ?? [] }
}

/** The packages from which a program loads files, and its exit code. */
async function loadedBy(...args: readonly string[]): Promise<{ code: unknown; packages: readonly string[] }> {
  const { code, files } = await filesLoadedBy(...args)
  const names = files.flatMap((url) => /.*node_modules.((?:@[\w-]+.)?[\w.-]+)/.exec(url)?.[1] ?? [])
  return { code, packages: [...new Set(names)].sort() }
}

test('a peer alone loads few files of the package', async () => {
  const program = `import { createNode } from 'actor-mesh'
    await (await createNode({ dataDir: 'few-files' })).leave()`
  const { code, files } = await filesLoadedBy('--input-type=module', '-e', program)
  expect(code).toBe(0)
  expect(files.filter((url) => url.includes('/actor-mesh/dist/')).length).toBeLessThan(170)
})

test('a peer alone does not make Node.js load undici', async () => {
  const printed = await printedBy(`import { createNode } from 'actor-mesh'
    const hasUndici = () => process.moduleLoadList.some((name) => name.includes('undici'))
    await (await createNode({ dataDir: 'no-undici' })).leave()
    const afterPeer = hasUndici()
    new Headers()
    console.log(JSON.stringify({ afterPeer, afterHeaders: hasUndici() }))`)
  expect(printed).toEqual({ afterPeer: false, afterHeaders: true })
})

// In a worker, the loader of apps replaces the main entry. And a chunk would wait for ever for an entry that awaits it.
test('no file of the package imports an entry', () => {
  const imported = readdirSync(join(installed, 'dist'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.js'))
    .map((file) => join(installed, 'dist', file))
    .flatMap((file) =>
      [...readFileSync(file, 'utf8').matchAll(IMPORTED_FILE)].map(([, path]) =>
        dirname(join(file, '..', path!)),
      ),
    )
  expect(new Set(imported)).toEqual(new Set([join(installed, 'dist/chunks')]))
})

test.each(['client', 'react'] as const)('actor-mesh/%s needs nothing of Node.js', async (entry) => {
  const { output } = await build({
    input: join(installed, 'dist', ENTRIES[entry].replace(/ts$/, 'js')),
    external: (id) => !id.startsWith('.') && !isAbsolute(id),
    write: false,
  })
  expect(output[0].imports.filter((id) => /^(node:|#)/.test(id))).toEqual([])
})

test('a Node that is too old is refused before any other code of the package runs', () => {
  for (const entry of ['index', 'http', 'server', 'testnet'] as const) {
    const code = readFileSync(join(installed, 'dist', ENTRIES[entry].replace(/ts$/, 'js')), 'utf8')
    expect(code, entry).toMatch(/^import ['"]#node-version['"]/)
  }
})

const MESH = 'node_modules/actor-mesh/bin/mesh.mjs'
const isHeavy = (name: string): boolean => /libp2p|hypercore|corestore|-native$/.test(name)

test('a module of actors loads no other package', async () => {
  expect(await loadedBy('actors.js')).toEqual({ code: 0, packages: ['actor-mesh'] })
})

test('a peer alone, with the gateway’s code, loads only the dependencies that it uses [libp2p-on-first-contact]', async () => {
  writeFileSync(
    join(app, 'alone.js'),
    `import { createNode } from 'actor-mesh'
    import 'actor-mesh/http'
    import { Notes } from './actors.js'
    for (const start of ['founding', 'return']) {
      const node = await createNode({ dataDir: 'alone', actors: { Notes } })
      await node.actor(Notes, 'a').add(start)
      await node.leave()
    }`,
  )
  const { code, packages } = await loadedBy('alone.js')
  expect(code).toBe(0)
  expect(packages.filter((name) => manifestOf(installed).dependencies?.[name])).toEqual([
    '@exodus/bytes', // reads mesh.secret
    '@libp2p/crypto',
    '@libp2p/interface',
    '@multiformats/multiaddr',
    'corestore',
    'devalue',
    'fd-lock',
    'hypercore',
    'hypercore-storage',
    'it-pipe',
    'limiter',
    'rocksdb-native',
    'sodium-native',
  ])
})

test('a bundler that follows the main entry asks for no optional package', async () => {
  const { output } = await build({
    input: join(installed, 'dist/node/index.js'),
    external: (id) => !id.startsWith('.') && !isAbsolute(id),
    write: false,
  })
  const imported = output.flatMap((file) =>
    file.type === 'chunk'
      ? [...file.code.matchAll(/(?:\bfrom |\bimport\()"(.+?)"/g)].map(([, id]) => id!)
      : [],
  )
  expect(imported).toContain('libp2p') // which is loaded lazily, too
  expect(imported.filter((id) => id in manifestOf(installed).peerDependencies!)).toEqual([])
})

test('a command loads libp2p and hypercore only when it runs a peer', async () => {
  // The help imports every command.
  for (const [command, exitCode] of [
    ['status', 3],
    ['help', 0],
  ] as const) {
    const { code, packages } = await loadedBy(MESH, command)
    expect([code, packages.filter(isHeavy)], command).toEqual([exitCode, []])
  }
  const { packages } = await loadedBy(MESH, 'node', '--join', '127.0.0.1:1') // ends, because it has no secret
  expect(packages).toEqual(expect.arrayContaining(['hypercore']))
  expect(packages).not.toContain('@libp2p/websockets')
})

test('it declares the packages that it imports, and no others', () => {
  const imported = readdirSync(installed, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.js'))
    .flatMap((file) => [...readFileSync(join(installed, file), 'utf8').matchAll(IMPORTED_PACKAGE)])
    .map(([, name]) => name!)
  const { dependencies, peerDependencies } = manifestOf(installed)
  // Of two we use only types; libp2p's also decides the version that its parts share.
  // hypercore-storage and @libp2p/utils are listed only to pin them.
  expect(
    new Set([
      ...imported,
      '@libp2p/interface',
      '@standard-schema/spec',
      'hypercore-storage',
      '@libp2p/utils',
    ]),
  ).toEqual(new Set(Object.keys({ ...dependencies, ...peerDependencies })))
})

test('without the AWS SDK, a bucket is refused with the command to install it, before anything is written', async () => {
  const printed = await printedBy(`import { createNode, verifyArchive } from 'actor-mesh'
    const tries = [createNode({ dataDir: 'no-sdk', archive: 's3://bucket/shop' }), verifyArchive('s3://bucket/shop')]
    console.log(JSON.stringify(await Promise.all(tries.map((each) => each.catch(({ code, message }) => ({ code, message }))))))`)
  const refusal = { code: 'BAD_INPUT', message: expect.stringContaining('npm install @aws-sdk/client-s3') }
  expect(printed).toEqual([refusal, refusal])
  expect(existsSync(join(app, 'no-sdk'))).toBe(false)
})

test('without the tracer, a standalone build of Next.js fails with the command to install it', async () => {
  const printed = await printedBy(`import { withMesh } from 'actor-mesh/next'
    const build = (config) => withMesh(config, 'actors.js').compiler.runAfterProductionCompile({ distDir: '.next' })
    await build({})
    console.log(JSON.stringify(await build({ output: 'standalone' }).catch((error) => error.message)))`)
  expect(printed).toContain('npm install @vercel/nft')
})

async function compile(source: string, options: string): Promise<unknown> {
  writeFileSync(join(app, 'types.ts'), source)
  const strict = `--noEmit --strict --skipLibCheck false --module nodenext ${options}`
  return node(TSC, ...strict.split(' '), 'types.ts')
}

test('the types of all exports are complete', async () => {
  const names = Object.keys(manifestOf(installed).exports).filter((name) => name !== './package.json')
  const lines = names.map((name, i) => `export * as entry${i} from '${join('actor-mesh', name)}'`)
  // The types of Better Auth name a module of Bun.
  writeFileSync(join(app, 'bun.d.ts'), "declare module 'bun:sqlite' { export class Database {} }")
  lines.unshift('/// <reference path="./bun.d.ts" />')
  lines.push(ADAPTERS)
  expect(await compile(lines.join('\n'), '--types node')).toEqual({ code: 0, out: '', err: '' })
})

test('the compiler names common mistakes in words that a person can read', async () => {
  const program = `import { Actor, createNode, MeshError } from 'actor-mesh'
    class Typo extends Actor {
      static readonly options = { methods: { veiw: { read: true } } }
      view() {}
    }
    class Order extends Actor {
      pay(cents: number) { return cents }
      status() { return 'open' }
    }
    await createNode({ dataDir: '.', actors: { Typo } })
    const order = (await createNode({ dataDir: '.', actors: { Order } })).actor(Order, 'a')
    await order.status() satisfies string
    await order.pay('5')
    await order.pai(5)
    declare const error: MeshError
    if (error.code === 'NOT_FUOND') {}`
  const { out } = (await compile(program, '--types node')) as { readonly out: string }
  expect(out.split('\n').filter((line) => line.startsWith('types.ts'))).toEqual([
    expect.stringContaining('options.methods names veiw, which is not a method'),
    expect.stringContaining("Argument of type 'string' is not assignable to parameter of type 'number'"),
    expect.stringContaining("Property 'pai' does not exist on type 'RefOf<typeof Order>'"),
    expect.stringContaining(`and '"NOT_FUOND"' have no overlap`),
  ])
})

test('the types of a test mesh need neither those of Node.js nor a new target', async () => {
  expect(await compile("import 'actor-mesh/test'", '--target es2022')).toEqual({ code: 0, out: '', err: '' })
})

test('the public API changes only on purpose', async () => {
  const exported = JSON.stringify(manifestOf(installed).exports).matchAll(/dist\/([\w/-]+)\/index\.js/g)
  const entries = [...exported].map(([, folder]) => folder!)
  await expect(await publicApi(join(installed, 'dist'), entries)).toMatchFileSnapshot('./public-api.txt')
})

test('it has every entry, and the documents for its users', () => {
  const entries = Object.values(ENTRIES).map((path) => `dist/${path.replace(/ts$/, 'js')}`)
  const reference = ['api', 'cli', 'options-and-errors', 'stored-data'].map(
    (page) => `docs/reference/${page}.md`,
  )
  const files = [...entries, ...reference, 'docs/guide', 'docs/operating', 'docs/guarantees.md']
  expect(files.filter((file) => !existsSync(join(installed, file)))).toEqual([])
  expect(existsSync(join(installed, CLIENT_PACKAGE))).toBe(false)
})

test('the loader of apps knows each subpath that it exports', () => {
  const known = ['.', './package.json', ...Object.keys(SUBPATHS).map((name) => `./${name}`)]
  expect(Object.keys(manifestOf(installed).exports).sort()).toEqual(known.sort())
})

test('its documents link only to files that it has, and its examples import only such files', () => {
  const LINK_OR_IMPORT = /\]\((?![a-z]+:)([^)#\s]+)|^import .* from '(\.\/.+)'/gm
  // README.md is the front page of the repository, and npm packs it unasked.
  const files = readdirSync(installed, { recursive: true, encoding: 'utf8' }).filter(
    (file) => /\.(md|txt)$|^examples.+\.ts$/.test(file) && file !== 'README.md',
  )
  const links = files.flatMap((file) =>
    [...readFileSync(join(installed, file), 'utf8').matchAll(LINK_OR_IMPORT)]
      .map(([, link, imported]) => (file.endsWith('.ts') ? imported : link))
      .filter((target) => target !== undefined)
      .map((target) => ({ file, target: join(dirname(file), target) })),
  )
  expect(links).toContainEqual({ file: 'llms.txt', target: 'docs/guide/how-it-works.md' })
  expect(
    links.filter(({ target }) => !existsSync(join(installed, target))),
    'Add a small file to "files" of package.json, or name its path in the repository without a link',
  ).toEqual([])
})

test('it has no script for users to review', () => {
  const manifest = manifestOf(ROOT)
  // npm asks about `prepare`, too, if the package comes from a file. `npm ci` in a clone builds by `postprepare`.
  expect(Object.keys(manifest.scripts).filter((name) => /^((pre|post)?install|prepare)$/.test(name))).toEqual(
    [],
  )
})

test.each([
  ['has no binary for', 'MODULE_NOT_FOUND'],
  ['does not load: libatomic.so.1 is missing. Run: apt-get', 'ERR_DLOPEN_FAILED'],
])('createNode says that an addon %s', async (says, code) => {
  const printed = await printedBy(`import { createNode } from 'actor-mesh'
    process.dlopen = () => { throw Object.assign(new Error('libatomic.so.1 is missing'), { code: '${code}' }) }
    const { code, message } = await createNode({ dataDir: 'no-addon' }).catch((error) => error)
    console.log(JSON.stringify({ code, message }))`)
  expect(printed).toEqual({ code: 'UNSUPPORTED_PLATFORM', message: expect.stringContaining(says) })
})

test('a second copy in the process refuses classes of the first', async () => {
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
})

describe('actor-mesh-client', () => {
  // Below `app`, the front end would find actor-mesh and the types of Node.js.
  const front = realpathSync(mkdtempSync(join(tmpdir(), 'front-end-')))
  const client = join(front, 'node_modules/actor-mesh-client')
  const inFront = (...args: readonly string[]) => runIn(front, process.execPath, ...args)
  const SILENT = { code: 0, out: '', err: '' }

  beforeAll(async () => {
    await writeClientPackage(ROOT, join(installed, 'dist'), client)
    link(front, ROOT, [...Object.keys(manifestOf(client).dependencies!), 'react'])
    link(join(front, 'server'), ROOT, ['zod'])
    symlinkSync(installed, join(front, 'server/node_modules/actor-mesh'))
    for (const [path, text] of Object.entries({ ...FRONT_END, 'package.json': '{ "type": "module" }' }))
      writeFileSync(join(front, path), text)
  })
  afterAll(() => rmSync(front, { recursive: true, force: true }))

  test('needs two libraries, and React only for its hooks', () => {
    const { dependencies, peerDependencies, peerDependenciesMeta } = manifestOf(client)
    expect(Object.keys(dependencies!)).toEqual(['devalue', 'eventsource-parser'])
    expect(Object.keys(peerDependencies!)).toEqual(['react'])
    expect(peerDependenciesMeta).toEqual({ react: { optional: true } })
  })

  test('its types are complete without actor-mesh, Node.js and a new target', async () => {
    const options = '--noEmit --strict --skipLibCheck false --module nodenext --target es2020'
    expect(await inFront(TSC, ...options.split(' '), 'untyped.ts')).toEqual(SILENT)
  })

  test('its types follow those of a gateway, from the sources of the server or from its declarations', async () => {
    const tsc = (args: string) =>
      inFront(TSC, ...`--strict --skipLibCheck --module preserve ${args}`.split(' '))
    expect(await tsc('--noEmit typed.ts')).toEqual(SILENT)
    expect(await tsc('--declaration --emitDeclarationOnly --outDir server/types server/mesh.ts')).toEqual(
      SILENT,
    )
    writeFileSync(join(front, 'declared.ts'), FRONT_END['typed.ts'].replace('server/', 'server/types/'))
    expect(await tsc('--noEmit declared.ts')).toEqual(SILENT)
  })

  test('calls and watches an actor', async () => {
    expect(await inFront('call.mjs')).toEqual({ ...SILENT, out: 'count 1\n' })
  })
})
