// The number of copies grows with the mesh, and only a person lowers it (docs/adr/0047).

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { defaultMembershipSettings } from '../mesh/membership/settings.ts'
import { keepsAnything } from '../mesh/registry/copies.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { removePeer } from '../node/net/trust/members.ts'
import { risksOf } from '../node/ops/observe/risks.ts'
import { nameOf } from '../testnet/in-process/mesh.ts'
import type { ActorMesh, ActorMeshOptions } from './actor-mesh.ts'
import { code, meshOf } from './actor-stage.ts'
import { Ledger } from './ledger.ts'

const FORGET_MS = 5000
const [A, B, C, D, E] = [nameOf(0), nameOf(1), nameOf(2), nameOf(3), nameOf(4)]

async function withData(peers: number, options: ActorMeshOptions = {}): Promise<ActorMesh> {
  const membership = { ...defaultMembershipSettings, forgetAfterMs: FORGET_MS }
  const at = await meshOf(peers, { ...options, settings: { membership, ...options.settings } })
  await at.place('a', A, 'first')
  return at
}

async function stop(at: ActorMesh, id: PeerId): Promise<void> {
  const { driver } = at.mesh.peers.get(id)!
  await at.mesh.await(driver.leave())
  expect(driver.handedOver).toBe(true)
  at.mesh.kill(id)
}

async function remove(at: ActorMesh, peer: PeerId): Promise<void> {
  const { driver } = at.live.find(({ id }) => id !== peer)!
  const { store } = driver.registry!.peers.get(peer)!
  expect(await at.mesh.await(driver.command({ kind: 'remove', peer }))).toEqual({ ok: true })
  await at.mesh.until('it keeps nothing', () => !keepsAnything(driver.registry!, store))
}

const keptBy = (replicas: NonNullable<ActorOptions['replicas']>) => [
  class extends Ledger {
    static readonly actorName = 'Ledger'
    static override readonly options = { ...Ledger.options, replicas }
  },
]

const ENDS = [
  ['stops', stop],
  ['is killed', async (at: ActorMesh, id: PeerId) => at.mesh.kill(id)],
] as const

test.each(ENDS)(
  'a peer that %s stays a replica, and votes on a term that it has never seen',
  async (_, end) => {
    const at = await withData(3)
    await end(at, A)
    await at.mesh.clock.run(3 * FORGET_MS)
    await at.call(C, 'a', 'add', 'second')
    expect([at.registry().replicas.length, at.replicas('a').length]).toEqual([3, 3])
    at.mesh.kill(B)
    expect(await at.mesh.await(code(at.send(C, 'b', 'add', ['alone'], 10_000)))).toMatch(/^[A-Z_]+$/)
    await at.mesh.start(A)
    expect(await at.tokens(A, 'a')).toEqual(['first', 'second'])
  },
)

test('five copies stay five until a person removes the absent peers, as the status says', async () => {
  const at = await withData(5)
  for (const id of [D, E]) await stop(at, id)
  await at.mesh.clock.run(3 * FORGET_MS)
  expect(risksOf(at.live[0]!.driver)).toMatchObject([
    { text: expect.stringContaining('"mesh members remove"') },
  ])
  await remove(at, D)
  await at.mesh.clock.run(3000)
  expect([risksOf(at.live[0]!.driver), at.registry().copies]).toEqual([[], 3])
  at.mesh.kill(A)
  expect(await at.tokens(B, 'a')).toEqual(['first'])
})

test('a dead peer and then the running head are removed, and the last one serves, and cannot be removed', async () => {
  const at = await withData(3)
  at.mesh.kill(C)
  for (const id of [C, A]) await remove(at, id)
  await stop(at, A)
  await at.call(B, 'a', 'add', 'second')
  expect([await at.tokens(B, 'a'), [...at.registry().peers.keys()]]).toEqual([['first', 'second'], [B]])
  const last = at.live[0]!.driver.command({ kind: 'remove', peer: B })
  expect(await at.mesh.await(last)).toMatchObject({ why: 'no-replicas' })
})

test.each(ENDS)(
  'an autoscaler adds a machine, and an old one %s, until none of them is left',
  async (_, end) => {
    const at = await withData(3)
    for (const [n, old] of at.ids.entries()) {
      await at.mesh.start(nameOf(3 + n))
      await at.mesh.clock.run(1000)
      await end(at, old)
      await at.mesh.clock.run(6000)
    }
    at.mesh.kill(D)
    expect(await at.tokens(E, 'a')).toEqual(['first'])
  },
)

test('a group that expects three doubles, stops its old machines without a pause, and still survives a loss', async () => {
  const at = await withData(3, { settings: { maxCopies: 3 } })
  for (const n of [3, 4, 5]) await at.mesh.start(nameOf(n))
  await at.mesh.clock.run(5000)
  for (const old of at.ids) await stop(at, old)
  await at.mesh.clock.run(5000)
  expect(at.registry().peers.size).toBe(3)
  at.mesh.kill(D)
  expect(await at.tokens(E, 'a')).toEqual(['first'])
})

