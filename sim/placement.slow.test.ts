// Directed scenarios of placement: conditions for owners, waiting actors, and rebalancing.

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import type { MeshError } from '../node/api/errors.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { meshOf, watch } from './actor-stage.ts'
import { Ledger, type Seen, WideLedger } from './ledger.ts'

class GpuLedger extends Ledger {
  static readonly actorName = 'Ledger'
  static override readonly options = { ...Ledger.options, resources: { gpu: 1 } }
}
class PinnedLedger extends Ledger {
  static readonly actorName = 'Ledger'
  static override readonly options = { ...Ledger.options, owner: 'head' }
}
class DedicatedLedger extends Ledger {
  static readonly actorName = 'Ledger'
  static override readonly options = { ...Ledger.options, resources: {} }
}

const index = (id: PeerId): number => Number(id.slice(-2))
const withGpu =
  (...indexes: number[]) =>
  (id: PeerId) =>
    indexes.includes(index(id)) ? { resources: { gpu: 1 } } : {}
const why = (at: ActorMesh, name: string, peer: PeerId): string =>
  at.mesh.peers.get(peer)!.driver.whyNoOwner(at.key(name))
/** Numbers of actors per peer. */
const loads = (at: ActorMesh): number[] =>
  at.live.map(({ driver }) => at.registry().shards.at(driver.boot).load)

test('the host with the only gpu dies: its actor waits and says for what, and continues where the next gpu joins', async () => {
  const at = await meshOf(4, { types: [GpuLedger, WideLedger], describe: withGpu(1, 9) })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.call(zero, 'a', 'add', 'a1')
  expect(at.owner('a')).toBe(one)
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.recovered(boot)
  expect(at.entry('a')).toMatchObject({ owner: null, status: { kind: 'running' } })
  for (const peer of at.others(one)) {
    await at.mesh.until(`${peer} knows`, () => why(at, 'a', peer) !== '')
    expect(why(at, 'a', peer)).toMatch(/^needs gpu=1: peer-\d\d offers none, /)
  }
  const tooShort = await at.mesh.await(at.send(two, 'a', 'all', [], 2000)).catch((error: unknown) => error)
  expect(tooShort).toMatchObject({ name: 'MeshError', code: 'ACTOR_UNAVAILABLE' })
  expect((tooShort as MeshError<'ACTOR_UNAVAILABLE'>).why).toContain('needs gpu=1: ')
  const patient = at.send(two, 'a', 'add', ['a2'])
  await at.mesh.start(at.mesh.name(9))
  expect(((await at.mesh.await(patient, 90_000)) as Seen).size).toBe(2)
  expect(at.owner('a')).toBe(at.mesh.name(9))
  expect(await at.tokens(zero, 'a')).toEqual(['a1', 'a2'])
})

test('a waiting actor gets the resources that another one frees', async () => {
  const at = await meshOf(3, { types: [GpuLedger, WideLedger], describe: withGpu(1) })
  const [zero, , two] = at.ids as [PeerId, PeerId, PeerId]
  await at.call(zero, 'a', 'add', 'a1')
  const waiting = at.send(two, 'b', 'add', ['b1'])
  const seen = watch(waiting)
  await at.mesh.until('it waits', () => at.entry('b') !== undefined)
  await at.mesh.clock.run(3000)
  expect([seen.settled, at.entry('b')!.owner]).toEqual([false, null])
  expect(why(at, 'b', two)).toBe(
    'needs gpu=1: peer-01 has 0 of 1 left, peer-00 offers none, peer-02 offers none',
  )
  await at.mesh.await(at.runtimes.get(zero)!.delete('Ledger', 'a', { keepName: true }))
  expect(((await at.mesh.await(waiting)) as Seen).size).toBe(1)
})

test('[registry-checks-placement]: many simultaneous creations never exceed the room, and stops make room for as many', async () => {
  const describe = () => ({ resources: { gpu: 2 } })
  const at = await meshOf(3, { types: [GpuLedger, WideLedger], describe })
  const names = Array.from({ length: 10 }, (_, n) => `a${n}`)
  const calls = names.map((name, n) => at.send(at.ids[n % 3]!, name, 'add', [`${name}-1`]))
  calls.forEach(watch)
  await at.mesh.until('all are known', () => names.every((name) => at.entry(name)))
  await at.mesh.clock.run(2000)
  const unassigned = () => names.filter((name) => at.entry(name)!.owner === null)
  expect(unassigned().length).toBe(4)
  const lucky = names.filter((name) => !unassigned().includes(name))
  for (const name of lucky.slice(0, 4))
    await at.mesh.await(at.runtimes.get(at.ids[0]!)!.delete('Ledger', name, { keepName: true }))
  await at.mesh.await(Promise.allSettled(calls), 90_000)
  expect(unassigned()).toEqual([])
  expect(at.live.map(({ driver }) => at.registry().shards.at(driver.boot).resources.gpu)).toEqual([2, 2, 2])
})

