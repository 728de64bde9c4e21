// `startMesh` in real processes.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, expectTypeOf, test } from 'vitest'
import { defaultMeshSettings } from '../../mesh/settings.ts'
import { Actor, defineMesh } from '../index.ts'
import { defineGateway } from '../web/http/index.ts'
import { isBuild, optionsIn } from './environment.ts'
import type { Mesh } from './index.ts'
import { project } from './test-support/project.ts'

const PRELUDE = `import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { Actor, defineMesh } from '${import.meta.resolve('../index.ts')}'
import { startMesh } from '${import.meta.resolve('./index.ts')}'
const appOf = (step, more) => defineMesh({
  actors: { Counter: class extends Actor {
    state = { count: 0 }
    add() { return this.state.count += step }
    async onDeactivate() { await sleep(100); console.log('deactivated at', this.state.count) }
  } },
  ...more,
})
const add = async (app) => (await startMesh(app)).node.actor(app.actors.Counter, 'a').add()
`

test('at SIGTERM a running request still uses its actor, and the peer leaves before the process ends', async () => {
  const { run, folder } = project({
    'main.js': `${PRELUDE}
      const app = appOf(1)
      const mesh = await startMesh(app, { name: 'from code' })
      const server = createServer(async (_, response) => {
        console.log('asked')
        await new Promise((resolve) => process.once('SIGTERM', resolve))
        await sleep(300)
        response.end(mesh.node.name + ' ' + await add(app))
      }).listen(0, '127.0.0.1', () => console.log('http://127.0.0.1:' + server.address().port))
      mesh.attach(server)
      setInterval(() => {}, 1000)`,
  })
  const server = run(['main.js'], { MESH_DATA_DIR: 'here', MESH_NAME: 'from the environment' })
  const answer = fetch(await server.origin())
  await server.prints(/asked/)
  server.child.kill('SIGTERM')
  expect(await (await answer).text()).toBe('from code 1')
  await server.prints(/deactivated at 1/)
  expect(await server.ended).toBe(0)
  expect(readFileSync(join(folder, 'here/.gitignore'), 'utf8')).toBe('*\n')
})

test('at SIGTERM a request waits for its slow call, and an endless stream does not use up the time', async () => {
  const { run } = project({
    'main.js': `${PRELUDE}
      class Cart extends Actor { async checkout() { console.log('asked'); await sleep(8000); return 'paid' } }
      const mesh = await startMesh(defineMesh({ actors: { Cart } }))
      const server = createServer(async ({ url }, response) => {
        if (url === '/stream') response.write('open')
        else response.end(await mesh.node.actor(Cart, 'a').checkout())
      }).listen(0, '127.0.0.1', () => console.log('http://127.0.0.1:' + server.address().port))
      mesh.attach(server)`,
  })
  const server = run(['main.js'], { MESH_DATA_DIR: 'here' })
  const origin = await server.origin()
  const stream = await fetch(`${origin}/stream`)
  const streamed = stream.text().catch(() => 'cut')
  const answer = fetch(origin)
  await server.prints(/asked/)
  const began = performance.now()
  server.child.kill('SIGTERM')
  expect(await (await answer).text()).toBe('paid')
  expect([await server.ended, await streamed]).toEqual([0, 'cut'])
  expect(performance.now() - began).toBeLessThan(defaultMeshSettings.leaveTimeoutMs)
})

test('at SIGTERM a server that is not attached ends in order, too, and the health checks answer meanwhile', async () => {
  const program = project({
    'main.js': `${PRELUDE}
      const app = appOf(1)
      const metrics = await new Promise((resolve) => createServer().listen(0, '127.0.0.1', function () {
        const { port } = this.address()
        this.close(() => resolve('127.0.0.1:' + port))
      }))
      await startMesh(app, { metrics })
      const health = async () => (await fetch('http://' + metrics + '/livez', { headers: { connection: 'close' } })).status
      await health()
      const serve = (listener) => createServer(listener).listen(0, '127.0.0.1', function () {
        console.log('http://127.0.0.1:' + this.address().port)
      })
      const framework = serve(async (_, response) => {
        console.log('asked')
        await new Promise((resolve) => process.once('SIGTERM', resolve))
        await sleep(1500)
        response.end([await add(app), await health(), other.listening].join())
      })
      process.on('SIGTERM', () => framework.close((error) => console.log('closed', error?.code ?? 'well')))
      const other = serve((_, response) => response.end())`,
  }).run(['main.js'])
  const answer = fetch(await program.origin(), { headers: { connection: 'close' } })
  await fetch(await program.origin())
  await program.prints(/asked/)
  program.child.kill('SIGTERM')
  expect(await (await answer).text()).toBe('1,200,false')
  await program.prints(/closed well/)
  expect(await program.ended).toBe(0)
})

