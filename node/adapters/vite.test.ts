// The plugin in a real process of Vite.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { APP, openPage, PATIENT, project } from './test-support/project.ts'

const programWith = (
  text: string,
): string => `import { build, createServer } from '${import.meta.resolve('vite')}'
import { mesh } from '${import.meta.resolve('./vite.ts')}'
const config = { configFile: false, plugins: [mesh('./mesh.ts')], server: { host: '127.0.0.1', port: 0 } }
${text}`

test('the dev server serves the gateway and loads edits, also after its restart, and keeps secrets', async () => {
  const { run, save, folder } = project({
    ...APP,
    '.env': 'KEY=1',
    'main.js': programWith(`const server = await (await createServer(config)).listen()
      await server.restart()
      server.printUrls()
      process.stdin.on('end', () => server.close()).resume()`),
  })
  const vite = run(['main.js'], { NO_COLOR: '1' })
  const origin = await vite.origin()
  const page = openPage(origin)
  await page.add()
  save('label.ts', "export const label = 'second'")
  await expect.poll(page.shown, PATIENT).toBe('second 1')

  expect(existsSync(join(folder, 'mesh-data/mesh.secret'))).toBe(true)
  for (const path of ['/mesh-data/mesh.secret', `/@fs${folder}/mesh-data/mesh.secret?raw`, '/.env'])
    expect((await fetch(origin + path)).status, path).toBe(403)

  vite.child.stdin.end()
  expect(await vite.ended).toBe(0)
})

test('a build starts no peer', async () => {
  const { run, folder } = project({
    ...APP,
    'index.html': 'hi',
    'main.js': programWith('await build(config)'),
  })
  expect(await run(['main.js']).ended).toBe(0)
  expect(['dist', 'mesh-data'].map((name) => existsSync(join(folder, name)))).toEqual([true, false])
})
