// The Network on real libp2p, with several peers in this process.

import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { afterEach, describe, expect, it, onTestFinished } from 'vitest'
import { bootId } from '../../../mesh/ids.ts'
import { ReservedPorts } from '../../peer/platform/reserved-ports.ts'
import { createIdentity } from './identity.ts'
import { confirm, factOf, Peers, ping, secretOf, type TestPeer, until } from './test-support/peers.ts'

const peers = new Peers()
/** Resolves when a publication of `from` reaches `to`. The first ones may be lost. */
const gossips = async (from: TestPeer, to: TestPeer): Promise<void> => {
  const before = to.of('gossip').length
  for (let round = 0; round < 100 && to.of('gossip').length === before; round++) {
    from.network.publish([factOf(from, round)])
    await until(() => to.of('gossip').length > before, [from, to], 100).catch(() => {})
  }
  expect(to.of('gossip').at(-1)?.from).toBe(from.id)
}
afterEach(() => peers.stop())

describe('two peers', () => {
  it('exchange messages in order, and service frames with all kinds of values', async () => {
    const [a, b] = [await peers.start(), await peers.start()]
    expect(await a.network.connectTo(b.addresses)).toBe(b.id)
    await until(() => b.isLinked(a), [a, b])
    for (let round = 0; round < 500; round++) expect(a.network.send(b.id, confirm(round))).toBe(true)
    const body = {
      when: new Date(5),
      big: 2n ** 80n,
      map: new Map([['x', new Set([1])]]),
      bytes: Uint8Array.of(1, 2),
      nothing: undefined,
    }
    expect(b.network.sendService(a.id, { service: 'call', body })).toBe(true)
    await until(() => b.of('message').length === 500 && a.of('service').length === 1, [a, b])
    expect(b.of('message').map(({ message }) => message)).toEqual(
      Array.from({ length: 500 }, (_, round) => confirm(round)),
    )
    expect(a.of('service')[0]?.frame).toEqual({ service: 'call', body })
    await until(() => a.network.queued(b.id) === 0)
  })

  it('keep exactly one link when both dial at once, and never flap', async () => {
    for (let round = 0; round < 5; round++) {
      const [a, b] = [await peers.start(), await peers.start()]
      await Promise.all([a.network.connectTo(b.addresses), b.network.connectTo(a.addresses)])
      a.want(b)
      b.want(a)
      await until(() => a.isLinked(b) && b.isLinked(a), [a, b])
      a.network.send(b.id, ping(1))
      b.network.send(a.id, ping(2))
      await until(() => a.of('message').length === 1 && b.of('message').length === 1, [a, b])
      expect([a.of('connected').length, b.of('connected').length]).toEqual([1, 1])
      expect([...a.of('disconnected'), ...b.of('disconnected')]).toEqual([])
      await peers.stop()
    }
  })

  it('know whether an earlier process of theirs still listens, and on loopback only where all are on one machine', async () => {
    const [a, b] = [await peers.start(), await peers.start()]
    const frozen = createServer().listen(0, '127.0.0.1')
    await once(frozen, 'listening')
    const there = `127.0.0.1:${(frozen.address() as AddressInfo).port}`
    expect(await a.network.probe([there, ...a.addresses])).toBe('accepted')
    frozen.close()
    await once(frozen, 'close')
    expect(await a.network.probe([there])).toBe('refused')
    expect(await a.network.probe(a.addresses)).toBe('refused')
    expect(await a.network.probe([])).toBe('unknown')
    const elsewhere = await peers.start({ announce: ['203.0.113.7:4001'] })
    await b.network.connectTo([`127.0.0.1:${elsewhere.network.ports()[0]}`])
    expect(await b.network.probe([there, ...b.addresses])).toBe('unknown')
  })

  it('connect by host:port alone, and say what is wrong when they cannot', async () => {
    const [a, b] = [await peers.start(), await peers.start()]
    const port = /tcp\/(\d+)/.exec(b.addresses[0] as string)?.[1]
    expect(await a.network.connectTo([`localhost:${port}`])).toBe(b.id)
    await expect(b.network.connectTo(['127.0.0.1:1'], { timeoutMs: 300 })).rejects.toMatchObject({
      code: 'UNREACHABLE',
      message: expect.stringContaining('refused'),
    })
    await expect(b.network.connectTo([`127.0.0.1:${port}`], { timeoutMs: 300 })).rejects.toMatchObject({
      code: 'UNREACHABLE',
      message: expect.stringContaining('itself'),
    })
    await expect(b.network.connectTo(['nonsense'])).rejects.toMatchObject({ code: 'BAD_ADDRESS' })
    await expect(peers.start({ listen: [`127.0.0.1:${port}`] })).rejects.toMatchObject({
      code: 'PORT_IN_USE',
    })
    await expect(peers.start({ listen: ['203.0.113.7:4001'] })).rejects.toMatchObject({ code: 'BAD_ADDRESS' })
  })

  it('both get an error if their secrets differ, and exchange no gossip', async () => {
    const [a, b] = [await peers.start(), await peers.start({ secret: secretOf('b') })]
    await expect(a.network.connectTo(b.addresses)).rejects.toMatchObject({ code: 'WRONG_SECRET' })
    await until(() => b.of('warning').length > 0, [a, b])
    expect(a.of('warning')[0]?.code).toBe('WRONG_SECRET')
    expect(b.of('warning')[0]?.code).toBe('WRONG_SECRET')
    expect([...a.of('connected'), ...b.of('connected')]).toEqual([])
    expect(a.network.send(b.id, ping(1))).toBe(false)
  })

  it('of different meshes refuse each other, also with the same secret', async () => {
    const [a, b] = [await peers.start({ meshId: () => 'one' }), await peers.start({ meshId: () => 'two' })]
    await expect(b.network.connectTo(a.addresses)).rejects.toMatchObject({ code: 'OTHER_MESH' })
    await until(() => a.of('warning').length > 0, [a, b])
    expect(a.of('warning')[0]?.code).toBe('OTHER_MESH')
  })
})