test('[vacant-shard-holds-nothing] any peer keeps a tombstone, but only one with a gpu starts the next actor', async () => {
  const at = await meshOf(3, { types: [GpuLedger, WideLedger], describe: withGpu(1) })
  const [zero, one] = at.ids as [PeerId, PeerId]
  const runtime = at.runtimes.get(zero)!
  await at.call(zero, 'a', 'add', 'a1')
  await at.mesh.await(runtime.delete('Ledger', 'a', { keepName: true }))
  await at.mesh.until('it is vacant', () => at.entry('a')!.vacancy === 'vacant')
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.recovered(boot)
  expect(at.entry('a')).toMatchObject({ vacancy: 'vacant', owner: expect.any(String) })
  const created = runtime.create('Ledger', 'a')
  await at.mesh.until('it waits for a gpu', () => at.entry('a')!.owner === null)
  await at.mesh.start(one)
  await at.mesh.await(created)
  expect(at.entry('a')!.owner).toBe(at.boot(one))
})

test('only force deletes an actor that no peer can host, because its last sends would be lost', async () => {
  const at = await meshOf(3, { types: [GpuLedger, WideLedger], describe: withGpu(1) })
  const [zero, one] = at.ids as [PeerId, PeerId]
  const runtime = at.runtimes.get(zero)!
  await at.call(zero, 'a', 'add', 'a1')
  const boot = at.boot(one)
  at.mesh.kill(one)
  await at.recovered(boot)
  await expect(at.mesh.await(runtime.delete('Ledger', 'a'))).rejects.toThrow('mesh actors delete --force')
  expect(at.entry('a')).toBeDefined()
  await at.mesh.await(runtime.delete('Ledger', 'a', { force: true }))
  expect(at.entry('a')).toBeUndefined()
})

