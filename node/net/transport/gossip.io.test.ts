// Two real libp2p nodes, whose connections the tests admit by hand.

import type { Connection } from '@libp2p/interface'
import { expect, it, onTestFinished, vi } from 'vitest'
import { parseAddress } from './addresses.ts'
import { Gossip } from './gossip.ts'
import { createIdentity, type PeerPrivateKey } from './identity.ts'
import { startLibp2p } from './libp2p-node.ts'
import { GOSSIP_PATIENT_TICKS } from './limits.ts'
import { SocketGate } from './links/gate.ts'
import { trust } from './links/strangers.ts'

async function start(identity?: PeerPrivateKey) {
  const heard = new Set<string>()
  const gossip = new Gossip({
    receive: (_from, bytes) => heard.add(Buffer.from(bytes).toString()),
    debug: () => {},
  })
  const { node } = await startLibp2p({
    identity: identity ?? (await createIdentity()),
    listen: [parseAddress('127.0.0.1:0')],
    gossip,
    gate: new SocketGate({ isAllowed: () => true, warn: () => {} }),
  })
  gossip.start()
  node.addEventListener('connection:open', ({ detail }) => {
    trust(detail)
    gossip.admit(detail)
  })
  onTestFinished(async () => {
    gossip.stop()
    await node.stop()
  })
  return { node, gossip, heard }
}

async function pair() {
  const both = await Promise.all([start(), start()])
  const [{ node, gossip }, other] = both
  const connect = (): Promise<Connection> => node.dial(other.node.getMultiaddrs(), { force: true })
  const exchange = (text: string): Promise<void> =>
    vi.waitFor(() => {
      for (const each of both) each.gossip.publish(Buffer.from(text))
      for (const each of both) expect(each.heard).toContain(text)
    }, 10_000)
  const first = await connect()
  await exchange('first')
  return { gossip, other, first, connect, exchange }
}

it('nothing is signed while no link is open', async () => {
  const identity = await createIdentity()
  const sign = vi.spyOn(identity, 'sign')
  const { gossip, node } = await start(identity)
  gossip.publish(Buffer.from('to nobody'))
  await node.stop()
  expect(sign).not.toHaveBeenCalled()
})

it('[newest-connection-gossips] gossip moves to a new connection, and stays there when the old one ends', async () => {
  const { gossip, other, first, connect, exchange } = await pair()
  // A dead connection does not report that the other side has closed its streams.
  for (const stream of other.node.getConnections()[0]!.streams) stream.close = async () => {}
  const second = await connect()
  await exchange('second')
  expect(second.streams).toHaveLength(2)
  gossip.dismiss(first)
  first.abort(new Error('it has been dead for a while'))
  await exchange('third')
  await exchange('fourth')
})

it.each(['inbound', 'outbound'])(
  '[reset-broken-gossip] a lost %s stream is made again on the same connection',
  async (lost) => {
    const { gossip, first, exchange } = await pair()
    first.streams.find(({ direction }) => direction === lost)!.abort(new Error('lost'))
    for (let n = 0; n < GOSSIP_PATIENT_TICKS; n++) gossip.tick()
    await exchange('second')
    expect(first.status).toBe('open')
  },
)

it('[reset-broken-gossip] gossip begins again after a frame that is too long', async () => {
  const { gossip, other, first } = await pair()
  const lengthOf2MiB = Uint8Array.of(0x80, 0x80, 0x80, 0x01)
  first.streams.find(({ direction }) => direction === 'outbound')!.send(lengthOf2MiB)
  await vi.waitFor(() => {
    for (const each of [gossip, other.gossip]) each.tick()
    gossip.publish(Buffer.from('second'))
    expect(other.heard).toContain('second')
  }, 10_000)
})
