// This code understands what each release has written, and what it would record as a release itself.

import { execFileSync } from 'node:child_process'
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { tempDir } from '../../cli/test-support/run-cli.ts'
import { createNode, type NodeOptions, restoreBackup } from '../../node/index.ts'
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

describe.each([...RELEASES, ['this code', PRESENT]])('of %s', (_, folder) => {
  test.each(Object.entries(MESHES))('the %s data directory', async (name, options) => {
    const dataDir = tempDir()
    execFileSync('tar', ['-xzf', join(folder, `${name}.tgz`), '-C', dataDir])
    await startAndCheck({ ...options, dataDir, moved: true })
  })

  test.each(Object.entries(MESHES))('the %s backup', async (name, options) => {
    const dataDir = tempDir()
    await restoreBackup(
      join(folder, `${name}.backup`),
      dataDir,
      'encryption' in options ? { encryption: options.encryption } : {},
    )
    await startAndCheck({ ...options, dataDir })
  })

  test('every field of every message', () => {
    for (const line of readFileSync(join(folder, 'messages.txt'), 'utf8').trim().split('\n')) {
      const decoded = decodePlain(Buffer.from(line.split(' ')[1]!, 'base64'))
      if (!decoded.ok) expect.fail(line)
      expect(decodeMeshMessage(decoded.value), line).toEqual(decoded.value)
    }
  })
})
