// What another release has written is refused with the way over, and stays as it is [other-format-stays-untouched].
// The tarball has the small files of a data directory, an archive without its logs, and the start of a backup file. 0.4 has
// written and encrypted them, with an identity, a secret and a key of zeros.

import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { FORMAT_WITH_VERSION } from '../../checkpoint/format.ts'
import { lockDirectory } from '../../checkpoint/store/directory.ts'
import { entryHeader } from '../../checkpoint/store/entries.ts'
import { cli, tempDir } from '../../cli/test-support/run-cli.ts'
import { CLOSE } from '../../node/api/close.ts'
import { createNode, type NodeOptions, restoreMesh, verifyArchive } from '../../node/index.ts'

const WAY_OVER = /written by actor-mesh 0\.4.*"mesh export".*"mesh import"/s
const RESTORE_FIRST = /written by actor-mesh 0\.4.*restore it.*"mesh export".*"mesh import"/s

/** Also the times, which show a file that was created and removed again. */
function contentOf(path: string): unknown {
  const stat = statSync(path)
  const inside = stat.isFile()
    ? readFileSync(path, 'hex')
    : readdirSync(path).map((name) => [name, contentOf(join(path, name))])
  return [stat.mtimeMs, stat.mode, inside]
}

function unpacked(name: 'data' | 'archive' | 'backup'): string {
  const directory = tempDir()
  execFileSync('tar', ['-xzf', join(import.meta.dirname, 'written-by-0.4.tgz'), '-C', directory])
  return join(directory, name)
}

async function leavesAlone(path: string, attempts: () => Promise<void>): Promise<void> {
  const before = contentOf(path)
  await attempts()
  expect(contentOf(path)).toEqual(before)
}

async function start(options: Partial<NodeOptions>) {
  const node = await createNode({ dataDir: tempDir(), ...options })
  onTestFinished(() => node[CLOSE]())
  return node
}

const refuses = (attempt: Promise<unknown>, code: string, text: RegExp) =>
  expect(attempt).rejects.toMatchObject({ code, message: expect.stringMatching(text) })

test.each(['at rest', 'held by a peer', 'with one copy of its hard state'])(
  'a data directory of 0.4: %s',
  async (how) => {
    const dataDir = unpacked('data')
    if (how === 'with one copy of its hard state') rmSync(join(dataDir, 'store/hard-state'))
    const lock = how === 'held by a peer' ? await lockDirectory({ path: dataDir }) : undefined
    onTestFinished(() => lock?.close())
    await leavesAlone(dataDir, async () => {
      await refuses(start({ dataDir }), 'DATA_DIR_OTHER_FORMAT', WAY_OVER)
      await refuses(restoreMesh(tempDir(), dataDir), 'DATA_DIR_OTHER_FORMAT', WAY_OVER)
      for (const command of [['doctor'], ['status'], ['export', 'Order'], ['import', 'Order']]) {
        const { code, out, err } = await cli([...command, '--data-dir', dataDir])
        expect((out + err).replace(/\s+/g, ' '), command[0]).toMatch(WAY_OVER)
        expect(code).not.toBe(0)
      }
    })
  },
)

test.each([
  [2, /0\.2 or 0\.3.*"mesh backup.*"mesh restore/],
  [FORMAT_WITH_VERSION + 1, /a newer release.*Use that release/],
])('a data directory of format %i', async (format, text) => {
  const dataDir = unpacked('data')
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

test.each(['archive', 'backup'] as const)('the %s of 0.4 is neither verified nor restored', async (name) => {
  const source = unpacked(name)
  await leavesAlone(source, async () => {
    await refuses(verifyArchive(source), 'BAD_INPUT', RESTORE_FIRST)
    for (const options of [{}, { takeOver: true }, { timeline: 1 }])
      await refuses(restoreMesh(source, tempDir(), options), 'BAD_INPUT', RESTORE_FIRST)
  })
})

test.each([false, true])('no mesh is founded beside an archive of 0.4, with restore: %s', async (restore) => {
  const url = unpacked('archive')
  await leavesAlone(url, () => refuses(start({ archive: { url, restore } }), 'BAD_INPUT', RESTORE_FIRST))
})

test.each(['at its next start', 'while it runs'])(
  'a mesh that gets an archive of 0.4 %s writes nothing there',
  async (when) => {
    const archive = join(tempDir(), 'archive')
    let node = await start({ archive })
    await vi.waitFor(() => expect(node.admin.status().archive?.newest).toBeDefined(), 20_000)
    if (when === 'at its next start') await node[CLOSE]()
    const old = unpacked('archive')
    renameSync(archive, `${archive}.own`)
    renameSync(old, archive)
    await leavesAlone(archive, async () => {
      if (when === 'at its next start') node = await start({ dataDir: node.dataDir, archive })
      await node.kv.put('key', 1)
      await vi.waitFor(() => expect(node.admin.status().archive?.problem).toMatch(RESTORE_FIRST), 20_000)
      await refuses(node.admin.archive.takeOver(), 'BAD_INPUT', RESTORE_FIRST)
      await refuses(node.admin.archive.verify(), 'BAD_INPUT', RESTORE_FIRST)
      await node[CLOSE]()
    })
  },
)
