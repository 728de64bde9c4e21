// What `mesh init` refuses, and its Dockerfile. examples/starter.night.test.ts runs the app that it makes.

import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { dockerfileFor, MANAGERS } from './helpers/starter.ts'
import { cli, tempDir } from './test-support/run-cli.ts'

test.each([
  [['.'], 'is not empty: it has notes.txt'],
  [['notes.txt'], 'is a file'],
  [['my app'], 'cannot be the name of a package'],
  [['.hidden'], 'cannot be the name of a package'],
  [['actor-mesh'], 'is taken'],
  [['app', '--use', 'bun'], 'npm, pnpm, yarn'],
  [['app', '--port', '70000'], 'from 0 to 65535'],
])('init %j writes nothing, and says "%s"', async (args, says) => {
  const cwd = tempDir()
  writeFileSync(join(cwd, 'notes.txt'), 'mine')
  const { code, err } = await cli(['init', ...args], { cwd })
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

test('"mesh actors create my-app" points to "mesh init"', async () => {
  for (const folder of ['my-app', '../my-app'])
    expect((await cli(['actors', 'create', folder])).err).toContain(`"mesh init ${folder}"`)
})

test.each(MANAGERS)('with %s, an edit of the app installs no package into the image again', (manager) => {
  const stages = dockerfileFor(manager).split(/^(?=FROM )/m)
  const installing = stages.filter((stage) => /^FROM \S+ AS \S*packages$/m.test(stage)).join('')
  expect(installing).toMatch(new RegExp(`^RUN .*${manager}\\S* install$`, 'm'))
  expect(installing.match(/^COPY .*/gm)).toEqual([
    expect.stringMatching(/^COPY package\*?\.json .*\.\/$/),
    'COPY vendor vendor',
  ])
  expect(stages.find((stage) => stage.includes('COPY . .'))).toMatch(
    new RegExp(`^FROM packages .*\nCOPY . .\nRUN .*${manager}\\S* run build `),
  )
})

test.each(['x64', 'arm64'])('on %s, the image keeps only the binaries that it can load', (arch) => {
  const cwd = tempDir()
  const systems = ['android-arm64', 'darwin-x64+arm64', 'ios-x64-simulator', 'win32-x64']
  const linux = ['linux-x64', 'linux-arm64', `linux-${arch}-musl`]
  const kept = [
    `a/prebuilds/linux-${arch}/a.node`,
    'b/prebuilds/index.js',
    'c/prebuilds/linux-x64+arm64/c.node',
  ]
  const all = [...systems, ...linux].flatMap((name) =>
    ['node', 'bare'].map((end) => `a/prebuilds/${name}/a.${end}`),
  )
  for (const path of [...all, ...kept].map((file) => join(cwd, 'node_modules', file))) {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, '')
  }
  const pruning = /(?<=^RUN )find (.*\\\n)*.*/m.exec(dockerfileFor('npm'))![0]
  execFileSync('sh', ['-c', `node() { echo ${arch}; }; ${pruning}`], { cwd })
  expect(globSync('**/*.{node,bare,js}', { cwd: join(cwd, 'node_modules') }).sort()).toEqual(kept)
})
