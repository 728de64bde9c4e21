// Links through relays, between peers in this process. A hidden peer announces an address that does not lead to it.

import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import { serviceCapabilities } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { bootId, type PeerId } from '../../../../mesh/ids.ts'
import { acrossNetworks } from '../addresses.ts'
import { UNAUTHENTICATED_STREAMS } from '../limits.ts'
import {
  factOf,
  type PeerOptions,
  Peers,
  ping,
  secretOf,
  type TestPeer,
  trustIn,
  until,
} from '../test-support/peers.ts'
import type { Trust } from '../trust.ts'

const peers = new Peers()
afterEach(() => peers.stop())

const members = new Set<PeerId>()
const trust: Trust = {
  ...trustIn(secretOf('a')),
  standing: (peer) => (members.has(peer) ? 'member' : 'stranger'),
}
/** On this machine, but not the end of any link. Every connection is refused there. */
const ELSEWHERE = '/dns4/localhost/tcp/1'

async function member(options: PeerOptions = {}): Promise<TestPeer> {
  const peer = await peers.start({ trust, ...options })
  members.add(peer.id)
  return peer
}

async function hidden(relays: readonly TestPeer[], options: PeerOptions = {}): Promise<TestPeer> {
  const peer = await member({ announce: [ELSEWHERE], ...options })
  peer.want(...relays)
  await until(() => relays.every((relay) => relay.isLinked(peer) && peer.isLinked(relay)), [peer])
  return peer
}

/** The first of the two has dialled the second. */
async function relayedPair(
  relays: readonly TestPeer[],
  options?: PeerOptions,
): Promise<[TestPeer, TestPeer]> {
  const [a, b] = [await hidden(relays, options), await hidden(relays, options)]
  a.want(...relays, b)
  await until(() => a.isLinked(b) && b.isLinked(a), [a, b])
  return [a, b]
}

const wayOf = (from: TestPeer, to: TestPeer): string | undefined =>
  from.isLinked(to)
    ? (from.of('connected').findLast(({ peer }) => peer === to.id)?.relay ?? 'direct')
    : undefined

test('messages and gossip pass a relay, also after new boots of all three', async () => {
  const relay = await member()
  const [a, b] = await relayedPair([relay])
  for (const peer of [relay, a, b]) {
    peer.boot = bootId(peer.id, 'f'.repeat(32))
    peer.network.reboot()
    await until(() => wayOf(a, b) === relay.id && wayOf(b, a) === relay.id, [a, b])
  }
  a.network.send(b.id, ping(1))
  await until(() => {
    a.network.publish([factOf(a)])
    return b.of('message').length === 1 && b.of('gossip').length > 0
  }, [b])
  expect(relay.of('message')).toEqual([])
})

test('[bounded-relay-buffer] a relay keeps nothing of what has passed', async () => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const held = (): number => {
    collect()
    return process.memoryUsage().arrayBuffers
  }
  const [a, b] = await relayedPair([await member()])
  const body = new Uint8Array(32 * 2 ** 20)
  const before = Math.min(held(), held())
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    from.network.sendService(to.id, { service: 'large', body })
    await until(() => to.of('service').length === 1, [], 30_000)
    expect(to.heard.splice(0).map(({ kind }) => kind)).not.toContain('disconnected')
  }
  await expect.poll(() => held() - before, { timeout: 5000 }).toBeLessThan(body.length / 2)
})

test('another relay takes over, and the loss of the last one proves nothing about the far peer', async () => {
  const relays = [await member(), await member()]
  const [a, b] = await relayedPair(relays, { announce: ['127.0.0.1:1'] })
  const [used, spare] = (wayOf(a, b) === relays[0]!.id ? relays : relays.toReversed()) as [TestPeer, TestPeer]
  await used.network.stop()
  await until(() => wayOf(a, b) === spare.id, [a])
  await spare.network.stop()
  await expect
    .poll(() => a.network.missing().get(b.id), { timeout: 15_000 })
    .toMatchObject({ lostRelay: spare.id })
  const ended = () => a.of('disconnected').flatMap(({ peer, refused }) => (refused ? peer : []))
  await until(() => ended().includes(spare.id), [a])
  expect(ended()).toEqual([used.id, spare.id])
})

