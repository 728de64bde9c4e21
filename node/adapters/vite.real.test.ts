// The plugin in a real process of Vite.

import { existsSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { BACKUP_MARK } from '../../checkpoint/archive/backup-file.ts'
import { statusesAt, statusOf } from '../test-support/statuses.ts'
import { APP, openPage, PATIENT, project } from './test-support/project.ts'

// With the port 0, Vite chooses one before the peer starts, and fails if another test takes it meanwhile. With a number, it tries the next.
const programWith = (
  text: string,
): string => `import { build, createServer } from '${import.meta.resolve('vite')}'
import { mesh } from '${import.meta.resolve('./vite.ts')}'
import { once } from 'node:events'
import net from 'node:net'
const probe = net.createServer().listen(0, '127.0.0.1')
await once(probe, 'listening')
const { port } = probe.address()
probe.close()
const config = { configFile: false, plugins: [mesh('./mesh.ts')], resolve: { alias: { '~': process.cwd(), '/all': process.cwd() } },
  server: { host: '127.0.0.1', port, allowedHosts: ['tunnel.example'] } }
${text}`

test('the dev server serves the gateway and loads edits, also after its restart, and keeps secrets', async () => {
  const { run, save, folder } = project({
    ...APP,
    '.env': 'KEY=1\nMESH_SECRET_FILE=words',
    words: 'ab'.repeat(32),
    'other peer/identity.key': '',
    'other peer/store/1.log': '',
    'other peer/access.info': '{}',
    'other peer/notes.json': '{}',
    'public/open.txt': 'raw',
    'public/monday': `${BACKUP_MARK}3\n`,
    'mail.txt': 'raw',
    'key.ts': 'export const key = import.meta.env.KEY',
    'label.ts':
      "import text from './mail.txt?raw'; import { key } from '~/key'; export const label = text + key",
    'main.js': programWith(`const server = await (await createServer(config)).listen()
      await server.restart()
      server.printUrls()
      process.stdin.on('end', () => server.close()).resume()`),
  })
  const vite = run(['main.js'], { NO_COLOR: '1' })
  const origin = await vite.origin()
  const page = openPage(origin)
  await page.add()
  await expect.poll(page.shown, PATIENT).toBe('raw1 1')
  save('mail.txt', 'edited')
  await expect.poll(page.shown, PATIENT).toBe('edited1 1')
  save('label.ts', "export const label = 'second'")
  await expect.poll(page.shown, PATIENT).toBe('second 1')

  symlinkSync(join(folder, 'mesh-data'), join(folder, 'link'), 'junction')
  const files = [
    'mesh-data/mesh.secret',
    '.env',
    'words',
    'link/access.info',
    'other%20peer/store/1.log',
    'public/monday',
  ]
  for (const path of [
    '/monday',
    '/all/mesh-data/mesh.secret',
    ...files.flatMap((file) => [`/${file}`, `/x/../${file}?import&raw`, `/@fs/${folder}/${file}?raw`]),
  ])
    expect(await statusOf(origin, path), path).toBe(403)
  expect(await statusOf(origin, '/@id/~/other%20peer/notes?import')).toBe(500)
  expect(await statusOf(origin, '/open.txt')).toBe(200)
  expect(await statusesAt(origin, 'evil.example')).toEqual([403, 403])
  expect(await statusesAt(origin, 'tunnel.example')).toEqual([200, 101])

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
