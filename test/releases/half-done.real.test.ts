// The real releases since 0.6 are killed in the middle of each kind of work, and the present code ends that work once.
// half-done/app.ts shows where the work stands still, and half-done.night.test.ts has the earlier releases.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Code } from './half-done/app.ts'
import type { Setup } from './half-done/peer.ts'
import { PeerProcess } from './half-done/peer-process.ts'
import {
  ALL_WRITES,
  COMPUTATIONS,
  eventually,
  KINDS,
  type Piece,
  send,
  standsStill,
  stopsOf,
} from './half-done/pieces.ts'
import { installed, PRESENT } from './installed.ts'

test.each(['0.7', '0.6'] as const)(
  '[work-keeps-its-version] the half-done work of %s ends once, under its first keys, after a finalization',
  async (release) => {
    const folder = mkdtempSync(join(tmpdir(), 'half-done-'))
    const payments = join(folder, 'payments')
    const peers: PeerProcess[] = []
    onTestFinished(async () => {
      await Promise.all(peers.map((peer) => peer.kill()))
      rmSync(folder, { recursive: true, force: true })
    })
    async function start(code: Code, stops: Setup['stops']): Promise<PeerProcess> {
      const codeFolder = code === 'present' ? PRESENT : await installed(code)
      const options = { dataDir: join(folder, 'data') }
      const peer = new PeerProcess({ code, folder: codeFolder, options, payments, stops })
      peers.push(peer)
      await peer.serving
      return peer
    }
    const { 'retry of a dead letter': _, ...kinds } = {
      ...KINDS,
      ...COMPUTATIONS,
      ...(release === '0.6' && { 'checkpoint of a second method': send('computeWithin') }),
    } as typeof KINDS
    const pieces = Object.entries(kinds).flatMap(([kind, begin]) =>
      (['between', 'deep'] as const).map((point): Piece => ({ name: `${kind}, ${point}`, point, begin })),
    )

    const old = await start(release, stopsOf(pieces))
    await Promise.all(pieces.map(({ name, begin }) => begin(old, name)))
    await standsStill(old, stopsOf(pieces))
    await old.kill()

    const upgraded = await start('present', stopsOf(pieces.map(({ name }) => ({ name, point: 'before' }))))
    // Just after its start, the peer may not have confirmed its release yet.
    const finalized = await vi.waitFor(() => upgraded.at('node.admin.upgrade.finalize'), 30_000)
    expect(finalized).toMatchObject({ isRaised: true })
    await upgraded.kill()

    const peer = await start('present', {})
    for (const { name } of pieces) {
      await eventually(async () => expect(await peer.call('Root', name, 'all'), name).toEqual(['ended']))
      expect(await peer.call('Log', name, 'all'), name).toEqual(ALL_WRITES)
    }
    const paid = new Set(readFileSync(payments, 'utf8').trim().split('\n'))
    const purposes = new Set([...paid].map((line) => (JSON.parse(line) as string[])[0]))
    expect([paid.size, purposes.size]).toEqual([2 * pieces.length, 2 * pieces.length])
  },
  600_000,
) // The first run installs the release.
