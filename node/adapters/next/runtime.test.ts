// `register` in real processes, without Next.js. test/package/ tries it with Next.js.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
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

test("the app's own listener for signals stays, whatever its name", async () => {
  const server = project({
    ...APP,
    'server.js': `${IMPORT}
      process.on('SIGTERM', function cleanup() { console.log('heard') })
      await register()
      process.kill(process.pid, 'SIGTERM')`,
  }).run(['server.js'], { ACTOR_MESH_MODULE: './mesh.ts' })
  await server.prints(/heard/)
  expect(await server.ended).toBe(0)
})
