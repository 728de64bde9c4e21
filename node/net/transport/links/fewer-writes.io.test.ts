import { Socket } from 'node:net'
import type { Stream } from '@libp2p/interface'
import { afterEach, expect, it, vi } from 'vitest'
import { confirm, Peers, until } from '../test-support/peers.ts'
import { renewWindowLate } from './fewer-writes.ts'

const MESSAGES = 100

const peers = new Peers()
afterEach(async () => {
  vi.restoreAllMocks()
  await peers.stop()
})

it('[one-write-per-frame], [renew-window-at-half] a message is one write, and is not answered with another one', async () => {
  const [a, b] = await peers.pair()
  const write = vi.spyOn(Socket.prototype, 'write')
  for (let round = 0; round < MESSAGES; round++) {
    a.network.send(b.id, confirm(round))
    await until(() => b.of('message').length > round, [a, b])
  }
  expect(write.mock.calls.length).toBeGreaterThanOrEqual(MESSAGES)
  // Pings and gossip continue meanwhile.
  expect(write.mock.calls.length).toBeLessThan(1.5 * MESSAGES)
})

it('[renew-window-at-half] the window is renewed when half of it is used, and at once while a stream is being opened', () => {
  const stream = { state: 3, recvWindow: 1000, recvWindowCapacity: 600, renewed: 0 }
  const yamux = Object.assign(stream, {
    sendWindowUpdate: () => {
      stream.renewed++
    },
  })
  renewWindowLate(yamux as unknown as Stream)
  yamux.sendWindowUpdate()
  expect(stream.renewed).toBe(0)
  stream.recvWindowCapacity = 499
  yamux.sendWindowUpdate()
  expect(stream.renewed).toBe(1)
  Object.assign(stream, { state: 2, recvWindowCapacity: 900 })
  yamux.sendWindowUpdate()
  expect(stream.renewed).toBe(2)
})