test('a worker of a cluster that stops still answers a call on an idle connection, and then ends that', async () => {
  const program = project({
    'main.js': `${PRELUDE}
      import cluster from 'node:cluster'
      import { once } from 'node:events'
      import { request } from 'node:http'
      if (cluster.isPrimary) {
        const worker = cluster.fork()
        const [port] = await once(worker, 'message')
        const call = async () => {
          const url = 'http://127.0.0.1:' + port + '/mesh/Counter/a/add'
          const [response] = await once(request(url, { method: 'POST' }).end(), 'response')
          return [response.statusCode, await response.toArray(), response.headers.connection].join()
        }
        const first = await call()
        worker.process.kill('SIGINT')
        await once(worker, 'message')
        console.log('result', first, await call().catch(String), (await once(worker, 'exit'))[0])
      } else {
        const app = appOf(1, { gateway: {
          user: () => ({ id: 'guest' }),
          actors: (expose) => ({ Counter: expose(app.actors.Counter, { allow: () => true, methods: { add: [] } }) }),
        } })
        const mesh = await startMesh(app)
        const server = createServer().listen(0, '127.0.0.1', () => process.send(server.address().port))
        mesh.attach(server)
        process.on('SIGINT', () => setTimeout(() => process.send('stopping'), 100))
      }`,
  }).run(['main.js'])
  expect(await program.prints(/result.*\n/)).toBe('result 200,1,keep-alive 200,2,close 0\n')
})

test.each([{ SVELTEKIT_FORK: 'true' }, { NEXT_PHASE: 'phase-production-build' }])(
  'a build with %j starts no peer, and is told what to do',
  async (env) => {
    const { run, folder } = project({ 'main.js': `${PRELUDE} await startMesh(appOf(1))` })
    await run(['main.js'], env).prints(/no peer runs during a build: call/)
    expect(existsSync(join(folder, 'mesh-data'))).toBe(false)
  },
)

test.each([
  ['/app/node_modules/.bin/astro build', true],
  ['/app/node_modules/.bin/nuxt generate', true],
  ['C:\\app\\node_modules\\vite\\bin\\vite.js build', true],
  ['/app/node_modules/.bin/astro dev', false],
  ['/app/build', false],
  ['/app/report.js generate', false],
])('"node %s" is a build: %s', (command, expected) => {
  expect(isBuild({ env: {}, argv: ['node', ...command.split(' ')] })).toBe(expected)
})

test('a failed start can be repeated, and a new definition replaces the old one unless it fails', async () => {
  const program = project({
    'main.js': `${PRELUDE}
      const broken = () => appOf(100, { services() { throw new Error('no mail') } })
      const failed = await startMesh(broken()).catch((error) => error.code)
      const [first, second] = [appOf(1), appOf(10)]
      const mesh = await startMesh(first)
      const counts = [await add(first), await add(second), await add(broken()), await add(first)]
      console.log('result', failed, ...counts, await mesh.node.call('Counter', 'a', 'add', []))
      await mesh.leave()`,
  }).run(['main.js'])
  expect(await program.prints(/result.*\n/)).toBe('result BAD_INPUT 1 11 21 31 41\n')
  expect(await program.ended).toBe(0)
})

