import { createServer } from 'node:http'
import { expect, test } from 'vitest'
import { STREAM_HEADER } from '../http/protocol.ts'
import { listening } from './test-support/balancer.ts'
import { clientOf, serve } from './test-support/served.ts'

test('[batch-counts-once]: a POST that a balancer gives to a lost machine is overtaken by a copy', async () => {
  const { server } = await serve()
  const batches: string[] = []
  const balancer = createServer((request, response) => {
    const batch = request.headers[STREAM_HEADER]
    const isLost = batch !== undefined && batches.push(String(batch)) <= 2
    if (!isLost) server.emit('request', request, response)
  })
  const { url } = await listening(balancer)
  // A POST is given up only after six seconds.
  const room = clientOf({ url, transport: 'http' }).actor('Room', 'copies').with({ timeoutMs: 11_000 })
  expect(await room.say('once')).toBe(1)
  expect(batches.slice(0, 3)).toEqual(Array(3).fill(batches[0]))
})
