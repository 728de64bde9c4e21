// The real 0.7 stores answers in euros, and then migrates the states to cents without marking those answers. The present code
// must not take them for cents, and must go on with them where the class has declared them unchanged.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFailed, onTestFinished, test, vi } from 'vitest'
import { installed, PRESENT } from './installed.ts'
import type { Requests, Setup } from './raised/peer.ts'
import { Remote } from './remote.ts'

const TYPES = ['Changed', 'Unchanged']
/** Each names an actor, and the method that is sent to it. */
const METHODS = ['charge', 'compute', 'start']
const KEYED = { idempotencyKey: 'key' }

const eventually = <Result>(check: () => Result | Promise<Result>) =>
  vi.waitFor(check, { timeout: 30_000, interval: 100 })

test.each(['not finalized', 'finalized'])(
  '[outdated-answer-fails-rerun] [results-keep-their-version] after 0.7 has raised a version, in a mesh that is %s',
  { timeout: 600_000 }, // The first run installs the release.
  async (mesh) => {
    const dataDir = mkdtempSync(join(tmpdir(), 'raised-'))
    const peers: Remote<Requests>[] = []
    const killAll = () => Promise.all(peers.map((peer) => peer.kill()))
    onTestFailed(() => console.error(peers.map(({ output }) => output).join('\n')))
    onTestFinished(async () => {
      await killAll()
      rmSync(dataDir, { recursive: true, force: true })
    })
    async function deploy(folder: string, app: Setup['app']): Promise<Remote<Requests>> {
      await killAll()
      const setup: Setup = { folder, dataDir, app }
      peers.push(new Remote(new URL('./raised/peer.ts', import.meta.url), [JSON.stringify(setup)]))
      return peers.at(-1)!
    }
    const has = (type: string, name: string, state: object) =>
      eventually(async () =>
        expect(await peer.ask('call', type, name, 'view'), `${type}/${name}`).toMatchObject(state),
      )

    let peer = await deploy(await installed('0.7'), 'euros')
    for (const type of TYPES) {
      await peer.ask('call', type, 'keyed', 'add', [20], KEYED)
      for (const method of METHODS) await peer.ask('call', type, method, 'add', [1])
      for (const method of METHODS) await peer.ask('send', type, method, method)
    }
    await eventually(() => expect(new Set(peer.told).size).toBe(TYPES.length * METHODS.length))

    peer = await deploy(await installed('0.7'), 'undeclared')
    for (const type of TYPES)
      for (const name of [...METHODS, 'keyed']) await has(type, name, { isMigrated: true })
    await peer.ask('call', 'Changed', 'last', 'add', [1]) // The migrated states are on the disk by its answer.

    if (mesh === 'finalized') {
      peer = await deploy(PRESENT, 'undeclared')
      expect(await eventually(() => peer.ask('finalize'))).toMatchObject({ isRaised: true })
    }

    peer = await deploy(PRESENT, 'declared')
    const letters = await eventually(async () => {
      const list = await peer.ask('letters')
      expect(list.map(({ type, name }) => `${type}/${name}`).sort()).toEqual(
        METHODS.map((name) => `Changed/${name}`),
      )
      return list
    })
    for (const { cause } of letters) expect(cause).toContain('version 0 of Changed')
    for (const name of METHODS) await has('Changed', name, { fees: [1] })
    await peer.ask(
      'retry',
      letters.map(({ id }) => id),
    )
    for (const name of METHODS) await has('Changed', name, { fees: [1, 2000] })
    for (const name of METHODS) await has('Unchanged', name, { fees: [1, 20] })

    await expect(peer.ask('call', 'Changed', 'keyed', 'add', [20], KEYED)).rejects.toMatchObject({
      code: 'CALL_EXPIRED',
    })
    await expect(peer.ask('call', 'Changed', 'keyed', 'add', [2000], KEYED)).rejects.toMatchObject({
      code: 'KEY_REUSED',
    })
    expect(await peer.ask('call', 'Unchanged', 'keyed', 'add', [20], KEYED)).toBe(20)
    for (const type of TYPES) await has(type, 'keyed', { fees: [20] })
  },
)
