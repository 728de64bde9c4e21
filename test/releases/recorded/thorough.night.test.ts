// What each release has stored opens under the present code: the whole matrix, with the commands that read old data, and with
// kills during the first start.

import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { cli } from '../../../cli/test-support/run-cli.ts'
import { restoreMesh } from '../../../node/index.ts'
import { leavesAlone } from '../directory-content.ts'
import { archiveOptions, isBefore, ORIGINS, originNamed } from './dialect.ts'
import { expectData, expectWorkDoneOnce, valueIn } from './outcome.ts'
import { archiveHasAll, eventually, PEERS } from './recording.ts'
import { RecordedSuite } from './suite.ts'

/** The key of an archive has nothing to do with the founder, so only a release's own meshes are tried without one. */
const MATRIX = ORIGINS.flatMap(({ title, founder }) => [
  ...(founder ? [] : [[title, 'plain'] as const]),
  [title, 'with a key'] as const,
])
const LONG_MS = 300_000

/** Runs a command in this process, with the environment that the recording needs. */
async function mesh(
  { recording }: RecordedSuite,
  ...argv: string[]
): Promise<{ code: number; text: string }> {
  vi.stubEnv('MESH_OLD_KEY_FILE', recording.env.MESH_OLD_KEY_FILE)
  const { code, out, err } = await cli(argv).finally(() => vi.unstubAllEnvs())
  return { code, text: (out + err).replace(/\s+/g, ' ') }
}