test('a class that asks for five copies gets a registry with five, also in a group that expects three', async () => {
  const at = await meshOf(5, { settings: { maxCopies: 3 }, types: keptBy(5) })
  await at.call(A, 'a', 'add', 'first')
  await at.mesh.clock.run(3000)
  expect(at.registry().copies).toBe(5)
})

test.each([1, 2])('a peer stops only when a class with %i replicas can do without it', async (replicas) => {
  const at = await withData(3, { types: keptBy(replicas) })
  await stop(at, A)
  await at.call(B, 'a', 'add', 'second')
  expect(await at.tokens(B, 'a')).toEqual(['first', 'second'])
})

test('one of two replicas stops only when a slow host has replaced it', async () => {
  const at = await withData(3, { types: keptBy(2) })
  await at.move('a', C)
  await at.call(A, 'a', 'add', 'second')
  const replica = at.replicas('a').find((peer) => peer !== C)!
  at.mesh.network.fate = (_from, _to, { kind }) => (kind === 'roll' ? 1000 : 0)
  await stop(at, replica)
  expect(at.replicas('a')).not.toContain(replica)
  expect(await at.tokens(C, 'a')).toEqual(['first', 'second'])
})

test('an actor that no peer can run keeps its state while all its replicas are replaced', async () => {
  const host = nameOf(9)
  const at = await withData(3, { describe: (id) => ({ canHost: id === A || id === host }) })
  for (const [n, old] of at.ids.entries()) {
    await at.mesh.start(nameOf(3 + n))
    at.mesh.kill(old)
    await at.mesh.clock.run(10_000)
  }
  await at.mesh.start(host)
  expect(await at.tokens(host, 'a')).toEqual(['first'])
})

test('a peer that joins during a removal brings the third copy back for good', async () => {
  const at = await withData(3)
  at.mesh.kill(A)
  await at.mesh.until('there is a head', () => at.live.some(({ driver }) => driver.isHead))
  await at.mesh.await(at.live[0]!.driver.command({ kind: 'remove', peer: A }))
  await at.mesh.start(D)
  await at.mesh.clock.run(5000)
  await stop(at, D)
  expect([at.registry().copies, at.registry().replicas.length]).toEqual([3, 3])
})

test('a running peer is not removed if only an absent one could take its place in a majority', async () => {
  const at = await withData(5, { types: keptBy({ peers: [A, B, C] }) })
  await stop(at, C)
  const refused = await at.mesh.await(at.live[0]!.driver.command({ kind: 'remove', peer: B }))
  expect(refused).toMatchObject({ detail: expect.stringContaining('Start or remove') })
  for (const id of [C, B]) await remove(at, id)
  await at.call(A, 'a', 'add', 'second')
})

test('a removal does not wait for an absent replica that has never had a cold segment', async () => {
  const settings = { shards: 1, journalMaxBytes: 32 * 1024 }
  const at = await withData(5, { types: keptBy(5), idleMs: 400, settings })
  for (const id of [D, E]) at.mesh.kill(id)
  for (let n = 0; n < 60; n++) {
    await at.call(A, `s${n}`, 'add', 'x'.repeat(600))
    await at.mesh.clock.run(80)
  }
  expect([...at.registry().journals.values()].some(({ coldSegment }) => coldSegment)).toBe(true)
  await remove(at, D)
  at.mesh.kill(A)
  expect(await at.tokens(B, 'a')).toEqual(['first'])
})

test('of the only two replicas that a class allows, one that has stopped can be removed', async () => {
  const at = await withData(4, { types: keptBy({ peers: [A, D] }) })
  await at.mesh.await(at.live[0]!.driver.command({ kind: 'rotate', key: 'k'.repeat(43) })) // Admins need a secret.
  await stop(at, D)
  await at.mesh.clock.run(1000)
  const removal = removePeer(at.live[0]!, D, () => false)
  await at.call(B, 'a', 'add', 'second')
  await at.mesh.until('it is forgotten', () => !at.registry(A).peers.has(D))
  expect([(await removal).copies, await at.tokens(B, 'a')]).toEqual([3, ['first', 'second']])
})

test('a peer that leaves while it reaches nobody does not claim a hand-over', async () => {
  const at = await withData(3)
  at.split([A], at.ids)
  await at.mesh.clock.run(4000)
  const { driver } = at.mesh.peers.get(A)!
  await at.mesh.await(driver.leave())
  expect(driver.handedOver).toBe(false)
})

test('a peer that has restarted, left and been forgotten returns with its store', async () => {
  const at = await withData(4)
  const { store } = at.registry().peers.get(D)!
  const start = async (): Promise<void> => {
    await at.mesh.start(D)
    await at.mesh.until('it is admitted', () => at.mesh.peers.get(D)!.driver.admitted)
  }
  at.mesh.kill(D)
  await start()
  await stop(at, D)
  await at.mesh.until('it is forgotten', () => !at.registry(A).peers.has(D))
  await start()
  expect(at.registry(D).peers.get(D)!.store).toBe(store)
})
