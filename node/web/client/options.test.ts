// A client refuses options that it would otherwise ignore or misread.

import { expect, test } from 'vitest'
import { createClient } from './client.ts'

const url = 'http://localhost/mesh'
const refusal = (text: string) =>
  expect.objectContaining({ code: 'BAD_INPUT', message: expect.stringContaining(text) })

test.each<[unknown, string]>([
  [url, 'must be an object'],
  [{ url, tokn: 'secret' }, 'options.tokn does not exist'],
  [{ url, token: Promise.resolve('secret') }, 'a string or a function'],
  [{ url, transport: 'sse' }, "'websocket' or 'http'"],
])('no client is made with %j', (options, text) => {
  expect(() => createClient(options as never)).toThrow(refusal(text))
})

test.each<[unknown, string]>([
  [5000, 'must be an object'],
  [{ timeout: 5000 }, 'options.timeout does not exist'],
  [{ timeoutMs: Number.NaN }, 'milliseconds above 0'],
  [{ signal: new AbortController() }, 'an AbortSignal'],
  [{ idempotencyKey: 'a b' }, 'without spaces'],
])('no call is made with %j', (options, text) => {
  const client = createClient({ url })
  expect(() => client.actor('Room', 'a').with(options as never)).toThrow(refusal(text))
  client.close()
})
