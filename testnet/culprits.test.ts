// Three real processes, which nobody restarts: one poison message must leave two of them.

import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import type { Way } from './test-support/deadly-actors.ts'
import { createTestnet, type Testnet } from './testnet.ts'

const actors = new URL('./test-support/deadly-actors.ts', import.meta.url).href
const BUSY_MS = 4000
const CALLER = 3

async function start(): Promise<Testnet> {
  const settings = { busyTimeoutMs: BUSY_MS }
  const peer = (index: number) => ({ settings, host: index !== CALLER, keep: index !== CALLER })
  const net = await createTestnet(4, { actors, peer, teardown: onTestFinished })
  await net.call(CALLER, 'Deadly', 'x', 'add')
  return net
}

const answering = async (net: Testnet): Promise<number> =>
  (await net.views()).filter(({ seen }) => seen !== undefined).length

test.each<[name: string, method: string, way: Way]>([
  ['x', 'later', 'exit'],
  ['x', 'later', 'loop'],
  ['x', 'read', 'exit'],
  ['absent', 'read', 'backtrack'],
])('[culprit-ends-one-host]: Deadly/%s.%s with %s', async (name, method, way) => {
  const net = await start()
  for (let n = 0; n < 2; n++)
    await expect(net.call(CALLER, 'Deadly', name, method, [way])).rejects.toThrow('quarantined')
  expect(await net.call(CALLER, 'Deadly', 'x', 'add')).toBe(2)
  expect(await answering(net)).toBe(3)
})

test.each([
  ['x', 'remind'],
  ['x', 'begin'],
  ['stillborn', 'add'],
])('[culprit-ends-one-host]: work without a caller, after Deadly/%s.%s', async (name, method) => {
  const net = await start()
  net.call(CALLER, 'Deadly', name, method, ['exit']).catch(() => {})
  const logs = () => net.peers.map((peer) => peer.logTail()).join()
  await expect.poll(logs, { timeout: 30_000 }).toContain('is quarantined')
  expect(await net.call(CALLER, 'Deadly', 'x', 'add')).toBe(2)
  expect(await answering(net)).toBe(3)
})

test('[only-open-work-is-named]: a call is not blamed for a timer that it has left behind', async () => {
  const net = await start()
  await net.call(CALLER, 'Deadly', 'x', 'leaveTimer')
  await expect.poll(() => answering(net), { timeout: 30_000 }).toBe(3)
  expect(await net.call(CALLER, 'Deadly', 'x', 'leaveTimer')).toBe(3)
})

test('nor is an open call blamed for an exit in the callback of a connection', async () => {
  const net = await start()
  const database = createServer((socket) => database.close() && socket.end())
  await once(database.listen(0, '127.0.0.1'), 'listening')
  const { port } = database.address() as AddressInfo
  expect(await net.call(CALLER, 'Deadly', 'x', 'query', [port, 2000])).toBe(2)
  expect(await answering(net)).toBe(3)
})

test('[survivor-withdraws]: a slow call is not blamed for a later loss of its host', async () => {
  const net = await start()
  const slow = () => net.call(CALLER, 'Deadly', 'x', 'slow', [0.75 * BUSY_MS])
  expect(await slow()).toBe(2)
  expect(await net.call(CALLER, 'Deadly', 'x', 'add')).toBe(3)
  await net.kill(await net.hostOf('Deadly', 'x'))
  expect(await slow()).toBe(4)
})
