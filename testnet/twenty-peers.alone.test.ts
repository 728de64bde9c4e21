// Twenty processes share one machine, with one address and few processors.

import { expect, onTestFinished, test } from 'vitest'
import { createTestnet } from './testnet.ts'
import { aliveIn, answering } from './view.ts'

test('twenty peers on one machine see each other and agree on one head', async () => {
  const net = await createTestnet(20, { teardown: onTestFinished })
  const views = await net.settled(120_000)
  for (const { seen } of answering(views)) expect(aliveIn(seen)).toHaveLength(20)
  const names = net.peers.map(({ number }) => `ledger-${number}`)
  await Promise.all(names.map((name, number) => net.call(number, 'Ledger', name, 'add', ['once'])))
  for (const name of names) expect(await net.call(19, 'Ledger', name, 'tokens'), name).toEqual(['once'])
}, 240_000)