test('[probe-verified-address]: an announced port counts only if the peer is found there', async () => {
  const neighbour = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  await once(neighbour, 'listening')
  onTestFinished(() => void neighbour.close())
  const at = (port: number) => ({ announce: [`/dns4/localhost/tcp/${port}`] })
  const server = await member()
  const probe = (peer: TestPeer) => server.network.probe(peer.addresses, peer.id)
  const { port } = neighbour.address() as AddressInfo
  expect(await probe(await hidden([server], at(port)))).toBe('unknown')
  expect(await probe(await hidden([server]))).toBe('unknown')
  expect(await probe(await member(at(port)))).toBe('unknown') // never linked
  await once(neighbour.close(), 'close')
  const forwarded = await hidden([server], { ...at(port), listen: [`127.0.0.1:${port}`] })
  await expect.poll(() => probe(forwarded), { timeout: 15_000 }).toBe('accepted')
})

test('[direct-replaces-relayed]: a direct link replaces a relayed one', async () => {
  const [a, b] = await relayedPair([await member()])
  a.network.want(new Map([[b.id, [`127.0.0.1:${b.network.ports()[0]}`]]]))
  await until(() => wayOf(a, b) === 'direct' && wayOf(b, a) === 'direct', [a, b])
})

test('a member may open more circuits than a stranger may open streams', async () => {
  const relay = await member()
  const [a, b] = await relayedPair([relay])
  for (let n = 0; n < UNAUTHENTICATED_STREAMS; n++) {
    a.network.relink(b.id, b.boot)
    await until(() => a.isLinked(b) && b.isLinked(a), [a, b])
  }
  expect(relay.of('disconnected')).toEqual([])
})

test.each([0, 1])(
  '[relay-only-members] a peer with a link gets no circuit before it is a member: end %i',
  async (end) => {
    const relay = await member()
    let refusals = 0
    const debug = (...entry: unknown[]): void => {
      if (String(entry.at(-1)).includes('p2p-circuit')) refusals++
    }
    const logger = { debug, warn: debug, error: debug }
    const ends = [await hidden([relay], { logger }), await hidden([relay])] as const
    const [a, b] = ends
    members.delete(ends[end]!.id)
    a.want(relay, b)
    await until(() => refusals > 1 || a.isLinked(b), [a])
    expect(a.isLinked(b)).toBe(false)
    members.add(ends[end]!.id)
    await until(() => a.isLinked(b), [a])
  },
)

test('[relay-only-members] a stranger with libp2p can neither reserve nor connect', async () => {
  const relay = await member()
  const target = await hidden([relay])
  const circuit = `${relay.addresses[0]}/p2p-circuit`
  const start = async (listen: string[]) => {
    const node = await createLibp2p({
      addresses: { listen },
      transports: [tcp(), circuitRelayTransport()],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
      services: { identify: () => ({ [serviceCapabilities]: ['@libp2p/identify'] }) },
    })
    onTestFinished(() => node.stop())
    return node
  }
  await expect(start([circuit])).rejects.toThrow('failed to be listened on')
  const stranger = await start([])
  await stranger.dial(multiaddr(relay.addresses[0]))
  await expect(stranger.dial(multiaddr(`${circuit}/p2p/${target.id}`))).rejects.toThrow()
})

test('many peers at home do not push the one public address out of an invite', () => {
  const atHome = Array.from({ length: 12 }, (_, n) => `/ip4/192.168.1.${n}/tcp/1`)
  expect(acrossNetworks([...atHome, '/ip4/192.0.2.1/tcp/1'])[1]).toBe('/ip4/192.0.2.1/tcp/1')
})
