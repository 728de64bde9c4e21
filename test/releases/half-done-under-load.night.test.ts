// Three peers of the real 0.5 or 0.4 are killed while they work through long queues of sends. So the kill finds nested writes
// between peers, and transactions in each phase of their commit. Under the present code, each send takes effect once, in order.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFailed, onTestFinished, test, vi } from 'vitest'
import type { NodeStatus } from '../../node/api/admin.ts'
import { type Code, SIDES } from './half-done/app.ts'
import { PeerProcess } from './half-done/peer-process.ts'
import { installed, PRESENT } from './installed.ts'

const ENTRIES = Array.from({ length: 60 }, (_, n) => `entry ${n}`)
const LINES = ['copy', 'copyAtOnce'].flatMap((method) =>
  Array.from({ length: 12 }, (_, n) => ({ method, name: `${method} ${n}` })),
)

const eventually = (check: () => Promise<void>): Promise<void> =>
  vi.waitFor(check, { timeout: 120_000, interval: 50 })

test.each(['0.5', '0.4'] as const)(
  'the sends and transactions of %s take effect once',
  { timeout: 600_000 },
  async (release) => {
    const folder = mkdtempSync(join(tmpdir(), 'under-load-'))
    const peers: PeerProcess[] = []
    const killAll = () => Promise.all(peers.map((peer) => peer.kill()))
    onTestFailed(() => console.error(peers.map(({ output }) => output).join('\n')))
    onTestFinished(async () => {
      await killAll()
      rmSync(folder, { recursive: true, force: true })
    })
    async function start(code: Code, n: number, invite?: string): Promise<PeerProcess> {
      const peer = new PeerProcess({
        code,
        folder: code === 'present' ? PRESENT : await installed(code),
        options: { dataDir: join(folder, `${n}`), keep: true, ...(invite && { invite }) },
        payments: join(folder, 'payments'),
        stops: {},
      })
      peers.push(peer)
      await peer.serving
      return peer
    }

    const founder = await start(release, 0)
    for (const n of [1, 2]) await start(release, n, await founder.at<string>('node.invite'))
    await eventually(async () =>
      expect((await founder.at<NodeStatus>('node.status')).registryReplicas).toBe(3),
    )
    await Promise.all(
      LINES.map(({ name, method }) => founder.call('Sender', name, 'postEach', [method, ENTRIES])),
    )
    const last = LINES.at(-1)!.name
    await eventually(async () => expect(await founder.call('Root', last, 'all')).not.toEqual([]))
    await killAll()

    const [peer] = await Promise.all([start('present', 0), start('present', 1), start('present', 2)])
    for (const { name } of LINES) {
      await eventually(async () => expect(await peer.call('Root', name, 'all'), name).toEqual(ENTRIES))
      for (const side of SIDES)
        expect(await peer.call('Log', `${name} ${side}`, 'all'), name).toEqual(ENTRIES)
    }
    expect(await peer.at('node.admin.deadLetters.list')).toEqual([])
  },
)
