// Beside whole.night.test.ts, more of the backups of 0.3, 0.2 and 0.1: encrypted ones, the other commands that read them, and the steps for a data directory.

import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { crc32 } from 'node:zlib'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { cli, tempDir } from '../../../cli/test-support/run-cli.ts'
import { restoreMesh, verifyArchive } from '../../../node/index.ts'
import { installed, PRESENT } from '../installed.ts'
import { checkStates, checkWork, fingerprintOf, record, runWith, startPresent } from './checks.ts'

const [KEY, OTHER_KEY] = ['1'.repeat(64), '2'.repeat(64)]
const TIMEOUT_MS = 400_000

/** A module for `--actors`, with the app's classes for the release in `folder`. */
function moduleFor(folder: string, release?: string): string {
  const file = join(tempDir(), 'actors.mjs')
  const url = (...path: string[]): string => JSON.stringify(pathToFileURL(join(...path)))
  const lines = [
    `import * as library from ${url(folder, 'node/index.ts')}`,
    `import { appOf } from ${url(import.meta.dirname, 'app.ts')}`,
    `export const { Account, Doc, Order, Fragile, Machine, User } = appOf(library, ${JSON.stringify(release)}, [])`,
  ]
  writeFileSync(file, lines.join('\n'))
  return file
}

/** Changes a byte in the middle of each frame that is larger than 100 KB, and gives the frame the right checksum again. */
function forged(backup: string): string {
  const bytes = readFileSync(backup)
  for (let at = 20; at < bytes.length; at += 8 + bytes.readUInt32BE(at)) {
    const payload = bytes.subarray(at + 8, at + 8 + bytes.readUInt32BE(at))
    if (payload.length < 100_000) continue
    payload[payload.length >> 1]! ^= 1
    bytes.writeUInt32BE(crc32(payload), at + 4)
  }
  writeFileSync(`${backup}.forged`, bytes)
  return `${backup}.forged`
}