test('the head changes, by a loss and by a hand-over: the pinned actor follows with its state', async () => {
  const at = await meshOf(5, { types: [PinnedLedger, WideLedger], settings: { rebalanceMoves: 0 } })
  const [zero, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.call(two, 'a', 'add', 'a1')
  expect(at.owner('a')).toBe(zero)
  const boot = at.boot(zero)
  at.mesh.kill(zero)
  await at.mesh.until('there is another head', () => at.live.some(({ driver }) => driver.isHead))
  await at.recovered(boot)
  await at.call(two, 'a', 'add', 'a2')
  expect([at.head, at.owner('a')]).toEqual([one, one])
  await at.mesh.start(zero)
  await at.mesh.until('the head is handed over', () => at.mesh.peers.get(zero)!.driver.isHead)
  await at.mesh.until('it followed', () => at.owner('a', zero) === zero)
  await at.call(two, 'a', 'add', 'a3')
  expect(await at.tokens(one, 'a')).toEqual(['a1', 'a2', 'a3'])
})

test('a pinned actor that is moved elsewhere returns to the head', async () => {
  const at = await meshOf(3, { types: [PinnedLedger, WideLedger] })
  const [zero, one] = at.ids as [PeerId, PeerId]
  await at.call(zero, 'a', 'add', 'a1')
  const { key: shard, epoch } = at.entry('a')!
  await at.mesh.await(at.mesh.peers.get(zero)!.driver.command({ kind: 'move', shard, epoch, to: one }))
  await at.mesh.until('it has moved', () => at.entry('a')!.epoch > epoch)
  expect(at.owner('a')).toBe(zero)
})

test('a new peer gets its share of actors under load: each call takes effect once, and then moves end', {
  tags: 'night',
}, async () => {
  const at = await meshOf(3)
  const [zero] = at.ids as [PeerId, PeerId, PeerId]
  const names = Array.from({ length: 24 }, (_, n) => `a${n}`)
  await at.mesh.await(Promise.all(names.map((name) => at.send(zero, name, 'add', ['first']))))
  const newcomer = at.mesh.name(9)
  await at.mesh.start(newcomer)
  const joinedAt = at.mesh.clock.now
  const moves: number[] = []
  const epochs = (): number => names.reduce((sum, name) => sum + at.entry(name)!.epoch, 0)
  const calls: Promise<unknown>[] = []
  for (let round = 0; round < 60; round++) {
    const before = epochs()
    for (const name of names.slice(0, 12)) calls.push(at.send(at.ids[round % 3]!, name, 'add', [`${round}`]))
    await at.mesh.clock.run(250)
    moves.push(epochs() - before)
    // A few at a time, and only after the peer has been there for a while.
    const moving = names.filter((name) => at.entry(name)!.status.kind === 'moving')
    expect(moving.length).toBeLessThanOrEqual(4)
    if (at.mesh.clock.now - joinedAt < 3000) expect(moving).toEqual([])
  }
  await at.mesh.await(Promise.all(calls), 90_000)
  const [share, ...rest] = loads(at).toReversed() as [number, ...number[]]
  expect(Math.max(...rest) - share).toBeLessThanOrEqual(4)
  expect(share).toBeGreaterThanOrEqual(3)
  expect(moves.reduce((sum, n) => sum + n, 0)).toBe(share)
  const before = epochs()
  await at.mesh.clock.run(20_000)
  expect(epochs()).toBe(before)
  const expected = ['first', ...Array.from({ length: 60 }, (_, round) => `${round}`)].sort()
  for (const name of names.slice(0, 12))
    expect([...(await at.tokens(newcomer, name))].sort()).toEqual(expected)
})

test('only a few actors move at a time: four begin, and more a second later', async () => {
  const at = await meshOf(3, { types: [DedicatedLedger, WideLedger] })
  const names = Array.from({ length: 60 }, (_, n) => `a${n}`)
  await at.mesh.await(Promise.all(names.map((name) => at.send(at.ids[0]!, name, 'add', ['x']))))
  const begun = new Map<string, number>()
  let most = 0
  at.mesh.peers.get(at.head)!.driver.onRegistry(({ shards }) => {
    const moving = [...shards.values()].filter(({ status }) => status.kind === 'moving')
    for (const { key } of moving) if (!begun.has(key)) begun.set(key, at.mesh.clock.now)
    most = Math.max(most, moving.length)
  })
  await at.mesh.start(at.mesh.name(9))
  await at.mesh.until('the newcomer has its share', () => loads(at).at(-1)! >= 12)
  expect([begun.size, most]).toEqual([12, 4])
  const times = [...begun.values()].sort((a, b) => a - b)
  times.forEach((time, n) => {
    const fifth = times[n + 4]
    if (fifth !== undefined) expect(fifth - time).toBeGreaterThan(900)
  })
})

test('[moves-are-suggestions]: an actor with a long call is not rebalanced until that ends; others are moved first', async () => {
  const work = Promise.withResolvers<void>()
  class BusyLedger extends Ledger {
    static readonly actorName = 'Ledger'
    async work(token: string): Promise<void> {
      await work.promise
      this.add(token)
    }
  }
  const at = await meshOf(2, { types: [BusyLedger, WideLedger] })
  const names = Array.from({ length: 20 }, (_, n) => `a${n}`)
  await at.mesh.await(Promise.all(names.map((name) => at.send(at.ids[0]!, name, 'add', ['x']))))
  const busy = names.slice(0, 16)
  const owners = (): PeerId[] => busy.map((name) => at.owner(name))
  const before = owners()
  const works = busy.map((name) => at.send(at.ids[0]!, name, 'work', ['worked']))
  await at.mesh.clock.run(1000)
  const newcomer = at.mesh.name(9)
  await at.mesh.start(newcomer)
  await at.mesh.clock.run(40_000)
  expect(owners()).toEqual(before)
  for (const name of busy) expect(at.entry(name)!.status).toEqual({ kind: 'running' })
  expect(loads(at).at(-1)).toBeGreaterThanOrEqual(1)
  work.resolve()
  await at.mesh.await(Promise.all(works))
  await at.mesh.until('the newcomer has its share', () => loads(at).at(-1)! >= 4)
  for (const name of busy) expect(await at.tokens(newcomer, name)).toEqual(['x', 'worked'])
})

test('with rebalanceMoves: 0, a new peer gets no running actors', async () => {
  const at = await meshOf(2, { settings: { rebalanceMoves: 0 } })
  for (let n = 0; n < 16; n++) await at.call(at.ids[0]!, `a${n}`, 'add', 'x')
  await at.mesh.start(at.mesh.name(9))
  await at.mesh.clock.run(15_000)
  expect(loads(at)[2]).toBe(0)
})

test('actors move to a new peer, but [recover-before-balancing] not while a lost peer is being recovered', async () => {
  const at = await meshOf(5, { types: [DedicatedLedger, WideLedger] })
  const [zero, victim] = at.ids as [PeerId, PeerId]
  const names = Array.from({ length: 40 }, (_, n) => `a${n}`)
  await at.mesh.await(Promise.all(names.map((name) => at.send(zero, name, 'add', ['first']))))
  const epochs = (): number[] => names.map((name) => at.entry(name)!.epoch)
  await at.place('wide-b', victim, 'b1')
  const boot = at.boot(victim)
  // The head does not hear that a journal is sealed.
  at.mesh.network.fate = (_from, _to, message) =>
    message.kind === 'sealed' && at.registry(zero).journals.has(message.log) ? 'lost' : 0
  at.mesh.kill(victim)
  await at.mesh.until('it is being recovered', () => at.mesh.peers.get(zero)!.driver.recoveries().has(boot))
  const before = epochs()
  await at.mesh.start(at.mesh.name(9))
  await at.mesh.clock.run(10_000)
  expect([epochs(), at.registry().boots.get(boot)?.status]).toEqual([before, 'live'])
  at.mesh.network.fate = undefined
  await at.recovered(boot)
  await at.mesh.until('the newcomer has its share', () => loads(at).at(-1)! >= 5)
  for (const name of names) expect(await at.tokens(zero, name)).toEqual(['first'])
})
