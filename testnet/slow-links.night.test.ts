// No transfer over a slow link is taken for a failure. sim/slow-links/ tries many more sizes and rates.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { SlowNet } from './test-support/slow-net.ts'

const MBIT = 125_000

test.each([1, 2])(
  'an argument and a result of 4 MB at 2 Mbit/s, with %i processes on each machine',
  async (processes) => {
    const slow = await SlowNet.start({ processes })
    const host = await slow.host()
    const head = await slow.net.head()
    const caller = host === head ? (host + 1) % 3 : head
    slow.limit(2 * MBIT)
    const file = new Uint8Array(randomBytes(4e6))
    expect(await slow.carries(4e6, host, () => slow.call(caller, 'take', file))).toBe(4e6)
    expect(await slow.carries(4e6, caller, () => slow.call(caller, 'make', 4e6))).toHaveLength(4e6)
  },
)

test('an argument and a result of 4 MB at 4 Mbit/s, through a relay', async () => {
  const slow = await SlowNet.start()
  const host = await slow.host()
  const caller = (host + 1) % 3
  slow.links.set(host, caller, { cut: true })
  slow.links.set(caller, host, { cut: true })
  await sleep(20_000) // The circuit opens, and the mesh finds its head.
  slow.limit(4 * MBIT)
  const file = new Uint8Array(randomBytes(4e6))
  expect(await slow.carries(4e6, host, () => slow.call(caller, 'take', file))).toBe(4e6)
  expect(await slow.carries(4e6, caller, () => slow.call(caller, 'make', 4e6))).toHaveLength(4e6)
})

test('a checkpoint of 12 MB at 8 Mbit/s runs its method once, and reaches both replicas once', async () => {
  const slow = await SlowNet.start()
  const host = await slow.host()
  slow.limit(8 * MBIT)
  const train = () => slow.carries(12e6, (host + 1) % 3, () => slow.call(host, 'train', 12e6))
  expect(await slow.carries(12e6, (host + 2) % 3, train)).toBe(1)
})

test('a peer that returns catches up on 12 MB at 8 Mbit/s', async () => {
  const slow = await SlowNet.start()
  const host = await slow.host()
  const head = await slow.net.head()
  // Not the lowest ID, which would become the head again.
  const away = [0, 1, 2].find((peer) => peer !== host && peer !== head)!
  await slow.net.peer(away).kill()
  await slow.call(host, 'train', 12e6)
  slow.limit(8 * MBIT)
  await slow.carries(12e6, away, () => slow.net.start(away))
})

test('a new owner without a copy reads 12 MB at 8 Mbit/s', async () => {
  const slow = await SlowNet.start({ peer: (peer) => (peer === 0 ? { host: false } : { keep: false }) })
  const host = await slow.host()
  await slow.call(host, 'train', 12e6)
  const digest = await slow.call(host, 'digest')
  const next = 3 - host
  slow.limit(8 * MBIT)
  await slow.net.peer(host).kill()
  await expect.poll(async () => (await slow.net.status(0)).reports.length, { timeout: 30_000 }).toBe(1)
  expect(await slow.carries(12e6, next, () => slow.call(next, 'digest'))).toBe(digest)
})
