// A libp2p peer without the mesh secret gets nothing, and a member that sends garbage is disconnected.

import { type AddressInfo, createConnection, createServer } from 'node:net'
import type { Connection, Libp2p } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { bootId, peerId } from '../../../mesh/ids.ts'
import { parseAddress, tcpTarget } from './addresses.ts'
import { Lane } from './chunks.ts'
import { Gossip } from './gossip.ts'
import { createIdentity } from './identity.ts'
import { startLibp2p } from './libp2p-node.ts'
import { ADDRESS_BUDGET, MAX_HELD_BYTES, UNAUTHENTICATED_BYTES, UNAUTHENTICATED_STREAMS } from './limits.ts'
import { FramedStream } from './links/framed-stream.ts'
import { SocketGate } from './links/gate.ts'
import { STREAM_PROTOCOL } from './links/meeting.ts'
import { shake } from './links/shake.ts'
import { factOf, Peers, ping, secretOf, type TestPeer, trustIn, until } from './test-support/peers.ts'

const peers = new Peers()
const heard: string[] = []
let stranger: Libp2p
let gossip: Gossip
let member: TestPeer
let connection: Connection

beforeEach(async () => {
  heard.length = 0
  // The stranger even knows the gossip topic, for example from the memory of a former member.
  gossip = new Gossip({
    receive: (from) => heard.push(from),
    debug: () => {},
  })
  ;({ node: stranger } = await startLibp2p({
    identity: await createIdentity(),
    listen: [parseAddress('127.0.0.1:0')],
    gossip,
    gate: new SocketGate({ isAllowed: () => true, warn: () => {} }),
  }))
  gossip.start()
  member = await peers.start()
  connection = await stranger.dial(multiaddr(member.addresses[0] as string))
})
afterEach(async () => {
  gossip.stop()
  await stranger.stop()
  await peers.stop()
})

const enter = async (): Promise<FramedStream> => {
  const framed = new FramedStream(await connection.newStream(STREAM_PROTOCOL))
  const self = peerId(stranger.peerId.toString())
  const introduction = { boot: bootId(self, 'a'.repeat(32)), name: 'stranger', addresses: [] }
  const side = {
    self,
    remote: member.id,
    trust: trustIn(secretOf('a')),
    markedVersion: 2,
    hasRisen: true,
    introduce: () => introduction,
    decide: async () => true,
  }
  const verdict = await shake(framed, 'dial', side, 5_000)
  expect(verdict.kind).toBe('open')
  framed.open(() => {})
  await until(() => member.of('connected').length > 0, [member])
  return framed
}

