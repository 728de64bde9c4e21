// Errors that nobody can catch. Those of an actor end its object; all others have their usual effect in the app.

import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { Careless, leftovers, objects } from './actors/test-support/careless.ts'
import type { MeshNode } from './api/node.ts'
import { createNode } from './peer/create-node.ts'

let node: MeshNode
let dataDir: string
beforeAll(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'stray-'))
  node = await createNode({ dataDir, actors: [Careless] })
})
afterAll(async () => {
  await node.close()
  await rm(dataDir, { recursive: true, force: true })
})

const careless = (name: string) => node.actor(Careless, name)
/** True when the actor has a new object. */
const startedAgain = (name: string): Promise<void> =>
  vi.waitFor(() => expect(objects.get(`Careless/${name}`)).toBeGreaterThan(1), { timeout: 20_000 })

test.each(Object.keys(leftovers))(
  '%s that fails after the call ends its actor’s object, and nothing else',
  async (what) => {
    await careless('neighbour').add()
    const before = objects.get('Careless/neighbour')
    const counted = await careless(what).leave(what)
    await startedAgain(what)
    expect(await careless(what).add()).toBe(counted + 1)
    expect(objects.get('Careless/neighbour')).toBe(before)
  },
)

test.each(['constructor', 'onActivate'])('what %s leaves behind is its actor’s, too', async (name) => {
  await careless(name).add()
  await startedAgain(name)
  expect(await careless(name).add()).toBe(2)
})

test('errors that a generator leaves behind belong to its actor, too', async () => {
  const items = (async () => {
    for await (const _item of careless('generator').items());
  })()
  await items.catch(() => {}) // it may have been lost with its object
  await startedAgain('generator')
})

test('a call that runs when its object fails is retried', async () => {
  expect(await careless('runs').leaveAndWait('a timer')).toBe(1)
  expect(objects.get('Careless/runs')).toBe(2)
})

test('the state in a timer gives an error that says what to write instead', async () => {
  await careless('timer').tickLater()
  const said = await vi.waitFor(
    async () => (await careless('timer').said()) || Promise.reject(new Error('not yet')),
  )
  expect(said).toMatch(/^the state of Careless\/timer was used outside of its calls/)
  expect(said).toMatch(/this\.schedule\.every\(ms, this\.method\).*this\.context\.actor\(Careless, "timer"\)/)
})

test('process.exit in an actor fails its call, or ends its object, but never the process', async () => {
  await careless('neighbour').add()
  await expect(careless('exits').exit(1)).rejects.toThrow('process.exit(1) was called by an actor')
  expect(await careless('exits').add()).toBe(1)
  await careless('exits later').leave('an exit')
  await startedAgain('exits later')
})

/** Runs a program, and returns its exit code and output. With `isWatched`, it could have actors. */
function run(program: string, isWatched: boolean, ...flags: string[]): Promise<readonly unknown[]> {
  const watching = isWatched ? new URL('./actors/execute/stray-errors.ts', import.meta.url).href : 'node:os'
  const text = `(await import(process.argv[1])).watchStrayErrors?.(); ${program}`
  return new Promise((resolve) =>
    execFile(
      process.execPath,
      [...flags, '--input-type=module', '-e', text, watching],
      (error, stdout, stderr) => resolve([error?.code ?? 0, stdout, stderr]),
    ),
  )
}

test.each([
  `setTimeout(() => { throw new Error('mine') })`,
  `Promise.reject(new Error('mine'))`,
  `Promise.reject('no error')`,
  `queueMicrotask(() => { throw new Error('mine') })`,
  `process.on('uncaughtException', (error, origin) => console.log(error.message, origin)); setTimeout(() => { throw new Error('mine') })`,
  `process.on('unhandledRejection', (error, promise) => console.log(error.message, promise instanceof Promise)); Promise.reject(new Error('mine'))`,
  `process.on('exit', (code) => console.log('ends with', code)); Promise.reject(new Error('mine'))`,
  `process.exit(7)`,
  `process.exitCode = 3; process.exit()`,
])('stray-errors X1: errors and exits of the app have their usual effect: %s', async (program) => {
  const [there, without] = await Promise.all([run(program, true), run(program, false)])
  expect(there).toEqual(without)
})

test('an error in a microtask is its actor’s, also with the contexts of Node.js 22', async () => {
  const program = `const { besideCalls } = await import('${new URL('./actors/call/scope.ts', import.meta.url)}')
    besideCalls(() => queueMicrotask(() => { throw 'strayed' }), console.log)`
  const flags = ['--no-async-context-frame'].filter((flag) => process.allowedNodeEnvironmentFlags.has(flag))
  expect(await run(program, true, ...flags)).toEqual([0, 'strayed\n', ''])
})
