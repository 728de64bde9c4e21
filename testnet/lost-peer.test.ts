// The one test of `npm test` with real processes, sockets and disks. faults.real.test.ts has the other faults of a process.

import { expect, onTestFinished, test } from 'vitest'
import { createTestnet } from './testnet.ts'
import { isWhole } from './view.ts'

test('a mesh of three loses the host of an actor: the others have every acknowledged call, and go on', async () => {
  const net = await createTestnet(3, { teardown: onTestFinished })
  await net.waitUntil('three copies', (views) => views.every(({ seen }) => seen && isWhole(seen)))
  await net.call(0, 'Ledger', 'main', 'add', ['before'])
  const host = await net.hostOf('Ledger', 'main')
  await net.kill(host)
  await net.call((host + 1) % 3, 'Ledger', 'main', 'add', ['after'])
  expect(await net.call((host + 2) % 3, 'Ledger', 'main', 'tokens')).toEqual(['before', 'after'])
})
