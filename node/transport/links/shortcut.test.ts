import { randomBytes } from 'node:crypto'
import { Socket } from 'node:net'
import { afterEach, expect, it, vi } from 'vitest'
import { confirm, factOf, Peers, type TestPeer, until } from '../test-peers.ts'
import { ESTABLISHED } from './fewer-writes.ts'
import { FramedStream } from './framed-stream.ts'
import { TAG_BYTES } from './noise.ts'
import { Shortcut } from './shortcut.ts'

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
    expect(from.network.sendService(to.id, { service: 'test', body })).toBe(true)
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

it('an ordinary message causes no event in the streams of libp2p', async () => {
  const [a, b] = await peers.pair()
  const events = vi.spyOn(EventTarget.prototype, 'dispatchEvent')
  const messages = 100
  for (let round = 0; round < messages; round++) {
    a.network.send(b.id, confirm(round))
    await until(() => b.of('message').length > round, [a, b])
  }
  // libp2p would dispatch six for each. Pings and gossip continue meanwhile.
  expect(events.mock.calls.length).toBeLessThan(2 * messages)
})

it.each(['both ends', 'one end'])('S1 S2 with a shortcut at %s, frames keep their order', async (ends) => {
  if (ends === 'one end') vi.spyOn(FramedStream.prototype, 'takeShortcut').mockImplementationOnce(() => {})
  const [a, b] = await peers.pair()
  const [toB, toA] = await Promise.all([sendAll(a, b), sendAll(b, a)])
  await expectArrival(b, toB)
  await expectArrival(a, toA)
})

it('S1 packets may be split anywhere on their way', async () => {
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

it('S2 small frames wait for the window of a peer that does not read', async () => {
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

it('S3 a socket that takes nothing is not filled beyond its limit', async () => {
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

/** Layers that hold nothing, and a cipher that changes nothing. `ways` has the way that each arriving packet took. */
function idleLayers() {
  const ways: string[] = []
  const idle = { writeStatus: 'writable', writeBufferLength: 0, readStatus: 'readable', readBufferLength: 0 }
  const decoding = () => ({ decoder: { buffer: { byteLength: 0 } } })
  const socket = { writableHighWaterMark: 1000, writableLength: 0, write: (_packet: Uint8Array) => true }
  const tcp = { ...idle, socket, onData: (_bytes: Uint8Array) => {} }
  const handshake = { encrypt: () => {}, decrypt: (_packet: Uint8Array, text: Uint8Array) => text }
  const noise = { ...idle, ...decoding(), stream: tcp, handshake, onData: () => ways.push('libp2p') }
  const muxer = { ...decoding(), maConn: noise }
  const stream = { ...idle, streamId: 1, state: ESTABLISHED, sendWindowCapacity: 99, recvWindowCapacity: 99 }
  const shortcut = new Shortcut({ muxer } as never, stream as never, () => ways.push('shortcut'))
  /** A packet with one byte of data, whose header names these flags and this length. */
  const arrive = (flags = 0, length = 1) =>
    tcp.onData(Buffer.of(0, 29, 0, 0, 0, flags, 0, 0, 0, 1, 0, 0, 0, length, 7, ...Buffer.alloc(16)))
  return { tcp, noise, muxer, stream, shortcut, ways, arrive }
}

it.each(['tcp', 'noise', 'stream'] as const)(
  'S1 a write does not overtake bytes that wait in the %s',
  (layer) => {
    const layers = idleLayers()
    expect(layers.shortcut.write(Uint8Array.of(1))).toBe(1)
    layers[layer].writeBufferLength = 1
    expect(layers.shortcut.write(Uint8Array.of(1))).toBe(0)
  },
)

it('S2 S3 large data leaves in full packets, until the window or the socket is full', () => {
  const { shortcut, stream, tcp } = idleLayers()
  const write = vi.spyOn(tcp.socket, 'write')
  const [data, piece] = [new Uint8Array(150_000), 65_505]
  tcp.socket.writableHighWaterMark = 65_536
  stream.sendWindowCapacity = 290_000
  expect(shortcut.write(data)).toBe(data.length)
  expect(write.mock.calls.map(([packet]) => packet.length)).toEqual([65_535, 65_535, 19_020])
  expect(shortcut.write(data)).toBe(2 * piece)
  stream.sendWindowCapacity = 290_000
  write.mockImplementation(() => ++tcp.socket.writableLength > 0)
  expect(shortcut.write(data)).toBe(piece)
})

it('S4 packets share a buffer, until a socket keeps one of them', () => {
  const [fast, slow] = [idleLayers(), idleLayers()]
  const sent = vi.spyOn(fast.tcp.socket, 'write').mock.calls
  const kept = vi
    .spyOn(slow.tcp.socket, 'write')
    .mockImplementation(() => ++slow.tcp.socket.writableLength > 0).mock.calls
  for (const [byte, { shortcut }] of [slow, fast, slow, fast].entries()) shortcut.write(Uint8Array.of(byte))
  expect(kept.map(([packet]) => packet.at(-1 - TAG_BYTES))).toEqual([0, 2])
  expect(new Set(sent.map(([packet]) => packet.byteOffset))).toEqual(new Set([0]))
  expect(new Set(sent.map(([packet]) => packet.buffer)).size).toBe(1)
})

it('S1 S2 libp2p gets frames with flags, and all parts of a frame that is longer than its packet', () => {
  const { muxer, ways, arrive } = idleLayers()
  arrive()
  arrive(4)
  arrive(0, 14)
  muxer.decoder.buffer.byteLength = 13
  arrive() // the rest of that frame, which looks like a whole one
  expect(ways).toEqual(['shortcut', 'libp2p', 'libp2p', 'libp2p'])
})
