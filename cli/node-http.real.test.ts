// `mesh node --http` as a real process.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { cli, tempDir } from './test-support/run-cli.ts'

const ACTORS = `import { Actor, PublicError } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
export class Door extends Actor {
  static options = { isolation: 'worker', methods: { look: { read: true } } }
  look() { return 'shut' }
  open() { throw new PublicError('LOCKED', 'Knock first.', { status: 423, data: { knocks: 3 } }) }
}
`
const GATEWAY = `export const gateway = defineGateway({
  user: () => ({ id: 'guest' }),
  actors: (expose) => ({ doors: expose(Door, { allow: () => true, methods: { look: [], open: [] } }) }),
})`

function start(module: string, ...more: string[]) {
  const cwd = tempDir()
  writeFileSync(join(cwd, 'actors.mjs'), module)
  const flags = ['--data-dir', 'data', '--actors', 'actors.mjs', '--http', '0', ...more]
  const child = spawn(process.execPath, [join(import.meta.dirname, '../bin/mesh.mjs'), 'node', ...flags], {
    cwd,
  })
  const closed = once(child, 'close')
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await closed
  })
  let printed = ''
  const url = new Promise<string>((resolve) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => {
        printed += text
        const found = /the gateway is at (\S+)\s/.exec(printed)
        if (found) resolve(found[1]!)
      })
  })
  return { child, dataDir: join(cwd, 'data'), url, ended: closed.then(([code]) => ({ code, printed })) }
}

test('it serves the gateway of its module, with a PublicError from a worker, and stops with an open stream', async () => {
  const { child, url, ended } = start(ACTORS + GATEWAY)
  const refused = await fetch(`${await url}/doors/front/open`, { method: 'POST' })
  expect(await refused.json()).toMatchObject({ status: 423, code: 'LOCKED', data: { knocks: 3 } })
  const events = await fetch(`${await url}/doors/front/look`, { headers: { accept: 'text/event-stream' } })
  child.kill('SIGTERM')
  expect(await events.text()).toMatch(/"shut".*UNAVAILABLE/s)
  expect((await ended).code).toBe(0)
})

const COUNTER = `import { setTimeout as sleep } from 'node:timers/promises'
import { Actor } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
export class Counter extends Actor {
  state = { count: 0 }
  add() { return ++this.state.count }
  onDeactivate() { return sleep(300) }
}
export const gateway = defineGateway({
  // The request has been accepted for a while when it calls its actor.
  user: () => sleep(100, { id: crypto.randomUUID() }),
  actors: (expose) => ({ counters: expose(Counter, { allow: () => true, methods: { add: [] } }) }),
})`

test.each([
  ['SIGTERM', []],
  ['mesh leave', []],
  ['mesh leave', ['--processes', '2']],
  ['SIGTERM', ['--processes', '2']],
])('at %s %j, each request is answered or finds the port closed', async (how, flags) => {
  const { child, dataDir, url, ended } = start(COUNTER, ...flags)
  const address = `${await url}/counters/a/add`
  // Like a proxy, it keeps its connections, and repeats nothing.
  const agent = new Agent({ keepAlive: true })
  onTestFinished(() => agent.destroy())
  const post = () =>
    new Promise((resolve) =>
      request(address, { method: 'POST', agent }, (response) => resolve(response.resume().statusCode))
        .on('error', (error: NodeJS.ErrnoException) => resolve(error.code))
        .end(),
    )
  await Promise.all(Array.from({ length: 20 }, post))

  const stopping = how === 'SIGTERM' ? child.kill(how) : cli(['leave', '--data-dir', dataDir])
  const outcomes = []
  for (; child.exitCode === null; await sleep(20)) outcomes.push(post())
  await stopping
  expect(new Set(await Promise.all(outcomes))).toEqual(new Set([200, 'ECONNREFUSED']))
  expect((await ended).code).toBe(0)
})

test('a module without node_modules gets the adapters too, also in a worker', async () => {
  const adapters = `
import { authActors } from 'actor-mesh/better-auth'
import { langGraphActors } from 'actor-mesh/langgraph'
Door.prototype.look = () => [authActors, langGraphActors].every(Boolean)`
  const { url, ended } = start(ACTORS + GATEWAY + adapters)
  expect(await Promise.race([url, ended])).toEqual(expect.any(String))
  expect(await (await fetch(`${await url}/doors/front/look`, { method: 'POST' })).json()).toBe(true)
})

test('it says what is missing', async () => {
  expect((await start(ACTORS).ended).printed).toContain('describes no gateway')
  expect((await cli(['node', '--http', '0'])).err).toContain('--http needs --actors')
  expect((await cli(['node', '--http', '0', '--page', '.'])).err).toContain('would serve the secrets')
})
