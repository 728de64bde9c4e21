// Real processes, sockets and disks: the common faults of a process, one after the other in the same testnet.
// lost-peer.test.ts kills a host, and faults.night.test.ts has the rarer faults.

import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { canFillDisk } from './disk/full.ts'
import type { PeerEvent } from './ipc.ts'
import { Ledgers, running, whole } from './test-support/ledgers.ts'
import { createTestnet, type Testnet } from './testnet.ts'
import { groupOf } from './view.ts'

let net: Testnet
/** The events of all peers since the present test began. */
let events: PeerEvent[] = []
const warnings = () => events.flatMap(({ event, detail }) => (event === 'warning' ? [detail] : []))

beforeAll(async () => {
  net = await createTestnet(3, { onEvent: (_, event) => void events.push(event) })
})
afterAll(() => net?.close())

beforeEach(async () => {
  await net.startAll()
  await net.settled(60_000)
  await whole(net)
  events = []
})

const ended = (peer: number): Promise<unknown> =>
  net.waitUntil('its process has ended', () => net.peer(peer).state.kind === 'stopped')

test('a stopped actor is gone, and its name can be used again', async () => {
  expect(await net.call(0, 'Counter', 'a', 'increment', [5])).toBe(5)
  await net.deleteActor(1, 'Counter', 'a', { keepName: true })
  await expect(net.call(2, 'Counter', 'a', 'value')).rejects.toMatchObject({ code: 'ACTOR_DIED' })
  await net.createActor(0, 'Counter', 'a')
  expect(await net.call(2, 'Counter', 'a', 'increment', [1])).toBe(1)
})

test('a method that throws changes nothing, and its error arrives with class and code', async () => {
  await net.call(0, 'Counter', 'b', 'increment', [5])
  const error = await net.call(1, 'Counter', 'b', 'fail', ['no']).catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ message: 'no', wire: { className: 'RangeError' } })
  expect(await net.call(2, 'Counter', 'b', 'value')).toBe(5)
})

// This test comes before all that lose a peer, because it counts the restarts of shards.
test('a graceful leave hands every actor over without a restart', async () => {
  const ledgers = await Ledgers.fill(net)
  await net.leave(await ledgers.host())
  await ledgers.add('after')
  await ledgers.expectTokens(['before', 'after'])
  const seen = await net.status(running(net)[0]!)
  expect(ledgers.names.map((name) => groupOf(seen, 'Ledger', name)?.restarts)).toEqual(
    ledgers.names.map(() => 0),
  )
})

test('the head is killed, and comes back with its disk', async () => {
  const ledgers = await Ledgers.fill(net)
  const head = await net.head()
  await net.kill(head)
  const [next] = await Promise.all([net.head(), ledgers.add('between')])
  expect(running(net)).toContain(next)
  await net.start(head)
  await net.settled()
  await ledgers.add('after')
  await ledgers.expectTokens(['before', 'between', 'after'], head)
})

test('a frozen host is called busy, then loses its actors, and wakes up fenced and does no harm', async () => {
  const ledgers = await Ledgers.fill(net)
  const host = await ledgers.host()
  net.freeze(host)
  await expect.poll(() => warnings().map(({ code }) => code)).toContain('PEER_BUSY')
  await net.noticed(host)
  await ledgers.add('during')
  net.thaw(host)
  await net.settled()
  await ledgers.add('after', [host])
  await ledgers.expectTokens(['before', 'during', 'after'], host)
})

test.skipIf(!canFillDisk())(
  "the host's disk is full: it stops, its actors go on, and it comes back with what it had",
  async () => {
    const ledgers = await Ledgers.fill(net)
    const host = await ledgers.host()
    const others = running(net).filter((peer) => peer !== host)
    const tokens = Array.from({ length: 10 }, (_, n) => `t${n}`)
    net.fillDisk(host, 700)
    for (const token of tokens) await ledgers.add(token, others)
    await ended(host)
    expect(
      warnings().filter(({ text }) => /^this peer stops: .+ Free disk space or repair the disk/.test(text)),
    ).toHaveLength(1)
    await net.noticed(host)
    expect(await ledgers.host()).not.toBe(host)
    await net.start(host)
    await net.settled()
    await ledgers.expectTokens(['before', ...tokens], host)
  },
)

test('the whole mesh is killed at once and started again', async () => {
  const ledgers = await Ledgers.fill(net)
  await Promise.all(net.peers.map((peer) => peer.kill()))
  await net.startAll()
  await net.settled(60_000)
  await ledgers.expectTokens(['before'], 0)
  await ledgers.add('after')
  await ledgers.expectTokens(['before', 'after'], 1)
})

test.skipIf(process.platform === 'win32')(
  'a peer whose store is removed stops, returns as a new one, and all copies are restored',
  async () => {
    const ledgers = await Ledgers.fill(net)
    await whole(net)
    const victim = await ledgers.host()
    const { dir, logFile, peerId } = net.peer(victim)
    rmSync(join(dir, 'store'), { recursive: true, maxRetries: 5 })
    await ended(victim)
    expect(readFileSync(logFile, 'utf8')).toContain('store was removed')
    await ledgers.add('between')
    await net.start(victim, { wipe: true })
    await net.settled()
    expect(net.peer(victim).peerId).not.toBe(peerId)
    await ledgers.add('after')
    await ledgers.expectTokens(['before', 'between', 'after'], victim)
    await whole(net)
  },
)
