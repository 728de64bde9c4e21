// The programs that the setups run, as users would write them.

const TYPED = `class Counter extends Actor<{ count: number }> {
  override state = { count: 0 }
  increment(by = 1) {
    return (this.state.count += by)
  }
}`
const PLAIN = TYPED.replace('<{ count: number }>', '').replace('override ', '')

const START = "createNode({ dataDir: './data', actors: { Counter } })"
const COUNT = `${START}.then(async (node) => {
  console.log('count ' + (await node.actor(Counter, 'visits').increment()))
})`

const IMPORT = "import { Actor, createNode } from 'actor-mesh'"
const REQUIRE = "const { Actor, createNode } = require('actor-mesh')"

export const ESM = [IMPORT, PLAIN, COUNT].join('\n')
export const COMMON_JS = [REQUIRE, PLAIN, COUNT].join('\n')
/** Ends by itself, and leaves the data of other programs alone. */
export const ONCE = `${REQUIRE}\ncreateNode({ dataDir: './once' }).then((node) => node.leave())`
export const TYPESCRIPT = [IMPORT, TYPED, COUNT].join('\n')

/** For a bundler with both files as its entry points. */
export const BUNDLED_WORKER = {
  'counter.ts': `${IMPORT}\nexport ${TYPED}`.replace(
    '  override state',
    `  static readonly actorName = 'Counter'
  static readonly options = { isolation: { worker: import.meta.url } }
  override state`,
  ),
  'app.ts': [IMPORT, "import { Counter } from './counter.ts'", COUNT].join('\n'),
}

/** Uses the types of every entry but those in ADAPTERS. The last line is an error only if references have types. */
export const ALL_TYPES = `${TYPESCRIPT}
export type Entries = [typeof import('actor-mesh/test'), typeof import('actor-mesh/testnet'), typeof import('actor-mesh/http'), typeof import('actor-mesh/client'), typeof import('actor-mesh/react'), typeof import('actor-mesh/otel'), typeof import('actor-mesh/server'), typeof import('actor-mesh/next'), typeof import('actor-mesh/vite')]
// @ts-expect-error
export const wrong = (node: import('actor-mesh').MeshNode) => node.actor(Counter, 'a').increment('one')`

/** The entries that need another library. */
export const ADAPTERS = `import { createNode } from 'actor-mesh'
import { authActors, meshAdapter } from 'actor-mesh/better-auth'
import { langGraphActors, MeshSaver } from 'actor-mesh/langgraph'
createNode({ dataDir: './adapters', actors: { ...authActors, ...langGraphActors } }).then(async (node) => {
  await meshAdapter(node)({}).create({ model: 'user', data: { name: 'Ada', email: process.pid + '@example.com' } })
  await new MeshSaver(node).deleteThread('chat')
  await node.leave()
})
// @ts-expect-error
export const wrong = () => meshAdapter('node')`

/** An isolated class, the web page and a second process need the package's other files. */
export const EVERYTHING = {
  'actors.mjs': `${IMPORT}\nexport ${PLAIN}\nCounter.options = { isolation: { worker: import.meta.url } }`,
  'app.mjs': `${IMPORT}
import { get } from 'node:http'
import { createTestnet } from 'actor-mesh/testnet'
import { Counter } from './actors.mjs'
const net = await createTestnet(1, { actors: import.meta.resolve('./actors.mjs') })
await net.call(0, 'Counter', 'a', 'increment').finally(() => net.close())
const node = await createNode({ dataDir: './data', actors: { Counter }, dashboard: true })
const page = await new Promise((resolve) => get(node.dashboard + 'lib/preact.js', { agent: false }, resolve))
if (page.resume().statusCode !== 200) throw new Error('no web page')
console.log('count ' + (await node.actor(Counter, 'visits').increment()))`,
}

export const KILLED_HOST = {
  'actors.mjs': `${IMPORT}\nexport ${PLAIN}`,
  'app.mjs': `import assert from 'node:assert/strict'
import { createTestnet, isWhole } from 'actor-mesh/testnet'
const net = await createTestnet(3, { actors: import.meta.resolve('./actors.mjs') })
try {
  await net.waitUntil('three copies', (views) => views.every(({ seen }) => isWhole(seen)))
  await net.call(0, 'Counter', 'a', 'increment')
  const host = await net.hostOf('Counter', 'a')
  await net.kill(host)
  assert.equal(await net.call((host + 1) % 3, 'Counter', 'a', 'increment'), 2)
} finally {
  await net.close()
}`,
}