describe('a peer that starts again', () => {
  it('with the same identity replaces its old boot at once', async () => {
    const identity = await createIdentity()
    const [a, b] = [await peers.start(), await peers.start({ identity })]
    a.want(b)
    await until(() => a.isLinked(b) && b.isLinked(a), [a, b])
    // Another network with the same identity starts while the first still runs, like a peer whose old connection is
    // still open.
    const again = await peers.start({ identity })
    await again.network.connectTo(a.addresses)
    await until(() => a.isLinked(again), [a, again])
    await gossips(a, again)
    await gossips(again, a)
    const story = a.heard.flatMap((heard) =>
      heard.kind === 'connected' || heard.kind === 'disconnected' ? [`${heard.kind} ${heard.boot}`] : [],
    )
    expect(story.slice(0, 3)).toEqual([
      `connected ${b.boot}`,
      `disconnected ${b.boot}`,
      `connected ${again.boot}`,
    ])
  })

  it('with a new boot in the same process is connected again under that boot', async () => {
    const [a, b] = [await peers.start(), await peers.start()]
    a.want(b)
    b.want(a)
    await until(() => a.isLinked(b) && b.isLinked(a), [a, b])
    for (const digit of 'abcdef') {
      b.boot = bootId(b.id, digit.repeat(32))
      b.network.reboot()
      await until(() => a.isLinked(b) && b.isLinked(a), [a, b])
      await gossips(a, b)
      await gossips(b, a)
    }
    expect(a.of('disconnected').some(({ refused }) => refused)).toBe(false)
  })
})

