// `createNode` refuses values that would do nothing, or leave a peer that cannot work.

import { expect, test } from 'vitest'
import { readOptions } from './checked-options.ts'

test.each<[object, string]>([
  [{ logger: { level: 'warn' } }, 'give a logger'],
  [{ settings: { shards: 0 } }, 'settings.shards is 0: give a whole number'],
  [{ settings: { maxCopies: 2.5 } }, 'settings.maxCopies is 2.5'],
  [{ settings: { diskTimeoutMs: 0 } }, 'settings.diskTimeoutMs is 0'],
  [{ settings: Promise.resolve({}) }, 'settings is of type Promise'],
  [{ archive: { url: '/archive', restore: 'false' } }, 'give true or false'],
])('the options %j are refused', (options, text) => {
  expect(() => readOptions({ dataDir: 'data', ...options })).toThrow(
    expect.objectContaining({ code: 'BAD_INPUT', message: expect.stringContaining(text) }),
  )
})