const TESTS = `${PLAIN}
test('a count survives a restart', async () => {
  for (const count of [1, 2]) {
    const node = await ${START}
    assert.equal(await node.actor(Counter, 'a').increment(), count)
    await node.leave()
  }
}, 60_000)
test('a count survives the crash of its host', async () => {
  const mesh = await createTestMesh({ peers: 3, actors: { Counter } })
  const counter = mesh.actor(Counter, 'a')
  await counter.increment()
  await mesh.crash(mesh.hostOf(counter))
  await mesh.advance('1 day')
  assert.equal(await counter.increment(), 2)
  await mesh.close()
}, 60_000)`

/** `runner`: the module with the function `test`. */
export const testsFor = (runner: string): string => `import assert from 'node:assert/strict'
import { test } from '${runner}'
import { createTestMesh } from 'actor-mesh/test'
${IMPORT}
${TESTS}`

export const COMMON_JS_TESTS = `const assert = require('node:assert/strict')
const { createTestMesh } = require('actor-mesh/test')
${REQUIRE}
${TESTS}`

/** Runs after the others, which need real timers for their real node. */
export const FAKE_TIMERS = `
test('a test mesh works under fake timers', async () => {
  jest.useFakeTimers()
  const mesh = await createTestMesh({ peers: 3, actors: { Counter } })
  await mesh.advance('1 day')
  assert.equal(await mesh.actor(Counter, 'a').increment(), 1)
  await mesh.close()
}, 60_000)`

// The recipes of docs/guide/frameworks.md.

const APP = {
  'package.json': '{ "private": true, "type": "module" }',
  'counter.js': `import { Actor, PublicError } from 'actor-mesh'
export class Counter extends Actor {
  static options = { methods: { read: { read: true } } }
  state = { count: 0 }
  increment() { return ++this.state.count }
  read() { return this.state.count }
  refuse() { throw new PublicError('NO') }
  async onDeactivate() { await new Promise((resolve) => setTimeout(resolve, 300)); console.log('left') }
}
export class Apart extends Actor {
  static options = { isolation: { worker: import.meta.url } }
  ping() { return { pid: process.pid, release: 'first' } }
  crash() { process.kill(process.pid, 'SIGKILL') }
}`,
  'mesh.js': `import { defineMesh } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
import { Apart, Counter } from './counter.js'
export const app = defineMesh({
  actors: { Apart, Counter },
  gateway: defineGateway({
    user: () => ({ id: 'guest' }),
    actors: (expose) => ({ Counter: expose(Counter, { allow: () => true, methods: { read: [] } }) }),
  }),
})`,
}

/** `slow` goes on only after the signal. `apart` kills a worker, and answers with the release that the next worker runs. */
const HANDLERS = `const count = async (node) => 'count ' + (await node.actor(Counter, 'visits').increment())
async function slow(node) {
  console.log('asked')
  await new Promise((resolve) => process.once('SIGTERM', () => setTimeout(resolve, 500)))
  return count(node)
}
async function apart(node) {
  const actor = node.actor(Apart, crypto.randomUUID())
  const before = await actor.ping()
  await actor.with({ maxRetries: 0 }).crash().catch(() => {})
  const after = await actor.ping()
  if (new Set([process.pid, before.pid, after.pid]).size < 3) throw new Error('no process of its own')
  return after.release
}`

const SERVER = `import { startMesh } from 'actor-mesh/server'
import { Apart, Counter } from './counter.js'
import { app } from './mesh.js'
${HANDLERS}
const mesh = await startMesh(app)`

export const EXPRESS = {
  ...APP,
  'server.js': `import express from 'express'
${SERVER}
const web = express()
web.get('/count', async (_, response) => response.send(await count(mesh.node)))
web.get('/apart', async (_, response) => response.send(await apart(mesh.node)))
web.get('/slow', async (_, response) => response.send(await slow(mesh.node)))
const server = web.listen(0, '127.0.0.1', () => console.log('http://127.0.0.1:' + server.address().port))
mesh.attach(server)`,
}

export const HONO = {
  ...APP,
  'server.js': `import { serve } from '@hono/node-server'
import { Hono } from 'hono'
${SERVER}
const web = new Hono()
web.get('/count', async (c) => c.text(await count(mesh.node)))
web.get('/apart', async (c) => c.text(await apart(mesh.node)))
web.get('/slow', async (c) => c.text(await slow(mesh.node)))
export default web
if (!import.meta.env?.DEV)
  mesh.attach(serve({ fetch: web.fetch, hostname: '127.0.0.1', port: 0 }, ({ port }) => console.log('http://127.0.0.1:' + port)))`,
  'vite.config.js': `import devServer from '@hono/vite-dev-server'
import { mesh } from 'actor-mesh/vite'
export default { plugins: [mesh('./mesh.js'), devServer({ entry: 'server.js' })] }`,
}

