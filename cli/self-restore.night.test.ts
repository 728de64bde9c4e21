// Three identical processes with empty disks restore their mesh, although they are killed meanwhile.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { createNode } from '../node/index.ts'
import { ReservedPorts } from '../node/peer/platform/reserved-ports.ts'
import { tempDir } from './test-support/run-cli.ts'

const BIN = fileURLToPath(new URL('../bin/mesh.mjs', import.meta.url))
const PEERS = [0, 1, 2]
const secret = '5'.repeat(64)
const eventually = <Result>(check: () => Result) => vi.waitFor(check, { timeout: 60_000, interval: 10 })

test('whoever is killed during the restore or just after it, there is one mesh, and it has the data', async () => {
  const root = tempDir()
  const [archive, secretFile] = [join(root, 'archive'), join(root, 'secret')]
  writeFileSync(secretFile, secret, { mode: 0o600 })
  const former = await createNode({ dataDir: join(root, 'former'), archive })
  await former.kv.put('greeting', 'hello')
  await former[CLOSE]()

  const reserved = new ReservedPorts()
  const addresses = (await reserved.takeMany(3)).map((port) => `127.0.0.1:${port}`)
  const dirOf = (peer: number): string => join(root, `${peer}`)
  const children: ChildProcess[] = []
  const logs = ['', '', '']
  const start = (peer: number): void => {
    const own = ['--data-dir', dirOf(peer), '--listen', addresses[peer]!]
    const shared = ['--expect', '3', '--secret-file', secretFile, '--archive', archive, '--archive-restore']
    const joins = addresses.flatMap((address) => ['--join', address])
    const child = spawn(process.execPath, [BIN, 'node', ...own, ...shared, ...joins])
    logs[peer] = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (logs[peer] += text))
    children[peer] = child
  }
  const kill = async (child: ChildProcess): Promise<void> => {
    if (child.kill('SIGKILL')) await once(child, 'close')
  }
  const restart = async (peer: number, disk: 'kept' | 'empty'): Promise<void> => {
    await kill(children[peer]!)
    if (disk === 'empty') rmSync(dirOf(peer), { recursive: true })
    start(peer)
  }
  onTestFinished(async () => {
    await Promise.all(children.map(kill))
    reserved.free()
  })
  const whoSays = (text: string): Promise<number> =>
    eventually(() => {
      const peers = PEERS.filter((peer) => logs[peer]!.includes(text))
      expect(peers, logs.join('\n')).toHaveLength(1)
      return peers[0]!
    })

  // A pipe in place of an object holds the restore up.
  const logsIn = join(archive, '1', 'logs')
  const chunks = (readdirSync(logsIn, { recursive: true }) as string[]).filter((name) => /\/0+-/.test(name))
  const held = join(logsIn, chunks.toSorted((a, b) => b.length - a.length)[0]!)
  renameSync(held, join(root, 'held'))
  execFileSync('mkfifo', [held])

  for (const peer of PEERS) start(peer)
  await restart(await whoSays('so it restores'), 'empty')
  await restart(await whoSays('so it restores'), 'kept')
  const restorer = await whoSays('so it restores')
  await eventually(() => expect(existsSync(join(dirOf(restorer), 'store.restoring'))).toBe(true))
  await restart((restorer + 1) % 3, 'empty')
  await kill(children[restorer]!)
  renameSync(join(root, 'held'), held)
  start(restorer)
  await restart(await whoSays('the mesh is restored'), 'kept')

  await eventually(() => expect(logs).toEqual(PEERS.map(() => expect.stringContaining('is up'))))
  expect(logs.join()).not.toContain('so it restores')
  const meshes = PEERS.map(
    (peer) => /"id": ?"(\w+)"/.exec(readFileSync(join(dirOf(peer), 'peer.info'), 'utf8'))![1],
  )
  const caller = await createNode({
    dataDir: join(root, 'caller'),
    join: addresses,
    secret,
    host: false,
    keep: false,
  })
  onTestFinished(() => caller[CLOSE]())
  expect(meshes).toEqual(PEERS.map(() => caller.admin.status().meshId))
  expect(await caller.kv.get('greeting')).toMatchObject({ value: 'hello' })
  await eventually(() => expect(readdirSync(join(archive, 'timelines'))).toEqual(['1', '2']))
}, 180_000)
