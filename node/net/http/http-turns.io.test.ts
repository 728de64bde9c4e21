// Clients that send requests without waiting for the answers.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { inTurns } from './http-turns.ts'

/** More than the system buffers for a connection. */
const ANSWER = Buffer.alloc(32 * 1024 * 1024)

async function pipelined(requests: number) {
  const seen = { arrived: 0, served: 0 }
  const server = createServer(
    inTurns((_request, response) => {
      seen.served++
      setImmediate(() => response.end(ANSWER))
    }),
  ).on('request', () => seen.arrived++)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {})
  client.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(requests))
  return { seen, client }
}

test('an answer is made only when the one before it is read', async () => {
  const { seen, client } = await pipelined(4)
  await once(client, 'readable')
  expect(seen).toEqual({ arrived: 4, served: 1 })
  client.on('data', () => {})
  await expect.poll(() => seen.served, { timeout: 10_000 }).toBe(4)
})

test('too many waiting requests end their connection', async () => {
  const { seen, client } = await pipelined(2000)
  await new Promise((resolve) => client.resume().on('close', resolve))
  expect(seen.served).toBe(1)
})
