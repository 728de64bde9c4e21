// Upgrades with a stop that do not go by the book, and what only one release had.

import { randomBytes } from 'node:crypto'
import { appendFileSync, cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFailed, onTestFinished, test } from 'vitest'
import { cli } from '../../../cli/test-support/run-cli.ts'
import type { NodeOptions } from '../../../node/index.ts'
import { leavesAlone } from '../directory-content.ts'
import { type Code, originNamed } from './dialect.ts'
import { expectData, expectWorkDoneOnce, expectWorkFinishes, valueIn } from './outcome.ts'
import type { PeerProcess } from './peer-process.ts'
import { archiveHasAll, eventually, Recording } from './recording.ts'

function recordingOf(origin: string, isEncrypted = false): Recording {
  const recording = new Recording(originNamed(origin), isEncrypted)
  onTestFailed(() => console.error(recording.output))
  onTestFinished(() => recording.close())
  return recording
}

async function started(recording: Recording, code: Code, peer = 0, more: object = {}): Promise<PeerProcess> {
  const made = await recording.process(code)
  await made.ask('start', { ...recording.optionsOf(code, peer), ...more } as NodeOptions)
  return made
}

const reachesVersion2 = (peer: PeerProcess): Promise<void> =>
  eventually(async () => expect((await peer.status()).upgrade?.meshVersion).toBe(2))

