// The process belongs to the app. Each program runs in a new one, so that it sees what the first import does, too.

import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'

const urlOf = (path: string): string => JSON.stringify(new URL(path, import.meta.url))

/** Returns what the program has changed in the process. It must end by itself, so no timer or socket may be left. */
async function changesBy(program: string): Promise<unknown> {
  const directory = await mkdtemp(join(tmpdir(), 'guest-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  const text = `
    function members() {
      const found = new Map()
      const shared = { globalThis, process, env: process.env, Error, Reflect, Promise, Symbol, object: Object.prototype }
      for (const [name, holder] of Object.entries(shared))
        for (const key of Reflect.ownKeys(holder))
          if (key !== 'localStorage') found.set(name + '.' + String(key), holder[key]) // Reading that one warns.
      for (const event of process.eventNames())
        for (const [at, listener] of process.listeners(event).entries()) found.set(String(event) + at, listener)
      return found
    }
    process.on('unhandledRejection', () => {}).on('SIGTERM', () => {})
    await import(${JSON.stringify(import.meta.resolve('fd-lock'))}) // Its import adds a listener for 'exit' (ADR 0017).
    members() // Node.js makes some globals at their first use.
    const before = members()
    const { Actor, createNode } = await import(${urlOf('../node/index.ts')})
    class Clock extends Actor { now() { return Date.now() } }
    const actors = { Clock }
    const dataDir = (name) => process.argv[1] + '/' + name
    ${program}
    const after = members()
    const names = new Set([...before.keys(), ...after.keys()])
    console.log(JSON.stringify([...names].filter((name) => before.has(name) !== after.has(name) || !Object.is(before.get(name), after.get(name)))))`
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    text,
    directory,
  ])
  return JSON.parse(stdout)
}

test('globals and listeners are as before when the last node has closed, also after a start that failed', async () => {
  const program = `
    const listen = ['/ip4/127.0.0.1/tcp/0']
    const one = await createNode({ dataDir: dataDir('one'), actors, listen, control: true })
    const two = await createNode({ dataDir: dataDir('two'), actors, listen, invite: await one.admin.members.invite(), keep: true })
    await createNode({ dataDir: dataDir('three'), actors, listen: ['nowhere'] }).then(() => process.exit(3), () => {})
    const attached = await createNode({ dataDir: dataDir('two'), actors, listen })
    await attached.actor(Clock, 'x').now()
    await attached.leave()
    await two.actor(Clock, 'x').now()
    await two.leave()
    await one.leave()`
  expect(await changesBy(program)).toEqual([])
}, 120_000)

test('a start that fails while it joins leaves no timer that repeats', async () => {
  const program = `
    const { setTimeout: sleep } = await import('node:timers/promises')
    const joining = { join: ['127.0.0.1:1'], secret: '0'.repeat(64), joinTimeoutMs: 200 }
    const { code } = await createNode({ dataDir: dataDir('one'), actors, ...joining }).catch((error) => error)
    if (code !== 'JOIN_FAILED') throw new Error(code)
    await sleep(1500) // for the last timers of libp2p
    const { setTimeout } = globalThis
    globalThis.setTimeout = () => { throw new Error('a timer was set') }
    await sleep(2500)
    globalThis.setTimeout = setTimeout`
  expect(await changesBy(program)).toEqual([])
})

test('a test mesh leaves globals and listeners as they were', async () => {
  const program = `
    const { createTestMesh } = await import(${urlOf('../testnet/in-process/create.ts')})
    const mesh = await createTestMesh({ actors })
    await mesh.actor(Clock, 'x').now()
    await mesh.close()`
  expect(await changesBy(program)).toEqual([])
}, 120_000)
