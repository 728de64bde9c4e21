// How the next owners of a leaving peer's shards are prepared, and how fast they get them.

import { expect, test, vi } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { MeshDriver } from '../node/driver/driver.ts'
import { PRELOAD } from '../node/kernel/messages/preload-request.ts'
import { leave } from '../node/peer/leave.ts'
import { sleep } from '../node/ports/timing.ts'
import type { ActorMesh, ActorMeshOptions } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'

const driverOf = (at: ActorMesh, id: PeerId): MeshDriver => at.mesh.peers.get(id)!.driver

async function stop(at: ActorMesh, id: PeerId): Promise<void> {
  const driver = driverOf(at, id)
  await at.mesh.await(leave(driver, at.runtimes.get(id)!))
  expect(driver.handedOver).toBe(true)
  at.mesh.kill(id)
}

/** A mesh with one shard, whose actor `a` has just been changed. */
async function stage(options: ActorMeshOptions = {}) {
  const at = await meshOf(3, { ...options, settings: { shards: 1, rebalanceMoves: 0, ...options.settings } })
  await at.call(at.head, 'a', 'add', 'first')
  const owner = at.owner('a')
  return { at, owner, caller: at.others(owner)[0]! }
}

/** Has `owner` get the answer to each preload only after `then`. Returns the peers that it has asked. */
function onPreload(at: ActorMesh, owner: PeerId, then: () => unknown): readonly PeerId[] {
  const driver = driverOf(at, owner)
  const ask = driver.ask.bind(driver)
  const asked: PeerId[] = []
  vi.spyOn(driver, 'ask').mockImplementation(async (peer, request, ...rest) => {
    const answer = await ask(peer, request, ...rest)
    if (request.kind !== PRELOAD.kind) return answer
    asked.push(peer)
    await then()
    return answer
  })
  return asked
}

test('the successor has its journal open, and the busy actor read, before the shard stops', async () => {
  const { at, owner, caller } = await stage()
  const writers: PeerId[] = []
  const asked = onPreload(at, owner, () => {
    const journals = at.registry(owner).journals.recent()
    writers.push(...at.ids.filter((id) => journals.some(({ boot }) => boot === driverOf(at, id).boot)))
  })
  await stop(at, owner)
  const successor = at.owner('a')
  expect(asked).toEqual([successor])
  expect(writers).toContain(successor)
  const read = vi.spyOn(at.runtimes.get(successor)!.parts.reader, 'read')
  expect(await at.tokens(caller, 'a')).toEqual(['first'])
  expect(read).not.toHaveBeenCalled()
})

test('[preload-fills-only-caches]: the successor has what was changed and deleted after its preload', async () => {
  const { at, owner, caller } = await stage()
  await at.call(caller, 'b', 'add', 'first')
  const hosts: PeerId[] = []
  onPreload(at, owner, async () => {
    await at.send(caller, 'a', 'add', ['second'])
    await at.runtimes.get(caller)!.delete('Ledger', 'b')
    hosts.push(at.owner('a'))
  })
  await stop(at, owner)
  expect(hosts).toEqual([owner])
  expect(await at.tokens(caller, 'a')).toEqual(['first', 'second'])
  expect(await at.exists('b', caller)).toBe(false)
})

test.each([
  ['is silent', () => new Promise(() => {})],
  ['refuses', () => Promise.reject(new Error('no'))],
])('[preload-is-optional]: a short leave ends in time if the successor %s', async (_, then) => {
  const { at, owner, caller } = await stage({ settings: { leaveTimeoutMs: 1000 } })
  const asked = onPreload(at, owner, then)
  await stop(at, owner)
  expect(asked).toHaveLength(1)
  expect(await at.tokens(caller, 'a')).toEqual(['first'])
})

test('no preload is sent for a shard without calls', async () => {
  const { at, owner } = await stage()
  await at.mesh.clock.run(3000)
  const asked = onPreload(at, owner, () => {})
  await stop(at, owner)
  expect(asked).toEqual([])
})

/** The head leaves, with 16 of 48 shards, which have had calls just now. Resolves with its hand-overs. */
async function handOversOfHead(preloadMs: number) {
  const at = await meshOf(3, { settings: { shards: 48, rebalanceMoves: 0 } })
  const owner = at.head
  const { driver, clock } = at.mesh.peers.get(owner)!
  await at.mesh.await(
    Promise.all(Array.from({ length: 200 }, (_, n) => at.send(owner, `s${n}`, 'add', ['x']))),
  )
  onPreload(at, owner, () => sleep(clock, preloadMs))
  const command = driver.command.bind(driver)
  const handOvers: { atMs: number; shards: number; head: PeerId | undefined }[] = []
  const began = clock.now()
  vi.spyOn(driver, 'command').mockImplementation((given, ...rest) => {
    if (given.kind === 'handedOver')
      handOvers.push({ atMs: clock.now() - began, shards: given.shards.length, head: driver.head() })
    return command(given, ...rest)
  })
  await stop(at, owner)
  return { owner, handOvers }
}

test('[head-moves-first], [few-shards-at-a-time]: busy shards go to the next head, a few at first', async () => {
  const { owner, handOvers } = await handOversOfHead(0)
  expect(handOvers.map(({ head }) => head)).not.toContain(owner)
  const soon = handOvers.filter(({ atMs }) => atMs < handOvers[0]!.atMs + 300)
  expect(soon.reduce((sum, { shards }) => sum + shards, 0)).toBeLessThanOrEqual(4)
})

test('[slow-successor-gets-time]: a slow preload is followed by a long pause, and the last one begins in time', async () => {
  const { handOvers } = await handOversOfHead(200)
  const [first] = handOvers
  const second = handOvers.find(({ atMs }) => atMs > first!.atMs + 50)
  expect(second!.atMs - first!.atMs).toBeGreaterThan(400)
  expect(handOvers.at(-1)!.atMs).toBeLessThan(4500)
})

test('[compaction-rests-in-roll-out]: a new boot with calls weighs its cold segments only after the roll-out', async () => {
  const settings = { shards: 6, journalMaxBytes: 64 * 1024, rebalanceMoves: 0, restartGraceMs: 10_000 }
  const at = await meshOf(3, { settings })
  const [first, second, caller] = at.ids as [PeerId, PeerId, PeerId]
  const names = Array.from({ length: 300 }, (_, n) => `s${n}`)
  for (let from = 0; from < names.length; from += 50) {
    const some = names.slice(from, from + 50)
    await at.mesh.await(Promise.all(some.map((name) => at.send(caller, name, 'add', [name.padEnd(1000)]))))
    await at.mesh.clock.run(2500)
  }
  await stop(at, first)
  await at.mesh.start(first)
  await at.mesh.clock.run(3000)
  const busy = names.find((name) => at.owner(name) === second)!
  const { clock } = at.mesh.peers.get(caller)!
  const call = (): void => {
    void at.send(caller, busy, 'all')
    clock.setTimer(100, call)
  }
  call()
  await stop(at, second)
  expect(at.owner(busy)).toBe(first)
  const spentMs = (): number => driverOf(at, first).background.metrics.spentMs.compaction
  await at.mesh.clock.run(1000) // The journal of the stopped peer is settled at once.
  const settled = spentMs()
  await at.mesh.clock.run(7000)
  expect(spentMs()).toBe(settled)
  await at.mesh.clock.run(5000)
  expect(spentMs()).toBeGreaterThan(settled)
})
