// The local socket as each system has it. Elsewhere than on Windows, the name of a pipe is a file in the working directory.

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createConnection, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { text } from 'node:stream/consumers'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { readLocation, writeLocation } from './location.ts'
import { newPipe } from './pipe.ts'
import { badInput, serve } from './serve.ts'
import { ControlSocket } from './socket.ts'

/** A directory whose path is too long for the address of a socket. */
function directoryOn(platform: NodeJS.Platform): string {
  const [root, before] = [mkdtempSync(join(tmpdir(), 'socket-test-')), process.cwd()]
  const pretence = vi.spyOn(process, 'platform', 'get').mockReturnValue(platform)
  process.chdir(root)
  onTestFinished(() => {
    pretence.mockRestore()
    process.chdir(before)
    rmSync(root, { recursive: true })
  })
  return mkdtempSync(join(root, 'long'.repeat(25)))
}

async function served(directory: string, upgrade?: (socket: Duplex) => void) {
  const server = await serve(directory, { 'POST /echo': (body) => body }, () => badInput('in use'), upgrade)
  onTestFinished(() => server.close())
  return server
}

const clientOf = (directory: string) => new ControlSocket(directory, { what: 'it', notRunning: 'nobody' })
const echo = (directory: string, waitMs = 5000) => clientOf(directory).send('POST /echo', 'private', waitMs)
const NOT_RUNNING = { code: 'NOT_RUNNING' }
const isLinux = process.platform === 'linux'

describe.each<NodeJS.Platform>(isLinux ? ['linux', 'darwin', 'win32'] : [process.platform])(
  '%s',
  (platform) => {
    test('a client reaches one server after the other, and they leave nothing behind', async () => {
      const directory = directoryOn(platform)
      const client = clientOf(directory)
      for (const round of [1, 2]) {
        await expect(client.upgrade()).rejects.toMatchObject(NOT_RUNNING)
        const server = await served(directory)
        await expect(served(directory)).rejects.toThrow('in use')
        expect(await client.send('POST /echo', round, 5000)).toBe(round)
        await expect(client.upgrade()).rejects.toMatchObject({ code: 'UNKNOWN_ROUTE' })
        await server.close()
        expect(readdirSync(directory)).toEqual([])
      }
    })

    test('an upgraded connection keeps its first bytes, and outlasts its deadline and the server', async () => {
      const directory = directoryOn(platform)
      const server = await served(directory, (socket) => {
        socket.write('first ')
        socket.once('data', (data) => socket.end(data))
      })
      vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
      onTestFinished(() => void vi.useRealTimers())
      const socket = await clientOf(directory).upgrade()
      await echo(directory)
      await server.close()
      vi.runAllTimers()
      socket.write('second')
      expect(await text(socket)).toBe('first second')
    })
  },
)

describe('[socket-is-private]: a named pipe', () => {
  test.each(['0'.repeat(32), 'POST /echo HTTP/1.1\r\nhost: localhost\r\n\r\n'])(
    'answers nothing to %j',
    async (said) => {
      const directory = directoryOn('win32')
      await served(directory)
      const stranger = createConnection(readLocation(directory)!.pipe!.name)
      stranger.write(said)
      expect(await text(stranger)).toBe('')
    },
  )

  test.each([
    ['repeats the password', 'NOT_RUNNING', 5000],
    ['is silent', 'NO_ANSWER', 200],
  ])('whose name was taken by one who %s gets no request, and is replaced', async (how, code, waitMs) => {
    const [directory, pipe] = [directoryOn('win32'), newPipe()]
    writeLocation(directory, { pid: 1, pipe })
    const heard = new Set<string>()
    const stranger = createServer((socket) => {
      socket.on('data', (data) => heard.add(String(data)))
      if (how !== 'is silent') socket.pipe(socket)
    })
    onTestFinished(() => void stranger.close())
    await once(stranger.listen(pipe.name), 'listening')
    await expect(echo(directory, waitMs)).rejects.toMatchObject({ code })
    await served(directory)
    expect(await echo(directory)).toBe('private')
    expect([...heard]).toEqual([pipe.clientPassword])
  })

  test('is not reached through a copy of its directory', async () => {
    const directory = directoryOn('win32')
    await served(directory)
    copyFileSync(join(directory, 'control.info'), 'control.info')
    await expect(echo('.')).rejects.toMatchObject(NOT_RUNNING)
  })
})

const NAMESPACES = ['--map-root-user', '--mount', '--net', '--pid', '--fork', '--mount-proc']

test.for(['this machine', 'a container'])(
  'a worker of node:cluster serves on %s',
  async (where, { skip }) => {
    const isContained = where === 'a container'
    skip(isContained && spawnSync('unshare', [...NAMESPACES, 'true']).status !== 0, 'it needs namespaces')
    const [directory, volume] = [directoryOn(process.platform), 'volume'.repeat(20)]
    mkdirSync(volume)
    writeFileSync(
      'server.mjs',
      `import cluster from 'node:cluster'
    import { serve } from '${new URL('serve.ts', import.meta.url)}'
    if (cluster.isPrimary) {
      cluster.fork()
      process.stdin.resume().on('end', () => process.exit())
    } else {
      await serve(process.argv[2], {}, Error, (socket) => socket.end('hello'))
      console.log('ready')
    }`,
    )
    const contained = 'mount --bind "$1" "$2" && TMPDIR=/nowhere exec "$0" server.mjs "$2"'
    const child = isContained
      ? spawn('unshare', [...NAMESPACES, 'sh', '-c', contained, process.execPath, directory, volume])
      : spawn(process.execPath, ['server.mjs', directory])
    onTestFinished(async () => {
      child.stdin.end()
      await once(child, 'close')
    })
    await once(child.stdout, 'data')
    expect(await text(await clientOf(directory).upgrade())).toBe('hello')
  },
)

test('a request with a probe waits for as long as that succeeds', async () => {
  const directory = directoryOn(process.platform)
  const slow = Promise.withResolvers<string>()
  const server = await serve(directory, { 'POST /slow': () => slow.promise }, () => badInput('in use'))
  onTestFinished(() => server.close())
  const send = (probe: () => Promise<void>) => clientOf(directory).send('POST /slow', {}, 10, { probe })
  await expect(send(() => Promise.reject(new Error('frozen')))).rejects.toThrow('frozen')
  let probes = 0
  expect(await send(async () => (++probes === 3 ? slow.resolve('done') : undefined))).toBe('done')
})
