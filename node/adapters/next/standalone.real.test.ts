// The hook of `withMesh`, called as `next build` calls it. test/package/ tries it with Next.js.

import { globSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join, relative, sep } from 'node:path'
import { expect, test } from 'vitest'
import { project } from '../test-support/project.ts'

const BUILD = `import { withMesh } from '${import.meta.resolve('./config.ts')}'
process.chdir('all/web')
await withMesh({ output: 'standalone' }).compiler.runAfterProductionCompile({ distDir: '.next' })`

test('the output has what the app loads and nothing private, and runs elsewhere', async () => {
  const shipped = {
    'web/package.json': '{}',
    'web/.env': 'COLOR=blue',
    'web/tsconfig.json': '{ "extends": "../base.json" }',
    'web/mesh.ts':
      "import 'server-only'; import { text } from '@/text'; console.log(await text('hello.txt')); export const login = () => import('@/login')",
    'web/lib/text.ts': "export const text = async (name: string) => (await import('shared')).read(name)",
    'shared/package.json': '{ "exports": "./index.ts" }',
    'shared/index.ts': `import { readFileSync } from 'node:fs'; import { join } from 'node:path'; import { mark } from 'used'
      export const read = (name: string) => readFileSync(join(__dirname, 'texts', name)) + mark`,
    'shared/texts/hello.txt': 'hello',
    'node_modules/used/index.js': "exports.mark = '!'",
    'web/lib/login.ts': "import 'actor-mesh/better-auth'",
    'node_modules/actor-mesh/package.json':
      '{ "name": "actor-mesh", "files": [], "exports": { "./better-auth": "./adapter.js" } }',
    'node_modules/actor-mesh/adapter.js': "import 'optional-peer'",
    'node_modules/optional-peer/index.js': '',
    'node_modules/@aws-sdk/client-s3/package.json': '{}',
  }
  const others = [
    ...['.env.local', 'pay.key', 'named', 'db/identity.key', 'db/store/1.log'].map(
      (name) => `shared/texts/${name}`,
    ),
    'shared/customers.csv',
    'node_modules/used/unused.js',
    'web/.env.local',
    'web/.next/standalone/web/.env.local', // as if Next.js had traced it
    'web/.next/standalone/web/.env',
  ]
  const { run, save, folder } = project({
    'build.js': BUILD,
    'all/base.json': '{ "compilerOptions": { "paths": { "@/*": ["./web/lib/*"] } } }',
  })
  const root = join(folder, 'all')
  for (const [name, text] of Object.entries(shipped)) save(`all/${name}`, text)
  for (const name of others) save(`all/${name}`, '')
  save(
    'all/web/.next/required-server-files.json',
    JSON.stringify({ config: { outputFileTracingRoot: root } }),
  )
  symlinkSync(join(root, 'shared'), join(root, 'node_modules/shared'), 'junction')
  const build = run(['build.js'], { MESH_SECRET_FILE: '../shared/texts/named' })
  await build.prints(/left out of the output.*pay\.key/)
  expect(await build.ended).toBe(0)

  const image = join(folder, 'image')
  renameSync(join(root, 'web/.next/standalone'), image)
  rmSync(root, { recursive: true })
  const files = globSync(['**/*', '**/.*'], { cwd: image, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(image, join(parentPath, name)).replaceAll(sep, '/'))
    .filter((file) => !file.startsWith('node_modules/shared/'))
  expect(new Set(files)).toEqual(new Set([...Object.keys(shipped), 'web/cluster.mjs']))
  await run(['--import', import.meta.resolve('../register.ts'), 'image/web/mesh.ts']).prints(/hello!/)
})

test.each([
  ['mesh.ts', "import './mail.css'", /imports \.\/mail\.css, which the peer cannot load/],
  ['mesh.ts', "import 'virtual:mail'", /imports virtual:mail, which the peer cannot find/],
  ['.env', 'MESH_SECRET=1', /with MESH_SECRET\. Move that/],
  ['public/old/mesh.secret', '1', /everybody could download .*mesh\.secret/],
])('the build fails if %s has %s', async (name, text, advice) => {
  const files = { 'all/web/mesh.ts': '', 'all/web/mail.css': '', [`all/web/${name}`]: text }
  const build = project({ 'build.js': BUILD, ...files }).run(['build.js'])
  await build.prints(advice)
  expect(await build.ended).toBe(1)
})