const IN_SVELTEKIT = `import { startMesh } from 'actor-mesh/server'
import { Apart, Counter } from '../../../counter.js'
import { app } from '../../../mesh.js'
${HANDLERS}`

export const SVELTEKIT = {
  ...APP,
  'vite.config.js': `import adapter from '@sveltejs/adapter-node'
import { sveltekit } from '@sveltejs/kit/vite'
import { mesh } from 'actor-mesh/vite'
export default { plugins: [sveltekit({ adapter: adapter() }), mesh('./mesh.js')] }`,
  'src/app.html': '<html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>',
  'src/hooks.server.js': `import { building } from '$app/env'
import { startMesh } from 'actor-mesh/server'
import { app } from '../mesh.js'
export const init = async () => {
  if (!building) await startMesh(app)
}`,
  'src/routes/mesh/[...path]/+server.js': `import { startMesh } from 'actor-mesh/server'
import { app } from '../../../../mesh.js'
export const fallback = async ({ request }) => (await startMesh(app)).gateway.fetch(request)`,
  'src/routes/count/+server.js': `${IN_SVELTEKIT}
if (process.env.TOO_EARLY) await startMesh(app)
export const GET = async () => new Response(await count((await startMesh(app)).node))`,
  'src/routes/apart/+server.js': `${IN_SVELTEKIT}
export const GET = async () => new Response(await apart((await startMesh(app)).node))`,
  'src/routes/slow/+server.js': `${IN_SVELTEKIT}
export const GET = async () => new Response(await slow((await startMesh(app)).node))`,
}

const IN_NEXT = `import { startMesh } from 'actor-mesh/server'
import { Apart, Counter } from '../../counter.js'
import { app } from '../../mesh.js'
${HANDLERS}`

export const NEXT = {
  ...APP,
  'mesh.js': APP['mesh.js'].replace("'./counter.js'", "'@/counter'; import 'server-only'"),
  // The adapter loads the module, so the class need not name it.
  'counter.js': APP['counter.js'].replace('{ worker: import.meta.url }', "'worker'"),
  'jsconfig.json': '{ "compilerOptions": { "paths": { "@/*": ["./*"] } } }',
  'next.config.js': `import { withMesh } from 'actor-mesh/next'
export default withMesh({ output: process.env.OUTPUT, cacheComponents: !!process.env.CACHE })`,
  'instrumentation.js': "export { register } from 'actor-mesh/next'",
  'app/mesh/[[...path]]/route.js': "export { GET, OPTIONS, POST } from 'actor-mesh/next'",
  'app/layout.js': `import { Suspense } from 'react'
export default ({ children }) => <html><body>{process.env.CACHE ? <Suspense>{children}</Suspense> : children}</body></html>`,
  'app/next/page.js': `${IN_NEXT}
export default async () => <p>{'number ' + (await (await startMesh(app)).node.actor(Counter, 'pages').increment())}</p>`,
  'app/fresh/route.js': `import { revalidatePath } from 'next/cache'
export const POST = () => new Response(revalidatePath('/next'))
export async function GET({ headers }) {
  const ask = async (path, method) => (await fetch('http://' + headers.get('host') + path, { method })).text()
  await ask('/fresh', 'POST')
  const seen = new Set()
  for (let i = 0; i < 5; i++) seen.add(/number \\d+/.exec(await ask('/next'))[0])
  return Response.json([...seen], { status: seen.size === 5 ? 200 : 500 })
}`,
  'app/count/route.js': `${IN_NEXT}
export const GET = async () => new Response(await count((await startMesh(app)).node))`,
  'app/apart/route.js': `${IN_NEXT}
export const GET = async () => new Response(await apart((await startMesh(app)).node))`,
  'app/slow/route.js': `${IN_NEXT}
export const GET = async () => new Response(await slow((await startMesh(app)).node))`,
  'app/rendered/page.js': `import { PublicError } from 'actor-mesh'
${IN_NEXT}
export default async function Page() {
  const { node } = await startMesh(app)
  await node.actor(Counter, 'visits').refuse().catch((error) => error instanceof PublicError || Promise.reject(error))
  return <p>{await node.actor(Counter, 'visits').read()}</p>
}`,
  'app/live/[id]/page.js': `'use client'
import { createClient } from 'actor-mesh/client'
import { useWatch } from 'actor-mesh/react'
const client = createClient({ url: '/mesh' })
export default function Page() {
  return <p>{useWatch(client.actor('Counter', 'visits').watch.read()).value}</p>
}`,
}

