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
export const ONCE = `${REQUIRE}\ncreateNode({ dataDir: './once' }).then((node) => node.close())`
export const TYPESCRIPT = [IMPORT, TYPED, COUNT].join('\n')

/** Uses the types of every entry. The last line is an error only if references have types. */
export const ALL_TYPES = `${TYPESCRIPT}
export type Entries = [typeof import('actor-mesh/test'), typeof import('actor-mesh/testnet'), typeof import('actor-mesh/http'), typeof import('actor-mesh/client'), typeof import('actor-mesh/react'), typeof import('actor-mesh/otel')]
// @ts-expect-error
export const wrong = (node: import('actor-mesh').MeshNode) => node.actor(Counter, 'a').increment('one')`

/** A class in a thread of its own, the web page and a second process need the package's other files. */
export const EVERYTHING = {
  'actors.mjs': `${IMPORT}\nexport ${PLAIN}\nCounter.options = { isolation: { worker: import.meta.url } }`,
  'app.mjs': `${IMPORT}
import { createTestnet } from 'actor-mesh/testnet'
import { Counter } from './actors.mjs'
const net = await createTestnet(1, { actors: import.meta.resolve('./actors.mjs') })
await net.call(0, 'Counter', 'a', 'increment').finally(() => net.end())
const node = await createNode({ dataDir: './data', actors: { Counter }, dashboard: true })
if (!(await fetch(node.dashboard + 'lib/preact.js')).ok) throw new Error('no web page')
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
  const host = net.hostOf(await net.views(), 'Counter', 'a')
  await net.kill(host)
  assert.equal(await net.call((host + 1) % 3, 'Counter', 'a', 'increment'), 2)
} finally {
  await net.end()
}`,
}

const TESTS = `${PLAIN}
test('a count survives a restart', async () => {
  for (const count of [1, 2]) {
    const node = await ${START}
    assert.equal(await node.actor(Counter, 'a').increment(), count)
    await node.close()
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

/** As docs/reference/compatibility.md shows it. */
export const NEXT = {
  'mesh.js': `${IMPORT}
export ${PLAIN.replace('{\n', "{\n  static actorName = 'Counter'\n")}
export const meshNode = () => (globalThis.meshNode ??= ${START})`,
  'app/count/route.js': `import { Counter, meshNode } from '../../mesh.js'
export async function GET() {
  const node = await meshNode()
  return new Response('count ' + (await node.actor(Counter, 'visits').increment()))
}`,
}

/** The second copy is installed under another name. */
export const TWO_COPIES = `import assert from 'node:assert/strict'
import * as one from 'actor-mesh'
import * as two from 'second-copy'
const classOf = ({ Actor }) => ${PLAIN}
const [Counter, Foreign] = [classOf(one), classOf(two)]
await assert.rejects(two.createNode({ dataDir: './refused', actors: { Counter } }), /another copy of actor-mesh/)
const host = await one.${START}
const caller = await two.createNode({ dataDir: './' + process.pid, invite: await host.invite(), actors: { Counter: Foreign }, host: false, keep: false })
const error = await caller.call('Counter', 'visits', 'missing', []).catch((error) => error)
assert.deepEqual([error.code, error instanceof two.MeshError, error instanceof one.MeshError], ['UNKNOWN_METHOD', true, false])
console.log('count ' + (await caller.actor(Foreign, 'visits').increment()))`
