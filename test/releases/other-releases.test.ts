// What another release has written is refused with one sentence, unless this release understands all of it.

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { entryHeader } from '../../checkpoint/store/entries.ts'
import { createNode } from '../../node/index.ts'
import { writeCheckedFile } from '../../node/net/transport/checked-file.ts'

function temporary(): string {
  const directory = mkdtempSync(join(tmpdir(), 'releases-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

test('the data directory of a newer release is refused, and stays as it is', async () => {
  const dataDir = temporary()
  await writeCheckedFile(join(dataDir, 'features.json'), { used: ['time-travel'] })
  await expect(createNode({ dataDir })).rejects.toMatchObject({
    code: 'DATA_DIR_TOO_NEW',
    message: expect.stringContaining(
      'a newer release of actor-mesh, and needs "time-travel", which this release lacks',
    ),
  })
  expect(readdirSync(dataDir)).toEqual(['features.json'])
})

test.each(['AMF1', 'AMF2'])(
  'the data directory of an older release is refused, and stays as it is: %s',
  async (magic) => {
    const dataDir = temporary()
    const snapshot = Buffer.from('{}')
    const hardState = Buffer.concat([entryHeader(Buffer.from(magic), 0, [snapshot]), snapshot])
    mkdirSync(join(dataDir, 'store'))
    writeFileSync(join(dataDir, 'store/hard-state'), hardState)
    await expect(createNode({ dataDir })).rejects.toMatchObject({
      code: 'DATA_DIR_UNREADABLE',
      message: expect.stringContaining('was written by an older release'),
    })
    expect(readdirSync(dataDir, { recursive: true })).toEqual(['store', 'store/hard-state'])
    expect(readFileSync(join(dataDir, 'store/hard-state'))).toEqual(hardState)
  },
)
