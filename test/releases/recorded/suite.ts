// The tests for the data of one release. They share one recording, and run in their order: the peers of the release are killed,
// and the present code starts on what they have left.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { openObjects } from '../../../checkpoint/archive/address.ts'
import { Catalog } from '../../../checkpoint/archive/catalog.ts'
import { Cipher } from '../../../checkpoint/archive/cipher.ts'
import { PartStore } from '../../../checkpoint/archive/parts.ts'
import { StoredLog } from '../../../checkpoint/archive/stored-log.ts'
import { FORMAT_OF_0_6, releaseOf } from '../../../checkpoint/format.ts'
import type { RestoreOptions } from '../../../node/api/admin.ts'
import { verifyArchive } from '../../../node/index.ts'
import { leavesAlone } from '../directory-content.ts'
import type { Release } from '../installed.ts'
import { expectCrashesAreHarmless } from './crashes.ts'
import { isBefore, type Origin } from './dialect.ts'
import { expectData, expectWorkDoneOnce, expectWorkFinishes, valueIn } from './outcome.ts'
import type { PeerProcess } from './peer-process.ts'
import { archiveHasAll, eventually, Recording, USERS } from './recording.ts'
import { RegistryTwin, registryCodeOf } from './registry-twin.ts'

/** It may have to install the release first. */
const RECORDING_MS = 400_000

export class RecordedSuite {
  readonly release: Release
  /** The mesh cannot run beside the present code, and its data opens at mesh version 2. */
  readonly isOld: boolean
  /** What the present code calls the release in its messages. */
  readonly shownRelease: string
  recording!: Recording
  /** The present code on the three directories. */
  peers: readonly PeerProcess[] = []
  #restores = 0

  constructor(origin: Origin, isEncrypted: boolean) {
    this.release = origin.release
    this.isOld = origin.meshVersion < 2
    this.shownRelease = isBefore(origin.release, '0.6')
      ? `actor-mesh ${origin.release}`
      : releaseOf(FORMAT_OF_0_6)
    beforeAll(async () => {
      this.recording = new Recording(origin, isEncrypted)
      await this.recording.record()
    }, RECORDING_MS)
    beforeEach(({ onTestFailed }) => onTestFailed(() => console.error(this.recording.output)))
    afterAll(() => this.recording.close())
  }

  get peer(): PeerProcess {
    return this.peers[0]!
  }

  /** Kills the peers of the present code, and starts them with that environment. */
  async restartAll(env: NodeJS.ProcessEnv): Promise<void> {
    await Promise.all(this.peers.map((each) => each.kill()))
    this.peers = await this.recording.startAll('present', env)
  }

  /** Restores a backup or the archive, and gives the peer of the new mesh to `use`. */
  async restored(
    url: string,
    options: RestoreOptions,
    use: (peer: PeerProcess) => Promise<void>,
  ): Promise<void> {
    const { recording } = this
    const dataDir = join(recording.folder, `restored-${this.#restores++}`)
    const peer = await recording.process('present')
    await peer.ask('restoreMesh', recording.source(url), dataDir, options)
    await peer.ask('start', { dataDir })
    await use(peer).finally(() => peer.kill())
  }

  /** Kills the peers of the release. */
  testsOfTheStop(): void {
    test('the peers are killed', async () => {
      const { recording } = this
      const [last, ...others] = recording.peers as [PeerProcess, ...PeerProcess[]]
      await Promise.all(others.map((each) => each.kill()))
      if (this.isOld) await this.#expectRefusals()
      await last.kill()
    })

    test('the present code computes the same registry from the archived logs', async () => {
      const { recording } = this
      const code = await registryCodeOf(this.release)
      const kinds = new Set<string>()
      const key = recording.key === undefined ? undefined : new Cipher(Buffer.from(recording.key, 'hex'))
      const objects = await openObjects({ url: recording.archive })
      onTestFinished(() => objects.close())
      const { store, logs } = await Catalog.read(new PartStore(objects, '1/', key))
      for (const log of logs.values().filter((each) => each.class === 'registry')) {
        const twin = new RegistryTwin(code)
        for await (const blocks of new StoredLog(store, log).scan(0, log.length))
          for (const { command } of blocks.flatMap((block) => twin.add(block))) kinds.add(command.kind)
      }
      expect([...kinds]).toEqual(expect.arrayContaining(['shard', 'close', 'markCold']))
    })

    if (this.isOld)
      test('a crash at any step of the upgrade is harmless', () =>
        expectCrashesAreHarmless(this.recording.dataDir(1), join(this.recording.folder, 'scratch')))
  }

