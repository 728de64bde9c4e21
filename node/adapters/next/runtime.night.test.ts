// `register` in real processes, without Next.js. test/package/ tries it with Next.js.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { statusOf } from '../../test-support/statuses.ts'
import { APP, project } from '../test-support/project.ts'

const IMPORT = `import { register } from '${import.meta.resolve('./runtime.ts')}'`
const STANDALONE = { ACTOR_MESH_MODULE: './mesh.ts', __NEXT_PRIVATE_STANDALONE_CONFIG: '{}' }

test.each([
  ['../data', /the absolute path of a lasting directory/],
  ['PROJECT/.next/data', /the next build would delete/],
])('a standalone server refuses the data directory %s', async (dataDir, advice) => {
  const { run, folder } = project({
    'server.js': `${IMPORT}
      import { mkdirSync } from 'node:fs'
      mkdirSync('.next/standalone', { recursive: true })
      process.chdir('.next/standalone')
      await register()`,
  })
  const server = run(['server.js'], { ...STANDALONE, MESH_DATA_DIR: dataDir.replace('PROJECT', folder) })
  await server.prints(advice)
  expect([await server.ended, existsSync(join(folder, '.next/data'))]).toEqual([1, false])
})

test('in development, the server of Next.js answers only its own host names', async () => {
  const origin = await project({
    ...APP,
    'server.js': `${IMPORT}
      import { createServer } from 'node:http'
      const server = createServer((_, response) => response.end()).listen(0, '127.0.0.1', async () => {
        const origin = (process.env.__NEXT_PRIVATE_ORIGIN = 'http://127.0.0.1:' + server.address().port)
        await register()
        console.log(origin)
      })`,
  })
    .run(['server.js'], {
      NODE_ENV: 'development',
      ACTOR_MESH_MODULE: './mesh.ts',
      ACTOR_MESH_SETTINGS: '{ "hosts": ["*.team.example"] }',
    })
    .origin()
  expect(await statusOf(origin, '/', { host: 'evil.example' })).toBe(403)
  expect(await statusOf(origin, '/', { host: 'a.team.example' })).toBe(200)
})

const IN_NEXT = { ACTOR_MESH_MODULE: './mesh.ts', __NEXT_PRIVATE_ORIGIN: 'http://127.0.0.1:1' }

test('a Next.js without the known listener for signals needs its own switch', async () => {
  const { run } = project({ ...APP, 'server.js': `${IMPORT}; await register(); process.kill(process.pid)` })
  await run(['server.js'], IN_NEXT).prints(/NEXT_MANUAL_SIG_HANDLE=true/)
  expect(await run(['server.js'], { ...IN_NEXT, NEXT_MANUAL_SIG_HANDLE: 'true' }).ended).toBe(0)
})

test("the listener of Next.js for signals goes, and the app's own stays, whatever its name", async () => {
  const server = project({
    ...APP,
    'server.js': `${IMPORT}
      for (const each of [function cleanup() { process.exit(143) }, function cleanup() { console.log('heard') }])
        process.on('SIGTERM', each).on('SIGINT', each)
      await register()
      process.kill(process.pid, 'SIGTERM')`,
  }).run(['server.js'], IN_NEXT)
  await server.prints(/heard/)
  expect(await server.ended).toBe(0)
})

test('a prepared worker leaves connections to the others until its peer runs, also while it loads code, and then tells pm2', async () => {
  const program = project({
    ...APP,
    'server.js': `${IMPORT}
      import cluster from 'node:cluster'
      import { once } from 'node:events'
      import { existsSync, writeFileSync } from 'node:fs'
      import { createServer } from 'node:http'
      import { prepareWorker } from '${import.meta.resolve('./cluster.ts')}'
      if (cluster.isPrimary) {
        const workers = [cluster.fork()]
        const [{ port }] = await once(workers[0], 'listening')
        workers.push(cluster.fork())
        const ask = async () => (await fetch('http://127.0.0.1:' + port, { headers: { connection: 'close' } })).text()
        const answering = async () => [...new Set([await ask(), await ask(), await ask(), await ask()])].sort().join()
        await once(workers[1], 'message')
        const before = await answering()
        writeFileSync('loaded', '')
        workers[1].send('register')
        console.log('result', before, (await once(workers[1], 'message'))[0], await answering())
        for (const worker of workers) worker.process.kill()
      } else {
        const server = createServer((_, response) => response.end(String(cluster.worker.id)))
        if (cluster.worker.id === 2) {
          prepareWorker()
          server.on('listening', () => setImmediate(() => process.send('loading', () => {
            while (!existsSync('loaded')) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
          })))
        }
        process.once('message', () => register())
        server.listen(0, '127.0.0.1')
      }`,
  }).run(['server.js'], { ACTOR_MESH_MODULE: './mesh.ts', wait_ready: 'true' })
  expect(await program.prints(/result.*\n/)).toBe('result 1 ready 1,2\n')
  expect(await program.ended).toBe(0)
})