describe.each(['0.3', '0.2', '0.1'] as const)('%s', (release) => {
  test(
    'an encrypted backup restores with its key, and only with that',
    async () => {
      const old = await record(release, KEY)
      const dataDir = tempDir()
      await expect(restoreMesh(old.backup, dataDir)).rejects.toThrow(/needs the encryption key.*--key-file/)
      await expect(restoreMesh({ url: old.backup, key: OTHER_KEY }, dataDir)).rejects.toThrow(
        /needs the encryption key/,
      )
      await expect(restoreMesh({ url: forged(old.backup), key: KEY }, dataDir)).rejects.toThrow(/changed/)
      expect(readdirSync(dataDir)).toEqual([])
      const { warnings } = await restoreMesh({ url: old.backup, key: KEY }, dataDir)
      expect(warnings).toEqual([expect.stringMatching(/encrypted disks/)])
      const present = await startPresent(dataDir)
      await checkStates(old, present)
      await checkWork(old, present)
    },
    TIMEOUT_MS,
  )

  test(
    'a backup from the middle of a key change needs both keys',
    async () => {
      const directory = await runWith(release, 'record-key-change.ts', KEY, OTHER_KEY)
      const [source, dataDir] = [{ url: join(directory, 'backup'), key: KEY }, tempDir()]
      await expect(restoreMesh({ ...source, url: join(directory, 'peer') }, dataDir)).rejects.toThrow(
        /identity of one peer/,
      )
      await expect(restoreMesh(source, dataDir)).rejects.toThrow(
        /change of the encryption key.*Set MESH_OLD_KEY_FILE/,
      )
      writeFileSync(join(directory, 'keys'), OTHER_KEY)
      vi.stubEnv('MESH_OLD_KEY_FILE', join(directory, 'keys'))
      const { warnings } = await restoreMesh(source, dataDir).finally(() => vi.unstubAllEnvs())
      expect(warnings).toEqual([
        expect.stringMatching(/encrypted disks/),
        expect.stringMatching(/Those of Daemon/),
      ])
      const { node, Account } = await startPresent(dataDir)
      await node.admin.resume()
      const lastSends = release === '0.1' ? [] : ['last send'] // A deletion in 0.1 dropped them.
      await expect
        .poll(() => node.actor(Account, 'main').credits())
        .toEqual(['under the old key', ...lastSends])
      await expect.poll(async () => (await node.admin.actors.list({ type: 'Fragile' })).actors).toEqual([])
    },
    TIMEOUT_MS,
  )

  test(
    'a backup can be verified and checked, and gives single actors back',
    async () => {
      const old = await record(release)
      const temporary = tempDir()
      const cut = join(old.directory, 'cut')
      writeFileSync(cut, readFileSync(old.backup).subarray(0, -1))
      const [actors, dataDir] = [moduleFor(PRESENT), tempDir()]
      vi.stubEnv('TMPDIR', temporary)
      onTestFinished(() => void vi.unstubAllEnvs())
      expect(await verifyArchive(old.backup)).toMatchObject({ address: old.backup, problems: [] })
      await expect(verifyArchive(cut)).rejects.toThrow(
        /its end is missing. Nothing was changed. Use another backup/,
      )
      await expect(verifyArchive({ url: old.backup, key: KEY })).rejects.toThrow(
        /not made with an encryption key/,
      )
      expect(readdirSync(temporary)).toEqual([])
      vi.stubEnv('TMPDIR', join(temporary, 'missing'))
      await expect(verifyArchive(old.backup)).rejects.toThrow(/Set TMPDIR/)
      vi.unstubAllEnvs()
      const checked = await cli(['check', actors, '--backup', old.backup])
      expect(checked, checked.out + checked.err).toMatchObject({ code: 0 })

      const { node, Doc } = await startPresent(dataDir)
      await node.admin.actors.restore(Doc, { source: old.backup })
      for (const [name, { state }] of Object.entries(old.docs))
        expect((await node.actor(Doc, name).view()).state).toEqual({ ...state, from: 2 })
    },
    TIMEOUT_MS,
  )

  test(
    'the steps that the refusal of a data directory gives work',
    async () => {
      const old = await record(release)
      const folder = await installed(release)
      const [mesh, actors] = [join(folder, 'bin/mesh.mjs'), moduleFor(folder, release)]
      const [first, ...others] = ['a', 'b', 'c'].map((name) => join(old.directory, name)) as [
        string,
        ...string[],
      ]
      const before = fingerprintOf(first)
      const refusal = spawnSync(
        process.execPath,
        [join(PRESENT, 'bin/mesh.mjs'), 'node', '--data-dir', first],
        { encoding: 'utf8', timeout: 60_000 },
      )
      expect(fingerprintOf(first)).toEqual(before)
      expect(refusal.stderr.replace(/\s+/g, ' ')).toMatch(
        /start the peers with that release.*"mesh backup.*"mesh restore/,
      )

      const peers = [first, ...others].map((dataDir) =>
        spawn(
          process.execPath,
          [mesh, 'node', '--data-dir', dataDir, '--actors', actors, '--resources', 'slots=2'],
          {
            stdio: 'ignore',
          },
        ),
      )
      const ends = peers.map((peer) => once(peer, 'close'))
      const stop = async (): Promise<void> => {
        for (const peer of peers) peer.kill('SIGKILL')
        await Promise.all(ends)
      }
      onTestFinished(stop)
      const backup = join(old.directory, 'second')
      await vi.waitFor(
        () => promisify(execFile)(process.execPath, [mesh, 'backup', backup, '--data-dir', first]),
        {
          timeout: 120_000,
          interval: 1000,
        },
      )
      await stop()

      const dataDir = tempDir()
      expect(await cli(['restore', backup, '--data-dir', dataDir])).toMatchObject({ code: 0 })
      await checkStates(old, await startPresent(dataDir))
    },
    TIMEOUT_MS,
  )
})