test.each(['0.6', '0.5', '0.4'] as const)(
  'two of three peers of %s finish the work, and the third is upgraded beside them',
  { timeout: 400_000 },
  async (release) => {
    const recording = recordingOf(release)
    await recording.record()
    await Promise.all(recording.peers.map((each) => each.kill()))
    const [first] = await Promise.all([started(recording, 'present', 0), started(recording, 'present', 1)])
    await expectData(first, recording)
    await expectWorkFinishes(first, recording)
    await expect(first.node('admin.upgrade.finalize')).rejects.toThrow(/peer-2 \(not running/)
    const third = await started(recording, 'present', 2)
    await expectWorkDoneOnce(third, recording)
    await reachesVersion2(third)
    expect(first.output).not.toMatch(/was refused/)
  },
)

test('[no-link-below-oldest] a running mesh of 0.7 takes a new peer only once it is finalized', async () => {
  const recording = recordingOf('0.7, not finalized')
  await recording.formMesh()
  const [old] = recording.peers as [PeerProcess]
  const invite = await old.node<string>('admin.members.invite')
  // The second start finds the directory that the first has left.
  for (const _ of [1, 2])
    await expect(started(recording, 'present', 3, { invite })).rejects.toMatchObject({
      code: 'INCOMPATIBLE_VERSION',
      message: expect.stringContaining('must be finalized'),
    })
  const fallback = await started(recording, '0.7', 3, { invite })
  await eventually(async () =>
    expect((await old.status()).upgrade).toMatchObject({ meshVersion: 1, phase: 'ready' }),
  )
  await fallback.node('leave')
  await fallback.kill()
  expect(await cli(['upgrade', 'finalize', '--yes', '--data-dir', recording.dataDir(0)])).toMatchObject({
    code: 0,
  })
  await reachesVersion2(
    await started(recording, 'present', 4, { invite: await old.node('admin.members.invite') }),
  )
})

test('[no-link-below-oldest] a process of 0.7 at version 1 keeps its directory, although a later release outranks it', async () => {
  const recording = recordingOf('0.7, not finalized')
  await (await started(recording, '0.6')).kill()
  const old = await started(recording, '0.7', 0, { release: 'first' })
  await expect(started(recording, 'present', 0, { release: 'second' })).rejects.toThrow(
    /still uses.*finalize/,
  )
  await eventually(async () =>
    expect((await old.status()).upgrade).toMatchObject({ meshVersion: 1, phase: 'ready' }),
  )
})

test('[superseded-mesh-takes-no-writes] a frozen mesh of 0.6 notices that the present code has taken its archive over', {
  timeout: 300_000,
}, async () => {
  const recording = recordingOf('0.6')
  const old = await started(recording, '0.6')
  await old.call('Box/a', 'put', ['kept'])
  await archiveHasAll(old)
  old.freeze()
  const successor = await started(recording, 'present', 1, {
    archive: { url: recording.archive, restore: true },
  })
  await archiveHasAll(successor)
  expect(await valueIn(successor, 'Box/a')).toBe('kept')
  old.thaw()
  await eventually(() => expect(old.call('Box/a', 'run', [], { timeoutMs: 2000 })).rejects.toThrow(/archive/))
})

test('a new peer of 0.7 joins a mesh that the present code has upgraded from 0.6', async () => {
  const recording = recordingOf('0.6')
  const old = await started(recording, '0.6')
  await old.call('Box/a', 'put', ['kept'])
  await old.kill()
  const present = await started(recording, 'present')
  await reachesVersion2(present)
  const invite = await present.node<string>('admin.members.invite')
  expect(await valueIn(await started(recording, '0.7', 1, { invite }), 'Box/a')).toBe('kept')
})

test('an attached process of 0.5 that outlives its holder keeps the directory from being upgraded', async () => {
  const recording = recordingOf('0.5')
  const holder = await started(recording, '0.5')
  const attached = await started(recording, '0.5')
  const names = Array.from({ length: 12 }, (_, n) => `Box/${n}`)
  for (const name of names) await attached.call(name, 'put', [name])
  attached.freeze() // Otherwise it takes the directory over.
  await holder.kill()
  await leavesAlone(recording.dataDir(0), () =>
    expect(started(recording, 'present')).rejects.toThrow(/a process of actor-mesh 0\.5 still uses/),
  )
  await attached.kill()
  const present = await started(recording, 'present')
  for (const name of names) expect(await valueIn(present, name)).toBe(name)
  await reachesVersion2(present)
})

test.each(['0.6', '0.5', '0.4'] as const)(
  'several processes start at once on a directory of %s',
  async (release) => {
    const recording = recordingOf(release)
    const old = await started(recording, release)
    await old.call('Box/a', 'put', ['kept'])
    await old.node('leave')
    await old.kill()
    for (const each of await Promise.all([0, 0, 0].map(() => started(recording, 'present'))))
      expect(await valueIn(each, 'Box/a')).toBe('kept')
  },
)

test.each(['0.5', '0.4'] as const)(
  'a copy of a directory of %s is refused beside its original',
  async (release) => {
    const recording = recordingOf(release)
    const old = await started(recording, release)
    await old.node('leave')
    await old.kill()
    cpSync(recording.dataDir(0), recording.dataDir(1), { recursive: true })
    await expect(started(recording, 'present', 1)).rejects.toMatchObject({ code: 'DATA_DIR_COPIED' })
  },
)

test('the backup that 0.4 has made of one peer is refused with advice', async () => {
  const recording = recordingOf('0.4')
  await (await started(recording, '0.4')).node('backupPeer', recording.backup)
  const present = await recording.process('present')
  await expect(present.ask('restoreMesh', recording.backup, recording.dataDir(1))).rejects.toThrow(
    /no actors.*with an invite/,
  )
})

test('a mesh whose key 0.4 has changed opens, and its archive restores the time of each key', async () => {
  const recording = recordingOf('0.4', true)
  const key = randomBytes(32).toString('hex')
  const first = await started(recording, '0.4')
  await archiveHasAll(first)
  await first.call('Box/a', 'put', ['first key'])
  await archiveHasAll(first)
  const earlier = Date.now()
  await first.kill()
  const second = await started(recording, '0.4', 0, { encryption: { key, previous: [recording.key] } })
  await eventually(async () =>
    expect(await second.status()).toMatchObject({
      encryption: { stage: 'settled', detail: expect.stringMatching(/can be dropped/) },
    }),
  )
  await second.call('Box/a', 'put', ['second key'])
  await archiveHasAll(second)
  await second.kill()

  appendFileSync(recording.keyFile, `${key}\n`)
  const archive = { url: recording.archive, key }
  const present = await started(recording, 'present', 0, { archive })
  expect(await valueIn(present, 'Box/a')).toBe('second key')
  await archiveHasAll(present)
  for (const [at, value] of [
    [earlier, 'first key'],
    [undefined, 'second key'],
  ] as const) {
    const dataDir = join(recording.folder, value)
    const restored = await recording.process('present')
    await restored.ask('restoreMesh', archive, dataDir, { at })
    await restored.ask('start', { dataDir })
    expect(await valueIn(restored, 'Box/a')).toBe(value)
  }
})
