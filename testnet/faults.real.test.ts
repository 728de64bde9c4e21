// Real processes, sockets and disks: each fault of a process, and its correct result.

import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { createNode } from '../node/index.ts'
import { createTestnet, type Testnet } from './testnet.ts'
import { answering, groupOf, headIn, hostIn, isWhole, survivesHeadAndOther } from './view.ts'

const NAMES = Array.from({ length: 12 }, (_, i) => `ledger-${i}`)

/** Adds one token to every ledger through the peers in turn. */
async function addToAll(
  net: Testnet,
  token: string,
  through: readonly number[],
  names: readonly string[] = NAMES,
): Promise<void> {
  await Promise.all(
    names.map((name, i) => net.call(through[i % through.length] as number, 'Ledger', name, 'add', [token])),
  )
}

/** Every ledger holds exactly these tokens, in order. */
async function expectTokens(net: Testnet, tokens: readonly string[], through: number): Promise<void> {
  for (const name of NAMES) {
    expect(await net.call(through, 'Ledger', name, 'tokens'), name).toEqual(tokens)
  }
}

const running = (net: Testnet): readonly number[] =>
  net.peers.filter((peer) => peer.state.kind === 'running').map((peer) => peer.number)
const anyRunning = (net: Testnet): number => running(net)[0] as number

const whole = (net: Testnet): Promise<unknown> =>
  net.waitUntil('every actor has its copies on live peers', (views) =>
    answering(views).every(({ seen }) => isWhole(seen)),
  )

test('the host is killed: its actors answer at the others, with every acknowledged call', async () => {
  const net = await createTestnet(4, { teardown: onTestFinished })
  await addToAll(net, 'before', running(net))
  const host = await net.hostOf('Ledger', 'ledger-0')
  await net.kill(host)
  await addToAll(net, 'after', running(net))
  await expectTokens(net, ['before', 'after'], anyRunning(net))
})

test('the head is killed, and comes back with its disk', async () => {
  const net = await createTestnet(4, { teardown: onTestFinished })
  await addToAll(net, 'before', running(net))
  const head = await net.head()
  await net.kill(head)
  const [next] = await Promise.all([net.head(), addToAll(net, 'between', running(net))])
  expect(running(net)).toContain(next)
  await net.start(head)
  await net.settled()
  await addToAll(net, 'after', running(net))
  await expectTokens(net, ['before', 'between', 'after'], head)
})

test('head and host are killed at the same moment', async () => {
  const net = await createTestnet(5, { teardown: onTestFinished })
  await addToAll(net, 'before', running(net))
  const views = await net.waitUntil('every actor outlives the loss of two', survivesHeadAndOther)
  const head = headIn(views)!
  const hosts = NAMES.flatMap((name) => hostIn(views, 'Ledger', name) ?? [])
  const host = hosts.find((each) => each !== head)!
  await Promise.all([net.kill(head), net.kill(host)])
  await addToAll(net, 'after', running(net))
  await expectTokens(net, ['before', 'after'], anyRunning(net))
})

test('a host that is frozen for a while is called busy, and keeps its actors', async () => {
  const heard: string[] = []
  const net = await createTestnet(3, {
    teardown: onTestFinished,
    peer: () => ({ settings: { busyTimeoutMs: 30_000 } }),
    onEvent: (_index, { event, detail }) => void heard.push(event === 'warning' ? detail.code : event),
  })
  await addToAll(net, 'before', running(net))
  const host = await net.hostOf('Ledger', 'ledger-0')
  net.freeze(host)
  await expect.poll(() => heard, { timeout: 20_000 }).toContain('PEER_BUSY')
  net.thaw(host)
  await addToAll(net, 'after', running(net))
  await expectTokens(net, ['before', 'after'], host)
  expect(heard.filter((what) => ['peer:lost', 'fenced', 'NO_LINK'].includes(what))).toEqual([])
})

const impatient = () => ({ settings: { busyTimeoutMs: 0 } })

test('a frozen host wakes up fenced and does no harm', async () => {
  const net = await createTestnet(4, { teardown: onTestFinished, peer: impatient })
  await addToAll(net, 'before', running(net))
  const host = await net.hostOf('Ledger', 'ledger-0')
  net.freeze(host)
  await net.noticed(host)
  await addToAll(net, 'during', running(net))
  net.thaw(host)
  await net.settled()
  await addToAll(net, 'after', [host])
  await expectTokens(net, ['before', 'during', 'after'], host)
})

