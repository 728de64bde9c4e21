// Some test runners give each file a thread and a context of its own, where values from Node.js are no instances of the
// context's classes. This test starts such a runner.

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const ROOT = join(import.meta.dirname, '../..')

test('a peer works in a test runner with its own realm, and causes no warning', async () => {
  const vitest = [join(ROOT, 'node_modules/.bin/vitest'), 'run']
  const config = join(import.meta.dirname, 'test-support/other-realm.config.ts')
  const { stderr } = await promisify(execFile)(process.execPath, [...vitest, '--config', config], {
    cwd: ROOT,
  })
  expect(stderr).toBe('')
})
