// What `mesh init` refuses. examples/starter.night.test.ts runs the app that it makes.

import { once } from 'node:events'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { delimiter, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { hasRecentNode } from './helpers/starter.ts'
import { cli, tempDir } from './test-support/run-cli.ts'

test.each([
  [['.'], 'is not empty: it has notes.txt'],
  [['notes.txt'], 'is a file'],
  [['my app'], 'cannot be the name of a package'],
  [['.hidden'], 'cannot be the name of a package'],
  [['actor-mesh'], 'is taken'],
  [['app', '--use', 'bun'], 'npm, pnpm, yarn'],
  [['app', '--use', 'yarn'], 'give --use npm'],
  [['app', '--port', '70000'], 'from 0 to 65535'],
])('init %j writes nothing, and says "%s"', async (args, says) => {
  const cwd = tempDir()
  writeFileSync(join(cwd, 'notes.txt'), 'mine')
  const { code, err } = await cli(['init', ...args], { cwd, env: { PATH: cwd } })
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining(says) })
  expect(readdirSync(cwd)).toEqual(['notes.txt'])
})

test('a busy port is found before anything is written', async () => {
  const cwd = tempDir()
  const server = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const { code, err } = await cli(['init', 'app', '--port', String(port)], { cwd })
  expect({ code, err }).toEqual({ code: 6, err: expect.stringContaining('the port is in use') })
  expect(readdirSync(cwd)).toEqual([])
})

test.each([
  ['v20.20.2', false],
  ['v22.9.0', false],
  ['v22.18.0', true],
  ['v100.0.0', true],
])("the system's Node %s counts, and not the one that npx has put before it", (version, isRecent) => {
  const folders = Object.entries({ 'node_modules/.bin': 'v24.0.0', bin: version }).map(([path, prints]) => {
    const folder = join(tempDir(), path)
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, 'node'), `#!/bin/sh\necho ${prints}`, { mode: 0o755 })
    return folder
  })
  expect(hasRecentNode({ PATH: folders.join(delimiter) })).toBe(isRecent)
})

test('"mesh actors create my-app" points to "mesh init"', async () => {
  for (const folder of ['my-app', '../my-app'])
    expect((await cli(['actors', 'create', folder])).err).toContain(`"mesh init ${folder}"`)
})