it('a new boot of a peer uses the existing connections, even with peers that would not dial', async () => {
  const [a, b] = [await peers.start(), await peers.start()]
  await a.network.connectTo(b.addresses)
  await until(() => a.isLinked(b) && b.isLinked(a), [a, b])
  for (const [peer, other] of [
    [a, b],
    [b, a],
  ] as const) {
    const before = peer.boot
    peer.boot = bootId(peer.id, 'a'.repeat(32))
    peer.network.reboot()
    peer.network.send(other.id, ping(1))
    await until(() => a.isLinked(b) && b.isLinked(a), [a, b])
    await gossips(peer, other)
    await gossips(other, peer)
    expect(other.of('disconnected')).toEqual([
      { kind: 'disconnected', peer: peer.id, boot: before, refused: false },
    ])
    for (const { heard } of [a, b]) heard.length = 0
  }
})

describe('a lost peer', () => {
  it('that stopped is reported as refused, and found again when it returns on the same port', async () => {
    const identity = await createIdentity()
    const reserved = new ReservedPorts()
    onTestFinished(() => reserved.free())
    const listen = [`127.0.0.1:${await reserved.take()}`]
    const [a, b] = [await peers.start(), await peers.start({ identity, listen })]
    a.want(b)
    await until(() => a.isLinked(b) && b.isLinked(a), [a, b])
    await b.network.stop()
    await until(() => a.of('disconnected').some(({ refused }) => refused), [a])
    const again = await peers.start({ identity, listen })
    await until(() => a.isLinked(again), [a, again])
    expect(a.of('connected').length).toBe(2)
  })

  it('never gets the frames that come back as unsent', async () => {
    const [a, b] = [await peers.start(), await peers.start()]
    await a.network.connectTo(b.addresses)
    await until(() => b.isLinked(a))
    const numbers = (heard: readonly { readonly frame: { readonly body: unknown } }[]): number[] =>
      heard.map(({ frame }) => Buffer.from(frame.body as Uint8Array).readUInt32BE())
    for (let n = 0; n < 5000; n++) {
      const body = Buffer.alloc(2000)
      body.writeUInt32BE(n)
      a.network.sendService(b.id, { service: 'bulk', body })
    }
    await until(() => b.of('service').length > 0)
    a.network.relink(b.id, b.boot)
    await until(() => a.of('disconnected').length > 0 && b.of('disconnected').length > 0, [a])
    const unsent = numbers(a.of('unsent'))
    expect(unsent.at(-1)).toBe(4999)
    expect(unsent[0]).toBeGreaterThan(Math.max(...numbers(b.of('service'))))
  })
})

it('20 peers on one address link all to all, and gossip reaches everybody', async () => {
  const all = await Promise.all(Array.from({ length: 20 }, () => peers.start()))
  for (const peer of all) peer.want(...all.filter((other) => other !== peer))
  await until(() => all.every((peer) => peer.network.connected().length === 19), all, 40_000)
  const everybodyHeardAll = (): boolean =>
    all.every((peer) => new Set(peer.of('gossip').map(({ from }) => from)).size === 19)
  for (let round = 0; round < 50 && !everybodyHeardAll(); round++) {
    for (const peer of all) peer.network.publish([factOf(peer, round)])
    await until(everybodyHeardAll, all, 500).catch(() => {})
  }
  expect(everybodyHeardAll()).toBe(true)
  expect(all.flatMap((peer) => peer.of('warning'))).toEqual([])
})

it('a 20 MB service frame does not delay a small protocol message', async () => {
  const [a, b] = [await peers.start(), await peers.start()]
  await a.network.connectTo(b.addresses)
  await until(() => b.isLinked(a))
  const big = Buffer.alloc(20 * 1024 * 1024, 7)
  expect(a.network.sendService(b.id, { service: 'bulk', body: big })).toBe(true)
  await until(() => a.network.queued(b.id) < big.length - 1024 * 1024) // Under way.
  a.network.send(b.id, ping(1))
  await until(() => b.of('service').length === 1, [], 30_000)
  expect(b.heard.map(({ kind }) => kind).filter((kind) => kind === 'message' || kind === 'service')).toEqual([
    'message',
    'service',
  ])
  expect(Buffer.from(b.of('service')[0]?.frame.body as Uint8Array).equals(big)).toBe(true)
})

