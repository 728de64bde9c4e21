// The last release knows no repeated values, so a link to it carries each value whole.

import { randomBytes } from 'node:crypto'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { encode } from '../../checkpoint/records/codec.ts'
import { Peers, until } from '../../node/net/transport/test-support/peers.ts'
import { installed } from './installed.ts'

test('a peer of 0.6 connects, and a repeated value arrives in both directions', async () => {
  const helpers = join(await installed('0.6'), 'node/net/transport/test-support/peers.ts')
  const { Peers: OldPeers }: { Peers: typeof Peers } = createRequire(import.meta.url)(helpers)
  const start = (peers: Peers) => {
    onTestFinished(() => peers.stop())
    return peers.start()
  }
  const present = await start(new Peers())
  const old = await start(new OldPeers())
  await present.network.connectTo(old.addresses)
  await until(() => old.isLinked(present))
  const weights = randomBytes(2 ** 20)
  const calls = [1, 2].map((n) => encode([n, weights]))
  for (const args of calls) {
    present.network.sendService(old.id, { service: 'call', body: { args }, valuesAt: 0 })
    old.network.sendService(present.id, { service: 'call', body: { args } })
  }
  for (const peer of [old, present]) {
    await until(() => peer.of('service').length === calls.length || peer.of('disconnected').length > 0)
    const arrived = peer.of('service').map(({ frame }) => (frame.body as { args: Uint8Array }).args)
    expect(arrived.map((args, n) => Buffer.compare(args, calls[n]!))).toEqual([0, 0])
    expect(peer.of('warning')).toEqual([])
  }
})
