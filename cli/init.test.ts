import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createNode } from '../node/index.ts'
import { cli, tempDir } from './test-support/run-cli.ts'

test('a mesh is founded once, and its first peer starts with the same options as one that joins', async () => {
  const [dataDir, file, secret] = [tempDir(), join(tempDir(), 'secret'), '5e'.repeat(32)]
  writeFileSync(file, secret, { mode: 0o600 })
  const init = () => cli(['init', '--data-dir', dataDir, '--secret-file', file, '--json'], { createNode })
  const { meshId } = JSON.parse((await init()).out)
  expect(await init()).toMatchObject({ code: 4, err: expect.stringContaining('already belongs to a mesh') })

  const first = await createNode({ dataDir, secret, join: ['127.0.0.1:1'] })
  onTestFinished(() => first.close())
  const second = await createNode({ dataDir: tempDir(), secret, join: first.members()[0]!.addresses })
  onTestFinished(() => second.close())
  expect(second.status()).toMatchObject({ meshId, members: 2 })
})
