// How an app can test the loss of machines: real processes, kill -9, cut links (docs/testing.md).

import { expect, onTestFinished, test } from 'vitest'
// In an app: from 'actor-mesh/testnet'
import { createTestnet, type Testnet } from '../testnet/index.ts'
import { Basket } from './basket.ts'

const actors = new URL('./basket.ts', import.meta.url).href
const items = Array.from({ length: 40 }, (_, n) => `item-${n}`)
const basket = (net: Testnet, peer: number) => net.actor(peer, Basket, 'b1')

/** A customer on one peer, who adds one item after the other, whatever fails meanwhile. */
async function shop(net: Testnet, peer: number, added: (item: string) => void): Promise<void> {
  for (const item of items) {
    await basket(net, peer).add(item)
    added(item)
  }
}

const hostOf = async (net: Testnet): Promise<number> => net.hostOf(await net.views(), 'Basket', 'b1')
const otherThan = (net: Testnet, peer: number): number => net.peers.find(({ index }) => index !== peer)!.index

test('the host is killed while a customer shops: nothing is lost or doubled', async () => {
  const net = await createTestnet(3, { actors, teardown: onTestFinished })
  await basket(net, 0).items() // the first call creates it
  const host = await hostOf(net)
  const customer = otherThan(net, host)
  let killing: Promise<void> | undefined
  await shop(net, customer, (item) => {
    if (item === 'item-19') killing = net.kill(host)
  })
  await killing

  expect(await basket(net, customer).items()).toEqual(items)
  await net.noticed(host)
  expect(await hostOf(net)).not.toBe(host)
  // The peer returns with its disk.
  await net.start(host)
  await net.settled()
  expect(await basket(net, host).items()).toEqual(items)
})

test('the host is unplugged: the others continue, and it catches up later', async () => {
  const net = await createTestnet(3, { actors, links: true, teardown: onTestFinished })
  await basket(net, 0).items()
  const host = await hostOf(net)
  const customer = otherThan(net, host)
  await shop(net, customer, (item) => {
    if (item === 'item-19') net.links.isolate([host])
  })
  // The old host may still consider the basket its own, but cannot get a call acknowledged.
  const alone = net.actor(host, Basket, 'b1', { timeoutMs: 1000 }).add('never')
  await expect(alone).rejects.toMatchObject({ code: expect.stringMatching(/CALL_TIMEOUT|ACTOR_UNAVAILABLE/) })

  net.links.healAll()
  await net.settled()
  const end = await basket(net, host).items()
  // A call that ended without an answer may still take effect, at most once.
  expect(end.filter((item) => item !== 'never')).toEqual(items)
  expect(end.filter((item) => item === 'never').length).toBeLessThan(2)
})