test('a copy of a frozen peer does not replace it, and the original continues when it wakes up', async () => {
  const net = await createTestnet(3, { teardown: onTestFinished, peer: impatient })
  await addToAll(net, 'before', running(net))
  net.freeze(1)
  const dataDir = mkdtempSync(join(tmpdir(), 'copy-of-frozen-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  cpSync(net.peer(1).dir, dataDir, { recursive: true })
  const copy = await createNode({ dataDir, moved: true })
  onTestFinished(() => copy[CLOSE]())
  const warnings: string[] = []
  copy.on('warning', ({ code, text }) => warnings.push(`${code} ${text}`))
  await copy.closed
  expect(warnings.join()).toMatch(/STOPPED .*is still running/)
  // The others take the actors of the frozen peer over. Its own calls would expire if it woke up in the middle of that.
  await addToAll(net, 'during', running(net))
  net.thaw(1)
  await net.settled()
  await addToAll(net, 'after', running(net))
  await expectTokens(net, ['before', 'during', 'after'], 1)
})

test('the whole mesh is killed at once and started again', async () => {
  const net = await createTestnet(3, { teardown: onTestFinished })
  await addToAll(net, 'before', running(net))
  await Promise.all(net.peers.map((peer) => peer.kill()))
  await net.startAll()
  await net.settled(60_000)
  await expectTokens(net, ['before'], 0)
  await addToAll(net, 'after', running(net))
  await expectTokens(net, ['before', 'after'], 1)
})

test('the whole mesh is stopped gracefully and started again', async () => {
  const net = await createTestnet(3, { teardown: onTestFinished })
  await addToAll(net, 'before', running(net))
  for (const { number } of net.peers) await net.peer(number).stop('close')
  await net.startAll()
  await net.settled(60_000)
  await expectTokens(net, ['before'], 2)
})

test('a peer that lost its disk returns as a new one, and all copies are restored', async () => {
  const net = await createTestnet(4, { teardown: onTestFinished })
  await addToAll(net, 'before', running(net))
  await whole(net)
  const victim = await net.hostOf('Ledger', 'ledger-1')
  const before = net.peer(victim).peerId
  await net.restart(victim, { wipe: true })
  await net.settled()
  expect(net.peer(victim).peerId).not.toBe(before)
  await addToAll(net, 'after', running(net))
  await expectTokens(net, ['before', 'after'], victim)
  await whole(net)
})

test('the founder loses its disk and joins the mesh that it once founded', async () => {
  const net = await createTestnet(4, { teardown: onTestFinished })
  await addToAll(net, 'before', running(net))
  await whole(net)
  await net.restart(0, { wipe: true })
  await net.settled()
  await expectTokens(net, ['before'], 0)
})

test('all peers are killed and one of three replicas loses its disk: nothing is lost', async () => {
  const net = await createTestnet(3, { teardown: onTestFinished })
  await addToAll(net, 'before', running(net))
  await whole(net)
  await Promise.all(net.peers.map((peer) => peer.kill()))
  await Promise.all([net.start(0), net.start(1)])
  await net.settled(60_000)
  await net.start(2, { wipe: true })
  await net.settled(60_000)
  await expectTokens(net, ['before'], 2)
})

test('a graceful leave hands every actor over without a restart', async () => {
  const net = await createTestnet(4, { teardown: onTestFinished })
  await addToAll(net, 'before', running(net))
  const leaving = await net.hostOf('Ledger', 'ledger-2')
  await net.leave(leaving)
  await addToAll(net, 'after', running(net))
  await expectTokens(net, ['before', 'after'], anyRunning(net))
  const seen = await net.status(anyRunning(net))
  expect(NAMES.map((name) => groupOf(seen, 'Ledger', name)?.restarts)).toEqual(NAMES.map(() => 0))
})

test('a stopped actor is gone, and its name can be used again', async () => {
  const net = await createTestnet(3, { teardown: onTestFinished })
  expect(await net.call(0, 'Counter', 'a', 'increment', [5])).toBe(5)
  await net.deleteActor(1, 'Counter', 'a', { keepName: true })
  await expect(net.call(2, 'Counter', 'a', 'value')).rejects.toMatchObject({ code: 'ACTOR_DIED' })
  await net.createActor(0, 'Counter', 'a')
  expect(await net.call(2, 'Counter', 'a', 'increment', [1])).toBe(1)
})

test('a method that throws changes nothing, and its error arrives with class and code', async () => {
  const net = await createTestnet(3, { teardown: onTestFinished })
  await net.call(0, 'Counter', 'a', 'increment', [5])
  const error = await net.call(1, 'Counter', 'a', 'fail', ['no']).catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ message: 'no', wire: { className: 'RangeError' } })
  expect(await net.call(2, 'Counter', 'a', 'value')).toBe(5)
})
