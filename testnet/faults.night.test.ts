// The faults of processes that need a testnet of their own. faults.real.test.ts has the common ones.

import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { createNode } from '../node/index.ts'
import { Ledgers, whole } from './test-support/ledgers.ts'
import { createTestnet } from './testnet.ts'
import { headIn, hostIn, survivesHeadAndOther } from './view.ts'

test('head and host are killed at the same moment', async () => {
  const net = await createTestnet(5, { teardown: onTestFinished })
  const ledgers = await Ledgers.fill(net)
  const views = await net.waitUntil('every actor outlives the loss of two', survivesHeadAndOther)
  const head = headIn(views)!
  const hosts = ledgers.names.flatMap((name) => hostIn(views, 'Ledger', name) ?? [])
  const host = hosts.find((each) => each !== head)!
  await Promise.all([net.kill(head), net.kill(host)])
  await ledgers.add('after')
  await ledgers.expectTokens(['before', 'after'])
})

test('a host that is frozen for a while is called busy, and keeps its actors', async () => {
  const heard: string[] = []
  const net = await createTestnet(3, {
    teardown: onTestFinished,
    peer: () => ({ settings: { busyTimeoutMs: 30_000 } }),
    onEvent: (_index, { event, detail }) => void heard.push(event === 'warning' ? detail.code : event),
  })
  const ledgers = await Ledgers.fill(net)
  const host = await ledgers.host()
  net.freeze(host)
  await expect.poll(() => heard, { timeout: 20_000 }).toContain('PEER_BUSY')
  net.thaw(host)
  await ledgers.add('after')
  await ledgers.expectTokens(['before', 'after'], host)
  expect(heard.filter((what) => ['peer:lost', 'fenced', 'NO_LINK'].includes(what))).toEqual([])
})

const impatient = () => ({ settings: { busyTimeoutMs: 0 } })

test('a copy of a frozen peer does not replace it, and the original continues when it wakes up', async () => {
  const net = await createTestnet(3, { teardown: onTestFinished, peer: impatient })
  const ledgers = await Ledgers.fill(net)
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
  await ledgers.add('during')
  net.thaw(1)
  await net.settled()
  await ledgers.add('after')
  await ledgers.expectTokens(['before', 'during', 'after'], 1)
})

test('the whole mesh is stopped gracefully and started again', async () => {
  const net = await createTestnet(3, { teardown: onTestFinished })
  const ledgers = await Ledgers.fill(net)
  for (const { number } of net.peers) await net.peer(number).stop('close')
  await net.startAll()
  await net.settled(60_000)
  await ledgers.expectTokens(['before'], 2)
})

test('the founder loses its disk and joins the mesh that it once founded', async () => {
  const net = await createTestnet(4, { teardown: onTestFinished })
  const ledgers = await Ledgers.fill(net)
  await whole(net)
  await net.restart(0, { wipe: true })
  await net.settled()
  await ledgers.expectTokens(['before'], 0)
})

test('all peers are killed and one of three replicas loses its disk: nothing is lost', async () => {
  const net = await createTestnet(3, { teardown: onTestFinished })
  const ledgers = await Ledgers.fill(net)
  await whole(net)
  await Promise.all(net.peers.map((peer) => peer.kill()))
  await Promise.all([net.start(0), net.start(1)])
  await net.settled(60_000)
  await net.start(2, { wipe: true })
  await net.settled(60_000)
  await ledgers.expectTokens(['before'], 2)
})