describe.each(MATRIX)('%s, %s', (title, variant) => {
  const origin = originNamed(title)
  const { release } = origin
  const suite = new RecordedSuite(origin, variant === 'with a key')
  const hasEncryptedRecords = release === '0.4' && variant === 'with a key'
  const keyFlags = (): string[] => (suite.recording.key ? ['--key-file', suite.recording.keyFile] : [])

  suite.testsOfTheStop()

  test('commands read its backup and its archive, and leave them alone', async () => {
    const { recording } = suite
    const app = join(import.meta.dirname, 'present-app.ts')
    await leavesAlone(recording.archive, async () => {
      for (const argv of [
        ['archive', 'verify', recording.archive],
        ['archive', 'verify', recording.backup],
        ['check', app, '--backup', recording.backup],
        ['restore', recording.archive, '--data-dir', join(recording.folder, 'by-command')],
      ]) {
        const { code, text } = await mesh(suite, ...argv, ...keyFlags())
        expect(code, text).toBe(0)
      }
    })
  })

  if (suite.isOld)
    test('commands say that the directory needs a start, and leave it alone', async () => {
      const dataDir = suite.recording.dataDir(2)
      const advice = new RegExp(`written by ${RegExp.escape(suite.shownRelease)}.*stop all peers`)
      await leavesAlone(dataDir, async () => {
        expect(await mesh(suite, 'doctor', '--data-dir', dataDir)).toEqual({
          code: 0,
          text: expect.stringMatching(advice),
        })
        if (isBefore(release, '0.6'))
          expect((await mesh(suite, 'status', '--data-dir', dataDir)).text).toMatch(advice)
        await expect(restoreMesh(suite.recording.backup, dataDir)).rejects.toThrow(advice)
      })
    })

  if (variant === 'with a key')
    test('its archive is refused without the key, and nothing is written there', async () => {
      const { archive, folder } = suite.recording
      const peer = await suite.recording.process('present')
      await leavesAlone(archive, async () => {
        await expect(peer.ask('restoreMesh', archive, join(folder, 'no-key'))).rejects.toThrow(
          /needs its key/,
        )
        await expect(peer.ask('start', { dataDir: join(folder, 'no-key'), archive })).rejects.toThrow(
          /refuses to bootstrap/,
        )
      })
      await peer.kill()
    })

  if (hasEncryptedRecords)
    test('without MESH_OLD_KEY_FILE, a start and a restore say what to do, and change nothing', async () => {
      const { recording } = suite
      const peer = await recording.process('present', {})
      const advice = /0\.4.*Nothing was changed.*Set MESH_OLD_KEY_FILE/
      await leavesAlone(recording.dataDir(2), async () => {
        await expect(peer.ask('start', recording.optionsOf('present', 2))).rejects.toThrow(advice)
        expect((await cli(['doctor', '--data-dir', recording.dataDir(2)])).code).not.toBe(0)
      })
      const source = recording.source(recording.backup)
      await expect(peer.ask('restoreMesh', source, join(recording.folder, 'no-key'))).rejects.toThrow(advice)
      await peer.kill()
    })

  suite.testOfRestoring('backup')
  suite.testOfRestoring('archive')

  test('a new mesh takes a copy of its archive over, and both timelines restore', async () => {
    const { recording } = suite
    const [url, dataDir] = [join(recording.folder, 'taken-over'), join(recording.folder, 'successor')]
    cpSync(recording.archive, url, { recursive: true })
    const peer = await recording.process('present')
    onTestFinished(() => peer.kill())
    await peer.ask('restoreMesh', recording.source(url), dataDir, { takeOver: true })
    await peer.ask('start', { dataDir, ...archiveOptions('present', url, recording.key) })
    await peer.call('Box/past', 'put', ['taken over'])
    await archiveHasAll(peer)
    for (const [at, value] of [
      [undefined, 'taken over'],
      [recording.earlier, 'earlier'],
    ] as const)
      await suite.restored(url, { at }, async (each) => expect(await valueIn(each, 'Box/past')).toBe(value))
  })

  if (variant === 'plain' || origin.founder)
    test('all peers are killed at several moments of their first start', async () => {
      const { recording } = suite
      // Not later, because calls that several lost hosts have run are put in quarantine.
      for (const afterMs of [20, 60, 150, 400, 1000]) {
        const peers = await Promise.all(PEERS.map(() => recording.process('present')))
        for (const n of PEERS) peers[n]!.ask('start', recording.optionsOf('present', n)).catch(() => {})
        await sleep(afterMs)
        await Promise.all(peers.map((each) => each.kill()))
      }
    })

  suite.testsOfTheDirectories()

  test('single actors go back to a time before the upgrade, and to its backup and its archive', async () => {
    const { recording, peer } = suite
    const restore = async (options: object): Promise<unknown> => {
      await peer.node('admin.actors.restore', 'Box', { name: 'past', force: hasEncryptedRecords, ...options })
      return valueIn(peer, 'Box/past')
    }
    for (const source of [undefined, recording.source(recording.archive)]) {
      expect(await restore({ at: recording.earlier, source })).toBe('earlier')
      expect(await restore({ source: recording.source(recording.backup) })).toBe('later')
    }
  })

  test('[no-half-transaction] one side of a transaction goes back only by force', async () => {
    const { recording, peer } = suite
    for (const source of [undefined, recording.source(recording.archive)])
      await expect(
        peer.node('admin.actors.restore', 'Account', {
          name: 'ada',
          at: recording.earlier,
          source,
          deleteCreated: true,
        }),
      ).rejects.toThrow(/only a part of .*transactions.*force/)
  })

  test('a rollout can go on, and a backup of the upgraded mesh restores', async () => {
    const { recording, peer } = suite
    const argv = [
      'wait',
      '--for',
      'members=3,replicas-ok',
      '--timeout',
      '60s',
      '--data-dir',
      recording.dataDir(0),
    ]
    const { code, text } = await mesh(suite, ...argv)
    expect(code, text).toBe(0)
    const file = join(recording.folder, 'later-backup')
    await peer.node('admin.backup', file)
    await suite.restored(file, {}, async (each) => {
      await expectData(each, recording)
      await expectWorkDoneOnce(each, recording)
    })
  })

  if (hasEncryptedRecords)
    test('peers that have lost MESH_OLD_KEY_FILE say so, and lose nothing', {
      timeout: LONG_MS,
    }, async () => {
      const { recording } = suite
      await suite.restartAll({})
      const advice = expect.stringMatching(/cannot run their actors.*Set MESH_OLD_KEY_FILE/)
      await eventually(async () => expect((await suite.peer.status()).warnings).toContainEqual(advice))
      // The calls fail, unless a compaction has rewritten their actor by now. No failure may outlast the restart.
      const calls = ['large-0', 'large-1', 'small'].map((name) =>
        suite.peer.call(`Box/${name}`, 'run', [], { timeoutMs: 15_000 }),
      )
      await Promise.allSettled(calls)
      await suite.restartAll(recording.env)
      await expectData(suite.peer, recording)
    })

  if (isBefore(release, '0.6'))
    test('the advice of the warnings works', { timeout: LONG_MS }, async () => {
      const { recording } = suite
      const dataDir = ['--data-dir', recording.dataDir(0)]
      const { code, text } = await mesh(
        suite,
        'actors',
        'delete',
        '--all',
        'mesh:consumers',
        '--yes',
        ...dataDir,
      )
      expect(code, text).toBe(0)
      if (hasEncryptedRecords) await mesh(suite, 'actors', 'erase', '--all', ...dataDir)
      await eventually(async () => expect((await suite.peer.status()).warnings).toEqual([]))
      await suite.restartAll({})
      await expectData(suite.peer, recording)
    })

  suite.testsOfTheEnd()
})
