import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, test } from 'vitest'
import { closeServer } from './requests.ts'

const WAITING = 30
const TURN_MS = 50

test("a busy server answers all that wait in the system's backlog before it closes its port", async () => {
  const server = createServer((_request, response) => response.end('answered'))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const outcomes = Array.from({ length: WAITING }, () =>
    fetch(url, { method: 'POST' }).then(
      (response) => response.text(),
      (error: Error) => String(error.cause),
    ),
  )
  server.on('connection', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TURN_MS))
  await once(server, 'connection')
  await closeServer(server)
  expect(await Promise.all(outcomes)).toEqual(Array(WAITING).fill('answered'))
})
