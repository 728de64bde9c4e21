// Daemons in a simulated mesh: where they run, and what happens when their peer leaves or is lost.

import { expect, test } from 'vitest'
import { actorKey, type PeerId, peerOfBoot } from '../mesh/ids.ts'
import type { ShardEntry } from '../mesh/registry/types.ts'
import { Actor } from '../node/api/actor.ts'
import type { ActorMesh } from './actor-mesh.ts'
import { code, meshOf, noticeOf, watch } from './actor-stage.ts'
import { Ledger, WideLedger } from './ledger.ts'

const made: string[] = []
/** Has the name of a type that these meshes know. */
class Agent extends Ledger {
  static readonly actorName: string = 'Ledger'
  static override readonly options = { ...Ledger.options, daemon: true }
  protected override onActivate(): void {
    made.push(this.context.name)
  }
}
const types = [Agent, WideLedger]
const agents = (at: ActorMesh): ShardEntry[] =>
  [...at.registry(at.live[0]!.id).shards.values()].filter(({ key }) => key.startsWith('Ledger/'))
const owners = (at: ActorMesh): Record<string, string | null> =>
  Object.fromEntries(agents(at).map(({ key, owner }) => [key, owner && peerOfBoot(owner)]))
const all = (ids: readonly PeerId[]) => Object.fromEntries(ids.map((id) => [actorKey('Ledger', id), id]))

async function meshWithAgents(peers: number): Promise<ActorMesh> {
  made.length = 0
  const at = await meshOf(peers, { types })
  await at.mesh.until('every peer has its daemon', () => agents(at).every(({ owner }) => owner !== null))
  return at
}
/** Ends the peer's process, and waits until the mesh has noticed. */
async function lose(at: ActorMesh, id: PeerId): Promise<void> {
  const boot = at.boot(id)
  at.mesh.kill(id)
  await at.recovered(boot)
}
const otherThanHead = (at: ActorMesh): PeerId => at.others(at.head)[0]!

test('[daemon-is-pinned]: every peer has a daemon with its ID as the name, made without a call, and lists all of them', async () => {
  const at = await meshWithAgents(4)
  expect(owners(at)).toEqual(all(at.ids))
  await at.mesh.clock.run(1000)
  expect([...made].sort()).toEqual([...at.ids])
  for (const runtime of at.runtimes.values()) expect([...runtime.daemons(Agent)].sort()).toEqual([...at.ids])
  const fifth = at.mesh.name(4)
  await at.mesh.start(fifth)
  await at.mesh.until('the newcomer has one', () => owners(at)[`Ledger/${fifth}`] === fifth)
})

test.each<[string, (at: ActorMesh, id: PeerId) => void]>([
  ['with its disk', () => {}],
  ['without its disk', (at, id) => at.mesh.wipe(id)],
])(
  '[daemon-is-pinned]: the daemon of a lost peer waits, and goes on where it was when its peer is back %s',
  async (_, between) => {
    const at = await meshWithAgents(5)
    const id = otherThanHead(at)
    const other = at.others(id)[0]!
    await at.call(other, id, 'add', 'before')
    await lose(at, id)
    const waiting = at.send(other, id, 'add', ['while it was away'])
    const seen = watch(waiting)
    await at.mesh.clock.run(20_000)
    expect([owners(at)[`Ledger/${id}`], seen.settled]).toEqual([null, false])
    expect(at.mesh.peers.get(other)!.driver.whyNoOwner(actorKey('Ledger', id))).toBe(
      `it lives on ${id} only, which is not here`,
    )
    between(at, id)
    const again = at.send(other, id, 'add', ['called in time'])
    await at.mesh.start(id)
    await at.mesh.await(again, 60_000)
    expect(owners(at)).toEqual(all(at.ids))
    expect((await at.tokens(other, id)).filter((token) => token !== 'while it was away')).toEqual([
      'before',
      'called in time',
    ])
  },
)

test('the head and the host of a daemon are lost together: the daemon still waits for its peer', async () => {
  const at = await meshWithAgents(5)
  const [head, id] = [at.head, otherThanHead(at)]
  await at.call(id, id, 'add', 'kept')
  const boot = at.boot(id)
  at.mesh.kill(head)
  at.mesh.kill(id)
  await at.recovered(boot)
  await at.mesh.clock.run(5000)
  expect(owners(at)).toMatchObject({ [`Ledger/${id}`]: null, [`Ledger/${head}`]: null })
  await at.mesh.start(id)
  expect(await at.tokens(id, id)).toEqual(['kept'])
})

test('a peer that was declared dead by mistake gets its daemon back, with everything acknowledged', async () => {
  const at = await meshWithAgents(5)
  const id = otherThanHead(at)
  const boot = at.boot(id)
  await at.call(id, id, 'add', 'before')
  at.split([id], at.others(id))
  await at.recovered(boot)
  expect(owners(at)[`Ledger/${id}`]).toBeNull()
  at.mesh.network.heal()
  await at.mesh.until('it is back', () => owners(at)[`Ledger/${id}`] === id)
  expect(await at.tokens(at.head, id)).toEqual(['before'])
})

