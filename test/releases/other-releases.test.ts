// What another release has written is refused with one sentence, unless this release understands all of it.

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createNode } from '../../node/index.ts'

function temporary(): string {
  const directory = mkdtempSync(join(tmpdir(), 'releases-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

test('the data directory of a newer release is refused, and stays as it is', async () => {
  const dataDir = temporary()
  writeFileSync(join(dataDir, 'features.json'), '["kept-history","time-travel"]')
  await expect(createNode({ dataDir })).rejects.toMatchObject({
    code: 'DATA_DIR_TOO_NEW',
    message: expect.stringContaining(
      'a newer release of actor-mesh, and needs "time-travel", which this release lacks',
    ),
  })
  expect(readdirSync(dataDir)).toEqual(['features.json'])
})
