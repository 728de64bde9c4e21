// A backup of 0.3, 0.2 or 0.1 restores whole, and its work ends once. Their data directories are refused with the steps for that.

import { join } from 'node:path'
import { expect, test } from 'vitest'
import { tempDir } from '../../../cli/test-support/run-cli.ts'
import { restoreMesh } from '../../../node/index.ts'
import { checkStates, checkWork, fingerprintOf, record, startPresent } from './checks.ts'

test.each(['0.3', '0.2', '0.1'] as const)(
  'the data of %s comes over by a backup [begun-old-work-is-parked] [old-actors-keep-their-numbers]',
  async (release) => {
    const old = await record(release)
    const oldDataDir = join(old.directory, 'a')
    const before = fingerprintOf(oldDataDir)
    const refusal = {
      code: 'DATA_DIR_OTHER_FORMAT',
      message: expect.stringMatching(
        new RegExp(`written by actor-mesh .*${release}.*"mesh backup.*"mesh restore`),
      ),
    }
    await expect(startPresent(oldDataDir)).rejects.toMatchObject(refusal)
    await expect(restoreMesh(old.backup, oldDataDir)).rejects.toMatchObject(refusal)
    expect(fingerprintOf(oldDataDir)).toEqual(before)

    const dataDir = tempDir()
    const restored = await restoreMesh(old.backup, dataDir)
    expect(restored.warnings).toBeUndefined()
    const present = await startPresent(dataDir)
    const { actors } = await present.node.admin.actors.list({ limit: 1000 })
    expect(restored.actors).toBeGreaterThanOrEqual(actors.filter(({ status }) => status !== 'stopped').length)
    await checkStates(old, present)
    await checkWork(old, present)
  },
  300_000, // The first run installs the release.
)
