import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../../checkpoint/store/test-support/temporary-directory.ts'
import { createNode } from '../../node/on-demand.ts'
import { canMount, SmallDisk } from '../test-support/small-disk.ts'

test.runIf(canMount())('a read-only file system gets no advice to change an owner', async () => {
  const { path } = new SmallDisk(join(await temporaryDirectory(), 'volume'), 200)
  const used = join(path, 'used')
  await (await createNode({ dataDir: used })).leave()
  execFileSync('mount', ['-o', 'remount,ro', path])
  for (const dataDir of [used, join(path, 'new')]) {
    const { message } = await createNode({ dataDir }).catch((error) => error)
    expect(message).toContain('Its file system is read-only')
    expect(message).not.toContain('chown')
  }
})
