// `mesh rescue` with real processes whose disks are lost for good.

import { expect, onTestFinished, test } from 'vitest'
import type { ActorStatus } from '../node/api/status.ts'
import { createTestnet } from '../testnet/testnet.ts'
import { answering, groupOf, isAtRest, survivesHeadAndOther } from '../testnet/view.ts'
import { cli } from './test-support/run-cli.ts'

const NAMES = Array.from({ length: 8 }, (_, i) => `ledger-${i}`)
const PINNED = ['Spared', 'Stranded', 'Vanished']

test('mesh rescue: three of five peers are gone for good, and the other two continue', async () => {
  const net = await createTestnet(5, {
    teardown: onTestFinished,
    actors: new URL('./test-support/pinned-actors.ts', import.meta.url).href,
    peer: (index) => ({ control: true, labels: { at: `peer-${index}` } }),
  })
  const add = (name: string, token: string) => net.call(0, 'Ledger', name, 'add', [token], 60_000)
  const on = (index: number, ...argv: string[]) => cli([...argv, '--data-dir', net.peer(index).dir])
  for (const type of PINNED) await net.call(0, type, 'pinned', 'add', ['before'], 60_000)
  for (const name of NAMES) await add(name, 'before')
  // With fewer, the two that stay could be a majority. And between two terms, a rescue is refused for other reasons.
  await net.waitUntil(
    'all keep the registry',
    (views) => isAtRest(views) && answering(views).every(({ seen }) => seen.status.registryReplicas === 5),
  )
  const refused = await on(0, 'rescue', '--accept-loss')
  expect(refused.code).toBe(1)
  expect(refused.err).toMatch(/hears the head|has a new head/)

  await Promise.all([2, 3, 4].map((index) => net.kill(index)))
  for (const index of [2, 3, 4]) await net.noticed(index)
  await net.waitUntil(
    'status says what is lost and which command helps',
    async () => (await on(1, 'status')).out.includes('"mesh rescue" on one peer says what can be saved'),
    20_000,
  )
  // An actor that has lost all its replicas cannot be named. For the other ledgers, chance decides that.
  const actors: ActorStatus[] = JSON.parse((await on(1, 'actors', '--json')).out)
  expect(
    actors.filter(({ name }) => name === 'pinned').map(({ type, peer, cause }) => [type, peer?.name, cause]),
  ).toEqual([
    ['Spared', 'peer-0', undefined],
    ['Stranded', 'peer-2', expect.stringContaining('peer-2 is lost, and so is the majority of the registry')],
  ])
  const listed = await on(1, 'actors')
  expect(listed.err).toContain('actors may be missing')
  const onLostHosts = actors.filter(({ peer }) => /[234]$/.test(peer?.name ?? ''))
  expect(listed.out.match(/the majority of the registry/g)).toHaveLength(onLostHosts.length)
  const asked = await on(0, 'rescue')
  expect(asked.err).toBe('')
  expect(asked.code).toBe(2)
  expect(asked.out).toContain('Nothing was done')

  const rescued = await on(0, 'rescue', '--accept-loss')
  expect(rescued.err).toBe('')
  expect(rescued.code).toBe(0)
  expect(rescued.out).toContain('the registry was rescued')
  await net.waitUntil('both are admitted', (views) =>
    answering(views).every(({ seen }) => seen.status.admitted && seen.status.generation === 1),
  )
  const reports = (await on(1, 'reports', '--all')).out.replaceAll('\n    ', ' ') // one line for each shard
  expect(reports).toMatch(/Vanished shard .*: lost, .*possible loss: 0 of 2 replicas/)
  for (const name of NAMES) {
    const tokens = (await net.call(1, 'Ledger', name, 'tokens', [], 60_000)) as string[]
    // The report names every loss, and nothing else.
    const { shard } = groupOf(answering(await net.views())[0]!.seen, 'Ledger', name)!
    const told = reports.split('\n').filter((line) => line.includes(`Ledger shard ${shard!.number} (`))
    expect(told.length, name).toBeGreaterThan(0)
    if (!tokens.includes('before')) expect(told.join()).toContain('possible loss')
    await add(name, 'after')
  }
  expect((await on(1, 'status')).out).toContain('after 1 rescue')

  // A peer that was away returns with its disk, and follows the new registry.
  await net.start(2)
  await net.waitUntil('it is admitted in the mesh that was rescued', (views) =>
    answering(views).every(({ seen }) => seen.status.admitted && seen.status.generation === 1),
  )
  await add('ledger-0', 'together')
  for (const type of ['Spared', 'Stranded'])
    expect(await net.call(0, type, 'pinned', 'tokens', [], 60_000), type).toEqual(['before'])
})

test('mesh rescue <peer>: a lost peer has one replica left, and its actors continue from that', async () => {
  const net = await createTestnet(7, { teardown: onTestFinished, peer: () => ({ control: true }) })
  for (const each of NAMES) await net.call(0, 'Ledger', each, 'add', ['before'], 60_000)
  const views = await net.waitUntil('the head and its replicas stay as they are', survivesHeadAndOther)
  // The head's own journals have five replicas and survive the loss of two, so this loses a journal of another peer.
  const { seen } = answering(views)[0]!
  const ledger = NAMES.find((each) => groupOf(seen, 'Ledger', each)?.replicas.length === 3)!
  const chosen = groupOf(seen, 'Ledger', ledger)!
  const host = net.peers.findIndex(({ peerId }) => peerId === chosen.peer!.peerId)
  const replicas = chosen.replicas.map(({ peerId }) => net.peers.findIndex((peer) => peer.peerId === peerId))
  const second = replicas.find((index) => index !== host)!
  const at = net.peers.findIndex(({ number }) => number !== host && !replicas.includes(number))
  const name = `peer-${host}`
  const recover = (...flags: string[]) => cli(['rescue', name, ...flags, '--data-dir', net.peer(at).dir])
  for (const flags of [[], ['--accept-loss']]) {
    const early = await recover(...flags)
    expect(early.code).toBe(1)
    expect(early.err).toContain('it is not lost')
  }

  await Promise.all([net.kill(host), net.kill(second)])
  await net.noticed(host)
  await net.waitUntil('some peer says what to do', async (now) =>
    answering(now).some(({ seen: { status } }) => status.warnings.join().includes('mesh rescue')),
  )
  expect((await recover()).code).toBe(2)
  const done = await recover('--accept-loss')
  expect(done.err).toBe('')
  expect(done.out.replace(/\s+/g, ' ')).toContain('possible loss: 1 of 3 replicas')
  expect(await net.call(at, 'Ledger', ledger, 'tokens', [], 60_000)).toEqual(['before'])
})
