import { expect, onTestFinished, test } from 'vitest'
import { statusesAt, statusOf } from '../node/test-support/statuses.ts'
import { Front } from './front.ts'

test('the front passes on nothing for a foreign host name', async () => {
  const front = new Front([], {})
  await front.listen()
  onTestFinished(() => front.close())
  expect(await statusesAt(front.url, 'evil.example')).toEqual([403, 403])
  expect(await statusOf(front.url, '/mesh')).toBe(502)
})