test('a peer that leaves does not hand its daemon over, and the state waits for it', async () => {
  const at = await meshWithAgents(4)
  const id = otherThanHead(at)
  await at.call(id, id, 'add', 'kept')
  const { driver } = at.mesh.peers.get(id)!
  await at.mesh.await(driver.leave())
  at.mesh.kill(id)
  expect(owners(at)[`Ledger/${id}`]).toBeNull()
  expect([...at.runtimes.get(at.head)!.daemons('Ledger')]).toContain(id)
  await at.mesh.start(id)
  expect(await at.tokens(at.head, id)).toEqual(['kept'])
  expect(owners(at)[`Ledger/${id}`]).toBe(id)
})

test('[boot-creates-daemons]: a stopped daemon stays stopped after a restart; a deleted one is created again by a restart or a call', async () => {
  const at = await meshWithAgents(4)
  const [stopped, deleted] = at.others(at.head) as [PeerId, PeerId]
  const runtime = at.runtimes.get(at.head)!
  await at.call(at.head, deleted, 'add', 'gone')
  await at.mesh.await(
    Promise.all([runtime.delete('Ledger', stopped, { keepName: true }), runtime.delete('Ledger', deleted)]),
  )
  await at.mesh.clock.run(5000)
  expect(await at.exists(deleted)).toBe(false)
  for (const id of [stopped, deleted]) {
    await lose(at, id)
    await at.mesh.start(id)
    await at.mesh.clock.run(5000)
  }
  expect(await at.exists(deleted)).toBe(true)
  expect(noticeOf(at, stopped)?.status).toBe('stopped')
  expect(runtime.daemons('Ledger')).not.toContain(stopped)
  expect(await at.tokens(at.head, deleted)).toEqual([])
  await at.mesh.await(at.runtimes.get(stopped)!.create('Ledger', stopped))
  expect(await at.tokens(at.head, stopped)).toEqual([])
})

test('[daemon-is-pinned]: a daemon cannot be created elsewhere, nor moved', async () => {
  const at = await meshWithAgents(3)
  expect(await code(at.mesh.await(at.send(at.head, 'nobody', 'all')))).toBe('BAD_INPUT')
  expect(await code(at.mesh.await(at.runtimes.get(at.head)!.create('Ledger', 'nobody')))).toBe('BAD_INPUT')
  const [id, to] = at.others(at.head) as [PeerId, PeerId]
  await at.call(id, id, 'add', 'here')
  const { epoch, key: shard } = at.entry(id)!
  await at.mesh.await(at.mesh.peers.get(at.head)!.driver.command({ kind: 'move', shard, epoch, to }))
  await at.mesh.until('the move is over', () => at.entry(id)!.epoch > epoch && at.entry(id)!.owner !== null)
  await at.mesh.clock.run(20_000)
  expect(owners(at)).toEqual(all(at.ids))
  expect(await at.tokens(to, id)).toEqual(['here'])
})

test('only peers with the labels that its type requires have one', async () => {
  class Probe extends Actor {
    static readonly actorName = 'Ledger'
    static readonly options = { daemon: true, labels: { probe: 'yes' } }
  }
  const at = await meshOf(3, {
    types: [Probe, WideLedger],
    describe: (id) => ({ labels: id.endsWith('1') ? { probe: 'yes' } : {} }),
  })
  await at.mesh.clock.run(5000)
  expect(owners(at)).toEqual(all([at.ids[1]!]))
})

test('the daemon of a new peer can be called through a peer that has not heard of it yet', async () => {
  const at = await meshWithAgents(3)
  const [behind, fourth] = [otherThanHead(at), at.mesh.name(3)]
  at.mesh.network.fate = (_from, to, { kind }) => (to === behind && kind === 'records' ? 'lost' : 0)
  const { driver } = await at.mesh.start(fourth)
  await at.mesh.until('it is admitted', () => driver.admitted)
  expect(at.registry(behind).peers.has(fourth)).toBe(false)
  const added = code(at.send(behind, fourth, 'add', ['first']))
  await at.mesh.clock.run(50)
  at.mesh.network.fate = undefined
  expect(await at.mesh.await(added)).toMatch('"size":1')
})

test('a send to the daemon of a peer that has not joined is a dead letter, and arrives if it is retried after that', async () => {
  const at = await meshWithAgents(3)
  const [sender, fourth] = [at.head, at.mesh.name(3)]
  const { deadLetters } = at.runtimes.get(sender)!
  await at.call(sender, sender, 'post', 'early', 'Ledger', fourth)
  await at.mesh.clock.run(5000)
  const letters = await at.mesh.await(deadLetters.list())
  expect(letters).toMatchObject([{ args: ['early.sent'], code: 'BAD_INPUT' }])
  const { driver } = await at.mesh.start(fourth)
  await at.mesh.until('it is admitted', () => driver.admitted)
  await at.mesh.await(deadLetters.end('retry', [letters[0]!.id]))
  await at.mesh.clock.run(5000)
  expect(await at.tokens(sender, fourth)).toEqual(['early.sent'])
})

test('only force deletes a daemon whose peer is away, because its last sends would be lost', async () => {
  const at = await meshWithAgents(4)
  const id = otherThanHead(at)
  const runtime = at.runtimes.get(at.head)!
  await at.mesh.await(runtime.call('Ledger', id, 'add', ['kept']))
  await lose(at, id)
  await expect(at.mesh.await(runtime.delete('Ledger', id))).rejects.toThrow('mesh actors delete --force')
  expect(runtime.daemons(Agent)).toContain(id)
  await at.mesh.await(runtime.delete('Ledger', id, { force: true }))
  expect(runtime.daemons(Agent)).not.toContain(id)
})
