// This code understands what each release has written, and what it would record as a release itself.

import { execFileSync } from 'node:child_process'
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { tempDir } from '../../cli/test-support/run-cli.ts'
import { createNode, type NodeOptions, restoreBackup, verifyArchive } from '../../node/index.ts'
import { decodeMeshMessage, decodePlain } from '../../node/net/transport/codec.ts'
import { check, MESHES } from './stored-app.ts'

const RELEASES = globSync(join(import.meta.dirname, 'written/*')).map((folder) => [basename(folder), folder])
const PRESENT = mkdtempSync(join(tmpdir(), 'written-'))

beforeAll(() => void execFileSync(process.execPath, [join(import.meta.dirname, 'write.ts'), PRESENT]))
afterAll(() => rmSync(PRESENT, { recursive: true }))

async function startAndCheck(options: NodeOptions): Promise<void> {
  const node = await createNode(options)
  onTestFinished(() => node.close())
  await node.resume()
  await check(node)
}

function unpacked(tarball: string): string {
  const directory = tempDir()
  execFileSync('tar', ['-xzf', tarball, '-C', directory])
  return directory
}

async function restoreAndCheck(source: string, options: Omit<NodeOptions, 'dataDir'>): Promise<void> {
  const dataDir = tempDir()
  const keys = options.encryption ? { encryption: options.encryption } : {}
  expect((await verifyArchive(source, keys)).problems).toEqual([])
  await restoreBackup(source, dataDir, keys)
  await startAndCheck({ ...options, dataDir })
}

describe.each([...RELEASES, ['this code', PRESENT]])('of %s', (_, folder) => {
  test.each(Object.entries(MESHES))('the %s data directory', (name, options) =>
    startAndCheck({ ...options, dataDir: unpacked(join(folder, `${name}.tgz`)), moved: true }),
  )

  test.each(Object.entries(MESHES))('the %s backup', (name, options) =>
    restoreAndCheck(join(folder, `${name}.backup`), options),
  )

  test.each(Object.entries(MESHES))('the %s archive', (name, options) =>
    restoreAndCheck(unpacked(join(folder, `${name}.archive.tgz`)), options),
  )

  test('every field of every message', () => {
    for (const line of readFileSync(join(folder, 'messages.txt'), 'utf8').trim().split('\n')) {
      const decoded = decodePlain(Buffer.from(line.split(' ')[1]!, 'base64'))
      if (!decoded.ok) expect.fail(line)
      expect(decodeMeshMessage(decoded.value), line).toEqual(decoded.value)
    }
  })
})