describe('a stranger', () => {
  it('takes no part in gossip, in either direction: [gossip-after-handshake]', async () => {
    gossip.admit(connection)
    const friend = await peers.start()
    await friend.network.connectTo(member.addresses)
    for (let round = 0; round < 8; round++) {
      gossip.publish(new Uint8Array(10))
      member.network.publish([factOf(member, round)])
      await new Promise((resolve) => setTimeout(resolve, 100))
    }
    await until(() => friend.of('gossip').length > 0, [friend])
    expect(heard).toEqual([])
    expect(member.of('gossip')).toEqual([])
    expect(member.of('warning')).toEqual([])
  })

  it('cannot ask libp2p for the addresses of a peer', () =>
    expect(connection.newStream('/ipfs/id/1.0.0')).rejects.toMatchObject({
      name: 'UnsupportedProtocolError',
    }))

  it('cannot open one stream after the other', async () => {
    const open = () => connection.newStream('/meshsub/1.2.0')
    for (let n = 0; n < UNAUTHENTICATED_STREAMS; n++) (await open()).abort(new Error('next'))
    await expect(open()).rejects.toThrow()
  })

  it('that listens at an address to join has the same limit: [unauthenticated-byte-limit]', async () => {
    const server = createServer((socket) =>
      socket.on('error', () => {}).write(Buffer.alloc(2 * UNAUTHENTICATED_BYTES, 0xff)),
    )
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const target = parseAddress(`127.0.0.1:${(server.address() as AddressInfo).port}`)
    await expect(stranger.dial(target).finally(() => server.close())).rejects.toThrow(
      'has not proven the secret',
    )
  })

  it('is forgotten when its connection ends', async () => {
    await connection.newStream(STREAM_PROTOCOL)
    expect(await stranger.peerStore.has(connection.remotePeer)).toBe(true)
    await connection.close()
    await expect.poll(() => stranger.peerStore.has(connection.remotePeer)).toBe(false)
  })

  it('with many identities causes one warning', async () => {
    for (let n = 0; n < 3; n++) {
      const { network } = await peers.start({ secret: secretOf('b') })
      await expect(network.connectTo(member.addresses)).rejects.toMatchObject({ code: 'WRONG_SECRET' })
      await network.stop()
    }
    expect(member.of('warning').map(({ code }) => code)).toEqual(['WRONG_SECRET'])
  })

  it('with many silent connections keeps no member out: [bounded-waiting-sockets]', async () => {
    const target = tcpTarget(parseAddress(member.addresses[0] as string))!
    const sockets = Array.from({ length: 300 }, () => createConnection(target).on('error', () => {}))
    const open = (): number => sockets.filter(({ destroyed }) => !destroyed).length
    await until(() => open() === ADDRESS_BUDGET.waiting)
    await (await peers.start()).network.connectTo(member.addresses)
    expect(member.of('warning').map(({ code }) => code)).toEqual(['STRANGERS'])
    await member.network.stop()
    await until(() => open() === 0)
  })

  it('at a denied address does not get in, even with the secret: [close-excluded-addresses]', async () => {
    const closed = await peers.start({ deny: ['127.0.0.0/8'] })
    member.want(closed)
    await until(() => closed.heard.length > 0)
    expect(closed.heard).toMatchObject([{ kind: 'warning', code: 'DENIED' }])
  })

  it.each([
    ['noise', Buffer.from('GET / HTTP/1.1\r\nhost: x\r\n\r\n')],
    ['zeroes', Buffer.alloc(1_000)],
    ['400 kB of 0xff', Buffer.alloc(400_000, 0xff)],
    ['an endless handshake', Buffer.concat([Buffer.from([0, 3, 0, 0]), Buffer.alloc(200_000)])],
    ['JSON that is no handshake', Buffer.concat([Buffer.from([0x80, 0, 0, 2]), Buffer.from('{}')])],
    [
      'frames before the handshake',
      Buffer.concat(
        Array.from({ length: MAX_HELD_BYTES / 65_536 + 2 }, () =>
          Buffer.concat([Buffer.from([3, 1, 0, 0]), Buffer.alloc(65_536)]),
        ),
      ),
    ],
  ])('that sends %s is cut off, and nobody hears of it', async (_name, bytes) => {
    const stream = await connection.newStream(STREAM_PROTOCOL)
    const closed = new Promise((resolve) => stream.addEventListener('close', resolve))
    try {
      stream.send(bytes)
    } catch {
      // Disconnected while it sends.
    }
    await closed
    expect(member.heard).toEqual([])
  })

  it('that does not even speak libp2p is disconnected, without a report to the listener', async () => {
    const { host, port } = tcpTarget(parseAddress(member.addresses[0] as string))!
    const hello = Buffer.from('\x13/multistream/1.0.0\n')
    for (const beginning of [Buffer.alloc(0), hello]) {
      const socket = createConnection({ host, port })
      const closed = new Promise((resolve) => socket.once('close', resolve))
      socket.on('error', () => {}) // the connection is reset while it still sends
      socket.write(Buffer.concat([beginning, Buffer.alloc(400_000, 0xff)]))
      await closed
    }
    expect(member.heard).toEqual([])
  })

  it('that sends greetings without end is answered up to the limit for strangers: [unauthenticated-byte-limit]', async () => {
    const { host, port } = tcpTarget(parseAddress(member.addresses[0] as string))!
    const hello = Buffer.from('\x13/multistream/1.0.0\n')
    const socket = createConnection({ host, port })
    const closed = new Promise((resolve) => socket.once('close', resolve))
    let answered = 0
    socket.on('data', ({ length }) => {
      answered += length
      if (answered > 2 * UNAUTHENTICATED_BYTES) socket.destroy()
      else socket.write(hello)
    })
    socket.on('error', () => {})
    socket.write(Buffer.concat(Array.from({ length: 10 }, () => hello)))
    await closed
    expect(answered).toBeGreaterThan(0)
    expect(answered).toBeLessThanOrEqual(UNAUTHENTICATED_BYTES)
  })
})

describe('a member', () => {
  it('is no stranger to the gate any more: [handshake-time-limit]', async () => {
    const guard = vi.spyOn(SocketGate.prototype, 'guard')
    const dialled = await peers.start()
    const gate = guard.mock.contexts[0] as SocketGate
    guard.mockRestore()
    await member.network.connectTo(dialled.addresses)
    gate.clear()
    member.network.send(dialled.id, ping(1))
    await until(() => dialled.of('message').length > 0, [dialled])
  })

  it('that sends garbage loses its link, with a warning', async () => {
    const framed = await enter()
    framed.send(Lane.protocol, Uint8Array.of(0xff, 0xff))
    await until(() => member.of('disconnected').length > 0, [member])
    expect(member.of('warning')[0]?.code).toBe('GARBAGE')
  })

  it('that sends a message of an unknown kind only causes a warning', async () => {
    const framed = await enter()
    framed.send(Lane.protocol, Uint8Array.of(0x01))
    framed.send(Lane.service, Uint8Array.of(0x01))
    await until(() => member.of('warning').length > 0, [member])
    expect(member.of('warning')[0]?.code).toBe('BAD_MESSAGE')
    expect([member.of('disconnected'), member.of('message'), member.of('service')]).toEqual([[], [], []])
  })
})