test.each([0, 1e9])(
  'the services of workers are closed before the end, also if those of the peer take %d ms',
  async (ms) => {
    const { run, folder } = project({
      'mesh.js': `import { appendFileSync } from 'node:fs'
      import { setTimeout as sleep } from 'node:timers/promises'
      import { isMainThread } from 'node:worker_threads'
      import { Actor, defineMesh } from '${import.meta.resolve('../index.ts')}'
      export class Alone extends Actor {
        static options = { isolation: { worker: import.meta.url } }
        touch() {}
      }
      const close = () => isMainThread ? sleep(${ms}) : sleep(300).then(() => appendFileSync('closed', 'worker '))
      export const app = defineMesh({ actors: { Alone }, services: () => ({ [Symbol.asyncDispose]: close }) })`,
      'main.js': `${PRELUDE}
      const { app, Alone } = await import('./mesh.js')
      const { node } = await startMesh(app)
      for (const name of ['deleted', 'running']) await node.actor(Alone, name).touch()
      await node.deleteActor(Alone, 'deleted')
      process.kill(process.pid, 'SIGTERM')`,
    })
    const program = run(['main.js'])
    if (ms > 0) await program.prints(/the services have not closed/)
    expect(await program.ended).toBe(0)
    expect(readFileSync(join(folder, 'closed'), 'utf8')).toBe('worker worker ')
  },
)

test('a peer waits for the others that it expects, and a signal ends that', async () => {
  const program = project({ 'main.js': `${PRELUDE} await startMesh(appOf(1))` }).run(['main.js'], {
    MESH_JOIN: '127.0.0.1:1, 127.0.0.1:2',
    MESH_EXPECT: '3',
    MESH_SECRET: 'ab'.repeat(32),
  })
  await program.prints(/still joining/)
  program.child.kill('SIGTERM')
  expect(await program.ended).toBe(130)
})

test.each([
  [{ MESH_EXPECT: 'three' }, 'not a number of peers'],
  [{ MESH_ARCHIVE: '/mnt/archive', MESH_ARCHIVE_DAYS: '7d' }, 'not a number of days'],
  [{ MESH_ARCHIVE_DAYS: '7' }, 'there is no archive'],
  [{ MESH_ARCHIVE_RESTORE: '1' }, 'there is no archive'],
  [{ MESH_ARCHIVE: '/mnt/archive', MESH_ARCHIVE_RESTORE: 'no' }, 'write 1 or 0'],
  [{ MESH_JOIN: '' }, 'MESH_JOIN is empty'],
  [{ MESH_INVITE: '' }, 'MESH_INVITE is empty'],
  [{ MESH_SECRET: 'a', MESH_SECRET_FILE: 'b' }, 'unset one'],
  [{ MESH_SECRET_FILE: 'missing' }, 'MESH_SECRET_FILE: there is no file'],
])('the environment %j is refused', (env, advice) => expect(() => optionsIn(env)).toThrow(advice))

test('an archive in the options gets the key in the environment, unless it has its own', () => {
  const [key, other] = ['ab'.repeat(32), 'cd'.repeat(32)]
  const file = join(project({}).folder, 'archive.key')
  writeFileSync(file, key, { mode: 0o600 })
  for (const address of [{}, { MESH_ARCHIVE: '/elsewhere' }]) {
    const env = { ...address, MESH_ARCHIVE_KEY_FILE: file }
    expect(optionsIn(env, { archive: '/own' }).archive).toEqual({ url: '/own', key })
    const archive = { url: '/own', retentionDays: 30 }
    expect(optionsIn(env, { archive }).archive).toEqual({ ...archive, key })
    expect(optionsIn(env, { archive: { ...archive, key: other } }).archive).toEqual({
      ...archive,
      key: other,
    })
  }
  const env = { MESH_ARCHIVE: '/of-the-machine', MESH_ARCHIVE_KEY_FILE: file }
  expect(optionsIn(env, { archive: undefined as never }).archive).toEqual({ url: '/of-the-machine', key })
})

test('the gateway has the types of the definition', () => {
  class Door extends Actor {
    open() {}
  }
  const gateway = defineGateway({
    user: () => ({ id: 'guest' }),
    actors: (expose) => ({ doors: expose(Door, { allow: () => true, methods: { open: [] } }) }),
  })
  const app = defineMesh({ actors: { Door }, gateway })
  type Subject = Parameters<Mesh<typeof app>['gateway']['recheck']>[0]
  expectTypeOf<Extract<Subject, { type: unknown }>['type']>().toEqualTypeOf<'doors'>()
})