/** A front end, and in server/ the app whose types it imports. Only the server has actor-mesh and the types of Node.js. */
export const FRONT_END = {
  'server/mesh.ts': `import { Actor, defineMesh } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
import { z } from 'zod'
export class Counter extends Actor {
  static readonly options = { methods: { read: { read: true } } }
  override state = { count: 0 }
  add(amount: number) { return (this.state.count += amount) }
  read() { return this.state.count }
}
export const gateway = defineGateway({
  user: () => ({ id: 'guest' }),
  actors: (expose) => ({ Counter: expose(Counter, { allow: () => true, methods: { add: [z.int()], read: [] } }) }),
})
export const app = defineMesh({ actors: { Counter }, gateway })`,
  'untyped.ts': `import { ClientError, createClient } from 'actor-mesh-client'
import { useWatch } from 'actor-mesh-client/react'
const counter = createClient({ url: '/mesh' }).actor('Counter', 'visits')
export const useCount = () => useWatch(counter.watch.read()).error satisfies ClientError | undefined
// @ts-expect-error
createClient({ url: 5 })`,
  'typed.ts': `import { createClient } from 'actor-mesh-client'
import { useWatch } from 'actor-mesh-client/react'
import type { gateway } from './server/mesh.js'
const counter = createClient<typeof gateway>({ url: '/mesh' }).actor('Counter', 'visits')
export const useCount = () => useWatch(counter.watch.read()).value satisfies number | undefined
counter.add(1) satisfies Promise<number>
// @ts-expect-error
counter.add('1')
// @ts-expect-error
counter.read() satisfies Promise<string>
// @ts-expect-error
counter.watch.add(1)`,
  'call.mjs': `import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { once } from 'node:events'
import { ClientError, createClient } from 'actor-mesh-client'
import { useWatch } from 'actor-mesh-client/react'
import { Counter, gateway } from './server/mesh.ts'
const require = createRequire(import.meta.url)
if (require('actor-mesh-client').ClientError !== ClientError || require('actor-mesh-client/react').useWatch !== useWatch) throw new Error('two copies')
const ofServer = createRequire(import.meta.resolve('./server/mesh.ts'))
const node = await ofServer('actor-mesh').createNode({ dataDir: 'data', actors: { Counter } })
const server = createServer()
ofServer('actor-mesh/http').createGateway(node, gateway).attach(server)
await once(server.listen(0, '127.0.0.1'), 'listening')
const counterBy = (transport) => createClient({ url: 'http://127.0.0.1:' + server.address().port + '/mesh', transport }).actor('Counter', 'visits')
await counterBy('websocket').add(1)
for await (const count of counterBy('http').watch.read()) { console.log('count ' + count); break }
await node.leave()
process.exit(0)`,
}

/** The second copy is installed under another name. */
export const TWO_COPIES = `import assert from 'node:assert/strict'
import * as one from 'actor-mesh'
import * as two from 'second-copy'
const classOf = ({ Actor }) => ${PLAIN}
const [Counter, Foreign] = [classOf(one), classOf(two)]
await assert.rejects(two.createNode({ dataDir: './refused', actors: { Counter } }), /another copy of actor-mesh/)
const host = await one.${START}
const caller = await two.createNode({ dataDir: './' + process.pid, invite: await host.admin.members.invite(), actors: { Counter: Foreign }, host: false, keep: false })
const error = await caller.call('Counter', 'visits', 'missing', []).catch((error) => error)
assert.deepEqual([error.code, error instanceof two.MeshError, error instanceof one.MeshError], ['UNKNOWN_METHOD', true, false])
console.log('count ' + (await caller.actor(Foreign, 'visits').increment()))`

/** Runs the dev server of the starter app, and adds a note. Its ID is the count. */
export const ADD_NOTE = `import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
const dev = spawn(process.argv[2], ['run', 'dev'], { cwd: 'my-app', stdio: ['pipe', 'pipe', 'inherit'] })
for await (const line of createInterface({ input: dev.stdout })) {
  const origin = /Local: +(\\S+)/.exec(line)?.[1]
  if (origin === undefined) continue
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '["hello"]' }
  console.log('count', await (await fetch(origin + 'mesh/Board/ideas/add', request)).text())
}`
