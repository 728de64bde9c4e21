// What this release cannot read is refused with advice, and stays as it is [other-format-stays-untouched]. The data is this
// release's own, with the mark of another. recorded/ has the tests for the releases whose data opens.

import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { BACKUP_MARK } from '../../checkpoint/archive/backup-file.ts'
import { HASH_BYTES, hashOf } from '../../checkpoint/archive/parts.ts'
import { FORMAT_WITH_VERSION, versionBytesOf } from '../../checkpoint/format.ts'
import { lockDirectory } from '../../checkpoint/store/directory.ts'
import { entryHeader } from '../../checkpoint/store/entries.ts'
import { hardStateFilesIn } from '../../checkpoint/store/format.ts'
import { readHardState, snapshotFileOf } from '../../checkpoint/store/hard-state-journal.ts'
import { cli, tempDir } from '../../cli/test-support/run-cli.ts'
import { NEWEST_VERSION } from '../../mesh/versions.ts'
import { CLOSE } from '../../node/api/close.ts'
import { createNode, type NodeOptions, restoreMesh, verifyArchive } from '../../node/index.ts'
import { filesIn, leavesAlone } from './directory-content.ts'

const NEWER = /written by a newer release.*Use that release/s
const NEXT_VERSION = NEWEST_VERSION + 1

async function start(options: Partial<NodeOptions>) {
  const node = await createNode({ dataDir: tempDir(), ...options })
  onTestFinished(() => node[CLOSE]())
  return node
}

async function startArchiving(archive: string) {
  const node = await start({ archive })
  await vi.waitFor(() => expect(node.admin.status().archive?.newest).toBeDefined(), 20_000)
  return node
}

async function newerDirectory(): Promise<string> {
  const node = await start({})
  await node[CLOSE]()
  const files = hardStateFilesIn(join(node.dataDir, 'store'))
  const { hardState, version } = await readHardState(files, 0)
  const newer = snapshotFileOf({ hardState: { ...hardState, meshVersion: NEXT_VERSION }, version })
  for (const file of files) writeFileSync(file, newer)
  return node.dataDir
}

/** A folder with an `archive` and a `backup`. */
async function newerCopies(): Promise<string> {
  const folder = tempDir()
  const node = await startArchiving(join(folder, 'archive'))
  await node.admin.backup(join(folder, 'backup'))
  await node[CLOSE]()
  for (const name of Object.keys(filesIn(folder)).filter(
    (each) => /backup|timelines|manifests|leases/.test(each) && !each.includes('.'),
  )) {
    const bytes = readFileSync(join(folder, name))
    const isBackup = name === 'backup'
    bytes.set(versionBytesOf(NEXT_VERSION), isBackup ? `${BACKUP_MARK}7\n`.length : HASH_BYTES + 1)
    if (!isBackup) bytes.set(hashOf(bytes.subarray(HASH_BYTES)))
    writeFileSync(join(folder, name), bytes)
  }
  return folder
}

const refuses = (attempt: Promise<unknown>, code: string, text: RegExp) =>
  expect(attempt).rejects.toMatchObject({ code, message: expect.stringMatching(text) })

test.each(['at rest', 'held by a peer', 'with one copy of its hard state'])(
  'a data directory of a newer mesh version: %s',
  async (how) => {
    const dataDir = await newerDirectory()
    if (how === 'with one copy of its hard state') rmSync(join(dataDir, 'store/hard-state'))
    const lock = how === 'held by a peer' ? await lockDirectory({ path: dataDir }) : undefined
    onTestFinished(() => lock?.close())
    await leavesAlone(dataDir, async () => {
      await refuses(start({ dataDir }), 'DATA_DIR_OTHER_FORMAT', NEWER)
      await refuses(restoreMesh(tempDir(), dataDir), 'DATA_DIR_OTHER_FORMAT', NEWER)
      for (const command of [['doctor'], ['status'], ['export', 'Order'], ['import', 'Order']]) {
        const { code, out, err } = await cli([...command, '--data-dir', dataDir])
        expect((out + err).replace(/\s+/g, ' '), command[0]).toMatch(NEWER)
        expect(code).not.toBe(0)
      }
    })
  },
)

test.each([
  [2, /0\.2 or 0\.3.*"mesh backup.*"mesh restore/],
  [FORMAT_WITH_VERSION + 1, NEWER],
])('a data directory of format %i', async (format, text) => {
  const dataDir = await newerDirectory()
  writeFileSync(join(dataDir, 'store/hard-state'), entryHeader(Buffer.from(`AMF${format}`), 0, []))
  await leavesAlone(dataDir, () => refuses(start({ dataDir }), 'DATA_DIR_OTHER_FORMAT', text))
})

test('a damaged digit is damage, and no other format', async () => {
  const node = await start({})
  await node[CLOSE]()
  const path = join(node.dataDir, 'store/hard-state')
  writeFileSync(path, readFileSync(path).fill('3', 3, 4))
  expect((await start({ dataDir: node.dataDir })).peerId).toBe(node.peerId)
})

test('an archive and a backup of a newer mesh version are neither verified nor restored, and no mesh is founded there', async () => {
  const folder = await newerCopies()
  const url = join(folder, 'archive')
  await leavesAlone(folder, async () => {
    for (const source of [url, join(folder, 'backup')]) {
      await refuses(verifyArchive(source), 'BAD_INPUT', NEWER)
      for (const options of [{}, { takeOver: true }, { timeline: 1 }])
        await refuses(restoreMesh(source, tempDir(), options), 'BAD_INPUT', NEWER)
    }
    for (const restore of [false, true])
      await refuses(start({ archive: { url, restore } }), 'BAD_INPUT', NEWER)
  })
})

test.each(['at its next start', 'while it runs'])(
  'a mesh that gets an archive of a newer mesh version %s writes nothing there',
  async (when) => {
    const newer = join(await newerCopies(), 'archive')
    const archive = join(tempDir(), 'archive')
    let node = await startArchiving(archive)
    if (when === 'at its next start') await node[CLOSE]()
    renameSync(archive, `${archive}.own`)
    renameSync(newer, archive)
    await leavesAlone(archive, async () => {
      if (when === 'at its next start') node = await start({ dataDir: node.dataDir, archive })
      await node.kv.put('key', 1)
      await vi.waitFor(() => expect(node.admin.status().archive?.problem).toMatch(NEWER), 20_000)
      await refuses(node.admin.archive.takeOver(), 'BAD_INPUT', NEWER)
      await refuses(node.admin.archive.verify(), 'BAD_INPUT', NEWER)
      await node[CLOSE]()
    })
  },
)
