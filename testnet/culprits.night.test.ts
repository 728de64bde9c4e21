// Three real processes, which nobody restarts: one poison message must leave two of them.

import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Way } from './test-support/deadly-actors.ts'
import { createTestnet, type Testnet, type TestnetOptions } from './testnet.ts'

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

const logged = (net: Testnet, text: string): Promise<void> =>
  expect.poll(() => net.peers.map((peer) => peer.logTail()).join(), { timeout: 30_000 }).toContain(text)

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
  await logged(net, 'is quarantined')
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

describe('[culprit-ends-one-host]: code that is no method', () => {
  const startApp = (options: TestnetOptions = {}): Promise<Testnet> =>
    createTestnet(3, {
      actors: new URL('./test-support/deadly-app.ts', import.meta.url).href,
      peer: () => ({ settings: { busyTimeoutMs: BUSY_MS } }),
      teardown: onTestFinished,
      ...options,
    })

  async function expectTwoToServe(net: Testnet): Promise<void> {
    const survivors = (await net.views()).filter(({ seen }) => seen !== undefined)
    expect(survivors).toHaveLength(2)
    expect(await net.call(survivors[0]!.number, 'Note', 'other', 'write', ['milk'])).toBe('milk')
  }

  test('a job, whose next run has another argument', async () => {
    const net = await startApp()
    net.call(0, 'Note', 'clock', 'write', ['job exit']).catch(() => {})
    // The tail of a log has room for only one refusal, so they are gathered by their times.
    const times = new Set<string>()
    const refusals = (): number => {
      const logs = net.peers.map((peer) => peer.logTail()).join('\n')
      for (const [, time] of logs.matchAll(/"time":(\d+).*"method":"tick".*"QUARANTINED"/g)) times.add(time!)
      return times.size
    }
    await expect.poll(refusals, { timeout: 30_000 }).toBeGreaterThan(1)
    await expectTwoToServe(net)
  })

  test.each([
    ['user', 'user exit', 'milk'],
    ['schema', 'ada', 'schema backtrack'],
  ])("a gateway's %s, with a request that is repeated at each peer", async (_, authorization, text) => {
    const net = await startApp({ http: {} })
    const post = (number: number, authorization: string, text: string) =>
      fetch(`http://127.0.0.1:${net.peer(number).httpPort}/mesh/Note/x/write`, {
        method: 'POST',
        headers: { authorization, 'content-type': 'application/json' },
        body: JSON.stringify([text]),
      }).then(({ status }) => status)
    post(0, authorization, text).catch(() => {})
    await net.noticed(0)
    expect([await post(1, authorization, text), await post(2, authorization, text)]).toEqual([500, 500])
    expect(await post(1, 'bob', 'bread')).toBe(200)
  })
})
