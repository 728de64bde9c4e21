// This code understands what each release has written.

import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { tempDir } from '../../cli/test-support/run-cli.ts'
import { createNode, type NodeOptions, restoreBackup } from '../../node/index.ts'
import { decodeMeshMessage, decodePlain } from '../../node/transport/codec.ts'
import { check, MESHES } from './stored-app.ts'

const WRITTEN = join(import.meta.dirname, 'written')

async function startAndCheck(options: NodeOptions): Promise<void> {
  const node = await createNode(options)
  onTestFinished(() => node.close())
  await check(node)
}

describe.each(readdirSync(WRITTEN))('of %s', (version) => {
  test.each(Object.entries(MESHES))('the %s data directory', async (name, options) => {
    const dataDir = tempDir()
    execFileSync('tar', ['-xzf', join(WRITTEN, version, `${name}.tgz`), '-C', dataDir])
    await startAndCheck({ ...options, dataDir, moved: true })
  })

  test.each(Object.entries(MESHES))('the %s backup', async (name, options) => {
    const dataDir = tempDir()
    await restoreBackup(
      join(WRITTEN, version, `${name}.backup`),
      dataDir,
      'encryption' in options ? { encryption: options.encryption } : {},
    )
    await startAndCheck({ ...options, dataDir })
  })

  test('every field of every message', () => {
    for (const line of readFileSync(join(WRITTEN, version, 'messages.txt'), 'utf8')
      .trim()
      .split('\n')) {
      const decoded = decodePlain(Buffer.from(line.split(' ')[1]!, 'base64'))
      if (!decoded.ok) expect.fail(line)
      expect(decodeMeshMessage(decoded.value), line).toEqual(decoded.value)
    }
  })
})
