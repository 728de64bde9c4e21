// A link with all its layers, over sockets that split, delay and change its packets.

import { randomBytes } from 'node:crypto'
import { Socket } from 'node:net'
import { afterEach, expect, it, vi } from 'vitest'
import { factOf, Peers, type TestPeer, until } from '../test-support/peers.ts'

const peers = new Peers()
afterEach(async () => {
  vi.restoreAllMocks()
  await peers.stop()
})

/** Around the limits of a packet, of a socket's buffer and of the window. Together they fill many windows. */
const SIZES = [1, 100, 20_000, 65_480, 65_500, 65_536, 100, 300_000, 1, 40_000, 40_000, 40_000]

/** Sends frames of all sizes, with gossip in between. Returns their bodies. */
async function sendAll(from: TestPeer, to: TestPeer, sizes = SIZES): Promise<readonly Buffer[]> {
  const bodies = [...sizes, ...sizes, ...sizes].map((size) => randomBytes(size))
  for (const [at, body] of bodies.entries()) {
    expect(from.network.sendService(to.id, { service: 'test', body }, 'one flow')).toBe(true)
    if (at % 5 === 0) from.network.publish([factOf(from, at)])
    await new Promise(setImmediate)
  }
  return bodies
}

async function expectArrival(at: TestPeer, bodies: readonly Buffer[]): Promise<void> {
  await until(() => at.of('service').length >= bodies.length || at.of('disconnected').length > 0)
  const arrived = at.of('service').map(({ frame }, n) => bodies[n]?.equals(frame.body as Uint8Array))
  expect(arrived).toEqual(bodies.map(() => true))
}

it('frames of one flow and of all sizes keep their order, in both directions at once', async () => {
  const [a, b] = await peers.pair()
  const [toB, toA] = await Promise.all([sendAll(a, b), sendAll(b, a)])
  await expectArrival(b, toB)
  await expectArrival(a, toA)
})

it('packets may be split anywhere on their way', async () => {
  const [a, b] = await peers.pair()
  const { push } = Socket.prototype
  let reads = 0
  vi.spyOn(Socket.prototype, 'push').mockImplementation(function (this: Socket, bytes: Buffer | null) {
    const at = reads++ % 50
    if (bytes === null || at === 0 || at >= bytes.length) return push.call(this, bytes)
    push.call(this, bytes.subarray(0, at))
    return push.call(this, bytes.subarray(at))
  })
  await expectArrival(b, await sendAll(a, b, Array(40).fill(10)))
})

it('small frames wait for the window of a peer that does not read', async () => {
  const push = vi.spyOn(Socket.prototype, 'push')
  const [a, b] = await peers.pair()
  const socket = (push.mock.contexts as Socket[]).find(({ localPort }) => localPort === b.network.ports()[0])!
  socket.pause()
  const bodies = await sendAll(a, b, Array(20).fill(30_000))
  expect(a.network.queued(b.id)).toBeGreaterThan(1_000_000)
  await sendAll(b, a, [60_000]) // Other streams write meanwhile.
  socket.resume()
  await expectArrival(b, bodies)
})

it('a socket that takes nothing is not filled beyond its limit', async () => {
  const write = vi.spyOn(Socket.prototype, 'write')
  const [a, b] = await peers.pair()
  const socket = (write.mock.contexts as Socket[]).find(
    ({ localPort }) => localPort === b.network.ports()[0],
  )!
  socket.cork()
  const bodies = await sendAll(b, a, Array(20).fill(4000))
  expect(socket.writableLength).toBeLessThan(socket.writableHighWaterMark + 10_000)
  socket.uncork()
  await expectArrival(a, bodies)
})

it('a forged packet ends the link, and delivers nothing', async () => {
  const [a, b] = await peers.pair()
  const { write } = Socket.prototype
  vi.spyOn(Socket.prototype, 'write').mockImplementation(function (this: Socket, packet) {
    if (packet.length > 5000) (packet as Uint8Array)[4000]! ^= 1
    return write.call(this, packet)
  })
  a.network.sendService(b.id, { service: 'test', body: randomBytes(5000) })
  await until(() => b.of('disconnected').length > 0, [a, b])
  expect(b.of('service')).toEqual([])
})