  /** While peer 0 of the release still runs. */
  async #expectRefusals(): Promise<void> {
    const { recording, shownRelease } = this
    const present = await recording.process('present')
    const refusal = (code: string, text: string) => ({ code, message: expect.stringContaining(text) })
    await expect(present.ask('start', recording.optionsOf('present', 0))).rejects.toMatchObject(
      refusal('DATA_DIR_IN_USE', `a process of ${shownRelease} still uses`),
    )
    rmSync(join(recording.dataDir(1), 'holder.info'), { force: true }) // It names the killed process, and goes with the lock.
    await leavesAlone(recording.dataDir(1), () =>
      expect(present.ask('start', recording.optionsOf('present', 1))).rejects.toMatchObject(
        refusal('DATA_DIR_OTHER_FORMAT', `${shownRelease}, which still runs at 127.0.0.1:`),
      ),
    )
    await present.kill()
  }

  testOfRestoring(source: 'backup' | 'archive'): void {
    test(`its ${source} restores, and the work finishes once`, async () => {
      const { recording } = this
      expect(await verifyArchive(recording.source(recording[source]))).toMatchObject({ problems: [] })
      await this.restored(recording[source], {}, async (peer) => {
        await this.#expectVersion(peer)
        await expectData(peer, recording)
        await peer.node('admin.resume')
        await expectWorkFinishes(peer, recording)
      })
    })
  }

  /** Leaves the present code running on the directories. */
  testsOfTheDirectories(): void {
    test('its directories open, and the work finishes once', async () => {
      const { recording } = this
      this.peers = await recording.startAll('present')
      await expectData(this.peer, recording)
      await expectWorkFinishes(this.peer, recording)
      await this.#expectVersion(this.peer)
    })

    test('a cursor of its change feed goes on', async () => {
      const changed = (await this.peer.ask('changes', this.recording.cursor)).map(({ name }) => name)
      expect(changed).toContain(USERS.at(-1))
      expect(changed).not.toContain(USERS[0])
    })

    test('each removed feature has one warning', async () => {
      const expected = [
        ...(isBefore(this.release, '0.6') ? [expect.stringContaining('this mesh had consumers')] : []),
        ...(this.recording.env.MESH_OLD_KEY_FILE ? [expect.stringContaining('mesh actors erase --all')] : []),
      ]
      await eventually(async () => expect((await this.peer.status()).warnings).toEqual(expected))
    })

    test('the archive goes on in its timeline, and restores a time before the upgrade', async () => {
      const { recording } = this
      await archiveHasAll(this.peer)
      expect((await this.peer.status()).archive).toMatchObject({ timeline: 1, gaps: [] })
      expect(await verifyArchive(recording.source(recording.archive))).toMatchObject({ problems: [] })
      await this.restored(recording.archive, { at: recording.earlier }, async (peer) => {
        expect(await valueIn(peer, 'Box/past')).toBe('earlier')
        await this.#expectVersion(peer)
      })
    })
  }

  /** Kills the peers of the present code. */
  testsOfTheEnd(): void {
    test('no work has run again since', () => expectWorkDoneOnce(this.peer, this.recording))

    if (isBefore(this.release, '0.7'))
      test('the release refuses a directory that the present code has used', async () => {
        const { recording, release } = this
        await Promise.all(this.peers.map((each) => each.kill()))
        const old = await recording.process(release)
        await leavesAlone(recording.dataDir(0), () =>
          expect(old.ask('start', recording.optionsOf(release, 0))).rejects.toThrow(/a newer release/),
        )
      })
  }

  async #expectVersion(peer: PeerProcess): Promise<void> {
    await eventually(async () =>
      expect((await peer.status()).upgrade?.meshVersion).toBe(Math.max(2, this.recording.origin.meshVersion)),
    )
  }
}
