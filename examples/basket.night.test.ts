// How an app can test the loss of machines: with real processes and kill -9, or in its own process (docs/guide/testing.md).

import { createTestMesh } from 'actor-mesh/test'
import { createTestnet, type TestnetRef } from 'actor-mesh/testnet'
import { expect, onTestFinished, test } from 'vitest'
import { Basket } from './basket.ts'

const items = Array.from({ length: 40 }, (_, n) => `item-${n}`)

/** A customer adds one item after the other, and does not wait for the fault in the middle. */
async function shop(basket: TestnetRef<Basket>, fault: () => Promise<void>): Promise<void> {
  let failing: Promise<void> | undefined
  for (const item of items.slice(1)) {
    await basket.add(item)
    if (item === 'item-19') failing = fault()
  }
  await failing
}

test('the host is killed while a customer shops: nothing is lost or doubled', async () => {
  const actors = new URL('./basket.ts', import.meta.url).href
  const net = await createTestnet(3, { actors, teardown: onTestFinished })
  const hostOf = () => net.hostOf('Basket', 'b1')
  await net.actor(0, Basket, 'b1').add(items[0]!) // the first change creates it
  const host = await hostOf()
  const basket = net.actor((host + 1) % 3, Basket, 'b1')
  await shop(basket, () => net.kill(host))

  expect(await basket.items()).toEqual(items)
  await net.noticed(host)
  expect(await hostOf()).not.toBe(host)
  // The peer returns with its disk.
  await net.start(host)
  await net.settled()
  expect(await net.actor(host, Basket, 'b1').items()).toEqual(items)
})

test('the host is unplugged: the others continue, and it catches up later', async () => {
  await using mesh = await createTestMesh({ actors: { Basket } })
  const basket = mesh.actor(Basket, 'b1')
  await basket.add(items[0]!)
  const host = mesh.hostOf(basket)
  await shop(basket, () => mesh.partition(host))
  // The old host may still consider the basket its own, but cannot get a call acknowledged.
  const alone = mesh.peer(host).actor(Basket, 'b1')
  await expect(alone.add('never')).rejects.toMatchObject({
    code: expect.stringMatching(/CALL_TIMEOUT|ACTOR_UNAVAILABLE/),
  })

  await mesh.heal()
  const end = await alone.items()
  // A call that ended without an answer may still take effect, at most once.
  expect(end.filter((item) => item !== 'never')).toEqual(items)
  expect(end.filter((item) => item === 'never').length).toBeLessThan(2)
})