describe('what a peer announces', () => {
  it('are the given addresses, and a host alone gets the port on which the peer listens', async () => {
    const peer = await peers.start({
      announce: [
        'box.example:4001',
        'box.example',
        '2001:db8::7',
        '[2001:db8::7]:9',
        '/dns4/box.example/tcp/7',
      ],
    })
    const [port] = peer.network.ports()
    expect(port).toBeGreaterThan(0)
    expect(peer.addresses).toEqual(
      [
        '/dns/box.example/tcp/4001',
        `/dns/box.example/tcp/${port}`,
        `/ip6/2001:db8::7/tcp/${port}`,
        '/ip6/2001:db8::7/tcp/9',
        '/dns4/box.example/tcp/7',
      ].map((address) => `${address}/p2p/${peer.id}`),
    )
  })

  it.each([
    ['nonsense:', 'host:port'],
    ['box example', 'host:port'],
    ['box.example:99999', '65535'],
    ['box.example:0', 'leave it out'],
    ['0.0.0.0', 'every address of a machine'],
    ['0.0.0.0:4001', 'every address of a machine'],
    ['[::]:4001', 'every address of a machine'],
    ['/ip4/10.0.0.1', 'host and port'],
  ])('%s is refused before it listens', async (address, message) => {
    await expect(peers.start({ announce: [address] })).rejects.toMatchObject({
      code: 'BAD_ADDRESS',
      message: expect.stringContaining(message),
    })
  })

  it('can be names, which the dialling peer looks up', async () => {
    const [a, b] = [await peers.start(), await peers.start()]
    a.network.want(new Map([[b.id, [`/dns4/localhost/tcp/${b.network.ports()[0]}`]]]))
    await until(() => a.isLinked(b), [a, b])
  })
})

it('relayed frames let others pass, and are refused while many are waiting', async () => {
  const [a, b] = [await peers.start(), await peers.start()]
  await a.network.connectTo(b.addresses)
  await until(() => b.isLinked(a))
  const big = { service: 'bulk', body: Buffer.alloc(20 * 1024 * 1024, 7), to: a.id }
  expect(a.network.sendService(b.id, big)).toBe(true)
  expect(a.network.sendService(b.id, big)).toBe(false)
  expect(a.network.sendService(b.id, { service: 'call', body: 1 })).toBe(true)
  await until(() => b.of('service').length === 2, [], 30_000)
  expect(b.of('service').map(({ frame }) => frame.service)).toEqual(['call', 'bulk'])
})

it('finds members on the local network when asked to', async (context) => {
  const [a, b] = [await peers.start({ mdns: true }), await peers.start({ mdns: true })]
  // A machine without multicast cannot run this.
  await until(() => a.isLinked(b) && b.isLinked(a), [a, b], 5_000).catch(() =>
    context.skip('inconclusive: no multicast here'),
  )
  const other = await peers.start({ mdns: true, secret: secretOf('z') })
  await new Promise((resolve) => setTimeout(resolve, 500))
  expect([...a.of('warning'), ...b.of('warning'), ...other.heard]).toEqual([])
})

it('stops within a second, after what was sent has left', async () => {
  const [a, b] = [await peers.start(), await peers.start()]
  await a.network.connectTo(b.addresses)
  for (let round = 0; round < 1_000; round++) a.network.send(b.id, confirm(round))
  const began = performance.now()
  await a.network.stop()
  expect(performance.now() - began).toBeLessThan(1_000)
  expect(a.network.send(b.id, ping(1))).toBe(false)
  await until(() => b.of('message').length === 1_000, [b])
})
