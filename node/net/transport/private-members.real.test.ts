// [private-members-checked], [changed-libp2p-fails-start]. Each case starts a real peer in a process whose loader has changed
// the source of one package, as another version of it might.

import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { PACKAGE_ROOT } from '../../entries.ts'
import { hasPinnedLibp2p } from './private-members.ts'
import type { ChangedStart } from './test-support/changed-libp2p.ts'

const { dependencies } = JSON.parse(readFileSync(new URL('package.json', PACKAGE_ROOT), 'utf8'))

function tempFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'libp2p-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  return folder
}

async function start(how: Omit<ChangedStart, 'dataDir'>): Promise<{ code?: string; message?: string }> {
  const program = join(import.meta.dirname, 'test-support/changed-libp2p.ts')
  const { stdout } = await promisify(execFile)(process.execPath, [
    program,
    JSON.stringify({ ...how, dataDir: tempFolder() }),
  ])
  return JSON.parse(stdout)
}

const renamed = (file: string, member: string) => ({
  file,
  from: `(?<=(?<!init)\\.|^ +)${member}\\b`,
  to: `${member}2`,
})

/** The package, a member, and the files that use it. */
const MEMBERS = [
  ['libp2p', 'muxer', '/libp2p/dist/src/connection.js'],
  ['libp2p', 'dialTransportForMultiaddr', '/libp2p/dist/'],
  ['@libp2p/utils', 'onData', '/@libp2p/'],
  ['@libp2p/utils', 'send', '/abstract-stream-muxer.js'],
  ['@libp2p/utils', 'lengthDecoder', '/length-prefixed-decoder.js'],
  ['@libp2p/tcp', 'socket', '/tcp/dist/src/socket-to-conn.js'],
  ['@libp2p/tcp', 'server', '/tcp/dist/src/listener.js'],
  ['@libp2p/websockets', 'websocket', '/websocket-to-conn.js'],
  ['@libp2p/websockets', 'server', '/websockets/dist/src/listener.js'],
  ['@libp2p/noise', 'decoder', '/noise/dist/'],
  ['@libp2p/yamux', 'incomingStream', '/yamux/dist/'],
  ['@libp2p/yamux', 'recvWindowCapacity', '/yamux/dist/'],
  ['@libp2p/gossipsub', 'handlePeerReadStreamError', '/gossipsub/dist/'],
  ['@libp2p/mdns', 'serviceTag', '/mdns/dist/src/mdns.js'],
] as const

test('the unchanged packages start', async () => {
  expect(await start({ uses: '@libp2p/websockets' })).toEqual({})
})

test.each(MEMBERS)('the start fails if %s has lost its %s', async (name, member, file) => {
  const { code, message } = await start({ edit: renamed(file, member), uses: name })
  expect(code).toBe('UNSUPPORTED_PLATFORM')
  expect(message).toContain(`${name} has lost or changed its member "${member}"`)
  expect(message).toContain(`"overrides": { "${name}": "${dependencies[name]}"`)
})

test('the start fails if a member has another type', async () => {
  const edit = {
    file: '/yamux/dist/src/stream.js',
    from: '(?<=this.recvWindowCapacity = this.recvWindow;)',
    to: 'this.recvWindow += "";',
  }
  expect(await start({ edit })).toMatchObject({ message: expect.stringContaining('"recvWindow"') })
})

test('the installed versions are the pinned ones', () => {
  expect(hasPinnedLibp2p()).toBe(true)
})

test.each(['@libp2p/yamux', '@libp2p/utils', '@libp2p/tcp/node_modules/@libp2p/utils'])(
  'another version of %s is not the pinned one',
  (other) => {
    const root = tempFolder()
    const install = (path: string, manifest: object): void => {
      mkdirSync(join(root, path), { recursive: true })
      writeFileSync(join(root, path, 'package.json'), JSON.stringify({ ...manifest, dependencies }))
    }
    install('.', {})
    for (const [name, version] of Object.entries(dependencies)) install(`node_modules/${name}`, { version })
    install(`node_modules/${other}`, { version: '99.0.0' })
    expect(hasPinnedLibp2p(pathToFileURL(`${root}/`))).toBe(false)
    install(`node_modules/${other}`, { version: dependencies[other.replace(/.*node_modules./, '')] })
    expect(hasPinnedLibp2p(pathToFileURL(`${root}/`))).toBe(true)
  },
)
