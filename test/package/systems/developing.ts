// What a developer does in a day, for `node:test` in a project that has the package. It needs no shell and no signal but
// the kill, so it runs on every system. The argument is the part: `commands` or `frameworks`.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { text as textOf } from 'node:stream/consumers'
import { afterEach, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

const MESH = 'node_modules/actor-mesh/bin/mesh.mjs'
const ORIGIN = /http:\/\/127\.0\.0\.1:\d+/
const WAIT_MS = 120_000
const COUNTER = readFileSync('counter.js', 'utf8')

const kills: (() => Promise<unknown>)[] = []
afterEach(async () => {
  for (const kill of kills.splice(0)) await kill()
  writeFileSync('counter.js', COUNTER)
})

/** The name has what the home directory of a user may have. */
const dataOf = (name: string): string => `data/José 李/${name}`

/** Starts Node.js with these arguments. `data` names its data directory. */
function start(line: string, data: string) {
  const env = { ...process.env, MESH_DATA_DIR: dataOf(data) }
  const child = spawn(process.execPath, line.split(' '), { env, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      output += text
    })
  const closed = once(child, 'close')
  const kill = (signal: NodeJS.Signals): Promise<unknown> => {
    child.kill(signal)
    return closed
  }
  kills.push(() => kill('SIGTERM'))
  async function prints(text: RegExp): Promise<string> {
    for (const end = Date.now() + WAIT_MS; !text.test(output); await sleep(50))
      assert(child.exitCode === null && Date.now() < end, `"${line}" did not print ${text}:\n${output}`)
    return text.exec(output)![0]
  }
  return {
    kill,
    prints,
    async succeeds(): Promise<string> {
      assert.equal((await closed)[0], 0, `"${line}" failed:\n${output}`)
      return output
    },
    async answers(path: string, text: RegExp): Promise<void> {
      // Wine 8 lacks the option for TCP keep-alive that `fetch` sets.
      const [response] = await once(get((await prints(ORIGIN)) + path, { agent: false }), 'response')
      const answer = await textOf(response)
      assert.match(answer, text, `${path} gave ${answer}\n${output}`)
    },
  }
}

const mesh = (line: string, data: string): Promise<string> => start(`${MESH} ${line}`, data).succeeds()

async function counts(count: number, data: string, flags = ''): Promise<void> {
  assert.match(await mesh(`call Counter/visits increment${flags}`, data), new RegExp(`^${count}$`, 'm'))
}

async function peer(data: string, flags = '') {
  const running = start(`${MESH} node --actors mesh.js${flags}`, data)
  await mesh('wait --for members=1 --timeout 2m', data)
  return running
}

/** The second release counts by tens. */
const saveSecondRelease = (): void =>
  writeFileSync(
    'counter.js',
    COUNTER.replace('++this.state.count', 'this.state.count += 10').replace("'first'", "'second'"),
  )

describe('commands', { skip: process.argv[2] !== 'commands' }, () => {
  test('a test mesh, a worker and the dashboard', async () => {
    await start('--test a.test.mjs', 'none').succeeds()
    await start('app.mjs', 'none').prints(/^count 1$/m)
  })

  test('a peer outlives a kill, and comes back from its backup and its archive', async () => {
    const first = await peer('peer', ' --archive archive')
    await counts(1, 'peer')
    await first.kill('SIGKILL')
    const second = await peer('peer', ' --archive archive')
    await counts(2, 'peer')
    for (const line of ['doctor', 'actors history Counter/visits', 'check mesh.js', 'backup backup', 'leave'])
      await mesh(line, 'peer')
    await second.succeeds()
    await assert.rejects(mesh('restore mesh.js', 'backup'), /backup/)
    assert.deepEqual(readdirSync(dataOf('backup')), [])
    for (const source of ['backup', 'archive']) {
      await mesh(`restore ${source}`, source)
      await peer(source)
      await counts(3, source)
    }
  })

  test('a second server attaches to the first, and takes over after its kill', async () => {
    const first = start('server.js', 'shared')
    await first.answers('/count', /^count 1$/)
    const second = start('server.js', 'shared')
    await second.answers('/count', /^count 2$/)
    await first.kill('SIGKILL')
    await second.answers('/count', /^count 3$/)
    await counts(4, 'shared')
  })

  test('mesh dev loads an edit', async () => {
    const dev = start(`${MESH} dev mesh.js`, 'dev')
    await dev.prints(/save a file/)
    await counts(1, 'dev')
    saveSecondRelease()
    await dev.prints(/loaded counter\.js/)
    await counts(11, 'dev')
  })

  test('a testnet in the background loses a peer, and ends', async () => {
    const testnet = (line: string) => mesh(`testnet ${line}`, 'none')
    await testnet('up --peers 3 --actors mesh.js')
    try {
      await counts(1, 'none', ' --data-dir mesh-testnet/peer-0')
      if (process.platform === 'win32') await assert.rejects(testnet('freeze 0'), /kill it instead/)
      await testnet('kill 0')
      await counts(2, 'none', ' --data-dir mesh-testnet/peer-1')
      await testnet('start 0')
    } finally {
      await testnet('down')
    }
    assert(!existsSync('mesh-testnet/peer-0'))
  })
})

describe('frameworks', { skip: process.argv[2] !== 'frameworks' }, () => {
  const devServers = {
    vite: 'node_modules/vite/bin/vite.js --host 127.0.0.1 --port 0',
    next: 'node_modules/next/dist/bin/next dev --hostname 127.0.0.1 --port 0',
  }
  for (const [name, line] of Object.entries(devServers))
    test(`the dev server of ${name} loads an edit`, async () => {
      const server = start(line, name)
      await server.answers('/count', /^count 1$/)
      await server.answers('/apart', /^first$/)
      saveSecondRelease()
      await server.prints(/loaded /)
      await server.answers('/count', /^count 11$/)
      await server.answers('/apart', /^second$/)
      await server.answers('/mesh/Counter/visits/read', /11/)
    })
})
